// Drills the sharded MongoDB recipe with its bank workload, beside an independent client.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { DrillStatus } from "../../../src/core/results/drill-result.ts";
import { whyImprecise } from "../../../src/verify/evidence/run-figures.ts";
import { drillText } from "../../../src/verify/evidence/text/drill-table.ts";
import { drillRecipe } from "../drill-recipe.ts";

/** Twelve servers share this machine, so there is one region of clients, with a long deadline. */
const SHARDED = {
  recipe: "mongodb-sharded",
  preset: "tuned",
  editPlan: (text: string) => text.replaceAll(/region: [\w-]+/g, "region: europe"),
  deadlineMs: 2_000,
  // Each router finds the new primary by itself, and holds requests until then. One client can therefore be served while
  // another's requests still wait for their deadline: Outlast's own writes to two collections have returned 1 s apart.
  toleranceMs: 2_200,
  client: {
    name: "mongodb",
    options: { w: "majority", heartbeatFrequencyMS: "500", connectTimeoutMS: "2000" },
  },
} as const;

/** The writes that define the gap go to the other shard, so there is no outage to compare. */
const LOST_SHARD = { ...SHARDED, scenario: "lose-shard", process: "shard2", compareGaps: false } as const;

const verdictOf = ({ verdicts }: DrillStatus, name: string) => verdicts.find(({ model }) => model === name);

function assertMoneyConserved(status: DrillStatus): void {
  for (const name of ["bank", "bank-ledger"])
    assert.equal(verdictOf(status, name)?.verdict, "valid", verdictOf(status, name)?.reason);
  assert.ok((verdictOf(status, "bank-ledger")?.statistics["committed"] ?? 0) > 20);
}

test("if the commit coordinator's site fails under load, transactions are blocked, and no money appears or vanishes", async (t) => {
  const { result, status, lost, evidence } = await drillRecipe(t, { ...SHARDED, scenario: "lose-site" });
  assert.deepEqual(lost, []);
  assertMoneyConserved(status);
  assert.equal(status.marks.find(({ mark }) => mark === "fault")?.site, result.spec.site);
  assert.ok((status.shards?.transactions.outageMs ?? 0) > 1_000, JSON.stringify(status.shards));
  for (const report of [drillText(result), readFileSync(join(evidence, "report.html"), "utf8")]) {
    assert.match(report, /Cross-shard transactions blocked for \d/);
    assert.match(report, /writes to shard2/);
  }
});

test("if one shard loses its majority, only its keys and the transactions fail", async (t) => {
  const { status, lost } = await drillRecipe(t, LOST_SHARD);
  assert.deepEqual(lost, []);
  assertMoneyConserved(status);
  assert.ok(status.shards !== undefined);
  const { byShard, failedShard, transactions } = status.shards;
  const [healthy, failed, across] = [...byShard, transactions].map((one) => one.succeeded / one.requests);
  assert.equal(failedShard, "shard2");
  // Requests from the last deadline before the heal can still succeed.
  assert.ok(
    (healthy ?? 0) > 0.9 && (failed ?? 1) < 0.3 && (across ?? 1) < 0.3,
    JSON.stringify(status.shards),
  );
  // On two cores, the backlog of transactions can time out requests long after the heal, which leaves the recovery unconfirmed.
  const unmet = status.objectives.filter(
    ({ name, met }) => met === false || (met === null && name !== "recovery time"),
  );
  if (whyImprecise(status) === null) assert.deepEqual(unmet, [], status.reasons.join("; "));
});

test("positive control: transfers whose halves commit separately are caught", async (t) => {
  const { status } = await drillRecipe(t, {
    ...LOST_SHARD,
    holdSeconds: 4,
    controls: ["split-transfers"],
  });
  assert.match(verdictOf(status, "bank")?.reason ?? "", /adds up to \d+, not \d+/);
  assert.equal(verdictOf(status, "bank-ledger")?.verdict, "invalid");
  assert.equal(status.objectiveMet, false);
});
