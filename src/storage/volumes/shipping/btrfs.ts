// Ships snapshots of a btrfs subvolume to a directory.
import { OutlastError, refusalError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { fileSize } from "../../../platform/runtime/files/files.ts";
import { printProgress } from "../../../platform/runtime/print.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import { type SnapshotShipper } from "./contract.ts";
import { listSnapshotsAt, type SnapshotLocation } from "./location.ts";
import { syncSnapshots } from "./partial-snapshots.ts";
import { shipBtrfsSnapshot } from "./btrfs-send.ts";

/** `localBtrfs` returns the path of the local btrfs binary. On a remote host, btrfs must be on the SSH user's PATH. */
export function btrfsShipper(
  localBtrfs: () => Promise<string>,
  clock: Clock,
  signal: AbortSignal,
  report: (message: string) => void = printProgress,
): SnapshotShipper {
  const btrfsAt = async ({ host }: SnapshotLocation) => (host === null ? await localBtrfs() : "btrfs");
  return {
    async ship(from, destination, keepCount) {
      const btrfs = { source: await localBtrfs(), destination: await btrfsAt(destination) };
      return await shipBtrfsSnapshot({
        subvolume: from,
        destination,
        keepCount,
        btrfs,
        clock,
        signal,
        report,
      });
    },
    async listSnapshots(location) {
      const { complete, markedPartial } = await listSnapshotsAt(location, await btrfsAt(location), signal);
      // Earlier releases neither marked nor synced a snapshot. A running transfer has synced those, and a sync would
      // wait for its data.
      if (markedPartial.length === 0) await syncSnapshots(location, signal);
      return complete;
    },
    async clone(snapshotDirectory, snapshot, path) {
      if ((await fileSize(path)) !== null)
        throw refusalError(
          "NOT_EMPTY",
          `${path} already exists`,
          snapshotDirectory,
          "choose a path that does not exist yet, on the same file system",
        );
      const argv = [await localBtrfs(), "subvolume", "snapshot", `${snapshotDirectory}/${snapshot}`, path];
      await runCommandOk(argv, { signal }).catch((cause: unknown) => {
        if (!(cause instanceof OutlastError) || cause.failure.code !== "PROGRAM_FAILED") throw cause;
        throw new OutlastError({
          ...cause.failure,
          next: `run as root, with --as in an existing directory on the same btrfs file system as ${snapshotDirectory}`,
        });
      });
    },
  };
}
