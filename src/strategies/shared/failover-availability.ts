// Derives what a group of sites can do under a strategy with a primary, from the rules of the failover state machine
// (docs/explanation/failover.md). With n sites, m promotable standbys and k acknowledgements:
//
//   to hold or take the lease    sites >= floor(n / 2) + 1, or the primary's site if n = 2
//   to find every commit         the primary, or m - k + 1 standbys if k > 0
//   to commit                    k standbys besides the primary, unless whenReplicaLost is continue; 1 with whenBehind
//
// With acknowledgeFrom: other-regions, only the standbys outside the primary's region count as such.
import { hasSingleVoter, type FailoverStrategy, type Plan } from "../../core/plan/plan.ts";
import { leaseWaitMs } from "../../core/failover/lease-timings.ts";
import { allowedLossMs } from "../../failover/state-machine/data-loss/loss-budget.ts";
import { sealsNeeded } from "../../failover/state-machine/quorum.ts";
import {
  availableVoterCount,
  eligibleVoters,
  enforcedRegionsOf,
} from "../../failover/state-machine/regions.ts";
import { votesNeeded } from "../../failover/status/fault-tolerance.ts";
import type {
  AvailabilityLimit,
  GroupCapability,
  QuorumRequirement,
  SiteGroup,
  StrategyAvailability,
} from "../availability.ts";
import { POSITION_AGE_MS } from "./failover-notes.ts";
import { planLeaseTimings } from "../../core/failover/link-timings.ts";

export interface FailoverAvailabilityOptions {
  /** The data loss that the agents estimate for a failover without the primary's log, while replication keeps up. */
  readonly estimatedLossMs?: number;
  /** Whether a group that cannot write still answers reads. By default it does not. */
  readonly servesStaleReads?: (group: SiteGroup, holdsLease: boolean) => boolean;
}

const ACCEPT_LOSS = " --allow-data-loss";

export function failoverAvailability(
  plan: Plan<FailoverStrategy>,
  options: FailoverAvailabilityOptions = {},
): StrategyAvailability {
  const { candidates, acknowledgements, trigger, whenReplicaLost, whenBehind } = plan.strategy;
  const {
    estimatedLossMs = leaseWaitMs(planLeaseTimings(plan)) + POSITION_AGE_MS,
    servesStaleReads = () => false,
  } = options;
  const isSingleVoter = hasSingleVoter(plan);
  const majority = votesNeeded(plan.sites.length);
  const regions = enforcedRegionsOf(plan);
  const preferredVoters = eligibleVoters(regions, candidates[0] ?? "", candidates);
  const sealsRequired = sealsNeeded({ voters: preferredVoters, acknowledgements });
  const standbysToCommit =
    whenBehind !== undefined ? 1 : whenReplicaLost === "continue" ? 0 : acknowledgements;
  const isLossAllowed = estimatedLossMs <= allowedLossMs(plan.objectives);

  /** Returns why a failover needs an operator, with the command, or null if it is automatic. */
  function operatorStep(hasAllCommits: boolean): readonly [AvailabilityLimit, string] | null {
    if (isSingleVoter) {
      // The rebuilt store cannot show what the primary has committed alone (src/failover/agent/store-rebuild/seed.ts).
      const lossFlag = hasAllCommits && whenReplicaLost !== "continue" ? "" : ACCEPT_LOSS;
      return ["single-voter", `outlast failover --to SITE --lost PRIMARY${lossFlag} --reason TEXT`];
    }
    const isRefused = !hasAllCommits && !isLossAllowed;
    const command = `outlast failover${isRefused ? `${ACCEPT_LOSS} --reason TEXT` : ""}`;
    if (trigger === "human") return ["manual-trigger", command];
    return isRefused ? [acknowledgements > 0 ? "too-few-seals" : "loss-above-objective", command] : null;
  }

  /** Whether the group has enough of the old primary's voters, and how many the group's own primary would have. */
  function standbysOf({ named, promotableCount }: SiteGroup): { canSeal: boolean; voterCount: number } {
    if (named === undefined)
      return { canSeal: promotableCount >= sealsRequired, voterCount: promotableCount - 1 };
    const sites = candidates.filter((site) => named.sites.includes(site));
    const voters = eligibleVoters(regions, named.primary, candidates);
    return {
      canSeal:
        voters.filter((site) => sites.includes(site)).length >=
        Math.max(1, sealsNeeded({ voters, acknowledgements })),
      voterCount: availableVoterCount(regions, named.primary, sites),
    };
  }

  function capabilityOf(group: SiteGroup): GroupCapability {
    const { hasPrimary, promotableCount } = group;
    const { canSeal, voterCount } = standbysOf(group);
    const hasAllCommits = hasPrimary || canSeal;
    const hasStore = isSingleVoter || group.siteCount >= majority;
    const dataLoss = hasAllCommits
      ? "none"
      : group.dataSiteCount > 0 || group.reachesBackups
        ? "possible"
        : "all";
    const reads = servesStaleReads(group, hasPrimary && hasStore) ? "stale" : "none";
    const stopped = (limit: AvailabilityLimit): GroupCapability => ({
      writes: "none",
      reads,
      dataLoss,
      limit,
      command: null,
    });
    if (promotableCount === 0) return stopped("no-promotable-site");
    if (!hasStore) return stopped("no-majority");
    if (voterCount < standbysToCommit) return stopped("too-few-standbys");
    const step = hasPrimary ? null : operatorStep(hasAllCommits);
    if (step !== null) return { writes: "operator", reads, dataLoss, limit: step[0], command: step[1] };
    return {
      writes: hasPrimary ? "continue" : "failover",
      reads: "current",
      dataLoss,
      limit: null,
      command: null,
    };
  }

  return {
    primaryCandidates: candidates,
    quorums: [storeQuorum(plan), ...standbyQuorums(plan, preferredVoters.length, sealsRequired)],
    ...(regions === undefined ? {} : { distinguishesRegions: true }),
    capabilityOf,
  };
}

