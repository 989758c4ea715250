import assert from "node:assert/strict";
import { test } from "node:test";
import type { BackupRecord } from "../../../core/backup.ts";
import { newBackupId } from "../../../engines/backup/backup-id.ts";
import { VERIFY_FAILED } from "../../../engines/backup/repository-contract.ts";
import {
  dueBackupWork,
  refuseUnreachableRpo,
  restoreTestRetryMs,
  type BackupScheduleRules,
} from "./due-work.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../../../test/support/example-backup-record.ts";

const rules: BackupScheduleRules = {
  schedule: { kind: "every", ms: 3_600_000 },
  recoveryPointMs: 60_000,
  keep: { last: 7, days: 30 },
  proof: null,
};
const baseBackup = (at: string, to: number, more: Partial<BackupRecord> = {}): BackupRecord => ({
  ...EXAMPLE_BACKUP_RECORD,
  id: at,
  from: to - 5,
  to,
  at,
  since: at,
  ...more,
});
const log = (at: string, from: number, to: number) =>
  baseBackup(at, to, { kind: "log", id: `log ${at}`, from });
const at = (time: string) => Date.parse(`2026-03-29T${time}Z`);

test("a base backup is due if there is none, on schedule, and if none leads to the end of the log", () => {
  const taken = baseBackup("2026-03-29T10:00:00Z", 100);
  assert.match(dueBackupWork([], "7", rules, at("10:00:00")).backupReason ?? "", /no backup yet/);
  assert.equal(dueBackupWork([taken], "7", rules, at("10:59:59")).backupReason, null);
  assert.match(
    dueBackupWork([taken], "7", rules, at("11:00:00")).backupReason ?? "",
    /scheduled backup is due/,
  );
  assert.ok(dueBackupWork([taken], "7", rules, at("11:00:00")).canSpread);
  const often: BackupScheduleRules = { ...rules, schedule: { kind: "every", ms: 300_000 } };
  assert.ok(!dueBackupWork([taken], "7", often, at("11:00:00")).canSpread);
  assert.match(
    dueBackupWork([taken], "7", rules, at("23:00:00")).backupReason ?? "",
    /scheduled backup is due/,
    "after an outage",
  );
  const follows = log("2026-03-29T10:10:00Z", 90, 200);
  assert.equal(dueBackupWork([taken, follows], "7", rules, at("10:11:00")).backupReason, null);
  const broken = log("2026-03-29T10:20:00Z", 300, 400);
  assert.match(dueBackupWork([taken, follows, broken], "7", rules, at("10:21:00")).backupReason ?? "", /gap/);
  assert.ok(
    !dueBackupWork([taken, follows, broken], "7", rules, at("10:21:00")).canSpread,
    "nothing leads on",
  );
  assert.match(dueBackupWork([taken], "7", rules, at("09:00:00")).backupReason ?? "", /clock/);
});

test("a cluster that replaces another is backed up at once", () => {
  const taken = baseBackup("2026-03-29T10:00:00Z", 100);
  assert.match(dueBackupWork([taken], "8", rules, at("10:01:00")).backupReason ?? "", /no backup yet/);
});

test("the schedule follows its time zone, also across daylight saving changes", () => {
  const atNight: BackupScheduleRules = {
    ...rules,
    schedule: { kind: "cron", pattern: "0 3 * * *", timeZone: "Europe/Paris" },
  };
  const taken = baseBackup("2026-03-28T02:00:01Z", 100); // 03:00 local standard time
  assert.equal(dueBackupWork([taken], "7", atNight, at("00:59:59")).backupReason, null);
  assert.match(
    dueBackupWork([taken], "7", atNight, at("01:00:00")).backupReason ?? "",
    /is due/,
    "one o'clock UTC is three in summer",
  );
});

test("redundant batches are deleted together, or along with an expired base backup", () => {
  const taken = baseBackup("2026-03-29T10:00:00Z", 100);
  const minutes = Array.from({ length: 101 }, (_, minute) =>
    log(new Date(at("10:00:00") + minute * 1_000).toISOString(), 90, 101 + minute),
  );
  const nowMs = at("12:00:00");
  assert.equal(
    dueBackupWork([taken, ...minutes], "7", rules, at("10:02:00")).toDelete.length,
    0,
    "a restore may need them",
  );
  assert.equal(
    dueBackupWork([taken, ...minutes.slice(0, 100)], "7", rules, nowMs).toDelete.length,
    0,
    "99 can wait",
  );
  assert.equal(dueBackupWork([taken, ...minutes], "7", rules, nowMs).toDelete.length, 100);
  const one = { ...rules, keep: { last: 1, days: 0 } };
  const newer = baseBackup("2026-03-29T10:01:00Z", 150);
  const { toDelete } = dueBackupWork([taken, newer, ...minutes.slice(0, 3)], "7", one, nowMs);
  assert.deepEqual(toDelete.map(({ kind }) => kind).sort(), ["log", "log", "log", "whole"]);
});

