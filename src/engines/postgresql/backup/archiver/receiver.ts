// Receives one timeline into the spool, beginning where the archive ends, or with the oldest segment after it that the server still has.
import type { BackupRecord } from "../../../../core/backup.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { branchAt, lastTimeline, formatLsn } from "../../../backup/timeline-branch.ts";
import type { LogArchiverTask } from "../../../backup/contract.ts";
import { timestampToMicros } from "../../../backup/timestamp.ts";
import { type SpoolArchive, spoolArchiveOf } from "./batch.ts";
import { archiveResumePoint, branchBatchesOf } from "./choose-branch.ts";
import { type IdentifiedBranch, identifyBranch } from "./identify-branch.ts";
import { isWalRemoved, readServerWal, streamWal } from "./replication-protocol.ts";
import { segmentStart } from "../wal/segments.ts";
import { ensureArchiverSlot } from "../slots.ts";
import type { PostgresqlBackupSource } from "../source.ts";
import { createSpool, fillSpool, type WalSpool } from "./spool.ts";

export interface WalReceiver extends AsyncDisposable {
  readonly spool: WalSpool;
  readonly archive: SpoolArchive;
  /** The timeline was already an ancestor of the server's when the receiver started. */
  readonly isAncestor: boolean;
  /** The end of the WAL in the spool. */
  received(): number;
  /** Null while it runs. `next` is where the next receiver begins at the earliest: the timeline has ended, or a segment was removed. */
  ended(): { readonly next: number } | { readonly cause: unknown } | null;
  /** Aborted when `ended` stops being null. */
  readonly endSignal: AbortSignal;
}

/** Replaces the spool, which must have been archived. Nothing before `floor` is requested. */
export async function startWalReceiver(
  task: LogArchiverTask,
  source: PostgresqlBackupSource,
  records: readonly BackupRecord[],
  floor: number,
): Promise<WalReceiver> {
  const { directory, signal, progress } = task;
  const { cluster, version, admin, segmentBytes } = source.facts;
  const retained = await ensureArchiverSlot(source, progress);
  const server = await identifyBranch(source, records, task);
  const resumeLsn = Math.min(
    Math.max(archiveResumePoint(server.branch, server.clusterRecords) ?? retained, floor),
    server.position,
  );
  const position = await oldestAvailable(source, server, resumeLsn, signal);
  if (position - 1 > resumeLsn)
    progress(
      `the server has removed the WAL from ${formatLsn(resumeLsn)} to ${formatLsn(position - 1)}: the archive has a gap, and later points need a new base backup`,
    );
  const { branch, timeline, from } = requestFor(server, position, segmentBytes);
  const spool = {
    spoolDirectory: directory,
    cluster,
    version,
    admin,
    segmentBytes,
    branch,
    openedUs: timestampToMicros(clock.wall()),
    comparedTo: server.position,
    archivedTo: branchBatchesOf(server.clusterRecords, branch).reduce((end, { to }) => Math.max(end, to), 0),
  };
  await createSpool(spool);
  const stop = new AbortController();
  let received = from;
  let ended: ReturnType<WalReceiver["ended"]> = null;
  const wal = streamWal(source, timeline, from, AbortSignal.any([signal, stop.signal]));
  const filling = fillSpool(spool, from, wal, (written) => {
    received = written;
  }).then(
    () => {
      ended = { next: server.branch[branch.length]?.from ?? 0 };
    },
    (cause: unknown) => {
      ended = isWalRemoved(cause) ? { next: received + 1 } : { cause };
      // A batch reports the cause only once the repository works again.
      if (cause instanceof OutlastError && cause.failure.code === "BACKUP_SPOOL_FAILED")
        progress(
          `warning: ${cause.failure.code} ${cause.failure.what} (${directory}). Until the spool is archived, WAL accumulates on the server ${source.facts.keepsWithoutEnd ? "and can fill its disk, because max_slot_wal_keep_size is unlimited" : "up to max_slot_wal_keep_size, or until its agent releases the slot"}`,
        );
    },
  );
  const end = new AbortController();
  void filling.then(() => end.abort());
  return {
    spool,
    archive: spoolArchiveOf(task, spool, server.clusterRecords),
    isAncestor: branch.length < server.branch.length,
    received: () => received,
    ended: () => ended,
    endSignal: end.signal,
    async [Symbol.asyncDispose]() {
      stop.abort();
      await filling;
    },
  };
}

/** Streaming begins with the segment of the byte before `position`, so that the spool is not empty on a server that is idle after a WAL switch. */
function requestFor(server: IdentifiedBranch, position: number, segmentBytes: number) {
  const branch = branchAt(server.branch, position);
  const { timeline, from: fork } = lastTimeline(branch);
  return { branch, timeline, from: segmentStart(Math.max(position - 1, fork), segmentBytes) };
}

/** `resumeLsn` if the server can stream from there; else the second byte of the oldest later segment that it has. */
async function oldestAvailable(
  source: PostgresqlBackupSource,
  server: IdentifiedBranch,
  resumeLsn: number,
  signal: AbortSignal,
): Promise<number> {
  const { segmentBytes } = source.facts;
  const canStreamFrom = async (position: number) => {
    const { timeline, from } = requestFor(server, position, segmentBytes);
    return (
      from >= server.position ||
      (await readServerWal(source, timeline, { from, to: from + 1 }, signal)) !== null
    );
  };
  if (await canStreamFrom(resumeLsn)) return resumeLsn;
  let low = Math.ceil(resumeLsn / segmentBytes);
  let high = Math.max(low, Math.floor((server.position - 1) / segmentBytes));
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (await canStreamFrom(middle * segmentBytes + 1)) high = middle;
    else low = middle + 1;
  }
  return low * segmentBytes + 1;
}
