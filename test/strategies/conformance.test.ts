// Checks what every strategy must guarantee, on each example plan.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { dataSites } from "../../src/core/plan/plan.ts";
import type { SiteResponse } from "../../src/failover/status/site-response.ts";
import { formatPlan } from "../../src/plan/format.ts";
import { parsePlan } from "../../src/plan/parse.ts";
import { aggregateStatus } from "../../src/strategies/status.ts";
import { STRATEGIES, strategyOf } from "../../src/strategies/table.ts";

const examples = globSync("examples/*.yaml").flatMap((file) => {
  const text = readFileSync(file, "utf8");
  if (!text.includes("kind: RecoveryPlan")) return [];
  const parsed = parsePlan(text, file);
  assert.ok("plan" in parsed, file);
  return [{ file, text, plan: parsed.plan }];
});

test("every strategy has an example plan", () => {
  const kinds = new Set(examples.map(({ plan }) => plan.strategy.kind));
  assert.deepEqual([...kinds].sort(), Object.keys(STRATEGIES).sort());
});

for (const { file, text, plan } of examples) {
  const strategy = strategyOf(plan);
  const sites = dataSites(plan).map(({ name }) => name);
  const [leader = ""] = sites;

  test(`${file}: the plan keeps the kind that the file names, also when it is written back`, () => {
    assert.match(text, new RegExp(`kind: ${plan.strategy.kind}\\b`));
    const again = parsePlan(formatPlan(plan), file);
    assert.deepEqual("plan" in again ? again.plan.strategy : null, plan.strategy);
  });

  test(`${file}: the status is unknown, never healthy, if no agent responds`, () => {
    const unknown = { kind: "unknown", reason: "no response", sinceMs: 0 } as const;
    const responses = plan.sites.map(
      ({ name }): SiteResponse => ({ site: name, status: unknown, report: unknown }),
    );
    const status = aggregateStatus(plan, responses, { wall: "2026-01-01T00:00:00.000Z" });
    assert.deepEqual([status.phase, status.rpo.ms], ["unknown", null]);
    assert.notEqual(status.asPromised, true);
    assert.ok(status.conditions.every((condition) => condition.status !== "True"));
  });

  test(`${file}: losing the leader's site is predicted to cost time, and losing all sites is unpredictable`, async () => {
    const predict = await strategy.loadPredictor();
    const clients = { path: "dns", timeoutMs: 1_000, regions: "all" } as const;
    assert.ok(predict({ effect: "site-unreachable" }, true, leader, clients).recoveryTimeMs > 0);
    assert.equal(
      predict({ effect: "workload-gone" }, true, leader, clients).recoveryTimeMs,
      Number.POSITIVE_INFINITY,
    );
  });

  test(`${file}: drills use only data sites, and find a leader that cannot commit`, () => {
    const { drillRules } = strategy;
    for (const used of [drillRules.writableSites(leader), drillRules.readBackSites(leader)])
      assert.ok(used.includes(leader) && used.every((site) => sites.includes(site)));
    assert.ok(drillRules.replicaSites(leader).every((site) => site !== leader && sites.includes(site)));
    assert.ok(
      drillRules
        .redundancyGaps({ leader, term: 1, commitStatus: new Map(), standbyReport: null })
        .includes(`${leader} cannot commit`),
    );
  });

  test(`${file}: the engine and the consensus store share no port`, () => {
    const { directClientPort, memberPorts, readerPorts, storePorts } = strategy.ports;
    const ports = [directClientPort, ...memberPorts, ...readerPorts, ...storePorts];
    assert.equal(new Set(ports).size, ports.length);
  });
}
