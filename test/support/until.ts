// Polls in a test until a condition holds.
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { errorMessage } from "../../src/platform/runtime/error-message.ts";
import { growingInterval, pollUntil } from "../../src/platform/runtime/poll.ts";

const INTERVAL_MIN_MS = 5;
const INTERVAL_MAX_MS = 100;

/**
 * Returns the first result of `probe` that is neither null nor false, and throws if there is none within `limitMs`. By
 * default the interval is a tenth of the time waited, so that short waits end promptly and long ones cost little CPU.
 * The type excludes undefined, because a failed `find` would otherwise end the wait.
 */
export async function until<T extends {}>(
  what: string,
  limitMs: number,
  probe: () => Promise<T | null | false> | T | null | false,
  everyMs?: number,
): Promise<T> {
  const isResult = (value: T | null | false): value is T => value !== null && value !== false;
  const value = await pollUntil(probe, isResult, {
    clock,
    intervalMs: everyMs ?? growingInterval(INTERVAL_MIN_MS, INTERVAL_MAX_MS),
    timeoutMs: limitMs,
  });
  if (!isResult(value)) throw new Error(`not within ${limitMs} ms: ${what}`);
  return value;
}

/** Repeats `attempt` until it neither throws nor returns null or false. A timeout reports the last error. */
export async function eventually<T>(
  what: string,
  limitMs: number,
  attempt: () => Promise<T | null | false>,
  everyMs?: number,
): Promise<T> {
  let lastError = "no attempt threw";
  const probe = () =>
    attempt().then(
      (value) => value !== null && value !== false && { value },
      (cause: unknown) => {
        lastError = String(cause);
        return null;
      },
    );
  const { value } = await until(what, limitMs, probe, everyMs).catch((cause: unknown) => {
    throw new Error(`${errorMessage(cause)}: ${lastError}`);
  });
  return value;
}
