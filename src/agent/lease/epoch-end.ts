// Finds how much of a member's log was written by the primary of its last epoch. Pure.
import type { ReplicationView } from "../../engines/contract.ts";

/**
 * Where the log left the timeline of its last epoch; Infinity if it is still on it. A restored backup has, and the WAL that its recovery
 * wrote after the fork says nothing about how many of the old primary's commits it contains.
 */
export function epochEnd(view: Pick<ReplicationView, "epochs" | "ancestors"> | undefined): number {
  const served = view?.epochs.at(-1)?.serves;
  return view?.ancestors.find(({ timeline }) => timeline === served)?.until ?? Number.POSITIVE_INFINITY;
}