test("a restore test is due once its interval has passed", () => {
  const proving: BackupScheduleRules = { ...rules, proof: { everyMs: 600_000, queries: [] } };
  const taken = baseBackup("2026-03-29T10:00:00Z", 100);
  const proof = baseBackup("2026-03-29T10:05:00Z", 100, { kind: "proof", id: "p", of: taken.id, rows: 1 });
  const manualRestore = { ...proof, rows: null };
  assert.equal(dueBackupWork([taken, manualRestore], "7", proving, at("10:14:00")).isRestoreTestDue, true);
  assert.equal(dueBackupWork([taken], "7", proving, at("10:01:00")).isRestoreTestDue, true);
  assert.equal(dueBackupWork([taken, proof], "7", proving, at("10:14:00")).isRestoreTestDue, false);
  assert.equal(dueBackupWork([taken, proof], "7", proving, at("10:15:00")).isRestoreTestDue, true);
});

test("without a log archive, an RPO shorter than the backup interval is refused", () => {
  const every = (ms: number, recoveryPointMs: number): BackupScheduleRules => ({
    ...rules,
    schedule: { kind: "every", ms },
    recoveryPointMs,
  });
  assert.throws(() => refuseUnreachableRpo("etcd", every(3_600_000, 60_000)), /cannot be met/);
  refuseUnreachableRpo("etcd", every(3_600_000, 3_600_000));
  refuseUnreachableRpo("postgres", every(3_600_000, 60_000));
  const nightly = { kind: "cron", pattern: "0 3 * * *", timeZone: "Europe/Paris" } as const;
  refuseUnreachableRpo("etcd", { ...rules, schedule: nightly, recoveryPointMs: 86_400_000 });
  const atWork = { ...nightly, pattern: "0 9-17 * * 1-5" };
  assert.throws(
    () => refuseUnreachableRpo("etcd", { ...rules, schedule: atWork, recoveryPointMs: 86_400_000 }),
    /230400s of data can be lost/,
  );
});

const storedAt = (time: string, record: BackupRecord) => ({
  ...record,
  id: newBackupId(`2026-03-29T${time}.000Z`),
});

test("a batch is spared for an hour after the one that replaces it was stored, however old its data is", () => {
  const stalled = "2026-03-29T01:00:00Z";
  const taken = baseBackup(stalled, 100);
  const old = Array.from({ length: 101 }, (_, n) => storedAt("09:00:00", log(stalled, 90, 101 + n)));
  const newer = storedAt("11:30:00", log(stalled, 90, 300));
  const dropped = (time: string) =>
    dueBackupWork([taken, ...old, newer], "7", rules, at(time)).toDelete.map(({ to }) => to);
  assert.deepEqual(dropped("09:59:00"), []);
  assert.deepEqual([dropped("12:00:00").length, dropped("12:00:00").includes(201)], [100, false]);
  assert.ok(dropped("12:30:00").includes(201));
});

test("one base backup is due after the repository was found damaged", () => {
  const taken = storedAt("10:00:00", baseBackup("2026-03-29T10:00:00Z", 100));
  const damage = storedAt("10:10:00", { ...taken, kind: "proof", failed: VERIFY_FAILED });
  assert.match(dueBackupWork([taken, damage], "7", rules, at("10:11:00")).backupReason ?? "", /damaged/);
  assert.equal(
    dueBackupWork([taken, damage, storedAt("10:10:00", taken)], "7", rules, at("10:11:00")).backupReason,
    null,
  );
});

test("statements in the binlog after the last base backup call for another one, but not at once", () => {
  const reasonAt = (time: string, lastStatement: number, tookMs = 1_000) =>
    dueBackupWork(
      [
        baseBackup("2026-03-29T10:00:00Z", 100, { tookMs }),
        { ...log("2026-03-29T10:01:00Z", 0, 200), lastStatement },
      ],
      "7",
      rules,
      at(time),
    ).backupReason;
  assert.match(reasonAt("10:15:00", 150) ?? "", /statements whose replay may differ/);
  assert.deepEqual(
    [reasonAt("10:14:00", 150), reasonAt("10:15:00", 50), reasonAt("10:15:00", 150, 120_000)],
    [null, null, null],
  );
});

test("the delay after a failed restore test doubles, up to six hours or the interval between tests", () => {
  const minutes = (everyMs: number) =>
    [1, 2, 3, 8, 5_000].map((failures) => restoreTestRetryMs(failures, 300_000, everyMs) / 60_000);
  assert.deepEqual(minutes(604_800_000), [5, 10, 20, 360, 360]);
  assert.deepEqual(minutes(900_000), [5, 10, 15, 15, 15]);
  assert.deepEqual(minutes(60_000), [5, 5, 5, 5, 5]);
});
