// The only module that reads the time. Measurements and waits use the monotonic clock; wall time is only for display.
import { AsyncLocalStorage } from "node:async_hooks";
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

/** A clock that also runs the timeouts of `abortAfter` and `withTimeout`. */
export interface TimerClock extends Clock {
  /** Calls `onDue` after `ms`. Returns a function that cancels the timer. */
  setTimer(ms: number, onDue: () => void): () => void;
  /** Like AbortSignal.timeout: the reason is a TimeoutError, and the timer does not keep the process alive. */
  abortAfter(ms: number): AbortSignal;
}

/** About 25 days. Node.js fires a longer timer at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;

export const systemClock: TimerClock = {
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
  setTimer(ms, onDue) {
    const timer = setTimeout(onDue, ms);
    return () => clearTimeout(timer);
  },
  abortAfter: (ms) => AbortSignal.timeout(ms),
};

const clockScope = new AsyncLocalStorage<TimerClock>();
const currentClock = (): TimerClock => clockScope.getStore() ?? systemClock;

/** Runs `action`, and all that it starts, with `clock` as the `scopedClock`. */
export const withClock = <T>(clock: TimerClock, action: () => T): T => clockScope.run(clock, action);

/** The clock of the enclosing `withClock`, or else the system's. */
export const scopedClock: TimerClock = {
  nowNs: () => currentClock().nowNs(),
  nowMs: () => currentClock().nowMs(),
  wall: () => currentClock().wall(),
  sleep: (ms, signal) => currentClock().sleep(ms, signal),
  setTimer: (ms, onDue) => currentClock().setTimer(ms, onDue),
  abortAfter: (ms) => currentClock().abortAfter(ms),
};

/** Returns a signal that aborts after `ms` on the scoped clock. */
export const abortAfter = (ms: number): AbortSignal => currentClock().abortAfter(ms);
