// Collects the timelines of an external repository from its history files. Pure.
import type { TimelineHistory } from "../../../core/backup.ts";
import { branchFromHistoryFile, lastTimeline } from "../../../engines/backup/timeline-branch.ts";
import type { ExternalCluster } from "./contract.ts";

export const initialBranches = (): ExternalCluster["branches"] =>
  new Map<number, TimelineHistory>([[1, [{ timeline: 1, from: 0, tag: "" }]]]);

/** Returns false if the file is malformed. It also describes the ancestors, whose own files may have been expired. */
export function addHistoryFile({ branches }: ExternalCluster, timeline: number, text: string): boolean {
  const branch = branchFromHistoryFile(timeline, text);
  if (branch === null || branch.length < 2) return false;
  for (let length = 2; length <= branch.length; length += 1) {
    const part = branch.slice(0, length);
    const ancestor = lastTimeline(part).timeline;
    if (!branches.has(ancestor)) branches.set(ancestor, part);
  }
  return true;
}
