// Verifies a repository and records damage in it, so that status fails until a complete verification passes.
import { definiteError, type Failure, OutlastError } from "../../../core/outcome.ts";
import { failing, type Problem } from "../../../core/problem.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { newBackupId } from "../../../engines/backup/backup-id.ts";
import type { BackupContext } from "../../../engines/backup/contract.ts";
import { backupCoverages } from "../../../engines/backup/coverage.ts";
import { type BackupRepository, VERIFY_FAILED } from "../../../engines/backup/repository-contract.ts";
import type { BackupRecord } from "../../../core/backup.ts";
import { recordedDamageProblems } from "../catalogue/status.ts";
import { LOCAL_SNAPSHOT } from "./local-records.ts";
import { referencedSnapshots } from "./snapshot-references.ts";

type DamageTask = Pick<BackupContext, "repository" | "signal" | "progress">;

const DAMAGE_CODES = ["REPOSITORY_DAMAGED", "BACKUP_DATA_MISSING"];
export const LOSS_SEARCH_TIMEOUT_MS = 120_000;

/**
 * restic deduplicates against its index, so a backup taken after a pack file was lost would succeed and be unrestorable. This runs before
 * every base backup: it records a loss and removes the lost files from the index. Returns whether there was one.
 * With `isSuspected`, only a complete search avoids the repair.
 */
export async function repairAfterDataLoss(task: DamageTask, isSuspected = false): Promise<boolean> {
  const { repository, signal, progress } = task;
  const loss = await repository.findMissingFiles(LOSS_SEARCH_TIMEOUT_MS, signal).catch((cause: unknown) => {
    if (signal.aborted || !(cause instanceof OutlastError)) throw cause;
    // An unreadable old file must not prevent a new backup.
    progress(`warning: ${cause.failure.code} the search for missing files failed: ${cause.failure.what}`);
    return "failed" as const;
  });
  if (loss === "unfinished") progress(UNFINISHED_LOSS_CHECK);
  if (loss === null || (typeof loss === "string" && !isSuspected)) {
    await shareLocalDamageOrWarn(task);
    return false;
  }
  if (typeof loss !== "string")
    progress(
      `warning: ${loss.code} ${loss.what}; earlier backups may be unrestorable, and new ones store that data again`,
    );
  const [recorded] = await Promise.allSettled([recordDamage(task, true)]);
  await repository.repairIndex(signal);
  // The loss is recorded before the repair hides it, but nothing can be stored while an index file is unreadable.
  if (recorded.status === "rejected" || recorded.value !== null)
    warnIfOnlyLocal(await recordDamage(task, true), progress);
  return true;
}

/**
 * No listing reveals a pack file whose contents are corrupt, so restic keeps deduplicating against it. While damage is on record, this
 * reads a new backup and those that it is based on. Throws REPOSITORY_DAMAGED (exit 1) if it cannot be restored.
 * `records` are those of all workloads.
 */
export async function readBackIfDamaged(
  backup: BackupRecord,
  records: readonly BackupRecord[],
  { repository, signal, progress }: DamageTask,
): Promise<void> {
  if (recordedDamageProblems(records).length === 0) return;
  progress(`reading backup ${backup.id} back, because the repository was found damaged`);
  const chain = new Set([backup]);
  for (const { on } of chain) for (const base of records) if (base.id === on) chain.add(base);
  try {
    for (const snapshot of [...chain].flatMap(referencedSnapshots))
      await repository.stream(snapshot, "/", { argv: ["wc", "-c"] }, { signal });
  } catch (cause) {
    if (!(cause instanceof OutlastError && DAMAGE_CODES.includes(cause.failure.code))) throw cause;
    throw definiteError(
      "REPOSITORY_DAMAGED",
      1,
      `backup ${backup.id} is stored, but cannot be restored, because it reuses damaged data: ${cause.failure.what}`,
      repository.location,
      "take a backup into another repository, or repair this one (docs/how-to/backup.md#repair-a-corrupt-repository)",
    );
  }
}

const UNFINISHED_LOSS_CHECK =
  "warning: the search for missing files in the repository reached its time limit: run 'outlast backup verify --read 1%' regularly";

