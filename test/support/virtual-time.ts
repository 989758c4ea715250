// A scheduler on virtual time. Whenever no promise can make progress, time jumps to the next timer. Timers that are due
// together fire in the order in which they were set, so a program without real I/O runs the same way every time.
import type { TimerClock } from "../../src/platform/runtime/clock.ts";

export interface VirtualTime {
  nowMs(): number;
  /** Returns a function that cancels the timer. */
  after(ms: number, onDue: () => void): () => void;
  /** A cheaper `after`, for callbacks that settle no promise. */
  afterQuietly(ms: number, onDue: () => void): () => void;
  /** Drops all timers, and ignores later ones. */
  stop(): void;
}

interface Timer {
  readonly atMs: number;
  readonly order: number;
  readonly isQuiet: boolean;
  onDue: (() => void) | null;
}

/** Node.js runs the pending promises between two immediates, and polls for I/O only after a whole batch. */
const STEPS_PER_BATCH = 64;
/** Lets real timers fire even if only quiet timers are left. */
const QUIET_TIMERS_PER_STEP = 1_000;

const isBefore = (a: Timer, b: Timer): boolean => a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);

function pushTimer(heap: Timer[], timer: Timer): void {
  let index = heap.length;
  while (index > 0) {
    const parent = heap[(index - 1) >> 1];
    if (parent === undefined || !isBefore(timer, parent)) break;
    heap[index] = parent;
    index = (index - 1) >> 1;
  }
  heap[index] = timer;
}

function popTimer(heap: Timer[]): Timer | undefined {
  const first = heap[0];
  const last = heap.pop();
  if (last === undefined || heap.length === 0) return first;
  let index = 0;
  for (;;) {
    const left = heap[2 * index + 1];
    const right = heap[2 * index + 2];
    const child = left !== undefined && right !== undefined && isBefore(right, left) ? right : left;
    if (child === undefined || !isBefore(child, last)) break;
    heap[index] = child;
    index = 2 * index + (child === left ? 1 : 2);
  }
  heap[index] = last;
  return first;
}

export function startVirtualTime(startMs = 0): VirtualTime {
  const heap: Timer[] = [];
  let [nowMs, order, pendingSteps, isStopped] = [startMs, 0, 0, false];

  function step(): void {
    for (let count = 0; count < QUIET_TIMERS_PER_STEP; count += 1) {
      const timer = popTimer(heap);
      if (timer === undefined) break;
      if (timer.onDue === null) continue;
      nowMs = timer.atMs;
      timer.onDue();
      if (!timer.isQuiet) break;
    }
    pendingSteps -= 1;
    keepRunning();
  }

  function keepRunning(): void {
    if (pendingSteps > 0 || heap.length === 0) return;
    for (; pendingSteps < STEPS_PER_BATCH; pendingSteps += 1) setImmediate(step);
  }

  const schedule = (isQuiet: boolean) => (ms: number, onDue: () => void) => {
    order += 1;
    const timer: Timer = { atMs: nowMs + Math.max(0, ms), order, isQuiet, onDue };
    if (!isStopped) pushTimer(heap, timer);
    keepRunning();
    return () => {
      timer.onDue = null;
    };
  };

  return {
    nowMs: () => nowMs,
    after: schedule(false),
    afterQuietly: schedule(true),
    stop() {
      isStopped = true;
      heap.length = 0;
    },
  };
}

const TIMED_OUT = new DOMException("The operation was aborted due to timeout", "TimeoutError");

/** Derives a clock from a source of time and timers. Its wall time is `wallStartMs` when `nowMs` is 0. */
export function clockOn({ nowMs, after }: Pick<VirtualTime, "nowMs" | "after">, wallStartMs = 0): TimerClock {
  return {
    nowMs,
    nowNs: () => BigInt(Math.round(nowMs() * 1e6)),
    wall: () => new Date(wallStartMs + nowMs()).toISOString(),
    setTimer: after,
    abortAfter(ms) {
      const controller = new AbortController();
      after(ms, () => controller.abort(TIMED_OUT));
      return controller.signal;
    },
    sleep: (ms, signal) =>
      new Promise((resolve) => {
        if (signal?.aborted === true) return resolve();
        const finish = () => {
          cancel();
          signal?.removeEventListener("abort", finish);
          resolve();
        };
        const cancel = after(Math.ceil(ms), finish);
        signal?.addEventListener("abort", finish);
      }),
  };
}

/** A clock for a test that does no real I/O while it sleeps. */
export const virtualClock = (startMs = 0): TimerClock => clockOn(startVirtualTime(startMs));
