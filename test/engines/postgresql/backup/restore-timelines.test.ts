// Restores across promotions, on a real PostgreSQL and a real repository.
import assert from "node:assert/strict";
import { cp, readdir, readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { fetchWalBatch } from "../../../../src/engines/postgresql/backup/restore/fetch-wal.ts";
import { WAL_BATCH_DIR } from "../../../../src/engines/postgresql/backup/stored-layout.ts";
import { type ArchiverRig, type ArchiverRigServer, startArchiverRig } from "./archiver-rig.ts";
import {
  type RigArchive,
  NOTES,
  insertNote,
  restoredNotes,
  serverTime,
  runOnArchive,
  startNotesPrimary,
  expectRefusedRestore,
  restoreFromArchive,
} from "./restore-rig.ts";

let rig: ArchiverRig;
before(async () => {
  rig = await startArchiverRig(68);
});
after(() => rig?.[Symbol.asyncDispose]());

test("after a failover with loss, a time restores the timeline that was primary then", async () => {
  await using archive = await rig.archive();
  const old = await startNotesPrimary(rig);
  const times = { lost: "", down: "" };
  let promoted: ArchiverRigServer;
  {
    await using archiver = await archive.follow(old);
    await archive.take(old);
    promoted = await rig.standby(old);
    await promoted.stop();
    for (let segment = 0; segment < 4; segment += 1)
      await old.sql("insert into rows values (1)", "select pg_switch_wal()");
    await insertNote(old, "lost");
    times.lost = await serverTime(old);
    await archiver.archiveBatch();
  }
  times.down = await serverTime(old);
  await old.crash();
  await promoted.start();
  await promoted.sql("select pg_promote()");
  await insertNote(promoted, "new");
  const time = await serverTime(promoted);
  await insertNote(promoted, "later");
  await using archiver = await archive.follow(promoted);
  await archiver.archiveBatch();

  assert.equal(await restoredNotes(archive, "--target-time", time), "first,new");
  assert.equal(await restoredNotes(archive), "first,new,later");
  const abandoned = await restoreFromArchive(archive, NOTES, "--target-time", times.lost);
  assert.deepEqual(abandoned.answers, ["first,lost"]);
  assert.deepEqual(
    (await readdir(join(abandoned.folder, "pg_wal"))).filter((name) => name.endsWith(".history")).sort(),
    ["00000002.history", "00000003.history"],
    "timeline 2 is not reused, and a standby can fetch every history",
  );
  assert.equal(await restoredNotes(archive, "--timeline", "1"), "first,lost");
  await expectRefusedRestore(archive, "MOMENT_IN_GAP", "--target-time", times.down);
  const listed = JSON.parse((await runOnArchive(archive, "backup", "list", "-o", "json")).stdout);
  assert.deepEqual(
    listed.restorable.map((period: { timeline: string }) => period.timeline),
    ["1", "2"],
  );
  assert.equal(listed.gaps.length, 1);
});

/** Archives a planned switchover, with a time before the last commit of timeline 1, one after it, and one before the first of timeline 2. */
async function switchover(archive: RigArchive) {
  const old = await startNotesPrimary(rig);
  const promoted = await rig.standby(old);
  const times = { before: "", between: "", promoted: "" };
  {
    await using archiver = await archive.follow(old);
    await archive.take(old);
    await insertNote(old, "old");
    times.before = await serverTime(old);
    await archiver.archiveBatch();
  }
  await insertNote(old, "last");
  times.between = await serverTime(old);
  await old.stop();
  await promoted.sql("select pg_promote()");
  times.promoted = await serverTime(promoted);
  await insertNote(promoted, "new");
  await using archiver = await archive.follow(promoted);
  await archiver.archiveBatch();
  return times;
}

test("a restore that ends before a fork descends from the timeline on which it ended", async () => {
  await using archive = await rig.archive();
  const times = await switchover(archive);
  const { answers, folder: directory } = await restoreFromArchive(
    archive,
    NOTES,
    "--target-time",
    times.promoted,
  );
  assert.deepEqual(answers, ["first,old,last"]);
  const history = await readFile(join(directory, "pg_wal", "00000003.history"), "utf8");
  assert.deepEqual(history.match(/^\d+/gm), ["1"]);
});

test("the one batch that an earlier release kept of a switchover restores both timelines", async () => {
  await using archive = await rig.archive();
  const times = await switchover(archive);
  const { repository, signal, directory } = archive.task;
  const logs = (await archive.records()).filter(({ kind }) => kind === "log");
  const into = join(dirname(directory), "merged");
  for (const log of logs) {
    await fetchWalBatch(archive.task, log, log, `${into}-part`, directory);
    await cp(`${into}-part`, into, { recursive: true });
  }
  const { snapshot } = await repository.storeDirectory(join(into, WAL_BATCH_DIR), { id: "earlier" }, signal);
  const newest = logs.find(({ line }) => line === 2);
  assert.ok(newest !== undefined);
  const from = Math.min(...logs.map((log) => log.from));
  const earlier = { ...newest, id: "earlier", snapshot, from, since: newest.at, branch: null, mark: null };
  await repository.storeRecord(earlier, signal);
  await repository.drop(
    logs.map(({ id }) => id),
    false,
    signal,
  );

  assert.equal(await restoredNotes(archive, "--target-time", times.before), "first,old");
  assert.equal(await restoredNotes(archive, "--target-time", times.promoted), "first,old,last");
  assert.match(
    await expectRefusedRestore(archive, "TARGET_AMBIGUOUS", "--target-time", times.between),
    /--timeline 2/,
  );
  assert.equal(
    await restoredNotes(archive, "--target-time", times.between, "--timeline", "2"),
    "first,old,last",
  );
  assert.equal(
    (await runOnArchive(archive, "backup", "status", "--rpo", "1h", "-o", "json")).stdout.includes(newest.at),
    true,
  );
});
