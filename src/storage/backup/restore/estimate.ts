// Estimates how long a restore will take. Pure.
import type { BackupRecord } from "../../../core/backup.ts";
import type { RestoreChoice } from "../../../engines/backup/restore-choice.ts";

export interface RestoreEstimate {
  readonly ms: number;
  /** The basis of the estimate, so that the user can judge its reliability. */
  readonly by: string;
}

/** The overhead of starting and stopping the server and querying the repository. */
const FIXED_MS = 5_000;
/** How much longer restoring a backup is assumed to take than creating it. */
const SLOWDOWN_FACTOR = 1.2;

const RESTORES_CONSIDERED = 3;

/** The size of what a restore reads: the backup and the logs that it replays. */
export const restoreBytes = ({ backup, logs }: RestoreChoice): number =>
  backup.bytes + (backup.brought ?? 0) + logs.reduce((sum, log) => sum + log.bytes, 0);

export function estimateRestore(records: readonly BackupRecord[], choice: RestoreChoice): RestoreEstimate {
  const { backup } = choice;
  const bytes = restoreBytes(choice);
  const restoreTests = records
    .filter(({ of, workload }) => of !== null && workload === backup.workload)
    .toSorted((a, b) => Date.parse(b.at) - Date.parse(a.at));
  // The median, so that one restore from a stalled repository does not decide.
  const typical = restoreTests
    .slice(0, RESTORES_CONSIDERED)
    .map(({ at, tookMs, bytes: backupBytes, restoredBytes = backupBytes }) => ({
      at,
      msPerByte: tookMs / restoredBytes,
    }))
    .toSorted((a, b) => a.msPerByte - b.msPerByte)
    .at(Math.floor(Math.min(restoreTests.length, RESTORES_CONSIDERED) / 2));
  if (typical !== undefined)
    return {
      ms: Math.max(FIXED_MS, typical.msPerByte * bytes),
      by: `estimated from the restore at ${typical.at}`,
    };
  const fullBackup = records.find(({ id }) => id === backup.on) ?? backup;
  const ms = FIXED_MS + (SLOWDOWN_FACTOR * fullBackup.tookMs * bytes) / fullBackup.bytes;
  return { ms, by: "estimated from how long the backup took" };
}
