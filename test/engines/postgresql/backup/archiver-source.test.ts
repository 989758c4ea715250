// The archiver and base backups beside a server in use: they never hold up commits, survive lost slots, and report the data's age.
import assert from "node:assert/strict";
import { cp, copyFile, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { backupCoverages } from "../../../../src/engines/backup/coverage.ts";
import { timestampToMicros } from "../../../../src/engines/backup/timestamp.ts";
import { postgresqlBackupDriver as driver } from "../../../../src/engines/postgresql/backup/driver.ts";
import { holdsSpool } from "../../../../src/engines/backup/work-directory.ts";
import { walSegmentName } from "../../../../src/engines/postgresql/backup/wal/segments.ts";
import { formatLsn } from "../../../../src/engines/backup/timeline-branch.ts";
import { OutlastError } from "../../../../src/core/outcome.ts";
import { lsnToBytes } from "../../../../src/engines/postgresql/data/control-data.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { until } from "../../../support/until.ts";
import {
  recycleSegments,
  branchNameOf,
  waitUntilReplayed,
  type ArchiverRig,
  type ArchiverRigServer,
  SEGMENT_BYTES,
  startArchiverRig,
} from "./archiver-rig.ts";

let rig: ArchiverRig;
before(async () => {
  rig = await startArchiverRig(63);
});
after(() => rig[Symbol.asyncDispose]());

const slot = (server: ArchiverRigServer, column: string) =>
  server.sql(`select ${column} from pg_replication_slots where slot_name = 'outlast_backup'`);
const WAITING = "select count(*) from pg_stat_activity where wait_event = 'SyncRep'";

test("the archiver is never a synchronous standby, and its slot advances all the same", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await using archiver = await archive.follow(primary);
  await archiver.archiveBatch();
  await primary.set("wal_sender_timeout", "8s"); // The server asks for the archiver's position after half of it.
  for (const names of ["*", "ANY 1 (*)", "FIRST 1 (outlast_backup)"]) {
    await primary.set("synchronous_standby_names", names);
    const writing = primary.write();
    await until("the commit waits for a standby", 60_000, async () => (await primary.sql(WAITING)) === "1");
    const committed = await primary.position();
    const { to } = await archiver.archiveBatch();
    const reported = `select bool_and(write_lsn >= '${formatLsn(committed)}') from pg_stat_replication`;
    await until(
      "the archiver has reported the commit",
      60_000,
      async () => (await primary.sql(reported)) === "true",
    );
    assert.equal(await primary.sql(WAITING), "1", "archiving the commit does not acknowledge it");
    assert.equal(await primary.sql("select string_agg(sync_state, ',') from pg_stat_replication"), "async");
    assert.ok(lsnToBytes(await slot(primary, "restart_lsn")) >= committed - 1 && to >= committed);
    await primary.set("synchronous_standby_names", "");
    await writing;
  }
  // The archiver connected first, so it would take precedence over this standby.
  await rig.standby(primary);
  await primary.set("synchronous_standby_names", "*");
  await primary.sql("set synchronous_commit = remote_apply", "insert into rows values (1)");
});

test("neither a WAL switch on an idle server nor an open transaction stalls a batch, and asynchronous commits are in it", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await primary.sql("select pg_switch_wal()");
  await using archiver = await archive.follow(primary);
  const promptly = async () => {
    const beganMs = clock.nowMs();
    const batch = await archiver.archiveBatch();
    assert.ok(clock.nowMs() - beganMs - batch.tookMs < 8_000, "the background writer would flush after 15 s");
    return batch;
  };
  await archive.commitsIn(await promptly());
  const open = await primary.connect();
  await open.query("begin; insert into rows values (1)");
  await archive.commitsIn(await promptly());
  const xid = await primary.sql("set synchronous_commit = off", "insert into rows values (2) returning xmin");
  assert.ok((await archive.commitsIn(await promptly())).has(Number(xid)));
  await open.end();
});

test("a backlog with records that span many segments is archived whole", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await using archiver = await archive.follow(primary);
  await primary.sql(
    "select pg_logical_emit_message(true, 'x', repeat('x', 5000000)) from generate_series(1, 8)",
  );
  await primary.sql("insert into rows select generate_series(1, 200000)");
  const xid = await primary.write();
  assert.ok((await archive.commitsIn(await archiver.archiveBatch())).has(xid));
});

