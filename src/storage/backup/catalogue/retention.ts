// Decides which records retention may delete. Pure.
import type { BackupRecord, RetentionPolicy } from "../../../core/backup.ts";
import { formatBranch, branchesSharedUntil } from "../../../engines/backup/timeline-branch.ts";
import { latestBackupReach } from "./catalogue.ts";
import { clusterLifespans, succeedsCluster } from "./clusters.ts";
import { backupCoverages, groupByCluster, trustedSubstitute } from "../../../engines/backup/coverage.ts";
import { lastRestoreTest } from "./problems.ts";
import { VERIFY_FAILED } from "../../../engines/backup/repository-contract.ts";
import { timestampToMicros } from "../../../engines/backup/timestamp.ts";

const DAY_MS = 86_400_000;
/** Succession is inferred and not proven, so the backups of a predecessor stay at least this long. */
const PREDECESSOR_DAYS_MIN = 30;

const newestFirst = (records: readonly BackupRecord[]): BackupRecord[] =>
  records
    .map((record) => ({ record, atUs: timestampToMicros(record.at) }))
    .sort((a, b) => b.atUs - a.atUs)
    .map(({ record }) => record);

/** What the archiver of `cluster` may delete: its own outdated records, and those of clusters that it succeeded long ago. */
export function expiredRecords(
  records: readonly BackupRecord[],
  cluster: string,
  keep: RetentionPolicy,
  nowMs: number,
): BackupRecord[] {
  const clusterRecords = records.filter((record) => record.cluster === cluster);
  const lifespans = clusterLifespans(records);
  const current = lifespans.find((lifespan) => lifespan.cluster === cluster);
  const hasEnough = clusterRecords.filter(({ kind }) => kind === "whole").length >= Math.max(1, keep.last);
  const beforeUs = (nowMs - Math.max(keep.days, PREDECESSOR_DAYS_MIN) * DAY_MS) * 1_000;
  const expiredClusters = new Set(
    lifespans
      .filter(
        (lifespan) =>
          hasEnough &&
          current !== undefined &&
          succeedsCluster(current, lifespan) &&
          lifespan.lastUs < beforeUs,
      )
      .map((lifespan) => lifespan.cluster),
  );
  return [
    ...outdatedRecords(clusterRecords, keep, nowMs),
    ...records.filter((record) => expiredClusters.has(record.cluster)),
  ];
}

/** The backups that neither rule keeps, and the batches that no kept backup needs. The rules apply to each cluster separately. */
export const outdatedRecords = (
  records: readonly BackupRecord[],
  keep: RetentionPolicy,
  nowMs: number,
): BackupRecord[] =>
  groupByCluster(records).flatMap((clusterRecords) => outdatedOfCluster(clusterRecords, keep, nowMs));

function outdatedOfCluster(
  records: readonly BackupRecord[],
  keep: RetentionPolicy,
  nowMs: number,
): BackupRecord[] {
  const backups = newestFirst(records.filter(({ kind }) => kind === "whole"));
  const kept = new Set(
    backups.filter(
      ({ at }, rank) => rank < Math.max(1, keep.last) || nowMs - Date.parse(at) <= keep.days * DAY_MS,
    ),
  );
  // After a restore to an earlier point, the newest backup lies on an abandoned timeline and an older one leads to the present.
  const latest = latestBackupReach(records);
  if (latest !== null) kept.add(latest.backup);
  const coverages = backupCoverages(records);
  for (const coverage of coverages) {
    const substitute = kept.has(coverage.backup) ? trustedSubstitute(coverage, coverages) : null;
    if (substitute !== null) kept.add(substitute.backup);
  }
  const isNeeded = neededBy([...kept]);
  const bases = new Set([...kept].map(({ on = null }) => on));
  for (const backup of backups) if (bases.has(backup.id)) kept.add(backup); // Kept for its incrementals only, without its log.
  const ids = new Set([...kept].map(({ id }) => id));
  const superseded = redundantBatches(records.filter(({ kind }) => kind === "log"));
  const restoreRecords = newestFirst(records.filter(({ kind }) => kind === "proof"));
  const lastTest = lastRestoreTest(records);
  // Status needs the last result, and each restore test is compared with the one before it, even if their backups are gone.
  const keptRestoreRecords = new Set([
    ...restoreRecords.filter(
      (restoreRecord) =>
        restoreRecord.failed === VERIFY_FAILED ||
        (restoreRecord === lastTest && restoreRecord.failed != null),
    ),
    ...restoreRecords.filter(({ rows = null }) => rows !== null).slice(0, 2),
  ]);
  return records.filter((record) => {
    if (record.kind === "whole") return !kept.has(record);
    if (record.kind === "proof")
      return !keptRestoreRecords.has(record) && (record.of === null || !ids.has(record.of));
    return superseded.has(record) || !isNeeded(record);
  });
}

