// Tests the backup scheduler on a real server, with a repository whose calls can be made to fail or block.
import assert from "node:assert/strict";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { after, before, beforeEach, test } from "node:test";
import { latestBackupReach } from "../../../src/storage/backup/catalogue/catalogue.ts";
import { dailyDataPart } from "../../../src/storage/backup/catalogue/verification.ts";
import type { BackupScheduleRules } from "../../../src/storage/backup/scheduler/due-work.ts";
import { postgresqlBackupDriver as driver } from "../../../src/engines/postgresql/backup/driver.ts";
import type { BackupRepository } from "../../../src/engines/backup/repository-contract.ts";
import {
  IS_ARCHIVER_SLOT_RELEASED_SQL,
  releaseBackupSlotSql,
} from "../../../src/engines/postgresql/backup/slot-limit.ts";
import { holdsSpool } from "../../../src/engines/backup/work-directory.ts";
import { walSegmentName } from "../../../src/engines/postgresql/backup/wal/segments.ts";
import { fileSize } from "../../../src/platform/runtime/files/files.ts";
import { selectBackups } from "../../../src/cli/options/repository.ts";
import { serviceManager } from "../../../src/platform/runtime/service-manager.ts";
import { runBackupSchedulers } from "../../../src/storage/backup/scheduler/run-schedulers.ts";
import { outlastCommand, runCommand, startProcess } from "../../../src/platform/runtime/process.ts";
import { runBackupScheduler } from "../../../src/storage/backup/scheduler/scheduler.ts";
import { OutlastError } from "../../../src/core/outcome.ts";
import { type Clock, systemClock } from "../../../src/platform/runtime/clock.ts";
import {
  recycleSegments,
  type ArchiverRig,
  type ArchiverRigServer,
  SEGMENT_BYTES,
  startArchiverRig,
} from "../../engines/postgresql/backup/archiver-rig.ts";
import { until } from "../../support/until.ts";

let rig: ArchiverRig;
before(async () => {
  rig = await startArchiverRig(64);
});
after(() => rig[Symbol.asyncDispose]());

type Archive = Awaited<ReturnType<ArchiverRig["archive"]>>;

const RULES: BackupScheduleRules = {
  schedule: { kind: "every", ms: 3_600_000 },
  recoveryPointMs: 600,
  keep: { last: 9, days: 0 },
  proof: null,
};
/** Retries come after 300 ms at most. */
const clock: Clock = { ...systemClock, sleep: (ms, signal) => systemClock.sleep(Math.min(ms, 300), signal) };
const locked = () =>
  new OutlastError({
    code: "REPOSITORY_LOCKED",
    definite: true,
    what: "locked",
    where: "test",
    next: "wait",
  });

/** The kinds of the records that schedulers have written in this test. */
const stored: string[] = [];
beforeEach(() => void stored.splice(0));

function run(
  { task }: Archive,
  { url }: ArchiverRigServer,
  calls: Partial<BackupRepository> = {},
  rules = RULES,
  time = clock,
) {
  const stop = new AbortController();
  const signal = AbortSignal.any([task.signal, stop.signal]);
  const changed = { ...task.repository, ...calls };
  const repository: BackupRepository = {
    ...changed,
    async storeRecord(record, until) {
      await changed.storeRecord(record, until);
      stored.push(record.kind);
    },
  };
  const running = runBackupScheduler({ ...task, repository, driver, url, rules, clock: time, signal });
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}

const countOf = (wanted: string): number => stored.filter((kind) => kind === wanted).length;

async function moreBatches(count: number): Promise<void> {
  const wanted = countOf("log") + count;
  await until(`${count} more batches are archived`, 60_000, () => countOf("log") >= wanted);
}

test("a base backup and archiving survive each other's delays and failures", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  const { repository } = archive.task;
  const mayEnd = Promise.withResolvers<void>();
  const seen = { backups: 0, refusals: 0 };
  await using _runner = run(archive, primary, {
    async storeArchive(...args) {
      seen.backups += 1;
      await mayEnd.promise;
      return await repository.storeArchive(...args);
    },
    storeDirectory(...args) {
      if (seen.backups === 0 || seen.refusals === 2) return repository.storeDirectory(...args);
      seen.refusals += 1;
      return Promise.reject(locked());
    },
  });
  try {
    await until("two batches were refused", 60_000, () => seen.refusals === 2);
    await moreBatches(1);
    await primary.sql("select pg_terminate_backend(pid) from pg_stat_replication");
    await moreBatches(3);
  } finally {
    mayEnd.resolve();
  }
  await until("the base backup is complete", 60_000, () => countOf("whole") === 1);
  await moreBatches(2);
  assert.equal(seen.backups, 1);
});

