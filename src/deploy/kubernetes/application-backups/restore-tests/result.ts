// Turns the result of a restore test into the condition Tested, and into a proof record. Pure.
import { DEFAULT_GRACE_MS, type ProofRecord } from "../../../../core/api/proof-record.ts";
import { digestOf } from "../../../../storage/proof/encoding.ts";
import { proofRecord } from "../../../../storage/proof/record.ts";
import type { ScheduledTest } from "../../../../storage/proof/subject.ts";
import { type ConditionState, falseCondition, unknownCondition } from "../../kubernetes-object.ts";
import { CLAIMS_ENGINE, CLAIMS_FORMAT } from "../history.ts";
import {
  type ApplicationSpec,
  type ApplicationState,
  durationMsOf,
  type RestoreTest,
  type RestoreTestResult,
} from "../resources.ts";

/** A pass says nothing about other settings or claims. */
export const testConfiguration = (
  { repository, job, restoreTest, scaleDown, hooks }: ApplicationSpec,
  { latestBackup }: ApplicationState,
): string =>
  digestOf([
    repository,
    job.runAsUser,
    restoreTest?.check ?? null,
    scaleDown !== undefined,
    hooks?.commands ?? null,
    latestBackup?.claims.map(({ name }) => name) ?? [],
  ]);

const graceMsOf = ({ every }: RestoreTest): number => Math.min(DEFAULT_GRACE_MS, durationMsOf(every));

export function testedCondition(
  spec: ApplicationSpec,
  test: RestoreTest,
  state: ApplicationState,
  now: string,
): ConditionState {
  const { latestTest, unsentTests = [], recordFailure } = state;
  if (latestTest === undefined) return unknownCondition("NotTested", "no restore test has finished yet");
  const subject = `the restore test of backup ${latestTest.backup} at ${latestTest.end}`;
  if (latestTest.outcome === "failed")
    return falseCondition("TestFailed", `${subject} failed: ${latestTest.problem?.message}`);
  if (latestTest.outcome !== "passed")
    return falseCondition("TestNotRun", `${subject} could not run: ${latestTest.problem?.message}`);
  if (Date.parse(now) - Date.parse(latestTest.end) > durationMsOf(test.every) + graceMsOf(test))
    return falseCondition(
      "TestOverdue",
      `${subject} was the last one: check status.activity and the controller's log`,
    );
  if (latestTest.configuration !== testConfiguration(spec, state))
    return unknownCondition(
      "TestOutdated",
      `the settings or claims have changed since ${subject}: wait for the next one`,
    );
  if (test.records !== undefined && unsentTests.length > 0)
    return unknownCondition(
      "RecordNotStored",
      `${subject} passed, but ${recordFailure?.message ?? "its record is not stored yet"}`,
    );
  return {
    status: "True",
    reason: "Tested",
    message: `${subject} passed${latestTest.hasCheck ? "" : ", without a check of the data"}`,
  };
}

export const scheduledTestOf = (name: string, test: RestoreTest, configuration: string): ScheduledTest => ({
  type: "restore-test",
  scope: { name, subject: name },
  schedule: { timing: { kind: "every", ms: durationMsOf(test.every) }, graceMs: graceMsOf(test) },
  configuration,
});

/** The record has only a problem's reason, because its message may quote the application's data. */
export function testProofRecord(
  name: string,
  { start, end, backup, outcome, problem, configuration, restoreSeconds, hasCheck }: RestoreTestResult,
): ProofRecord {
  const verdict = outcome === "not-started" ? null : outcome === "passed";
  const isRestored = restoreSeconds !== undefined;
  return proofRecord({
    type: "restore-test",
    scope: { name, subject: name, data: "user", environment: "isolated", site: null },
    start,
    end,
    evidence: backup,
    versions: { engines: [{ source: name, engine: CLAIMS_ENGINE, version: CLAIMS_FORMAT }], configuration },
    checks: [
      { name: "the latest backup is restored into temporary claims", passed: isRestored || verdict },
      ...(hasCheck ? [{ name: "the application's check", passed: isRestored ? verdict : null }] : []),
    ],
    result: { outcome, reasons: problem === undefined ? [] : [{ code: null, message: problem.reason }] },
  });
}
