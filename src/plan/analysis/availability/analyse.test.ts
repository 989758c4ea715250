import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  oracleFor,
  subsetsOf,
  type OracleAnswer,
} from "../../../../test/plan/analysis/availability-oracle.ts";
import { SMALL_PLANS } from "../../../../test/plan/analysis/availability-plans.ts";
import type { FailureDomain, Plan } from "../../../core/plan/plan.ts";
import type { GroupCapability } from "../../../strategies/availability.ts";
import { analyseAvailability } from "./analyse.ts";
import { capabilityAfter, failureUnits, siteLayoutOf } from "./layout.ts";

const answerOf = ({ writes, dataLoss }: Pick<GroupCapability, "writes" | "dataLoss">): OracleAnswer => ({
  writes,
  hasAllWrites: dataLoss === "none",
});

function primariesOf({ strategy }: Plan): readonly (string | null)[] {
  if (strategy.kind === "distributed") return [null];
  return strategy.kind === "backup-restore" ? strategy.candidates.slice(0, 1) : strategy.candidates;
}

test("every group of sites of every plan with up to seven sites can do what the enumeration finds", () => {
  assert.ok(SMALL_PLANS.length > 1_000);
  for (const plan of SMALL_PLANS) {
    const oracle = oracleFor(plan);
    const layout = siteLayoutOf(plan);
    const units = failureUnits(layout, "site");
    const [primary = null] = primariesOf(plan);
    for (const failed of subsetsOf(units)) {
      const group = units.filter((unit) => !failed.includes(unit)).map(({ name }) => name);
      const actual = answerOf(capabilityAfter(layout, failed, primary));
      const expected = oracle({ group, primary, reachesBackups: true });
      if (actual.writes !== expected.writes || actual.hasAllWrites !== expected.hasAllWrites)
        assert.deepEqual(
          actual,
          expected,
          JSON.stringify({ group, sites: plan.sites, strategy: plan.strategy }),
        );
    }
  }
});

/** A plan of any strategy, with its sites shuffled into regions and its repository anywhere. */
const placedPlans = fc
  .record({
    plan: fc.oneof(
      ...[...Map.groupBy(SMALL_PLANS, ({ strategy }) => strategy.kind).values()].map((plans) =>
        fc.nat(plans.length - 1).map((at) => plans[at] as Plan),
      ),
    ),
    regions: fc.array(fc.nat(4), { minLength: 7, maxLength: 7 }),
    order: fc.shuffledSubarray([0, 1, 2, 3, 4, 5, 6], { minLength: 7 }),
    repositoryChoice: fc.nat(13),
  })
  .map(({ plan, regions, order, repositoryChoice }): Plan => {
    const sites = order.flatMap((at) =>
      plan.sites.slice(at, at + 1).map((site) => ({ ...site, region: `r${regions[at]}` })),
    );
    const site = sites[repositoryChoice]?.name;
    const location = site === undefined ? { region: `r${repositoryChoice % 7}` } : { site };
    return { ...plan, sites, ...(plan.backup === undefined ? {} : { backup: { ...plan.backup, location } }) };
  });

const regionalPlans = placedPlans
  .filter(({ strategy }) => strategy.kind === "transaction-replication" && strategy.acknowledgements > 0)
  .map((plan) => ({ ...plan, strategy: { ...plan.strategy, acknowledgeFrom: "other-regions" } }) as Plan)
  .filter(({ sites, strategy: { candidates = [], acknowledgements = 0 } }) =>
    sites.every(
      ({ region }) =>
        sites.filter((site) => site.region !== region && candidates.includes(site.name)).length >=
        acknowledgements,
    ),
  );