/** `part`: how much of the data is read, such as "10%". Only a complete verification clears recorded damage. */
export async function verifyRepository(
  repository: BackupRepository,
  part: string,
  signal: AbortSignal,
  progress: (line: string) => void,
): Promise<void> {
  try {
    await repository.check(part, signal);
  } catch (cause) {
    if (cause instanceof OutlastError && DAMAGE_CODES.includes(cause.failure.code))
      await recordDamage({ repository, signal }, true).then(
        (refusal) => warnIfOnlyLocal(refusal, progress),
        (failure: unknown) => {
          if (!(failure instanceof OutlastError)) throw failure;
          progress(`the damage could not be recorded, so status may not show it: ${failure.failure.what}`);
        },
      );
    throw cause;
  }
  const records = await repository.records(null, signal);
  const [recorded] = recordedDamageProblems(records);
  if (recorded === undefined) return;
  if (part !== "100%") {
    await shareLocalDamageOrWarn({ repository, signal, progress });
    throw definiteError(VERIFY_FAILED, 1, recorded.what, repository.location, recorded.next);
  }
  const ids = records.filter(({ failed }) => failed === VERIFY_FAILED).map(({ id }) => id);
  await repository.drop(ids, false, signal);
}

/** The record of a failed verification or restore test. */
export function failureRecord(backup: BackupRecord, errorCode: string, at: string): BackupRecord {
  return { ...backup, kind: "proof", id: newBackupId(at), of: null, at, since: at, failed: errorCode };
}

/** One for every workload that has none yet, because restic does not report whose data is affected. */
function newDamageRecords(records: readonly BackupRecord[]): BackupRecord[] {
  return [...Map.groupBy(records, ({ workload }) => workload).values()].flatMap((workloadRecords) => {
    const [newest] = backupCoverages(workloadRecords);
    if (newest === undefined || workloadRecords.some(({ failed }) => failed === VERIFY_FAILED)) return [];
    return [failureRecord(newest.backup, VERIFY_FAILED, clock.wall())];
  });
}

/**
 * Stores the records that exist only on this host in the repository, and with `isFound`, new ones too. New records that the
 * repository refuses are kept on this host. Returns the refusal, or null if there was none.
 */
async function recordDamage(
  { repository, signal }: Omit<DamageTask, "progress">,
  isFound: boolean,
): Promise<Failure | null> {
  const { fallbackRecords } = repository;
  const allLocal = (await fallbackRecords?.read()) ?? [];
  if (!isFound && allLocal.length === 0) return null;
  // Read first, because the repository may be unreadable too after a failed write.
  const records = await repository.records(null, signal);
  const local = allLocal.filter(({ id }) => records.some((record) => record.id === id));
  const isShared = ({ workload }: BackupRecord) =>
    records.some(
      (each) =>
        each.workload === workload && each.failed === VERIFY_FAILED && each.snapshot !== LOCAL_SNAPSHOT,
    );
  const newRecords = isFound ? newDamageRecords(records) : [];
  try {
    for (const record of [...local, ...newRecords])
      if (!isShared(record)) await repository.storeRecord(record, signal);
  } catch (cause) {
    if (!(cause instanceof OutlastError) || fallbackRecords === undefined) throw cause;
    for (const record of newRecords) await fallbackRecords.store(record);
    if (signal.aborted) throw cause;
    return cause.failure;
  }
  await fallbackRecords?.remove(local.map(({ id }) => id));
  return null;
}

const onlyLocal = ({ what }: Pick<Failure, "what">): string =>
  `the damage is recorded only under OUTLAST_STATE, so status may not show it to other users or hosts: ${what}`;
const SHARE_LATER =
  "once the repository is writable, run 'outlast backup status' here, which moves the record into it";

function warnIfOnlyLocal(refusal: Failure | null, progress: DamageTask["progress"]): void {
  if (refusal !== null) progress(`warning: ${onlyLocal(refusal)}; ${SHARE_LATER}`);
}

/** Moves the damage that was recorded on this host into the repository. Returns a problem if the repository refuses. */
export async function shareLocalDamage(
  repository: BackupRepository,
  limitMs: number,
  signal: AbortSignal,
): Promise<Problem[]> {
  const refusal = await withTimeout(limitMs, signal, (timeoutSignal) =>
    recordDamage({ repository, signal: timeoutSignal }, false).catch((cause: unknown) => {
      if (signal.aborted || !timeoutSignal.aborted) throw cause;
      return { what: `the repository did not accept it within ${limitMs / 1_000} s` };
    }),
  );
  return refusal === null ? [] : [failing(VERIFY_FAILED, onlyLocal(refusal), SHARE_LATER)];
}

/** A record that cannot be moved must not prevent a backup. */
async function shareLocalDamageOrWarn(task: DamageTask): Promise<void> {
  const refusal = await recordDamage(task, false).catch((cause: unknown) => {
    if (task.signal.aborted || !(cause instanceof OutlastError)) throw cause;
    return cause.failure;
  });
  warnIfOnlyLocal(refusal, task.progress);
}
