import assert from "node:assert/strict";
import { test } from "node:test";
import { STANDBY_STALLED_MS } from "../../../core/failover/lease-timings.ts";
import type { ReplicationView } from "../../../engines/contracts/engine.ts";
import {
  planSynchronousSet,
  type SynchronousSetState,
  sendersUseConfiguredNames,
  trackStandbyProgress,
  isBecomingSynchronous,
  desiredVoters,
} from "./synchronous-set-decision.ts";
import { RECONNECT_MAX_MS, recordAdmissions, withoutReconnected } from "./reconnecting-voters.ts";
import { testReplication } from "../../state-machine/test-records.ts";

const standby = (name: string, flushed: number, synchronous = true) => ({
  name,
  state: "streaming" as const,
  synchronous,
  flushed,
  replayed: flushed,
});
const view = (standbys: ReplicationView["standbys"], names: readonly string[]) =>
  testReplication(1_000, { timeline: 2, acknowledgement: { count: 1, members: names }, standbys });
const sites = ["a", "b", "c"];
const state = (change: Partial<SynchronousSetState>): SynchronousSetState => ({
  synchronousSet: { epoch: 2, primary: "a", standbys: ["b"], acknowledgements: 1 },
  replication: view([standby("b", 1_000)], ["b"]),
  progress: { b: { flushed: 1_000, sinceMs: 0 } },
  acknowledgements: 1,
  whenReplicaLost: "block",
  promotableSites: sites,
  slowToReplay: [],
  maxHealthyLag: 1_000_000,
  reloadPosition: 900,
  isStoreUpdatePending: false,
  nowMs: 100,
  ...change,
});
const plan = (change: Partial<SynchronousSetState>) => planSynchronousSet(state(change));
const setStore = (voters: string[], acknowledgements: number) => ({
  do: "store",
  store: { voters, acknowledgements },
});
const setEngine = (standbys: string[], acknowledgements: number) => ({
  do: "set-standbys",
  engine: { standbys, acknowledgements },
});

test("a standby that has caught up is added to the store's set first, and then to the engine's", () => {
  const back = view([standby("b", 1_000), standby("c", 990, false)], ["b"]);
  assert.deepEqual(plan({ replication: back }), setStore(["b", "c"], 1));
  const synchronousSet = { epoch: 2, primary: "a", standbys: ["b", "c"], acknowledgements: 1 };
  const progress = { b: { flushed: 1_000, sinceMs: 0 }, c: { flushed: 990, sinceMs: 0 } };
  assert.deepEqual(plan({ replication: back, synchronousSet, progress }), setEngine(["b", "c"], 1));
});

test("a standby that is far behind is not made synchronous", () => {
  const laggingView = { ...view([standby("b", 9e9), standby("c", 1, false)], ["b"]), flushed: 9e9 };
  assert.equal(plan({ replication: laggingView }).do, "nothing");
});

const both = {
  synchronousSet: { epoch: 2, primary: "a", standbys: ["b", "c"], acknowledgements: 1 },
  progress: { b: { flushed: 1_000, sinceMs: 0 }, c: { flushed: 500, sinceMs: 0 } },
  nowMs: STANDBY_STALLED_MS,
};
const moving = { ...both.progress, b: { flushed: 1_000, sinceMs: STANDBY_STALLED_MS } };

test("a stalled standby is removed from the engine's set, and from the store's once its writes are on another standby", () => {
  const named = view([standby("b", 1_000)], ["b", "c"]);
  assert.deepEqual(plan({ ...both, progress: moving, replication: named }), setEngine(["b"], 1));
  const without = { ...both, progress: moving, replication: view([standby("b", 1_000)], ["b"]) };
  assert.deepEqual(plan({ ...without, reloadPosition: null }), { do: "wait", for: "reload" });
  assert.deepEqual(plan({ ...without, reloadPosition: 1_001 }), { do: "wait", for: "flush" });
  assert.deepEqual(plan({ ...without, reloadPosition: 1_000 }), setStore(["b"], 1));
});