/** Returns the names of a level's domains, and the oracle's answer after some of them have failed. */
function enumerateLevel(plan: Plan, level: FailureDomain) {
  const location = plan.backup?.location ?? { region: "" };
  const key = level === "region" ? "region" : "name";
  const repository =
    "site" in location
      ? plan.sites.find(({ name }) => name === location.site)
      : { name: undefined, ...location };
  const oracle = oracleFor(plan);
  return {
    domains: [...new Set([...plan.sites, repository].flatMap((each) => each?.[key] ?? []))],
    after: (failed: readonly string[], primary: string | null) =>
      oracle({
        group: plan.sites.filter((site) => !failed.includes(site[key])).map(({ name }) => name),
        primary,
        reachesBackups: !failed.includes(repository?.[key] ?? ""),
      }),
  };
}

test("HA-n and the single and double failures of every level equal the enumeration", () => {
  const property = (plan: Plan) => {
    const analysis = analyseAvailability(plan);
    assert.deepEqual(
      analysis.levels.map(({ level }) => level),
      ["node", "zone", "site", "region"],
    );
    for (const { level, tolerates, single, double } of analysis.levels) {
      const { domains, after } = enumerateLevel(plan, level);
      const answers = subsetsOf(domains).flatMap((failed) =>
        primariesOf(plan).map((primary) => ({ size: failed.length, ...after(failed, primary) })),
      );
      const tolerated = (isBad: (answer: OracleAnswer) => boolean) =>
        Math.max(0, Math.min(domains.length + 1, ...answers.filter(isBad).map(({ size }) => size)) - 1);
      assert.deepEqual(tolerates, {
        automatically: tolerated(({ writes }) => writes === "none" || writes === "operator"),
        withOperator: tolerated(({ writes }) => writes === "none"),
        withoutDataLoss: tolerated(({ hasAllWrites }) => !hasAllWrites),
      });
      const listed = [...single, ...double].flatMap((outcome) => {
        assert.equal(outcome.count, outcome.failures.length);
        return outcome.failures.map((failed) => [failed.toSorted().join(), answerOf(outcome)] as const);
      });
      const expected = subsetsOf(domains)
        .filter(({ length }) => length === 1 || length === 2)
        .map((failed) => [failed.toSorted().join(), after(failed, analysis.primary)] as const);
      assert.deepEqual(new Map(listed), new Map(expected));
    }
  };
  fc.assert(fc.property(placedPlans, property), { numRuns: 300 });
  fc.assert(fc.property(regionalPlans, property), { numRuns: 100 });
});

test("every two-sided partition matches exactly one row, and both sides equal the enumeration", () => {
  const property = (plan: Plan) => {
    const { primary, partitions } = analyseAvailability(plan);
    const { domains, after } = enumerateLevel(plan, "site");
    const shapeOf = (side: readonly string[]) =>
      side
        .map((name) => partitions.interchangeable.find((names) => names.includes(name))?.[0] ?? name)
        .sort()
        .join();
    fc.pre(plan.strategy.acknowledgeFrom === undefined || partitions.omittedRows === 0);
    assert.equal(partitions.omittedRows, 0);
    for (const { sides } of partitions.rows) assert.ok(primary === null || sides[0].sites.includes(primary));
    for (const side of subsetsOf(domains).slice(1, -1)) {
      const rest = domains.filter((name) => !side.includes(name));
      const rows = partitions.rows.filter(({ sides }) =>
        sides.some(({ sites }) => shapeOf(sites) === shapeOf(side)),
      );
      assert.equal(rows.length, 1);
      const found = rows[0]?.sides.find(({ sites }) => shapeOf(sites) === shapeOf(side));
      assert.ok(found !== undefined);
      assert.deepEqual(answerOf(found), after(rest, primary));
      // Invariant 1: only an operator can create a second primary, and only with two sites.
      const both = [after(rest, primary), after(side, primary)].every(({ writes }) => writes !== "none");
      assert.equal(rows[0]?.risksSplitBrain, both && primary !== null);
      if (both && primary !== null) assert.equal(domains.length, 2);
    }
  };
  fc.assert(fc.property(placedPlans, property), { numRuns: 300 });
  fc.assert(fc.property(regionalPlans, property), { numRuns: 100 });
});
