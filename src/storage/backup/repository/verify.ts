// Verifies a repository and records damage in it, so that status fails until a complete verification passes.
import { OutlastError } from "../../../core/outcome.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { newBackupId } from "../../../engines/backup/backup-id.ts";
import type { BackupContext } from "../../../engines/backup/contract.ts";
import { backupCoverages } from "../../../engines/backup/coverage.ts";
import { type BackupRepository, VERIFY_FAILED } from "../../../engines/backup/repository-contract.ts";
import type { BackupRecord } from "../../../core/backup.ts";
import { LOCAL_SNAPSHOT } from "./local-records.ts";

const DAMAGE = ["REPOSITORY_DAMAGED", "BACKUP_DATA_MISSING"];
const SEARCH_MS = 120_000;

/**
 * restic deduplicates against its index, so a backup taken after a pack file was lost would succeed and be unrestorable. This runs before
 * every base backup: it records a loss and removes the lost files from the index. Returns whether there was one.
 */
export async function repairAfterDataLoss({
  repository,
  signal,
  progress,
}: Pick<BackupContext, "repository" | "signal" | "progress">): Promise<boolean> {
  const loss = await repository.findLoss(SEARCH_MS, signal).catch((cause: unknown) => {
    if (signal.aborted || !(cause instanceof OutlastError)) throw cause;
    // An unreadable old file must not prevent a new backup.
    progress(`warning: ${cause.failure.code} the search for missing files failed: ${cause.failure.what}`);
    return null;
  });
  if (loss === "unfinished") progress(UNFINISHED_LOSS_CHECK);
  if (loss === null || loss === "unfinished") return false;
  progress(
    `warning: ${loss.code} ${loss.what}; earlier backups may be unrestorable, and new ones store that data again`,
  );
  const [recorded] = await Promise.allSettled([recordDamage(repository, signal)]);
  await repository.repairIndex(signal);
  // Nothing can be stored while an index file is unreadable.
  if (recorded.status === "rejected") await recordDamage(repository, signal);
  return true;
}

const UNFINISHED_LOSS_CHECK =
  "warning: the search for missing files in the repository reached its time limit: run 'outlast backup verify --read 1%' regularly";

/** `part`: how much of the data is read, such as "10%". */
export async function verifyRepository(
  repository: BackupRepository,
  part: string,
  signal: AbortSignal,
  progress: (line: string) => void,
): Promise<void> {
  try {
    await repository.check(part, signal);
  } catch (cause) {
    if (cause instanceof OutlastError && DAMAGE.includes(cause.failure.code))
      await recordDamageWithFallback({ repository, signal, progress }).catch((failure: unknown) => {
        if (!(failure instanceof OutlastError)) throw failure;
        progress(`the damage could not be recorded, so status may not show it: ${failure.failure.what}`);
      });
    throw cause;
  }
  if (part !== "100%") return;
  const records = await repository.records(null, signal);
  const ids = records.filter(({ failed }) => failed === VERIFY_FAILED).map(({ id }) => id);
  if (ids.length > 0) await repository.drop(ids, false, signal);
}

/** The record of a failed verification or restore test. */
export function failureRecord(backup: BackupRecord, failed: string, at: string): BackupRecord {
  return { ...backup, kind: "proof", id: newBackupId(at), of: null, at, since: at, failed };
}

/** One for every workload that has none yet, because restic does not report whose data is affected. */
function newDamageRecords(records: readonly BackupRecord[]): BackupRecord[] {
  return [...Map.groupBy(records, ({ workload }) => workload).values()].flatMap((own) => {
    const [newest] = backupCoverages(own);
    if (newest === undefined || own.some(({ failed }) => failed === VERIFY_FAILED)) return [];
    return [failureRecord(newest.backup, VERIFY_FAILED, clock.wall())];
  });
}

async function recordDamage(repository: BackupRepository, signal: AbortSignal): Promise<void> {
  const shared = (await repository.records(null, signal)).filter(
    ({ snapshot }) => snapshot !== LOCAL_SNAPSHOT,
  );
  for (const record of newDamageRecords(shared)) await repository.keepRecord(record, signal);
}

async function recordDamageWithFallback({
  repository,
  signal,
  progress,
}: Pick<BackupContext, "repository" | "signal" | "progress">): Promise<void> {
  // Prepared first, because the repository may be unreadable too after a failed write.
  const fallback = newDamageRecords(await repository.records(null, signal));
  try {
    await recordDamage(repository, signal);
  } catch (cause) {
    if (!(cause instanceof OutlastError) || repository.keepLocalRecord === undefined) throw cause;
    for (const record of fallback) await repository.keepLocalRecord(record);
    progress(
      `warning: the damage is recorded only under OUTLAST_STATE, so status may not show it to other users or hosts: ${cause.failure.what}`,
    );
  }
}
