// Detects problems that show in a repository's records even though the stored data is intact. Pure.
import type { Problem } from "../../../core/problem.ts";
import { type BackupRecord, UNLISTED_TABLES } from "../../../core/backup.ts";
import { isExpendable } from "../../../core/plan/expendable.ts";
import { formatBranch } from "../../../engines/backup/timeline-branch.ts";
import { chooseEndOfCoverage, latestBackupReach } from "./catalogue.ts";
import { type BackupCoverage, branchResolver } from "../../../engines/backup/coverage.ts";
import { timestampToMicros } from "../../../engines/backup/timestamp.ts";
import { VERIFY_FAILED } from "../../../engines/backup/repository-contract.ts";
import { zoneChecksum } from "../../../engines/mariadb/backup/system-time-zone.ts";

/** A database rarely shrinks to this fraction of its size in a day. */
const SHRINK_ALARM_FRACTION = 0.1;

export function catalogueProblems(records: readonly BackupRecord[]): Problem[] {
  const problems: Problem[] = [];
  for (const workloadRecords of Map.groupBy(records, ({ workload }) => workload).values()) {
    for (const clusterRecords of Map.groupBy(workloadRecords, (record) => record.cluster).values()) {
      const branchOf = branchResolver(clusterRecords);
      const gaps = [
        ...Map.groupBy(clusterRecords, (record) => formatBranch(branchOf(record))).values(),
      ].flatMap(missingLogProblems);
      const unreachable = unreachableLogProblems(clusterRecords);
      problems.push(...(unreachable.length > 0 ? unreachable : gaps));
    }
    problems.push(
      ...missingRowsProblems(workloadRecords),
      ...failedRestoreTestProblems(workloadRecords),
      ...statementChangeProblems(workloadRecords),
    );
    const baseBackups = workloadRecords
      .filter(({ kind }) => kind === "whole")
      .toSorted((a, b) => Date.parse(b.at) - Date.parse(a.at));
    const [newest, previous] = baseBackups;
    if (newest !== undefined && newest.bytes <= SHRINK_ALARM_FRACTION * (previous?.bytes ?? 0))
      problems.push({
        code: "BACKUP_EMPTY",
        what: `the latest base backup of ${newest.workload}, ${newest.id}, is only ${(newest.bytes / 1e6).toFixed(0)} MB; the previous one, ${previous?.id}, is ${((previous?.bytes ?? 0) / 1e6).toFixed(0)} MB`,
        next: "check that the right database is being backed up and that its data is intact. Until then, restore from the previous backup with 'outlast restore --backup …'",
      });
    else if (newest?.bytes === 0)
      problems.push({
        code: "BACKUP_EMPTY",
        what: `the latest base backup of ${newest.workload}, ${newest.id}, is empty`,
        next: "check that the backup source is correct and mounted",
      });
  }
  return problems;
}

/** A manual restore does not count as a test, because it may skip the validation queries. */
export const lastRestoreTest = (records: readonly BackupRecord[]): BackupRecord | undefined =>
  records
    .filter(({ kind, failed }) => kind === "proof" && failed !== VERIFY_FAILED)
    .filter(({ failed, rows, engine }) => failed != null || rows != null || engine === "files")
    .toSorted((a, b) => timestampToMicros(a.at) - timestampToMicros(b.at))
    .at(-1);

/** Considers only the tests of the given backups. A test of an untrusted backup proves nothing. */
export const lastPassedRestoreTest = (
  records: readonly BackupRecord[],
  backups: readonly Pick<BackupCoverage, "backup" | "distrust">[],
): BackupRecord | undefined =>
  lastRestoreTest(
    records.filter(
      ({ failed, of }) =>
        failed == null && backups.some(({ backup, distrust }) => backup.id === of && distrust === undefined),
    ),
  );

/** Reports a problem if the workload's last restore test failed. */
export function failedRestoreTestProblems(records: readonly BackupRecord[]): Problem[] {
  const last = lastRestoreTest(records);
  if (last?.failed == null) return [];
  if (last.failed === "RESTORE_TEST_NO_SPACE")
    return [
      {
        code: "BACKUP_NOT_PROVEN",
        what: `the last restore test of ${last.workload}, at ${last.at}, was refused, because it could have filled the disk`,
        next: "free disk space on the scheduler's host, or put its work directory (--work-dir) on another file system; its log has the sizes",
      },
    ];
  return [
    {
      code: "BACKUP_NOT_PROVEN",
      what: `the last restore test of ${last.workload}, at ${last.at}, failed with ${last.failed}`,
      next: "see the log of 'outlast backup run' for the cause; it repeats a failed test after five minutes, and the next one that passes clears this problem",
    },
  ];
}

