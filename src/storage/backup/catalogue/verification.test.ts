import assert from "node:assert/strict";
import { test } from "node:test";
import type { BackupRecord } from "../../../core/backup.ts";
import { OutlastError } from "../../../core/outcome.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../../../test/support/example-backup-record.ts";
import { labelsToRecord, recordToLabels } from "../repository/labels.ts";
import { requireRestoreTestSpace } from "../restore/test-space.ts";
import { type ScheduleOverrides, scheduleRulesOf } from "../selection.ts";
import { dailyDataPart, verifiedBackupStatus, withDefaultVerification } from "./verification.ts";

const AT = "2027-01-08T12:00:00.000Z";
const DAY_MS = 86_400_000;
const old: BackupRecord = {
  ...EXAMPLE_BACKUP_RECORD,
  id: "first",
  engine: "files",
  at: AT,
  since: AT,
  bytes: 5e9,
};
const recent: BackupRecord = { ...old, verifiesByDefault: true };
const passed: BackupRecord = { ...recent, kind: "proof", id: "test", of: "first" };
const problems = (records: readonly BackupRecord[], options: ScheduleOverrides = {}) =>
  verifiedBackupStatus(records, scheduleRulesOf(options, null, "files"), Date.parse(AT)).problems.map(
    ({ severity = "failing", code }) => `${severity} ${code}`,
  );

test("a new workload's backups fail until a restore test has passed, unless tests are turned off", () => {
  assert.deepEqual(problems([recent]), ["failing BACKUP_TEST_OVERDUE"]);
  assert.deepEqual(problems([recent, passed]), []);
  assert.deepEqual(problems([recent], { restoreTestEvery: "never" }), []);
});

test("a workload that 0.1.0 backed up keeps both checks off, with a warning for each until it is set", () => {
  const rules = scheduleRulesOf({}, null, "files");
  assert.deepEqual(withDefaultVerification(rules, [old]), rules);
  assert.partialDeepStrictEqual(withDefaultVerification(rules, []), {
    proof: { everyMs: 7 * DAY_MS },
    verifiesData: true,
  });
  assert.deepEqual(problems([old]), ["warning BACKUP_NOT_VERIFIED", "warning BACKUP_NOT_VERIFIED"]);
  assert.deepEqual(problems([old], { restoreTestEvery: "never", verifyData: false }), []);
  for (const record of [old, recent])
    assert.equal(labelsToRecord(recordToLabels(record), "s")?.verifiesByDefault, record.verifiesByDefault);
});

test("any 30 consecutive days read every part of the data", () => {
  const parts = Array.from({ length: 30 }, (_, day) => dailyDataPart(Date.parse(AT) + day * DAY_MS));
  assert.deepEqual(new Set(parts), new Set(Array.from({ length: 30 }, (_, index) => `${index + 1}/30`)));
});

test("a restore test must leave a tenth of the disk free, and a refusal fails the status with its remedy", () => {
  const attempt =
    (freeBytes: number, backup = recent) =>
    () =>
      requireRestoreTestSpace({ backup, logs: [], to: null }, { freeBytes, totalBytes: 20e9 }, "/work");
  const isRefusal = (cause: unknown) =>
    cause instanceof OutlastError && cause.failure.code === "RESTORE_TEST_NO_SPACE";
  assert.doesNotThrow(attempt(7e9));
  assert.throws(attempt(6.9e9), isRefusal);
  assert.throws(attempt(11e9, { ...recent, engine: "mariadb" }), isRefusal);
  const refused = { ...passed, of: null, failed: "RESTORE_TEST_NO_SPACE" };
  const status = verifiedBackupStatus([recent, refused], scheduleRulesOf({}, null, "files"), Date.parse(AT));
  assert.ok(
    status.problems.some(
      ({ severity = "failing", next }) => severity === "failing" && /free disk space/.test(next),
    ),
  );
});