test("no change is planned while the outcome of a store update is unknown", () => {
  assert.deepEqual(plan({ ...both, progress: moving, isStoreUpdatePending: true }), {
    do: "wait",
    for: "store-update",
  });
});

test("the last required standbys are never removed, so commits block", () => {
  const alone = state({ nowMs: 9e9, replication: view([], ["b"]) });
  assert.equal(planSynchronousSet(alone).do, "nothing");
});

test("whenReplicaLost: continue removes the last standby, from the store first, and commits become asynchronous", () => {
  const alone = { nowMs: 9e9, whenReplicaLost: "continue" as const };
  const none = { ...view([], []), acknowledgement: { count: 0, members: [] } };
  assert.deepEqual(plan({ ...alone, replication: view([], ["b"]) }), setStore(["b"], 0));
  const synchronousSet = { epoch: 2, primary: "a", standbys: ["b"], acknowledgements: 0 };
  assert.deepEqual(plan({ ...alone, synchronousSet, replication: view([], ["b"]) }), setEngine([], 0));
  assert.deepEqual(plan({ ...alone, synchronousSet, replication: none }), setStore([], 0));
  const over = { ...alone, synchronousSet: { ...synchronousSet, standbys: [] }, replication: none };
  assert.equal(plan(over).do, "nothing");
});

test("if two acknowledgements are required and one standby is left, one suffices where the plan continues", () => {
  const synchronousSet = { epoch: 2, primary: "a", standbys: ["b", "c"], acknowledgements: 2 };
  const lost = { ...both, synchronousSet, progress: moving, acknowledgements: 2 };
  const two = {
    ...view([standby("b", 1_000)], ["b", "c"]),
    acknowledgement: { count: 2, members: ["b", "c"] },
  };
  assert.equal(plan({ ...lost, replication: two }).do, "nothing");
  assert.deepEqual(plan({ ...lost, replication: two, whenReplicaLost: "continue" }), setStore(["b", "c"], 1));
});

test("a standby that streams without progress is not added again, because it may be partitioned", () => {
  const synchronousSet = { epoch: 2, primary: "a", standbys: [], acknowledgements: 0 };
  const none = { count: 0, members: [] };
  const cut = {
    synchronousSet,
    whenReplicaLost: "continue" as const,
    replication: { ...view([standby("b", 990, false)], []), acknowledgement: none },
    nowMs: STANDBY_STALLED_MS,
  };
  const progress = (sinceMs: number) => ({ b: { flushed: 990, sinceMs } });
  assert.equal(plan({ ...cut, progress: progress(0) }).do, "nothing");
  assert.deepEqual(plan({ ...cut, progress: progress(1) }), setStore(["b"], 0));
  assert.equal(isBecomingSynchronous(synchronousSet, view([], ["b"])), true);
  assert.equal(isBecomingSynchronous(synchronousSet, cut.replication), false);
  assert.equal(isBecomingSynchronous({ ...synchronousSet, acknowledgements: 1 }, view([], ["b"])), false);
});

test("a set that someone else configured, or asynchronous commits, are left alone", () => {
  assert.equal(plan({ replication: { ...view([], []), acknowledgement: null } }).do, "nothing");
  assert.equal(plan({ acknowledgements: 0 }).do, "nothing");
});

test("a standby makes progress if its position advances or it is caught up", () => {
  const at = (flushed: number, nowMs: number, before = {}) =>
    trackStandbyProgress(before, view([standby("b", flushed)], ["b"]), ["b"], nowMs);
  const first = at(500, 10);
  assert.deepEqual(first, { b: { flushed: 500, sinceMs: 10 } });
  assert.deepEqual(at(500, 20, first), first);
  assert.deepEqual(at(501, 20, first), { b: { flushed: 501, sinceMs: 20 } });
  assert.deepEqual(at(1_000, 30, { b: { flushed: 1_000, sinceMs: 10 } }), {
    b: { flushed: 1_000, sinceMs: 30 },
  });
});