/** Later WAL exists, but it follows a gap or lies on a branch that no base backup leads to. Waiting does not make it restorable. */
export function unreachableLogProblems(records: readonly BackupRecord[]): Problem[] {
  const latest = latestBackupReach(records);
  if (latest === null) return [];
  const { backup, until, untilLsn } = latest;
  const log = records.find(
    ({ kind, cluster, branch, from, at }) =>
      kind === "log" &&
      cluster === backup.cluster &&
      timestampToMicros(at) > timestampToMicros(until) &&
      (from > untilLsn || (branch != null && formatBranch(branch) !== formatBranch(latest.branch))),
  );
  if (log === undefined) return [];
  return [
    {
      code: "BACKUP_LOG_MISSING",
      what: `the archive has a gap with no base backup after it: it continues to ${log.at}, but nothing after ${until} can be restored`,
      next: "take a new base backup",
    },
  ];
}

/** Reports a problem if a restore to the latest point would, on any host, replay statements that may give different rows. */
export function statementChangeProblems(records: readonly BackupRecord[]): Problem[] {
  if (records.every((record) => (record.lastStatement ?? record.lastTimeZoneStatement) === undefined))
    return [];
  const latest = latestBackupReach(records);
  if (latest === null) return [];
  const { backup } = latest;
  const hasAfterBackup = (field: "lastStatement" | "lastTimeZoneStatement") =>
    records.some((record) => record.cluster === backup.cluster && (record[field] ?? 0) >= backup.to);
  if (hasAfterBackup("lastStatement"))
    return [
      {
        code: "BINLOG_HAS_STATEMENTS",
        what: `since base backup ${backup.id}, the binlog has statements whose replay may give different rows; a restore names those that it cannot clear`,
        next: "run 'outlast backup now'; if this recurs, look for a session whose binlog_format is not ROW, a table that is versioned by transaction ID, DDL that fills a column, adds AUTO_INCREMENT or redefines a column while no archiver ran, or server restarts while none ran",
      },
    ];
  if (!hasAfterBackup("lastTimeZoneStatement")) return [];
  const zones = [backup, ...chooseEndOfCoverage(records, latest).logs].map(({ systemTimeZone }) =>
    systemTimeZone === undefined ? null : zoneChecksum(systemTimeZone),
  );
  if (zones.every((zone) => zone !== null && zone === zones[0])) return [];
  return [
    {
      code: "BINLOG_HAS_STATEMENTS",
      what: `since base backup ${backup.id}, statements used the source's system time zone, which ${zones.includes(null) ? "was not recorded" : "has changed"}, so restored times may be shifted`,
      next: "run 'outlast backup now'",
    },
  ];
}

const GENERATED_COLUMN_REMEDY =
  "make the column a virtual or an ordinary one, or list \"column DATABASE.TABLE.NAME\" as expendable and restart the scheduler (docs/reference/engine-limits.md#stored-generated-columns); then run 'outlast backup now'";

/** Reports a problem if a restore to the latest point would compute a stored generated column again that may depend on the writer's settings. */
export function generatedWriteProblems(records: readonly BackupRecord[]): Problem[] {
  const marked = records.filter(({ generatedTable }) => generatedTable !== undefined);
  const unlisted = records.filter(({ storedTables }) => storedTables === UNLISTED_TABLES);
  const accepting = records.filter(({ kind, expendable }) => kind === "log" && expendable !== undefined);
  const backup =
    marked.length + unlisted.length + accepting.length === 0 ? undefined : latestBackupReach(records)?.backup;
  if (backup === undefined) return [];
  if (backup.generatedTable !== undefined)
    return [
      {
        code: "GENERATED_VALUES_DIFFER",
        what: `base backup ${backup.id} is a dump, and loading it may give stored generated columns other values, such as in ${backup.generatedTable}; a restore checks each column`,
        next: GENERATED_COLUMN_REMEDY,
      },
    ];
  const last = marked
    .filter(
      ({ cluster, lastGeneratedWrite = -1 }) => cluster === backup.cluster && lastGeneratedWrite >= backup.to,
    )
    .toSorted((a, b) => a.to - b.to)
    .at(-1);
  if (last === undefined)
    return [...unlistedTableProblems(records, backup), ...acceptanceProblems(accepting, backup)];
  return [
    {
      code: "GENERATED_VALUES_DIFFER",
      what: `since base backup ${backup.id}, the source has had a stored generated column that may depend on a session setting, so a replay is unverified: ${last.generatedTable}`,
      next: GENERATED_COLUMN_REMEDY,
    },
  ];
}