test("a base backup that somebody else takes meanwhile counts", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  let taken: Promise<unknown> | undefined;
  await using _runner = run(archive, primary, {
    async storeDirectory(...args) {
      await (taken ??= archive.take(primary));
      return await archive.task.repository.storeDirectory(...args);
    },
  });
  await moreBatches(4);
  assert.deepEqual(
    rig.messages.filter((line) => line.startsWith("taking a base backup")),
    [],
  );
});

test("archiving goes on when retention fails", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await primary.set("wal_keep_size", "64MB");
  await archive.take(primary);
  await archive.take(primary);
  let drops = 0;
  const drop = () => {
    drops += 1;
    return Promise.reject(locked());
  };
  await using _runner = run(archive, primary, { drop }, { ...RULES, keep: { last: 1, days: 0 } });
  await until("retention was tried", 60_000, () => drops > 0);
  await moreBatches(3);
  assert.equal(drops, 1);
});

test("a prune that failed is repeated, although the expired records are gone", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await primary.set("wal_keep_size", "64MB");
  await archive.take(primary);
  await archive.take(primary);
  let [prunes, aheadMs] = [0, 0];
  const drop: BackupRepository["drop"] = async (ids, shouldPrune, signal) => {
    await archive.task.repository.drop(ids, false, signal);
    if (shouldPrune) prunes += 1;
    throw locked();
  };
  const time = { ...clock, nowMs: () => clock.nowMs() + aheadMs };
  await using _runner = run(archive, primary, { drop }, { ...RULES, keep: { last: 1, days: 0 } }, time);
  await until("retention was tried", 60_000, () => prunes === 1);
  await moreBatches(1);
  aheadMs = 300_000;
  await until("the prune is repeated", 60_000, () => prunes === 2);
});

for (const loss of ["PostgreSQL has invalidated", "the agent has released"])
  test(`exactly one new base backup follows a slot that ${loss}`, async () => {
    await using archive = await rig.archive();
    const primary = await rig.primary();
    {
      await using _runner = run(archive, primary);
      await until("there is a base backup", 60_000, () => countOf("whole") === 1);
      await moreBatches(2);
    }
    if (loss === "the agent has released")
      await primary.sql(...releaseBackupSlotSql("outlast_backup").split(";"));
    else await primary.set("max_slot_wal_keep_size", "1MB");
    await recycleSegments(primary, 6);
    await primary.set("max_slot_wal_keep_size", "1GB");
    await using _runner = run(archive, primary);
    await until("there is a new base backup", 60_000, () => countOf("whole") === 2);
    await moreBatches(4);
    assert.equal(rig.messages.filter((line) => line.startsWith("taking a base backup")).length, 2);
    assert.equal(await primary.sql(`select (${IS_ARCHIVER_SLOT_RELEASED_SQL})::text`), "false");
  });

test("one base backup of an idle standby satisfies the schedule, and still does after its promotion", async () => {
  await using archive = await rig.archive();
  const standby = await rig.standby(await rig.primary());
  const { repository } = archive.task;
  const storeRecord: BackupRepository["storeRecord"] = (record, signal) => {
    // As if the primary had been idle for a day.
    const at = new Date(Date.parse(record.at) - 86_400_000).toISOString();
    return repository.storeRecord(record.kind === "whole" ? { ...record, at } : record, signal);
  };
  await using _runner = run(archive, standby, { storeRecord });
  await until("there is a base backup", 60_000, () => countOf("whole") > 0);
  await moreBatches(2);
  await standby.sql("select pg_promote()");
  await standby.write();
  await moreBatches(4);
  assert.equal(rig.messages.filter((line) => line.startsWith("taking a base backup")).length, 1);
  assert.equal(latestBackupReach(await archive.records())?.branch.length, 2);
});

test("the scheduler finds a loss in the repository, records it and takes a new base backup", async () => {
  await using archive = await rig.archive();
  const loss = { ...locked().failure, code: "BACKUP_DATA_MISSING" as const };
  let aheadMs = 0;
  const findMissingFiles = async () => (aheadMs > 0 ? loss : null);
  const time = { ...clock, nowMs: () => clock.nowMs() + aheadMs };
  const batchesDuringRepair: number[] = [];
  const repairIndex = async (signal: AbortSignal) => {
    const batches = countOf("log");
    await systemClock.sleep(3 * RULES.recoveryPointMs, signal); // A slow repair, which several batches could overtake.
    await archive.task.repository.repairIndex(signal);
    batchesDuringRepair.push(countOf("log") - batches);
  };
  await using _runner = run(archive, await rig.primary(), { findMissingFiles, repairIndex }, RULES, time);
  await until("there is a base backup", 60_000, () => countOf("whole") === 1);
  await moreBatches(3); // ids have a resolution of one second
  aheadMs = 900_000;
  await until("there is a second one", 60_000, () => countOf("whole") === 2);
  await moreBatches(3);
  assert.deepEqual([countOf("proof"), countOf("whole")], [1, 2]);
  assert.ok(
    batchesDuringRepair.length > 0 && batchesDuringRepair.every((count) => count <= 1),
    `only the batch in progress may compete with a repair for the lock: ${batchesDuringRepair.join()}`,
  );
});

