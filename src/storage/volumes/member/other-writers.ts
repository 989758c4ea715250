// Finds processes that could still write to a volume after its application has stopped. A lazy unmount would not notice them.
import { constants } from "node:fs";
import { readdir, readFile, readlink, realpath } from "node:fs/promises";
import {
  type MountInfo,
  mountAt,
  readMountsOf,
  readOwnMounts,
  showsPartOf,
} from "../../../platform/linux/mount-table.ts";
import { ifProcessHidden } from "../../../platform/runtime/files/expected-errors.ts";
import { runCommand } from "../../../platform/runtime/process.ts";

const readProc = (path: string): Promise<string> =>
  readFile(`/proc/${path}`, "utf8").catch(ifProcessHidden(""));
const listProc = (path: string): Promise<string[]> => readdir(`/proc/${path}`).catch(ifProcessHidden([]));

/** Reads only what the kernel has in memory, because accessing another process's files could hang. */
async function writesThrough(pid: string, mountIds: readonly string[]): Promise<boolean> {
  for (const descriptor of await listProc(`${pid}/fdinfo`)) {
    const info = await readProc(`${pid}/fdinfo/${descriptor}`);
    const [, flags = "0", mountId = ""] = /^flags:\s*(\d+)\nmnt_id:\s*(\d+)/m.exec(info) ?? [];
    const isWritable = (Number.parseInt(flags, 8) & (constants.O_WRONLY | constants.O_RDWR)) !== 0;
    if (isWritable && mountIds.includes(mountId)) return true;
  }
  return false;
}

/** Returns a process that writes through a bind mount of the volume, or through its copy in another mount namespace. */
async function writerOnOtherMount(mountPoint: string): Promise<string | null> {
  const own = mountAt(await readOwnMounts(), await realpath(mountPoint));
  const isOtherMount = (mount: MountInfo) => mount.id !== own.id && showsPartOf(own, mount);
  const idsByNamespace = new Map<string, readonly string[]>();
  for (const pid of (await listProc("")).filter((entry) => /^\d+$/.test(entry))) {
    const namespace = await readlink(`/proc/${pid}/ns/mnt`).catch(ifProcessHidden(null));
    if (namespace === null) continue;
    const ids =
      idsByNamespace.get(namespace) ?? (await readMountsOf(pid)).filter(isOtherMount).map(({ id }) => id);
    idsByNamespace.set(namespace, ids);
    if (ids.length > 0 && (await writesThrough(pid, ids))) return pid;
  }
  return null;
}

/** Makes the mount read-only, which the kernel refuses while it has a writer. Returns who may still write, or null. */
export async function endWrites(mountPoint: string): Promise<string | null> {
  const { code, stderr } = await runCommand(["mount", "-o", "remount,bind,ro", mountPoint]);
  if (code !== 0) return `another process may still have a file open for writing: ${stderr.split("\n")[0]}`;
  const pid = await writerOnOtherMount(mountPoint);
  return pid === null ? null : `process ${pid} still has a file open for writing`;
}
