// Refuses a destination at which a transfer would delete data that the source does not have.
import { refusalError } from "../../../core/outcome.ts";
import {
  formatSnapshotLocation,
  listSnapshotsAt,
  readRecordAt,
  type SnapshotLocation,
  writeRecordAt,
} from "./location.ts";
import { readVerifiedSnapshot } from "./verified-base.ts";

/** Holds the UUID of the subvolume whose snapshots the directory receives. */
const SOURCE_FILE = ".outlast-source";

/** Records the source of a destination that has none. Throws NOT_EMPTY or BOTH_CHANGED. */
export async function claimDestination(
  destination: SnapshotLocation,
  sourceUuid: string,
  btrfs: string,
  signal: AbortSignal,
): Promise<void> {
  const { complete, incomplete, markedPartial } = await listSnapshotsAt(destination, btrfs, signal);
  // An earlier release's interrupted transfer is also writable and unmarked, but newer than the verified snapshot.
  const writable = incomplete.find((name) => !markedPartial.includes(name));
  if (writable !== undefined && writable <= (await readVerifiedSnapshot(destination, signal)))
    throw refusalError(
      "BOTH_CHANGED",
      `the snapshot ${writable} was made writable at the destination, and may have writes of its own`,
      formatSnapshotLocation(destination),
      "move it out of the directory, or delete it with 'btrfs subvolume delete'",
    );
  const recorded = await readRecordAt(destination, SOURCE_FILE, signal);
  if (recorded === sourceUuid) return;
  if (recorded !== "" && complete.length > 0)
    throw refusalError(
      "NOT_EMPTY",
      `the destination holds snapshots of another subvolume (UUID ${recorded}), which retention would delete`,
      formatSnapshotLocation(destination),
      `ship to an empty directory; if this subvolume replaces the other one, as after a failback, delete ${SOURCE_FILE} in the destination`,
    );
  await writeRecordAt(destination, SOURCE_FILE, sourceUuid, signal);
}
