// Copies the WAL that the source wrote during a rewind. The rewound server accepts no connection until it has replayed that WAL.
// pg_rewind leaves it to streaming, but the source may fail or remove it first, and the server would then wait for ever.
import { join } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { removeTree, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { pollUntil } from "../../../platform/runtime/poll.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { EngineInstallation, MemberAddress, MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { segmentStart, walSegmentName } from "../backup/wal/segments.ts";
import { postgresqlPeerOptions } from "../connection/agent-pool.ts";
import { readControlData, WAL_PAGE_BYTES } from "../data/control-data.ts";
import { postgresqlLayout } from "../layout.ts";
import { SEGMENT_MODE } from "../wal/common-segments.ts";
import { readWalFile, type RetainedWal, walRemovedFailure } from "../wal/retained-wal.ts";
import { createLivenessCommit } from "./liveness-commit.ts";
import { attachRunningPostgresql } from "./running-member.ts";

export interface RewindWalRequest {
  readonly source: MemberAddress;
  /** The source's state before the rewind. */
  readonly before: { readonly timeline: number; readonly wal: RetainedWal };
  readonly onProgress: (bytes: number, totalBytes: number) => void;
}

/** The smallest size of a segment. */
const READ_BYTES = 2 ** 20;
/** Outlasts the network outage of one minute that pg_rewind waits for. */
const QUERY_TIMEOUT_MS = 120_000;
const RETRY_MS = 1_000;
/** SizeOfXLogLongPHD in xlog_internal.h. */
const PAGE_HEADER_MAX_BYTES = 40;

/**
 * A commit past the minimum recovery point would keep a delayed standby from streaming until its delay has passed. But if the
 * point directly follows a page header, no record ends there, and replay reaches it only with the next one.
 */
const endOfCopy = (minRecoveryPoint: number, flushedLsn: number): number =>
  minRecoveryPoint % WAL_PAGE_BYTES > PAGE_HEADER_MAX_BYTES ? minRecoveryPoint : flushedLsn;

async function writeSegment(
  member: MemberSpec,
  name: string,
  segment: Buffer,
  length: number,
): Promise<void> {
  const directory = join(postgresqlLayout(member.memberDirectory).data, "pg_wal");
  await writeFileAtomic(join(directory, name), segment.fill(0, length), SEGMENT_MODE);
  if (length < segment.length) return;
  // Otherwise archive_command would be given the segment again after a promotion.
  await writeFileAtomic(join(directory, "archive_status", `${name}.done`), "");
  await removeTree(join(directory, "archive_status", `${name}.ready`));
}

export async function copyRewindWal(
  installed: EngineInstallation,
  member: MemberSpec,
  { source, before: { timeline, wal }, onProgress }: RewindWalRequest,
  clock: Clock,
  signal: AbortSignal,
): Promise<Outcome> {
  const control = await readControlData(installed, member, signal);
  if (control.kind !== "done") return control;
  // The source's insert position at the end of the rewind.
  const { minRecoveryPoint } = control.value;
  if (minRecoveryPoint === undefined) throw new RangeError("pg_rewind set no minimum recovery point");
  await using server = attachRunningPostgresql(postgresqlPeerOptions(source, member), clock);
  // A failure here costs a reseed.
  const withRetries = <T>(query: (bounded: AbortSignal) => Promise<Outcome<T>>): Promise<Outcome<T>> =>
    withTimeout(QUERY_TIMEOUT_MS, signal, (bounded) =>
      pollUntil(
        () => query(bounded),
        ({ kind }) => kind === "done",
        { clock, intervalMs: RETRY_MS, signal: bounded },
      ),
    );
  const { segmentBytes } = wal;
  const fromLsn = segmentStart(wal.flushedLsn, segmentBytes);
  onProgress(0, minRecoveryPoint - fromLsn);
  const status = await withRetries(async (bounded) => {
    const committed = await createLivenessCommit(server, member)("here", bounded); // flushes the WAL
    return committed.kind === "done" ? await server.quickStatus(bounded) : committed;
  });
  if (status.kind !== "done") return status;
  if (status.value.timeline !== timeline)
    return definiteFailure(
      "OTHER_HISTORY",
      `${source.name} changed its timeline during the rewind`,
      source.name,
      "reseed this member",
    );
  const toLsn = endOfCopy(minRecoveryPoint, status.value.flushed);
  const segment = Buffer.alloc(segmentBytes);
  for (let startLsn = fromLsn; startLsn < toLsn; startLsn += segmentBytes) {
    const name = walSegmentName(timeline, startLsn, segmentBytes);
    const length = Math.min(segmentBytes, toLsn - startLsn);
    for (let offset = 0; offset < length; offset += READ_BYTES) {
      const read = await withRetries((bounded) =>
        readWalFile(server, name, offset, Math.min(READ_BYTES, length - offset), bounded),
      );
      if (read.kind !== "done") return read;
      if (read.value === null)
        return walRemovedFailure(member, source.name, startLsn, startLsn + segmentBytes);
      read.value.copy(segment, offset);
      onProgress(startLsn + offset + read.value.length - fromLsn, toLsn - fromLsn);
    }
    await writeSegment(member, name, segment, length);
  }
  return done(undefined);
}
