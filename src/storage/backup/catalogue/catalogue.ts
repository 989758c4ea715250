// Determines from a repository's records what can be restored, and which backup and archive batches a restore needs.
// Pure.
import type { BackupRecord, TimelineHistory } from "../../../core/backup.ts";
import { branchAt, formatBranch, lastTimeline } from "../../../engines/backup/timeline-branch.ts";
import {
  type BackupCoverage,
  backupCoverages,
  earlierTimestamp,
  fullTimelineName,
  hasTimelines,
  laterTimestamp,
  timelineName,
} from "../../../engines/backup/coverage.ts";
import { timestampToMicros } from "../../../engines/backup/timestamp.ts";
import { batchesToTarget, type RestoreChoice } from "../../../engines/backup/restore-choice.ts";

/** A base backup with the latest point that it leads to, on any branch. */
export interface BackupReach extends BackupCoverage {
  /** The time of the backup's last successful restore; null if it was never restored. */
  readonly provenAt: string | null;
  readonly provenMs: number | null;
}

/** A period in which every point in time can be restored. */
export interface RestorablePeriod {
  readonly workload: string;
  readonly cluster: string;
  /** As `--timeline` takes it; null for engines without timelines. */
  readonly timeline: string | null;
  readonly branch: TimelineHistory;
  readonly since: string;
  readonly until: string;
  readonly sinceLsn: number;
  readonly untilLsn: number;
}

export type RefusedTarget =
  | { readonly refused: "none" }
  | { readonly refused: "before"; readonly earliest: string }
  | { readonly refused: "after"; readonly latest: string }
  /** The archive has a gap at the target time. */
  | { readonly refused: "gap"; readonly before: string | null; readonly after: string | null }
  | { readonly refused: "name"; readonly names: readonly string[] }
  /** Several branches or clusters fit the target. */
  | { readonly refused: "ambiguous"; readonly candidates: readonly RestorablePeriod[] }
  /** The latest restorable point is on a timeline that the cluster has left for `newer`. */
  | {
      readonly refused: "abandoned";
      readonly newer: number;
      readonly timeline: string;
      readonly until: string;
    }
  /** Nothing restorable has that LSN, timeline or cluster. */
  | { readonly refused: "lsn" | "timeline" | "cluster"; readonly available: readonly RestorablePeriod[] };

/** Narrows a target to one cluster, one timeline, or one base backup (by id or name). */
export interface BackupSelector {
  readonly cluster?: string | undefined;
  readonly timeline?: string | undefined;
  readonly backup?: string | undefined;
}

export type RequestedTarget = BackupSelector &
  (
    | { readonly kind: "latest" }
    | { readonly kind: "moment"; readonly at: string }
    | { readonly kind: "lsn"; readonly lsn: number }
    /** The backup with this id or name, without any log after it. */
    | { readonly kind: "named"; readonly name: string }
  );

const furthest = <C extends BackupCoverage>(best: C, each: C): C =>
  timestampToMicros(each.until) > timestampToMicros(best.until) ? each : best;

/** Returns every base backup, newest first. */
export function backupReaches(records: readonly BackupRecord[]): BackupReach[] {
  const proofs = new Map<string, BackupRecord>();
  for (const proof of records)
    if (proof.kind === "proof" && proof.of !== null) {
      const known = proofs.get(proof.of);
      if (known === undefined || timestampToMicros(proof.at) > timestampToMicros(known.at))
        proofs.set(proof.of, proof);
    }
  return [...Map.groupBy(backupCoverages(records), ({ backup }) => backup).values()].map((own) => {
    const coverage = own.reduce(furthest);
    const proof = proofs.get(coverage.backup.id);
    return { ...coverage, provenAt: proof?.at ?? null, provenMs: proof?.tookMs ?? null };
  });
}

/** The base backup that leads to the latest restorable point; null if there is none. */
export function latestBackupReach(records: readonly BackupRecord[]): BackupReach | null {
  const all = backupReaches(records);
  return all.length === 0 ? null : all.reduce(furthest);
}

const branchKey = ({ backup, branch }: BackupCoverage): string =>
  `${backup.workload} ${backup.cluster} ${formatBranch(branch)}`;
const isPeriod = ({ since, until }: BackupCoverage): boolean =>
  timestampToMicros(since) <= timestampToMicros(until);

