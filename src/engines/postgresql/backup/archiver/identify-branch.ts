// Finds the branch that a server is on, by its timeline history and by comparing its WAL with the marks in the catalogue.
import { buffer } from "node:stream/consumers";
import type { BackupRecord, TimelineHistory } from "../../../../core/backup.ts";
import { lastTimeline } from "../../../backup/timeline-branch.ts";
import {
  chooseBranch,
  type ComparedProbe,
  type BranchRecord,
  branchRecordsOf,
  branchProbes,
} from "./choose-branch.ts";
import { computeWalMark, type WalRange } from "../wal/mark.ts";
import { identifySystem, readServerWal, fetchTimelineHistory } from "./replication-protocol.ts";
import { querySourceRow, type PostgresqlBackupSource } from "../source.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import type { BackupContext } from "../../../backup/contract.ts";
import { WAL_BATCH_DIR } from "../stored-layout.ts";
import { walSegmentName, segmentStart } from "../wal/segments.ts";
import { decompressPieces, ZSTD_SUFFIX } from "../../../backup/compression/zstd-pieces.ts";
import { errorMessage } from "../../../../platform/runtime/error-message.ts";
import { readStoredFile } from "../../../backup/stored-file.ts";

export interface IdentifiedBranch {
  readonly branch: TimelineHistory;
  /** The end of the server's WAL. */
  readonly position: number;
  readonly clusterRecords: readonly BranchRecord[];
}

/** `records` must be read before the call: a primary is only behind the archive if it is behind what was archived earlier. */
export async function identifyBranch(
  source: PostgresqlBackupSource,
  records: readonly BackupRecord[],
  reader: ArchiveReader,
): Promise<IdentifiedBranch> {
  const { cluster, startedAt, segmentBytes } = source.facts;
  const role = await querySourceRow<{ isPrimary: boolean }>(
    source,
    'select not pg_is_in_recovery() as "isPrimary"',
  );
  const { timeline, position } = await identifySystem(source);
  const { history, restoredFrom } = await fetchTimelineHistory(source, timeline);
  const clusterRecords = branchRecordsOf(records, cluster, history);
  // A restore may end before every mark of the branch it follows, so marks alone cannot distinguish its ancestors from
  // their twins.
  const ancestors = restoredFrom.slice(0, history.length - 1);
  const server = { ...role, history, position, startedAt, segmentBytes, restoredTimelines: ancestors.length };
  const candidates = clusterRecords.filter(({ branch }) =>
    ancestors.every(({ tag }, at) => tag === (branch[at]?.tag ?? tag)),
  );
  const compared: ComparedProbe[] = [];
  for (const probe of branchProbes(server, candidates)) {
    const bytes = await readServerWal(source, lastTimeline(probe.branch).timeline, probe, reader.signal);
    if (bytes === null) continue;
    const { expected } = probe;
    const mark =
      typeof expected === "string"
        ? expected
        : await readArchivedWalMark(reader, expected, probe, segmentBytes);
    if (mark !== null) compared.push({ ...probe, matches: computeWalMark(bytes, probe.from) === mark });
  }
  return { branch: chooseBranch(server, candidates, compared), position, clusterRecords };
}

// Computes the mark of a range of WAL from the archive batch that contains it.

type ArchiveReader = Pick<BackupContext, "repository" | "signal" | "progress">;

/** The range lies within one segment. Null, with a warning, if the batch is unreadable: that must not stop new backups. */
export async function readArchivedWalMark(
  reader: ArchiveReader,
  batch: BackupRecord,
  { from, to }: WalRange,
  segmentBytes: number,
): Promise<string | null> {
  const start = segmentStart(from, segmentBytes);
  const name = walSegmentName(batch.line, from, segmentBytes);
  let reason = "";
  // The segment in which a batch ends is usually partial.
  const complete = [name + ZSTD_SUFFIX, name];
  for (const file of batch.to < start + segmentBytes ? [`${name}.partial`, ...complete] : complete)
    try {
      const stored = await readStoredFile(
        reader.repository,
        batch.snapshot,
        `/${WAL_BATCH_DIR}/${file}`,
        reader.signal,
      );
      const segment = file.endsWith(ZSTD_SUFFIX) ? await buffer(decompressPieces([stored])) : stored;
      return computeWalMark(segment.subarray(from - start, to - start), from);
    } catch (cause) {
      const failure = cause instanceof OutlastError ? cause.failure : null;
      if (reader.signal.aborted || failure?.code === "REPOSITORY_UNREACHABLE") throw cause;
      reason ||= failure?.what ?? errorMessage(cause);
    }
  reader.progress(`warning: WAL segment ${name} cannot be read from batch ${batch.id}: ${reason}`);
  return null;
}
