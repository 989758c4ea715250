// Tests the catalogue and retention on generated timeline trees. The oracle is the generator's record of which timeline
// was the primary's at each time.
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { BackupRecord, TimelineHistory } from "../../../core/backup.ts";
import {
  branchAt,
  parseBranch,
  branchFromHistoryFile,
  formatBranch,
  historyFileOfBranch,
} from "../../../engines/backup/timeline-branch.ts";
import { chooseBackup, restorablePeriods } from "./catalogue.ts";
import { dueBackupWork } from "../scheduler/due-work.ts";
import { backupStatus, backupStatusJson } from "./status.ts";
import { latestPointAmbiguity } from "./ambiguous-latest.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../../../test/support/example-backup-record.ts";
import { expiredRecords, outdatedRecords } from "./retention.ts";

const T0 = Date.parse("2026-01-01T00:00:00Z");
const DAY_S = 86_400;
const time = (second: number): string => new Date(T0 + second * 1_000).toISOString();
const ROOT: TimelineHistory = [{ timeline: 1, from: 0, tag: "" }];
const fork = (parent: TimelineHistory, from: number, tag = ""): TimelineHistory => [
  ...parent,
  { timeline: parent.length + 1, from, tag },
];

const record = (
  kind: BackupRecord["kind"],
  branch: TimelineHistory,
  [from, to]: [number, number],
  [since, at]: [number, number],
): BackupRecord => ({
  ...EXAMPLE_BACKUP_RECORD,
  kind,
  id: `${kind} ${formatBranch(branch)} ${from}-${to} ${String(at).padStart(8, "0")}`,
  branch,
  line: branch.length,
  from,
  to,
  since: time(since),
  at: time(at),
});

const steps = fc.array(fc.tuple(fc.constantFrom("write", "write", "backup", "fork"), fc.nat(1_000)), {
  maxLength: 25,
});

/** Every step takes ten seconds and is archived. A fork returns to any earlier point, and reuses timeline numbers. */
function history(plan: readonly (readonly [string, number])[]) {
  let [branch, lsn, second, since] = [ROOT, 10, 0, 0];
  const records = [record("whole", branch, [5, 10], [0, 0])];
  const points: { second: number; branch: TimelineHistory; lsn: number }[] = [];
  for (const [kind, random] of plan) {
    second += 10;
    if (kind === "fork") {
      const earlier = points[random % Math.max(1, points.length)] ?? { branch, lsn };
      [branch, lsn, since] = [
        fork(branchAt(earlier.branch, earlier.lsn - 1), earlier.lsn, `t${second}`),
        earlier.lsn,
        second - 5,
      ];
    }
    const from = Math.max(branch.at(-1)?.from ?? 0, lsn - (random % 30));
    lsn += 10;
    if (kind === "backup") records.push(record("whole", branch, [lsn - 5, lsn], [second - 2, second - 2]));
    records.push(record("log", branch, [from, lsn], [since, second]));
    points.push({ second: second - 1, branch, lsn });
  }
  return { records, points };
}

test("a time is restored on the branch that was primary then, from WAL of that branch only", () => {
  fc.assert(
    fc.property(steps, (plan) => {
      const { records, points } = history(plan);
      for (const { second, branch, lsn } of points) {
        const choice = chooseBackup(records, { kind: "moment", at: time(second) });
        assert.ok("backup" in choice, JSON.stringify(choice));
        assert.deepEqual(choice.branch, branch);
        assert.deepEqual(choice.backup.branch, branchAt(branch, choice.backup.to - 1));
        let position = choice.backup.to;
        for (const log of choice.logs) {
          const depth = log.branch?.length ?? 0;
          assert.deepEqual(log.branch, branch.slice(0, depth));
          assert.ok(log.from <= position);
          position = Math.min(log.to, branch[depth]?.from ?? log.to);
        }
        assert.ok(position >= lsn);
      }
      for (const [at, [kind]] of plan.entries())
        if (kind === "fork" && at > 0)
          assert.partialDeepStrictEqual(chooseBackup(records, { kind: "moment", at: time(at * 10 + 2) }), {
            refused: "gap",
          });
    }),
    { seed: 31, numRuns: 400 },
  );
});

test("retention keeps every point that a kept backup leads to, and the latest one", () => {
  fc.assert(
    fc.property(steps, fc.integer({ min: 1, max: 3 }), (plan, last) => {
      const { records } = history(plan);
      const expired = new Set(outdatedRecords(records, { last, days: 0 }, T0 + 1e9));
      const left = records.filter((each) => !expired.has(each));
      const withAllLogs = records.filter((each) => each.kind === "log" || !expired.has(each));
      assert.deepEqual(restorablePeriods(left), restorablePeriods(withAllLogs));
      const latest = (some: BackupRecord[]) =>
        restorablePeriods(some)
          .map(({ until }) => until)
          .sort()
          .at(-1);
      assert.equal(latest(left), latest(records));
    }),
    { seed: 31, numRuns: 400 },
  );
});