/** A restore accepts only the columns that were expendable when its base backup was taken. */
function acceptanceProblems(batches: readonly BackupRecord[], backup: BackupRecord): Problem[] {
  const missing = batches
    .filter(({ cluster, to }) => cluster === backup.cluster && to > backup.to)
    .flatMap(({ expendable = [] }) => expendable)
    .find((entry) => !isExpendable(backup.expendable ?? [], entry));
  if (missing === undefined) return [];
  return [
    {
      code: "GENERATED_VALUES_DIFFER",
      what: `the archiver accepts "${missing}" as expendable, but base backup ${backup.id} was taken without that entry, so a replay is unverified`,
      next: "run 'outlast backup now' with the same plan or --expendable flags as 'outlast backup run'",
    },
  ];
}

/** The first batch with a list accounts for the writes of the earlier ones. */
function unlistedTableProblems(records: readonly BackupRecord[], backup: BackupRecord): Problem[] {
  const last = records
    .filter(({ kind, cluster, to }) => kind === "log" && cluster === backup.cluster && to > backup.to)
    .toSorted((a, b) => a.to - b.to || timestampToMicros(a.since) - timestampToMicros(b.since))
    .at(-1);
  if (last?.storedTables !== UNLISTED_TABLES) return [];
  return [
    {
      code: "GENERATED_VALUES_DIFFER",
      what: "the archiver has not yet listed the source's stored generated columns, so it is unknown whether a replay may change any",
      next: "wait for two more batches; if this stays, check that the backup account can read information_schema.COLUMNS within ten minutes",
    },
  ];
}

/** The row counts from one workload's restore tests, newest first. */
const rowCounts = (records: readonly BackupRecord[]) =>
  records
    .flatMap(({ rows = null, at, workload }) => (rows === null ? [] : [{ rows, at, workload }]))
    .toSorted((a, b) => Date.parse(b.at) - Date.parse(a.at));

/** Compares row counts, because data files do not shrink when rows are deleted. */
export function missingRowsProblems(records: readonly BackupRecord[]): Problem[] {
  const [newest, previous] = rowCounts(records);
  if (newest === undefined || previous === undefined || newest.rows >= SHRINK_ALARM_FRACTION * previous.rows)
    return [];
  return [
    {
      code: "BACKUP_EMPTY",
      what: `the last restore test of ${newest.workload} found only ${newest.rows} rows; the previous one, at ${previous.at}, found ${previous.rows}`,
      next: "check whether the rows were deleted on purpose. If not, recover them with 'outlast restore --target-query …' before the earlier backups expire",
    },
  ];
}

/**
 * Finds archive batches that are not contiguous with the preceding record. A gap that ends at a base backup is allowed.
 */
function missingLogProblems(records: readonly BackupRecord[]): Problem[] {
  const problems: Problem[] = [];
  const parts = records
    .filter(({ kind }) => kind !== "proof")
    .toSorted((a, b) => a.from - b.from || (a.kind === "whole" ? -1 : 1));
  let last = parts[0];
  for (const part of parts) {
    if (last !== undefined && part.kind === "log" && part.from > last.to)
      problems.push({
        code: "BACKUP_LOG_MISSING",
        what: `the WAL or binlog archive of ${part.workload} has a gap after ${last.at}: point-in-time recovery is not possible from then until the next base backup or ${part.at}`,
        next: "take a new base backup with 'outlast backup now', then find out what deleted files from the repository",
      });
    if (last === undefined || part.to > last.to) last = part;
  }
  return problems;
}
