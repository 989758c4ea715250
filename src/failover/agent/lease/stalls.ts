// Records the stalls that caused a failover or nearly did, and advises a longer tolerance. Pure.
//
// A stall is the time by which a renewal of the primary's lease succeeds late, whether the network, the store's disk or
// the agent was slow. Other sites begin a failover at `silence` = tolerance + renewal.
import type { LeaseTimings } from "../../../core/failover/epoch-records.ts";
import { stallGraceMs, TOLERANCE_MAX_MS } from "../../../core/failover/lease-timings.ts";
import { renewalPeriodMs } from "../../../core/failover/link-timings.ts";
import { type Problem, warning } from "../../../core/problem.ts";
import { formatDurationMs as show } from "../../../core/text/units.ts";

export interface StallRecord {
  readonly lastRenewal: {
    readonly epoch: number;
    readonly atMs: number;
    readonly epochSinceMs: number;
    /** How many renewals in a row came close to the ticket's lifetime. */
    readonly slowCount?: number;
  } | null;
  /** The newest stalls that came close to the tolerance. */
  readonly stalls: readonly { readonly atMs: number; readonly lengthMs: number }[];
  /** The end of the newest series of slow renewals. One alone is a stall; a series means a slow store. */
  readonly slowRenewal?: { readonly atMs: number; readonly lengthMs: number };
}

export const NO_STALLS: StallRecord = { lastRenewal: null, stalls: [] };

const CLOSE_SHARE = 0.7;
const REMEMBERED_MS = 24 * 3_600_000;
const STALLS_MAX = 100;
const SLOW_SERIES = 3;
/** Sites rejoin and are cloned after a promotion, which says nothing about normal operation. */
const SETTLING_MS = 60_000;

const toleranceOf = ({ silenceMs, renewalMs }: LeaseTimings): number => silenceMs - renewalMs;

/** The next renewal is sent as soon as a slow one has succeeded, so the interval between two is the duration of one. */
const slowRenewalMs = (timings: LeaseTimings): number =>
  Math.max(CLOSE_SHARE * timings.ticketMs, 2 * renewalPeriodMs(timings));

/** Records a successful renewal. */
export function recordRenewal(
  record: StallRecord,
  timings: LeaseTimings,
  epoch: number,
  atMs: number,
): StallRecord {
  const { lastRenewal, stalls } = record;
  if (lastRenewal?.epoch !== epoch) return { ...record, lastRenewal: { epoch, atMs, epochSinceMs: atMs } };
  const lengthMs = atMs - lastRenewal.atMs - timings.renewalMs;
  // An epoch outlives a longer stall only if no failover was possible, for example because the store had no quorum.
  const isClose =
    lengthMs >= CLOSE_SHARE * toleranceOf(timings) &&
    lengthMs <= toleranceOf(timings) + stallGraceMs(timings);
  const isSettled = lastRenewal.atMs - lastRenewal.epochSinceMs >= SETTLING_MS;
  const intervalMs = atMs - lastRenewal.atMs;
  const slowCount = isSettled && intervalMs >= slowRenewalMs(timings) ? (lastRenewal.slowCount ?? 0) + 1 : 0;
  return {
    ...record,
    ...(slowCount >= SLOW_SERIES && { slowRenewal: { atMs, lengthMs: intervalMs } }),
    lastRenewal: { ...lastRenewal, atMs, slowCount },
    stalls: isClose && isSettled ? [...stalls, { atMs, lengthMs }].slice(-STALLS_MAX) : stalls,
  };
}

/** A primary that learns this soon that it has been replaced was stalled. A later one was cut off. */
const NEEDLESS_FAILOVER_MS = 5_000;

/** Records that this site no longer holds the lease. This counts early in an epoch too, or repeated failovers would go unreported. */
export function recordLeaseEnd(record: StallRecord, timings: LeaseTimings, atMs: number): StallRecord {
  const { lastRenewal, stalls } = record;
  if (lastRenewal === null) return record;
  const lengthMs = atMs - lastRenewal.atMs - timings.renewalMs;
  const excessMs = lengthMs - toleranceOf(timings);
  const causedFailover = excessMs >= 0 && excessMs <= NEEDLESS_FAILOVER_MS;
  return {
    ...record,
    lastRenewal: null,
    stalls: causedFailover ? [...stalls, { atMs, lengthMs }].slice(-STALLS_MAX) : stalls,
  };
}

function slowStoreProblems(
  { slowRenewal }: StallRecord,
  { ticketMs }: LeaseTimings,
  nowMs: number,
): Problem[] {
  if (slowRenewal === undefined || nowMs - slowRenewal.atMs >= REMEMBERED_MS) return [];
  return [
    warning(
      "STALLS_NEAR_TOLERANCE",
      `as the primary, this site needed about ${show(Math.ceil(slowRenewal.lengthMs))} for several lease renewals in a row in the last 24 h, and one that takes more than ${show(ticketMs)} does not keep the fence open`,
      "find what delays the consensus store's disk, or raise spec.strategy.lease.ticket and spec.strategy.lease.fence",
    ),
  ];
}

export function stallProblems(record: StallRecord, timings: LeaseTimings, nowMs: number): Problem[] {
  const recent = record.stalls.filter(({ atMs }) => nowMs - atMs < REMEMBERED_MS);
  if (recent.length === 0) return slowStoreProblems(record, timings, nowMs);
  const longestMs = Math.ceil(Math.max(...recent.map(({ lengthMs }) => lengthMs)));
  const count =
    recent.length === 1 ? "once" : `${recent.length}${recent.length === STALLS_MAX ? " or more" : ""} times`;
  const suggestedMs = Math.ceil((2 * longestMs) / 1_000) * 1_000;
  return [
    warning(
      "STALLS_NEAR_TOLERANCE",
      `as the primary, this site renewed its lease late ${count} in the last 24 h, by up to ${show(longestMs)}, and a failover can begin after ${show(toleranceOf(timings))}`,
      suggestedMs > TOLERANCE_MAX_MS
        ? "find what delays the network or the consensus store's disk"
        : `set spec.strategy.tolerance to ${show(suggestedMs)} if the RTO objective allows it, or find what delays the network or the consensus store's disk`,
    ),
  ];
}
