import assert from "node:assert/strict";
import { test } from "node:test";
import type { PlanExplanation } from "../../../src/plan/analysis/analyse.ts";
import type { DrillRecord } from "../../../src/plan/analysis/drill-record.ts";
import { formatPlan } from "../../../src/plan/format.ts";
import { parsePlan } from "../../../src/plan/parse.ts";
import { analyseText, daysAgo, editedExample, evidenceOf, synchronousPlan } from "./plans.ts";

async function explain(text: string, ...drills: Partial<DrillRecord>[]): Promise<PlanExplanation> {
  const { explanation, findings } = await analyseText(text, { evidence: evidenceOf(...drills) });
  assert.ok(explanation !== null, JSON.stringify(findings));
  return explanation;
}

const changesSince = async (text: string, drill: Partial<DrillRecord>) =>
  (await explain(text, drill)).drills?.lastPassed?.changes.map(({ description }) => description);

for (const [what, drills] of Object.entries<Partial<DrillRecord>[]>({
  "a drill of another plan": [{ planName: "shop", planText: editedExample("backup") }],
  "another plan under this plan's name": [{ planText: editedExample("backup") }],
  "an invalid stored plan": [{ planText: "kind: [" }],
  "an inconclusive drill": [{ passed: null }],
  "a failed drill": [{ passed: false }],
  "the failure of a standby": [{ site: "london" }],
  "a fault that takes out no site": [{ scenario: "slow-link", failsSite: false }],
  "a drill without a valid start": [{ start: "yesterday" }],
  "an old drill": [{ start: daysAgo(200) }],
  "a drill of an earlier plan": [{ planText: synchronousPlan({ "workload.version": "16" }) }],
  "a pass before a failure": [{ passed: false }, {}],
  "a pass after the failure of another scenario": [{}, { passed: false, scenario: "isolate-site" }],
  "a pass beside a failure that took out no single site": [
    {},
    { passed: false, scenario: "power-loss-all", site: null, failsSite: false },
  ],
  "a pass in the lab after a failure on servers": [{}, { passed: false, inLab: false }],
}))
  test(`${what} is no proof, and the downtime stays estimated`, async () => {
    const { drills: review, downtime } = await explain(synchronousPlan({ mtbf: { site: "1y" } }), ...drills);
    assert.deepEqual([review?.applies, downtime?.recoveryTime.basis], [false, "estimated"]);
  });

test("a drill of the unchanged plan is preferred to a newer one of another version", async () => {
  const { drills } = await explain(
    synchronousPlan(),
    { planText: synchronousPlan({ "workload.version": "16" }) },
    {},
  );
  assert.deepEqual([drills?.applies, drills?.lastPassed?.id], [true, "drill-1"]);
});

test("an objective for a region of several sites needs a drill of the primary's region", async () => {
  const planText = editedExample("two-regions");
  const parsed = parsePlan(planText, "plan.yaml");
  assert.ok("plan" in parsed);
  const siteDrill = { planName: parsed.plan.name, planText, promoted: true };
  const regionDrill = { ...siteDrill, scenario: "lose-region", failsSite: false, failsRegion: true } as const;
  const applies = async (...drills: Partial<DrillRecord>[]) =>
    (await explain(planText, ...drills)).drills?.applies;
  assert.equal(await applies(siteDrill), false);
  assert.equal(await applies(siteDrill, { ...regionDrill, start: daysAgo(200) }), false);
  assert.equal(await applies(siteDrill, regionDrill), true);
});

test("a failover from a site that had become the primary counts", async () => {
  assert.ok((await explain(synchronousPlan(), { site: "london", promoted: true })).drills?.applies);
});

test("layout, aliases, defaults, link order and the keys for estimates are no change", async () => {
  const parsed = parsePlan(
    synchronousPlan({
      "links.0": { between: ["london", "paris"], roundTrip: "10ms" },
      "links.1": { between: ["paris", "frankfurt"], roundTrip: "10ms" },
      "workload.dataSize": "1TB",
      "workload.changeRate": "1MB/s",
      mtbf: { site: "1y" },
      hooks: { onRoleChange: { url: "https://hooks.example.test/token" } },
    }),
    "plan.yaml",
  );
  assert.ok("plan" in parsed);
  assert.deepEqual(await changesSince(formatPlan(parsed.plan), {}), []);
});

test("each change is listed with both values", async () => {
  const text = synchronousPlan({
    "links.2.roundTrip": "80ms",
    "strategy.candidates": ["paris", "london", "frankfurt"],
    "strategy.tolerance": "2s",
    "objectives.0.rto": "9s",
  });
  assert.deepEqual(await changesSince(text, {}), [
    "spec.links[2].roundTrip: 14ms → 80ms",
    "spec.strategy.candidates: [paris, frankfurt, london] → [paris, london, frankfurt]",
    "spec.strategy.tolerance was added",
    "spec.objectives[0].rto: 5s → 9s",
  ]);
});

test("an address is a change only since a drill on servers", async () => {
  const text = synchronousPlan({ "sites.0.address": "10.0.0.1" });
  assert.deepEqual(await changesSince(text, {}), []);
  assert.deepEqual(await changesSince(text, { inLab: false }), ["spec.sites[0].address was added"]);
});

test("a password that the evidence redacted is no change, and is never shown", async () => {
  const at = (host: string, password: string) =>
    editedExample("backup", { "backup.source": `postgres://${host}/shop?password=${password}` });
  const drill = { planName: "shop", planText: at("a.test", "redacted") };
  assert.deepEqual(await changesSince(at("a.test", "hunter2"), drill), []);
  assert.deepEqual(await changesSince(at("b.test", "hunter2"), drill), ["spec.backup.source was changed"]);
});

test("the yearly downtime uses the longest measured recovery time", async () => {
  const text = synchronousPlan({ mtbf: { node: "73d", site: "2y" } });
  const { downtime } = await explain(
    text,
    { rtoMs: 2_000 },
    { rtoMs: 4_000 },
    { rtoMs: 4_500, start: daysAgo(99) },
  );
  assert.deepEqual(downtime?.recoveryTime, { ms: 4_000, basis: "measured" });
  // The primary's node fails five times a year, and its site once in two years.
  assert.deepEqual(
    downtime.terms.map(({ downtimeMs }) => Math.round(downtimeMs ?? 0)),
    [20_000, 2_000],
  );
  assert.equal(downtime.availability?.toFixed(9), (1 - 22 / 31_536_000).toFixed(9));
});

test("every domain counts if every site accepts writes", async () => {
  const { downtime } = await explain(editedExample("etcd", { mtbf: { site: "1y" } }));
  assert.equal(downtime?.terms[0]?.count, 3);
});

test("a failure that is not survived makes the downtime unknown", async () => {
  const text = synchronousPlan({ "sites.2.region": "eu-central", mtbf: { site: "1y", region: "10y" } });
  const { downtime } = await explain(text);
  assert.deepEqual(
    [downtime?.terms[1]?.notSurvived, downtime?.totalMs, downtime?.availability],
    [["eu-central"], null, null],
  );
});

test("the restore of a lab's database is not taken for that of the stated data size", async () => {
  const text = editedExample("backup-restore", { "workload.dataSize": "100GB", mtbf: { site: "1y" } });
  const { downtime, drills } = await explain(text, { planName: "shop", planText: text });
  assert.deepEqual([drills?.applies, downtime?.recoveryTime.basis], [true, "estimated"]);
});
