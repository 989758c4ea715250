// Works out what each base backup can be rolled forward to, on each branch, from the records of a repository. Pure.
import type { BackupRecord, TimelineHistory } from "../../core/backup.ts";
import { formatBranch, lastTimeline, branchesSharedUntil } from "./timeline-branch.ts";
import { timestampToMicros } from "./timestamp.ts";
import { distrustOf } from "./untrusted-backups.ts";

/** What one base backup reaches on the last timeline of one branch. */
export interface BackupCoverage {
  readonly backup: BackupRecord;
  readonly branch: TimelineHistory;
  /** Recovery targets `since <= time <= until` can be restored. If `until < since`, only the backup itself can. */
  readonly since: string;
  readonly until: string;
  /** Where the contiguous log ends. */
  readonly untilLsn: number;
  /** Why the backup may restore wrong data. Absent if it is trusted. */
  readonly distrust?: string;
}

/** Engines without timelines have one branch for each cluster. */
const NO_TIMELINES: TimelineHistory = [{ timeline: 0, from: 0, tag: "" }];

export const hasTimelines = (branch: TimelineHistory): boolean => branch !== NO_TIMELINES;

export const laterTimestamp = (a: string, b: string): string =>
  timestampToMicros(b) > timestampToMicros(a) ? b : a;
export const earlierTimestamp = (a: string, b: string): string =>
  timestampToMicros(b) < timestampToMicros(a) ? b : a;

/**
 * Returns the branch of each record of one cluster. Earlier releases stored only a timeline number: such a record lies on the first known
 * timeline of that number, or else on a branch of its own.
 */
export function branchResolver(records: readonly BackupRecord[]): (record: BackupRecord) => TimelineHistory {
  const branchByTimeline = new Map<number, TimelineHistory>();
  for (const { branch } of records)
    for (const [index, { timeline, tag }] of (branch ?? []).entries())
      if (tag === "" && !branchByTimeline.has(timeline))
        branchByTimeline.set(timeline, branch?.slice(0, index + 1) ?? []);
  return ({ branch, engine, line }) => {
    if (branch != null) return branch;
    if (engine !== "postgresql") return NO_TIMELINES;
    if (!branchByTimeline.has(line)) branchByTimeline.set(line, [{ timeline: line, from: 0, tag: "" }]);
    return branchByTimeline.get(line) ?? NO_TIMELINES;
  };
}

/** An archive batch as far as it belongs to a branch: a batch of an ancestor timeline counts only up to the fork. */
export interface BranchBatch {
  readonly log: BackupRecord;
  readonly to: number;
  readonly isOnLastTimeline: boolean;
}

/** `records` are those of one cluster. Sorted by where the batches begin. */
export function batchesOnBranch(records: readonly BackupRecord[], branch: TimelineHistory): BranchBatch[] {
  const branchOf = branchResolver(records);
  const usable: BranchBatch[] = [];
  for (const log of records) {
    if (log.kind !== "log") continue;
    const batchBranch = branchOf(log);
    if (branchesSharedUntil(batchBranch, branch.slice(0, batchBranch.length)) !== Number.POSITIVE_INFINITY)
      continue;
    const to = Math.min(log.to, branchesSharedUntil(batchBranch, branch));
    if (to >= log.from) usable.push({ log, to, isOnLastTimeline: batchBranch.length === branch.length });
  }
  return usable.sort((a, b) => a.log.from - b.log.from);
}

/** Batches that join without a gap. `at` is null if none of them lies on the branch's last timeline. */
interface BatchRun {
  readonly from: number;
  to: number;
  at: string | null;
  atUs: number;
}

function runsOf(batches: readonly BranchBatch[]): BatchRun[] {
  const runs: BatchRun[] = [];
  for (const { log, to, isOnLastTimeline } of batches) {
    let run = runs.at(-1);
    if (run === undefined || log.from > run.to) {
      run = { from: log.from, to, at: null, atUs: Number.NEGATIVE_INFINITY };
      runs.push(run);
    }
    run.to = Math.max(run.to, to);
    const atUs = timestampToMicros(log.at);
    if (isOnLastTimeline && atUs > run.atUs) [run.at, run.atUs] = [log.at, atUs];
  }
  return runs;
}

/** A run that ends exactly at the position counts: it shows until when nothing was written. */
function runAround(runs: readonly BatchRun[], position: number): BatchRun | null {
  let low = 0;
  let high = runs.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((runs[middle]?.from ?? 0) <= position) low = middle + 1;
    else high = middle;
  }
  const run = runs[low - 1];
  return run !== undefined && run.to >= position ? run : null;
}

/** Where the archive of one branch ends, going on from `start`. Another archiver may have continued after a gap, which a spool can fill. */
export const archivedLogEnd = (start: number, records: readonly BackupRecord[]): number =>
  records
    .filter(({ kind }) => kind === "log")
    .sort((a, b) => a.from - b.from)
    .reduce((end, { from, to }) => (from <= end ? Math.max(end, to) : end), start);