test("the standby names are in effect once every WAL sender uses them", () => {
  assert.equal(sendersUseConfiguredNames(view([standby("b", 1), standby("c", 1, false)], ["b"])), true);
  assert.equal(sendersUseConfiguredNames(view([standby("b", 1), standby("c", 1, true)], ["b"])), false);
  assert.equal(sendersUseConfiguredNames(view([standby("b", 1, false)], ["b"])), false);
});

const allWell = {
  synchronousSet: both.synchronousSet,
  replication: view([standby("b", 1_000), standby("c", 1_000)], ["b", "c"]),
};

test("a delayed standby leaves the set unless commits would block, and is never taken in", () => {
  const wanted = (change: Partial<SynchronousSetState>) =>
    desiredVoters(state({ ...allWell, ...change })).voters;
  assert.deepEqual(wanted({ promotableSites: ["a", "b"] }), ["b"]);
  assert.deepEqual(wanted({ promotableSites: ["a"] }), ["b", "c"]);
  assert.deepEqual(wanted({ promotableSites: ["a"], whenReplicaLost: "continue" }), []);
  const stalled = {
    synchronousSet: state({}).synchronousSet,
    progress: { b: { flushed: 1, sinceMs: 0 } },
    nowMs: STANDBY_STALLED_MS,
  };
  assert.deepEqual(wanted({ ...stalled, promotableSites: ["a", "b"] }), ["b"]);
});

test("a standby that is slow to replay counts only if it is needed", () => {
  const wanted = (slowToReplay: readonly string[]) =>
    desiredVoters(state({ ...allWell, slowToReplay, whenReplicaLost: "continue" })).voters;
  assert.deepEqual(wanted(["c"]), ["b"]);
  assert.deepEqual(wanted(["b", "c"]), ["b", "c"]);
});

test("a slow voter that would stop receiving is removed only if a failover can do without it", () => {
  const voters = (standbys: string[], change: Partial<SynchronousSetState> = {}) =>
    desiredVoters(
      state({
        synchronousSet: { epoch: 2, primary: "a", standbys, acknowledgements: 1 },
        replication: view(
          ["b", "c", "d"].map((name) => standby(name, 1_000)),
          standbys,
        ),
        slowToReplay: ["c"],
        discardsUnappliedLog: true,
        ...change,
      }),
    ).voters;
  assert.deepEqual(voters(["b", "c"]), ["b", "c"]);
  assert.deepEqual(voters(["b"]), ["b"]);
  assert.deepEqual(voters(["b", "c"], { discardsUnappliedLog: false }), ["b"]);
  assert.deepEqual(voters(["b", "c"], { whenReplicaLost: "continue" }), ["b"]);
  assert.deepEqual(voters(["b", "c", "d"], { promotableSites: [...sites, "d"] }), ["b", "d"]);
});

test("of standbys that cannot be promoted, a stalled one leaves the set if another still acknowledges commits", () => {
  const synchronousSet = { epoch: 2, primary: "a", standbys: ["b", "c"], acknowledgements: 1 };
  const voters = (...streaming: string[]) => {
    const progressOf = (name: string) => ({
      flushed: 1_000,
      sinceMs: streaming.includes(name) ? 0 : -STANDBY_STALLED_MS,
    });
    const replication = view(
      streaming.map((name) => standby(name, 1_000)),
      ["b", "c"],
    );
    const progress = { b: progressOf("b"), c: progressOf("c") };
    return desiredVoters(state({ synchronousSet, replication, progress, promotableSites: ["a"] })).voters;
  };
  assert.deepEqual([voters("b", "c"), voters("c"), voters()], [["b", "c"], ["c"], ["b", "c"]]);
});

test("a standby that cannot be promoted stays in the set if one observation misses it", () => {
  const synchronousSet = { epoch: 2, primary: "a", standbys: ["b", "c"], acknowledgements: 1 };
  const replication = view([standby("c", 1_000)], ["b", "c"]);
  assert.deepEqual(desiredVoters(state({ synchronousSet, replication, promotableSites: ["a"] })).voters, [
    "b",
    "c",
  ]);
});

