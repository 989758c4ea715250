import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { exampleBalancerPlan } from "../plan-example.ts";
import type { RouteStore } from "./route-store.ts";
import { startRouteTracker } from "./route-tracker.ts";
import type { RegionView } from "./region-view.ts";

const plan = exampleBalancerPlan();
const exclusive = {
  ...plan,
  strategy: { kind: "transaction-replication" },
  balancer: { ...plan.balancer, policy: { kind: "primary-secondary", order: ["paris", "frankfurt"] } },
} as unknown as typeof plan;
const serves = (site: string, epoch: number): RegionView => ({
  region: "eu-west",
  candidates: [site],
  basis: "",
  refusalReasons: {},
  epoch,
});

test("clients are not routed back to a former primary while the new one is briefly unresponsive", async () => {
  let nowMs = 0;
  const clock = { nowMs: () => nowMs, wall: () => "" } as unknown as Clock;
  const log = { emit: () => undefined, info: () => undefined, warning: () => undefined } as unknown as Log;
  const tracker = await startRouteTracker({ plan: exclusive, store: null, log, clock });
  const sites = () => Object.keys(tracker.current()?.groups[0]?.weights ?? {});
  tracker.decide([serves("paris", 1)]);
  tracker.decide([serves("frankfurt", 2)]);
  assert.deepEqual(sites(), ["frankfurt"]);
  assert.deepEqual(tracker.usableSites("eu-west"), ["frankfurt"]);
  nowMs = 500; // Frankfurt's probes have failed, and Paris still appears able to commit.
  tracker.decide([serves("paris", 1)]);
  assert.deepEqual(sites(), ["frankfurt"]);
  assert.equal(tracker.current()?.held, true);
  assert.equal(tracker.usableSites("eu-west"), null, "nobody's connections are reset for a site of the past");
  assert.match(
    tracker.current()?.groups[0]?.because ?? "",
    /epoch 1 is stale: epoch 2 has already served clients/,
  );
  assert.equal(tracker.hasEpochExpired(), false);
  nowMs = 70_000; // The workload has been bootstrapped again.
  assert.equal(tracker.hasEpochExpired(), true);
  tracker.decide([serves("paris", 1)]);
  assert.equal(tracker.hasEpochExpired(), false);
  assert.deepEqual(sites(), ["paris"]);
});

test("the primary's epoch is current even if the route has not changed, and an election term is no such epoch", async () => {
  const clock = { nowMs: () => 0 } as unknown as Clock;
  const log = { emit: () => undefined } as unknown as Log;
  for (const [each, expected] of [
    [exclusive, 3],
    [plan, null],
  ] as const) {
    const tracker = await startRouteTracker({ plan: each, store: null, log, clock });
    tracker.decide([serves("paris", 1)]);
    tracker.decide([serves("paris", 3)]);
    assert.equal(tracker.primaryEpoch("eu-west"), expected);
  }
});

test("a new epoch at the same site changes the route's epoch, but not its serial", async () => {
  const clock = { nowMs: () => 0 } as unknown as Clock;
  const log = { emit: () => undefined } as unknown as Log;
  const tracker = await startRouteTracker({ plan: exclusive, store: null, log, clock });
  tracker.decide([serves("paris", 1)]);
  assert.equal(tracker.decide([serves("paris", 3)]), false);
  assert.deepEqual([tracker.current()?.epoch, tracker.current()?.serial], [3, 1]);
});

test("after a forced recovery no region is routed to the old generation, however long the survivor is down", async () => {
  let nowMs = 0;
  const clock = { nowMs: () => nowMs, wall: () => "" } as unknown as Clock;
  const log = { emit: () => undefined, info: () => undefined, warning: () => undefined } as unknown as Log;
  const first = await startRouteTracker({ plan: exclusive, store: null, log, clock });
  const elsewhere = (view: RegionView) => ({ ...view, region: "eu-central" });
  const sitesOf = (tracker: typeof first) =>
    tracker.current()?.groups.flatMap(({ weights }) => Object.keys(weights));
  first.decide([serves("paris", 1), elsewhere(serves("paris", 1))]);
  assert.ok(first.decide([serves("paris", 2), elsewhere(serves("frankfurt", 1_010_001))]));
  assert.deepEqual(sitesOf(first), ["frankfurt", "frankfurt"]);

  const saved = { route: first.current(), generation: 0 };
  const store = { read: async () => ({ saved, because: "" }) } as unknown as RouteStore;
  for (const tracker of [first, await startRouteTracker({ plan: exclusive, store, log, clock })]) {
    nowMs += 3_600_000;
    tracker.decide([serves("paris", 9), elsewhere(serves("paris", 9))]);
    assert.deepEqual(sitesOf(tracker), ["frankfurt", "frankfurt"]);
  }
});
