// Polls until a condition holds, a timeout passes or a signal aborts.
import type { Clock } from "./clock.ts";

export interface PollOptions {
  readonly clock: Pick<Clock, "nowMs" | "sleep">;
  /** The pause between probes, or a function of the time waited so far that returns it. */
  readonly intervalMs: number | ((waitedMs: number) => number);
  /** If it is absent, only the signal ends the wait. It does not interrupt a running probe. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Returns the last result of `probe`, which does not satisfy `isDone` if the wait timed out or was aborted. The first
 * probe always runs, and no other starts after the signal has aborted. Rejects only if `probe` or `isDone` does.
 */
export async function pollUntil<T>(
  probe: () => T | Promise<T>,
  isDone: (result: T) => boolean,
  { clock, intervalMs, timeoutMs = Number.POSITIVE_INFINITY, signal }: PollOptions,
): Promise<T> {
  const startMs = clock.nowMs();
  for (;;) {
    const result = await probe();
    const waitedMs = clock.nowMs() - startMs;
    if (isDone(result) || waitedMs >= timeoutMs) return result;
    if (!signal?.aborted)
      await clock.sleep(typeof intervalMs === "number" ? intervalMs : intervalMs(waitedMs), signal);
    if (signal?.aborted) return result;
  }
}

/** Returns whether the condition came to hold. */
export const waitUntil = (holds: () => boolean | Promise<boolean>, options: PollOptions): Promise<boolean> =>
  pollUntil(holds, (hasHeld) => hasHeld, options);

/** An interval of a tenth of the time waited, so that short waits end promptly and long ones add little load. */
export const growingInterval =
  (minMs: number, maxMs: number) =>
  (waitedMs: number): number =>
    Math.min(Math.max(minMs, waitedMs / 10), maxMs);

/** Runs `work` with a signal that aborts once `isObsolete` holds, which is checked every `intervalMs`. */
export async function runUntilObsolete<T>(
  isObsolete: () => boolean,
  {
    clock,
    intervalMs,
    signal,
  }: { readonly clock: Pick<Clock, "sleep">; readonly intervalMs: number; readonly signal: AbortSignal },
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const stopController = new AbortController();
  const cancelSignal = AbortSignal.any([signal, stopController.signal]);
  const watching = (async () => {
    while (!cancelSignal.aborted && !isObsolete()) await clock.sleep(intervalMs, cancelSignal);
    stopController.abort();
  })();
  try {
    return await work(cancelSignal);
  } finally {
    stopController.abort();
    await watching;
  }
}
