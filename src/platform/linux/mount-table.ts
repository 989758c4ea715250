// Reads the mounts that a process sees, from /proc/PID/mountinfo (proc_pid_mountinfo(5)).
import { readFile } from "node:fs/promises";
import { ifMissing, ifProcessHidden } from "../runtime/files/expected-errors.ts";

export interface MountInfo {
  readonly id: string;
  readonly parentId: string;
  /** "major:minor". */
  readonly device: string;
  /** The directory of the file system that is mounted. */
  readonly root: string;
  readonly point: string;
  readonly type: string;
  readonly source: string;
  /** Those of the mount and of its superblock. */
  readonly options: readonly string[];
}

/** The kernel writes white space and backslashes in octal, such as \040. */
export const unescapeMountField = (field: string): string =>
  field.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCodePoint(Number.parseInt(octal, 8)));

function parseLine(line: string): MountInfo {
  const [mountFields = "", superblockFields = ""] = line.split(" - ");
  const [id = "", parentId = "", device = "", root = "", point = "", options = ""] = mountFields.split(" ");
  const [type = "", source = "", superOptions = ""] = superblockFields.split(" ");
  return {
    id,
    parentId,
    device,
    root: unescapeMountField(root),
    point: unescapeMountField(point),
    type,
    source: unescapeMountField(source),
    options: `${options},${superOptions}`.split(","),
  };
}

/** Pure. */
export const parseMountTable = (mountinfo: string): MountInfo[] =>
  mountinfo.split("\n").filter(Boolean).map(parseLine);

export const readOwnMounts = async (): Promise<MountInfo[]> =>
  parseMountTable(await readFile("/proc/self/mountinfo", "utf8"));

/** Returns none for a process that is hidden or has exited. Until that is reaped, the error is EINVAL. */
export const readMountsOf = (pid: string): Promise<MountInfo[]> =>
  readFile(`/proc/${pid}/mountinfo`, "utf8").then(parseMountTable, (cause: NodeJS.ErrnoException) =>
    cause.code === "EINVAL" ? [] : ifProcessHidden([])(cause),
  );

/** False on a system without /proc. */
export const isMountPoint = async (path: string): Promise<boolean> =>
  (await readOwnMounts().catch(ifMissing([]))).some(({ point }) => point === path);

/** Returns the uppermost mount at `path`, which must be a real path. */
export function mountAt(mounts: readonly MountInfo[], path: string): MountInfo {
  const stacked = mounts.filter(({ point }) => point === path);
  const uppermost = stacked.findLast(({ id }) => !stacked.some(({ parentId }) => parentId === id));
  if (uppermost === undefined) throw new Error(`${path} is not mounted`);
  return uppermost;
}

const asDirectory = (root: string): string => root.replace(/\/?$/, "/");

/** Whether everything in `mount` is also in `whole`, as with a bind mount or a copy in another mount namespace. Pure. */
export const showsPartOf = (whole: MountInfo, mount: MountInfo): boolean =>
  mount.device === whole.device && asDirectory(mount.root).startsWith(asDirectory(whole.root));
