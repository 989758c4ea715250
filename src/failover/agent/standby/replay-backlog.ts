// Measures how long a standby takes to replay the WAL that it has received. A promotion has to wait for about as long. Pure.
//
// Replay is timed in rounds: a round notes the received position, and ends when replay has reached it.
import { type ProgressRate, remainingMsAt } from "./progress-rate.ts";

export interface ReplayBacklog {
  readonly targetPosition: number;
  readonly sinceMs: number;
  /** How long the previous round took. */
  readonly lastRoundMs: number;
}

/** A standby that needs longer than this to replay what it has received is not a preferred synchronous standby. */
export const REPLAY_BACKLOG_MAX_MS = 5_000;

export function trackReplay(
  previous: ReplayBacklog | undefined,
  { flushed, replayed }: { readonly flushed: number; readonly replayed: number },
  nowMs: number,
): ReplayBacklog {
  // A received position that went back is on another timeline, or from after a restart.
  if (previous === undefined || replayed >= flushed || flushed < previous.targetPosition)
    return { targetPosition: flushed, sinceMs: nowMs, lastRoundMs: 0 };
  return replayed < previous.targetPosition
    ? previous
    : { targetPosition: flushed, sinceMs: nowMs, lastRoundMs: nowMs - previous.sinceMs };
}

export const replayBacklogMs = (backlog: ReplayBacklog | undefined, nowMs: number): number =>
  backlog === undefined ? 0 : Math.max(backlog.lastRoundMs, nowMs - backlog.sinceMs);

export interface ReplayEstimate {
  /** Bytes of WAL, or transactions for MariaDB. Null if unknown. */
  readonly backlog: number | null;
  /** Null if replay does not advance, or has not been timed yet. */
  readonly remainingMs: number | null;
}

/** A round this short means that the standby keeps up, and is never busy for long enough to measure its rate. */
const KEEPS_UP_MS = 1_000;

/** `roundMs` is the result of `replayBacklogMs`. */
export const estimateReplay = (
  backlog: number,
  roundMs: number,
  rate: ProgressRate | undefined,
): ReplayEstimate => ({
  backlog,
  remainingMs: roundMs < KEEPS_UP_MS ? Math.round(roundMs) : remainingMsAt(rate, backlog),
});
