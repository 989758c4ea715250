// `outlast backup run` on a repository of pgBackRest or Barman: that tool takes the backups, and Outlast only runs restore tests; docs/how-to/backup.md.
import { join, resolve } from "node:path";
import { usageError } from "../../../core/outcome.ts";
import { printProgress } from "../../../platform/runtime/print.ts";
import { formatRepositoryLocation, type RestoreTestSpec } from "../../../core/backup.ts";
import { systemClock as clock, type Clock } from "../../../platform/runtime/clock.ts";
import { makeDirectory, removeTree } from "../../../platform/runtime/files/files.ts";
import { tryFileLock } from "../../../platform/runtime/files/file-lock.ts";
import type { ServiceManager } from "../../../platform/runtime/service-manager.ts";
import { defaultCacheDirectory, driverEnvironment } from "../../../platform/runtime/directories.ts";
import { DEFAULT_RESTORE_TEST } from "../catalogue/verification.ts";
import { connectRepository } from "../repository/connect.ts";
import { type BackupSelection, restoreTestSchedule, type ScheduleOverrides } from "../selection.ts";
import { OutlastError } from "../../../core/outcome.ts";
import { chooseBackup } from "../catalogue/catalogue.ts";
import type { BackupContext } from "../../../engines/backup/contract.ts";
import { missingRowsProblems } from "../catalogue/problems.ts";
import { runRestoreTest } from "./restore-test.ts";
import { backupDriverForEngine } from "../drivers.ts";
import {
  recordingFailedStart,
  type RestoreTestRecorder,
  selectedRecorder,
} from "../../proof/restore-tests.ts";

export async function runStanzaRestoreTests(
  address: string | undefined,
  options: ScheduleOverrides,
  selection: BackupSelection,
  manager: ServiceManager,
  signal: AbortSignal,
): Promise<void> {
  const { repository: spec, workload, backup } = selection;
  const location = formatRepositoryLocation(spec.storage);
  if ((address ?? options.every ?? options.keepLast ?? options.keepDays) !== undefined)
    throw usageError(
      "pgBackRest and Barman take and expire their own backups; Outlast only tests them",
      location,
      "omit the database URL, --every, --keep-last and --keep-days",
    );
  const testSpec = restoreTestSchedule(
    { restoreTestEvery: DEFAULT_RESTORE_TEST.everyMs, ...options },
    backup,
  );
  if (testSpec === null)
    throw usageError(
      "no restore tests are scheduled",
      location,
      "give an interval, such as --restore-test-every 1d",
    );
  const progress = (line: string) => printProgress(`${clock.wall()} ${line}`);
  const recorder = selectedRecorder(selection, testSpec, { clock, signal, progress });
  const repository = await recordingFailedStart([recorder], async () => {
    const connected = await connectRepository(spec, signal);
    await connected.records(workload, signal);
    return connected;
  });
  const directory = resolve(
    options.workDir ?? join(defaultCacheDirectory(), "backup", location.replace(":", "-")),
  );
  await using lock = await tryFileLock(await makeDirectory(directory), "r");
  if (lock === null)
    throw usageError(
      "another process runs restore tests in this directory",
      directory,
      "stop it, or choose another --work-dir",
    );
  await manager.ready();
  await runScheduledRestoreTests({
    ...driverEnvironment(),
    repository,
    workload,
    testSpec,
    directory,
    clock,
    signal,
    progress,
    recorder,
  });
}

// Runs restore tests on a schedule for a repository that another tool writes. It never connects to the database.

interface RestoreTestSchedule extends BackupContext {
  readonly workload: string | null;
  readonly testSpec: RestoreTestSpec;
  readonly directory: string;
  readonly clock: Clock;
  readonly recorder: RestoreTestRecorder | null;
}

const RETRY_MS = 300_000;
/** The longest wait before the records are read again. */
const WAIT_MAX_MS = 3_600_000;

/** Runs until the signal aborts. A failure is logged, and the test is repeated. */
async function runScheduledRestoreTests(task: RestoreTestSchedule): Promise<void> {
  const { testSpec, clock, signal, progress } = task;
  while (!signal.aborted) {
    const waitMs = await testIfDue(task).catch((cause: unknown) => {
      if (signal.aborted) return 0;
      if (!(cause instanceof OutlastError)) throw cause;
      const { code, what, where, next } = cause.failure;
      progress(`${code} ${what} (${where}); ${next}`);
      return RETRY_MS;
    });
    await clock.sleep(Math.min(waitMs, testSpec.everyMs, WAIT_MAX_MS), signal);
  }
}

/** Returns the time until the next test is due. */
async function testIfDue(task: RestoreTestSchedule): Promise<number> {
  const { repository, workload, testSpec, clock, signal, progress, recorder } = task;
  recorder?.catchUp();
  const records = await recordingFailedStart([recorder], () => repository.records(workload, signal));
  const choice = chooseBackup(records, { kind: "latest" });
  if ("refused" in choice) {
    progress(`no restore test is possible (${choice.refused}): see 'outlast backup list'`);
    await recorder?.recordNotStarted("NO_BACKUP");
    return RETRY_MS;
  }
  const { backup } = choice;
  const nowMs = Date.parse(clock.wall());
  const clusterIds = new Set(records.filter(({ cluster }) => cluster === backup.cluster).map(({ id }) => id));
  const agesMs = records
    .filter(({ kind, of, rows }) => kind === "proof" && rows != null && clusterIds.has(of ?? ""))
    .map(({ at }) => nowMs - Date.parse(at));
  const recordedAgeMs = recorder === null ? 0 : nowMs - recorder.testedMs(backup);
  const dueInMs =
    testSpec.everyMs - Math.max(Math.min(...agesMs.filter((ageMs) => ageMs >= 0)), recordedAgeMs);
  if (dueInMs > 0) return dueInMs;
  progress(`restore test of ${backup.id} started`);
  const testDirectory = join(task.directory, "trial");
  await removeTree(testDirectory);
  await makeDirectory(testDirectory, 0o700);
  const driver = await backupDriverForEngine(backup.engine);
  const run = () =>
    runRestoreTest({ ...task, driver, choice, directory: testDirectory, queries: testSpec.queries });
  const result = await (recorder?.record(choice, records, run) ?? run());
  progress(
    `restore test of ${backup.id} passed in ${(result.tookMs / 1_000).toFixed(1)} s, with ${result.rows} rows`,
  );
  for (const { code, what, next } of missingRowsProblems([...records, result]))
    progress(`${code} ${what}; ${next}`);
  return testSpec.everyMs;
}
