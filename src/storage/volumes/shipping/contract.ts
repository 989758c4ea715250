// The interface of a file system whose snapshots are shipped to another site manually (`outlast volume ship`).
import type { SnapshotLocation } from "./location.ts";

export interface SnapshotShipper {
  /** Takes and ships one snapshot. The target retains the newest `keepCount` snapshots. */
  ship(from: string, to: SnapshotLocation, keepCount: number): Promise<ShippedSnapshot>;
  /** Lists the complete snapshots at the target, oldest first. */
  listSnapshots(location: SnapshotLocation): Promise<readonly string[]>;
  /** Creates a writable clone of a snapshot on this host. */
  clone(snapshotDirectory: string, snapshot: string, clonePath: string): Promise<void>;
}

export interface ShippedSnapshot {
  readonly name: string;
  readonly bytes: number;
  readonly durationMs: number;
  /** The base of the incremental transfer; null for a full one. */
  readonly base: string | null;
  /** The snapshot that would have been the base, if its copy at the destination differs from the source's. */
  readonly damagedBase?: string;
}
