// Decides from the mount table whether a directory is on the intended file system, and whether O_DIRECT bypasses the page cache
// there. Pure.
import { parseMountTable, unescapeMountField } from "../../../platform/linux/mount-table.ts";

export interface Mount {
  readonly point: string;
  readonly type: string;
  readonly source: string;
  /** Those of the mount and of its superblock. */
  readonly options: readonly string[];
  /** Why `options` may lack the defaults that are stored in the superblock. */
  readonly incompleteReason?: string;
}

/** `mountinfo` is the text of /proc/self/mountinfo (proc(5)). Returns null if the mount has been detached. */
export function findMount(mountinfo: string, id: string): Mount | null {
  const mount = parseMountTable(mountinfo).find((each) => each.id === id);
  if (mount === undefined) return null;
  const { point, type, source, options } = mount;
  return { point, type, source, options };
}

/** The ext4 driver serves all three types, and omits the superblock's defaults (tune2fs -o) from mountinfo. */
export const EXT_TYPES: readonly string[] = ["ext2", "ext3", "ext4"];

const isWithin = (path: string, directory: string): boolean =>
  directory === "/" || `${path}/`.startsWith(`${directory}/`);

/** Returns why `directory`, a real path, may be the empty mount point instead of the file system; null if it is not. */
export function unmountedReason(
  directory: string,
  { point }: Mount,
  expectedMountPoint: string | null,
  fstab: string,
): string | null {
  if (expectedMountPoint !== null)
    return point === expectedMountPoint
      ? null
      : `${directory} is on the file system at ${point}, not on one at ${expectedMountPoint}`;
  const missing = fstab
    .split("\n")
    .flatMap((line) => /^\s*[^#\s]\S*\s+(\/\S*?)\/*\s/.exec(line)?.[1] ?? [])
    .map(unescapeMountField)
    .find((listed) => isWithin(directory, listed) && listed.length > point.length);
  if (missing !== undefined) return `${missing} is in /etc/fstab, but is not mounted`;
  return point === "/"
    ? `${directory} is on the root file system, so the intended one may not be mounted`
    : null;
}

/**
 * The file systems that honour O_DIRECT, each with the mount options under which it silently falls back to the page cache.
 * Sources: open(2), mount.cifs(8), and the kernel's documentation of ext4 and Btrfs.
 */
const DIRECT_IO: ReadonlyMap<string, RegExp | null> = new Map([
  ...["nfs", "nfs4", "ceph", "xfs", "gfs2", "ocfs2", "lustre"].map((type) => [type, null] as const),
  ...["cifs", "smb3"].map((type) => [type, /^cache=(?:loose|ro|singleclient)$/] as const),
  ...EXT_TYPES.map((type) => [type, /^data=journal$/] as const),
  ["btrfs", /^compress/],
]);

/** Returns why a read with O_DIRECT may come from the page cache; null if it cannot. */
export function cachedReadReason({ type, options, incompleteReason }: Mount): string | null {
  const fallback = DIRECT_IO.get(type);
  if (fallback === undefined) return `O_DIRECT is not known to bypass the page cache on ${type}`;
  if (incompleteReason !== undefined)
    return `O_DIRECT may not bypass the page cache on ${type}: ${incompleteReason}`;
  const option = options.find((each) => fallback?.test(each));
  return option === undefined ? null : `O_DIRECT does not bypass the page cache on ${type} with ${option}`;
}
