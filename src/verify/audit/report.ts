// Builds the audit report of a period from proof records and schedules, as it is stored in JSON (docs/how-to/schedule.md#report-for-an-audit). It states
// what happened and passes no verdict. Pure.
import {
  type DamagedRecord,
  describeTest,
  hasRun,
  isDatedInFuture,
  isTest,
  isUntested,
  latestTimeOf,
  type ProofRecord,
  type Proofs,
  type ProofSchedule,
  type TestIdentity,
  testKey,
} from "../../core/api/proof-record.ts";
import { API_VERSION } from "../../core/results/drill-result.ts";
import { maskPasswords } from "../../core/text/mask-passwords.ts";
import {
  type DuePeriod,
  duePeriods,
  type ScheduleTerm,
  scheduleTerms,
} from "../../storage/proof/due-periods.ts";
import { fileOf } from "../../storage/proof/encoding.ts";
import { findSetbacks, isEasierDrill } from "../../storage/proof/retests.ts";
import type { KnownProofs } from "../../storage/proof/unsent.ts";
import { type WatchedAvailability, watchedAvailability } from "./availability.ts";
import type { ReportPeriod } from "./period.ts";

/** "NAME/ID.json": a record's file in the location, and its key in `AuditReport.records`. */
export type RecordFile = string;

export interface DueTest {
  readonly due: string;
  readonly deadline: string;
  /** Whether it ran, not whether it passed. */
  readonly status: DuePeriod["status"];
  /** Its attempts, which may be later than the report's period. */
  readonly records: readonly RecordFile[];
}

export interface AuditedTest extends TestIdentity {
  /** Covers the period up to now without a gap. `schedule` is null while the test had none. */
  readonly schedules: readonly {
    readonly from: string;
    readonly until: string;
    readonly schedule: ProofSchedule | null;
  }[];
  /** Includes a test that was due earlier and still outstanding when the period began. */
  readonly due: readonly DueTest[];
  /** Attempts in the period that are not in `due`. */
  readonly otherRecords: readonly RecordFile[];
}

export interface AuditedFailure {
  readonly record: RecordFile;
  readonly passedRetest: RecordFile | null;
  /** The later runs up to and including the one that passed. */
  readonly retests: number;
  /** The retest passed with other settings, which may include its checks and objectives. */
  readonly isConfigurationChanged: boolean;
  /** The retest is not comparable, and counts only because of `--clear-failures`. */
  readonly isClearedByOperator: boolean;
}

export interface RunCounts {
  readonly passed: number;
  readonly failed: number;
  readonly inconclusive: number;
  /** Measurements without objectives. */
  readonly measured: number;
  /** Rehearsals whose host could not test the backup. */
  readonly untested: number;
  /** Other attempts that could not begin or were interrupted. */
  readonly unfinished: number;
}

export interface AuditReport {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: "AuditReport";
  readonly metadata: Pick<ReportPeriod, "from" | "to"> & ReportOrigin;
  readonly summary: {
    /** False if a file is damaged or a schedule was cut short. Every count may then be too low. */
    readonly isComplete: boolean;
    readonly isTruncated: boolean;
    readonly hasEnded: boolean;
    readonly due: Readonly<Record<DueTest["status"], number>>;
    /** The attempts that began in the period. */
    readonly runs: Readonly<Record<ProofRecord["scope"]["data"], RunCounts>>;
  };
  readonly tests: readonly AuditedTest[];
  /** Every listed attempt that did not pass, and earlier ones that no retest had passed when the period began. */
  readonly failures: readonly AuditedFailure[];
  /** Real failovers and switchovers, and the outages that watchers have measured. */
  readonly incidents: readonly RecordFile[];
  readonly watches: readonly WatchedAvailability[];
  /** Those of the whole location, because the date of a damaged file is unknown. */
  readonly damaged: readonly DamagedRecord[];
  readonly records: Readonly<Record<RecordFile, ProofRecord>>;
}

