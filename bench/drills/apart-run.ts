// Summarises one active/active drill as a storable record, and computes the results of many.
import { whyImprecise } from "../../src/verify/evidence/run-figures.ts";
import {
  assertPurchasesCounted,
  type DivergenceDrillResult,
} from "../../test/verify/drills/divergence-drill.ts";
import { type Bar, medianOfAll, noneBar, reported, timeBar } from "../report.ts";

export interface ApartRun {
  readonly plan: string;
  readonly scenario: string;
  readonly commit: string;
  readonly id: string;
  /** False if the measuring processes lagged, which makes the times unreliable. */
  readonly conclusive: boolean;
  /** Downtime of the worst region, or null if its clients did not recover during the drill. */
  readonly failedMs: number | null;
  /** Time from healing to convergence, or null if the sites never converged. */
  readonly agreedMs: number | null;
  readonly differed: number;
  readonly acknowledged: number;
  readonly overwritten: number | null;
  /** How the databases' contents and the history contradict the counts, or null if they agree. */
  readonly otherwise: string | null;
}

function whyOtherwise(drilled: DivergenceDrillResult): string | null {
  try {
    assertPurchasesCounted(drilled);
    return null;
  } catch (cause) {
    return cause instanceof Error ? (cause.message.split("\n")[0] ?? "") : String(cause);
  }
}

export function runOf(drilled: DivergenceDrillResult): Omit<ApartRun, "plan" | "scenario" | "commit"> {
  const { result, divergence } = drilled;
  const { marks, recoveryTimeMs } = result.status;
  const failed = Object.values(recoveryTimeMs.byRegion).flatMap((profiles) => Object.values(profiles));
  const healAtMs = marks.findLast(({ mark }) => mark === "heal")?.atMs ?? Number.NaN;
  const { agreedAtMs, different, differed, acknowledged, overwritten } = divergence;
  return {
    id: result.metadata.id,
    conclusive: whyImprecise(result.status) === null,
    failedMs: failed.includes(null) ? null : Math.max(...failed.map(Number)),
    agreedMs: different.length > 0 ? null : Math.max(0, (agreedAtMs ?? healAtMs) - healAtMs),
    differed: differed.length,
    acknowledged,
    overwritten,
    otherwise: whyOtherwise(drilled),
  };
}

const worstOf = (all: readonly (number | null)[]): number | null =>
  all.includes(null) ? null : Math.max(...all.map(Number));

export const barsOfApart = (runs: readonly ApartRun[]): Bar[] =>
  [...Map.groupBy(runs, ({ plan, scenario }) => `${plan}, ${scenario}`)].flatMap(([name, own]) => {
    const failed = own.map(({ failedMs }) => failedMs);
    const agreed = own.map(({ agreedMs }) => agreedMs);
    const differed = own.map((run) => run.differed);
    const overwritten = own.map((run) => run.overwritten);
    return [
      reported(`${name}: runs`, own.length, ""),
      reported(`${name}: runs with late instruments`, own.filter(({ conclusive }) => !conclusive).length, ""),
      timeBar(`${name}: clients fail, median`, failed, medianOfAll(failed), null),
      timeBar(`${name}: clients fail, worst`, failed, worstOf(failed), null),
      timeBar(`${name}: until the sites agree, median`, agreed, medianOfAll(agreed), null),
      timeBar(`${name}: until the sites agree, worst`, agreed, worstOf(agreed), null),
      reported(`${name}: accounts that differed, median`, medianOfAll(differed), "", differed),
      reported(
        `${name}: acknowledged purchases overwritten, median`,
        medianOfAll(overwritten),
        "",
        own.map((run) => `${run.overwritten} of ${run.acknowledged}`),
      ),
      noneBar(
        `${name}: runs of which the databases say otherwise`,
        own.map(({ otherwise }) => (otherwise === null ? 0 : 1)),
        own.flatMap(({ otherwise }) => otherwise ?? []),
      ),
    ];
  });
