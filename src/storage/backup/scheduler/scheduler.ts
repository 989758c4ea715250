// The backup scheduler. It archives a database's WAL or binlog, takes base backups when they are due, and applies
// retention. All of its state is in the repository, so another scheduler can take over where this one stopped.
import { join } from "node:path";
import type { BackupRecord } from "../../../core/backup.ts";
import { OutlastError } from "../../../core/outcome.ts";
import type { TargetUrl } from "../../../engines/connection-string/target-url.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { makeDirectory, removeTree } from "../../../platform/runtime/files/files.ts";
import { newBackupId } from "../../../engines/backup/backup-id.ts";
import type { AnyBackupDriver, BackupContext } from "../../../engines/backup/contract.ts";
import { chooseBackup } from "../catalogue/catalogue.ts";
import { missingRowsProblems } from "../catalogue/problems.ts";
import {
  dueBackupWork,
  oldestNeededPosition,
  restoreTestRetryMs,
  type BackupScheduleRules,
} from "./due-work.ts";
import { otherClusterWarning } from "../../../engines/backup/coverage.ts";
import { holdsSpool } from "../../../engines/backup/work-directory.ts";
import { withPartialCatalogue } from "../catalogue/partial-catalogue.ts";
import { runRestoreTest } from "../restore/restore-test.ts";
import { becomeActiveScheduler, type ActiveSchedulerRole } from "./active-role.ts";
import {
  dailyDataPart,
  forNextBaseBackup,
  type VerificationRules,
  withDefaultVerification,
} from "../catalogue/verification.ts";
import { NOT_THE_PRIMARY } from "./local-site.ts";
import { repairAfterDataLoss, verifyRepository } from "../repository/verify.ts";
import type { BackupRepository } from "../../../engines/backup/repository-contract.ts";
import type { RestoreTestRecorder } from "../../proof/restore-tests.ts";

export interface BackupSchedulerTask extends BackupContext {
  readonly driver: AnyBackupDriver;
  readonly url: TargetUrl;
  readonly workload: string;
  readonly rules: BackupScheduleRules & VerificationRules;
  /** As in `BackupSpec`. */
  readonly expendable?: readonly string[];
  /** If present, backups are taken only while it returns true (local-site.ts). */
  readonly isServing?: () => Promise<boolean>;
  /** The spool directory for log data that is not archived yet. */
  readonly directory: string;
  readonly clock: Clock;
  /** Absent or null if restore tests leave no proof records. */
  readonly recorder?: RestoreTestRecorder | null;
}

/** The retry interval after a failure, and while another scheduler is active. */
const RETRY_MS = 10_000;
/** The retry interval after a failed backup or a first failed restore test, both of which are expensive. */
const WORK_RETRY_MS = 300_000;
/** The retry interval if the repository caused that failure, for example because it was locked. */
const REPOSITORY_RETRY_MS = 60_000;
/** How long a stop waits for the repository. systemd allows a service 90 s by default. */
const LAST_BATCH_TIMEOUT_MS = 20_000;
/** The catalogue is read again at least this often, and always before a decision is acted on. */
const CATALOGUE_REFRESH_MS = 300_000;
/** The interval between searches for missing files in the repository. */
const LOSS_SEARCH_INTERVAL_MS = 900_000;
/** The interval between checks of Object Lock. Its shortest retention is one day. */
const OBJECT_LOCK_INTERVAL_MS = 3_600_000;

/**
 * Runs until the signal aborts. Failures are reported and retried; the age of the last backup shows whether they persist.
 * It then archives what is left in the spool, and returns whether that succeeded.
 */
