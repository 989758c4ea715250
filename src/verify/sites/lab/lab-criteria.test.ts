import assert from "node:assert/strict";
import { test } from "node:test";
import type { ConsistencyLevel } from "../../../core/plan/consistency-level.ts";
import { loadPlan } from "../../../plan/load.ts";
import { loseSite } from "./faults/lose-site.ts";
import { labDrillCriteria, objectivesFor } from "./lab-criteria.ts";

test("majority commit requires one order of all writes, and local commit requires convergence", async () => {
  const plan = await loadPlan("examples/cassandra.yaml");
  const promised = (level: ConsistencyLevel) =>
    objectivesFor({ ...plan, strategy: { kind: "distributed", consistency: "eventual", level } }, loseSite)
      .consistency;
  assert.deepEqual(promised("QUORUM"), { name: "strong consistency", models: "all" });
  for (const level of ["LOCAL_ONE", "LOCAL_QUORUM"] as const)
    assert.deepEqual(promised(level), { name: "eventual consistency", models: ["convergence"] });
});

test("a drill must meet the strictest of several objectives for a site, as the agents do", async () => {
  const plan = await loadPlan("examples/postgresql-synchronous.yaml");
  const objectives = [
    { survive: "site", recoveryTimeMs: 5_000, recoveryPointMs: 60_000 },
    { survive: "site", recoveryTimeMs: 60_000, recoveryPointMs: 0 },
  ] as const;
  for (const order of [objectives, objectives.toReversed()]) {
    const { recoveryTimeMs, loss } = objectivesFor({ ...plan, objectives: order }, loseSite);
    assert.deepEqual([recoveryTimeMs, loss], [5_000, { unit: "writes", most: 0 }]);
  }
});

test("the clients in the lost site's region count only if it is the plan's only region, and they run outside its cluster", async () => {
  const plan = await loadPlan("examples/postgresql-synchronous.yaml");
  const oneRegion = {
    ...plan,
    sites: plan.sites.map((site) => ({ ...site, region: "eu-west" })),
    regions: plan.regions.filter(({ name }) => name === "eu-west"),
  };
  function excludedRegions(drilled: typeof plan, profile: string) {
    const load = { ratePerSecond: 20, deadlineMs: 1_000, profiles: [profile] };
    const target = { site: "paris", peer: null, process: "" };
    return labDrillCriteria(drilled, { fault: loseSite, load }, target).excludedFromRto.regions;
  }
  assert.deepEqual(excludedRegions(plan, "dns"), ["eu-west"]);
  assert.deepEqual(excludedRegions(oneRegion, "dns"), []);
  assert.deepEqual(excludedRegions(oneRegion, "service"), ["eu-west"]);
});
