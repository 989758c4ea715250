// Measures how fast a clone, a replay or a catch-up advances, to estimate when it will end. Pure.
import type { ReplicationView } from "../../../engines/contracts/engine.ts";

export interface ProgressRate {
  /** The start of the current window. */
  readonly position: number;
  readonly atMs: number;
  /** Units per ms, or null if no window has been measured. */
  readonly perMs: number | null;
  /** The latest windows since the work began, oldest first. `perMs` is their mean, or an earlier one while there is none. */
  readonly windows: readonly { readonly units: number; readonly lengthMs: number }[];
  /** The last window had work, and made no progress. That is an obstacle, so it does not lower the rate. */
  readonly isStalled?: true;
}

const WINDOW_MS = 1_000;
/**
 * The rate is extrapolated over minutes, and checkpoints, caches and other processes make single windows differ widely. The
 * newest ones therefore weigh no more than the others.
 */
const WINDOWS_MAX = 30;

/** `isBusy` means that there was work all the time since the previous sample. Idle time says nothing about the rate. */
export function trackRate(
  previous: ProgressRate | undefined,
  { position, isBusy }: { readonly position: number; readonly isBusy: boolean },
  nowMs: number,
): ProgressRate {
  const { perMs = null } = previous ?? {};
  if (previous === undefined || !isBusy) return { position, atMs: nowMs, perMs, windows: [] };
  // The next window begins when the stall ends, or it would measure part of the stall.
  if (previous.isStalled === true && position <= previous.position)
    return { ...previous, position, atMs: nowMs };
  if (nowMs - previous.atMs < WINDOW_MS) return previous;
  // The stall began at some point in the previous window, so that one is discarded too.
  if (position <= previous.position)
    return { position, atMs: nowMs, perMs, windows: previous.windows.slice(0, -1), isStalled: true };
  const newest = { units: position - previous.position, lengthMs: nowMs - previous.atMs };
  const windows = [...previous.windows, newest].slice(-WINDOWS_MAX);
  const total = (field: keyof typeof newest) => windows.reduce((sum, each) => sum + each[field], 0);
  return { position, atMs: nowMs, perMs: total("units") / total("lengthMs"), windows };
}

/** Returns null if the rate is unknown, or if the work does not advance. */
export const remainingMsAt = (rate: ProgressRate | undefined, remaining: number): number | null =>
  remaining <= 0
    ? 0
    : rate?.perMs == null || rate.isStalled === true
      ? null
      : Math.round(remaining / rate.perMs);

/** For each standby that is catching up, how fast it gains on the primary, which goes on writing. */
export const trackCatchUps = (
  previous: ReadonlyMap<string, ProgressRate>,
  replication: Pick<ReplicationView, "flushed" | "standbys"> | undefined,
  nowMs: number,
): ReadonlyMap<string, ProgressRate> =>
  new Map(
    replication?.standbys
      .filter(({ state, flushed }) => state === "catchup" && flushed > 0)
      .map(({ name, flushed }) => [
        name,
        trackRate(previous.get(name), { position: flushed - replication.flushed, isBusy: true }, nowMs),
      ]),
  );
