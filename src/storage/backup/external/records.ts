// Describes one cluster of an external repository as catalogue records: one per backup, and one per run of consecutive WAL segments on a timeline.
import type { BackupRecord, TimelineHistory } from "../../../core/backup.ts";
import { lastTimeline, parseLsnText } from "../../../engines/backup/timeline-branch.ts";
import { microsToTimestamp, timestampToMicros } from "../../../engines/backup/timestamp.ts";
import { walSegmentName } from "../../../engines/postgresql/backup/wal/segments.ts";
import { segmentNameOnBranch } from "../../../engines/postgresql/backup/wal/records.ts";
import type { ArchivedSegment, ExternalBackup, ExternalCluster } from "./contract.ts";
import { type SegmentScan, type SegmentTimes, segmentStartLsn, segmentTimeline } from "./segment-times.ts";

export interface ClusterReader<Backup extends ExternalBackup = ExternalBackup> {
  readonly workload: string;
  readonly cluster: ExternalCluster<Backup>;
  readonly segmentBytes: number;
  readonly segmentTimes: (scan: SegmentScan) => Promise<SegmentTimes>;
  /** Whether the backup contains its own WAL (`archive-copy`). */
  hasWal(backup: Backup): Promise<boolean>;
  readonly reportProblem: (text: string) => void;
  /** Reports a condition that is not a fault of the repository. */
  readonly warn: (text: string) => void;
}

/** How far back from the end of a backup its last commit is searched for. Otherwise the backup's stop time is used. */
const BACKUP_SEGMENTS_SCANNED = 3;
const NO_LIMIT = Number.POSITIVE_INFINITY;

/** Without a history file a timeline has no known ancestors. PostgreSQL assumes the same. */
const branchOf = ({ branches }: ExternalCluster, timeline: number): TimelineHistory =>
  branches.get(timeline) ?? [{ timeline, from: 0, tag: "" }];

/** The names of the segments on `branch` that overlap [from, to). */
export function segmentsBetween(
  branch: TimelineHistory,
  from: number,
  to: number,
  segmentBytes: number,
): string[] {
  const names: string[] = [];
  for (let position = from - (from % segmentBytes); position < to; position += segmentBytes)
    names.push(segmentNameOnBranch({ branch, segmentBytes }, position));
  return names;
}

const commonFields = ({ workload, cluster }: ClusterReader, timeline: number) => ({
  workload,
  engine: "postgresql",
  version: cluster.version,
  cluster: cluster.systemId,
  line: timeline,
  branch: branchOf(cluster, timeline),
  name: null,
  admin: null,
  of: null,
});

/** Identifies a backup in the repository. Two repositories of a pgBackRest stanza can use the same label. */
export const externalBackupId = ({ label, repo }: ExternalBackup): string =>
  repo === 1 ? label : `${label}-repo${repo}`;

export async function externalClusterRecords(reader: ClusterReader): Promise<BackupRecord[]> {
  const { cluster, segmentBytes, reportProblem } = reader;
  const records: BackupRecord[] = [];
  for (const backup of cluster.backups) {
    const record = await backupRecord(reader, backup);
    if (record !== null) records.push(record);
  }
  const backups = [...records];
  const runs = runsOf([...cluster.segments.values()], segmentBytes);
  for (const run of runs)
    records.push(...(await ancestorTails(reader, run[0])), await logRecord(reader, run, backups));
  const timelines = [...new Set(records.map(({ line: timeline }) => timeline))];
  for (const timeline of timelines)
    if (!cluster.branches.has(timeline) && timelines.some((other) => other < timeline))
      reportProblem(
        `the history file of timeline ${timeline} is missing, so backups of earlier timelines do not lead to it`,
      );
  return records;
}

async function backupRecord(reader: ClusterReader, backup: ExternalBackup): Promise<BackupRecord | null> {
  const { cluster, segmentBytes, reportProblem } = reader;
  const { label, timestamp, archive, lsn } = backup;
  const [from, to] = [parseLsnText(lsn?.start ?? ""), parseLsnText(lsn?.stop ?? "")];
  if (archive.stop === null || from === null || to === null) {
    reader.warn(`backup ${label} is ignored: it has no LSNs, as after 'pgbackrest backup --no-online'`);
    return null;
  }
  if (backup.error === true) reportProblem(`backup ${label} contains pages with checksum errors`);
  const common = commonFields(reader, segmentTimeline(archive.stop));
  const names = segmentsBetween(common.branch, from, to, segmentBytes);
  const missing = names.find((name) => !cluster.segments.has(name));
  if (missing !== undefined && !(await reader.hasWal(backup))) {
    reportProblem(
      `backup ${label} cannot be restored: WAL segment ${missing}, which makes it consistent, is missing`,
    );
    return null;
  }
  // The stop time is only exact to the second. The last commit before `to` gives the exact earliest target.
  const tailFrom = Math.max(0, to - BACKUP_SEGMENTS_SCANNED * segmentBytes);
  const tail = segmentsBetween(common.branch, tailFrom, to, segmentBytes);
  const archived = tail.slice(tail.findLastIndex((name) => !cluster.segments.has(name)) + 1);
  const lastUs = await lastEventUs(
    reader,
    archived.flatMap((name) => cluster.segments.get(name) ?? []),
    to,
  );
  const atUs = Math.max(timestamp.start * 1e6, lastUs ?? 0);
  return {
    ...common,
    kind: "whole",
    id: externalBackupId(backup),
    snapshot: label,
    from,
    to,
    at: microsToTimestamp(atUs),
    since: microsToTimestamp(lastUs === null ? (timestamp.stop + 1) * 1e6 : atUs),
    bytes: backup.info.size,
    ...(backup.error === true && { hasPageErrors: true }),
    tookMs: (timestamp.stop - timestamp.start) * 1_000,
  };
}