export interface ReportOrigin {
  /** RFC 3339. Statuses and retests are as of this time. */
  readonly generated: string;
  readonly outlastVersion: string;
  readonly location: string;
  /** The only plan or rehearsal that was read, or null for all. */
  readonly name: string | null;
}

const timeOf = (ms: number): string => new Date(ms).toISOString();
const startMs = ({ start }: ProofRecord): number => Date.parse(start);

function schedulesBetween(terms: readonly ScheduleTerm[], fromMs: number, toMs: number) {
  const spans: AuditedTest["schedules"][number][] = [];
  let coveredMs = fromMs;
  const cover = (untilMs: number, schedule: ProofSchedule | null) => {
    const endMs = Math.min(untilMs, toMs);
    if (endMs <= coveredMs) return;
    spans.push({ from: timeOf(coveredMs), until: timeOf(endMs), schedule });
    coveredMs = endMs;
  };
  for (const { entry, schedule, untilMs } of terms) {
    cover(Date.parse(entry.since), null);
    cover(untilMs, schedule);
  }
  cover(toMs, null);
  return spans;
}

function periodsDue(
  proofs: Proofs,
  terms: readonly ScheduleTerm[],
  { fromMs, toMs }: ReportPeriod,
  nowMs: number,
) {
  const { periods, isTruncated } = duePeriods(proofs, { fromMs: Number.NEGATIVE_INFINITY, toMs, nowMs });
  const untilMs = new Map(terms.map((term) => [term.entry, term.untilMs]));
  const wasOutstanding = ({ entry, endMs, records }: DuePeriod) =>
    Math.min(endMs, untilMs.get(entry) ?? endMs) > fromMs &&
    !records.some((record) => hasRun(record) && startMs(record) < fromMs);
  return { periods: periods.filter((each) => each.dueMs >= fromMs || wasOutstanding(each)), isTruncated };
}

function auditTests(
  expected: readonly TestIdentity[],
  terms: readonly ScheduleTerm[],
  periods: readonly DuePeriod[],
  attempts: readonly ProofRecord[],
  { fromMs, toMs }: Pick<ReportPeriod, "fromMs" | "toMs">,
): AuditedTest[] {
  const termsByTest = Map.groupBy(terms, ({ entry }) => testKey(entry));
  const periodsByTest = Map.groupBy(periods, ({ entry }) => testKey(entry));
  const attemptsByTest = Map.groupBy(attempts, testKey);
  const counted = new Set(periods.flatMap(({ records }) => records));
  // A test whose schedule was removed before the period is listed too, so that it does not vanish unnoticed.
  const scheduled = terms.map(({ entry }) => entry).filter(({ since }) => Date.parse(since) < toMs);
  return [...new Map([...expected, ...scheduled, ...attempts].map((test) => [testKey(test), test]))]
    .sort(([a], [b]) => a.localeCompare(b))
    .map(([key, { type, scope }]) => ({
      type,
      scope: { name: scope.name, subject: scope.subject },
      schedules: schedulesBetween(termsByTest.get(key) ?? [], fromMs, toMs),
      due: (periodsByTest.get(key) ?? []).map(({ dueMs, deadlineMs, status, records }) => ({
        due: timeOf(dueMs),
        deadline: timeOf(deadlineMs),
        status,
        records: records.map(fileOf),
      })),
      otherRecords: (attemptsByTest.get(key) ?? []).filter((record) => !counted.has(record)).map(fileOf),
    }));
}

function countRuns(attempts: readonly ProofRecord[], data: ProofRecord["scope"]["data"]): RunCounts {
  const records = attempts.filter(({ scope }) => scope.data === data);
  const count = (outcome: string) => records.filter(({ result }) => result.outcome === outcome).length;
  return {
    passed: count("passed"),
    failed: count("failed"),
    inconclusive: count("inconclusive"),
    measured: count("completed"),
    untested: records.filter(isUntested).length,
    unfinished:
      records.filter((record) => !hasRun(record) && !isUntested(record)).length - count("completed"),
  };
}

