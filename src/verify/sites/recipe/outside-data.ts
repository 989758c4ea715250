// Finds data that a disk fault would miss. The fault hits only the site's lab disk, which holds <<data>>, but a recipe's
// processes can write anywhere on this machine.
import { readdir } from "node:fs/promises";
import { filesOpenForWriting } from "../../../platform/linux/open-files.ts";
import type { LabChange } from "../../lab/changes.ts";
import { LAB_DIRECTORY } from "../../lab/disks/disks.ts";
import { type LabSupervisorClient, labHostsOf } from "../../lab/supervisor-client.ts";

const LISTED_MAX = 3;

/** The lab's disks, logs and <<tmp>>, and what no disk holds. */
const NOT_OUTSIDE = [LAB_DIRECTORY, "/dev", "/proc", "/sys"];
/** A JVM ignores TMPDIR for its performance counters and its temporary files. */
const JVM_FILE = /^\/tmp\/(?:hsperfdata_[^/]+\/\d+|[^/]+\.tmp)$/;

export const mayBeOutsideData = (path: string): boolean =>
  !NOT_OUTSIDE.some((directory) => path.startsWith(`${directory}/`)) && !JVM_FILE.test(path);

export const sitesWithDiskFault = (changes: readonly LabChange[]): string[] =>
  changes.flatMap((change) => {
    if (change.kind === "power-off") return change.hosts;
    return change.kind === "fill-disk" || (change.kind === "lose-host" && change.wipeDisks)
      ? [change.host]
      : [];
  });

/** `proc` is a mount of /proc that lists only the site's processes. */
async function outsideFiles(proc: string): Promise<string[]> {
  const pids = (await readdir(proc)).filter((name) => /^\d+$/.test(name));
  const files = await Promise.all(pids.map((pid) => filesOpenForWriting(`${proc}/${pid}`)));
  return [...new Set(files.flat())].filter(mayBeOutsideData).sort();
}

/** Returns the reasons why a drill with these changes is inconclusive. Call it while the clients are writing. */
export async function outsideDataReasons(
  changes: readonly LabChange[],
  lab: Pick<LabSupervisorClient, "call" | "pathOf">,
): Promise<string[]> {
  const sites = sitesWithDiskFault(changes);
  if (sites.length === 0) return [];
  const hosts = labHostsOf(await lab.call("status", {}));
  const files: string[] = [];
  for (const site of sites) {
    const initPid = hosts.find(({ name }) => name === site)?.initPid;
    const paths = await outsideFiles(lab.pathOf(`/proc/${initPid}/root/proc`)).catch((cause: Error) => cause);
    if (paths instanceof Error)
      return [
        `the open files of ${site} could not be listed, so the fault may have missed data outside <<data>>: ${paths.message}`,
      ];
    files.push(...paths.map((path) => `${path} in ${site}`));
  }
  if (files.length === 0) return [];
  const omittedNote = files.length > LISTED_MAX ? ` and ${files.length - LISTED_MAX} more` : "";
  return [
    `a disk fault covers only <<data>>, but the recipe's processes write to ${files.slice(0, LISTED_MAX).join(", ")}${omittedNote}; move data below <<data>>, and logs and temporary files below <<tmp>>`,
  ];
}
