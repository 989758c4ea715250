// Fetches the WAL of one record as far as a recovery target needs it. One record can span weeks of WAL.
import { join } from "node:path";
import type { BackupRecord } from "../../../core/backup.ts";
import { fileSize } from "../../../platform/runtime/files/files.ts";
import type { WalFetchRange } from "../../../engines/backup/repository-contract.ts";
import { timestampToMicros } from "../../../engines/backup/timestamp.ts";
import {
  type ArchivedSegment,
  type ExternalCluster,
  noLongerThereError,
  type WalSource,
} from "./contract.ts";
import { segmentsBetween } from "./records.ts";
import { clusterSegmentBytes, readSegmentTimes } from "./segment-times.ts";

export interface WalRequest {
  readonly cluster: ExternalCluster;
  readonly record: BackupRecord;
  readonly range: WalFetchRange;
  readonly directory: string;
}

/** Segments that are in the directory already are not fetched again. */
export async function fetchExternalWal(
  source: WalSource,
  { cluster, record, range, directory }: WalRequest,
  signal: AbortSignal,
): Promise<void> {
  const segmentBytes = await clusterSegmentBytes(source, cluster, signal);
  const { lsn, to: time = null } = range.target ?? {};
  const from = Math.max(range.from, record.from);
  // The record at the target may end in the next segment.
  const to = Math.min(range.to, record.to, Math.max(from, lsn ?? record.to) + 2 * segmentBytes);
  const absent: ArchivedSegment[] = [];
  for (const name of segmentsBetween(record.branch ?? [], from, to, segmentBytes)) {
    if ((await fileSize(join(directory, name))) === segmentBytes) continue;
    const segment = cluster.segments.get(record.file ?? name);
    if (segment === undefined) throw noLongerThereError(source, `WAL segment ${name}`);
    absent.push({ ...segment, name });
  }
  const isByTime = lsn === undefined && time !== null;
  const needed = isByTime
    ? await segmentsUpToTarget(source, absent, timestampToMicros(time), signal)
    : absent;
  await source.fetchSegments(needed, directory, signal);
}

/** The segments up to one that holds a commit after the target. The time of archiving only decides where the search begins. */
async function segmentsUpToTarget(
  source: WalSource,
  segments: readonly ArchivedSegment[],
  targetUs: number,
  signal: AbortSignal,
): Promise<readonly ArchivedSegment[]> {
  for (const [index, segment] of segments.slice(0, -1).entries()) {
    if (segment.archivedMs + 1_000 < targetUs / 1_000) continue;
    const { lastCommitUs } = await readSegmentTimes(
      source,
      { segment, next: null, untilLsn: Number.POSITIVE_INFINITY },
      signal,
    );
    if (lastCommitUs !== null && lastCommitUs > targetUs) return segments.slice(0, index + 1);
  }
  return segments;
}