const RARE_BATCHES = { ...RULES, recoveryPointMs: 3_600_000 };

test("when the server ends its stream, the next batch does not wait for its turn", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await using _runner = run(archive, primary, {}, RARE_BATCHES, systemClock);
  await until("a batch and a base backup are stored", 60_000, () => countOf("whole") === 1);
  const xid = await primary.write();
  await primary.stop();
  await until("another batch is stored", 60_000, () => countOf("log") === 2);
  assert.ok((await archive.commitsIn(await archive.lastOn("1@0/0"))).has(xid));
});

test("the scheduler reads one part of the repository's data on each new day", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  const parts: string[] = [];
  let nowMs = Date.parse(clock.wall());
  const rules = { ...RULES, schedule: { kind: "every", ms: 864e6 }, verifiesData: true } as const;
  const check: BackupRepository["check"] = async (part, signal) => {
    await archive.task.repository.check(part, signal);
    parts.push(part);
  };
  await using _runner = run(archive, primary, { check }, rules, {
    ...clock,
    wall: () => new Date(nowMs).toISOString(),
  });
  await until("the first backup is stored", 60_000, () => countOf("whole") === 1);
  nowMs += 86_400_000;
  await until("a part is read", 60_000, () => parts.length > 0);
  await moreBatches(2);
  assert.deepEqual(parts, [dailyDataPart(nowMs)]);
});

/** Stops `backup run` between two batches. `xid` is a commit that is only in its spool. */
async function stopAfterCommit(archive: Archive, beforeStop?: () => Promise<void>) {
  const primary = await rig.primary();
  const source = `postgres://backup@${primary.host}:${primary.port}/postgres?sslmode=disable`;
  const where = ["--repository", archive.path, "--password-file", archive.passwordFile, "--workload", "shop"];
  const command = outlastCommand(
    "backup",
    "run",
    source,
    ...where,
    "--rpo",
    "30m",
    "--restore-test-every",
    "never",
    "--work-dir",
    archive.task.directory,
  );
  await using scheduler = await startProcess(command, {
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  scheduler.process.stderr?.on("data", (chunk: Buffer) => {
    log += chunk.toString();
  });
  await until("a batch and a base backup are stored", 60_000, () => /backup \S+ completed/.test(log));
  const xid = await primary.write();
  const end = await primary.position();
  const segment = join(archive.task.directory, "wal", walSegmentName(1, end - 1, SEGMENT_BYTES));
  await until(
    "the spool has it",
    60_000,
    async () => ((await fileSize(segment)) ?? 0) > (end - 1) % SEGMENT_BYTES,
  );
  await beforeStop?.();
  scheduler.process.kill("SIGTERM");
  const { code } = await scheduler.ended();
  return { xid, code, log, command, source };
}

test("a scheduler that is stopped archives the commits that it has received", async () => {
  await using archive = await rig.archive();
  const { xid, code, log } = await stopAfterCommit(archive);
  assert.equal(code, 0, log);
  assert.ok((await archive.commitsIn(await archive.lastOn("1@0/0"))).has(xid));
});

test("a scheduler that cannot store its last batch fails and names the spool, from which it can still be archived", async () => {
  await using archive = await rig.archive();
  const { xid, code, log, command, source } = await stopAfterCommit(archive, () =>
    rename(archive.path, `${archive.path}.away`),
  );
  assert.equal(code, 3, log);
  assert.match(log, /^outlast: BACKUP_SPOOL_FAILED /m);
  assert.ok(log.includes(`at: ${archive.task.directory}\n`), log);
  const restarted = await runCommand(command);
  assert.ok(
    restarted.stderr.includes(`warning: ${archive.task.directory} may hold commits`),
    restarted.stderr,
  );
  await rename(`${archive.path}.away`, archive.path);
  const afterStop = () => runCommand(outlastCommand("check-spool", archive.task.directory));
  assert.match((await afterStop()).stderr, /^outlast: BACKUP_SPOOL_FAILED /);
  const { path: repository, passwordFile } = archive;
  const options = { repository, passwordFile, workload: "shop", workDir: archive.task.directory };
  await assert.rejects(
    runBackupSchedulers(source, options, await selectBackups(options), serviceManager(), AbortSignal.abort()),
    /without archiving its spool/,
  );
  assert.equal(await driver.archiveSpool({ ...archive.task, workload: "misspelt" }), false);
  assert.ok(holdsSpool(archive.task.directory));
  assert.equal(await driver.archiveSpool(archive.task), true);
  assert.equal((await afterStop()).code, 0);
  assert.ok((await archive.commitsIn(await archive.lastOn("1@0/0"))).has(xid));
});