export async function runBackupScheduler(options: BackupSchedulerTask): Promise<boolean> {
  const ending = new AbortController();
  const task = {
    ...options,
    ...withRepairPriority(withPartialCatalogue(options.repository, options.progress)),
    signal: AbortSignal.any([options.signal, ending.signal]),
  };
  const { driver, clock, signal, progress } = task;
  let lastLogged = "";
  const logOnce = (line: string) => {
    if (line !== lastLogged) progress(line);
    lastLogged = line;
  };
  const work = workSlot(task);
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(async () => {
    ending.abort();
    await work.ended();
  });
  const renewing = keepObjectsLocked(task);
  cleanup.defer(async () => {
    ending.abort();
    await renewing;
  });
  /** An archiver checks its spool against the server when it ends, and an earlier spool when it starts. */
  let isSpoolChecked = true;
  const endRole = async (role: ActiveSchedulerRole) => {
    try {
      await role[Symbol.asyncDispose]();
    } catch (cause) {
      progress(failureMessage(cause));
      isSpoolChecked = false;
    }
  };
  while (!signal.aborted) {
    try {
      const role =
        (await task.isServing?.()) === false
          ? "not-serving"
          : await becomeActiveScheduler(driver, task, task.rules.recoveryPointMs);
      if (role === "not-serving") {
        // The spool of a former primary may hold commits that no other site has.
        if ("startArchiver" in driver && holdsSpool(task.directory)) await driver.archiveSpool(task);
        logOnce(NOT_THE_PRIMARY);
      } else if (role === "taken")
        logOnce("another backup scheduler is active; this one takes over when it stops");
      else {
        isSpoolChecked = true;
        await using _ended = { [Symbol.asyncDispose]: () => endRole(role) };
        try {
          await runWhileActive(
            { ...task, signal: AbortSignal.any([signal, role.lost]) },
            role,
            work,
            logOnce,
          );
        } finally {
          // A base backup outlives the archiver's connection. For an engine without a log, the lock must be held until
          // the backup ends.
          if (!("startArchiver" in driver)) await work.ended();
          if (!signal.aborted) role.lost.throwIfAborted(); // losing the lock is the real cause of any interruption
        }
      }
    } catch (cause) {
      if (signal.aborted) break;
      logOnce(failureMessage(cause));
    }
    await clock.sleep(RETRY_MS, signal);
  }
  return await archiveLastBatch(task, isSpoolChecked);
}

/** The server may have been stopped for good, and no other host can archive this spool. */
async function archiveLastBatch(task: BackupSchedulerTask, isSpoolChecked: boolean): Promise<boolean> {
  const { driver, progress } = task;
  if (!("startArchiver" in driver)) return true;
  if (!isSpoolChecked) return false;
  const signal = AbortSignal.timeout(LAST_BATCH_TIMEOUT_MS);
  try {
    return await driver.archiveSpool({ ...task, signal });
  } catch (cause) {
    progress(
      signal.aborted
        ? `the last archive batch was not stored within ${LAST_BATCH_TIMEOUT_MS / 1_000} s`
        : failureMessage(cause),
    );
    return false;
  }
}

/**
 * Runs beside archiving and base backups, because locks also end while the database is down or backups fail. Several
 * schedulers may do this at once.
 */
async function keepObjectsLocked({
  repository,
  clock,
  signal,
  progress,
}: BackupSchedulerTask): Promise<void> {
  while (repository.objectLock !== undefined && !signal.aborted) {
    await repository.objectLock.renew(signal).catch((cause: unknown) => {
      if (!signal.aborted) progress(failureMessage(cause));
    });
    await clock.sleep(OBJECT_LOCK_INTERVAL_MS, signal);
  }
}

/** Any error other than an OutlastError is a bug, and terminates the process. */
function failureMessage(cause: unknown): string {
  if (!(cause instanceof OutlastError)) throw cause;
  const { code, what, where, next } = cause.failure;
  return `${code} ${what} (${where}); ${next}`;
}

const isRepositoryError = (cause: unknown): boolean =>
  cause instanceof OutlastError && cause.failure.code.startsWith("REPOSITORY_");

/**
 * Base backups and restore tests run concurrently with archiving, but one at a time because each puts load on the host.
 * A failed restore test stays due, so it delays only the next test. Otherwise no other work would get its turn.
 */
function workSlot({ clock, progress, rules }: BackupSchedulerTask) {
  let running: Promise<void> | null = null;
  let notBeforeMs = 0;
  let testNotBeforeMs = 0;
  let testFailures = 0;
  function start(job: Promise<unknown>, signal: AbortSignal, onFailure: (retryMs: number) => void): void {
    running = job
      .catch((cause: unknown) => {
        if (signal.aborted) return;
        progress(failureMessage(cause));
        onFailure(isRepositoryError(cause) ? REPOSITORY_RETRY_MS : WORK_RETRY_MS);
      })
      .then(() => {
        running = null;
      });
  }
  return {
    isFree: () => running === null && clock.nowMs() >= notBeforeMs,
    mayTest: () => clock.nowMs() >= testNotBeforeMs,
    begin(job: Promise<unknown>, signal: AbortSignal): void {
      start(job, signal, (retryMs) => {
        notBeforeMs = clock.nowMs() + retryMs;
      });
    },
    beginTest(job: Promise<unknown>, signal: AbortSignal): void {
      const passed = job.then(() => {
        testFailures = 0;
      });
      start(passed, signal, (retryMs) => {
        testFailures += 1;
        testNotBeforeMs =
          clock.nowMs() + restoreTestRetryMs(testFailures, retryMs, rules.proof?.everyMs ?? 0);
      });
    },
    ended: () => running ?? Promise.resolve(),
  };
}