test("an invalidated slot is created again, and archiving resumes after the gap", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await primary.set("max_slot_wal_keep_size", "1MB");
  {
    await using archiver = await archive.follow(primary);
    await archiver.archiveBatch();
  }
  const earlier = await archive.lastOn("1@0/0");
  await recycleSegments(primary, 6);
  assert.equal(await slot(primary, "wal_status"), "lost");
  await using archiver = await archive.follow(primary);
  const xid = await primary.write();
  const batch = await archiver.archiveBatch();
  assert.ok(batch.from > earlier.to, formatLsn(batch.from));
  assert.ok((await archive.commitsIn(batch)).has(xid));
  assert.equal(await slot(primary, "wal_status"), "reserved");
});

test("a base backup retains its WAL while checkpoints run, and leaves no slot behind", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  const taking = { isOver: false };
  const base = archive.take(primary).finally(() => {
    taking.isOver = true;
  });
  const churning = async () => {
    while (!taking.isOver) await recycleSegments(primary, 1);
  };
  const [{ mark }] = await Promise.all([base, churning()]);
  assert.ok(mark != null);
  assert.equal(await primary.sql("select count(*) from pg_replication_slots"), "0");
});

test("a standby is as fresh as its last commit, unless the primary confirms more", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  const middle = await rig.standby(primary);
  const standby = await rig.standby(middle);
  await using archiver = await archive.follow(standby);
  await archive.commitsIn(await archiver.archiveBatch()); // It has been idle since pg_basebackup.
  const committedUs = async (xid: number) => {
    await waitUntilReplayed(standby, primary);
    return (await archive.commitsIn(await archiver.archiveBatch())).get(xid);
  };
  const lastUs = await committedUs(await primary.write());
  assert.equal(
    timestampToMicros((await archiver.archiveBatch()).at),
    lastUs,
    "the role cannot see the upstream server",
  );

  await primary.sql("grant pg_read_all_stats to backup");
  await waitUntilReplayed(standby, primary);
  const idleUs = await primary.nowUs();
  assert.ok(
    timestampToMicros((await archiver.archiveBatch()).at) >= idleUs - 1_000,
    "an idle primary is asked through the cascade",
  );

  await standby.sql("select pg_wal_replay_pause()");
  const unreplayed = await primary.write();
  const paused = await archiver.archiveBatch();
  const unreplayedUs = (await archive.commitsIn(paused)).get(unreplayed) ?? 0;
  assert.ok(
    timestampToMicros(paused.at) >= unreplayedUs - 1_000 && unreplayedUs > 0,
    "received WAL is archived",
  );
  assert.ok(
    timestampToMicros((await archive.take(standby)).at) < unreplayedUs,
    "a base backup has what was replayed",
  );
  await standby.sql("select pg_wal_replay_resume()");

  // The source still streams, from a standby that does not.
  await middle.set("primary_conninfo", "");
  await until(
    "it has stopped streaming",
    60_000,
    async () => (await middle.sql("select count(*) from pg_stat_wal_receiver")) === "0",
  );
  const stalledUs = await primary.nowUs();
  await primary.write();
  assert.ok(timestampToMicros((await archiver.archiveBatch()).at) < stalledUs);
  assert.ok(timestampToMicros((await archive.take(standby)).at) < stalledUs);
});

test("WAL received from a server that is gone is archived by the batch that fails", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await using archiver = await archive.follow(primary);
  await archiver.archiveBatch();
  const xid = await primary.write();
  await primary.stop();
  await assert.rejects(archiver.archiveBatch(), OutlastError);
  const batch = await archive.lastOn("1@0/0");
  assert.equal(timestampToMicros(batch.at), (await archive.commitsIn(batch)).get(xid));
});

/** Archives one batch, and then only receives what `write` commits. */
async function leaveSpool<T>(
  archive: Awaited<ReturnType<ArchiverRig["archive"]>>,
  primary: ArchiverRigServer,
  write: () => Promise<T>,
): Promise<T> {
  await using archiver = await archive.follow(primary);
  await archiver.archiveBatch();
  const written = await write();
  await primary.stop(); // A fast shutdown waits until the archiver has received everything.
  await until("the stream has ended", 60_000, () => archiver.streamEnded().aborted);
  return written;
}

