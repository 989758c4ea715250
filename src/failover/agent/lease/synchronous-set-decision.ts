// Decides the synchronous standby set while the primary serves. Standbys that keep up are added, and a stalled one is
// removed if enough remain, one step at a time (src/failover/state-machine/quorum.ts). It is pure: the agent performs each step and
// asks for the next.
import { STANDBY_STALLED_MS } from "../../../core/failover/lease-timings.ts";
import { type LinkDelay, linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import type { WhenReplicaLost } from "../../../core/plan/plan.ts";
import type { SynchronousSet } from "../../../core/failover/epoch-records.ts";
import type { ReplicationView } from "../../../engines/contracts/engine.ts";
import { nextQuorumStep, type QuorumPlan, type QuorumVoters } from "../../state-machine/quorum.ts";
import { eligibleVoters, type EnforcedRegions, neighboursOf } from "../../state-machine/regions.ts";
import { acknowledgesCommits, type ReconnectDeadlines } from "./reconnecting-voters.ts";

/** A standby's flushed position, and since when it has been unchanged while the primary is ahead. */
export interface FlushProgress {
  readonly flushed: number;
  readonly sinceMs: number;
}
export type ProgressByStandby = Readonly<Record<string, FlushProgress>>;

export function trackStandbyProgress(
  previousProgress: ProgressByStandby,
  replication: ReplicationView,
  sites: readonly string[],
  nowMs: number,
): ProgressByStandby {
  return Object.fromEntries(
    sites.map((site) => {
      const flushed = replication.standbys.find(
        ({ name, state }) => name === site && state === "streaming",
      )?.flushed;
      const previous = previousProgress[site];
      const hasProgressed =
        flushed !== undefined && (flushed >= replication.flushed || flushed !== previous?.flushed);
      return [
        site,
        hasProgressed || previous === undefined ? { flushed: flushed ?? -1, sinceMs: nowMs } : previous,
      ];
    }),
  );
}

/**
 * A new stream has position 0 until the primary learns the real one, for which a MariaDB primary opens a session to the
 * standby. Removing the standby meanwhile would end that stream, so a distant one would be added and removed forever.
 */
const stalledAfterMs = ({ flushed }: FlushProgress, delay: LinkDelay): number =>
  flushed === 0 ? linkTimeoutMs(STANDBY_STALLED_MS, "session", delay) : STANDBY_STALLED_MS;

export interface SynchronousSetState extends LinkDelay {
  readonly synchronousSet: SynchronousSet;
  readonly replication: ReplicationView;
  readonly progress: ProgressByStandby;
  /** The plan's k. */
  readonly acknowledgements: number;
  readonly whenReplicaLost: WhenReplicaLost;
  readonly regions?: EnforcedRegions;
  /** The sites that may be synchronous standbys, which excludes delayed and unpromotable ones. */
  readonly promotableSites: readonly string[];
  /** Standbys whose replay is far behind the WAL that they have received. A failover would have to wait for such a voter. */
  readonly slowToReplay: readonly string[];
  /** A removed voter has to reconnect, and receives nothing until it has replayed its backlog, which it would otherwise lose. */
  readonly discardsUnappliedLog?: boolean;
  readonly reconnectDeadlines?: ReconnectDeadlines;
  /** Standbys that are promoted only as a last resort. Such a voter could hold the only copy of a commit. */
  readonly impaired?: readonly string[];
  /** A standby that lags by more than this is not added, because commits would wait for it to catch up. */
  readonly maxHealthyLag: number;
  /** The primary's position when all WAL senders had loaded the current names, or null if they have not yet. */
  readonly reloadPosition: number | null;
  /** A store update was sent and its outcome is unknown. */
  readonly isStoreUpdatePending: boolean;
  readonly nowMs: number;
}

/**
 * Returns the desired synchronous set: the standbys that keep up. If there are fewer than k, the current members stay,
 * because blocking is better than losing data; a stalled one still leaves if k others acknowledge commits. With
 * `whenReplicaLost: continue` the set shrinks instead, possibly to none. A standby that is slow to replay or impaired is
 * included only if it is needed. With enforced regions, a standby in the primary's region is included only under
 * `continue`, and only while no other one acknowledges commits.
 */
export function desiredVoters({
  synchronousSet,
  replication,
  progress,
  acknowledgements,
  whenReplicaLost,
  regions,
  promotableSites,
  slowToReplay,
  discardsUnappliedLog = false,
  impaired = [],
  maxHealthyLag,
  excessRoundTripMs,
  nowMs,
}: SynchronousSetState): QuorumVoters {
  const standbySites = promotableSites.filter((site) => site !== synchronousSet.primary);
  const isProgressing = (site: string) => {
    const last = progress[site];
    return last === undefined || nowMs - last.sinceMs < stalledAfterMs(last, { excessRoundTripMs });
  };
  const healthyStandbys = standbySites.filter((site) => {
    const standby = replication.standbys.find(({ name, state }) => name === site && state === "streaming");
    if (synchronousSet.standbys.includes(site)) return isProgressing(site);
    // A partitioned standby shows as "streaming" for several seconds, and would otherwise be added again.
    return (
      isProgressing(site) && standby !== undefined && replication.flushed - standby.flushed <= maxHealthyLag
    );
  });
  const eligible = (sites: readonly string[]) => eligibleVoters(regions, synchronousSet.primary, sites);
  const healthyEligible = eligible(healthyStandbys);
  // Without a successor and k standbys that are quick, a failover waits for a slow standby whether it is a voter or not.
  const quickCount = healthyStandbys.filter((site) => !slowToReplay.includes(site)).length;
  const keepsSlowVoters =
    discardsUnappliedLog && whenReplicaLost === "block" && quickCount <= acknowledgements;
  const avoidedAsSlow = slowToReplay.filter(
    (site) => !(keepsSlowVoters && synchronousSet.standbys.includes(site)),
  );
  const preferredAmong = (sites: readonly string[]) => {
    const unimpaired = sites.filter((site) => !impaired.includes(site));
    const quickToReplay = unimpaired.filter((site) => !avoidedAsSlow.includes(site));
    return [quickToReplay, unimpaired].find(({ length }) => length >= acknowledgements) ?? sites;
  };
  if (whenReplicaLost === "continue") {
    const preferred = preferredAmong(healthyEligible.length > 0 ? healthyEligible : healthyStandbys);
    // A neighbour stays until its successor acknowledges commits, for which a MariaDB replica first has to reconnect.
    const keptNeighbours =
      healthyEligible.length === 0 || healthyEligible.some((site) => acknowledgesCommits(replication, site))
        ? []
        : neighboursOf(regions, synchronousSet.primary, synchronousSet.standbys);
    const voters = healthyStandbys.filter(
      (site) => preferred.includes(site) || keptNeighbours.includes(site),
    );
    return { voters, acknowledgements: Math.min(acknowledgements, voters.length) };
  }
  if (healthyEligible.length >= acknowledgements)
    return { voters: preferredAmong(healthyEligible), acknowledgements };
  const keptVoters = eligible([...new Set([...synchronousSet.standbys, ...healthyEligible])]);
  // Voters that cannot be promoted may still acknowledge commits. If all have stopped replaying, one must be able to leave for a reseed.
  const receiving = keptVoters.filter(
    (site) => isProgressing(site) && acknowledgesCommits(replication, site),
  );
  if (receiving.length >= acknowledgements)
    return { voters: keptVoters.filter(isProgressing), acknowledgements };
  // The current voters are not eligible if the regions have only just begun to be enforced.
  const replacesVoters = regions !== undefined && keptVoters.length < acknowledgements;
  return { voters: replacesVoters ? eligible(standbySites) : keptVoters, acknowledgements };
}

/** Keeps the voters that still have time to reconnect. They replace no healthy standby, so commits do not wait for them. */
function withReconnectingVoters(target: QuorumVoters, state: SynchronousSetState): QuorumVoters {
  const { synchronousSet, regions, promotableSites, reconnectDeadlines, nowMs } = state;
  if (target.acknowledgements === 0) return target;
  const reconnecting = eligibleVoters(regions, synchronousSet.primary, synchronousSet.standbys).filter(
    (site) => promotableSites.includes(site) && nowMs < (reconnectDeadlines?.get(site) ?? nowMs),
  );
  return { ...target, voters: [...new Set([...target.voters, ...reconnecting])] };
}

/** What a plan requires of the synchronous set. */
export type PlannedQuorum = Pick<SynchronousSetState, "acknowledgements" | "regions">;

/** Whether commits wait for as many standbys as the plan requires, and only for those in the regions that it allows. */
export const hasPlannedVoters = (
  { primary, standbys: voters, acknowledgements }: SynchronousSet,
  planned: PlannedQuorum,
): boolean =>
  acknowledgements >= planned.acknowledgements &&
  eligibleVoters(planned.regions, primary, voters).length === voters.length;

/** Whether the plan's standbys are back after a forced recovery, so that its rules for a missing standby apply again. */
export function hasPlannedStandbys(state: SynchronousSetState): boolean {
  const { synchronousSet, replication, acknowledgements, promotableSites, maxHealthyLag } = state;
  if (acknowledgements > 0) return hasPlannedVoters(synchronousSet, state);
  return replication.standbys.some(
    ({ name, state: senderState, flushed }) =>
      promotableSites.includes(name) &&
      senderState === "streaming" &&
      replication.flushed - flushed <= maxHealthyLag,
  );
}

/**
 * Whether commits are changing from asynchronous to synchronous. The WAL senders do not show when that takes effect:
 * PostgreSQL's checkpointer informs the backends, and it may be busy for a long time.
 */
export const isBecomingSynchronous = (
  { acknowledgements }: SynchronousSet,
  { acknowledgement }: ReplicationView,
): boolean => acknowledgements === 0 && acknowledgement !== null && acknowledgement.count > 0;

/** Whether all WAL senders use the configured names. Each PostgreSQL process reloads them separately. */
export function sendersUseConfiguredNames({ acknowledgement, standbys }: ReplicationView): boolean {
  if (acknowledgement === null) return false;
  return standbys
    .filter(({ state }) => state === "streaming")
    .every(({ name, synchronous }) => synchronous === acknowledgement.members.includes(name));
}

export function planSynchronousSet(state: SynchronousSetState): QuorumPlan {
  const { synchronousSet, replication, acknowledgements, reloadPosition } = state;
  // Do nothing if the setting was not written by Outlast, or if the plan is asynchronous.
  if (replication.acknowledgement === null || acknowledgements === 0) return { do: "nothing" };
  const target = withReconnectingVoters(desiredVoters(state), state);
  if (target.voters.length < target.acknowledgements) return { do: "nothing" };
  const configuredStandbys =
    replication.acknowledgement.count === 0 ? [] : replication.acknowledgement.members;
  const caughtUpStandbys = replication.standbys.filter(
    ({ name, state: senderState, flushed }) =>
      reloadPosition !== null &&
      configuredStandbys.includes(name) &&
      senderState === "streaming" &&
      flushed >= reloadPosition,
  );
  return nextQuorumStep(
    {
      store: { voters: synchronousSet.standbys, acknowledgements: synchronousSet.acknowledgements },
      engine: { standbys: configuredStandbys, acknowledgements: replication.acknowledgement.count },
      isReloadPending: reloadPosition === null,
      isFlushed: caughtUpStandbys.length >= replication.acknowledgement.count,
      isStoreUpdatePending: state.isStoreUpdatePending,
    },
    target,
  );
}
