// Summarises several runs with the median and worst of all that were started. A run without a measurement counts as
// worse than any other. Pure.
import { API_VERSION, type DrillResult, type DrillResultList } from "../../core/results/drill-result.ts";
import { runFigures } from "./run-figures.ts";

/** For an even count, the mean of the two middle values. null sorts after every number, so the median may be null. */
export function median(values: readonly (number | null)[]): number | null {
  if (values.length === 0) return null;
  const sorted = values.map((value) => value ?? Infinity).sort((a, b) => a - b);
  const high = sorted[Math.floor(sorted.length / 2)] ?? Infinity;
  const low = sorted[Math.floor((sorted.length - 1) / 2)] ?? Infinity;
  const middle = (low + high) / 2;
  return Number.isFinite(middle) ? middle : null;
}

export function worstOf(values: readonly (number | null)[]): number | null {
  if (values.length === 0 || values.includes(null)) return null;
  return Math.max(...values.map((value) => value ?? 0));
}

export function objectiveOverRuns(runs: readonly (boolean | null)[]): boolean | null {
  if (runs.includes(false)) return false;
  return runs.length === 0 || runs.includes(null) ? null : true;
}

const spread = (values: readonly (number | null)[]) => ({ median: median(values), worst: worstOf(values) });

export function drillResultList(items: readonly DrillResult[]): DrillResultList {
  const times = items.map(({ status }) => status.recoveryTimeMs.worst);
  const figures = items.map(({ status }) => runFigures(status));
  const lost = items.map(({ status }) => status.lostAcknowledgedWrites);
  const updates = items.reduce((sum, { status }) => sum + (status.lostAcknowledgedUpdates ?? 0), 0);
  return {
    apiVersion: API_VERSION,
    kind: "DrillResultList",
    items,
    summary: {
      runs: items.length,
      recoveryTimeMs: spread(times),
      rtoMs: spread(figures.map(({ rtoMs }) => rtoMs)),
      writeGapMs: spread(figures.map(({ writeGapMs }) => writeGapMs)),
      lostAcknowledgedWrites:
        items.length === 0 || lost.includes(null)
          ? null
          : lost.reduce<number>((sum, count) => sum + (count ?? 0), 0),
      ...(updates === 0 ? {} : { lostAcknowledgedUpdates: updates }),
      objectiveMet: objectiveOverRuns(items.map(({ status }) => status.objectiveMet)),
    },
  };
}
