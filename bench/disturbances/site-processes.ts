// Reads the state and the CPU time of a lab host's processes, and its packet counters.
import { readdir, readFile } from "node:fs/promises";
import { ifProcessHidden } from "../../src/platform/runtime/files/expected-errors.ts";
import type { Lab } from "../../src/verify/lab/start-lab.ts";
import type { LabHost } from "../../src/verify/lab/topology.ts";

export interface SiteProcess {
  /** In the site's PID namespace. */
  readonly pid: number;
  readonly name: string;
  readonly isStopped: boolean;
  /** Its user and system time, with that of its exited children, in hundredths of a second. */
  readonly ticks: number;
}

export const totalTicks = (processes: readonly SiteProcess[]): number =>
  processes.reduce((sum, { ticks }) => sum + ticks, 0);

async function initPidOf(lab: Lab, host: LabHost): Promise<number | null> {
  const { places } = await lab.call("status", {});
  return places.find(({ name }) => name === host.name)?.initPid ?? null;
}

export async function hasExited(lab: Lab, host: LabHost, process: string): Promise<boolean> {
  const { places } = await lab.call("status", {});
  const { processes = [] } = places.find(({ name }) => name === host.name) ?? {};
  return processes.some(({ name, pid }) => name === process && pid === null);
}

/** The packets that the host has sent and received, except on its loopback interface. */
export async function packetCount(lab: Lab, host: LabHost): Promise<number> {
  const table = await readFile(lab.pathOf(`/proc/${await initPidOf(lab, host)}/net/dev`), "utf8");
  const interfaces = [...table.matchAll(/^ *(?!lo:)\S+: *(.*)$/gm)].map(([, line = ""]) => line.split(/ +/));
  return interfaces.reduce((sum, counters) => sum + Number(counters[1]) + Number(counters[9]), 0);
}

export async function siteProcesses(lab: Lab, site: LabHost): Promise<SiteProcess[]> {
  const initPid = await initPidOf(lab, site);
  if (initPid === null) return [];
  const directory = lab.pathOf(`/proc/${initPid}/root/proc`);
  const processes: SiteProcess[] = [];
  for (const pid of (await readdir(directory)).filter((name) => /^\d+$/.test(name))) {
    const stat = await readFile(`${directory}/${pid}/stat`, "utf8").catch(ifProcessHidden(""));
    const [, name, rest] = /\((.*)\) (.*)/.exec(stat) ?? [];
    if (name === undefined || rest === undefined) continue;
    const fields = rest.split(" ");
    const ticks = fields.slice(11, 15).reduce((sum, each) => sum + Number(each), 0);
    processes.push({ pid: Number(pid), name, isStopped: fields[0] === "T", ticks });
  }
  return processes;
}
