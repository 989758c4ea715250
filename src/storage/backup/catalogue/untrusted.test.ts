import assert from "node:assert/strict";
import { test } from "node:test";
import { severityOf } from "../../../core/problem.ts";
import type { BackupRecord } from "../../../core/backup.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../../../test/support/example-backup-record.ts";
import { dueBackupWork } from "../scheduler/due-work.ts";
import { chooseBackup, type RequestedTarget } from "./catalogue.ts";
import { outdatedRecords } from "./retention.ts";
import { backupStatus } from "./status.ts";

const T0 = Date.parse("2026-01-01T00:00:00Z");
/** These tests use the same number for an LSN and its time in seconds. */
const timeAt = (second: number): string => new Date(T0 + second * 1_000).toISOString();
const FIRST = [{ timeline: 1, from: 0, tag: "" }];
const record = (id: string, from: number, to: number, more: Partial<BackupRecord> = {}): BackupRecord => ({
  ...EXAMPLE_BACKUP_RECORD,
  id,
  version: "18.6",
  branch: FIRST,
  from,
  to,
  at: timeAt(to),
  since: timeAt(to),
  ...more,
});
const full = record("full", 5, 10);
const incremental = record("incremental", 25, 30, { on: "full", name: "before-migration" });
const [early, late] = [record("early", 0, 20, { kind: "log" }), record("late", 20, 50, { kind: "log" })];
const RULES = {
  schedule: { kind: "every", ms: 86_400_000 },
  recoveryPointMs: 600_000,
  keep: { last: 1, days: 0 },
  proof: null,
} as const;
const NOW_MS = T0 + 100_000;

function chosen(records: readonly BackupRecord[], target: RequestedTarget = { kind: "latest" }) {
  const choice = chooseBackup(records, target);
  assert.ok("backup" in choice, JSON.stringify(choice));
  return [choice.backup.id, choice.lsn ?? choice.to];
}
const distrustIn = (records: readonly BackupRecord[]) =>
  backupStatus(records, RULES, NOW_MS)
    .problems.filter(({ code }) => code === "BACKUP_UNTRUSTED")
    .map(severityOf)[0];

test("the full backup and its WAL replace an untrusted incremental backup, unless that is selected by its id", () => {
  const records = [full, incremental, early, late];
  assert.deepEqual(chosen(records), ["full", 50]);
  assert.deepEqual(chosen(records, { kind: "moment", at: timeAt(40) }), ["full", timeAt(40)]);
  assert.deepEqual(chosen(records, { kind: "lsn", lsn: 35 }), ["full", 35]);
  assert.deepEqual(chosen(records, { kind: "named", name: "before-migration" }), ["full", 29]);
  assert.deepEqual(chosen(records, { kind: "named", name: "incremental" }), ["incremental", null]);
  assert.equal(distrustIn(records), undefined);
  assert.equal(dueBackupWork(records, full.cluster, RULES, NOW_MS).backupReason, null);
});

test("an incremental backup is trusted only if both backups come from a corrected release and lie on one branch", () => {
  const isTrusted = (fullVersion: string, version: string, more = {}) => {
    const records = [
      { ...full, version: fullVersion },
      { ...incremental, version, ...more },
    ];
    return distrustIn(records) === undefined;
  };
  assert.ok(isTrusted("17.12", "17.13") && isTrusted("18.7", "18.10") && isTrusted("19.0", "19.0"));
  assert.ok(!isTrusted("17.11", "17.12") && !isTrusted("18.7", "18.6") && !isTrusted("17.9", "17.9"));
  const forkedAt = (from: number) => ({ line: 2, branch: [...FIRST, { timeline: 2, from, tag: "" }] });
  assert.ok(isTrusted("18.7", "18.7", forkedAt(10)));
  assert.ok(!isTrusted("18.7", "18.7", forkedAt(9)));
});

test("if only an untrusted backup reaches the latest point, status is unknown until a new backup, which is due", () => {
  const records = [full, incremental, late];
  assert.deepEqual(chosen(records), ["incremental", 50]);
  assert.equal(distrustIn(records), "unknown");
  assert.match(dueBackupWork(records, full.cluster, RULES, NOW_MS).backupReason ?? "", /PostgreSQL 18\.6/);
  assert.equal(distrustIn([...records, record("new", 45, 48)]), "warning");
});

test("retention keeps the WAL that replaces a retained untrusted backup", () => {
  const records = [full, incremental, record("new", 45, 48), early, late];
  assert.deepEqual(outdatedRecords(records, { last: 2, days: 0 }, NOW_MS), []);
  assert.deepEqual(outdatedRecords(records, RULES.keep, NOW_MS), [full, incremental, early]);
});

test("an earlier restore test of an untrusted backup verifies nothing", () => {
  const passed = record("test", 25, 60, { kind: "proof", of: "incremental", rows: 1 });
  const records = [full, incremental, early, late, passed];
  const rules = { ...RULES, proof: { everyMs: 86_400_000, queries: [] } };
  const { provenAt, problems } = backupStatus(records, rules, NOW_MS);
  assert.equal(provenAt, null);
  assert.ok(problems.some(({ severity }) => severity !== "warning"));
  assert.ok(dueBackupWork(records, full.cluster, rules, NOW_MS).isRestoreTestDue);
});
