// Finds processes that could still write to a volume after its application has stopped. A lazy unmount would not notice them.
import { constants } from "node:fs";
import { readdir, readFile, readlink } from "node:fs/promises";
import { ifProcessHidden } from "../../../platform/runtime/files/expected-errors.ts";
import { runCommand, runCommandOk } from "../../../platform/runtime/process.ts";

interface Mount {
  readonly id: string;
  readonly device: string;
  /** The directory of the file system that is mounted. */
  readonly root: string;
}

const readProc = (path: string): Promise<string> =>
  readFile(`/proc/${path}`, "utf8").catch(ifProcessHidden(""));
const listProc = (path: string): Promise<string[]> => readdir(`/proc/${path}`).catch(ifProcessHidden([]));

/** See proc_pid_mountinfo(5). For a process that has exited but not been reaped, the error is EINVAL. */
async function mountsOf(pid: string): Promise<Mount[]> {
  const text = await readProc(`${pid}/mountinfo`).catch((cause: NodeJS.ErrnoException) => {
    if (cause.code !== "EINVAL") throw cause;
    return "";
  });
  return [...text.matchAll(/^(\d+) \d+ (\S+) (\S+)/gm)].map(([, id = "", device = "", root = ""]) => ({
    id,
    device,
    root: root.replace(/\/?$/, "/"),
  }));
}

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
  const { stdout } = await runCommandOk([
    "findmnt",
    "--noheadings",
    "--output",
    "ID",
    "--mountpoint",
    mountPoint,
  ]);
  const ownId = stdout.trim().split(/\s+/).at(-1);
  const own = (await mountsOf("self")).find(({ id }) => id === ownId);
  if (own === undefined) throw new Error(`${mountPoint} is not mounted`);
  const isOtherMount = ({ id, device, root }: Mount) =>
    id !== own.id && device === own.device && root.startsWith(own.root);
  const idsByNamespace = new Map<string, readonly string[]>();
  for (const pid of (await listProc("")).filter((entry) => /^\d+$/.test(entry))) {
    const namespace = await readlink(`/proc/${pid}/ns/mnt`).catch(ifProcessHidden(null));
    if (namespace === null) continue;
    const ids =
      idsByNamespace.get(namespace) ?? (await mountsOf(pid)).filter(isOtherMount).map(({ id }) => id);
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