/** All restorable periods, oldest first. Between two periods lies a gap. */
export const restorablePeriods = (records: readonly BackupRecord[]): RestorablePeriod[] => {
  const all = backupCoverages(records);
  return periodsOf(all.filter(isPeriod), all);
};

/** Joins overlapping coverages. `all` decides which timelines need their full name. */
function periodsOf(some: readonly BackupCoverage[], all: readonly BackupCoverage[]): RestorablePeriod[] {
  const periods: RestorablePeriod[] = [];
  const distinct = [...new Map(all.map((each) => [branchKey(each), each])).values()];
  for (const own of Map.groupBy(some, branchKey).values()) {
    let open: RestorablePeriod | undefined;
    for (const each of own.toSorted((a, b) => timestampToMicros(a.since) - timestampToMicros(b.since))) {
      const { backup, branch, until, untilLsn } = each;
      const since = earlierTimestamp(each.since, until);
      if (open !== undefined && timestampToMicros(since) <= timestampToMicros(open.until)) {
        open = {
          ...open,
          until: laterTimestamp(open.until, until),
          untilLsn: Math.max(open.untilLsn, untilLsn),
        };
        periods[periods.length - 1] = open;
        continue;
      }
      const { workload, cluster } = backup;
      const siblings = distinct.filter((other) => other.backup.cluster === cluster).map((it) => it.branch);
      const timeline = hasTimelines(branch) ? timelineName(branch, siblings) : null;
      const sinceLsn = Math.max(backup.to, lastTimeline(branch).from);
      open = { workload, cluster, timeline, branch, since, until, sinceLsn, untilLsn };
      periods.push(open);
    }
  }
  return periods.sort((a, b) => timestampToMicros(a.since) - timestampToMicros(b.since));
}

function choiceOf(
  records: readonly BackupRecord[],
  { backup, branch }: BackupCoverage,
  target: Pick<RestoreChoice, "to" | "lsn">,
  logs = batchesToTarget(records, { backup, branch }, target),
): RestoreChoice {
  if (!hasTimelines(branch)) return { backup, logs, ...(logs.length === 0 ? { to: null } : target) };
  const highestTimeline = records.reduce(
    (highest, { cluster, line }) => (cluster === backup.cluster ? Math.max(highest, line) : highest),
    lastTimeline(branch).timeline,
  );
  const followed = logs.length === 0 ? branchAt(branch, Math.max(0, backup.to - 1)) : branch;
  return { backup, logs, ...target, branch: followed, highestTimeline };
}

/** Chooses the latest point that the coverage reaches. */
export function chooseEndOfCoverage(
  records: readonly BackupRecord[],
  coverage: BackupCoverage,
): RestoreChoice {
  const logs = batchesToTarget(records, coverage, { to: null });
  // By LSN, so that neither a clock that was set back nor a commit just after `until` shortens the replay.
  const target = logs.length === 0 ? { to: null } : { to: coverage.until, lsn: coverage.untilLsn };
  return choiceOf(records, coverage, target, logs);
}

const isNamed = ({ id, name }: BackupRecord, wanted: string): boolean => id === wanted || name === wanted;

/** Returns the coverages that match a selector, newest backup first. */
export function selectCoverages(
  all: readonly BackupCoverage[],
  { cluster, timeline, backup }: BackupSelector,
): BackupCoverage[] | RefusedTarget {
  if (all.length === 0) return { refused: "none" };
  const ofCluster = all.filter((each) => cluster === undefined || each.backup.cluster === cluster);
  if (ofCluster.length === 0) return { refused: "cluster", available: periodsOf(all, all) };
  const ofBackup = ofCluster.filter((each) => backup === undefined || isNamed(each.backup, backup));
  if (ofBackup.length === 0)
    return { refused: "name", names: [...new Set(ofCluster.flatMap((each) => each.backup.name ?? []))] };
  if (timeline === undefined) return ofBackup;
  const ofTimeline = ofBackup.filter(
    ({ branch }) =>
      hasTimelines(branch) &&
      [String(lastTimeline(branch).timeline), fullTimelineName(branch)].includes(timeline),
  );
  return ofTimeline.length === 0 ? { refused: "timeline", available: periodsOf(ofBackup, all) } : ofTimeline;
}

/** Refuses if the coverages lie on more than one branch. */
function refuseAmbiguousBranch(
  fitting: readonly BackupCoverage[],
  all: readonly BackupCoverage[],
): RefusedTarget | null {
  return new Set(fitting.map(branchKey)).size > 1
    ? { refused: "ambiguous", candidates: periodsOf(fitting, all) }
    : null;
}

