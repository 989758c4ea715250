import assert from "node:assert/strict";
import { test } from "node:test";
import { BASE_LEASE_TIMINGS } from "../../../core/failover/lease-timings.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import {
  type BootstrapInputs,
  decideBootstrap,
  firstEpochRecords,
  mayWriteFirstEpoch,
  storeDistrustReason,
} from "./bootstrap-decision.ts";
import { testClusterView } from "../../state-machine/test-records.ts";

const empty = testClusterView(5);
const first = firstEpochRecords("a", 1, BASE_LEASE_TIMINGS);
const held = (view: Partial<NonNullable<ClusterView["epoch"]>["value"]>): ClusterView => {
  assert.ok(first.epoch !== undefined);
  return { ...empty, epoch: { value: { ...first.epoch, ...view }, revision: 6 } };
};
const data = (value: "empty" | "present") => ({ kind: "known" as const, value, atMs: 0 });
const silent = { kind: "unknown" as const, reason: "", sinceMs: 0 };
const decide = (change: Partial<BootstrapInputs>) =>
  decideBootstrap({
    site: "a",
    candidates: ["a", "b", "c"],
    hasData: false,
    staysEmpty: false,
    view: empty,
    peers: [
      { site: "b", data: data("empty") },
      { site: "c", data: data("empty") },
    ],
    ...change,
  });

test("existing data is always started", () => {
  assert.equal(decide({ hasData: true, view: null, peers: [] }).kind, "start");
});

test("the first candidate bootstraps if the store has never held an epoch and all other sites are empty", () => {
  assert.equal(decide({}).kind, "found");
  assert.equal(decide({ site: "b" }).kind, "wait");
  assert.equal(decide({ view: null }).kind, "wait");
  for (const other of [silent, data("present")])
    assert.equal(decide({ peers: [{ site: "b", data: other }] }).kind, "wait");
});

test("once an epoch exists, an empty site clones its primary, or waits if there is none", () => {
  const named = held({ primary: "b", epoch: 4 });
  assert.deepEqual(decide({ view: named }), { kind: "seed", primary: "b", epoch: 4 });
  assert.equal(decide({ view: held({ primary: null }) }).kind, "wait");
  assert.equal(decide({ view: held({ primary: "a" }) }).kind, "wait");
});

test("a cold site does not clone automatically", () => {
  const named = held({ primary: "b", epoch: 4 });
  const decision = decide({ view: named, staysEmpty: true });
  assert.ok(decision.kind === "wait");
  assert.match(decision.because, /'outlast failover --to a'/);
  assert.equal(decide({ staysEmpty: true }).kind, "found");
});

test("the first epoch is written once, by the first candidate, for a log that has no epoch", () => {
  const candidates = ["a", "b"];
  const fresh = { epochs: [] };
  assert.equal(mayWriteFirstEpoch({ site: "a", candidates, view: empty }, fresh), true);
  assert.equal(mayWriteFirstEpoch({ site: "b", candidates, view: empty }, fresh), false);
  assert.equal(mayWriteFirstEpoch({ site: "a", candidates, view: held({}) }, fresh), false);
  const used = { epochs: [{ epoch: 1, timeline: 2, begins: 1, serves: 0 }] };
  assert.equal(mayWriteFirstEpoch({ site: "a", candidates, view: empty }, used), false);
});

test("a different store, a rolled-back one, and one that is behind the log are distrusted", () => {
  const known = { id: "s", revision: 5, epoch: 1 };
  assert.equal(storeDistrustReason(null, empty, 0), null);
  assert.equal(storeDistrustReason(known, held({}), 1), null);
  assert.match(storeDistrustReason({ ...known, id: "t" }, held({}), 1) ?? "", /expected t/);
  assert.match(storeDistrustReason({ ...known, revision: 6 }, held({}), 1) ?? "", /revision 5/);
  assert.match(storeDistrustReason(known, empty, 0) ?? "", /epoch 0/);
  assert.match(storeDistrustReason(null, held({}), 2) ?? "", /database is at epoch 2/);
});