test("branches survive their stored form and PostgreSQL's history file", () => {
  const branches = fc
    .array(fc.maxSafeNat(), { maxLength: 5 })
    .map((forks) => forks.toSorted((a, b) => a - b).reduce((parent, from) => fork(parent, from), ROOT));
  fc.assert(
    fc.property(branches, (branch) => {
      assert.deepEqual(parseBranch(formatBranch(branch)), branch);
      assert.deepEqual(
        branchFromHistoryFile(branch.length, `# comment\n\n${historyFileOfBranch(branch)}`),
        branch,
      );
    }),
    { seed: 31 },
  );
  assert.equal(branchFromHistoryFile(2, "3\t0/10\treason\n"), null);
});

test("a recovery that stopped before a fork shares no WAL beyond the point where it stopped", () => {
  assert.deepEqual(
    branchFromHistoryFile(3, "1\t0/50\treason\n2\t0/20\treason\n"),
    fork(fork(ROOT, 0x20), 0x20),
  );
});

test("retention keeps a failed restore test that only a restore by hand has followed", () => {
  const backup = record("whole", ROOT, [5, 10], [0, 0]);
  const failed = { ...record("proof", ROOT, [5, 10], [1, 1]), of: null, failed: "BACKUP_NOT_PROVEN" };
  const byHand = { ...record("proof", ROOT, [5, 10], [2, 2]), of: backup.id };
  const expiredWith = (last: BackupRecord) =>
    outdatedRecords([backup, failed, last], { last: 1, days: 0 }, T0 + 1e9);
  assert.deepEqual(expiredWith(byHand), []);
  assert.deepEqual(expiredWith({ ...byHand, rows: 1 }), [failed]);
});

test("two primaries at one time need --timeline, and two timelines of one number have different names", () => {
  const [left, right] = [fork(ROOT, 20), fork(ROOT, 20, "b")];
  const records = [
    record("whole", ROOT, [5, 10], [0, 0]),
    record("log", ROOT, [0, 20], [0, 10]),
    record("log", left, [20, 40], [11, 30]),
    record("log", right, [20, 30], [12, 31]),
  ];
  for (const wanted of [
    { kind: "moment", at: time(20) },
    { kind: "lsn", lsn: 25 },
    { kind: "latest", timeline: "2" },
  ] as const) {
    const refused = chooseBackup(records, wanted);
    assert.ok("candidates" in refused);
    const chosen = refused.candidates.map(({ timeline }) =>
      chooseBackup(records, { ...wanted, timeline: timeline ?? "" }),
    );
    assert.deepEqual(
      chosen.map((choice) => "branch" in choice && choice.branch),
      [left, right],
    );
  }
  const doubt = (some: BackupRecord[]) => {
    const latest = chooseBackup(some, { kind: "latest" });
    return "backup" in latest && latestPointAmbiguity(some, latest, {})?.refused;
  };
  assert.equal(doubt(records), undefined, "the second primary's archive begins after the first one's ends");
  assert.equal(doubt([...records, record("log", right, [20, 25], [12, 15])]), "ambiguous");
  assert.partialDeepStrictEqual(chooseBackup(records, { kind: "lsn", lsn: 15 }), { branch: ROOT });
});

test("a new timeline needs a base backup only if none leads to it; until then the latest point is not assumed", () => {
  const rules = {
    schedule: { kind: "every", ms: 1e9 },
    recoveryPointMs: 1e4,
    keep: { last: 7, days: 30 },
    proof: null,
  } as const;
  const old = [record("whole", ROOT, [5, 10], [0, 0]), record("log", ROOT, [0, 900], [0, 10])];
  const joined = [...old, record("log", fork(ROOT, 20), [20, 30], [11, 20])];
  assert.equal(dueBackupWork(joined, "7", rules, T0 + 21_000).backupReason, null);
  const apart = [...old, record("log", fork(ROOT, 20), [25, 30], [11, 20])];
  assert.notEqual(dueBackupWork(apart, "7", rules, T0 + 21_000).backupReason, null);
  const problems = (records: BackupRecord[]) =>
    backupStatusJson(backupStatus(records, { ...rules, recoveryPointMs: 1e6 }, T0 + 21_000)).amiss.length;
  const afterGap = [...old, record("log", ROOT, [950, 990], [0, 20])];
  assert.deepEqual(
    [joined, apart, afterGap].map(problems),
    [0, 1, 1],
    "status does not wait for the RPO to be missed",
  );
  const latest = chooseBackup(apart, { kind: "latest" });
  assert.ok("backup" in latest);
  assert.equal(latestPointAmbiguity(apart, latest, {})?.refused, "abandoned");
});

test("retention deletes another cluster's backups only a month after a major upgrade", () => {
  const predecessor = record("whole", ROOT, [5, 10], [0, 0]);
  const successor = (version: string) => ({
    ...record("whole", ROOT, [5, 10], [9, 9]),
    cluster: "8",
    version,
  });
  const expiredAfter = (days: number, version: string) =>
    expiredRecords([predecessor, successor(version)], "8", { last: 1, days: 0 }, T0 + days * DAY_S * 1_000);
  assert.deepEqual(
    [expiredAfter(400, "15.19"), expiredAfter(29, "18.1"), expiredAfter(31, "18.1")],
    [[], [], [predecessor]],
  );
});
