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
  trustedSubstitute,
  withoutSubstituted,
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
  const latestRestores = new Map<string, BackupRecord>();
  for (const restoreRecord of records)
    if (restoreRecord.kind === "proof" && restoreRecord.of !== null) {
      const previous = latestRestores.get(restoreRecord.of);
      if (previous === undefined || timestampToMicros(restoreRecord.at) > timestampToMicros(previous.at))
        latestRestores.set(restoreRecord.of, restoreRecord);
    }
  return [...Map.groupBy(backupCoverages(records), ({ backup }) => backup).values()].map((ofBackup) => {
    const coverage = ofBackup.reduce(furthest);
    const restoreRecord = latestRestores.get(coverage.backup.id);
    return { ...coverage, provenAt: restoreRecord?.at ?? null, provenMs: restoreRecord?.tookMs ?? null };
  });
}

/** The base backup that leads to the latest restorable point; null if there is none. */
export function latestBackupReach(records: readonly BackupRecord[]): BackupReach | null {
  const allCoverages = withoutSubstituted(backupReaches(records));
  return allCoverages.length === 0 ? null : allCoverages.reduce(furthest);
}

const branchKey = ({ backup, branch }: BackupCoverage): string =>
  `${backup.workload} ${backup.cluster} ${formatBranch(branch)}`;
const isPeriod = ({ since, until }: BackupCoverage): boolean =>
  timestampToMicros(since) <= timestampToMicros(until);

/** All restorable periods, oldest first. Between two periods lies a gap. */
export const restorablePeriods = (records: readonly BackupRecord[]): RestorablePeriod[] => {
  const allCoverages = backupCoverages(records);
  return periodsOf(allCoverages.filter(isPeriod), allCoverages);
};

