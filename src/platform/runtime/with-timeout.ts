// Runs an action with a timeout. Unlike with AbortSignal.timeout, the timer is cleared when the action ends, which
// avoids needless wake-ups after frequent calls.
import { scopedClock } from "./clock.ts";

/** `action` gets a signal that aborts after `ms`, or when `signal` does. Rejects only if `action` does. */
export async function withTimeout<T>(
  ms: number,
  signal: AbortSignal | null,
  action: (bounded: AbortSignal) => Promise<T>,
): Promise<T> {
  const timeout = new AbortController();
  const abort = () => timeout.abort();
  const cancelTimer = scopedClock.setTimer(ms, abort);
  if (signal?.aborted === true) abort();
  signal?.addEventListener("abort", abort, { once: true });
  try {
    return await action(timeout.signal);
  } finally {
    cancelTimer();
    signal?.removeEventListener("abort", abort);
  }
}