type Run = readonly [ArchivedSegment, ...ArchivedSegment[]];

function runsOf(segments: readonly ArchivedSegment[], segmentBytes: number): Run[] {
  const runs: [ArchivedSegment, ...ArchivedSegment[]][] = [];
  let expected = "";
  for (const segment of segments.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    const { name } = segment;
    if (name === expected) runs.at(-1)?.push(segment);
    else runs.push([segment]);
    expected = walSegmentName(
      segmentTimeline(name),
      segmentStartLsn(name, segmentBytes) + segmentBytes,
      segmentBytes,
    );
  }
  return runs;
}

/** `run` has consecutive segments. */
async function lastEventUs(
  { segmentTimes }: ClusterReader,
  run: readonly ArchivedSegment[],
  untilLsn: number,
): Promise<number | null> {
  let next: ArchivedSegment | null = null;
  for (const segment of run.toReversed()) {
    const { lastUs } = await segmentTimes({ segment, next, untilLsn });
    if (lastUs !== null) return lastUs;
    next = segment;
  }
  return null;
}

/** The promotion if the run begins with it, else its first commit. A promotion's time may be rounded up beyond the first commit. */
async function beginningUs({ segmentTimes }: ClusterReader, run: Run): Promise<number | null> {
  let promotedUs: number | null = null;
  for (const [index, segment] of run.entries()) {
    const { promotionUs, firstUs } = await segmentTimes({
      segment,
      next: run[index + 1] ?? null,
      untilLsn: NO_LIMIT,
    });
    promotedUs ??= promotionUs;
    if (firstUs !== null) return Math.min(firstUs, promotedUs ?? firstUs);
  }
  return promotedUs;
}

/**
 * `at` is the last time for which the archive proves that nothing is missing. The time at which a segment was archived proves nothing: the
 * archiver may be hours behind.
 */
async function logRecord(
  reader: ClusterReader,
  run: Run,
  backups: readonly BackupRecord[],
): Promise<BackupRecord> {
  const { cluster, segmentBytes } = reader;
  const [first] = run;
  const timeline = segmentTimeline(first.name);
  const start = segmentStartLsn(first.name, segmentBytes);
  const to = start + run.length * segmentBytes;
  // Archive retention cuts the WAL at a backup's first segment. Beginning with that backup, the run does not look like lost WAL.
  const firstSegmentBackups = backups.filter(
    (each) => each.line === timeline && each.from >= start && each.from < start + segmentBytes,
  );
  const startsAtBackup =
    firstSegmentBackups.length > 0 && lastTimeline(branchOf(cluster, timeline)).from < start;
  const from = startsAtBackup ? Math.min(...firstSegmentBackups.map((each) => each.from)) : start;
  const sinceUs = await beginningUs(reader, run);
  const knownUs = [
    sinceUs,
    await lastEventUs(reader, run, NO_LIMIT),
    ...backups
      .filter((each) => each.line === timeline && each.to > from && each.to <= to)
      .map(({ at }) => timestampToMicros(at)),
  ].filter((us) => us !== null);
  // A run without a commit, a promotion or a backup follows a gap. Nothing restores from it, and its time only dates that gap.
  if (knownUs.length === 0) knownUs.push(first.archivedMs * 1_000);
  const id = `wal-${cluster.systemId}-${first.name}`;
  return {
    ...commonFields(reader, timeline),
    kind: "log",
    id,
    snapshot: id,
    from,
    to,
    at: microsToTimestamp(Math.max(...knownUs)),
    since: microsToTimestamp(sinceUs ?? Math.min(...knownUs)),
    bytes: to - from,
    tookMs: 0,
  };
}

/**
 * After a failover the old timeline's last segment was never completed. Its commits are in the first segment of the new timeline, before
 * the fork. `file` names that segment.
 */
async function ancestorTails(reader: ClusterReader, segment: ArchivedSegment): Promise<BackupRecord[]> {
  const { cluster, segmentBytes, segmentTimes } = reader;
  const from = segmentStartLsn(segment.name, segmentBytes);
  const branch = branchOf(cluster, segmentTimeline(segment.name));
  const tails: BackupRecord[] = [];
  let earlierUs: number | null = null;
  for (const [index, { timeline }] of branch.entries()) {
    const fork = branch[index + 1]?.from ?? 0;
    if (fork <= from) continue;
    const { lastUs } = await segmentTimes({ segment, next: null, untilLsn: fork });
    const name = walSegmentName(timeline, from, segmentBytes);
    if (lastUs !== null && lastUs !== earlierUs && !cluster.segments.has(name))
      tails.push({
        ...commonFields(reader, timeline),
        kind: "log",
        id: `wal-${cluster.systemId}-${name}-in-${segment.name}`,
        snapshot: name,
        file: segment.name,
        from,
        to: fork,
        at: microsToTimestamp(lastUs),
        since: microsToTimestamp(lastUs),
        bytes: fork - from,
        tookMs: 0,
      });
    earlierUs = lastUs;
  }
  return tails;
}
