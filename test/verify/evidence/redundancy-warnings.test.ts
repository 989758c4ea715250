import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { DrillResult } from "../../../src/core/results/drill-result.ts";
import { summarySection } from "../../../src/verify/evidence/report/summary-section.ts";
import { drillText } from "../../../src/verify/evidence/text/drill-table.ts";
import { drillWarnings } from "../../../src/verify/evidence/text/warnings.ts";

const PASSED = "test/released/d88d707/evidence/20261225T214804-lose-site-842541138/result.json";

test("a restore after which nothing is archived any more has a warning", () => {
  const result = JSON.parse(readFileSync(PASSED, "utf8")) as DrillResult;
  const warns = (restoredStateAgeMs: number | null, timeToFullRedundancyMs: number | null): boolean =>
    drillWarnings({
      ...result,
      status: { ...result.status, restoredStateAgeMs, timeToFullRedundancyMs },
    }).includes("backups did not resume");
  assert.deepEqual([warns(900, null), warns(900, 20_000), warns(null, null)], [true, false, false]);
});

test("a drill after which a site did not rejoin has a warning, but a measurement has none", () => {
  const result = JSON.parse(readFileSync(PASSED, "utf8")) as DrillResult;
  const warns = (scenario: string, timeToFullRedundancyMs: number | null): boolean =>
    drillWarnings({
      ...result,
      spec: { ...result.spec, scenario },
      status: { ...result.status, timeToFullRedundancyMs },
    }).includes("redundancy was not restored");
  assert.deepEqual(
    [warns("lose-site", null), warns("lose-site", 20_000), warns("measure", null)],
    [true, false, false],
  );
});

test("a drill of a recipe says that its members are ready, and not that redundancy is restored", () => {
  const engine = JSON.parse(readFileSync(PASSED, "utf8")) as DrillResult;
  const recipe = { name: "kafka", digest: "", preset: "default", settings: {}, run: "r" };
  const ofRecipe = { ...engine, spec: { ...engine.spec, recipe } } as DrillResult;
  for (const render of [drillText, (result: DrillResult) => JSON.stringify(summarySection(result))]) {
    assert.match(render(engine), /redundancy +restored/i);
    assert.doesNotMatch(render(ofRecipe), /redundancy +restored/i);
    assert.match(render(ofRecipe), /replicas may need longer to catch up/);
  }
});
