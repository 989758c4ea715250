// Decides from the records whether a plan's or a rehearsal's tests have passed, are up to date, and still apply. Pure.
//
// A failure stands until a comparable retest passes (retests.ts).
import {
  countsFor,
  describeTest,
  isDatedInFuture,
  isTest,
  isUntested,
  type ProofRecord,
  type Proofs,
  type TestIdentity,
  testKey,
} from "../../core/api/proof-record.ts";
import { failing, type Problem, unverified, warning, worstFirst } from "../../core/problem.ts";
import { failoverProblems } from "./failover-problems.ts";
import { writeRemedy } from "./remedies.ts";
import { describeDrillRetest, findSetbacks, RETEST, retestKey } from "./retests.ts";
import { missingResultProblems, scheduleProblems } from "./schedule-problems.ts";
import { activeSchedules } from "./schedules.ts";
import type { AssessedSubject } from "./subject.ts";
import { watchProblems } from "./watch-problems.ts";
import type { KnownProofs, UnsentRecord } from "./unsent.ts";

/** The engine that the plan runs now. */
export interface CurrentEngine {
  readonly engine: string;
  /** Empty if unknown. Sites differ during an upgrade. */
  readonly versions: readonly string[];
}

export interface TestStatus extends Pick<ProofRecord, "id" | "type" | "scope" | "start"> {
  readonly outcome: ProofRecord["result"]["outcome"];
  readonly ageMs: number;
  /** When it last passed; null if it never has. */
  readonly passedAgeMs: number | null;
  /** It has failed, and no comparable retest has passed, whatever its latest outcome is. */
  readonly needsRetest: boolean;
}

export interface ProofStatus {
  /** The latest attempt of each test. */
  readonly tests: readonly TestStatus[];
  readonly problems: readonly Problem[];
}

const NAMED_MAX = 3;
/** The operator recognises this cause in the output of pods, including those of release 0.1.0. */
export const NO_TESTS = "no test has been recorded, and none is scheduled";

/** PostgreSQL's major version is one number. The other engines' is two. */
const majorOf = (engine: string, version: string): string[] =>
  (version.match(/\d+/g) ?? []).slice(0, engine.startsWith("postgresql") ? 1 : 2);

/** A plan may give fewer numbers than a server reports. */
export function isSameMajorVersion(engine: string, one: string, other: string): boolean {
  const [a, b] = [majorOf(engine, one), majorOf(engine, other)];
  return a.slice(0, b.length).every((part, index) => part === b[index]);
}

/** Returns what has changed since the record, or null. */
function changeSince(
  { type, scope, versions }: ProofRecord,
  configuration: string | null,
  current: CurrentEngine | null,
): string | null {
  if (configuration !== null && versions.configuration !== configuration)
    return `the ${type === "rehearsal" ? "rehearsal file" : "plan"} has changed`;
  // A related source of the backup group has a version of its own.
  if (current === null || (type === "restore-test" && scope.subject !== scope.name)) return null;
  const tested = versions.engines.filter(({ engine }) => engine === current.engine);
  const untested = current.versions.find((version) =>
    tested.every((each) => !isSameMajorVersion(current.engine, each.version, version)),
  );
  return tested[0] === undefined || untested === undefined
    ? null
    : `${current.engine} has changed from ${tested[0].version} to ${untested}`;
}

const labelOf = ({ scope, type }: ProofRecord): string =>
  describeTest({ scope, type }) + (scope.environment === "production" ? " in production" : "");

function codesOf({ result }: ProofRecord): string {
  const codes = [...new Set(result.reasons.flatMap(({ code }) => code ?? []))];
  return codes.length === 0 ? "" : ` with ${codes.join(", ")}`;
}

function describeAttempt(record: ProofRecord): string {
  const { outcome } = record.result;
  if (isUntested(record))
    return `ended${codesOf(record)}: ${record.runBy?.host ?? "its host"} cannot test the backup, which may be sound`;
  return `${outcome === "not-started" ? "could not begin" : `was ${outcome}`}${codesOf(record)}`;
}

interface Expectation {
  /** What is unknown about such a test makes the health unknown. Otherwise it is a warning. */
  readonly isRequired: boolean;
  /** Null if the age of the result does not matter. */
  readonly changeSince: ((record: ProofRecord) => string | null) | null;
}

/** One problem for each retest that is needed. `isRetired`: the test's schedule was removed after its latest attempt. */
function failureProblems(
  failures: readonly ProofRecord[],
  isRetired: boolean,
  { sites }: AssessedSubject,
): Problem[] {
  const retestOf = (failure: ProofRecord) =>
    failure.type === "drill"
      ? `${describeDrillRetest(failure, sites)}; to accept an easier drill instead, add --clear-failures`
      : RETEST[failure.type];
  return [...new Map(failures.map((failure) => [retestOf(failure), failure]))].map(([retest, failure]) =>
    (isRetired ? warning : failing)(
      "PROOF_FAILED",
      `it failed at ${failure.start}${codesOf(failure)}, and no comparable retest has passed since`,
      `remove the cause, then ${retest}`,
    ),
  );
}

/** For the latest attempt of a test that needs no retest. */
function doubtsAbout(latest: ProofRecord, expectation: Expectation): Problem[] {
  const doubt = expectation.isRequired ? unverified : warning;
  const retest = RETEST[latest.type];
  if (latest.result.outcome === "completed") return [];
  if (latest.result.outcome !== "passed")
    return [
      doubt(
        "PROOF_INCONCLUSIVE",
        `the attempt at ${latest.start} ${describeAttempt(latest)}`,
        `remove the cause, then ${retest}`,
      ),
    ];
  const change = expectation.changeSince?.(latest) ?? null;
  return change === null
    ? []
    : [doubt("PROOF_OUTDATED", `it passed at ${latest.start}, but since then ${change}`, retest)];
}

