// A timer whose deadline can be moved while it is awaited, so that the waiter wakes only when the final deadline is
// reached.
import type { Clock } from "./clock.ts";

export interface Alarm {
  /** Sets the deadline, in ms on the clock. It may be in the past. */
  set(atMs: number): void;
  /** Resolves at the latest deadline set, or when the signal aborts. Never rejects. Supports one waiter at a time. */
  wait(signal: AbortSignal): Promise<void>;
}

/** The maximum timer delay in Node.js. */
const SLEEP_MAX_MS = 2 ** 31 - 1;

export function startAlarm(clock: Clock): Alarm {
  let atMs = Number.POSITIVE_INFINITY;
  let rescheduled: AbortController | null = null;
  const wake = () => rescheduled?.abort(null); // an explicit reason avoids building an error with a stack trace, several times a second
  return {
    set(deadlineMs) {
      if (deadlineMs === atMs) return;
      atMs = deadlineMs;
      wake();
    },
    async wait(signal) {
      signal.addEventListener("abort", wake, { once: true });
      while (!signal.aborted && clock.nowMs() < atMs) {
        rescheduled = new AbortController();
        await clock.sleep(Math.min(atMs - clock.nowMs(), SLEEP_MAX_MS), rescheduled.signal);
      }
      rescheduled = null;
      signal.removeEventListener("abort", wake);
    },
  };
}

/** Schedules a loop's next pass: by a deadline, or soon after a change. Continuous changes cannot postpone it. */
export interface PassScheduler {
  /** Marks the start of a pass. Later changes trigger the next one. */
  begin(latestMs: number): void;
  /** Schedules the next pass at most `ms` from now. */
  scheduleWithin(ms: number): void;
  wait(signal: AbortSignal): Promise<void>;
}

export function passScheduler(clock: Clock): PassScheduler {
  const alarm = startAlarm(clock);
  let dueMs = Number.NEGATIVE_INFINITY;
  const set = (atMs: number) => {
    dueMs = atMs;
    alarm.set(atMs);
  };
  return {
    begin: (latestMs) => set(clock.nowMs() + latestMs),
    scheduleWithin: (ms) => {
      if (clock.nowMs() + ms < dueMs) set(clock.nowMs() + ms);
    },
    wait: alarm.wait,
  };
}