export const groupByCluster = <T extends Pick<BackupRecord, "workload" | "cluster">>(
  records: readonly T[],
): T[][] => [...Map.groupBy(records, ({ workload, cluster }) => `${workload} ${cluster}`).values()];

/** Newest backup first. An incremental backup whose full backup is gone covers nothing. */
export function backupCoverages(records: readonly BackupRecord[]): BackupCoverage[] {
  return groupByCluster(records.filter(({ kind }) => kind !== "proof"))
    .flatMap(coveragesOfCluster)
    .map((coverage) => ({ coverage, atUs: timestampToMicros(coverage.backup.at) }))
    .sort((a, b) => b.atUs - a.atUs)
    .map(({ coverage }) => coverage);
}

function coveragesOfCluster(records: readonly BackupRecord[]): BackupCoverage[] {
  const branchOf = branchResolver(records);
  const ids = new Set(records.map(({ id }) => id));
  const backups = records.filter(({ kind, on = null }) => kind === "whole" && (on === null || ids.has(on)));
  const coverages: BackupCoverage[] = [];
  for (const [first, ...others] of Map.groupBy(records, (record) =>
    formatBranch(branchOf(record)),
  ).values()) {
    if (first === undefined) continue;
    const branch = branchOf(first);
    const runs = runsOf(batchesOnBranch(records, branch));
    const primarySince = others.reduce((best, { since }) => earlierTimestamp(best, since), first.since);
    for (const backup of backups) {
      const backupBranch = branchOf(backup);
      const sharedUntilLsn = branchesSharedUntil(backupBranch, branch);
      if (backupBranch.length > branch.length || backup.to > sharedUntilLsn) continue;
      const run = runAround(runs, backup.to);
      const untilLsn = run?.to ?? backup.to;
      if (sharedUntilLsn === Number.POSITIVE_INFINITY)
        coverages.push({
          backup,
          branch,
          since: backup.since,
          until: laterTimestamp(backup.at, run?.at ?? backup.at),
          untilLsn,
        });
      else if (run?.at != null && untilLsn >= lastTimeline(branch).from)
        coverages.push({
          backup,
          branch,
          since: laterTimestamp(backup.since, primarySince),
          until: run.at,
          untilLsn,
        });
    }
  }
  const distrusts = new Map(backups.map((backup) => [backup, distrustOf(backup, backups)]));
  return coverages.map((coverage) => {
    const distrust = distrusts.get(coverage.backup) ?? null;
    return distrust === null ? coverage : { ...coverage, distrust };
  });
}

/**
 * For an untrusted backup, the newest trusted one from which archived WAL leads through everything that it covers. Null if the backup is
 * trusted or has no such substitute. `coverages` are sorted newest first.
 */
export function trustedSubstitute(
  { backup, branch, untilLsn, distrust }: BackupCoverage,
  coverages: readonly BackupCoverage[],
): BackupCoverage | null {
  if (distrust === undefined) return null;
  return (
    coverages.find(
      (each) =>
        each.distrust === undefined &&
        each.backup.workload === backup.workload &&
        each.backup.cluster === backup.cluster &&
        each.backup.to < backup.to &&
        each.untilLsn >= untilLsn &&
        formatBranch(each.branch) === formatBranch(branch),
    ) ?? null
  );
}

/** Omits the untrusted backups that no recovery target depends on. */
export const withoutSubstituted = <C extends BackupCoverage>(coverages: readonly C[]): C[] =>
  coverages.filter((coverage) => trustedSubstitute(coverage, coverages) === null);

/** The name that `--timeline` takes: the number, followed by a digest of the branch if the cluster has several timelines of that number. */
export function timelineName(branch: TimelineHistory, branches: readonly TimelineHistory[]): string {
  const { timeline } = lastTimeline(branch);
  const text = formatBranch(branch);
  const isUnique = branches.every(
    (other) => lastTimeline(other).timeline !== timeline || formatBranch(other) === text,
  );
  return isUnique ? String(timeline) : fullTimelineName(branch);
}

export function fullTimelineName(branch: TimelineHistory): string {
  let digest = 0x811c9dc5; // FNV-1a
  for (const letter of formatBranch(branch)) digest = Math.imul(digest ^ letter.charCodeAt(0), 0x01000193);
  return `${lastTimeline(branch).timeline}.${(digest >>> 8).toString(16).padStart(6, "0")}`;
}

// A workload name can outlive its cluster (initdb, pg_upgrade), or be given to two clusters by mistake. Pure.

/** Null if all of the workload's `records` belong to `cluster`. */
export function otherClusterWarning(records: readonly BackupRecord[], cluster: string): string | null {
  const others = [...new Set(records.map((record) => record.cluster))].filter((other) => other !== cluster);
  if (others.length === 0) return null;
  return `warning: this server is cluster ${cluster}, but "${records[0]?.workload}" also has backups of cluster ${others.join(", ")}. They are kept apart. If these are different databases, give each its own workload name`;
}