/**
 * Runs until the log has a gap, the server fails or the lock is lost. If only the repository fails, the log is still
 * received.
 */
async function runWhileActive(
  task: BackupSchedulerTask & RepairPriority,
  role: ActiveSchedulerRole,
  work: ReturnType<typeof workSlot>,
  logOnce: (line: string) => void,
): Promise<void> {
  const { repository, workload, clock, signal, progress } = task;
  const { cluster } = role;
  let records = await repository.records(workload, signal);
  let catalogueReadMs = clock.nowMs();
  let retentionNotBeforeMs = 0;
  /** Expired records can be gone although their data is not, so a failed run is repeated even if nothing else expires. */
  let isPruneDue = false;
  let searchedMs = clock.nowMs();
  let lastDataPart = dailyDataPart(Date.parse(clock.wall()));
  /** Aborts when the first backup has been taken, so that its restore test need not wait for the next archive batch. */
  let firstBackup = new AbortController();
  logOnce(role.activity);
  const warning = otherClusterWarning(records, cluster);
  if (warning !== null) progress(warning);

  function decide() {
    const rules = withDefaultVerification(task.rules, records);
    const wallMs = Date.parse(clock.wall());
    const due = dueBackupWork(records, cluster, rules, wallMs, task.recorder?.testedMs);
    const dataPart = dailyDataPart(wallMs);
    const isDataReadDue = rules.verifiesData === true && dataPart !== lastDataPart;
    const isRetentionDue = (due.toDelete.length > 0 || isPruneDue) && clock.nowMs() >= retentionNotBeforeMs;
    const isLossSearchDue = clock.nowMs() - searchedMs >= LOSS_SEARCH_INTERVAL_MS;
    const isRestoreTestDue = due.isRestoreTestDue && work.mayTest();
    return {
      ...due,
      isRestoreTestDue,
      expires: isRetentionDue,
      searches: isLossSearchDue,
      dataPartToRead: isDataReadDue ? dataPart : null,
      awaitsFirstTest: rules.proof !== null && records.every(({ kind }) => kind === "log"),
      isDue:
        due.backupReason !== null || isRestoreTestDue || isRetentionDue || isLossSearchDue || isDataReadDue,
    };
  }

  /** Others write to the catalogue too: `backup now`, the running work, and an archiver that completes earlier timelines. */
  async function doWhatIsDue(): Promise<void> {
    const isFree = work.isFree();
    if (!(isFree && decide().isDue) && clock.nowMs() - catalogueReadMs < CATALOGUE_REFRESH_MS) return;
    records = await repository.records(workload, signal);
    catalogueReadMs = clock.nowMs();
    task.recorder?.catchUp();
    if (!isFree) return;
    const due = decide();
    if (due.backupReason !== null) {
      progress(`taking a base backup: ${due.backupReason}`);
      const marking = { ...task, repository: forNextBaseBackup(repository, records) };
      work.begin(takeBaseBackup(marking, due.canSpread), signal);
      if (due.awaitsFirstTest) void work.ended().finally(() => firstBackup.abort());
    } else if (due.searches) {
      searchedMs = clock.nowMs();
      const reread = async (isLost: boolean) => {
        if (isLost) records = await repository.records(workload, signal);
      };
      work.begin(repairAfterDataLoss(task).then(reread), signal);
    } else if (due.isRestoreTestDue) {
      const clusterRecords = records.filter((record) => record.cluster === cluster);
      work.beginTest(testLatestBackup(task, clusterRecords), signal);
    } else if (due.dataPartToRead !== null) {
      lastDataPart = due.dataPartToRead;
      progress(`reading part ${lastDataPart} of the repository's data`);
      work.begin(verifyRepository(repository, lastDataPart, signal, progress), signal);
    } else if (due.expires)
      try {
        isPruneDue ||= due.toDelete.some(({ kind }) => kind === "whole");
        await applyRetention(task, records, cluster, isPruneDue);
        isPruneDue = false;
      } catch (cause) {
        if (!signal.aborted) progress(failureMessage(cause));
        retentionNotBeforeMs = clock.nowMs() + WORK_RETRY_MS;
      }
  }

  while (!signal.aborted) {
    await task.repairEnded();
    if (signal.aborted || (await task.isServing?.()) === false) return;
    if (firstBackup.signal.aborted) firstBackup = new AbortController();
    const startedMs = clock.nowMs();
    let [intervalMs, wakeUp] = [role.intervalMs, signal];
    try {
      const shipped = await role.ship(newBackupId(clock.wall()), oldestNeededPosition(records, cluster));
      if (shipped === "not-contiguous") {
        progress("the server's WAL or binlog does not continue the archive: a new base backup will be taken");
        return;
      }
      if (shipped !== null) records.push(shipped);
      await doWhatIsDue();
      logOnce(role.activity);
      wakeUp = AbortSignal.any([signal, firstBackup.signal, role.streamEnded?.() ?? signal]);
    } catch (cause) {
      if (signal.aborted || !isRepositoryError(cause)) throw cause;
      logOnce(failureMessage(cause));
      intervalMs = RETRY_MS;
    }
    await clock.sleep(Math.max(0, intervalMs - (clock.nowMs() - startedMs)), wakeUp);
  }
}

