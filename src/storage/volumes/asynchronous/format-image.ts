// Creates a btrfs file system in a new image file, whatever the state of the host's other mounts.
import { runCommand, runCommandOk } from "../../../platform/runtime/process.ts";

/**
 * mkfs.btrfs examines the source of every mount, and the file behind every mounted loop device. One dead FUSE or NFS
 * mount therefore makes it fail or hang. A new image cannot be mounted, so the command is given an empty mount table.
 */
const WITH_EMPTY_MOUNT_TABLE = [
  "unshare",
  "--mount",
  "--propagation=slave",
  "sh",
  "-c",
  'mount -n -t tmpfs none /proc && mkdir /proc/self && : >/proc/self/mounts && exec "$@"',
  "sh",
];

export async function formatBtrfsImage(mkfs: string, image: string, signal: AbortSignal): Promise<void> {
  // A systemd unit that an earlier release installed forbids mount namespaces.
  const probe = await runCommand([...WITH_EMPTY_MOUNT_TABLE, "true"], { signal });
  const prefix = probe.code === 0 ? WITH_EMPTY_MOUNT_TABLE : [];
  await runCommandOk([...prefix, mkfs, "--quiet", image], { signal });
}
