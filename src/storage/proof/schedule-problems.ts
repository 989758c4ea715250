// Decides whether tests that were due, or have begun, have left their records in time. Pure.
//
//   due ──── twice the last run's duration + 1 h ────► unknown ──── the rest of the grace period ────► overdue
//
// A host that fails a test may be unable to store the record, so an older pass does not stand for the whole grace period.
import {
  countsFor,
  describeTest,
  hasRun,
  type ProofRecord,
  type Proofs,
  type TestIdentity,
  testKey,
} from "../../core/api/proof-record.ts";
import { failing, type Problem, unverified } from "../../core/problem.ts";
import { canonicalJson } from "../../core/text/canonical-json.ts";
import { deadlineMsOf, nextDueMs } from "./calendar.ts";
import { type ScheduleTerm, scheduleTerms } from "./due-periods.ts";
import { RETEST, retestKey } from "./retests.ts";
import { activeSchedules } from "./schedules.ts";
import type { AssessedSubject } from "./subject.ts";

/** A CI service can start a scheduled job this much later. */
const START_DELAY_MS = 3_600_000;
/** A run can take this much longer than usual, as when it must download a server first. */
const SLOW_RUN_MS = 600_000;
const FIND_RECORD =
  "on the host or in the pod that runs it, read its log and run 'outlast status': it may hang, or have failed without storing its record";

function lastPassTookMs(attempts: readonly ProofRecord[]): number {
  const pass = attempts.findLast(({ result }) => result.outcome === "passed");
  return pass === undefined ? 0 : Date.parse(pass.end ?? pass.start) - Date.parse(pass.start);
}

const attemptsFor = ({ schedule }: ScheduleTerm, attempts: readonly ProofRecord[]): ProofRecord[] =>
  attempts.filter((record) => countsFor(schedule, record));

/** The first due time after the latest run. */
export function outstandingSinceMs(term: ScheduleTerm, attempts: readonly ProofRecord[]): number {
  const { timing } = term.schedule;
  const { since } = term.entry;
  const run = attemptsFor(term, attempts).findLast(hasRun);
  const ranAt = timing.kind === "every" ? (run?.end ?? run?.start) : run?.start;
  return nextDueMs(timing, Math.max(Date.parse(since), Date.parse(ranAt ?? since)));
}

/** A change of schedule does not clear it. */
function overdueSinceMs(
  terms: readonly ScheduleTerm[],
  attempts: readonly ProofRecord[],
  nowMs: number,
): number | null {
  for (const term of terms) {
    const dueMs = outstandingSinceMs(term, attempts);
    const deadlineMs = deadlineMsOf(term.schedule, dueMs);
    if (deadlineMs <= nowMs && deadlineMs < term.untilMs) return dueMs;
  }
  return null;
}

function silentSinceMs(term: ScheduleTerm, ofTest: readonly ProofRecord[], nowMs: number): number | null {
  const attempts = attemptsFor(term, ofTest);
  const dueMs = outstandingSinceMs(term, attempts);
  if (attempts.some(({ start }) => Date.parse(start) >= dueMs)) return null;
  const tookMs = lastPassTookMs(attempts);
  return dueMs < term.untilMs && dueMs + 2 * tookMs + START_DELAY_MS <= nowMs ? dueMs : null;
}

/** `terms` are those of one test whose schedule still applies. */
function lateness(
  terms: readonly ScheduleTerm[],
  ofTest: readonly ProofRecord[],
  nowMs: number,
): Problem | null {
  const current = terms.at(-1);
  if (current === undefined) return null;
  const remedy = RETEST[current.entry.type] + (current.schedule.needsUserData ? " and --from-backup" : "");
  const dueAt = (ms: number) => `it was due at ${new Date(ms).toISOString()}`;
  const overdueMs = overdueSinceMs(terms, ofTest, nowMs);
  if (overdueMs !== null)
    return failing("PROOF_OVERDUE", `${dueAt(overdueMs)}, and has not run since`, remedy);
  const attempts = attemptsFor(current, ofTest);
  if (attempts.length === 0) return unverified("PROOF_MISSING", "it is scheduled, but has never run", remedy);
  const silentMs = terms.map((term) => silentSinceMs(term, ofTest, nowMs)).find((ms) => ms !== null) ?? null;
  return silentMs === null
    ? null
    : unverified("PROOF_MISSING", `${dueAt(silentMs)}, and should have left a record by now`, FIND_RECORD);
}

/**
 * Reports each test that has begun since its last result, and is taking too long. `records` are ordered by their start. The result of
 * an edited copy of the file does not count for a run with the current `configuration`.
 */
export const missingResultProblems = (
  records: readonly ProofRecord[],
  nowMs: number,
  configuration?: string,
): Problem[] =>
  [...Map.groupBy(records, retestKey).values()].flatMap((attempts) => {
    const isCurrent = ({ versions }: ProofRecord) => versions.configuration === configuration;
    const isResult = ({ result }: ProofRecord) => ["passed", "failed"].includes(result.outcome);
    const lastResult = attempts.findLastIndex(isResult);
    const lastCurrentResult = attempts.findLastIndex((each) => isResult(each) && isCurrent(each));
    const pending = attempts.find(
      (each, index) =>
        each.placeholder === "pending" && index > (isCurrent(each) ? lastCurrentResult : lastResult),
    );
    if (
      pending === undefined ||
      nowMs < Date.parse(pending.start) + 2 * lastPassTookMs(attempts) + SLOW_RUN_MS
    )
      return [];
    const cause = `it began at ${pending.start}, and has not stored a result`;
    const remedy = `${FIND_RECORD}; if it was killed, ${RETEST[pending.type]}`;
    return { ...unverified("PROOF_MISSING", cause, remedy), where: describeTest(pending) };
  });

export function scheduleProblems(
  subject: AssessedSubject,
  { schedules, records }: Proofs,
  nowMs: number,
): Problem[] {
  const active = activeSchedules(schedules);
  const terms = Map.groupBy(scheduleTerms(schedules), ({ entry }) => testKey(entry));
  const about = (test: TestIdentity, problem: Problem) => ({ ...problem, where: describeTest(test) });
  const unstored = subject.scheduled.filter(
    (test) =>
      canonicalJson(active.find((entry) => testKey(entry) === testKey(test))?.schedule) !==
      canonicalJson(test.schedule),
  );
  return [
    ...unstored.map((test) =>
      about(
        test,
        unverified(
          "SCHEDULE_NOT_INSTALLED",
          "its schedule is not stored with the records, so it may never run",
          test.type === "restore-test"
            ? `restart 'outlast backup run' with this plan or, on Kubernetes, run 'kubectl outlast restart ${subject.name}'`
            : "run 'outlast install --schedule -f FILE' on the host that runs it",
        ),
      ),
    ),
    ...active.flatMap((entry) => {
      const attempts = records.filter((record) => testKey(record) === testKey(entry));
      const problem = lateness(terms.get(testKey(entry)) ?? [], attempts, nowMs);
      return problem === null ? [] : about(entry, problem);
    }),
  ];
}
