// The timings that follow from a plan's links, and what `outlast check` refuses.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import {
  BASE_LEASE_TIMINGS,
  leaseDurationMs,
  leaseTimingProblems,
} from "../../src/core/failover/lease-timings.ts";
import { linkProblems } from "../../src/core/failover/link-problems.ts";
import { planDelay, planLeaseTimings, ROUND_TRIP_MAX_MS } from "../../src/core/failover/link-timings.ts";
import { assessLink, linkDeviationProblems } from "../../src/failover/agent/link-monitor.ts";
import { settingDigest, settingDigests } from "../../src/network/balancer/status/settings.ts";
import { analysePlan } from "../../src/plan/analysis/analyse.ts";
import { parsePlan, parsePlanSource } from "../../src/plan/parse.ts";
import { planTextWithLinks, planWithLinks } from "../support/plan-with-links.ts";
import { withShortestTolerance } from "../support/shortest-tolerance.ts";

const FAR = [10, 280, 280];
const asynchronous = (rpo: string, more = {}) => ({
  strategy: { kind: "transaction-replication", mode: "asynchronous", ...more },
  objectives: [{ survive: "site", rto: "30s", rpo }],
});

async function checkErrors(...args: Parameters<typeof planTextWithLinks>): Promise<string[]> {
  const source = parsePlanSource(planTextWithLinks(...args), "plan.yaml");
  const { findings, plan } = await analysePlan(source, "plan.yaml");
  assert.notEqual(plan, null, "an agent still loads the plan");
  return findings.flatMap(({ severity, path, remedy }) => (severity === "error" ? `${path}: ${remedy}` : []));
}

test("with the shortest tolerance, the examples with near sites have the fixed timings", () => {
  for (const file of globSync("examples/*.yaml").filter((name) => !name.includes("intercontinental"))) {
    const parsed = parsePlan(readFileSync(file, "utf8"), file);
    assert.ok("plan" in parsed, file);
    assert.deepEqual(planDelay(parsed.plan), {}, file);
    assert.deepEqual(planLeaseTimings(withShortestTolerance(parsed.plan)), BASE_LEASE_TIMINGS, file);
  }
});

test("at every supported distance, the derived timings are valid and outlast a renewal through a distant leader", () => {
  for (let ms = 1; ms <= ROUND_TRIP_MAX_MS; ms += 13)
    for (const edits of [
      {},
      asynchronous("2s"),
      asynchronous("10s"),
      ...["500ms", "1s", "2s", "20s"].map((each) => ({ "strategy.tolerance": each })),
    ]) {
      const plan = planWithLinks([10, ms, ms], edits);
      const timings = planLeaseTimings(plan);
      assert.deepEqual([...leaseTimingProblems(timings, false), ...linkProblems(plan)], [], `${ms} ms`);
      assert.ok(timings.ticketMs >= 2 * ms + 300, `ticket at ${ms} ms`);
      assert.ok(timings.fenceMs >= 2 * ms + 2 * timings.retryMs + 300, `fence at ${ms} ms`);
      assert.ok(timings.silenceMs >= 3 * 2 * ms + timings.retryMs, `silence at ${ms} ms`);
      // A standby of release 0.1.0 starts a failover after 700 ms, so a new primary must renew well within that.
      assert.ok(timings.renewalMs <= 400);
    }
});

test("an asynchronous plan's lease grows beyond the minimum only within half of the RPO", () => {
  const leaseMs = (rpo: string) =>
    leaseDurationMs(planLeaseTimings(planWithLinks(FAR, asynchronous(rpo, { tolerance: "500ms" }))));
  assert.deepEqual(["2s", "5s", "1m"].map(leaseMs), [2_150, 2_500, 4_220]);
});

const NEAR = [10, 10, 10];
const nearTimings = (edits: Readonly<Record<string, unknown>>) => {
  const timings = planLeaseTimings(planWithLinks(NEAR, edits));
  return { leaseMs: leaseDurationMs(timings), toleranceMs: timings.silenceMs - timings.renewalMs };
};