/** A batch is needed if a kept backup lies in its past, or if it is newer than all of them: a backup may be running. */
function neededBy(backups: readonly BackupRecord[]): (log: BackupRecord) => boolean {
  const newestUs = backups.reduce(
    (best, { at }) => Math.max(best, timestampToMicros(at)),
    Number.NEGATIVE_INFINITY,
  );
  const starts = new Map<string, number>();
  return (log) => {
    const key = formatBranch(log.branch ?? []);
    const start =
      starts.get(key) ??
      backups
        .filter(
          ({ branch, to }) =>
            branch == null || log.branch == null || to <= branchesSharedUntil(branch, log.branch),
        )
        .reduce((best, { from }) => Math.min(best, from), Number.POSITIVE_INFINITY);
    starts.set(key, start);
    return log.to > start || timestampToMicros(log.at) > newestUs;
  };
}

/**
 * The batches of one cluster that others on the same branch make redundant. `containedBatches`: a later batch contains it. `bridgedBatches`: its neighbours
 * overlap. Without the second rule, a busy database would keep one batch for every minute.
 */
function redundantBatches(logs: readonly BackupRecord[]): Set<BackupRecord> {
  const redundant = new Set<BackupRecord>();
  const keyOf = ({ cluster, branch, engine, line: timeline }: BackupRecord) =>
    `${cluster} ${branch != null ? formatBranch(branch) : engine === "postgresql" ? timeline : ""}`;
  for (const branchBatches of Map.groupBy(logs, keyOf).values()) {
    for (const log of containedBatches(branchBatches)) redundant.add(log);
    const remaining = branchBatches.filter((log) => !redundant.has(log));
    for (const timelineBatches of Map.groupBy(remaining, (log) => log.line).values())
      for (const log of bridgedBatches(timelineBatches)) redundant.add(log);
    // The restorable period of a branch begins and ends with times that only one of its batches may know.
    const keepBest = (score: (log: BackupRecord) => number) => {
      const isBetter = (a: BackupRecord, b: BackupRecord) =>
        score(a) > score(b) || (score(a) === score(b) && !redundant.has(a));
      redundant.delete(branchBatches.reduce((best, each) => (isBetter(each, best) ? each : best)));
    };
    keepBest(({ at }) => timestampToMicros(at));
    if ((branchBatches[0]?.branch?.length ?? 0) > 1) keepBest(({ since }) => -timestampToMicros(since));
  }
  return redundant;
}

/** Sorts a batch before every batch that it may contain. */
const widestFirst = (a: BackupRecord, b: BackupRecord): number =>
  a.from - b.from || b.to - a.to || (a.id === b.id ? 0 : a.id > b.id ? -1 : 1);

export function containedBatches(logs: readonly BackupRecord[]): BackupRecord[] {
  const redundant: BackupRecord[] = [];
  /** The furthest end of the preceding batches, by timeline. There is one entry per failover. */
  const furthest = new Map<number, number>();
  /**
   * Records with the same range and ID, which were written twice. Neither supersedes the other, because deletion is by
   * ID.
   */
  let twins: BackupRecord[] = [];
  for (const log of logs.toSorted(widestFirst)) {
    if (twins[0] !== undefined && widestFirst(twins[0], log) !== 0) {
      for (const { line: timeline, to } of twins)
        furthest.set(timeline, Math.max(to, furthest.get(timeline) ?? to));
      twins = [];
    }
    twins.push(log);
    for (const [timeline, to] of furthest)
      if (timeline >= log.line && to >= log.to) {
        redundant.push(log);
        break;
      }
  }
  return redundant;
}

/** `logs` lie on one timeline and none contains another, so each begins and ends later than its predecessor. */
function bridgedBatches(logs: readonly BackupRecord[]): BackupRecord[] {
  const redundant: BackupRecord[] = [];
  const sorted = logs.toSorted(widestFirst);
  let previous = sorted[0];
  for (let index = 1; index < sorted.length - 1; index += 1) {
    const [log, next] = [sorted[index], sorted[index + 1]];
    if (previous === undefined || log === undefined || next === undefined) break;
    if (next.from <= previous.to && log.id !== previous.id && log.id !== next.id) redundant.push(log);
    else previous = log;
  }
  return redundant;
}
