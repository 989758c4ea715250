// Decides what the backup scheduler does next. Pure, except for calendar calculations.
import { CLOCK_SKEW_MS } from "../../../core/clock-skew.ts";
import type { BackupRecord, BackupSpec } from "../../../core/backup.ts";
import { definiteError } from "../../../core/outcome.ts";
import { nextCronRunMs } from "../../../platform/runtime/cron.ts";
import { recordStoredMs } from "../../../engines/backup/backup-id.ts";
import { formatBranch } from "../../../engines/backup/timeline-branch.ts";
import { latestBackupReach, backupReaches } from "../catalogue/catalogue.ts";
import { OBSOLETE_BATCH_GRACE_MS } from "../../../engines/backup/restore-choice.ts";
import { VERIFY_FAILED } from "../../../engines/backup/repository-contract.ts";
import { timestampToMicros } from "../../../engines/backup/timestamp.ts";
import { expiredRecords } from "../catalogue/retention.ts";
import { minimumRpoMs } from "../drivers.ts";
import { lastPassedRestoreTest, statementChangeProblems } from "../catalogue/problems.ts";

export type BackupScheduleRules = Pick<BackupSpec, "schedule" | "recoveryPointMs" | "keep" | "proof">;

export interface DueBackupWork {
  /** The reason for taking a base backup now; null if none is due. */
  readonly backupReason: string | null;
  /** The backup is not urgent: the previous one can still be rolled forward, and the next one is not due soon. */
  readonly canSpread: boolean;
  /** Whether a restore test of the latest backup is due. */
  readonly isRestoreTestDue: boolean;
  readonly toDelete: readonly BackupRecord[];
}

/** `cluster` is the running cluster. Backups of the clusters that it replaced do not count for it. */
const ofCluster = (records: readonly BackupRecord[], cluster: string) =>
  records.filter((record) => record.cluster === cluster);

/** Returns the log position at which the latest base backup starts. Earlier log data is not needed. */
export const oldestNeededPosition = (records: readonly BackupRecord[], cluster: string): number =>
  latestBackupReach(ofCluster(records, cluster))?.backup.from ?? 0;

/**
 * Superseded batches take almost no space, and deleting one costs as much as deleting a hundred, so they are deleted in
 * bulk.
 */
const BATCHES_PER_DELETION = 100;

/**
 * A batch is deleted only if it is redundant even without the recent batches, because a running restore may have chosen
 * it before they were stored.
 */
function deletableRecords(
  allRecords: readonly BackupRecord[],
  cluster: string,
  { keep }: BackupScheduleRules,
  nowMs: number,
): readonly BackupRecord[] {
  const settled = allRecords.filter(
    (record) => record.kind !== "log" || nowMs - recordStoredMs(record) >= OBSOLETE_BATCH_GRACE_MS,
  );
  const unused = new Set(expiredRecords(settled, cluster, keep, nowMs));
  const deletable = expiredRecords(allRecords, cluster, keep, nowMs).filter(
    (record) => record.kind !== "log" || unused.has(record),
  );
  return deletable.length >= BATCHES_PER_DELETION || deletable.some(({ kind }) => kind !== "log")
    ? deletable
    : [];
}

