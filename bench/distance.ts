// Runs a workload between continents, with TLS. One lab for each geography takes all steps in sequence, while
// clients in the first site's region write directly to the primary: each site wins a store election, the primary is
// switched over and back, and each site is lost and returns. A lab at 10/10/14 ms gives the commit latency to compare with.
//
//   npm run -s bench -- distance [--workload postgresql-synchronous] [--links 10/280/280,150/200/300]
//                                [--steps elections,switchovers,losses] [--no-baseline]
import { parseArgs } from "node:util";
import { NEAR_ROUND_TRIP_MS } from "../src/core/failover/link-timings.ts";
import type { Plan } from "../src/core/plan/plan.ts";
import { loadPlan } from "../src/plan/load.ts";
import { printProgress } from "../src/platform/runtime/print.ts";
import { interruptSignal } from "../src/platform/runtime/process.ts";
import { strategyOf } from "../src/strategies/table.ts";
import { type DistanceRun, oneDistanceRun } from "./distance/one-run.ts";
import { FACTOR_MAX, isAccurate } from "./predictions/accuracy.ts";
import { withLinks } from "./recovery/distances.ts";
import { type Bar, noneBar, ratioBar, report, reported } from "./report.ts";
import { withShortestTolerance } from "../test/support/shortest-tolerance.ts";

const BASELINE_LINKS = "10/10/14";
const LATENCY_FACTOR_MAX = 1.2;
const { values } = parseArgs({
  options: {
    workload: { type: "string", default: "postgresql-synchronous" },
    links: { type: "string", default: "10/280/280,150/200/300" },
    steps: { type: "string", default: "elections,switchovers,losses" },
    "no-baseline": { type: "boolean", default: false },
  },
});
const signal = interruptSignal();

async function planOf(example: string, links: string): Promise<Plan> {
  const plan = withShortestTolerance(withLinks(await loadPlan(`examples/${example}.yaml`), links));
  const objectives = plan.objectives.map((objective) => ({
    ...objective,
    recoveryTimeMs: 30_000,
    recoveryPointMs: objective.recoveryPointMs === 0 ? 0 : 10_000,
  }));
  return {
    ...plan,
    objectives,
    certificates: "required",
    workload: { ...plan.workload, ledgerPassword: "required" },
  };
}

const bars: Bar[] = [];
const runs: Record<string, DistanceRun> = {};
const example = values.workload;
for (const links of values.links.split(",")) {
  const name = `${example}, ${links} ms`;
  printProgress(name);
  const plan = await planOf(example, links);
  const run = await oneDistanceRun(plan, values.steps.split(","), signal);
  runs[name] = run;
  const predictedMs = (await strategyOf(plan).loadEstimate()).rto.dns.writeGapMs;
  const gapMs = run.steps.find(({ losesPrimary }) => losesPrimary)?.writeGapMs ?? null;
  bars.push(
    noneBar(`${name}: failed steps`, [run.steps.filter(({ failure }) => failure !== null).length]),
    plan.strategy.acknowledgements === 0
      ? reported(`${name}: acknowledged writes lost`, run.lost, "")
      : noneBar(`${name}: acknowledged writes lost`, [run.lost]),
    ...run.steps.map(({ step, writeGapMs }) => reported(`${name}: write gap, ${step}`, writeGapMs, "ms")),
    {
      name: `${name}: write gap after the primary's loss`,
      figure: gapMs,
      unit: "ms",
      bar: `${predictedMs}, within ${FACTOR_MAX} times`,
      met: gapMs !== null && predictedMs !== null && isAccurate(predictedMs, gapMs),
      runs: [gapMs],
    },
  );
  if (values["no-baseline"] || (plan.links[0]?.roundTripMs ?? 0) > NEAR_ROUND_TRIP_MS) continue;
  const baseline = await oneDistanceRun(await planOf(example, BASELINE_LINKS), [], signal);
  runs[`${example}, ${BASELINE_LINKS} ms`] = baseline;
  bars.push(
    ratioBar(
      `${name}: commit latency, against ${BASELINE_LINKS} ms`,
      [run.commitLatencyMs],
      [baseline.commitLatencyMs],
      LATENCY_FACTOR_MAX,
    ),
  );
}
await report(`distance-${example}`, bars, { runs });
process.exit();
