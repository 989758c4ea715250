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
import { makeDirectory, removeTree, fileSize } from "../../../platform/runtime/files/files.ts";
import { runCommand, runCommandOk } from "../../../platform/runtime/process.ts";
import { loopMountObstacle } from "../mount.ts";

export interface BtrfsDiskContext {
  readonly cacheFolder: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly tell: (event: string) => void;
}

export interface BtrfsDisk extends AsyncDisposable {
  /** The mount point of the top-level subvolume. */
  readonly top: string;
  /** The path of the btrfs binary. */
  readonly btrfs: string;
  /** Mounts the subvolume `live` at `at`. */
  show(at: string): Promise<void>;
  hide(at: string): Promise<void>;
  /** Returns an error if the image was deleted or truncated. The loop device keeps a deleted one until it is unmounted. */
  loss(): Error | null;
}

export const LIVE_SUBVOLUME = "live";
const OPTIONS = "noatime,nodev,nosuid";
const RETRY_MS = 50;
const MOUNTED_WITHIN_MS = 5_000;

export const btrfsTopOf = (folder: string): string => join(folder, "moments");

/** Returns the reason why this host cannot mount such a disk; null if no requirement is known to be missing. */
export async function btrfsDiskObstacle(): Promise<OutlastError | null> {
  const obstacle = await loopMountObstacle();
  if (obstacle !== null) return obstacle;
  const { code } = await runCommand(["sh", "-c", "grep -qw btrfs /proc/filesystems || modprobe btrfs"]);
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
 * Opens the disk in the replica's directory `folder`, creating it if necessary. Throws NO_BTRFS, or a command's error.
 */
export async function openBtrfsDisk(
  folder: string,
  bytes: number,
  around: BtrfsDiskContext,
): Promise<BtrfsDisk> {
  const { clock, signal } = around;
  const why = await btrfsDiskObstacle();
  if (why !== null) throw why;
  const tools = orThrow(
    await provideSystemTools(["btrfs", "mkfs.btrfs"], around.cacheFolder, signal, around.tell),
  );
  const { btrfs = "btrfs", "mkfs.btrfs": make = "mkfs.btrfs" } = tools.paths;
  const image = join(folder, "image");
  const top = btrfsTopOf(folder);
  await unmount(top); // left by a killed process
  if ((await fileSize(image)) === null) await makeImage(image, bytes, make, signal);
  await using undo = new AsyncDisposableStack();
  const file = undo.use(await openDiskFile(image, null));
  // After a write error on the host, its cache has blocks that its disk lacks, and btrfs would build on them.
  await file.discardCache();
  await makeDirectory(top, 0o700);
  const device = await mountImage(image, top, clock, signal);
  undo.defer(() => unmount(top));
  const open = undo.move();
  return {
    top,
    btrfs,
    async show(at) {
      await makeDirectory(at);
      await runCommandOk(["mount", "-t", "btrfs", "-o", `${OPTIONS},subvol=${LIVE_SUBVOLUME}`, device, at], {
        signal,
      });
    },
    hide: unmount,
    loss: file.loss,
    [Symbol.asyncDispose]: () => open.disposeAsync(),
  };
}

async function makeImage(image: string, bytes: number, make: string, signal: AbortSignal): Promise<void> {
  const unmade = `${image}.new`;
  await removeTree(unmade);
  await (await openDiskFile(unmade, bytes))[Symbol.asyncDispose]();
  await runCommandOk([make, "--quiet", unmade], { signal });
  await rename(unmade, image);
}

/**
 * btrfs treats two devices with the same content as one file system. If the image is still mounted elsewhere, for
 * example in a copy of this mount namespace, its existing loop device is therefore reused.
 */
async function mountImage(image: string, top: string, clock: Clock, signal: AbortSignal): Promise<string> {
  const endMs = clock.nowMs() + MOUNTED_WITHIN_MS;
  for (;;) {
    const there = await runCommand(["losetup", "--associated", image, "--noheadings", "--output", "NAME"], {
      signal,
    });
    const known = there.stdout.trim().split("\n")[0] ?? "";
    const device =
      known === ""
        ? (await runCommandOk(["losetup", "--find", "--show", image], { signal })).stdout.trim()
        : known;
    const mount = ["mount", "-t", "btrfs", "-o", `${OPTIONS},subvolid=5`, device, top];
    const mounted = await runCommand(mount, { signal });
    await runCommand(["losetup", "--detach", device]); // the kernel releases the device at its last unmount
    if (mounted.code === 0) return device;
    // A device that was just detached disappears a moment later, so retry.
    if (clock.nowMs() > endMs) await runCommandOk(mount, { signal });
    await clock.sleep(RETRY_MS, signal);
  }
}

/** Unmounts what a killed process left mounted. `at` is the mount point of `live`. */
export async function unmountBtrfsDisk(folder: string, at: string): Promise<void> {
  await unmount(at);
  await unmount(btrfsTopOf(folder));
}

async function unmount(at: string): Promise<void> {
  const found = await runCommand(["findmnt", "--noheadings", "--types", "btrfs", "--mountpoint", at]);
  if (found.code === 0) await runCommandOk(["umount", "--lazy", at]);
}
