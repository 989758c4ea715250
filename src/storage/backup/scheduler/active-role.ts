// Represents the active scheduler's exclusive role: archiving the log or, for an engine without one, holding the backup
// lock. The scheduler treats both alike.
import { ARCHIVE_BATCHES_PER_RPO } from "../../../core/backup.ts";
import type { BackupRecord } from "../../../core/backup.ts";
import type { AnyBackupDriver, LogArchiverTask } from "../../../engines/backup/contract.ts";

export interface ActiveSchedulerRole extends AsyncDisposable {
  readonly cluster: string;
  /** A description of the current activity, for the user. */
  readonly activity: string;
  /** The interval between iterations of the scheduler. */
  readonly intervalMs: number;
  /** Aborted with the reason if another scheduler may have taken over. */
  readonly lost: AbortSignal;
  /** See `LogArchiver.streamEnded`. Absent if the engine has no log. */
  streamEnded?(): AbortSignal;
  /** Archives everything written so far. Returns null if the engine has no log. For "not-contiguous", see `Following`. */
  ship(id: string, oldestNeededPosition: number): Promise<BackupRecord | null | "not-contiguous">;
}

/** Checking whether a backup is due is cheap. */
const POLL_MS = 1_000;

export async function becomeActiveScheduler(
  driver: AnyBackupDriver,
  task: LogArchiverTask,
  recoveryPointMs: number,
): Promise<ActiveSchedulerRole | "taken"> {
  if ("startArchiver" in driver) {
    const archiver = await driver.startArchiver(task);
    if (archiver === "taken") return "taken";
    return {
      cluster: archiver.cluster,
      activity: "continuous archiving is running",
      intervalMs: recoveryPointMs / ARCHIVE_BATCHES_PER_RPO,
      lost: new AbortController().signal, // the archiver has its own lock on the server
      streamEnded: () => archiver.streamEnded(),
      ship: (id, oldestNeededPosition) => archiver.archiveBatch(id, oldestNeededPosition),
      [Symbol.asyncDispose]: () => archiver[Symbol.asyncDispose](),
    };
  }
  const lock = await driver.holdSchedulerLock(task);
  if (lock === "taken") return "taken";
  return {
    cluster: lock.cluster,
    activity: "taking backups on schedule",
    intervalMs: POLL_MS,
    lost: lock.lockLost,
    ship: () => Promise.resolve(null),
    [Symbol.asyncDispose]: () => lock[Symbol.asyncDispose](),
  };
}