/** Chooses the newest base backup that leads to the target, which leaves the least to replay. */
export function chooseBackup(
  records: readonly BackupRecord[],
  wanted: RequestedTarget,
): RestoreChoice | RefusedTarget {
  const all = backupCoverages(records);
  const some = selectCoverages(all, wanted.kind === "named" ? { ...wanted, backup: wanted.name } : wanted);
  if ("refused" in some) return some;
  switch (wanted.kind) {
    case "named": {
      const own = some.filter(({ backup }) => backup === some[0]?.backup);
      const shortest = own.reduce((best, each) => (each.branch.length < best.branch.length ? each : best));
      return choiceOf(records, shortest, { to: null }, []);
    }
    case "latest":
      return (
        (wanted.timeline === undefined ? null : refuseAmbiguousBranch(some, all)) ??
        chooseEndOfCoverage(records, some.reduce(furthest))
      );
    case "moment":
      return chooseTime(records, some, all, wanted.at, wanted.timeline !== undefined);
    case "lsn":
      return chooseLsn(records, some, all, wanted.lsn, wanted.timeline !== undefined);
    default:
      return wanted satisfies never;
  }
}

/** `followsTimeline`: the user named the branch, so its ancestors count up to the fork whenever they were primary. */
function chooseTime(
  records: readonly BackupRecord[],
  some: readonly BackupCoverage[],
  all: readonly BackupCoverage[],
  at: string,
  followsTimeline: boolean,
): RestoreChoice | RefusedTarget {
  const atUs = timestampToMicros(at);
  const start = (each: BackupCoverage) => (followsTimeline ? each.backup.since : each.since);
  const leading = some.filter(
    (each) => timestampToMicros(start(each)) <= atUs && atUs <= timestampToMicros(each.until),
  );
  // With timelines, a backup under load holds commits later than its `at`. The restore checks that; replay from an older backup is exact.
  const exact = some.find(({ backup }) => timestampToMicros(backup.at) === atUs);
  const refused = refuseAmbiguousBranch(leading, all);
  if (refused !== null) return refused;
  if (exact !== undefined && !(hasTimelines(exact.branch) && leading.length > 0))
    return choiceOf(records, exact, { to: at }, []);
  if (leading[0] !== undefined)
    return {
      ...choiceOf(records, leading[0], { to: at }),
      ...(followsTimeline && { isTimelineNamed: true }),
    };
  const starts = some.map((each) =>
    hasTimelines(each.branch) && isPeriod(each) ? start(each) : each.backup.at,
  );
  const ends = some
    .map((each) => (hasTimelines(each.branch) || isPeriod(each) ? each.until : each.backup.at))
    .filter((until) => timestampToMicros(until) < atUs);
  const laterStarts = starts.filter((time) => timestampToMicros(time) > atUs);
  if (ends.length === 0) return { refused: "before", earliest: starts.reduce(earlierTimestamp) };
  const before = ends.reduce(laterTimestamp);
  return laterStarts.length === 0
    ? { refused: "after", latest: before }
    : { refused: "gap", before, after: laterStarts.reduce(earlierTimestamp) };
}

function chooseLsn(
  records: readonly BackupRecord[],
  some: readonly BackupCoverage[],
  all: readonly BackupCoverage[],
  lsn: number,
  followsTimeline: boolean,
): RestoreChoice | RefusedTarget {
  const leading = some.filter(
    ({ backup, branch, untilLsn }) => hasTimelines(branch) && backup.to <= lsn && lsn <= untilLsn,
  );
  // Before a fork, every descendant has the same WAL as the ancestor.
  const distinct = leading.map((each) =>
    followsTimeline ? each : { ...each, branch: branchAt(each.branch, lsn) },
  );
  const refused = refuseAmbiguousBranch(distinct, all);
  if (refused !== null) return refused;
  const direct = leading.find(({ branch }) => lastTimeline(branch).from <= lsn) ?? leading[0];
  return direct === undefined
    ? { refused: "lsn", available: periodsOf(some, all) }
    : choiceOf(records, direct, { to: null, lsn });
}

/** Describes coverages for a refusal that is decided elsewhere. */
export const periodsOfCoverages = (
  records: readonly BackupRecord[],
  keep: (coverage: BackupCoverage) => boolean,
): RestorablePeriod[] => {
  const all = backupCoverages(records);
  return periodsOf(all.filter(keep), all);
};
