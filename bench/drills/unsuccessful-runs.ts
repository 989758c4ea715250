// Records why drills did not exit with 0. A benchmark's result is committed, whereas the evidence is temporary. Pure.
import type { DrillStatus } from "../../src/core/results/drill-result.ts";
import type { Verdict } from "../../src/core/results/verdict.ts";

interface FinishedRun {
  readonly exitCode: number | null;
  readonly status: Pick<DrillStatus, "reasons"> & {
    readonly verdicts: readonly Pick<Verdict, "model" | "verdict" | "reason">[];
  };
}

export interface UnsuccessfulRun {
  /** Counts from 1. */
  readonly run: number;
  /** Null if the drill was killed, or gave no result. */
  readonly exitCode: number | null;
  readonly reasons: readonly string[];
}

/** A drill prints its error after its progress. */
const ERROR_LINES = 5;

/** A missed consistency objective says only "invalid", so each checker's own reason is added. */
export const reasonsOf = ({ status }: FinishedRun): string[] => [
  ...status.reasons,
  ...status.verdicts
    .filter(({ verdict }) => verdict === "invalid")
    .map(({ model, reason }) => `${model}: ${reason}`),
];

/** An `Error` stands for a drill that gave no result. */
export const unsuccessfulRuns = (runs: readonly (FinishedRun | Error)[]): UnsuccessfulRun[] =>
  runs
    .map((run, index) => ({
      run: index + 1,
      ...(run instanceof Error
        ? { exitCode: null, reasons: run.message.trimEnd().split("\n").slice(-ERROR_LINES) }
        : { exitCode: run.exitCode, reasons: reasonsOf(run) }),
    }))
    .filter(({ exitCode }) => exitCode !== 0);
