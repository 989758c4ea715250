import assert from "node:assert/strict";
import { test } from "node:test";
import { impairmentProblem, type Problem, warning } from "../../../core/problem.ts";
import type { MemberObservation, ReplicationView } from "../../../engines/contracts/engine.ts";
import { logHistoryOf, memberReport } from "./report.ts";
import type { AgentMetadata } from "./metadata.ts";
import { testReplication } from "../../state-machine/test-records.ts";

const view = (change: Partial<ReplicationView>) =>
  testReplication(500, {
    timeline: 2,
    ancestors: [{ timeline: 1, until: 100 }],
    epochs: [{ epoch: 1, timeline: 2, begins: 100, serves: 0 }],
    inRecovery: true,
    acknowledgement: { count: 0, members: [] },
    ...change,
  });
const metadataFile: AgentMetadata = {
  sealedEpoch: 1,
  following: null,
  promoted: null,
  store: null,
  otherSiteLost: false,
  mayHaveDivergentData: false,
  mayHaveDiscardedWrites: false,
  fencedBecause: null,
  attached: null,
  emptiedFor: null,
  intactLog: null,
  noncesUpTo: 0,
};
const seen = (replication: ReplicationView) => {
  const value: MemberObservation = {
    role: replication.inRecovery ? "follower" : "leader",
    term: 1,
    position: replication.replayed,
    leader: null,
    quorum: true,
    alarms: [],
    replication,
  };
  return { kind: "known" as const, value, atMs: 0 };
};

test("a log's branches are named by its epochs, and each ends where the next begins", () => {
  const epochs = [
    { epoch: 1, timeline: 2, begins: 100, serves: 0 },
    { epoch: 4, timeline: 3, begins: 300, serves: 0 },
  ];
  assert.deepEqual(logHistoryOf(view({ epochs, flushed: 450 })), [
    { branch: 0, upTo: 100 },
    { branch: 1, upTo: 300 },
    { branch: 4, upTo: 450 },
  ]);
  assert.deepEqual(logHistoryOf(view({ epochs: [], flushed: 90 })), [{ branch: 0, upTo: 90 }]);
});

test("a standby whose rows differ from the primary's says so, and other problems do not count", () => {
  const hasOtherRows = (problem: Problem) => {
    const observed = seen(view({}));
    const value = { ...observed.value, problems: [problem] };
    return memberReport({ ...observed, value }, metadataFile, "p").hasOtherRows;
  };
  assert.equal(hasOtherRows(impairmentProblem("REPLICA_DIVERGED", "other rows", "reinitialise")), true);
  assert.equal(hasOtherRows(warning("CHECK_FAILED", "no answer", "reload")), undefined);
});

test("a member that is still replaying is reported as down, because the end of its log is unknown", () => {
  assert.equal(memberReport(seen(view({ replaying: true })), metadataFile, "p").role, "down");
  assert.equal(memberReport({ kind: "unknown", reason: "", sinceMs: 0 }, metadataFile, null).role, "down");
});

test("an unresponsive primary keeps its promotion until its process exits", () => {
  const promoted = { ...metadataFile, promoted: { epoch: 2, process: "p", flushed: 600 } };
  const silent = { kind: "unknown" as const, reason: "", sinceMs: 0 };
  assert.equal(memberReport(silent, promoted, "p").promotedEpoch, 2);
  assert.equal(memberReport(silent, promoted, null).promotedEpoch, null);
});

test("a promotion applies only to the promoted process", () => {
  const standbys = [
    { name: "b", state: "streaming" as const, synchronous: true, flushed: 600, replayed: 600 },
    { name: "c", state: "streaming" as const, synchronous: true, flushed: 599, replayed: 599 },
    { name: "d", state: "catchup" as const, synchronous: true, flushed: 900, replayed: 900 },
  ];
  const primary = seen(view({ inRecovery: false, standbys }));
  const promoted = { ...metadataFile, promoted: { epoch: 2, process: "p", flushed: 600 } };
  const own = memberReport(primary, promoted, "p");
  assert.deepEqual([own.role, own.promotedEpoch, own.standbysPastPromotion], ["primary", 2, ["b"]]);
  const later = memberReport(primary, promoted, "q");
  assert.deepEqual([later.promotedEpoch, later.standbysPastPromotion], [null, []]);
});

test("a standby that is not streaming follows no epoch, whatever its configured source", () => {
  const following = { ...metadataFile, following: { epoch: 3, source: "a" } };
  assert.equal(memberReport(seen(view({})), following, "p").followedEpoch, null);
  assert.equal(memberReport(seen(view({})), following, "p", { isReconnecting: true }).followedEpoch, 3);
  assert.equal(memberReport(seen(view({ source: "10.0.0.1" })), following, "p").followedEpoch, 3);
});

test("an unfinished seal is not reported, because the log may still grow", () => {
  const sealed: AgentMetadata = { ...metadataFile, sealedEpoch: 3 };
  assert.equal(memberReport(seen(view({})), sealed, "p", { isSealing: true }).sealedEpoch, 2);
  assert.equal(memberReport(seen(view({})), sealed, "p").sealedEpoch, 3);
});

test("a delayed standby reports the WAL it has not replayed, unless a restart has hidden its end", () => {
  const delayed = (endKnown: boolean) =>
    memberReport(
      seen(view({ inRecovery: true, replaying: true, delay: { ms: 1, endKnown } })),
      metadataFile,
      "p",
    );
  assert.deepEqual([delayed(true).role, delayed(true).isDelayed], ["standby", true]);
  assert.notDeepEqual(delayed(true).logHistory, []);
  assert.deepEqual(delayed(false).logHistory, []);
});
