// Compares the model with the medians that the benchmarks have recorded, so that a change to it cannot drift from them.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { test } from "node:test";
import {
  expectedOfDrill,
  isAccurate,
  type PredictionRecord,
  RESULTS_FILE,
} from "../../bench/predictions/accuracy.ts";
import type { Bar } from "../../bench/report.ts";
import { loadPlan } from "../../src/plan/load.ts";
import { strategyOf } from "../../src/strategies/table.ts";
import { withShortestTolerance } from "../support/shortest-tolerance.ts";

const read = (file: string) => readFileSync(file, "utf8");
/** The recorded benchmarks ran with the shortest tolerance. */
const benchmarkedPlan = async (file: string) => withShortestTolerance(await loadPlan(file));

function assertAccurate(what: string, predictedMs: number, measuredMs: number | null | undefined): void {
  assert.ok(typeof measuredMs === "number", `${what}: no median is recorded`);
  assert.ok(
    isAccurate(predictedMs, measuredMs),
    `${what}: predicted ${predictedMs} ms, measured ${measuredMs} ms`,
  );
}

test("a prediction is accurate within a factor of 1.5 or 200 ms, in both directions", () => {
  assert.ok(isAccurate(1_500, 1_000) && isAccurate(1_000, 1_500) && isAccurate(200, 0));
  assert.ok(!isAccurate(1_501, 1_000) && !isAccurate(1_000, 1_501) && !isAccurate(0, 201));
});

/**
 * Example, benchmark, figure, client timeout and counted regions. All of these clients used the virtual IP. The plan of
 * `recovery-time` has the example's timings, but 10 ms on every link.
 */
const RECORDED = [
  [
    "postgresql-synchronous",
    "volume-drills",
    "postgresql-synchronous: clients fail, median",
    1_000,
    "surviving",
  ],
  ["volume", "volume-drills", "volume: clients fail, median", 1_000, "surviving"],
  ["volume-asynchronous", "volume-drills", "volume-asynchronous: clients fail, median", 1_000, "surviving"],
  ["etcd", "recovery-time", "leader's site lost: kernel path, median", 200, "surviving"],
  ["active-active", "active-active", "active-active, lost: clients fail, median", 1_000, "all"],
  ["cassandra", "active-active", "cassandra, lost: clients fail, median", 1_000, "all"],
] as const;

for (const [example, bench, figure, timeoutMs, regions] of RECORDED)
  test(`${example}: the prediction for the virtual IP matches the benchmark ${bench}`, async () => {
    const { bars } = JSON.parse(read(`bench/results/${bench}.json`)) as { bars: Bar[] };
    const predict = await strategyOf(await benchmarkedPlan(`examples/${example}.yaml`)).loadPredictor();
    const clients = { path: "virtual-ip", timeoutMs, regions } as const;
    const { recoveryTimeMs } = predict({ effect: "site-unreachable" }, true, "paris", clients);
    assertAccurate(figure, recoveryTimeMs, bars.find(({ name }) => name === figure)?.figure);
  });

const NOT_CALIBRATED = [
  // The lab of five sites saturates two cores during a failover, so its runs are too imprecise to calibrate the model.
  "examples/two-regions.yaml",
  // The benchmark `distance` compares the prediction at these distances.
  "examples/intercontinental.yaml",
  // The benchmark has no recorded runs of the plans with user databases.
  "examples/backup.yaml",
  "examples/mariadb-yours.yaml",
  "examples/postgresql-yours.yaml",
];

test("every example's prediction matches the benchmark predictions, and no run exceeded its worst case", async () => {
  const { plans } = JSON.parse(read(RESULTS_FILE)) as { plans: PredictionRecord[] };
  for (const file of globSync("examples/*.yaml")) {
    const plan = await benchmarkedPlan(file);
    const expected = await expectedOfDrill(plan, file);
    if (expected.kind !== "drilled" || NOT_CALIBRATED.includes(file)) continue;
    const recorded = plans.find(({ example }) => example === basename(file, ".yaml"));
    assertAccurate(file, expected.ms, recorded?.medianMs);
    const { expectedMs, worstMs } = (await strategyOf(plan).loadEstimate()).rto.dns;
    const decisionMs = expected.ms - Number(expectedMs);
    assert.ok(Number(recorded?.worstMs) <= Number(worstMs) + decisionMs, `${file}: worst case ${worstMs} ms`);
  }
});
