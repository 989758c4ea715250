// Drills examples/two-regions.yaml, whose commits must reach another region.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { DrillStatus } from "../../../../src/core/results/drill-result.ts";
import { runExampleDrill, runLoseSiteDrill } from "../../../verify/drills/lose-site-drill.ts";

const DRILL = { site: "paris", holdSeconds: 10, timeoutMs: 280_000, rate: 5 };

const primariesOf = ({ events }: DrillStatus) => [
  ...new Set(
    events.flatMap((event) =>
      event.event === "epoch-changed" && event.phase === "opened" ? [event.primary] : [],
    ),
  ),
];

for (const engine of ["postgresql", "mariadb"]) {
  const edits = { "workload.engine": engine };

  test(`${engine}: the primary's region fails after its links have slowed down, and nothing is lost`, async () => {
    const status = await runLoseSiteDrill("two-regions", { ...DRILL, scenario: "lose-region", edits });
    assert.match(primariesOf(status).at(-1) ?? "", /^(frankfurt|hanau)$/);
    assert.notEqual(status.recoveryTimeMs.onlyOnceHealed, true);
    assert.notEqual(status.timeToFullRedundancyMs, null);
  });

  test(`${engine}: the standbys' region fails, and the primary goes on with its neighbour`, async () => {
    const status = await runLoseSiteDrill("two-regions", {
      ...DRILL,
      scenario: "lose-region",
      site: "frankfurt",
      edits,
    });
    assert.notEqual(status.recoveryTimeMs.onlyOnceHealed, true);
    assert.notEqual(status.timeToFullRedundancyMs, null);
  });
}

test("only the primary fails, and its neighbour takes over", async () => {
  assert.equal(primariesOf(await runLoseSiteDrill("two-regions", DRILL)).at(-1), "orly");
});

test("positive control: if any standby may acknowledge, the region's failure loses writes", async () => {
  // With an RPO of zero for a site as well, the agents would wait for the region to return.
  const edits = { "strategy.acknowledgeFrom": "any-site", "objectives.0.rpo": "30s" };
  const { code, status } = await runExampleDrill("two-regions", { ...DRILL, scenario: "lose-region", edits });
  assert.ok((status.lostAcknowledgedWrites ?? 0) > 0, status.reasons.join("; "));
  assert.equal(code, 1);
});

test("mariadb: a primary whose only replica fails goes on alone, and is protected again when it returns", async () => {
  const edits = { "workload.engine": "mariadb" };
  const status = await runLoseSiteDrill("postgresql-witness", { ...DRILL, site: "frankfurt", edits });
  assert.notEqual(status.recoveryTimeMs.onlyOnceHealed, true);
  assert.notEqual(status.timeToFullRedundancyMs, null);
});
