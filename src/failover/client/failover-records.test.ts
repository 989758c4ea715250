import assert from "node:assert/strict";
import { test } from "node:test";
import type { AgentHistoryEntry } from "../../core/api/agent-workflows.ts";
import { failoverProblems } from "../../storage/proof/failover-problems.ts";
import { UNCLEAN_HANDOVER } from "../state-machine/workflows/unclean-handover.ts";
import { failoverRecord, failoverUpdates, isEndedFailover } from "./failover-records.ts";

const AT = "2027-01-01T03:00:00.000Z";
const TAKEOVER: AgentHistoryEntry = {
  at: AT,
  kind: "takeover",
  by: "trigger: automatic",
  why: "the primary stopped renewing its lease",
  from: "paris",
  to: "london",
  epoch: 2,
  outcome: "done",
  because: null,
  predictedLoss: null,
  reallyLost: null,
  steps: [],
};
const workload = {
  engine: "postgresql",
  version: null,
  replicas: 3,
  databases: "yours",
  heartbeatMs: null,
  electionTimeoutMs: null,
} as const;

const recordsOf = (
  changes: Partial<AgentHistoryEntry>,
  afterMs = 0,
  engineVersion = "17.2",
  hasZeroRpo = true,
) =>
  [{ ...TAKEOVER, ...changes }].filter(isEndedFailover).map((entry) =>
    failoverRecord(entry, {
      plan: { name: "shop", workload },
      configuration: "sha256:plan",
      hasZeroRpo,
      engineVersion,
      nowMs: Date.parse(AT) + afterMs,
    }),
  );

test("a failover is never recorded as passed, and other events are not recorded", () => {
  const outcomes = (changes: Partial<AgentHistoryEntry>) =>
    recordsOf(changes).map(({ result }) => result.outcome);
  assert.deepEqual(outcomes({}), ["completed"]);
  assert.deepEqual(outcomes({ kind: "failover", outcome: "refused" }), ["not-started"]);
  assert.deepEqual(outcomes({ kind: "switchover", outcome: "refused", failed: true }), ["failed"]);
  assert.deepEqual([...outcomes({ kind: "founding" }), ...outcomes({ outcome: "running" })], []);
});

test("the data loss is added when it becomes known, and the versions stay those of the failover", () => {
  const stored = recordsOf({});
  assert.deepEqual(failoverUpdates(recordsOf({}, 86_400_000), stored), []);
  const later = recordsOf({ reallyLost: { transactions: 3, words: "" } }, 86_400_000, "18.0");
  assert.deepEqual(later[0]?.versions.engines, []);
  const [update] = failoverUpdates(later, stored);
  assert.deepEqual(
    [update?.id, update?.result.lostWrites, update?.versions],
    [stored[0]?.id, 3, stored[0]?.versions],
  );
});

test("a failover that may have lost writes records that, even while its loss is unknown", () => {
  const lossy = { kind: "failover", by: "ada", predictedLoss: { ms: null, bytes: null, words: "" } };
  const checksOf = (changes: Partial<AgentHistoryEntry>) => recordsOf({ ...lossy, ...changes })[0]?.checks;
  const failed = [{ name: "no data loss predicted", passed: false }];
  for (const changes of [
    {},
    { kind: "takeover" },
    { by: "trigger: automatic" },
    { predictedLoss: { ...lossy.predictedLoss, ms: 400 } },
  ])
    assert.deepEqual(checksOf(changes), failed);
  assert.deepEqual(checksOf({ predictedLoss: { ...lossy.predictedLoss, ms: 0 } }), []);
  assert.deepEqual([checksOf({ outcome: "refused" }), recordsOf({})[0]?.checks], [[], []]);
  const restarted = { ...lossy.predictedLoss, words: "unknown: london restarted" };
  assert.equal(recordsOf({ predictedLoss: restarted })[0]?.result.reasons.at(-1)?.message, restarted.words);
  const withoutZeroRpo = recordsOf(lossy, 0, "17.2", false);
  assert.deepEqual(withoutZeroRpo[0]?.checks, []);
  const updates = failoverUpdates(recordsOf(lossy), withoutZeroRpo);
  assert.deepEqual([updates[0]?.checks, failoverUpdates(recordsOf(lossy), updates)], [failed, []]);
});

test("a stored 0 becomes unknown if the failover may have lost writes that no rejoin has counted", () => {
  const lossy = { kind: "failover", by: "ada", predictedLoss: { ms: null, bytes: null, words: "" } };
  const updatesOf = (transactions: number) =>
    failoverUpdates(recordsOf(lossy), recordsOf({ ...lossy, reallyLost: { transactions, words: "" } }));
  assert.deepEqual([updatesOf(0).map(({ result }) => result.lostWrites), updatesOf(3)], [[null], []]);
});

test("a stored count of lost transactions is raised, but never lowered or removed", () => {
  const losing = (transactions: number) => recordsOf({ reallyLost: { transactions, words: "" } });
  const updated = (current: ReturnType<typeof recordsOf>) =>
    failoverUpdates(current, losing(3)).map(({ result }) => result.lostWrites);
  assert.deepEqual([losing(50), losing(0), recordsOf({})].map(updated), [[50], [], []]);
});

test("a switchover whose request has left the history is not recorded again as an automatic failover", () => {
  assert.deepEqual(failoverUpdates(recordsOf({}), recordsOf({ kind: "switchover" })), []);
});

test("a stored 0 is withdrawn if a rejoin puts it in doubt, but not if the rejoin has left the history", () => {
  const stored = recordsOf({ reallyLost: { transactions: 0, words: "" } });
  const lossAfter = (steps: AgentHistoryEntry["steps"]) =>
    failoverUpdates(recordsOf({ steps }), stored).map(({ result }) => result.lostWrites);
  assert.deepEqual(
    [lossAfter([{ step: "rejoin", what: "rewound", by: "rome" }]), lossAfter([])],
    [[null], []],
  );
});

test("a switchover whose epoch may have lost writes fails the check for no loss", () => {
  const failedChecks = (ms: number | null) =>
    recordsOf({ kind: "switchover", predictedLoss: { ms, bytes: ms, words: "" } }).flatMap(({ checks }) =>
      checks.filter(({ passed }) => !passed),
    ).length;
  assert.deepEqual([null, 0].map(failedChecks), [1, 0]);
});

test("an unclean handover is inconclusive, and does not clear the problem of an earlier failover", () => {
  const codesAfter = (what: string) =>
    failoverProblems({ hasZeroRpo: true } as never, [
      ...recordsOf({ reallyLost: { transactions: 3, words: "" } }),
      ...recordsOf({
        kind: "switchover",
        predictedLoss: { ms: 0, bytes: 0, words: "" },
        steps: [{ step: "release", what, by: "paris" }],
      }),
    ]).map(({ code }) => code);
  assert.deepEqual(codesAfter("handed over"), []);
  assert.deepEqual(codesAfter(`handed over${UNCLEAN_HANDOVER}`), ["PROOF_FAILED", "PROOF_INCONCLUSIVE"]);
});
