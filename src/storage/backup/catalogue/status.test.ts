import assert from "node:assert/strict";
import { test } from "node:test";
import type { BackupRecord } from "../../../core/backup.ts";
import { backupStatus, backupStatusJson } from "./status.ts";
import { selectedBackupsQuery } from "../output/repository-status.ts";
import type { BackupSelection } from "../selection.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../../../test/support/example-backup-record.ts";

const NOW = Date.parse("2026-01-02T00:00:00Z");
const record = (kind: BackupRecord["kind"], hoursAgo: number): BackupRecord => {
  const at = new Date(NOW - hoursAgo * 3_600_000).toISOString();
  return {
    ...EXAMPLE_BACKUP_RECORD,
    kind,
    id: `${kind} ${hoursAgo}`,
    to: 100 - hoursAgo,
    at,
    since: at,
    of: kind === "proof" ? "whole 10" : null,
    rows: kind === "proof" ? 1 : null,
  };
};
const schedule = { kind: "every", ms: 86_400_000 } as const;
const rules = { schedule, recoveryPointMs: 7_200_000, proof: { everyMs: 4 * 3_600_000, queries: [] } };
const problemText = (...records: BackupRecord[]) =>
  backupStatusJson(backupStatus(records, rules, NOW)).amiss.join("; ");

test("the status meets its objectives or lists each problem", () => {
  assert.equal(problemText(), "there is no backup");
  assert.equal(problemText(record("whole", 10), record("log", 1), record("proof", 5)), "");
  assert.match(
    problemText(record("whole", 10), record("log", 3), record("proof", 5)),
    /^the recovery point is 3 h old, which exceeds the RPO objective of 2 h/,
  );
  assert.equal(
    problemText(record("whole", 10), record("log", 1)),
    "no backup has been verified by a restore test",
  );
  assert.equal(
    problemText(record("whole", 10), record("log", 1), { ...record("proof", 1), rows: null }),
    "no backup has been verified by a restore test",
    "a manual restore is not a test",
  );
  assert.match(
    problemText(record("whole", 10), record("log", 1), record("proof", 7)),
    /^no restore test has passed since/,
  );
});

test("without a log archive, a backup is late once the next one should have been taken", () => {
  const statusOf = (hoursAgo: number, tookMs: number, pointHours = 1) => {
    const copy = { ...record("whole", hoursAgo), engine: "etcd", tookMs };
    const every = { kind: "every", ms: 6 * 3_600_000 } as const;
    return backupStatus(
      [copy],
      { schedule: every, recoveryPointMs: pointHours * 3_600_000, proof: null },
      NOW,
    );
  };
  assert.deepEqual(backupStatusJson(statusOf(5.9, 1_000)).amiss, []);
  assert.deepEqual(backupStatusJson(statusOf(6.01, 1_000)).amiss, [], "it is being taken");
  assert.match(backupStatusJson(statusOf(6.1, 1_000)).amiss.join(), /^the recovery point is 6 h old/);
  assert.deepEqual(backupStatusJson(statusOf(6.1, 600_000)).amiss, [], "the last one took ten minutes");
  assert.deepEqual(backupStatusJson(statusOf(11, 1_000, 12)).amiss, [], "twice the schedule was promised");
  assert.equal(statusOf(1, 1_000).recoveryPointMs, 6 * 3_600_000 + 60_000, "what alerts compare with");
});

test("statements in the binlog after the latest base backup make the status unknown", () => {
  const problemsWith = (lastStatement: number) =>
    backupStatus(
      [record("whole", 10), { ...record("log", 1), lastStatement }, record("proof", 5)],
      rules,
      NOW,
    ).problems.map(({ code, severity = "failing" }) => [code, severity]);
  assert.deepEqual([problemsWith(95), problemsWith(85)], [[["BINLOG_HAS_STATEMENTS", "unknown"]], []]);
});

test("base backups that keep failing are a warning while the archive is current", () => {
  const problemsAt = (baseHoursAgo: number) =>
    backupStatus(
      [record("whole", baseHoursAgo), record("log", 1)],
      { ...rules, proof: null },
      NOW,
    ).problems.map(({ code, severity = "failing" }) => [code, severity]);
  assert.deepEqual([problemsAt(47), problemsAt(50)], [[], [["BASE_BACKUP_OVERDUE", "warning"]]]);
});

test("base backups are overdue only by a schedule that Outlast follows", () => {
  const codesWith = (backup: object | null) =>
    selectedBackupsQuery({ workload: null, backup, group: [] } as unknown as BackupSelection, {
      rpo: 7_200_000,
      restoreTestEvery: "never",
      verifyData: false,
    })
      .assess([record("whole", 100), record("log", 1)], NOW)
      .problems.map(({ code }) => code);
  const planned = (kind: string) => ({ schedule, keep: {}, storage: { kind } });
  assert.deepEqual([null, planned("pgbackrest"), planned("s3")].map(codesWith), [
    [],
    [],
    ["BASE_BACKUP_OVERDUE"],
  ]);
});