test("an impaired standby is synchronous only if commits would otherwise block or become asynchronous", () => {
  const synchronousSet = { epoch: 2, primary: "a", standbys: ["b", "c"], acknowledgements: 1 };
  const both = view([standby("b", 1_000), standby("c", 1_000)], ["b", "c"]);
  const voters = (change: Partial<SynchronousSetState>) =>
    desiredVoters(state({ synchronousSet, replication: both, whenReplicaLost: "continue", ...change }))
      .voters;
  assert.deepEqual(voters({ impaired: ["b"] }), ["c"]);
  assert.deepEqual(voters({ impaired: ["b"], slowToReplay: ["c"] }), ["c"]);
  assert.deepEqual(voters({ impaired: ["b", "c"] }), ["b", "c"]);
  const stalled = { c: { flushed: 0, sinceMs: -STANDBY_STALLED_MS } };
  assert.deepEqual(voters({ impaired: ["b"], progress: stalled }), ["b"]);
});

test("a voter that was removed before it had reconnected gets more time at its next admission", () => {
  const admittedOnce = recordAdmissions(new Map(), ["c"], 0);
  const admittedTwice = recordAdmissions(admittedOnce, ["c"], 0);
  const stalled = { flushed: -1, sinceMs: 0 };
  const step = (change: Partial<SynchronousSetState>) =>
    plan({
      synchronousSet: { epoch: 2, primary: "a", standbys: ["b", "c"], acknowledgements: 1 },
      replication: view([standby("b", 1_000)], ["b", "c"]),
      progress: { c: stalled },
      reconnectDeadlines: admittedTwice,
      nowMs: RECONNECT_MAX_MS - 1,
      ...change,
    });
  const afterStreaming = (synchronous: boolean) => ({
    reconnectDeadlines: withoutReconnected(admittedTwice, { standbys: [standby("c", 1_000, synchronous)] }),
  });
  assert.deepEqual(step(afterStreaming(false)), { do: "nothing" });
  for (const change of [
    afterStreaming(true),
    { reconnectDeadlines: admittedOnce },
    { nowMs: RECONNECT_MAX_MS },
    { promotableSites: ["a", "b"] },
    { regions: { a: "west", b: "east", c: "west" } },
  ])
    assert.deepEqual(step(change), setEngine(["b"], 1));
  assert.deepEqual(
    step({ whenReplicaLost: "continue", progress: { b: stalled, c: stalled } }),
    setStore(["b", "c"], 0),
  );
});

test("a distant voter that has just reconnected stays while the primary opens a session to read its position", () => {
  const step = (flushed: number, nowMs: number, excessRoundTripMs?: number) =>
    plan({
      synchronousSet: both.synchronousSet,
      replication: view([standby("b", 1_000), standby("c", flushed)], ["b", "c"]),
      progress: { c: { flushed, sinceMs: 0 } },
      excessRoundTripMs,
      nowMs,
    });
  const removed = setEngine(["b"], 1);
  assert.deepEqual(step(0, 12 * 280, 230), { do: "nothing" });
  assert.deepEqual(step(0, STANDBY_STALLED_MS + 12 * 230, 230), removed);
  assert.deepEqual(step(500, STANDBY_STALLED_MS, 230), removed, "a known position that does not advance");
  assert.deepEqual(step(0, STANDBY_STALLED_MS), removed, "near sites");
});

test("between distant sites, a voter has time to apply its relay log and reconnect at its first admission", () => {
  const step = (nowMs: number) =>
    plan({
      synchronousSet: both.synchronousSet,
      replication: view([standby("b", 1_000)], ["b", "c"]),
      progress: { c: { flushed: -1, sinceMs: 0 } },
      reconnectDeadlines: recordAdmissions(new Map(), ["c"], 0, { excessRoundTripMs: 230 }),
      nowMs,
    });
  assert.deepEqual(step(RECONNECT_MAX_MS), { do: "nothing" });
  assert.deepEqual(step(RECONNECT_MAX_MS + 72 * 230), setEngine(["b"], 1));
});
