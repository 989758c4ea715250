// The only module that reads the time. Measurements and waits use the monotonic clock; wall time is only for display.
import { uptime } from "node:os";

export interface Clock {
  /** CLOCK_MONOTONIC, nanoseconds: the same clock for all processes of a machine. */
  nowNs(): bigint;
  /** CLOCK_MONOTONIC, milliseconds with fraction. */
  nowMs(): number;
  /** Grows by the time for which the machine is suspended, which CLOCK_MONOTONIC omits. Accurate to a second. */
  suspendedMs?(): number;
  /** RFC 3339, UTC. */
  wall(): string;
  /** Resolves after `ms`, or when the signal aborts. Never rejects, so check the signal. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
}

/** About 25 days. Node.js fires a longer timer at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;

export const systemClock: Clock = {
  nowNs: () => process.hrtime.bigint(),
  nowMs: () => Number(process.hrtime.bigint()) / 1e6,
  suspendedMs: () => uptime() * 1_000 - systemClock.nowMs(),
  wall: () => new Date().toISOString(),
  sleep: (ms, signal) =>
    new Promise((resolve) => {
      if (signal?.aborted) return resolve();
      const finish = () => {
        clearTimeout(timer);
        signal?.removeEventListener("abort", finish);
        resolve();
      };
      let timer: NodeJS.Timeout;
      const wait = (leftMs: number): void => {
        timer =
          leftMs > TIMER_MAX_MS
            ? setTimeout(wait, TIMER_MAX_MS, leftMs - TIMER_MAX_MS)
            : setTimeout(finish, leftMs);
      };
      // Node.js would truncate a fraction and fire early, and print a warning for a negative delay.
      wait(Math.max(0, Math.ceil(ms)));
      signal?.addEventListener("abort", finish, { once: true });
    }),
};