test("a leftover spool is logged if a batch was stored from it, and only then", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await leaveSpool(archive, primary, () => primary.write());
  const copy = `${archive.task.directory}-copy`;
  await cp(archive.task.directory, copy, { recursive: true });
  const linesAfter = async (directory: string) => {
    const lines: string[] = [];
    const progress = (line: string) => void lines.push(line);
    assert.equal(await driver.archiveSpool({ ...archive.task, directory, progress }), true);
    return lines.length;
  };
  assert.deepEqual([await linesAfter(archive.task.directory), await linesAfter(copy)], [1, 0]);
});

test("a late spool fills the gap that another archiver has left", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await primary.set("max_slot_wal_keep_size", "1MB");
  const xid = await leaveSpool(archive, primary, () => primary.write());
  await primary.start();
  await recycleSegments(primary, 6);
  const late = { ...archive.task };
  archive.task.directory += "-other";
  await using other = await archive.follow(primary);
  await other.archiveBatch();
  assert.equal(await driver.archiveSpool(late), true);
  const batches = await Promise.all((await archive.records()).map(archive.commitsIn));
  assert.ok(batches.some((commits) => commits.has(xid)));
});

test("WAL is stored as release 0.1.0 reads it while a base backup of that release remains", async () => {
  await using archive = await rig.archive();
  const { repository, signal, directory } = archive.task;
  const primary = await rig.primary();
  await primary.set("wal_keep_size", "64MB");
  const { writtenBy: _, ...backup } = await archive.take(primary);
  await repository.storeRecord({ ...backup, id: "earlier" }, signal);
  async function nextBatch() {
    await using archiver = await archive.follow(primary);
    await recycleSegments(primary, 1);
    const { file } = await archiver.archiveBatch();
    return [file, (await readdir(join(directory, "batch", "log"))).some((name) => name.endsWith(".zst"))];
  }
  assert.deepEqual(await nextBatch(), [null, false]);
  await repository.drop(["earlier"], false, signal);
  assert.deepEqual(await nextBatch(), ["log/*.zst", true]);
});

test("a damaged spool fails a stop, and is kept until the server has sent its WAL again", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  const [before, position, behind] = await leaveSpool(
    archive,
    primary,
    async () => [await primary.write(), await primary.position(), await primary.write()] as const,
  );
  const { directory } = archive.task;
  const segment = join(directory, "wal", walSegmentName(1, position, SEGMENT_BYTES));
  const offset = position % SEGMENT_BYTES;
  await writeFile(segment, (await readFile(segment)).fill(0, offset, offset + 64));
  assert.equal(await driver.archiveSpool(archive.task), false);
  const commits = await archive.commitsIn(await archive.lastOn("1@0/0"));
  assert.deepEqual([commits.has(before), commits.has(behind), holdsSpool(directory)], [true, false, true]);
  await primary.start();
  await leaveSpool(archive, primary, () => primary.write());
  assert.deepEqual(
    (await readdir(directory)).filter((name) => name.startsWith("set-aside")),
    [],
  );
  assert.deepEqual([await driver.archiveSpool(archive.task), await readdir(directory)], [true, []]);
});

test("a spool whose description is damaged is kept, and does not keep the archiver from starting", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await leaveSpool(archive, primary, () => primary.write());
  await writeFile(join(archive.task.directory, "spool.json"), "{");
  await primary.start();
  await leaveSpool(archive, primary, () => primary.write());
  assert.deepEqual(
    [await driver.archiveSpool(archive.task), holdsSpool(archive.task.directory)],
    [false, true],
  );
});

