// The drills that `npm run bench -- products` records for a recipe, and their summary. Pure.
import * as z from "zod";
import { formatCount, formatDuration, formatPlural } from "../../core/text/quantities.ts";
import { median, worstOf } from "../evidence/summary.ts";

export const MEASURED_PRESETS = ["default", "tuned"] as const;

/** Each hits the leader's site. */
export const MEASURED_SCENARIOS = {
  "lose-site": "site fails",
  "isolate-site": "site is partitioned",
} as const;
export type MeasuredScenario = keyof typeof MEASURED_SCENARIOS;
export const MEASURED_SCENARIO_NAMES = Object.keys(MEASURED_SCENARIOS) as MeasuredScenario[];

const figure = z.number().nonnegative().nullable();

const productRunSchema = z.strictObject({
  preset: z.enum(MEASURED_PRESETS),
  scenario: z.enum(MEASURED_SCENARIO_NAMES),
  /** Null if it is unknown, or if `untilHealed` is set. */
  writeGapMs: figure,
  /** Some clients recovered only after the heal, so their gap shows only how long the fault was held. */
  untilHealed: z.boolean(),
  /** Of the clients outside the region of the site that the fault hit. Null if one of them did not recover before the heal. */
  otherRegionsWriteGapMs: figure,
  /** Null if the read-back was incomplete. */
  lostWrites: figure,
  /** The median latency of one client's commits before the fault. Null if this run did not measure it. */
  commitLatencyMs: figure,
  /** Why the run was inconclusive or aborted, or null if it was neither. */
  inconclusive: z.string().nullable(),
});
export type ProductRun = z.infer<typeof productRunSchema>;

const recipeMeasurementSchema = z.strictObject({
  recipe: z.string(),
  /** YYYY-MM-DD. */
  date: z.string(),
  commit: z.string(),
  machine: z.string(),
  /** Every run that was started, except those whose fault missed the leader. */
  runs: z.array(productRunSchema),
});
export type RecipeMeasurement = z.infer<typeof recipeMeasurementSchema>;

export const measurementsSchema = z.strictObject({ items: z.array(recipeMeasurementSchema) });

export const NOT_MEASURED = "not measured";

export const FIGURE_TITLES = [
  "Settings",
  "Leader's",
  "Write gap",
  "In other regions",
  "Lost writes",
  "Commit latency",
  "Runs",
] as const;

const spread = (values: readonly (number | null)[], format: (value: number | null) => string): string =>
  `${format(median(values))} / ${format(worstOf(values))}`;

/**
 * One row of FIGURE_TITLES for each preset and scenario, with "median / worst". Inconclusive runs count like all others,
 * and a run without a figure ranks as the worst.
 */
export const figureRows = (runs: readonly ProductRun[]): string[][] =>
  MEASURED_PRESETS.flatMap((preset) =>
    MEASURED_SCENARIO_NAMES.map((scenario) => {
      const matchingRuns = runs.filter((run) => run.preset === preset && run.scenario === scenario);
      const names = [preset, MEASURED_SCENARIOS[scenario]];
      if (matchingRuns.length === 0)
        return [...names, ...FIGURE_TITLES.slice(2, -1).map(() => NOT_MEASURED), "0"];
      const latencies = runs.flatMap((run) => (run.preset === preset ? (run.commitLatencyMs ?? []) : []));
      const inconclusive = matchingRuns.filter((run) => run.inconclusive !== null).length;
      const isKnown = matchingRuns.every((run) => run.writeGapMs !== null || run.untilHealed);
      return [
        ...names,
        spread(
          matchingRuns.map((run) => run.writeGapMs),
          (ms) => (ms === null && isKnown ? "until healed" : formatDuration(ms)),
        ),
        spread(
          matchingRuns.map((run) => run.otherRegionsWriteGapMs),
          formatDuration,
        ),
        spread(
          matchingRuns.map((run) => run.lostWrites),
          formatCount,
        ),
        formatDuration(median(latencies)),
        inconclusive === 0
          ? String(matchingRuns.length)
          : `${matchingRuns.length} (${inconclusive} inconclusive)`,
      ];
    }),
  );

export const describeMeasurement = ({ runs, date, machine }: RecipeMeasurement): string =>
  `${formatPlural(runs.length, "run")} on ${date} (${machine})`;
