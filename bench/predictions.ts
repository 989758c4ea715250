// Compares the predicted RTO of every example plan with the median of `outlast drill run lose-site`, with the drill's
// default clients. The volume examples require root. With --only, the recorded drills of the other examples are kept
// and compared with the current model.
//
//   npm run -s bench -- predictions [--runs 3] [--only volume,etcd]
import { globSync } from "node:fs";
import { basename } from "node:path";
import { parseArgs } from "node:util";
import { DEFAULT_CLIENT_TIMEOUT_MS } from "../src/core/drill-clients.ts";
import { OutlastError } from "../src/core/outcome.ts";
import { type DrillResult, RECOVERY_PHASES } from "../src/core/results/drill-result.ts";
import { loadPlan } from "../src/plan/load.ts";
import { readText } from "../src/platform/runtime/files/files.ts";
import { printProgress } from "../src/platform/runtime/print.ts";
import { interruptSignal } from "../src/platform/runtime/process.ts";
import { strategyOf } from "../src/strategies/table.ts";
import { whyImprecise } from "../src/verify/evidence/run-figures.ts";
import { runDrillSeries } from "../src/verify/sessions/drill-series.ts";
import { loseSite } from "../src/verify/sites/lab/faults/lose-site.ts";
import {
  DIFFERENCE_MAX_MS,
  type DrillExpectation,
  expectedOfDrill,
  FACTOR_MAX,
  isAccurate,
  type PredictionRecord,
  RESULTS_FILE,
} from "./predictions/accuracy.ts";
import { type Bar, commit, medianOfAll, report } from "./report.ts";
import { putRedisOnPath } from "../test/support/redis-on-path.ts";

/** An outage is over after 2 s of service, which must fit before the heal even if the prediction is too low. */
const SERVED_BEFORE_HEAL_S = 3;

const { values } = parseArgs({
  options: { runs: { type: "string", default: "3" }, only: { type: "string" } },
});
const examples = globSync("examples/*.yaml")
  .map((file) => basename(file, ".yaml"))
  .sort();
const chosen = values.only?.split(",") ?? examples;
const runs = Number(values.runs);
if (!Number.isInteger(runs) || runs < 1 || chosen.some((name) => !examples.includes(name))) {
  printProgress(
    `usage: predictions [--runs N] [--only LIST], with N >= 1 and LIST from ${examples.join(",")}`,
  );
  process.exit(2);
}
const signal = interruptSignal();
await putRedisOnPath(signal);
const rounded = (ms: number | null) => (ms === null ? null : Math.round(ms));

/** An example that cannot run on this machine does not stop the others. */
async function drill(file: string, holdS: number): Promise<{ results: DrillResult[]; error: string | null }> {
  const options = {
    file,
    runs: 1,
    rate: 20,
    isRateExplicit: false,
    deadline: DEFAULT_CLIENT_TIMEOUT_MS,
    profiles: ["kernel", "dns"], // the default clients that count towards the RTO
    before: 2,
    hold: holdS,
    after: 2,
    links: "relay",
  } as const;
  const results: DrillResult[] = [];
  try {
    while (results.length < runs)
      results.push(...(await runDrillSeries(loseSite, options, async () => ({}), signal)));
    return { results, error: null };
  } catch (cause) {
    if (signal.aborted || !(cause instanceof OutlastError)) throw cause;
    printProgress(`${file}: ${cause.message}`);
    return { results, error: cause.message };
  }
}

const predictionFor = (
  { ms, terms }: Extract<DrillExpectation, { kind: "drilled" }>,
  medianMs: number | null,
) => ({
  predictedMs: ms,
  terms,
  ratio: medianMs === null || medianMs === 0 ? null : Number((ms / medianMs).toFixed(2)),
});

const earlier = JSON.parse((await readText(RESULTS_FILE)) ?? '{"plans":[]}') as { plans: PredictionRecord[] };
const plans: PredictionRecord[] = [];
const notDrilled: Record<string, string> = {};
for (const example of examples) {
  const file = `examples/${example}.yaml`;
  const plan = await loadPlan(file);
  const expected = await expectedOfDrill(plan, file);
  if (expected.kind === "not-drilled") notDrilled[example] = expected.because;
  if (!chosen.includes(example)) {
    const earlierRecord = earlier.plans.find((record) => record.example === example);
    if (earlierRecord !== undefined && expected.kind === "drilled")
      plans.push({ ...earlierRecord, ...predictionFor(expected, earlierRecord.medianMs) });
    continue;
  }
  if (expected.kind === "not-drilled") {
    printProgress(`${example}: not drilled: ${expected.because}`);
    continue;
  }
  printProgress(`${example}: predicted ${expected.ms} ms`);
  // A restore drill counts its hold from the end of the restore.
  const outageS = strategyOf(plan).drillRules.restoresBackups
    ? 0
    : Math.ceil((FACTOR_MAX * expected.ms) / 1_000);
  const { results, error } = await drill(file, outageS + SERVED_BEFORE_HEAL_S);
  const rtosMs = results.map(({ status }) => rounded(status.rtoMs ?? null));
  const medianMs = error === null ? rounded(medianOfAll(rtosMs)) : null;
  const record: PredictionRecord = {
    example,
    commit: commit(),
    ...predictionFor(expected, medianMs),
    medianMs,
    worstMs: medianMs === null ? null : Math.max(...rtosMs.map(Number)),
    phasesMs: Object.fromEntries(
      RECOVERY_PHASES.map((phase) => [
        phase,
        rounded(medianOfAll(results.map(({ status }) => status.breakdownMs[phase]))),
      ]),
    ),
    runs: results.map(({ metadata, status }, run) => ({
      id: metadata.id,
      rtoMs: rtosMs[run] ?? null,
      writeGapMs: rounded(status.writeGapMs?.worst ?? null),
      predictedMs: status.predicted?.recoveryTimeMs ?? null,
      conclusive: whyImprecise(status) === null,
    })),
    error,
  };
  printProgress(`  predicted: ${record.terms.map(({ name, ms }) => `${name} ${ms}`).join(", ")}`);
  printProgress(`  measured: ${JSON.stringify({ runs: record.runs, phasesMs: record.phasesMs })}`);
  plans.push(record);
}

const bars = plans.map(
  ({ example, predictedMs, medianMs, runs: all, error }): Bar => ({
    name: `${example}: RTO, median`,
    figure: medianMs,
    unit: "ms",
    bar: `${predictedMs}, within ${FACTOR_MAX} times or ${DIFFERENCE_MAX_MS} ms`,
    met: error === null ? medianMs !== null && isAccurate(predictedMs, medianMs) : null,
    runs: all.map(({ rtoMs }) => rtoMs),
  }),
);
await report("predictions", bars, { plans, notDrilled });
process.exit();
