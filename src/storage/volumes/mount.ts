// Mounts a volume that is served on an NBD socket. nbdfuse exposes it as a file, and a loop device turns that into a
// block device. Requires root. The kernel's own NBD client would save a step, but few kernels include it.
import { realpath, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import { loopDeviceProblem } from "../../platform/linux/loop-devices.ts";
import { isRealRoot } from "../../platform/linux/real-root.ts";
import { provideSystemTools } from "../../platform/provisioning/system-tools.ts";
import { OutlastError, orThrow } from "../../core/outcome.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { ifMissing } from "../../platform/runtime/files/expected-errors.ts";
import { makeDirectory, fileSize, readText } from "../../platform/runtime/files/files.ts";
import { pollUntil } from "../../platform/runtime/poll.ts";
import {
  type ManagedProcess,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../platform/runtime/process.ts";
import { listMounts } from "./shipping/nested-data.ts";

export interface VolumeMountTask {
  readonly socket: string;
  /** The NBD export name. */
  readonly name: string;
  /** A directory for the FUSE mount, outside the volume. */
  readonly directory: string;
  /** The mount point of the file system. */
  readonly mountPoint: string;
  /** The volume has no file system yet. */
  readonly isNew: boolean;
  /** Keeps the device working after a signal to the whole process group or service, so that it can still be flushed. */
  readonly outlivesSignals?: boolean;
  readonly cacheDirectory: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

export interface AttachedVolume extends AsyncDisposable {
  readonly device: string;
  /** Resolves when the device is lost, because its server has exited or is no longer the primary. */
  readonly lost: Promise<void>;
  /** Whether ext4 has stopped accepting writes after an error. Recent kernels do not make the mount read-only then. */
  hasAborted(): Promise<boolean>;
  /** The errors that the file system has recorded since its last check. */
  errorCount(): Promise<number>;
  /** Throws if a write has failed. An unmount does not tell, and does not flush while a file is open. */
  flush(): Promise<unknown>;
}

/** Returns the reason why this host cannot mount a volume; null if no requirement is known to be missing. */
export async function volumeMountObstacle(): Promise<OutlastError | null> {
  const obstacle = await loopMountObstacle();
  if (obstacle !== null || (await fileSize("/dev/fuse")) !== null) return obstacle;
  return cannotMount(
    "/dev/fuse does not exist",
    "load the module with 'modprobe fuse'; a container needs --device /dev/fuse",
  );
}

/** The requirements that both replication modes share. */
export async function loopMountObstacle(): Promise<OutlastError | null> {
  if (!isRealRoot())
    return cannotMount(
      "mounting a volume requires root on the host",
      "run the command with sudo, outside any user namespace",
    );
  const loopProblem = await loopDeviceProblem();
  return loopProblem === null ? null : cannotMount(loopProblem.failure.what, loopProblem.failure.next);
}

const cannotMount = (what: string, next: string): OutlastError =>
  new OutlastError({ code: "DISKS_NEED_ROOT", definite: true, what, where: "this host", next });

const EXPOSED_TIMEOUT_MS = 10_000;
const POLL_MS = 10;
/** nbdfuse exits by itself after the unmount, unless an application still has a file open. */
const FUSE_EXIT_MS = 1_000;
/** libfuse installs no handler for a signal that is ignored. */
const IGNORE_SIGNALS = 'trap "" HUP INT TERM; ';
/**
 * If nbdfuse is the last process of a mount namespace, as when a container is killed, its exit unmounts ext4. Linux does that before it
 * closes /dev/fuse, so the final flush would wait forever for nbdfuse itself, and block every `losetup` on the machine. With a
 * descriptor of the namespace, the unmount comes after all descriptors have been closed.
 */
const EXEC_HOLDING_MOUNTS = 'exec "$@" 9</proc/self/ns/mnt';
/** Creates the ext4 file system. A new volume reads as zeros, so inode tables and the journal need not be zeroed. */
const MKFS = ["mkfs.ext4", "-q", "-F", "-m", "0", "-E", "nodiscard,lazy_itable_init=1,lazy_journal_init=1"];
/**
 * `errors=remount-ro` is left out on purpose. Both replicas have the same damage, so each access to one damaged file
 * would cause another failover. The errors are reported instead (`ext4ErrorCount`).
 */
const MOUNT_OPTIONS = "noatime,nodev,nosuid";

/**
 * The path at which nbdfuse exposes a replica, and the one that earlier releases used. Loop devices are found by this
 * path, so it must differ between two containers that have their replicas at the same path.
 */
async function exposedFiles(directory: string): Promise<readonly [string, string]> {
  const { dev, ino } = await stat(directory).catch(ifMissing({ dev: 0, ino: 0 }));
  return [join(directory, "shown", `nbd-${dev}-${ino}`), join(directory, "shown", "nbd")];
}

/** Throws DISKS_NEED_ROOT if this host cannot mount volumes. Undoes its partial work on failure. */
export async function attachVolume(task: VolumeMountTask): Promise<AttachedVolume> {
  const { socket, name, directory, mountPoint, isNew, outlivesSignals = false, signal } = task;
  const obstacle = await volumeMountObstacle();
  if (obstacle !== null) throw obstacle;
  const tools = orThrow(await provideSystemTools(["nbdfuse"], task.cacheDirectory, signal, task.progress));
  const cleanup = new AsyncDisposableStack();
  try {
    const fuseDirectory = join(directory, "shown");
    await detachVolume(directory, mountPoint); // left by a killed process
    await makeDirectory(fuseDirectory, 0o700);
    const [file] = await exposedFiles(directory);
    const address = `nbd+unix:///${encodeURIComponent(name)}?socket=${encodeURIComponent(socket)}`;
    const wrapper = ["sh", "-c", `${outlivesSignals ? IGNORE_SIGNALS : ""}${EXEC_HOLDING_MOUNTS}`, "sh"];
    const fuse = await startProcess([...wrapper, tools.paths["nbdfuse"] ?? "nbdfuse", file, address], {
      stdio: ["ignore", "ignore", "inherit"],
    });
    cleanup.defer(async () => {
      await runCommand(["umount", "--lazy", fuseDirectory]);
      await fuse.stop(outlivesSignals ? FUSE_EXIT_MS : undefined);
    });
    await waitUntilExposed(file, fuse, task);
    const { device } = cleanup.use(await mountImageFile(file, mountPoint, isNew, ["--direct-io=on"], signal));
    const attached = cleanup.move();
    return {
      device,
      lost: fuse.exited.then(() => undefined),
      flush: () => runCommandOk(["sync", "--file-system", mountPoint]),
      errorCount: () => ext4ErrorCount(device),
      hasAborted: () => hasExt4Aborted(device),
      [Symbol.asyncDispose]: () => attached.disposeAsync(),
    };
  } finally {
    await cleanup.disposeAsync();
  }
}

export const hasExt4Aborted = async (device: string): Promise<boolean> =>
  /^(emergency_ro|shutdown)$/m.test((await readText(`/proc/fs/ext4/${basename(device)}/options`)) ?? "");

/** ext4 keeps this count in its superblock, so it is replicated, and lasts until e2fsck resets it. */
export const ext4ErrorCount = async (device: string): Promise<number> =>
  Number((await readText(`/sys/fs/ext4/${basename(device)}/errors_count`)) ?? 0);

export interface VolumeMount {
  readonly device: string;
  /** Null if the device is not mounted in this mount namespace. */
  readonly mountPoint: string | null;
}

/** Returns null if the replica in `directory` is not attached. */
export async function findVolumeMount(directory: string, signal: AbortSignal): Promise<VolumeMount | null> {
  const [device] = await devicesOf(await exposedFiles(await realpath(directory)));
  if (device === undefined) return null;
  return {
    device,
    mountPoint: (await listMounts(signal)).find(({ source }) => source === device)?.target ?? null,
  };
}

export interface MountedImage extends AsyncDisposable {
  readonly device: string;
}

/**
 * Mounts a file through a loop device. With `isNew`, formats it first, which destroys its contents. `losetupOptions` are losetup
 * options.
 */
export async function mountImageFile(
  file: string,
  mountPoint: string,
  isNew: boolean,
  losetupOptions: readonly string[],
  signal: AbortSignal,
): Promise<MountedImage> {
  await using cleanup = new AsyncDisposableStack();
  let needsDetach = true; // also after an interrupted losetup
  cleanup.defer(() => (needsDetach ? detachLoopDevices([file]) : undefined));
  const device = (
    await runCommandOk(["losetup", "--find", "--show", ...losetupOptions, file], { signal })
  ).stdout.trim();
  if (isNew) await runCommandOk([...MKFS, device], { signal });
  await makeDirectory(mountPoint);
  await runCommandOk(["mount", "-t", "ext4", "-o", MOUNT_OPTIONS, device, mountPoint], { signal });
  cleanup.defer(async () => {
    // A mount namespace copied from this one also has the mount, and would write to the file when it is destroyed.
    await runCommand(["mount", "-o", "remount,ro", mountPoint]);
    await runCommand(["umount", "--lazy", mountPoint]);
  });
  // The kernel releases the device at its last unmount, even if this process is killed.
  needsDetach = (await runCommand(["losetup", "--detach", device])).code !== 0;
  const mounted = cleanup.move();
  return { device, [Symbol.asyncDispose]: () => mounted.disposeAsync() };
}

/** Unmounts what a killed process left mounted. `directory` is as in `VolumeMountTask`. */
export async function detachVolume(directory: string, mountPoint: string): Promise<void> {
  const files = await exposedFiles(directory);
  const devices = await devicesOf(files);
  const source = (
    await runCommand(["findmnt", "--noheadings", "--output", "SOURCE", mountPoint])
  ).stdout.trim();
  if (devices.includes(source)) await runCommand(["umount", "--lazy", mountPoint]);
  await detachLoopDevices(files);
  await runCommand(["umount", "--lazy", join(directory, "shown")]);
}

/** With `--raw`, losetup prints spaces and bytes outside ASCII as `\xNN`. */
const unescapeRaw = (text: string): string =>
  text.replaceAll(/(?:\\x[0-9a-f]{2})+/g, (run) => Buffer.from(run.replaceAll("\\x", ""), "hex").toString());

/** Compares names only, because accessing a file whose FUSE server was killed fails. */
async function devicesOf(files: readonly string[]): Promise<string[]> {
  const { stdout } = await runCommand([
    "losetup",
    "--list",
    "--noheadings",
    "--raw",
    "--output",
    "NAME,BACK-FILE",
  ]);
  return stdout.split("\n").flatMap((line) => {
    const [device = "", name = ""] = line.split(" ");
    return files.includes(unescapeRaw(name)) ? [device] : [];
  });
}

async function detachLoopDevices(files: readonly string[]): Promise<void> {
  for (const device of await devicesOf(files)) await runCommand(["losetup", "--detach", device]);
}

async function waitUntilExposed(
  file: string,
  fuse: ManagedProcess,
  { clock, signal }: VolumeMountTask,
): Promise<void> {
  let hasEnded = false;
  void fuse.exited.then(() => {
    hasEnded = true;
  });
  const size = await pollUntil(
    () => fileSize(file),
    (bytes) => bytes !== null || hasEnded,
    { clock, intervalMs: POLL_MS, timeoutMs: EXPOSED_TIMEOUT_MS, signal },
  );
  if (size === null)
    throw new OutlastError({
      code: "DISK_NOT_SHOWN",
      definite: true,
      what: "nbdfuse failed to expose the volume as a file; see its output above",
      where: file,
      next: "check that this replica is the primary ('outlast volume status') and that this host has /dev/fuse",
    });
}