function storeQuorum(plan: Plan): QuorumRequirement {
  const totalSites = plan.sites.length;
  const isSingleVoter = hasSingleVoter(plan);
  const needed = votesNeeded(totalSites, { isSingleVoter });
  const description = isSingleVoter
    ? "only the primary's site votes in the consensus store"
    : `the consensus store needs ${needed} of ${totalSites} sites`;
  return { purpose: "store", needed, of: totalSites, description };
}

function standbyQuorums(
  { strategy }: Plan<FailoverStrategy>,
  standbyCount: number,
  sealsRequired: number,
): QuorumRequirement[] {
  const { acknowledgements, acknowledgeFrom, whenReplicaLost, whenBehind } = strategy;
  const describeStandbys = (needed: number) =>
    `${needed} of ${standbyCount} promotable ${standbyCount === 1 ? "standby" : "standbys"}${acknowledgeFrom === undefined ? "" : " in other regions"}`;
  if (acknowledgements === 0) {
    if (whenBehind === undefined)
      return [
        { purpose: "commit", needed: 0, of: standbyCount, description: "a commit waits for no other site" },
      ];
    const description = `writes stop unless ${describeStandbys(1)} keeps up (whenBehind: ${whenBehind})`;
    return [{ purpose: "commit", needed: 1, of: standbyCount, description }];
  }
  const degradedNote = whenReplicaLost === "continue" ? ", or for fewer once standbys have failed" : "";
  return [
    {
      purpose: "commit",
      needed: acknowledgements,
      of: standbyCount,
      description: `a commit waits for ${describeStandbys(acknowledgements)}${degradedNote}`,
    },
    {
      purpose: "failover",
      needed: sealsRequired,
      of: standbyCount,
      description: `a failover without data loss must hear from ${describeStandbys(sealsRequired)} (${standbyCount} − ${acknowledgements} + 1)`,
    },
  ];
}
