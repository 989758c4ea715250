// Ships snapshots of a btrfs subvolume or ZFS datasets at an interval, and clones one at the destination.
import { orThrow, OutlastError, refusalError } from "../../../core/outcome.ts";
import { provideSystemTools } from "../../../platform/provisioning/system-tools.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { defaultCacheDirectory } from "../../../platform/runtime/directories.ts";
import { printProgress } from "../../../platform/runtime/print.ts";
import { btrfsShipper } from "../shipping/btrfs.ts";
import { type SnapshotShipper } from "../shipping/contract.ts";
import type { SnapshotLocation } from "../shipping/location.ts";
import { zfsShipper } from "../shipping/zfs.ts";

async function provideBtrfs(signal: AbortSignal): Promise<string> {
  const tools = orThrow(await provideSystemTools(["btrfs"], defaultCacheDirectory(), signal, printProgress));
  return tools.paths["btrfs"] ?? "btrfs";
}

export const snapshotShipperFor = (
  { zfs }: { readonly zfs?: boolean },
  signal: AbortSignal,
): SnapshotShipper =>
  zfs === true ? zfsShipper(clock, signal) : btrfsShipper(() => provideBtrfs(signal), clock, signal);

const inSeconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;

interface ShippingSchedule {
  readonly from: string;
  readonly to: SnapshotLocation;
  readonly every: number;
  readonly keep: number;
  readonly once?: boolean;
}

export async function shipSnapshots(
  shipper: SnapshotShipper,
  { from, to, every: intervalMs, keep, once }: ShippingSchedule,
  print: (line: string) => void,
  signal: AbortSignal,
): Promise<void> {
  while (once === true || !signal.aborted) {
    const startedMs = clock.nowMs();
    try {
      const { name, bytes, durationMs, damagedBase } = await shipper.ship(from, to, keep);
      if (damagedBase !== undefined)
        printProgress(
          `the destination's copy of ${damagedBase} is damaged, so a full snapshot was sent; do not rely on snapshots before ${name}`,
        );
      const summary = `${name} replicated, ${(bytes / 1e6).toFixed(1)} MB in ${inSeconds(durationMs)}`;
      const ageMs = Math.max(intervalMs, durationMs) + durationMs;
      const lossBound = `at this rate, a failure of this site loses at most the last ${inSeconds(ageMs)} of writes`;
      print(once === true ? summary : `${summary}; ${lossBound}`);
    } catch (cause) {
      if (signal.aborted && once !== true) return;
      if (once === true || !(cause instanceof OutlastError) || cause.exitCode === 4) throw cause;
      printProgress(
        `snapshot replication failed and will be retried: ${cause.failure.code} ${cause.failure.what}`,
      );
    }
    if (once === true) return;
    await clock.sleep(startedMs + intervalMs - clock.nowMs(), signal);
  }
}

/** Clones the last snapshot at or before `targetTime`, or else the latest. Returns a message for the user. */
export async function cloneSnapshot(
  shipper: SnapshotShipper,
  directory: string,
  clonePath: string,
  targetTime: string | undefined,
): Promise<string> {
  const snapshots = await shipper.listSnapshots({ host: null, path: directory });
  const name =
    targetTime === undefined
      ? snapshots.at(-1)
      : snapshots.findLast((each) => Date.parse(each) <= Date.parse(targetTime));
  if (name === undefined)
    throw refusalError(
      "NO_COPY",
      targetTime === undefined
        ? "there is no complete snapshot"
        : `there is no complete snapshot at or before ${targetTime}`,
      directory,
      "'outlast volume snapshots' lists the available snapshots",
    );
  await shipper.clone(directory, name, clonePath);
  return `${clonePath} is a writable clone of snapshot ${name}; it lacks the writes of the last ${inSeconds(Date.parse(clock.wall()) - Date.parse(name))}`;
}