test("the default tolerance is a fifth of the RTO objective, and the lease follows any tolerance up to 5 s", () => {
  for (const [rto, toleranceMs] of [
    ["2s", 500],
    ["5s", 1_000],
    ["25s", 5_000],
    ["1h", 5_000],
  ] as const) {
    const timings = nearTimings({ "objectives.0.rto": rto });
    assert.equal(timings.toleranceMs, toleranceMs);
    assert.ok(Math.abs(timings.leaseMs - toleranceMs - 500) <= 1, rto);
  }
  assert.deepEqual(nearTimings({ "strategy.tolerance": "20s" }), { leaseMs: 5_500, toleranceMs: 20_000 });
  assert.deepEqual(nearTimings({ "strategy.lease": { margin: "60ms" } }), {
    leaseMs: 1_000,
    toleranceMs: 500,
  });
});

test("the RPO objective caps the lease, but not the tolerance", () => {
  assert.deepEqual(nearTimings(asynchronous("2s")), { leaseMs: 1_000, toleranceMs: 5_000 });
  assert.deepEqual(nearTimings(asynchronous("11s")), { leaseMs: 1_900, toleranceMs: 5_000 });
  assert.deepEqual(nearTimings(asynchronous("1m")), { leaseMs: 5_500, toleranceMs: 5_000 });
});

test("check refuses a lease that is too short for the links, and the values that it names pass", async () => {
  assert.deepEqual(await checkErrors(FAR, { "strategy.lease": { margin: "60ms" } }), [
    "spec.strategy.lease: remove spec.strategy.lease, so that it follows the links, or set ticket: 860ms, fence: 1.29s, silence: 2.31s",
  ]);
  const lease = { ticket: "860ms", fence: "1.29s", silence: "2.31s" };
  assert.deepEqual(await checkErrors(FAR, { "strategy.lease": lease }), []);
  assert.equal(planLeaseTimings(planWithLinks(FAR, { "strategy.lease": lease })).fenceMs, 1_290);
});

test("a lease never outgrows the RPO that whenBehind enforces, and check names the RPO that the links need", async () => {
  const strict = (rpo: string) => asynchronous(rpo, { whenBehind: "throttle" });
  assert.equal(leaseDurationMs(planLeaseTimings(planWithLinks(FAR, strict("2s")))), 1_000);
  assert.match(
    String(await checkErrors(FAR, strict("2s"))),
    /whenBehind: set the rpo for a site or region to 4.3s or more/,
  );
  assert.deepEqual(await checkErrors(FAR, strict("4.3s")), []);
});

test("check refuses a health check that cannot open a connection to the farthest site", async () => {
  const health = (time: string) => ({ "balancer.health": { interval: time, timeout: time } });
  assert.match(
    String(await checkErrors(FAR, health("300ms"))),
    /^spec.balancer.health: .* set both to 900ms$/,
  );
  assert.deepEqual(await checkErrors(FAR, health("900ms")), []);
});

test("check refuses a link beyond the limit", async () => {
  assert.deepEqual(await checkErrors([10, 500, 500]), []);
  assert.match(
    String(await checkErrors([10, 500, 501])),
    /^spec.links\[2\].roundTrip: use sites that are at most 500ms apart/,
  );
});

test("status warns of a measured round trip only if it changes the timeouts", () => {
  const warns = (plannedMs: number, measuredMs: number) =>
    linkDeviationProblems("sydney", assessLink(plannedMs, Array(20).fill(measuredMs))).length > 0;
  assert.deepEqual([warns(10, 280), warns(0, 80), warns(280, 350), warns(280, 10)], [true, true, true, true]);
  assert.deepEqual(
    [warns(10, 45), warns(10, 0), warns(45, 60), warns(280, 300)],
    [false, false, false, false],
  );
});

test("an objective for a node does not shorten the lease", () => {
  const { strategy, objectives } = asynchronous("1m", { whenBehind: "throttle", tolerance: "500ms" });
  const withNode = [...objectives, { survive: "node", rto: "30s", rpo: "1s" }];
  assert.equal(
    leaseDurationMs(planLeaseTimings(planWithLinks(FAR, { strategy, objectives: withNode }))),
    4_220,
  );
});

test("a distant balancer's health timings are not compared with those of release 0.1.0", () => {
  const near = planWithLinks([10, 10, 14]);
  const { check, timing } = near.balancer;
  assert.equal(settingDigests(near)["balancer.health"], settingDigest([check, timing]));
  assert.equal(settingDigests(planWithLinks(FAR))["balancer.health"], undefined);
  assert.notDeepEqual(
    settingDigests(planWithLinks(FAR)),
    settingDigests(planWithLinks(FAR, { "balancer.health": { interval: "1s", timeout: "1s" } })),
  );
});