function countDue(periods: readonly DuePeriod[]): AuditReport["summary"]["due"] {
  const counts = { "on-time": 0, late: 0, missed: 0, overdue: 0, pending: 0, cancelled: 0 };
  for (const { status } of periods) counts[status] += 1;
  return counts;
}

/** A reason can quote a command or its output, and the report leaves the organisation. */
const withoutPasswords = (record: ProofRecord): ProofRecord => ({
  ...record,
  checks: record.checks.map((check) => ({ ...check, name: maskPasswords(check.name) })),
  result: {
    ...record.result,
    reasons: record.result.reasons.map((reason) => ({ ...reason, message: maskPasswords(reason.message) })),
  },
});

/** `expected` are the tests that a file schedules. They are listed even if their schedule was never installed. */
export function buildAuditReport(
  { unsent = [], ...proofs }: KnownProofs,
  period: ReportPeriod,
  origin: ReportOrigin,
  expected: readonly TestIdentity[] = [],
): AuditReport {
  const { from, to, fromMs, toMs } = period;
  const nowMs = Date.parse(origin.generated);
  const past = proofs.records.filter((record) => !isDatedInFuture(record, nowMs));
  const damaged = [
    ...proofs.damaged,
    ...unsent.map(({ path, record }) => ({
      file: path,
      reason: `it has not been delivered to the location (${describeTest(record)} at ${record.start}: ${record.result.outcome})`,
    })),
    ...[...proofs.records, ...proofs.schedules]
      .filter((document) => isDatedInFuture(document, nowMs))
      .map((document) => ({
        file: fileOf(document),
        reason: `it is dated ${latestTimeOf(document)}, which is in the future`,
      })),
  ];
  const isInPeriod = (record: ProofRecord) => fromMs <= startMs(record) && startMs(record) < toMs;
  const tests = past.filter(isTest);
  const attempts = tests.filter(isInPeriod);
  const incidents = past.filter(
    (record) => ["failover", "incident"].includes(record.type) && isInPeriod(record),
  );
  const terms = scheduleTerms(proofs.schedules);
  const { periods, isTruncated } = periodsDue({ ...proofs, records: past }, terms, period, nowMs);
  const listed = new Set([...attempts, ...periods.flatMap(({ records }) => records)]);
  const setbacks = findSetbacks(tests).filter(
    ({ record, passedRetest }) =>
      listed.has(record) ||
      (startMs(record) < fromMs &&
        (hasRun(record) || record.placeholder === "pending") &&
        (passedRetest === null || startMs(passedRetest) >= fromMs)),
  );
  const cited = [
    ...listed,
    ...incidents,
    ...setbacks.flatMap(({ record, passedRetest }) => [record, passedRetest ?? record]),
  ];
  return {
    apiVersion: API_VERSION,
    kind: "AuditReport",
    metadata: { from, to, ...origin, location: maskPasswords(origin.location) },
    summary: {
      isComplete: damaged.length === 0 && !isTruncated,
      isTruncated,
      hasEnded: toMs <= nowMs,
      due: countDue(periods),
      runs: { user: countRuns(attempts, "user"), sample: countRuns(attempts, "sample") },
    },
    tests: auditTests(expected, terms, periods, attempts, { fromMs, toMs: Math.min(toMs, nowMs) }),
    failures: setbacks.map(({ record, passedRetest, retests }) => ({
      record: fileOf(record),
      passedRetest: passedRetest === null ? null : fileOf(passedRetest),
      retests,
      isConfigurationChanged:
        passedRetest !== null && passedRetest.versions.configuration !== record.versions.configuration,
      isClearedByOperator: passedRetest !== null && isEasierDrill(passedRetest, record),
    })),
    incidents: incidents.map(fileOf),
    watches: watchedAvailability(past, fromMs, Math.min(toMs, nowMs)),
    damaged,
    records: Object.fromEntries(cited.map((record) => [fileOf(record), withoutPasswords(record)])),
  };
}

export function recordOf({ records }: AuditReport, file: RecordFile): ProofRecord {
  const record = records[file];
  if (record === undefined) throw new RangeError(`the report cites ${file} without including it`);
  return record;
}