async function takeBaseBackup(task: BackupSchedulerTask, canSpread: boolean): Promise<BackupRecord> {
  const { driver, clock, progress } = task;
  await repairAfterDataLoss(task);
  const id = newBackupId(clock.wall());
  const record = await driver.takeBackup({ ...task, id, name: null, spreadCheckpoint: canSpread });
  progress(
    `backup ${id} completed: ${(record.bytes / 1e6).toFixed(0)} MB in ${(record.tookMs / 1_000).toFixed(1)} s`,
  );
  return record;
}

async function testLatestBackup(
  task: BackupSchedulerTask,
  records: readonly BackupRecord[],
): Promise<BackupRecord> {
  const { progress, rules, directory } = task;
  const choice = chooseBackup(records, { kind: "latest" });
  if ("refused" in choice) throw new RangeError("there is no backup for a restore test");
  progress(`restore test of ${choice.backup.id} started`);
  const testDirectory = join(directory, "trial");
  await removeTree(testDirectory);
  await makeDirectory(testDirectory, 0o700);
  const run = () =>
    runRestoreTest({ ...task, choice, directory: testDirectory, queries: rules.proof?.queries ?? [] });
  const testRecord = await (task.recorder?.record(choice, records, run) ?? run());
  const rows = testRecord.rows == null ? "" : `, with ${testRecord.rows} rows`;
  progress(
    `restore test of ${choice.backup.id} passed in ${(testRecord.tookMs / 1_000).toFixed(1)} s${rows}`,
  );
  for (const { code, what, next } of missingRowsProblems([...records, testRecord]))
    progress(`${code} ${what}; ${next}`);
  return testRecord;
}

/** `records` may have been read while part of the catalogue was unreadable, so the decision is made again from a complete one. */
async function applyRetention(
  task: BackupSchedulerTask,
  records: BackupRecord[],
  cluster: string,
  isPruneDue: boolean,
): Promise<void> {
  const { repository, workload, rules, clock, signal } = task;
  const complete = await repository.records(workload, signal, (problem) => {
    throw new OutlastError({ ...problem, what: `nothing was deleted, because ${problem.what}` });
  });
  const { toDelete } = dueBackupWork(complete, cluster, rules, Date.parse(clock.wall()));
  const deletedIds = new Set(toDelete.map(({ id }) => id));
  if (deletedIds.size > 0 || isPruneDue)
    await repository.drop(
      [...deletedIds],
      isPruneDue || toDelete.some(({ kind }) => kind === "whole"),
      signal,
    );
  records.length = 0;
  for (const record of complete) if (!deletedIds.has(record.id)) records.push(record);
}

// An index repair needs restic's exclusive lock, and restic does not queue for locks. With a short RPO one archive batch follows another
// without a pause, so the repair, and the base backup that waits for it, would never get their turn. The scheduler therefore starts no
// batch during a repair. No batch could be stored then anyway, and WAL or binlog is still received.

interface RepairPriority {
  readonly repository: BackupRepository;
  /**
   * Resolves when the latest repair of `repository` has ended. A failure is reported only to the caller that started
   * the repair.
   */
  readonly repairEnded: () => Promise<unknown>;
}

function withRepairPriority(repository: BackupRepository): RepairPriority {
  let ended: Promise<unknown> = Promise.resolve();
  return {
    repository: {
      ...repository,
      repairIndex(signal) {
        const repair = repository.repairIndex(signal);
        ended = Promise.allSettled([repair]);
        return repair;
      },
    },
    repairEnded: () => ended,
  };
}
