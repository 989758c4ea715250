// Reads the state and the CPU time of all processes at a lab's sites.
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

export async function siteProcesses(lab: Lab, site: LabHost): Promise<SiteProcess[]> {
  const { places } = await lab.call("status", {});
  const initPid = places.find(({ name }) => name === site.name)?.initPid;
  if (initPid == null) return [];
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
