// Computes a variant's cells from the outcomes of its drills. The worst outcome marks the cell, so that a good run
// cannot hide a bad one. Pure.
import type {
  DrillResult,
  DrillStatus,
  SteadyState,
  WriteBenchmarkPhase,
} from "../../core/results/drill-result.ts";
import { formatPlural } from "../../core/text/quantities.ts";
import {
  lostWritesOf,
  objectiveOf,
  recoveredOnlyAfterHeal,
  rpoMsOf,
  runFigures,
} from "../evidence/run-figures.ts";
import { median } from "../evidence/summary.ts";
import { describeMissedObjective } from "../evidence/text/objectives.ts";
import type { Cell, CellStatus, ComparisonCells, MedianAndWorst } from "./comparison.ts";

/** "not-run" means that this machine cannot run the variant, and "failed" that the drill ended with an error. */
export type DrillOutcome =
  | { readonly kind: "finished"; readonly result: DrillResult }
  | { readonly kind: "failed" | "not-run"; readonly reason: string; readonly drill: string | null };

type Mark = Pick<Cell<never>, "status" | "reason">;

/** A slow recovery is a measurement like any other. A broken guarantee, or no recovery at all, is a failure. */
export function markOf(outcome: DrillOutcome): Mark {
  if (outcome.kind !== "finished") return { status: outcome.kind, reason: outcome.reason };
  const { status } = outcome.result;
  const [firstReason = "the drill gave no reason"] = status.reasons;
  if (status.phase !== "complete") return { status: "failed", reason: firstReason };
  const guarantees = status.objectives.filter((each) => each !== objectiveOf(status, "recovery time"));
  const missedGuarantee = guarantees.find(({ met }) => met === false);
  if (missedGuarantee !== undefined)
    return { status: "failed", reason: describeMissedObjective(missedGuarantee, status) };
  if (!status.conclusive) return { status: "inconclusive", reason: firstReason };
  const [imprecision] = status.imprecision ?? [];
  if (imprecision !== undefined) return { status: "inconclusive", reason: imprecision };
  const figures = runFigures(status);
  if (figures.failingClients.some(({ counted }) => counted) || recoveredOnlyAfterHeal(status, figures))
    return { status: "failed", reason: "clients did not recover while the site was down" };
  const isUnknown =
    figures.rtoMs === null ||
    status.lostAcknowledgedWrites === null ||
    guarantees.some(({ met }) => met === null);
  return isUnknown ? { status: "inconclusive", reason: firstReason } : { status: "measured", reason: null };
}

const WORST_FIRST: readonly CellStatus[] = ["failed", "inconclusive", "not-run"];

export const emptyCell = (reason: string): Cell<never> => ({
  status: "not-run",
  value: null,
  reason,
  drills: [],
});

/** `sample` returns one drill's figure, or says why it has none. */
function cellOf<Sample extends object, Value>(
  outcomes: readonly DrillOutcome[],
  sample: (status: DrillStatus) => Sample | Mark,
  combine: (samples: readonly Sample[]) => Value,
  doubts: readonly Mark[] = [],
): Cell<Value> {
  const marks = [...outcomes.map(markOf), ...doubts];
  const samples: Sample[] = [];
  for (const outcome of outcomes) {
    if (outcome.kind !== "finished") continue;
    const sampleOrMark = sample(outcome.result.status);
    if ("reason" in sampleOrMark) marks.push(sampleOrMark);
    else samples.push(sampleOrMark);
  }
  const worst = WORST_FIRST.flatMap((status) => marks.filter((mark) => mark.status === status))[0];
  return {
    status: worst?.status ?? "measured",
    value: samples.length === 0 ? null : combine(samples),
    reason: worst?.reason ?? null,
    drills: outcomes.flatMap((each) =>
      each.kind === "finished" ? each.result.metadata.id : (each.drill ?? []),
    ),
  };
}

const inconclusiveMark = (reason: string): Mark => ({ status: "inconclusive", reason });
const roundedMedian = (values: readonly number[]): number =>
  Math.round((median(values) ?? Number.NaN) * 100) / 100;

function medianAndWorst(samples: readonly { readonly ms: number }[]): MedianAndWorst {
  const values = samples.map(({ ms }) => ms);
  return { medianMs: roundedMedian(values), worstMs: Math.max(...values) };
}

/** Subtracts the time that the drill's simulated operator took to decide. */
export const withoutDecision = (ms: number, { askedAfterMs = 0 }: DrillStatus): number =>
  Math.max(0, Math.round(ms - askedAfterMs));

const outageCell = (
  outcomes: readonly DrillOutcome[],
  figure: "rtoMs" | "writeGapMs",
): Cell<MedianAndWorst> =>
  cellOf(
    outcomes,
    (status): { ms: number } | Mark => {
      const ms = runFigures(status)[figure];
      return ms === null
        ? inconclusiveMark("the outage had no measured end")
        : { ms: withoutDecision(ms, status) };
    },
    medianAndWorst,
  );