/** `recordedTestMs` is when the proof records last showed a test. A restore test is due if they or the repository lack a recent one. */
export function dueBackupWork(
  allRecords: readonly BackupRecord[],
  cluster: string,
  rules: BackupScheduleRules,
  nowMs: number,
  recordedTestMs: (backup: BackupRecord) => number = () => Number.POSITIVE_INFINITY,
): DueBackupWork {
  const toDelete = deletableRecords(allRecords, cluster, rules, nowMs);
  const records = ofCluster(allRecords, cluster);
  const coverages = backupReaches(records);
  const latest = latestBackupReach(records);
  if (latest === null)
    return { backupReason: "there is no backup yet", canSpread: false, isRestoreTestDue: false, toDelete };
  const { backup, until } = latest;
  const takenMs = Date.parse(backup.at);
  // The data of a backup from an idle or stalled standby is older than the backup. The schedule counts from when it was taken.
  const scheduledMs = coverages
    .map((coverage) => Date.parse(coverage.backup.since))
    .reduce(
      (latest, sinceMs) => (sinceMs > nowMs + CLOCK_SKEW_MS ? latest : Math.max(latest, sinceMs)),
      takenMs,
    );
  // A batch that ends before the backup does is merely behind it: the archiver catches up by itself.
  const hasArchiveGap = records.some(
    ({ kind, to, at, branch }) =>
      kind === "log" &&
      timestampToMicros(at) > timestampToMicros(until) &&
      (to > backup.to || (branch != null && formatBranch(branch) !== formatBranch(latest.branch))),
  );
  const isDamaged = allRecords
    .filter(({ failed }) => failed === VERIFY_FAILED)
    .map(recordStoredMs)
    .some(
      (detectedMs) =>
        detectedMs <= nowMs && coverages.every((coverage) => recordStoredMs(coverage.backup) < detectedMs),
    );
  const trigger = [
    { holds: isDamaged, backupReason: "the repository was found damaged after the last backup" },
    {
      holds: nextCronRunMs(rules.schedule, scheduledMs) <= nowMs,
      backupReason: "the next scheduled backup is due",
    },
    {
      holds: takenMs > nowMs + CLOCK_SKEW_MS,
      backupReason: "the last backup is dated in the future, so a clock was changed",
    },
    { holds: latest.distrust !== undefined, backupReason: `the last backup ${latest.distrust}` },
    { holds: hasArchiveGap, backupReason: "the archive has a gap after the last backup" },
    {
      holds:
        nowMs - scheduledMs >= Math.max(REPEAT_MIN_MS, REPEAT_FACTOR * backup.tookMs) &&
        statementChangeProblems(records).length > 0,
      backupReason: "the binlog since the last backup has statements whose replay may differ",
    },
  ].find(({ holds }) => holds);
  const lastTest = lastPassedRestoreTest(records, coverages);
  const lastTestedMs = Math.min(lastTest === undefined ? 0 : Date.parse(lastTest.at), recordedTestMs(backup));
  return {
    backupReason: trigger?.backupReason ?? null,
    canSpread:
      !hasArchiveGap && !isDamaged && nextCronRunMs(rules.schedule, nowMs) - nowMs >= UNHURRIED_INTERVAL_MS,
    isRestoreTestDue: rules.proof !== null && nowMs - lastTestedMs >= rules.proof.everyMs,
    toDelete,
  };
}

const TEST_RETRY_MAX_MS = 21_600_000;

/** Returns the delay after `failures` >= 1 consecutive failed restore tests. `everyMs` is the interval between tests that pass. */
export const restoreTestRetryMs = (failures: number, firstMs: number, everyMs: number): number =>
  Math.max(firstMs, Math.min(firstMs * 2 ** (failures - 1), everyMs, TEST_RETRY_MAX_MS));

/** If the next backup is at least this far away, the current one may take a few minutes longer than usual. */
const UNHURRIED_INTERVAL_MS = 1_800_000;
/** A session that keeps logging statements must not cause one base backup after another. The factor is of a backup's duration. */
const [REPEAT_MIN_MS, REPEAT_FACTOR] = [900_000, 10];

/** `source` is an engine name or a URL scheme. Throws BACKUP_POINT_TOO_SHORT (exit code 2) if the RPO cannot be met. */
export function refuseUnreachableRpo(
  source: string,
  { schedule, recoveryPointMs }: BackupScheduleRules,
): void {
  const minimumMs = minimumRpoMs(source, schedule);
  if (recoveryPointMs >= minimumMs) return;
  const seconds = (ms: number) => `${Math.ceil(ms / 1_000)}s`;
  throw definiteError(
    "BACKUP_POINT_TOO_SHORT",
    2,
    `backups of ${source} have no continuous archiving, so up to ${seconds(minimumMs)} of data can be lost and an RPO of ${seconds(recoveryPointMs)} cannot be met`,
    "the backup RPO and schedule",
    `take backups more often (--every ${seconds(recoveryPointMs)}), or raise the RPO (--rpo ${seconds(minimumMs)})`,
  );
}
