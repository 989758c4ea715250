// Decides which PostgreSQL base backups may restore wrong data although they are stored intact. Pure.
import type { BackupRecord, TimelineHistory } from "../../core/backup.ts";
import { type Problem, unverified } from "../../core/problem.ts";
import { compareVersions } from "../../core/text/version-number.ts";
import { branchesSharedUntil } from "./timeline-branch.ts";

/**
 * Earlier releases can leave changed blocks out of an incremental backup. The stale pages have valid checksums, so no restore test
 * detects that (release notes of PostgreSQL 17.12 and 18.7).
 */
export const hasReliableIncrementals = (version: string): boolean =>
  compareVersions(version, version.startsWith("17.") ? "17.12" : "18.7") >= 0;

/** Whether all of the backup lies in the past of `branch`, and none of it on an abandoned timeline. */
export const liesOnBranch = ({ branch: own, to }: BackupRecord, branch: TimelineHistory): boolean =>
  own != null && to <= branchesSharedUntil(own, branch);

/** Returns why the backup is untrusted, as the predicate of a sentence; null if it is trusted. `records` include its full backup. */
export function distrustOf(backup: BackupRecord, records: readonly BackupRecord[]): string | null {
  if (backup.hasPageErrors === true) return "contains pages with checksum errors";
  const fullBackup = backup.on == null ? undefined : records.find(({ id }) => id === backup.on);
  if (fullBackup === undefined) return null;
  const old = [backup, fullBackup].find(({ version }) => !hasReliableIncrementals(version));
  if (old !== undefined)
    return `is an incremental backup that depends on PostgreSQL ${old.version}, and releases before 17.12 and 18.7 can omit changed blocks`;
  return liesOnBranch(fullBackup, backup.branch ?? [])
    ? null
    : "is an incremental backup whose full backup ends on an abandoned timeline";
}

/** The problem of a database that was restored from `backup`, if it has one. */
export function untrustedRestoreProblems(backup: BackupRecord, records: readonly BackupRecord[]): Problem[] {
  const distrust = distrustOf(backup, records);
  if (distrust === null) return [];
  return [
    unverified(
      "BACKUP_UNTRUSTED",
      `the restored data may be wrong: backup ${backup.id} ${distrust}`,
      "restore without --backup, which uses an earlier backup and the WAL archive if they reach the target. If they do not, run pg_amcheck and check the data before you rely on it",
    ),
  ];
}