function rpoCell(outcomes: readonly DrillOutcome[]): ComparisonCells["rpo"] {
  const cell = cellOf(
    outcomes,
    (status): { ms: number; writes: number } | Mark => {
      const [ms, writes] = [rpoMsOf(status), lostWritesOf(status)];
      return ms === null || writes === null
        ? inconclusiveMark("the read-back was incomplete")
        : { ms, writes };
    },
    (samples) => {
      const writes = samples.map((each) => each.writes);
      return {
        ...medianAndWorst(samples),
        medianWrites: roundedMedian(writes),
        worstWrites: Math.max(...writes),
      };
    },
  );
  const hasDivergence = outcomes.some(
    (each) => each.kind === "finished" && each.result.status.divergence !== undefined,
  );
  return hasDivergence && cell.reason === null
    ? {
        ...cell,
        reason:
          "counted after the lost site had returned and replicated its last writes; a site that never returns loses its replication lag",
      }
    : cell;
}

const NO_BENCHMARK: Mark = {
  status: "not-run",
  reason: "the benchmark needs an engine that Outlast has a driver for",
};

const fromSteadyState =
  <Sample>(sample: (state: SteadyState) => Sample | Mark) =>
  ({ steadyState }: DrillStatus): Sample | Mark =>
    steadyState === undefined ? NO_BENCHMARK : sample(steadyState);

const failedWrites = ({ failed }: WriteBenchmarkPhase): Mark =>
  inconclusiveMark(`${formatPlural(failed, "write")} of the benchmark failed before the fault`);

/** A drill's own checks cover only the fault, and tolerate delays that would swamp a commit's latency. */
const BENCHMARK_DELAY_MAX_MS = 20;

const benchmarkDoubts = (outcomes: readonly DrillOutcome[]): Mark[] =>
  outcomes.flatMap((outcome) => {
    const delayMs =
      outcome.kind === "finished" ? (outcome.result.status.steadyState?.schedulingDelayMs ?? 0) : 0;
    return delayMs > BENCHMARK_DELAY_MAX_MS
      ? [
          inconclusiveMark(
            `the benchmark's timers were late by ${delayMs} ms (p99); repeat it on a less busy machine`,
          ),
        ]
      : [];
  });

/** Whether repeating the drill on a quieter machine could settle a cell. A failed drill is final. */
export function isInconclusive(outcome: DrillOutcome): boolean {
  const statuses = Object.values(measuredCells([outcome])).map(({ status }) => status);
  return statuses.includes("inconclusive") && !statuses.includes("failed");
}

/** `outcomes` has at least one element. */
export function measuredCells(outcomes: readonly DrillOutcome[]): Omit<ComparisonCells, "decision"> {
  return {
    rto: outageCell(outcomes, "rtoMs"),
    writeGap: outageCell(outcomes, "writeGapMs"),
    rpo: rpoCell(outcomes),
    addedLatency: cellOf(
      outcomes,
      fromSteadyState<{ p50: number; p99: number }>(({ latency, clientRoundTripMs }) =>
        latency.failed > 0 || latency.latencyMs === null
          ? failedWrites(latency)
          : {
              p50: latency.latencyMs.p50 - clientRoundTripMs,
              p99: latency.latencyMs.p99 - clientRoundTripMs,
            },
      ),
      (samples) => ({
        p50Ms: Math.max(0, roundedMedian(samples.map(({ p50 }) => p50))),
        p99Ms: Math.max(0, roundedMedian(samples.map(({ p99 }) => p99))),
      }),
      benchmarkDoubts(outcomes),
    ),
    throughput: cellOf(
      outcomes,
      fromSteadyState<{ rate: number; clients: number }>(({ throughput }) =>
        throughput.failed > 0
          ? failedWrites(throughput)
          : { rate: (1_000 * throughput.acknowledged) / throughput.durationMs, clients: throughput.clients },
      ),
      (samples) => ({
        writesPerSecond: Math.round(roundedMedian(samples.map(({ rate }) => rate))),
        clients: Math.max(...samples.map(({ clients }) => clients)),
      }),
      benchmarkDoubts(outcomes),
    ),
    wideArea: cellOf(
      outcomes,
      fromSteadyState<{ rate: number }>(({ wideArea }) =>
        wideArea === null
          ? { status: "not-run", reason: "the lab's link driver counts no bytes" }
          : { rate: (1_000 * wideArea.bytes) / wideArea.durationMs },
      ),
      (samples) => ({ bytesPerSecond: Math.round(roundedMedian(samples.map(({ rate }) => rate))) }),
    ),
  };
}