function integrityProblems(damaged: Proofs["damaged"], future: readonly string[]): Problem[] {
  const files = [
    ...damaged.map(({ file, reason }) => `${file} (${reason})`),
    ...future.map((id) => `${id} (it is dated in the future)`),
  ];
  if (files.length === 0) return [];
  const more = files.length > NAMED_MAX ? ` and ${files.length - NAMED_MAX} more` : "";
  return [
    unverified(
      "PROOF_RECORD_DAMAGED",
      `a failed test or a schedule may be missing, because these records cannot be used: ${files.slice(0, NAMED_MAX).join(", ")}${more}`,
      "check their permissions and the clocks, restore them from a copy, or move them out of the location",
    ),
  ];
}

const unsentProblem = ({ path, record }: UnsentRecord, { location }: AssessedSubject): Problem => ({
  ...unverified(
    "RECORD_NOT_STORED",
    `the record of the attempt at ${record.start} is only on this host, in ${path}`,
    `${writeRemedy(location)}; ${record.type === "restore-test" ? "the backup scheduler then" : "the next run"} delivers the record`,
  ),
  where: labelOf(record),
});

/** `proofs` has the documents of `subject.name`. A plan is also judged by the rehearsals of its name. */
export function assessProofs(
  subject: AssessedSubject,
  { unsent = [], ...proofs }: KnownProofs,
  engine: CurrentEngine | null,
  nowMs: number,
): ProofStatus {
  const isJudged = (test: TestIdentity) =>
    subject.type === "rehearsal" ? test.type === "rehearsal" : isTest(test);
  const isOnlyEvidence = subject.isOnlyEvidence ?? subject.type === "rehearsal";
  const known = [...proofs.records, ...unsent.map(({ record }) => record)].sort(
    (a, b) => Date.parse(a.start) - Date.parse(b.start),
  );
  const records = known.filter(
    (record) => isJudged(record) && record.placeholder === undefined && !isDatedInFuture(record, nowMs),
  );
  const schedules = proofs.schedules.filter(isJudged);
  const future = [...known, ...proofs.schedules]
    .filter((each) => isDatedInFuture(each, nowMs))
    .map(({ id }) => id);
  const scheduled = [...subject.scheduled, ...activeSchedules(schedules)];
  const series = Map.groupBy(records, retestKey);

  const tests: TestStatus[] = [];
  const problems = [
    ...integrityProblems(proofs.damaged, future),
    ...[...new Map(unsent.map((each) => [testKey(each.record), each])).values()]
      .filter(({ record }) => isJudged(record))
      .map((each) => unsentProblem(each, subject)),
    ...failoverProblems(subject, known),
    ...(subject.type === "rehearsal"
      ? []
      : watchProblems(
          known.filter((each) => !isDatedInFuture(each, nowMs)),
          nowMs,
        )),
    ...missingResultProblems(known.filter(isJudged), nowMs, subject.configuration ?? undefined),
    ...scheduleProblems(subject, { ...proofs, records, schedules }, nowMs),
  ];
  for (const attempts of series.values()) {
    const latest = attempts.at(-1);
    if (latest === undefined) continue;
    const isSameTest = (test: TestIdentity) => testKey(test) === testKey(latest);
    const schedule = scheduled.find(isSameTest);
    const expected = schedule?.schedule ?? null;
    const isScheduled =
      expected !== null &&
      records.findLast((each) => isSameTest(each) && countsFor(expected, each)) === latest;
    const removedAt = schedule === undefined ? schedules.findLast(isSameTest)?.since : undefined;
    const configuration =
      (latest.type === subject.type ? subject.configuration : null) ?? schedule?.configuration ?? null;
    // Otherwise every scenario that was ever tried would have to be repeated after each change.
    const mustBeCurrent = isScheduled || records.findLast(({ type }) => type === latest.type) === latest;
    const failures = findSetbacks(attempts, configuration).flatMap(({ record, passedRetest }) =>
      record.result.outcome === "failed" && passedRetest === null ? [record] : [],
    );
    const isRetired = removedAt !== undefined && Date.parse(removedAt) > Date.parse(latest.start);
    const needsRetest = failures.length > 0;
    const expectation: Expectation = {
      isRequired: isScheduled || (isOnlyEvidence && latest.result.outcome !== "passed"),
      changeSince: mustBeCurrent ? (record) => changeSince(record, configuration, engine) : null,
    };
    const found = needsRetest
      ? failureProblems(failures, isRetired, subject)
      : doubtsAbout(latest, expectation);
    problems.push(...found.map((problem) => ({ ...problem, where: labelOf(latest) })));
    const { id, type, scope, start, result } = latest;
    const ageOf = (record: ProofRecord) => Math.max(0, nowMs - Date.parse(record.start));
    const passed = attempts.findLast((record) => record.result.outcome === "passed");
    const passedAgeMs = passed === undefined ? null : ageOf(passed);
    tests.push({
      id,
      type,
      scope,
      start,
      outcome: result.outcome,
      ageMs: ageOf(latest),
      passedAgeMs,
      needsRetest,
    });
  }
  if (
    tests.length === 0 &&
    scheduled.length === 0 &&
    !(subject.configuration === null && known.some(({ type }) => type === "watch"))
  )
    problems.push((isOnlyEvidence ? unverified : warning)("PROOF_MISSING", NO_TESTS, RETEST[subject.type]));
  return { tests, problems: worstFirst(problems) };
}
