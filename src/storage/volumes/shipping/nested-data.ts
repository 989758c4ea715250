// Refuses to ship a volume with data that its snapshots would silently leave out: nested btrfs subvolumes and mounted file systems.
import { basename, dirname } from "node:path";
import * as z from "zod";
import { type OutlastError, refusalError } from "../../../core/outcome.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";

/** The directory in a shipped subvolume that holds Outlast's own snapshots. */
export const SNAPSHOTS_DIRECTORY = ".outlast";

/** File systems whose content does not survive a reboot anyway. */
const VOLATILE =
  /^(?:tmpfs|ramfs|devtmpfs|devpts|proc|sysfs|cgroup2?|mqueue|hugetlbfs|nsfs|bpf|autofs|binfmt_misc|pstore|(?:debug|trace|security|config|efivar)fs|fusectl)$/;
export const isVolatileFileSystem = (type: string): boolean => VOLATILE.test(type);

const mountTable = z.object({
  filesystems: z.array(z.object({ target: z.string(), source: z.string().nullable(), fstype: z.string() })),
});
export type MountEntry = z.infer<typeof mountTable>["filesystems"][number];

export async function listMounts(signal: AbortSignal): Promise<MountEntry[]> {
  const { stdout } = await runCommandOk(["findmnt", "--json", "--list", "--output", "TARGET,SOURCE,FSTYPE"], {
    signal,
  });
  return mountTable.parse(JSON.parse(stdout)).filesystems;
}

/** Returns the mount points of the file systems with persistent data. Pure. */
const mountsBelow = (directories: readonly string[], mounts: readonly MountEntry[]): string[] =>
  mounts
    .filter(
      ({ target, fstype }) =>
        !isVolatileFileSystem(fstype) &&
        directories.some((each) => target !== each && target.startsWith(each === "/" ? each : `${each}/`)),
    )
    .map(({ target }) => target);

/** `directories`: where the shipped data is visible. `otherMounts`: the mounts that are not shipped. Throws NESTED_MOUNT. */
export function refuseMountsBelow(
  directories: readonly string[],
  otherMounts: readonly MountEntry[],
  where: string,
): void {
  const nestedMounts = mountsBelow(directories, otherMounts);
  if (nestedMounts.length === 0) return;
  throw refusalError(
    "NESTED_MOUNT",
    `snapshots would leave out what is mounted at ${nestedMounts.join(", ")}`,
    where,
    "move that data into the volume, or mount it outside the volume and ship it separately",
  );
}

/** Returns NESTED_SUBVOLUME, or null if a snapshot would be complete. */
export async function nestedSubvolumeError(
  subvolume: string,
  btrfs: string,
  signal: AbortSignal,
): Promise<OutlastError | null> {
  const { stdout } = await runCommandOk([btrfs, "subvolume", "list", "-o", subvolume], { signal });
  const nested = [...stdout.matchAll(/^ID \d+ .*? path (.*)$/gm)]
    .map(([, path = ""]) => path)
    .filter((path) => basename(dirname(path)) !== SNAPSHOTS_DIRECTORY);
  if (nested.length === 0) return null;
  return refusalError(
    "NESTED_SUBVOLUME",
    `btrfs snapshots are not recursive and would leave out the nested subvolume${nested.length > 1 ? "s" : ""} ${nested.join(", ")}`,
    subvolume,
    "replace it with a plain directory ('cp -a --reflink' copies at no cost), or move it out and ship it separately",
  );
}

/** Throws NESTED_SUBVOLUME. */
export async function refuseNestedSubvolumes(
  subvolume: string,
  btrfs: string,
  signal: AbortSignal,
): Promise<void> {
  const error = await nestedSubvolumeError(subvolume, btrfs, signal);
  if (error !== null) throw error;
}
