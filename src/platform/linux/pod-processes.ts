// Finds the processes of a Kubernetes pod in a node's /proc, by their cgroups.
import { readlink } from "node:fs/promises";
import { ifProcessHidden } from "../runtime/files/expected-errors.ts";
import { listDirectory, readText } from "../runtime/files/files.ts";
import { startTicksOf } from "../runtime/process-identity.ts";

/** The kubelet's systemd driver writes the UID with underscores. */
export const isProcessOfPod = async (proc: string, pid: number, uid: string): Promise<boolean> =>
  ((await readText(`${proc}/${pid}/cgroup`)) ?? "").replaceAll("_", "-").includes(`pod${uid}`);

const networkOf = (proc: string, pid: number): Promise<string | null> =>
  readlink(`${proc}/${pid}/ns/net`).catch(ifProcessHidden(null));

/** Leaves out processes in the node's own network, such as a container runtime's. The oldest is first, and is the sandbox. */
export async function listPodProcesses(proc: string, uid: string): Promise<number[]> {
  const nodeNetwork = await readlink(`${proc}/1/ns/net`);
  const found: { readonly pid: number; readonly startTicks: number }[] = [];
  for (const pid of (await listDirectory(proc)).map(Number).filter(Number.isInteger)) {
    if (!(await isProcessOfPod(proc, pid, uid))) continue;
    const [stat, network] = await Promise.all([readText(`${proc}/${pid}/stat`), networkOf(proc, pid)]);
    if (stat !== null && network !== null && network !== nodeNetwork)
      found.push({ pid, startTicks: Number(startTicksOf(stat)) });
  }
  return found.toSorted((a, b) => a.startTicks - b.startTicks || a.pid - b.pid).map(({ pid }) => pid);
}
