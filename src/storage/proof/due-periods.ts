// Works out when each scheduled test was due and whether it ran, from the schedules and records of a location. Pure.
//
// A cron schedule is due at fixed times, and a run counts for the latest of them. An interval is due that long after the previous run
// ended, or after the previous due time if nothing ran.
import {
  countsFor,
  hasRun,
  type ProofRecord,
  type Proofs,
  type ProofSchedule,
  type ScheduleEntry,
  testKey,
} from "../../core/api/proof-record.ts";
import { deadlineMsOf, nextDueMs } from "./calendar.ts";

export interface DuePeriod {
  /** The schedule that applied. */
  readonly entry: ScheduleEntry;
  /** dueMs <= deadlineMs <= endMs, in milliseconds since 1970. */
  readonly dueMs: number;
  readonly deadlineMs: number;
  /** A later run does not count for this period. */
  readonly endMs: number;
  /** The attempts of this period, oldest first, including those that could not begin. */
  readonly records: readonly ProofRecord[];
  /**
   * Whether the test ran, not whether it passed. "pending": the deadline is still ahead. "overdue": it has passed, but a run would still
   * count. "cancelled": the schedule was changed or removed before the deadline.
   */
  readonly status: "on-time" | "late" | "pending" | "overdue" | "missed" | "cancelled";
}

export interface DueRange {
  /** fromMs <= dueMs < toMs. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly nowMs: number;
}

/** Limits the work for one schedule. A daily test has 365 periods in a year. */
export const PERIODS_MAX = 100_000;

/** One schedule, from the entry that introduced it until the entry that changed it. */
export interface ScheduleTerm {
  readonly entry: ScheduleEntry;
  readonly schedule: ProofSchedule;
  /** Infinity if it still applies. */
  readonly untilMs: number;
}

/** An entry that repeats the schedule, because only the configuration changed, does not begin a new term. */
export function scheduleTerms(entries: readonly ScheduleEntry[]): ScheduleTerm[] {
  return [...Map.groupBy(entries, testKey).values()].flatMap((ofTest) => {
    const changes = ofTest.filter(
      ({ schedule }, index) => JSON.stringify(schedule) !== JSON.stringify(ofTest[index - 1]?.schedule),
    );
    return changes.flatMap((entry, index) => {
      const next = changes[index + 1];
      const untilMs = next === undefined ? Number.POSITIVE_INFINITY : Date.parse(next.since);
      return entry.schedule === null ? [] : [{ entry, schedule: entry.schedule, untilMs }];
    });
  });
}

function statusOf(
  { deadlineMs, endMs, records }: Omit<DuePeriod, "status">,
  untilMs: number,
  nowMs: number,
): DuePeriod["status"] {
  const run = records.find(hasRun);
  if (run !== undefined) return Date.parse(run.start) <= deadlineMs ? "on-time" : "late";
  if (untilMs <= Math.min(deadlineMs, nowMs)) return "cancelled";
  if (nowMs < deadlineMs) return "pending";
  return nowMs < Math.min(endMs, untilMs) ? "overdue" : "missed";
}

/** Yields the periods that have begun by `nowMs`, oldest first. `ofTest` are the records of the term's test, oldest first. */
export function* periodsOfTerm(
  { entry, schedule, untilMs }: ScheduleTerm,
  ofTest: readonly ProofRecord[],
  nowMs: number,
): Generator<DuePeriod> {
  const records = ofTest.filter((record) => countsFor(schedule, record));
  const { timing } = schedule;
  const sinceMs = Date.parse(entry.since);
  const isInterval = timing.kind === "every";
  let dueMs = nextDueMs(timing, sinceMs);
  let next = records.findIndex(({ start }) => Date.parse(start) >= (isInterval ? sinceMs : dueMs));
  if (next < 0) next = records.length;
  for (;;) {
    const endMs = nextDueMs(timing, dueMs);
    const attempts: ProofRecord[] = [];
    let run: ProofRecord | undefined;
    for (let record = records[next]; record !== undefined && run === undefined; record = records[next]) {
      if (Date.parse(record.start) >= Math.min(endMs, untilMs, nowMs + 1)) break;
      attempts.push(record);
      next += 1;
      if (isInterval && hasRun(record)) run = record;
    }
    // An interval's run may be early. It was then due no later than it began.
    const periodDueMs = run === undefined ? dueMs : Math.min(dueMs, Date.parse(run.start));
    if (periodDueMs > nowMs || periodDueMs >= untilMs) return;
    const deadlineMs = deadlineMsOf(schedule, dueMs);
    const period = { entry, dueMs: periodDueMs, deadlineMs, endMs, records: attempts };
    yield { ...period, status: statusOf(period, untilMs, nowMs) };
    dueMs = run === undefined ? endMs : nextDueMs(timing, Date.parse(run.end ?? run.start));
  }
}

/** Every test that was due in the range, ordered by `dueMs`. `isTruncated`: a schedule had more than PERIODS_MAX, and the rest is missing. */
export function duePeriods(
  { schedules, records }: Pick<Proofs, "schedules" | "records">,
  { fromMs, toMs, nowMs }: DueRange,
): { readonly periods: readonly DuePeriod[]; readonly isTruncated: boolean } {
  const recordsByTest = Map.groupBy(records, testKey);
  const periods: DuePeriod[] = [];
  let isTruncated = false;
  for (const term of scheduleTerms(schedules)) {
    let count = 0;
    for (const period of periodsOfTerm(term, recordsByTest.get(testKey(term.entry)) ?? [], nowMs)) {
      if (period.dueMs >= toMs) break;
      count += 1;
      isTruncated ||= count > PERIODS_MAX;
      if (count > PERIODS_MAX) break;
      if (period.dueMs >= fromMs) periods.push(period);
    }
  }
  return { periods: periods.sort((a, b) => a.dueMs - b.dueMs), isTruncated };
}
