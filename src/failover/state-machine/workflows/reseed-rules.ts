// Decides whether a site may discard its data and be reseeded. The primary never may, nor may a standby if fewer
// synchronous standbys would remain than each commit needs, unless the plan lets commits continue without them.
import type { SynchronousSet } from "../../../core/failover/epoch-records.ts";
import type { WhenReplicaLost } from "../../../core/plan/plan.ts";

/**
 * Returns the reason for a refusal, or null if the site may leave once the store has dropped it from the synchronous
 * set.
 */
export function reseedRefusal(
  site: string,
  primary: string,
  { standbys, acknowledgements }: SynchronousSet,
  whenReplicaLost: WhenReplicaLost,
): string | null {
  if (primary === site) return `${site} is the primary: run 'outlast switchover' first`;
  if (whenReplicaLost === "continue") return null;
  const remainingStandbyCount = standbys.filter((name) => name !== site).length;
  if (!standbys.includes(site) || remainingStandbyCount >= acknowledgements) return null;
  return `synchronous standbys required per commit: ${acknowledgements}; without ${site} only ${remainingStandbyCount} would be left: bring back another standby, or apply a plan with 'whenReplicaLost: continue' for the time of the reseed`;
}
