// Evaluates cron(8) schedules in their own time zone, so that "0 3 * * *" stays at 03:00 local time across daylight
// saving changes.
import { Cron } from "croner";
import type { BackupSchedule } from "../../core/backup.ts";
import { errorMessage } from "./error-message.ts";

/** Returns why the expression is invalid or never fires, or null. */
export function cronProblem(pattern: string, timeZone: string): string | null {
  try {
    return new Cron(pattern, { timezone: timeZone, paused: true }).nextRun() === null
      ? "the expression never matches a date"
      : null;
  } catch (cause) {
    return errorMessage(cause);
  }
}

export function isTimeZone(timeZone: string): boolean {
  try {
    new Intl.DateTimeFormat("en", { timeZone });
    return true;
  } catch (cause) {
    if (cause instanceof RangeError) return false;
    throw cause;
  }
}

/** Each answer takes croner a fifth of a millisecond, and a report asks the same questions for every test that has the schedule. */
const nextRunsMs = new Map<string, number>();
const REMEMBERED_MAX = 10_000;

/** The next time that the schedule is due after `fromMs`. */
export function nextCronRunMs(schedule: BackupSchedule, fromMs: number): number {
  if (schedule.kind === "every") return fromMs + schedule.ms;
  const { pattern, timeZone } = schedule;
  const key = `${fromMs} ${timeZone} ${pattern}`;
  const nextMs =
    nextRunsMs.get(key) ??
    new Cron(pattern, { timezone: timeZone, paused: true }).nextRun(new Date(fromMs))?.getTime() ??
    Number.POSITIVE_INFINITY;
  if (nextRunsMs.size >= REMEMBERED_MAX) nextRunsMs.clear();
  nextRunsMs.set(key, nextMs);
  return nextMs;
}

/**
 * A fixed start, so that validating a plan gives the same result on any day. It is a Friday, so a weekend is included.
 */
const FROM = new Date("2027-01-01T00:00:00Z");
const RUNS = 400;

/** The longest interval between consecutive runs, ignoring daylight saving changes. */
export function longestCronIntervalMs(schedule: BackupSchedule): number {
  if (schedule.kind === "every") return schedule.ms;
  const runs = new Cron(schedule.pattern, { timezone: "UTC", paused: true }).nextRuns(RUNS, FROM);
  const times = runs.map((run) => run.getTime());
  return times.slice(1).reduce((longest, time, at) => Math.max(longest, time - (times[at] ?? time)), 0);
}