/** Joins overlapping coverages. `allCoverages` decides which timelines need their full name. */
function periodsOf(
  selected: readonly BackupCoverage[],
  allCoverages: readonly BackupCoverage[],
): RestorablePeriod[] {
  const periods: RestorablePeriod[] = [];
  const distinct = [...new Map(allCoverages.map((each) => [branchKey(each), each])).values()];
  for (const ofBranch of Map.groupBy(selected, branchKey).values()) {
    let openPeriod: RestorablePeriod | undefined;
    for (const each of ofBranch.toSorted((a, b) => timestampToMicros(a.since) - timestampToMicros(b.since))) {
      const { backup, branch, until, untilLsn } = each;
      const since = earlierTimestamp(each.since, until);
      if (openPeriod !== undefined && timestampToMicros(since) <= timestampToMicros(openPeriod.until)) {
        openPeriod = {
          ...openPeriod,
          until: laterTimestamp(openPeriod.until, until),
          untilLsn: Math.max(openPeriod.untilLsn, untilLsn),
        };
        periods[periods.length - 1] = openPeriod;
        continue;
      }
      const { workload, cluster } = backup;
      const siblings = distinct
        .filter((other) => other.backup.cluster === cluster)
        .map((coverage) => coverage.branch);
      const timeline = hasTimelines(branch) ? timelineName(branch, siblings) : null;
      const sinceLsn = Math.max(backup.to, lastTimeline(branch).from);
      openPeriod = { workload, cluster, timeline, branch, since, until, sinceLsn, untilLsn };
      periods.push(openPeriod);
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
    (highest, { cluster, line: timeline }) =>
      cluster === backup.cluster ? Math.max(highest, timeline) : highest,
    lastTimeline(branch).timeline,
  );
  const followedBranch = logs.length === 0 ? branchAt(branch, Math.max(0, backup.to - 1)) : branch;
  return { backup, logs, ...target, branch: followedBranch, highestTimeline };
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

const isNamed = ({ id, name }: BackupRecord, idOrName: string): boolean =>
  id === idOrName || name === idOrName;

/** Returns the coverages that match a selector, newest backup first. */
export function selectCoverages(
  allCoverages: readonly BackupCoverage[],
  { cluster, timeline, backup }: BackupSelector,
): BackupCoverage[] | RefusedTarget {
  if (allCoverages.length === 0) return { refused: "none" };
  const ofCluster = allCoverages.filter((each) => cluster === undefined || each.backup.cluster === cluster);
  if (ofCluster.length === 0) return { refused: "cluster", available: periodsOf(allCoverages, allCoverages) };
  const ofBackup = ofCluster.filter((each) => backup === undefined || isNamed(each.backup, backup));
  if (ofBackup.length === 0)
    return { refused: "name", names: [...new Set(ofCluster.flatMap((each) => each.backup.name ?? []))] };
  if (timeline === undefined) return ofBackup;
  const ofTimeline = ofBackup.filter(
    ({ branch }) =>
      hasTimelines(branch) &&
      [String(lastTimeline(branch).timeline), fullTimelineName(branch)].includes(timeline),
  );
  return ofTimeline.length === 0
    ? { refused: "timeline", available: periodsOf(ofBackup, allCoverages) }
    : ofTimeline;
}

/** Refuses if the coverages lie on more than one branch. */
function refuseAmbiguousBranch(
  fitting: readonly BackupCoverage[],
  allCoverages: readonly BackupCoverage[],
): RefusedTarget | null {
  return new Set(fitting.map(branchKey)).size > 1
    ? { refused: "ambiguous", candidates: periodsOf(fitting, allCoverages) }
    : null;
}

/**
 * Chooses the newest trusted base backup that leads to the target, which leaves the least to replay. An untrusted one is chosen only if no
 * other leads there, or if the user selects it by its id.
 */
export function chooseBackup(
  records: readonly BackupRecord[],
  target: RequestedTarget,
): RestoreChoice | RefusedTarget {
  const allCoverages = backupCoverages(records);
  const choice = chooseNewestBackup(records, allCoverages, target);
  if ("refused" in choice) return choice;
  const { backup, branch = [], logs, to, lsn } = choice;
  if (backup.id === (target.kind === "named" ? target.name : target.backup)) return choice;
  const coverage = allCoverages.find(
    (each) => each.backup === backup && formatBranch(each.branch) === formatBranch(branch),
  );
  const substitute = coverage === undefined ? null : trustedSubstitute(coverage, allCoverages);
  if (substitute === null) return choice;
  const point =
    logs.length === 0 ? { to: backup.at, lsn: backup.to - 1 } : { to, ...(lsn !== undefined && { lsn }) };
  return { ...choice, ...choiceOf(records, substitute, point) };
}

function chooseNewestBackup(
  records: readonly BackupRecord[],
  allCoverages: readonly BackupCoverage[],
  target: RequestedTarget,
): RestoreChoice | RefusedTarget {
  const selected = selectCoverages(
    allCoverages,
    target.kind === "named" ? { ...target, backup: target.name } : target,
  );
  if ("refused" in selected) return selected;
  switch (target.kind) {
    case "named": {
      const ofBackup = selected.filter(({ backup }) => backup === selected[0]?.backup);
      const shortest = ofBackup.reduce((best, each) =>
        each.branch.length < best.branch.length ? each : best,
      );
      return choiceOf(records, shortest, { to: null }, []);
    }
    case "latest":
      return (
        (target.timeline === undefined ? null : refuseAmbiguousBranch(selected, allCoverages)) ??
        chooseEndOfCoverage(records, selected.reduce(furthest))
      );
    case "moment":
      return chooseTime(records, selected, allCoverages, target.at, target.timeline !== undefined);
    case "lsn":
      return chooseLsn(records, selected, allCoverages, target.lsn, target.timeline !== undefined);
    default:
      return target satisfies never;
  }
}

/** `followsTimeline`: the user named the branch, so its ancestors count up to the fork whenever they were primary. */
function chooseTime(
  records: readonly BackupRecord[],
  selected: readonly BackupCoverage[],
  allCoverages: readonly BackupCoverage[],
  at: string,
  followsTimeline: boolean,
): RestoreChoice | RefusedTarget {
  const atUs = timestampToMicros(at);
  const start = (each: BackupCoverage) => (followsTimeline ? each.backup.since : each.since);
  const covering = selected.filter(
    (each) => timestampToMicros(start(each)) <= atUs && atUs <= timestampToMicros(each.until),
  );
  // With timelines, a backup under load holds commits later than its `at`. The restore checks that; replay from an older backup is exact.
  const exact = selected.find(({ backup }) => timestampToMicros(backup.at) === atUs);
  const refused = refuseAmbiguousBranch(covering, allCoverages);
  if (refused !== null) return refused;
  if (exact !== undefined && !(hasTimelines(exact.branch) && covering.length > 0))
    return choiceOf(records, exact, { to: at }, []);
  if (covering[0] !== undefined)
    return {
      ...choiceOf(records, covering[0], { to: at }),
      ...(followsTimeline && { isTimelineNamed: true }),
    };
  const starts = selected.map((each) =>
    hasTimelines(each.branch) && isPeriod(each) ? start(each) : each.backup.at,
  );
  const ends = selected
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
  selected: readonly BackupCoverage[],
  allCoverages: readonly BackupCoverage[],
  lsn: number,
  followsTimeline: boolean,
): RestoreChoice | RefusedTarget {
  const covering = selected.filter(
    ({ backup, branch, untilLsn }) => hasTimelines(branch) && backup.to <= lsn && lsn <= untilLsn,
  );
  // Before a fork, every descendant has the same WAL as the ancestor.
  const distinct = covering.map((each) =>
    followsTimeline ? each : { ...each, branch: branchAt(each.branch, lsn) },
  );
  const refused = refuseAmbiguousBranch(distinct, allCoverages);
  if (refused !== null) return refused;
  const direct = covering.find(({ branch }) => lastTimeline(branch).from <= lsn) ?? covering[0];
  return direct === undefined
    ? { refused: "lsn", available: periodsOf(selected, allCoverages) }
    : choiceOf(records, direct, { to: null, lsn });
}

/** Describes coverages for a refusal that is decided elsewhere. */
export const periodsOfCoverages = (
  records: readonly BackupRecord[],
  predicate: (coverage: BackupCoverage) => boolean,
): RestorablePeriod[] => {
  const allCoverages = backupCoverages(records);
  return periodsOf(allCoverages.filter(predicate), allCoverages);
};
