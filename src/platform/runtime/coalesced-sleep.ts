// Coalesces timers that need not be punctual. The cost of an idle process is dominated by its wake-ups: a bare timer
// takes 0.17 ms of CPU time on a virtual machine (bench/agent-at-rest).
import type { Clock } from "./clock.ts";

const TICK_MS = 100;

interface WakeUp {
  /** Each sleeper's function that ends its sleep. */
  readonly sleepers: Set<() => void>;
  readonly unneeded: AbortController;
}

/** Times count from the process's first `coalescedSleep`, so that the processes of one machine do not wake together. */
interface WakeUpSchedule {
  readonly fromMs: number;
  readonly wakeUps: Map<number, WakeUp>;
}

const schedulesByClock = new WeakMap<Clock, WakeUpSchedule>();

/**
 * Resolves at the next multiple of `ms` that is at least `ms / 2` away. Loops with the same interval thus wake
 * together, and share wake-ups with shorter ones. Resolves immediately if the signal aborts, and never rejects.
 */
export async function coalescedSleep(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return;
  const nowMs = clock.nowMs();
  const schedule = schedulesByClock.get(clock) ?? { fromMs: nowMs, wakeUps: new Map() };
  schedulesByClock.set(clock, schedule);
  const since = nowMs - schedule.fromMs;
  const step = Math.max(1, Math.round(ms / TICK_MS));
  const at = Math.max(Math.ceil((since + ms / 2) / TICK_MS / step), 1) * step;
  const wakeUp =
    schedule.wakeUps.get(at) ??
    scheduleWakeUp(clock, at * TICK_MS - since, () => schedule.wakeUps.delete(at));
  schedule.wakeUps.set(at, wakeUp);
  const sleepers = sleepersOf(signal);
  await new Promise<void>((resolve) => {
    const wake = () => {
      sleepers.delete(wake);
      wakeUp.sleepers.delete(wake);
      if (signal.aborted && wakeUp.sleepers.size === 0) {
        schedule.wakeUps.delete(at);
        wakeUp.unneeded.abort();
      }
      resolve();
    };
    sleepers.add(wake);
    wakeUp.sleepers.add(wake);
  });
}

function scheduleWakeUp(clock: Clock, ms: number, onReached: () => void): WakeUp {
  const wakeUp: WakeUp = { sleepers: new Set(), unneeded: new AbortController() };
  void clock.sleep(ms, wakeUp.unneeded.signal).then(() => {
    if (wakeUp.unneeded.signal.aborted) return;
    onReached();
    for (const wake of wakeUp.sleepers) wake();
  });
  return wakeUp;
}

const sleepersBySignal = new WeakMap<AbortSignal, Set<() => void>>();

/** A signal gets one listener for good, because adding or removing one searches all others, and an agent has dozens. */
function sleepersOf(signal: AbortSignal): Set<() => void> {
  const known = sleepersBySignal.get(signal);
  if (known !== undefined) return known;
  const sleepers = new Set<() => void>();
  sleepersBySignal.set(signal, sleepers);
  signal.addEventListener("abort", () => sleepers.forEach((wake) => wake()), { once: true });
  return sleepers;
}
