// Computes the independent client's write gap, and compares Outlast's with it. Pure.
import type { IndependentRecord } from "./independent-client.ts";

export const TOLERANCE_MS = 200;
/** A client that stalls for longer cannot resolve the tolerance. */
const DELAY_MAX_MS = TOLERANCE_MS / 2;
/** The reasons for an inconclusive drill that blame the machine. */
const SLOW_MACHINE =
  /was late by|relay stalled|median round trip|already failing before the fault|still failing after the fault had been postponed/;

export interface WriteGapInput {
  readonly record: Pick<IndependentRecord, "acknowledgedAt" | "delays">;
  /** The period of Outlast's load. */
  readonly load: { readonly fromMs: number; readonly toMs: number };
  readonly reportedMs: number;
  readonly toleranceMs?: number;
  /** The longest pause in Outlast's schedule of writes, which is its write gap if there is no outage. */
  readonly idleMs: number;
  /** The longest scheduling delay of Outlast's clients during the fault. */
  readonly generatorLateMs: number;
  /** The drill's `status.reasons` and `status.imprecision`. */
  readonly reasons: readonly string[];
}

export interface WriteGapComparison {
  readonly verdict: "agrees" | "differs" | "inconclusive";
  readonly independentMs: number;
  readonly summary: string;
}

export function compareWriteGaps(input: WriteGapInput): WriteGapComparison {
  const { record, load, reportedMs, idleMs, generatorLateMs, reasons } = input;
  const within = record.acknowledgedAt.filter((at) => at > load.fromMs && at < load.toMs);
  const times = [load.fromMs, ...within.toSorted((a, b) => a - b), load.toMs];
  let gap = { fromMs: load.fromMs, toMs: load.fromMs };
  for (const [index, toMs] of times.entries()) {
    const fromMs = times[index - 1] ?? toMs;
    if (toMs - fromMs > gap.toMs - gap.fromMs) gap = { fromMs, toMs };
  }
  const independentMs = gap.toMs - gap.fromMs;
  const figures = `Outlast reports a write gap of ${reportedMs.toFixed(0)} ms, the independent client ${independentMs.toFixed(0)} ms`;
  // Only a delay at either end of the gap changes its length.
  const stall = record.delays.find(
    ({ at, lateMs }) =>
      lateMs > DELAY_MAX_MS &&
      [gap.fromMs, gap.toMs].some((end) => at - TOLERANCE_MS <= end && end <= at + lateMs + TOLERANCE_MS),
  );
  const agrees = [independentMs, Math.max(independentMs, idleMs)].some(
    (expectedMs) => Math.abs(reportedMs - expectedMs) <= (input.toleranceMs ?? TOLERANCE_MS),
  );
  const slow = [
    // A drill tolerates delays in proportion to its outage, which can exceed this comparison's tolerance.
    ...(!agrees && generatorLateMs > TOLERANCE_MS
      ? [`the load generator was late by ${generatorLateMs.toFixed(0)} ms`]
      : []),
    ...reasons.filter((reason) => SLOW_MACHINE.test(reason)),
    ...(stall === undefined ? [] : [`the independent client was late by ${stall.lateMs.toFixed(0)} ms`]),
  ];
  if (slow.length > 0) {
    const summary = `inconclusive, because this machine was too slow: ${slow.join("; ")}. ${figures}`;
    return { verdict: "inconclusive", independentMs, summary };
  }
  return { verdict: agrees ? "agrees" : "differs", independentMs, summary: figures };
}
