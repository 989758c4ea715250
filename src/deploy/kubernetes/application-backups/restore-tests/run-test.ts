// Tests the latest backup when that is due.
//
//    restore into temporary claims ─► find addresses that a pod reaches ─► verify that the check's pod does not ─► check
import { digestOf } from "../../../../storage/proof/encoding.ts";
import type { Application } from "../application.ts";
import { claimIdentity, namesOf } from "../claims.ts";
import { ConditionError, INTERRUPTED, problemOf } from "../condition-error.ts";
import { type ClaimBackup, fileGroupsOf, holdsBackupData } from "../history.ts";
import { jobPodLabels } from "../job/build-job.ts";
import { type RunJobOptions, runJob } from "../job/run-job.ts";
import { BACKUP_KEYS, durationMsOf, type RestoreTest, type RestoreTestResult } from "../resources.ts";
import { stageTask } from "../restore-claims.ts";
import { createTemporaryClaim, listStorageClasses, temporaryClaimRefusal } from "../temporary-claims.ts";
import { createDenyPolicy, NOT_ISOLATED, requireDeniedByPolicies } from "./network-policy.ts";
import { scheduledTestOf, testConfiguration, testProofRecord } from "./result.ts";

/** A test downloads everything, so one that did not pass is not repeated soon. */
const RETEST_MS = 6 * 3_600_000;
/** After the controller was stopped, or could not store a record. */
const RETRY_MS = 300_000;
const UNSENT_MAX = 50;
/** These say nothing about the backup. */
const OBSTACLES = [
  INTERRUPTED,
  NOT_ISOLATED,
  "JobNotStarted",
  "PodRejected",
  "QuotaExceeded",
  "Refused",
  "StorageClassMissing",
  "StorageClassRetains",
];

const timeIn = ({ clock }: Application, ms: number): string =>
  new Date(Date.parse(clock.wall()) + ms).toISOString();

async function restoreTemporarily(
  application: Application,
  backup: ClaimBackup,
  guard: () => Promise<void>,
): Promise<RunJobOptions> {
  const classes = await listStorageClasses(application.client);
  const substitutes = new Map<string, string>();
  for (const claim of backup.claims) {
    const refusal = temporaryClaimRefusal(claim, application.spec, classes);
    if (refusal !== null) throw refusal;
    substitutes.set(
      claim.name,
      await createTemporaryClaim(application, { ...claim, accessModes: ["ReadWriteOnce"] }),
    );
  }
  const claims = namesOf(backup.claims);
  const options = { substitutes, groups: fileGroupsOf(backup), guard };
  await runJob(application, stageTask(backup.claims, claims), { ...options, hasNewClaims: true });
  await runJob(application, { kind: "install", claims }, options);
  return options;
}

async function runTest(
  application: Application,
  { check, limit }: RestoreTest,
  known: ClaimBackup,
): Promise<RestoreTestResult> {
  const { name, client, clock, spec, state } = application;
  const [start, startMs] = [clock.wall(), clock.nowMs()];
  const facts = {
    start,
    backup: known.id,
    configuration: testConfiguration(spec, state()),
    hasCheck: check !== undefined,
  };
  let restoreSeconds: number | undefined;
  async function guard(): Promise<void> {
    if (clock.nowMs() - startMs > durationMsOf(limit))
      throw new ConditionError(
        "TestLimit",
        `it did not finish within ${limit} (${state().activity}): raise spec.restoreTest.limit`,
      );
    if (check !== undefined) await requireDeniedByPolicies(client, jobPodLabels(name, "check"));
  }
  try {
    if (check !== undefined) await createDenyPolicy(client);
    // A restore begins with the catalogue, so the test must not rely on the status.
    const { backup } = await runJob(application, { kind: "inspect" }, { guard });
    if (backup === undefined)
      throw new ConditionError("BackupsMissing", "the repository has no backup: find out what deleted them");
    facts.backup = backup.id;
    const options = await restoreTemporarily(application, backup, guard);
    restoreSeconds = Math.ceil((clock.nowMs() - startMs) / 1_000);
    if (check !== undefined) {
      const { reachable } = await runJob(application, { kind: "probe" }, { guard });
      await runJob(
        application,
        { kind: "check", claims: namesOf(backup.claims), unreachable: reachable },
        options,
      );
    }
    return { ...facts, restoreSeconds, end: clock.wall(), outcome: "passed" };
  } catch (cause) {
    application.signal.throwIfAborted();
    const problem = problemOf(cause);
    return {
      ...facts,
      restoreSeconds,
      end: clock.wall(),
      problem,
      outcome: OBSTACLES.includes(problem.reason) ? "not-started" : "failed",
    };
  }
}

async function deliverRecords(application: Application, test: RestoreTest): Promise<void> {
  const { name, spec, clock, state, update } = application;
  const { unsentTests = [], nextRecordTime = clock.wall() } = state();
  if (test.records === undefined || unsentTests.length === 0 || nextRecordTime > clock.wall()) return;
  await update({ nextRecordTime: timeIn(application, RETRY_MS) });
  const recordFailure = await runJob(application, {
    kind: "report",
    location: test.records,
    records: unsentTests.map((result) => testProofRecord(name, result)),
    scheduled: scheduledTestOf(name, test, testConfiguration(spec, state())),
  }).then(() => undefined, problemOf);
  await update({
    recordFailure,
    ...(recordFailure === undefined && { unsentTests: undefined, nextRecordTime: undefined }),
  });
}

export async function testIfDue(application: Application): Promise<void> {
  const { spec, resource, client, clock, state, update } = application;
  const test = spec.restoreTest;
  const { latestBackup, repository, nextTestTime = clock.wall(), unsentTests = [] } = state();
  if (test === undefined || latestBackup === undefined || repository !== spec.repository) return;
  const testedFor = digestOf([
    testConfiguration(spec, state()),
    spec,
    resource.metadata.annotations?.[BACKUP_KEYS.testTrigger] ?? null,
  ]).slice(-16);
  if (testedFor !== state().testedFor || nextTestTime <= clock.wall()) {
    // Only the active cluster writes records, or a pass in one cluster would hide a failure in another.
    const claims = (await client.list("PersistentVolumeClaim")).map(claimIdentity);
    const isRecorded = test.records !== undefined && holdsBackupData(latestBackup, claims);
    await update({ testedFor, nextTestTime: timeIn(application, RETRY_MS) });
    const latestTest = await runTest(application, test, latestBackup);
    const hasPassed = latestTest.outcome === "passed";
    await update({
      latestTest,
      nextTestTime: timeIn(application, Math.min(durationMsOf(test.every), hasPassed ? Infinity : RETEST_MS)),
      ...(hasPassed && { testPassedTime: latestTest.end }),
      ...(isRecorded && {
        unsentTests: [...unsentTests, latestTest].slice(-UNSENT_MAX),
        nextRecordTime: undefined,
      }),
    });
  }
  await deliverRecords(application, test);
}
