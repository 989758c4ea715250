import assert from "node:assert/strict";
import { test } from "node:test";
import { planWithLinks } from "../../../../test/support/plan-with-links.ts";
import { newLease } from "../../../core/failover/lease-timings.ts";
import { planLeaseTimings } from "../../../core/failover/link-timings.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import type { MemberObservation } from "../../../engines/contracts/engine.ts";
import { type StoreLeaderInputs, storeLeaderTargets } from "./leader-placement.ts";

interface Situation {
  readonly role?: MemberObservation["role"];
  readonly phase?: "opened" | "named";
  readonly leasePlan?: Plan;
}

function targets(plan: Plan, site: string, primary: string, situation: Situation = {}) {
  const { role = "leader", phase = "opened", leasePlan = plan } = situation;
  const epoch = { epoch: 1, phase, coordinator: primary, primary, after: null, acceptedLoss: null };
  const inputs: StoreLeaderInputs = {
    view: {
      epoch: { value: epoch, revision: 1 },
      lease: { value: newLease(1, primary, planLeaseTimings(leasePlan)), revision: 1 },
    },
    storeMember: {
      kind: "known",
      value: { role, term: 1, position: 0, leader: site, quorum: true, alarms: [] },
      atMs: 0,
    },
  };
  return storeLeaderTargets(plan, site, inputs);
}

const near = planWithLinks([10, 10, 14]);
const oneDistant = planWithLinks([10, 280, 280]);
const allDistant = planWithLinks([150, 200, 300]);

test("the primary's site hands the leadership to the nearest voter, and never to a distant one", () => {
  assert.deepEqual(targets(near, "paris", "paris"), ["sydney", "frankfurt"]);
  assert.deepEqual(targets(near, "frankfurt", "frankfurt"), ["paris", "sydney"]);
  assert.deepEqual(targets(oneDistant, "paris", "paris"), ["frankfurt"]);
  assert.deepEqual(targets(oneDistant, "sydney", "sydney"), []);
  assert.deepEqual(targets(allDistant, "paris", "paris"), []);
});

test("a voter in another region is preferred, because it survives the primary's region", () => {
  const sites = near.sites.map((site) => (site.name === "sydney" ? { ...site, region: "eu-west" } : site));
  assert.deepEqual(targets({ ...near, sites }, "paris", "paris"), ["frankfurt", "sydney"]);
});

test("a distant leader hands the leadership to the primary's site, and a near one keeps it", () => {
  assert.deepEqual(targets(oneDistant, "sydney", "paris"), ["paris"]);
  assert.deepEqual(targets(oneDistant, "frankfurt", "sydney"), ["sydney"]);
  assert.deepEqual(targets(allDistant, "frankfurt", "paris"), ["paris"]);
  assert.deepEqual(targets(oneDistant, "frankfurt", "paris"), []);
});

test("the leadership is not passed back and forth with a primary of release 0.1.0", () => {
  assert.deepEqual(targets(allDistant, "sydney", "paris", { leasePlan: near }), []);
});

test("only the leader moves the leadership, and not during a failover", () => {
  assert.deepEqual(targets(oneDistant, "sydney", "paris", { role: "follower" }), []);
  assert.deepEqual(targets(oneDistant, "sydney", "paris", { phase: "named" }), []);
});