for (const hasGap of [true, false])
  test(`a late spool is kept if another archiver has continued with a server that was rolled back, ${hasGap ? "after a" : "without a"} gap`, async () => {
    await using archive = await rig.archive();
    const primary = await rig.primary();
    const earlyStandby = hasGap ? null : await rig.standby(primary);
    await earlyStandby?.set("wal_keep_size", "64MB");
    const rolledBack = await leaveSpool(archive, primary, async () => {
      const standby = earlyStandby ?? (await rig.standby(primary));
      await waitUntilReplayed(standby, primary);
      await standby.stop();
      await primary.write();
      return standby;
    });
    await rm(join(rolledBack.data, "standby.signal"));
    await rolledBack.start();
    await rolledBack.set("wal_keep_size", "64MB");
    await recycleSegments(rolledBack, 2);
    const late = { ...archive.task };
    archive.task.directory += "-other";
    await using other = await archive.follow(rolledBack);
    assert.equal(branchNameOf(await other.archiveBatch()), "1@0/0");
    assert.deepEqual([await driver.archiveSpool(late), holdsSpool(late.directory)], [false, true]);
  });

test("the WAL after a hole in an earlier release's spool is kept", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await primary.set("wal_keep_size", "64MB");
  const { cluster } = await archive.take(primary);
  const { directory } = archive.task;
  await mkdir(join(directory, "log"), { recursive: true });
  await writeFile(join(directory, "cluster"), cluster);
  await primary.write();
  const first = await primary.position();
  await recycleSegments(primary, 3);
  for (const position of [first, first + 2 * SEGMENT_BYTES]) {
    const name = walSegmentName(1, position, SEGMENT_BYTES);
    await copyFile(join(primary.data, "pg_wal", name), join(directory, "log", name));
  }
  assert.deepEqual([await driver.archiveSpool(archive.task), holdsSpool(directory)], [false, true]);
});

test("WAL that pg_receivewal of an earlier release left is archived", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  const { cluster } = await archive.take(primary);
  const xid = await primary.write();
  const end = await primary.position();
  await primary.write();
  const directory = join(archive.task.directory, "log");
  await mkdir(directory, { recursive: true });
  await writeFile(join(archive.task.directory, "cluster"), cluster);
  const from = ["-h", primary.host, "-p", String(primary.port), "-U", "backup"];
  await runCommandOk([
    rig.programs["pg_receivewal"] ?? "",
    ...from,
    "-D",
    directory,
    "-n",
    "-E",
    formatLsn(end),
  ]);
  await primary.crash();
  assert.equal(await driver.archiveSpool({ ...archive.task, workload: "misspelt" }), false);
  await assert.rejects(archive.follow(primary), OutlastError);
  assert.ok((await archive.commitsIn(await archive.lastOn("1@0/0"))).has(xid));
});

test("one archiver is admitted for a server, and one for a directory", async () => {
  await using archive = await rig.archive();
  const [primary, other] = [await rig.primary(), await rig.primary()];
  await using archiver = await archive.follow(primary);
  const { task } = archive;
  assert.equal(
    await driver.startArchiver({ ...task, url: primary.url, directory: `${task.directory}-2` }),
    "taken",
  );
  assert.equal(await driver.startArchiver({ ...task, url: other.url }), "taken");
  await archive.commitsIn(await archiver.archiveBatch());
});

test("a role without REPLICATION is told what it lacks", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await primary.sql("alter role backup noreplication");
  const isRoleError = (cause: unknown) =>
    cause instanceof OutlastError && cause.failure.code === "BACKUP_ROLE";
  await assert.rejects(archive.follow(primary), isRoleError);
  await assert.rejects(archive.take(primary), isRoleError);
});

test("WAL written with wal_level = minimal is a gap, also for the next archiver", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await primary.set("wal_keep_size", "64MB");
  await archive.take(primary);
  const shipOnce = async () => {
    await primary.write();
    await using archiver = await archive.follow(primary);
    return await archiver.archiveBatch();
  };
  const restartWith = async (...statements: string[]) => {
    await primary.sql(...statements);
    await primary.stop();
    await primary.start();
  };
  const { at } = await shipOnce();
  await restartWith(
    "select pg_drop_replication_slot('outlast_backup')",
    "alter system set wal_level = minimal",
    "alter system set max_wal_senders = 0",
  );
  await restartWith("alter system reset wal_level", "alter system reset max_wal_senders");
  await shipOnce();
  await shipOnce();
  assert.equal(backupCoverages(await archive.records())[0]?.until, at);
  await archive.take(primary);
  const later = await shipOnce();
  assert.equal(backupCoverages(await archive.records())[0]?.until, later.at);
});
