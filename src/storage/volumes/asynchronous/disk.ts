// The disk of an asynchronous replica: a btrfs image file on a loop device. Requires root.
//
//   image      the image file
//   moments/   the top-level mount: read-only snapshots and, on the primary, the subvolume `live`, which is also
//              mounted separately for the engine
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { OutlastError, orThrow } from "../../../core/outcome.ts";
import { provideSystemTools } from "../../../platform/provisioning/system-tools.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { openDiskFile } from "../../../platform/runtime/files/disk-file.ts";
import { makeDirectory, removeTree, fileSize, readText } from "../../../platform/runtime/files/files.ts";
import { runCommand, runCommandOk } from "../../../platform/runtime/process.ts";
import { loopMountObstacle } from "../mount.ts";
import { formatBtrfsImage } from "./format-image.ts";

export interface BtrfsDiskContext {
  readonly cacheDirectory: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly log: (event: string) => void;
}

export interface BtrfsDisk extends AsyncDisposable {
  /** The mount point of the top-level subvolume. */
  readonly topMount: string;
  /** The path of the btrfs binary. */
  readonly btrfs: string;
  /** Mounts the subvolume `live` at `mountPoint`. */
  mountLive(mountPoint: string): Promise<void>;
  unmountLive(mountPoint: string): Promise<void>;
  /** Returns an error if the image was deleted or truncated. The loop device keeps a deleted one until it is unmounted. */
  imageLoss(): Error | null;
}

export const LIVE_SUBVOLUME = "live";
/** A snapshot of `live` from which a claim is being copied (../claims/copies.ts). */
export const CAPTURE_SUBVOLUME = "capture";
const MOUNT_OPTIONS = "noatime,nodev,nosuid";
const RETRY_MS = 50;
const MOUNTED_WITHIN_MS = 5_000;

export const btrfsTopOf = (directory: string): string => join(directory, "moments");

/** Returns the reason why this host cannot mount such a disk; null if no requirement is known to be missing. */
export async function btrfsDiskObstacle(): Promise<OutlastError | null> {
  const obstacle = await loopMountObstacle();
  if (obstacle !== null) return obstacle;
  if ((await readText("/proc/filesystems"))?.includes("\tbtrfs\n") === true) return null;
  const { code } = await runCommand(["sh", "-c", "modprobe btrfs"]);
  if (code === 0) return null;
  return new OutlastError({
    code: "NO_BTRFS",
    definite: true,
    what: "the kernel does not support btrfs, which asynchronous volumes need for snapshots",
    where: "this host",
    next: "load the module with 'modprobe btrfs', or use mode: synchronous, which does not need btrfs",
  });
}

/**
 * Opens the disk in the replica's directory `directory`, creating it if necessary. Throws NO_BTRFS, or a command's error.
 */
export async function openBtrfsDisk(
  directory: string,
  bytes: number,
  context: BtrfsDiskContext,
): Promise<BtrfsDisk> {
  const { clock, signal } = context;
  const obstacle = await btrfsDiskObstacle();
  if (obstacle !== null) throw obstacle;
  const tools = orThrow(
    await provideSystemTools(["btrfs", "mkfs.btrfs"], context.cacheDirectory, signal, context.log),
  );
  const { btrfs = "btrfs", "mkfs.btrfs": mkfs = "mkfs.btrfs" } = tools.paths;
  const image = join(directory, "image");
  const topMount = btrfsTopOf(directory);
  await unmount(topMount); // left by a killed process
  if ((await fileSize(image)) === null) await makeImage(image, bytes, mkfs, signal);
  await using cleanup = new AsyncDisposableStack();
  const file = cleanup.use(await openDiskFile(image, null));
  // After a write error on the host, its cache has blocks that its disk lacks, and btrfs would build on them.
  await file.discardCache();
  await makeDirectory(topMount, 0o700);
  const device = await mountImage(image, topMount, clock, signal);
  cleanup.defer(() => unmount(topMount));
  const resources = cleanup.move();
  return {
    topMount,
    btrfs,
    async mountLive(mountPoint) {
      await makeDirectory(mountPoint);
      await runCommandOk(
        ["mount", "-t", "btrfs", "-o", `${MOUNT_OPTIONS},subvol=${LIVE_SUBVOLUME}`, device, mountPoint],
        {
          signal,
        },
      );
    },
    unmountLive: unmount,
    imageLoss: file.loss,
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

async function makeImage(image: string, bytes: number, mkfs: string, signal: AbortSignal): Promise<void> {
  const temporary = `${image}.new`;
  await removeTree(temporary);
  await (await openDiskFile(temporary, bytes))[Symbol.asyncDispose]();
  await formatBtrfsImage(mkfs, temporary, signal);
  await rename(temporary, image);
}

/**
 * btrfs treats two devices with the same content as one file system. If the image is still mounted elsewhere, for
 * example in a copy of this mount namespace, its existing loop device is therefore reused.
 */
async function mountImage(
  image: string,
  topMount: string,
  clock: Clock,
  signal: AbortSignal,
): Promise<string> {
  const deadlineMs = clock.nowMs() + MOUNTED_WITHIN_MS;
  for (;;) {
    const associated = await runCommand(
      ["losetup", "--associated", image, "--noheadings", "--output", "NAME"],
      {
        signal,
      },
    );
    const existingDevice = associated.stdout.trim().split("\n")[0] ?? "";
    const device =
      existingDevice === ""
        ? (await runCommandOk(["losetup", "--find", "--show", image], { signal })).stdout.trim()
        : existingDevice;
    const mount = ["mount", "-t", "btrfs", "-o", `${MOUNT_OPTIONS},subvolid=5`, device, topMount];
    const mounted = await runCommand(mount, { signal });
    await runCommand(["losetup", "--detach", device]); // the kernel releases the device at its last unmount
    if (mounted.code === 0) return device;
    // A device that was just detached disappears a moment later, so retry.
    if (clock.nowMs() > deadlineMs) await runCommandOk(mount, { signal });
    await clock.sleep(RETRY_MS, signal);
  }
}

/** Unmounts what a killed process left mounted. `mountPoint` is the mount point of `live`. */
export async function unmountBtrfsDisk(directory: string, mountPoint: string): Promise<void> {
  await unmount(mountPoint);
  await unmount(btrfsTopOf(directory));
}

async function unmount(mountPoint: string): Promise<void> {
  const lookup = await runCommand([
    "findmnt",
    "--noheadings",
    "--types",
    "btrfs",
    "--mountpoint",
    mountPoint,
  ]);
  if (lookup.code === 0) await runCommandOk(["umount", "--lazy", mountPoint]);
}
