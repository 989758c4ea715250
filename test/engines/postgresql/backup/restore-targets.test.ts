// Recovery targets at the command line, on a real PostgreSQL and a real repository.
import assert from "node:assert/strict";
import { mkdir, readdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { chooseBackup } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import { postgresqlBackupDriver as driver } from "../../../../src/engines/postgresql/backup/driver.ts";
import { runRestoreTest } from "../../../../src/storage/backup/restore/restore-test.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { type ArchiverRig, startArchiverRig } from "./archiver-rig.ts";
import {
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
  rig = await startArchiverRig(61);
});
after(() => rig?.[Symbol.asyncDispose]());

test("a transaction id, a restore point, an LSN and a time each select their own point", async () => {
  await using archive = await rig.archive();
  const server = await startNotesPrimary(rig);
  await using archiver = await archive.follow(server);
  const backup = await archive.take(server);
  const xid = await insertNote(server, "xid");
  await insertNote(server, "point");
  await server.sql("select pg_create_restore_point('release')", "select pg_create_restore_point('twice')");
  await insertNote(server, "lsn");
  const lsn = await server.sql("select pg_current_wal_lsn()");
  await server.sql("select pg_switch_wal()", "select pg_create_restore_point('twice')");
  await insertNote(server, "time");
  const time = await serverTime(server);
  await insertNote(server, "last");
  await archiver.archiveBatch();

  assert.equal(await restoredNotes(archive, "--xid", xid), "first,xid");
  assert.equal(await restoredNotes(archive, "--restore-point", "release"), "first,xid,point");
  assert.equal(await restoredNotes(archive, "--lsn", lsn), "first,xid,point,lsn");
  const atTime = await restoreFromArchive(archive, NOTES, "--target-time", time);
  assert.deepEqual(atTime.answers, ["first,xid,point,lsn,time"]);
  assert.equal(
    await restoredNotes(archive, "--target-time", atTime.lastWriteAt),
    "first,xid,point,lsn,time",
    "the time of a commit includes it",
  );
  assert.match(
    await expectRefusedRestore(archive, "TARGET_AMBIGUOUS", "--restore-point", "twice"),
    /--lsn .* or .*--lsn/,
  );
  await expectRefusedRestore(archive, "TARGET_NOT_FOUND", "--xid", "4000000");
  await expectRefusedRestore(archive, "TARGET_NOT_FOUND", "--lsn", "FF/0");
  await expectRefusedRestore(archive, "TARGET_NOT_FOUND", "--timeline", "9");

  const standby = await restoreFromArchive(
    archive,
    NOTES,
    "--standby",
    "--recovery-option",
    "primary_slot_name=second",
  );
  assert.deepEqual(standby.answers, ["first,xid,point,lsn,time,last"]);
  const signals = (await readdir(standby.folder)).filter((name) => name.endsWith(".signal"));
  assert.deepEqual(signals, ["standby.signal"]);
  assert.equal(
    await restoredNotes(archive, "--standby", "--backup", backup.id),
    "first,xid,point,lsn,time,last",
    "a standby from a named backup replays the archive too",
  );
});

test("a dry run refuses a directory that the restore would refuse, and creates none", async () => {
  await using archive = await rig.archive();
  await archive.take(await startNotesPrimary(rig));
  const parent = dirname(archive.task.directory);
  const dryRun = (to: string) => runOnArchive(archive, "restore", "--to", to, "--dry-run");

  const occupied = await dryRun(parent);
  assert.match(occupied.stderr, /^outlast: TARGET_NOT_EMPTY /m);
  assert.equal(occupied.code, 4);
  assert.equal((await dryRun(join(parent, "planned"))).code, 0);
  await assert.rejects(readdir(join(parent, "planned")), { code: "ENOENT" });
});

test("a dropped database comes back with its last commit, and a new tablespace stays inside the target", async () => {
  await using archive = await rig.archive();
  const server = await startNotesPrimary(rig);
  await using archiver = await archive.follow(server);
  await archive.take(server);
  const location = join(dirname(archive.task.directory), "space");
  await mkdir(location);
  await server.sql(`create tablespace far location '${location}'`, "create database shop tablespace far");
  const time = await serverTime(server);
  await server.sql("drop database shop", "drop tablespace far");
  await archiver.archiveBatch();
  await rm(location, { recursive: true });

  const query = "shop: select current_database()";
  assert.deepEqual((await restoreFromArchive(archive, query, "--target-time", time)).answers, ["shop"]);
  assert.deepEqual((await restoreFromArchive(archive, query, "--target-query", query)).answers, ["shop"]);
  await assert.rejects(readdir(location), { code: "ENOENT" });
});

test("two clusters under one name turn status red and need --cluster, until one is expired", async () => {
  await using archive = await rig.archive();
  const [ours, theirs] = [await startNotesPrimary(rig), await rig.otherCluster()];
  // What an interrupted DROP DATABASE leaves. It must not fail the restore tests below.
  await ours.sql(
    "create database invalid",
    "update pg_database set datconnlimit = -2 where datname = 'invalid'",
  );
  const [first, second] = [await archive.take(ours), await archive.take(theirs)];
  const status = () => runOnArchive(archive, "backup", "status", "--rpo", "1h");
  await expectRefusedRestore(archive, "TARGET_AMBIGUOUS");
  assert.equal(await restoredNotes(archive, "--cluster", first.cluster), "first");
  assert.equal((await status()).code, 1);
  assert.equal((await runOnArchive(archive, "backup", "expire", "--cluster", second.cluster)).code, 4);
  assert.equal(
    (await runOnArchive(archive, "backup", "expire", "--cluster", second.cluster, "--yes")).code,
    0,
  );
  assert.equal((await status()).code, 0);

  const choice = chooseBackup(await archive.records(), { kind: "latest" });
  assert.ok("backup" in choice);
  const restoreTest = async (text: string) => {
    const directory = join(dirname(archive.task.directory), "test");
    await mkdir(directory, { mode: 0o700 });
    await runRestoreTest({
      ...archive.task,
      driver,
      choice,
      directory,
      clock,
      queries: [{ database: "postgres", text }],
    });
  };
  await assert.rejects(restoreTest("select false"), /BACKUP_NOT_PROVEN/);
  assert.equal((await status()).code, 1, "a failed restore test is reported at once");
  await restoreTest("select true");
  assert.equal((await status()).code, 0);
});
