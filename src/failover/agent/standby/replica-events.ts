// Logs changes in which standbys keep up with the local primary. The state "streaming" is not enough, because it
// persists for seconds after a silent partition. A standby keeps up if it has flushed the primary's position from the
// previous sample and, if it is due to be a voter, acknowledges commits.
import type { MemberObservation, ReplicationView } from "../../../engines/contracts/engine.ts";
import type { Reading } from "../../../core/outcome.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import { isImpaired, promotableSites } from "../../state-machine/promotable.ts";
import { eligibleVoters } from "../../state-machine/regions.ts";
import { hasPlannedVoters, type PlannedQuorum } from "../lease/synchronous-set-decision.ts";
import { type LinkDelay, linkTimeoutMs } from "../../../core/failover/link-timings.ts";

/** The minimum time between samples: longer than a round trip to any standby, but short enough to seem immediate. */
const SAMPLE_INTERVAL_MS = 200;

/**
 * Returns the sorted names of the standbys that keep up. One of `voters` that has caught up still has to join the synchronous set,
 * for which a MariaDB replica is disconnected.
 */
export const upToDateStandbys = (
  previous: ReplicationView,
  current: ReplicationView,
  voters: readonly string[] = [],
): string[] =>
  current.standbys
    .filter(({ name, synchronous }) => synchronous || !voters.includes(name))
    .filter(
      ({ state, flushed }) => state === "streaming" && flushed >= previous.flushed - (previous.steps ?? 0),
    )
    .map(({ name }) => name)
    .toSorted((a, b) => a.localeCompare(b));

/** The standbys that join the synchronous set as soon as they keep up. */
export function expectedVoters(
  plan: PlannedQuorum & { readonly candidates: readonly string[] },
  primary: string,
  view: Pick<ClusterView, "seals"> | null,
): string[] {
  if (plan.acknowledgements === 0) return [];
  const unimpaired = promotableSites(plan.candidates, view).filter((site) => !isImpaired(site, view));
  return eligibleVoters(plan.regions, primary, unimpaired);
}

/** Whether the plan is synchronous, and the store does not show that the standbys it requires have every commit. */
export function areCommitsUnprotected(plan: PlannedQuorum, view: ClusterView | null): boolean {
  if (plan.acknowledgements === 0) return false;
  const synchronousSet = view?.opened?.value;
  if (synchronousSet === undefined || synchronousSet.epoch !== view?.epoch?.value.epoch) return true;
  return synchronousSet.bypassed === true || !hasPlannedVoters(synchronousSet, plan);
}

/** Returns a function to call with each observation of the member. */
export function replicaChangeLogger(
  site: string,
  standbySites: readonly string[],
  log: Pick<Log, "emit">,
  protectionNow: () => { readonly isUnprotected: boolean; readonly voters: readonly string[] },
  delay: LinkDelay = {},
): (reading: Reading<MemberObservation>) => void {
  let lastSample: { readonly replication: ReplicationView; readonly atMs: number } | null = null;
  let lastKey = "";
  return (reading) => {
    const replication =
      reading.kind === "known" && reading.value.role === "leader" ? reading.value.replication : undefined;
    if (reading.kind === "unknown" || replication === undefined) {
      lastSample = null;
      lastKey = "";
      return;
    }
    if (
      lastSample !== null &&
      lastSample.replication.timeline === replication.timeline &&
      reading.atMs - lastSample.atMs < linkTimeoutMs(SAMPLE_INTERVAL_MS, "request", delay)
    )
      return;
    const previousSample = lastSample;
    lastSample = { replication, atMs: reading.atMs };
    if (previousSample === null || previousSample.replication.timeline !== replication.timeline) return;
    const { isUnprotected, voters } = protectionNow();
    const upToDate = upToDateStandbys(previousSample.replication, replication, voters);
    const behind = standbySites.filter((name) => !upToDate.includes(name));
    const epoch = reading.value.term;
    const key = `${epoch} ${behind.join()} ${isUnprotected}`;
    if (key === lastKey) return;
    lastKey = key;
    log.emit({
      event: "replicas-changed",
      primary: site,
      epoch,
      keepingUp: upToDate,
      behind,
      ...(isUnprotected && { isUnprotected }),
    });
  };
}
