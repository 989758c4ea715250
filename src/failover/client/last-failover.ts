// Finds the actual data loss of the failover that began the current epoch, and the losses that await a review, for `outlast status` and the operator.
import { isFailing, type LocatedProblem, unverified } from "../../core/problem.ts";
import type { AgentHistoryEntry } from "../../core/api/agent-workflows.ts";
import { actualLossLabel } from "../../core/api/history-labels.ts";
import { OutlastError } from "../../core/outcome.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { unreviewedLosses } from "../state-machine/workflows/loss-review.ts";
import { isHandover } from "../state-machine/workflows/steps.ts";
import type { WorkloadStatus } from "../status/workload-status.ts";
import { fetchFailoverHistory } from "./history.ts";
import type { SiteQueryOptions } from "./query-sites.ts";

export interface LastFailover {
  readonly epoch: number;
  /** Null if unknown. */
  readonly lostWrites: number | null;
  readonly message: string;
}

/** The agent reads the whole history from the store, so `--watch` does not ask at every poll. */
const REREAD_MS = 10_000;
const RETRY_MS = 500;

const notChecked = (epoch: number, because: string): LastFailover => ({
  epoch,
  lostWrites: null,
  message: `not checked: ${because}`,
});

/** Null for a switchover that is still running or has lost nothing. A failover may have completed any other. Pure. */
export function lastFailoverOf(items: readonly AgentHistoryEntry[], epoch: number): LastFailover | null {
  const entry = items.findLast((each) => each.epoch === epoch);
  if (entry === undefined) return notChecked(epoch, "the history does not have this epoch yet");
  const lostWrites = entry.reallyLost?.transactions ?? null;
  const isPlanned = isHandover(entry.kind);
  if (isPlanned && (lostWrites === 0 || (entry.outcome === "running" && entry.predictedLoss?.ms === 0)))
    return null;
  return { epoch, lostWrites, message: actualLossLabel(entry) ?? "unknown" };
}

export interface PastFailovers {
  readonly lastFailover: LastFailover | null;
  readonly problems: readonly LocatedProblem[];
}

const NO_FAILOVERS: PastFailovers = { lastFailover: null, problems: [] };

export async function readPastFailovers(
  plan: Plan,
  { phase, primary, epoch }: WorkloadStatus,
  signal: AbortSignal,
): Promise<PastFailovers> {
  if (phase !== "serving" || primary === null || epoch === null || epoch <= 1) return NO_FAILOVERS;
  try {
    const history = await fetchFailoverHistory(plan, primary, signal);
    if (history === null) return NO_FAILOVERS;
    const { items } = history;
    const problems = unreviewedLosses(items).map((loss) => ({ ...loss, where: primary }));
    return { lastFailover: lastFailoverOf(items, epoch), problems };
  } catch (error) {
    if (!(error instanceof OutlastError)) throw error;
    const what = `the history cannot be read: ${error.failure.what}`;
    return {
      lastFailover: notChecked(epoch, what),
      problems: [{ ...unverified("CHECK_FAILED", what, error.failure.next), where: primary }],
    };
  }
}

/** Caches the result of `readPastFailovers`. */
export function pastFailoversReader(
  plan: Plan,
  { clock, signal }: Pick<SiteQueryOptions, "clock" | "signal">,
): (status: WorkloadStatus) => Promise<PastFailovers> {
  let last: {
    readonly epoch: number | null;
    readonly untilMs: number;
    readonly result: PastFailovers;
  } | null = null;

  return async (status) => {
    const { phase, primary, epoch } = status;
    if (phase !== "serving" || primary === null) return NO_FAILOVERS;
    if (last?.epoch === epoch && clock.nowMs() < last.untilMs) return last.result;
    const result = await readPastFailovers(plan, status, signal);
    const isRead = result.problems.every(isFailing);
    last = { epoch, untilMs: clock.nowMs() + (isRead ? REREAD_MS : RETRY_MS), result };
    return result;
  };
}
