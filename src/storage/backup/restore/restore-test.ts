// Verifies a backup by restoring it, starting the database and running the user's validation queries. The database of a
// restore test is isolated, and is deleted afterwards.
import { dirname } from "node:path";
import type { BackupRecord, ValidationQuery } from "../../../core/backup.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { diskSpace } from "../../../platform/runtime/files/disk-space.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { newBackupId } from "../../../engines/backup/backup-id.ts";
import { isTruthyAnswer } from "../../../engines/backup/validation-query.ts";
import type { RestoreChoice } from "../../../engines/backup/restore-choice.ts";
import type {
  AnyBackupDriver,
  RestoreDelivery,
  RestoreResult,
  BackupContext,
} from "../../../engines/backup/contract.ts";
import { isDataProblem } from "../../../engines/backup/host-problems.ts";
import { restoreBytes } from "./estimate.ts";
import { withRestoreSteps } from "./progress.ts";
import { requireRestoreTestSpace } from "./test-space.ts";
import { failureRecord } from "../repository/verify.ts";

export interface VerifiedRestoreTask extends BackupContext {
  readonly driver: AnyBackupDriver;
  readonly choice: RestoreChoice;
  readonly directory: string;
  readonly queries: readonly ValidationQuery[];
  readonly isRestoreTest?: true;
  readonly delivery?: RestoreDelivery;
  /** Path of the progress file (progress.ts). If absent, the restore cannot be resumed. */
  readonly progressFile?: string;
  /** Runs once the data is in place, even if its validation then fails. */
  readonly onRestored?: (restored: RestoreResult) => Promise<void>;
  readonly clock: Clock;
}

export interface VerifiedRestore {
  readonly restored: RestoreResult;
  /** The record of this restore. It is not stored in the repository if the restore resumed an earlier attempt. */
  readonly testRecord: BackupRecord;
}

/** Restores, then records the success and its duration in the repository if that is writable. */
export async function restoreAndVerify(task: VerifiedRestoreTask): Promise<VerifiedRestore> {
  const { driver, choice, repository, progressFile, clock, signal } = task;
  const startedMs = clock.nowMs();
  const { value: restored, wasResumed } =
    progressFile === undefined
      ? { value: await driver.restore(task), wasResumed: false }
      : await withRestoreSteps({ ...task, progressFile }, (resumableSteps) =>
          driver.restore({ ...task, resumableSteps }),
        );
  const tookMs = Math.round(clock.nowMs() - startedMs - (restored.counted?.tookMs ?? 0));
  const at = clock.wall();
  const { backup } = choice;
  const testRecord: BackupRecord = {
    ...backup,
    kind: "proof",
    id: newBackupId(at),
    of: backup.id,
    at,
    since: at,
    tookMs,
    restoredBytes: restoreBytes(choice),
    rows: task.isRestoreTest === true ? (restored.counted?.rows ?? null) : null,
  };
  await task.onRestored?.(restored);
  refuseEmpty(restored, task.queries, backup.id);
  const doubt = restored.problems?.find(isDataProblem);
  if (doubt !== undefined && task.isRestoreTest === true)
    throw new OutlastError(
      {
        code: doubt.code,
        definite: true,
        what: doubt.what,
        where: `backup ${backup.id}`,
        next:
          doubt.code === "BINLOG_HAS_STATEMENTS"
            ? "take a new base backup with 'outlast backup now'"
            : doubt.next,
      },
      1,
    );
  if (doubt !== undefined) return { restored, testRecord }; // it does not verify the backup
  if (wasResumed) return { restored, testRecord }; // its duration would make the next estimate too short
  await repository.storeRecord(testRecord, signal).catch((cause: unknown) => {
    if (signal.aborted || !(cause instanceof OutlastError)) throw cause;
    // The restore has succeeded even if the repository is read-only or full.
    const { what, next } = cause.failure;
    task.progress(
      task.isRestoreTest === true
        ? `the successful restore could not be recorded in the repository: ${what}; ${next}`
        : `the restore succeeded, but is not recorded in the repository: ${what}. No action is needed: the copy does not depend on that record`,
    );
  });
  return { restored, testRecord };
}

/** A restore test. A failure is recorded too, so that status reports it. The directory is removed in any case. */
export async function runRestoreTest(task: VerifiedRestoreTask): Promise<BackupRecord> {
  try {
    requireRestoreTestSpace(task.choice, await diskSpace(dirname(task.directory)), task.directory);
    return (await restoreAndVerify({ ...task, isRestoreTest: true })).testRecord;
  } catch (cause) {
    if (!task.signal.aborted && cause instanceof OutlastError) await recordFailure(task, cause.failure.code);
    throw cause;
  } finally {
    await removeTree(task.directory);
  }
}

async function recordFailure(
  { choice, repository, clock, signal, progress }: VerifiedRestoreTask,
  code: ErrorCode,
): Promise<void> {
  const record = failureRecord(choice.backup, code, clock.wall());
  await repository.storeRecord(record, signal).catch((cause: unknown) => {
    if (!(cause instanceof OutlastError)) throw cause;
    progress(`the failed restore test could not be recorded: ${cause.failure.what}`);
  });
}

/** A database can start and still have lost its data. The validation queries detect that. */
function refuseEmpty(
  { answers: results }: RestoreResult,
  queries: readonly ValidationQuery[],
  id: string,
): void {
  const index = results.findIndex((result) => !isTruthyAnswer(result));
  const query = queries[index];
  if (query === undefined) return;
  throw new OutlastError(
    {
      code: "BACKUP_NOT_PROVEN",
      definite: true,
      what: `the validation query "${query.text}" returned ${results[index] ?? "NULL or no rows"} on the restored database`,
      where: `backup ${id}, database ${query.database}`,
      next: "check the query; if it is correct, try an earlier point with 'outlast restore --target-time …'",
    },
    1,
  );
}
