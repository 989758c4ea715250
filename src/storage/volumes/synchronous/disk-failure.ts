// What a failed write or sync means for a replica (docs/adr/0067). Pure.
import type { SyncReplicaMetadata } from "./metadata.ts";

/**
 * The replica loses its sync points, so that all of it is compared with its peer, and a secondary counts as
 * inconsistent. The last primary stays consistent, because it may have the only copy of some acknowledged flushes, and
 * it acknowledged none after the failure.
 */
export function withDiskFailure(metadata: SyncReplicaMetadata, cause: string): SyncReplicaMetadata {
  const { content, epoch, ledEpoch } = metadata;
  const isSuspect = content === "whole" && ledEpoch !== epoch;
  return { ...metadata, diskFailure: cause, points: [], content: isSuspect ? "between" : content };
}

/** Without its image, not even the last primary is consistent. */
export const withLostImage = (metadata: SyncReplicaMetadata, cause: string): SyncReplicaMetadata =>
  metadata.content === "empty" ? metadata : { ...withDiskFailure(metadata, cause), content: "between" };

/** Recorded as the `diskFailure` of a replica whose flush counter has gone back. */
export const REVERTED_CAUSE =
  "it has lost flushed writes, as after a rollback to a snapshot or the loss of a write cache";

export interface ReplicaDiskStatus {
  /** The error of a failed write or sync; null if there has been none since the last resync or promotion. */
  readonly failure: string | null;
  /** "failed": the replica rejects all I/O until its disk works again. "stalled": a sync is overdue. */
  readonly state: "working" | "failed" | "stalled";
}

export interface DiskProblem {
  readonly cause: string;
  readonly remedy: string;
}

export function diskProblemOf({ failure, state }: ReplicaDiskStatus): DiskProblem | null {
  if (state === "stalled")
    return {
      cause: "the replica's disk does not complete a sync",
      remedy: "check the disk and the kernel log; replication resumes when the disk responds",
    };
  if (failure === null) return null;
  return {
    cause: `the replica's disk failed (${failure})`,
    remedy:
      failure === REVERTED_CAUSE
        ? "let the other site be the primary, which resynchronises this replica; if nobody reverted this host, check that its disk honours flushes"
        : "free disk space or repair the disk; the replica is then compared with the primary in full",
  };
}
