// Predicts when each application is ready again if all are recovered at once. Pure.
//
//    ready(application) = max(restore(application), max ready(dependency)) + startup(application)
import { parseChangeRate, parseDataSize } from "../../../../core/text/units.ts";
import { requireParsed } from "../../../../plan/schema/validated.ts";
import type { ClaimBackup } from "../history.ts";
import { type ApplicationSpec, type Dependency, durationMsOf } from "../resources.ts";

/** Inspect, stage and install. */
const JOBS_BEFORE_START = 3;

export interface RecoveryStep {
  readonly title: string;
  /** Null if it is unknown. */
  readonly restoreMs: number | null;
  readonly startupMs: number;
  /** Titles. */
  readonly after: readonly string[];
}

export interface PredictedRecovery {
  /** A lower bound if `unknown` is not empty. */
  readonly rtoMs: number;
  /** The longest path, which ends with this application. */
  readonly path: readonly string[];
  /** The steps whose duration is unknown. */
  readonly unknown: readonly string[];
}

export const titleOf = ({ kind, name }: Dependency): string => `${kind} ${name}`;

/** A warm standby is assumed to have downloaded the latest backup. */
export function applicationStep(
  name: string,
  { estimate, standby, after }: ApplicationSpec,
  latest: ClaimBackup | undefined,
): RecoveryStep {
  const size =
    estimate.dataSize === undefined
      ? latest?.claims.reduce((sum, { bytes }) => sum + bytes, 0)
      : requireParsed(parseDataSize(estimate.dataSize));
  const bytes = standby === "Warm" ? 0 : size;
  return {
    title: titleOf({ kind: "ApplicationBackup", name }),
    restoreMs:
      bytes === undefined
        ? null
        : JOBS_BEFORE_START * durationMsOf(estimate.jobStart) +
          (1_000 * bytes) / requireParsed(parseChangeRate(estimate.restoreRate)),
    startupMs: durationMsOf(estimate.startup),
    after: after.map(titleOf),
  };
}

/** The steps must have no cycle, and include every dependency. The result is by title, with dependencies first. */
export function predictRecoveries(steps: readonly RecoveryStep[]): Map<string, PredictedRecovery> {
  const predictions = new Map<string, PredictedRecovery>();
  function predict({ title, restoreMs, startupMs, after }: RecoveryStep): PredictedRecovery {
    const known = predictions.get(title);
    if (known !== undefined) return known;
    const own: PredictedRecovery = {
      rtoMs: restoreMs ?? 0,
      path: [],
      unknown: restoreMs === null ? [title] : [],
    };
    const awaited = [own, ...steps.filter((step) => after.includes(step.title)).map(predict)];
    const last = awaited.reduce((a, b) => (b.rtoMs > a.rtoMs ? b : a));
    const prediction = {
      rtoMs: Math.round(last.rtoMs + startupMs),
      path: [...last.path, title],
      unknown: [...new Set(awaited.flatMap(({ unknown }) => unknown))],
    };
    predictions.set(title, prediction);
    return prediction;
  }
  for (const step of steps) predict(step);
  return predictions;
}
