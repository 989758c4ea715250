import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { Reading } from "../../../core/outcome.ts";
import type { MembershipState } from "../../../engines/contracts/engine.ts";
import { type DataState, decideMemberStart } from "./consensus-decision.ts";
import { restartDelayMs } from "./supervise.ts";

const known = <T>(value: T): Reading<T> => ({ kind: "known", value, atMs: 0 });
const unknown = { kind: "unknown", reason: "no answer", sinceMs: 0 } as const;
const peers = (...states: (DataState | null)[]) =>
  states.map((data, at) => ({ site: `s${at}`, data: data === null ? unknown : known(data) }));

test("existing data is started, whatever the peers report", () => {
  for (const dataState of ["present", "founding"] as const) {
    const decision = decideMemberStart({ dataState, membership: unknown, peers: peers(null, "present") });
    assert.deepEqual([decision.kind, decision.kind === "start" && decision.cluster], ["start", "existing"]);
  }
});

test("a member that was removed from the cluster is replaced", () => {
  const decision = decideMemberStart({
    dataState: "present",
    membership: known<MembershipState>("absent"),
    peers: [],
  });
  assert.equal(decision.kind, "replace");
});

test("a member whose log stays unreadable is replaced, but only while a quorum answers", () => {
  const unreadable = "read member/wal/0000000000000000-0000000000000000.wal: input/output error";
  const decide = (membership: Reading<MembershipState>, ...startFailures: string[]) =>
    decideMemberStart({ dataState: "present", membership, peers: [], startFailures }).kind;
  assert.equal(decide(known("started"), unreadable, unreadable, unreadable), "replace");
  const rolledBack =
    "panic: tocommit(399) is out of range [lastIndex(212)]. Was the raft log corrupted, truncated, or lost?";
  assert.equal(decide(known("started"), rolledBack, rolledBack, rolledBack), "replace");
  assert.equal(decide(unknown, unreadable, unreadable, unreadable), "start");
  assert.equal(decide(known("started"), unreadable, unreadable), "start");
  assert.equal(decide(known("started"), unreadable, "address already in use", unreadable), "start");
});

test("if one site bootstraps alone, the other waits for it", () => {
  const founds = (bootstrapSite: string) =>
    decideMemberStart({ dataState: "empty", membership: unknown, peers: peers("empty"), bootstrapSite }).kind;
  assert.deepEqual([founds("s0"), founds("here")], ["wait", "start"]);
});

test("a cluster is bootstrapped only if every other site reports that it has no data", () => {
  const decide = (...states: (DataState | null)[]) =>
    decideMemberStart({ dataState: "empty", membership: unknown, peers: peers(...states) });
  assert.equal(decide("empty", "founding").kind, "start");
  assert.equal(decide("empty", null).kind, "wait");
  assert.equal(decide("empty", "present").kind, "wait");
});

test("an empty member of a live cluster is replaced, never started as it is", () => {
  const decide = (membership: MembershipState) =>
    decideMemberStart({
      dataState: "empty",
      membership: known(membership),
      peers: peers("present", "present"),
    });
  assert.equal(decide("started").kind, "replace");
  assert.equal(decide("absent").kind, "replace");
  assert.deepEqual(decide("added"), {
    kind: "start",
    cluster: "existing",
    because: "the member has been added to the cluster and has not started yet",
  });
});

test("no cluster is bootstrapped while any peer has data or its state is unknown", () => {
  const state = fc.constantFrom<DataState | null>("empty", "founding", "present", null);
  fc.assert(
    fc.property(fc.array(state, { minLength: 1, maxLength: 6 }), (states) => {
      const decision = decideMemberStart({
        dataState: "empty",
        membership: unknown,
        peers: peers(...states),
      });
      const safe = states.every((each) => each === "empty" || each === "founding");
      return (decision.kind === "start") === safe;
    }),
  );
});

test("a member that was ready restarts at once, and one that keeps failing backs off", () => {
  assert.deepEqual([0, 1, 2, 3, 20].map(restartDelayMs), [0, 100, 200, 400, 5_000]);
});
