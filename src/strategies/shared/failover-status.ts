// Assesses a workload with a primary from its agents' responses. A site's data or vote counts only with first-hand
// confirmation: from the primary for a standby's stream, and from the site's own agent for its vote. Without a
// response, the state is unknown.
import {
  dataSites,
  hasSingleVoter,
  isPromotable,
  siteOf,
  type Plan,
  type FailoverStrategy,
} from "../../core/plan/plan.ts";
import type { AgentStatus } from "../../core/api/agent.ts";
import { STREAMING_FACT_PREFIX } from "../../core/failover/status-facts.ts";
import { describeUnprotected } from "../../failover/state-machine/data-loss/failover-loss.ts";
import { enforcedRegionsOf } from "../../failover/state-machine/regions.ts";
import {
  heldForMs,
  listSites,
  oldestAge,
  RPO_UNKNOWN,
  youngestAge,
  unknownVerdict,
  conditionVerdict,
  type ConditionVerdict,
  type StatusAssessment,
} from "../../failover/status/conditions.ts";
import { currentEpochOf, isEpochFresh, type CurrentEpoch } from "../../failover/status/current-epoch.ts";
import {
  primaryRule,
  survivesWithout,
  votesNeeded,
  type PrimaryQuorum,
  type SiteRedundancy,
} from "../../failover/status/fault-tolerance.ts";
import { isFailing } from "../../core/problem.ts";
import { isUnverified, NOT_VERIFIED, siteProblemsOf } from "../../failover/status/readiness.ts";
import { agentStatusOf, siteReportOf, type SiteResponse } from "../../failover/status/site-response.ts";
import { certaintyOf, type Certainty, type WorkloadPhase } from "../../failover/status/workload-status.ts";
import { type FailoverFacts, rpoOfPrimary } from "./failover-rpo.ts";

/** `coldSites` hold no replica, but can restore a backup. */
export function assessFailover(
  plan: Plan<FailoverStrategy>,
  responses: readonly SiteResponse[],
  coldSites: readonly string[] = [],
): StatusAssessment {
  const currentEpoch = currentEpochOf(responses);
  const primary = currentEpoch?.record.primary ?? null;
  const siteRedundancy = plan.sites.map(({ name: site, region, witness }): SiteRedundancy => {
    const data =
      witness === true ? "no" : hasCurrentData(plan, responses, currentEpoch, site, coldSites.includes(site));
    return { site, region, data, vote: storeVote(agentStatusOf(responses, site)) };
  });
  const phase = replicatedPhase(responses, currentEpoch);
  const facts = {
    plan,
    responses,
    currentEpoch,
    phase,
    redundancy: siteRedundancy,
    quorum: quorumOf(plan, currentEpoch),
  };
  return {
    currentEpoch,
    phase,
    redundancy: siteRedundancy,
    quorumRule: primaryRule(facts.quorum),
    standbysNeeded: facts.quorum.standbysNeeded,
    disagreements: [],
    serving: conditionVerdict(
      "yes",
      "PrimaryServes",
      `${primary} is the primary of epoch ${currentEpoch?.record.epoch}`,
      heldForMs(responses, primary, "able-to-commit"),
    ),
    protection: (isProtected) => protection(facts, isProtected),
    peerReady: peerReady(facts),
    rpo: rpoOfPrimary(facts),
    remark: () => null,
    amend: (status) => status,
  };
}

function quorumOf(plan: Plan<FailoverStrategy>, currentEpoch: CurrentEpoch | null): PrimaryQuorum {
  const {
    primary = null,
    standbys: voters = null,
    acknowledgements: currentAcknowledgements = null,
  } = currentEpoch?.record ?? {};
  const { acknowledgements, whenReplicaLost } = plan.strategy;
  const standbysNeeded = whenReplicaLost === "continue" ? 0 : acknowledgements;
  const planned = {
    primary,
    standbysNeeded,
    isSingleVoter: hasSingleVoter(plan),
    regions: enforcedRegionsOf(plan),
  };
  // The primary runs without synchronous standbys. One that streams again counts only once the store records it.
  if (acknowledgements > 0 && currentAcknowledgements === 0)
    return { ...planned, voters: [], acknowledgements };
  return {
    ...planned,
    voters,
    acknowledgements: Math.min(acknowledgements, currentAcknowledgements ?? acknowledgements),
  };
}

function replicatedPhase(
  responses: readonly SiteResponse[],
  currentEpoch: CurrentEpoch | null,
): WorkloadPhase {
  if (currentEpoch === null) {
    const allHaveReadStore = responses.every(
      ({ status }) => status.kind === "known" && status.value.recovery?.store.readAgeMs != null,
    );
    return allHaveReadStore ? "beginning" : "unknown";
  }
  const report = siteReportOf(responses, currentEpoch.record.primary);
  if (!isEpochFresh(currentEpoch)) {
    if (currentEpoch.record.phase === "opened" && report?.ableToCommit === true) return "serving";
    // Without the store the lease cannot be renewed, but only each site itself knows whether its fence is still open.
    const allFencesClosed = responses.every(
      ({ status }) => status.kind === "known" && status.value.recovery?.fenceOpenFor == null,
    );
    return allFencesClosed ? "stopped" : "unknown";
  }
  if (currentEpoch.record.phase !== "opened") return "taking-over";
  return report === null ? "unknown" : report.ableToCommit ? "serving" : "stopped";
}

function storeVote(status: AgentStatus | null): Certainty {
  const inContact = status?.recovery?.store.inContact;
  return inContact === undefined ? "unknown" : certaintyOf(inContact === true);
}

function hasCurrentData(
  plan: Plan<FailoverStrategy>,
  responses: readonly SiteResponse[],
  currentEpoch: CurrentEpoch | null,
  site: string,
  isCold: boolean,
): Certainty {
  const siteRecovery = agentStatusOf(responses, site)?.recovery;
  // A suspended site neither seals nor takes over, so its log is of no use until an operator intervenes.
  if (siteRecovery !== undefined && siteRecovery.distrust !== null) return "no";
  const primary = currentEpoch?.record.primary ?? null;
  const primaryRecovery = agentStatusOf(responses, primary)?.recovery;
  if (site === primary)
    return siteRecovery === undefined ? "unknown" : certaintyOf(siteRecovery.role === "primary");
  // The site is never promoted or synchronous, so it protects nothing.
  if (!isPromotable(siteOf(plan, site)) || siteRecovery?.applyDelayMs !== undefined) return "no";
  if (siteRecovery?.unpromotable === true) return "no";
  if (siteRecovery?.logIncomplete === true || siteRecovery?.logShortened === true) return "no";
  if (isCold) return "yes"; // only the repository knows if a backup exists
  // The primary's report may be a second older, and still list the standby as streaming.
  if (
    siteRecovery?.role === "down" &&
    agentStatusOf(responses, site)?.member.state === "stopped" &&
    currentEpoch?.record.phase === "opened"
  )
    return "no";
  if (primaryRecovery?.role !== "primary") {
    // No primary can confirm the stream, so rely on the site's own report of its log.
    if (
      siteRecovery === undefined ||
      siteRecovery.role === "primary" ||
      currentEpoch?.record.phase !== "opened"
    )
      return "unknown";
    return certaintyOf(
      siteRecovery.role === "standby" && siteRecovery.logEpoch === currentEpoch.record.epoch,
    );
  }
  const standby = primaryRecovery.standbys.find((each) => each.site === site && each.state === "streaming");
  if (standby === undefined) return "no";
  return plan.strategy.acknowledgements === 0 ? isWithinRpo(plan, primaryRecovery, site) : "yes";
}

/** An asynchronous standby counts while its lag is within the RPO objective. */
function isWithinRpo(
  plan: Plan,
  primaryRecovery: NonNullable<AgentStatus["recovery"]>,
  site: string,
): Certainty {
  const allowedMs = Math.min(...plan.objectives.map(({ recoveryPointMs }) => recoveryPointMs));
  const lag = primaryRecovery.lags?.find((each) => each.site === site);
  if (!Number.isFinite(allowedMs)) return "yes";
  if (lag === undefined || lag.lagMs === null) return "unknown";
  return certaintyOf(lag.lagMs <= allowedMs);
}

function protection(
  { plan, responses, currentEpoch, redundancy: siteRedundancy, quorum }: FailoverFacts,
  isProtected: boolean,
): ConditionVerdict {
  const primary = currentEpoch?.record.primary ?? null;
  const otherDataSites = siteRedundancy.filter(
    ({ site }) => site !== primary && siteOf(plan, site).witness !== true,
  );
  const sitesWith = (certainty: Certainty) =>
    otherDataSites.filter(({ data }) => data === certainty).map(({ site }) => site);
  const streamingAgesMs = (sites: readonly string[]) =>
    sites.map((site) => heldForMs(responses, primary, STREAMING_FACT_PREFIX + site));
  const unprotected = currentEpoch?.record.unprotected;
  if (isProtected && unprotected !== undefined)
    return conditionVerdict("unknown", RPO_UNKNOWN, describeUnprotected(unprotected));
  if (isProtected) {
    const voters = (quorum.voters ?? []).filter((site) => sitesWith("yes").includes(site));
    return conditionVerdict(
      "yes",
      "Replicated",
      quorum.acknowledgements === 0
        ? `the replication lag of ${listSites(sitesWith("yes"))} is within the RPO objective`
        : `every commit is replicated synchronously to ${quorum.acknowledgements} of ${listSites(voters)}`,
      youngestAge(streamingAgesMs(voters)),
    );
  }
  const lackingSites = sitesWith("no");
  const regionRisk = describeRegionRisk(plan, responses, quorum);
  if (regionRisk !== null && lackingSites.length === 0)
    return conditionVerdict("no", "RegionAtRisk", regionRisk);
  return lackingSites.length === 0 &&
    currentEpoch?.record.acknowledgements === 0 &&
    quorum.acknowledgements > 0
    ? conditionVerdict(
        "no",
        "StandbyReturns",
        "replication is still asynchronous: the standbys that have reconnected are not synchronous yet",
      )
    : conditionVerdict(
        "no",
        "StandbyMissing",
        `${lackingSites.length === 0 ? "too few standbys count" : listSites(lackingSites)}: not streaming, catching up, lagging beyond the RPO objective, or not eligible for promotion${regionRisk === null ? "" : `; ${regionRisk}`}`,
        oldestAge(streamingAgesMs(lackingSites)),
      );
}

/** Returns null unless the plan must survive a region, and the voters in the primary's region can complete a commit. */
function describeRegionRisk(
  plan: Plan<FailoverStrategy>,
  responses: readonly SiteResponse[],
  { primary, voters, acknowledgements }: PrimaryQuorum,
): string | null {
  if (primary === null || voters === null || acknowledgements === 0) return null;
  if (!plan.objectives.some(({ survive }) => survive === "region")) return null;
  const regionOf = (name: string) => plan.sites.find((site) => site.name === name)?.region;
  const neighbours = voters.filter((site) => regionOf(site) === regionOf(primary));
  if (neighbours.length < acknowledgements) return null;
  const remedy =
    plan.strategy.acknowledgeFrom === undefined
      ? "set spec.strategy.acknowledgeFrom: other-regions"
      : (describeEnforcementMismatch(plan, responses) ??
        "that ends when a standby in another region has caught up");
  return `the objective for a region is at risk, because ${listSites(neighbours)} can acknowledge commits that exist only in ${regionOf(primary)}; ${remedy}`;
}

/** Returns null if every agent that could become the primary beside a neighbour has this plan's `acknowledgeFrom`. */
function describeEnforcementMismatch(
  plan: Plan<FailoverStrategy>,
  responses: readonly SiteResponse[],
): string | null {
  const isEnforced = plan.strategy.acknowledgeFrom !== undefined;
  const promotable = dataSites(plan).filter(isPromotable);
  const sites = promotable
    .filter(({ name, region }) => promotable.some((other) => other.name !== name && other.region === region))
    .flatMap(({ name }) => {
      const recovery = agentStatusOf(responses, name)?.recovery;
      return recovery === undefined || (recovery.neighbours !== undefined) === isEnforced ? [] : [name];
    });
  return sites.length === 0
    ? null
    : `unlike this plan, the one that runs on ${listSites(sites)} ${isEnforced ? "lacks" : "has"} acknowledgeFrom: other-regions; run 'outlast apply' with the intended plan`;
}

function peerReady({
  plan,
  responses,
  currentEpoch,
  phase,
  redundancy: siteRedundancy,
  quorum,
}: FailoverFacts): ConditionVerdict {
  if (currentEpoch === null || phase === "beginning" || phase === "unknown")
    return conditionVerdict("unknown", "NotKnown", "no agent reports which site is the primary");
  const { primary, paused } = currentEpoch.record;
  const isAutomatic = plan.strategy.trigger === "automatic";
  const readySites = siteRedundancy
    .filter(({ site, data }) => site !== primary && data === "yes" && agentStatusOf(responses, site) !== null)
    .map(({ site }) => site);
  if (paused && isAutomatic)
    return conditionVerdict("no", "Paused", "automatic failover is paused until you run 'outlast resume'");
  if (phase === "serving" && !isEpochFresh(currentEpoch))
    return conditionVerdict(
      "no",
      "StoreMajorityGone",
      "failover is unavailable, because the consensus store does not answer",
    );
  const survivesPrimaryLoss = survivesWithout(primary, siteRedundancy, primaryRule(quorum));
  if (survivesPrimaryLoss === "no" || (survivesPrimaryLoss === "yes" && readySites.length === 0)) {
    const votes = siteRedundancy.filter(({ site, vote }) => site !== primary && vote !== "no").length;
    return votes < votesNeeded(siteRedundancy.length, quorum)
      ? conditionVerdict(
          "no",
          "StoreMajorityGone",
          "the consensus store has no quorum without the primary's site",
        )
      : conditionVerdict(
          "no",
          "NoStandbyReady",
          primary === null
            ? "no site is known both to have every acknowledged write and to be able to commit"
            : `if ${primary} fails, no other site both has every acknowledged write and can commit`,
        );
  }
  // A failover needs the other standbys too: to seal their WAL, and to acknowledge the new primary's commits.
  const failingSites = siteRedundancy.flatMap(({ site }) => {
    const problem = site === primary ? undefined : siteProblemsOf(responses, site).find(isFailing);
    return problem === undefined ? [] : [`${site} (${problem.code})`];
  });
  if (failingSites.length > 0)
    return conditionVerdict(
      "no",
      "ReadinessCheckFails",
      `a readiness check fails on ${listSites(failingSites)}`,
    );
  if (survivesPrimaryLoss === "unknown") return unknownVerdict(responses);
  const unverified = siteRedundancy
    .map(({ site }) => site)
    .filter((site) => isUnverified(agentStatusOf(responses, site)));
  if (unverified.length > 0)
    return conditionVerdict(
      "unknown",
      NOT_VERIFIED,
      `the readiness of ${listSites(unverified)} has not been verified recently`,
    );
  // This check comes last, so that its reason implies that a failover would otherwise work.
  const mismatch = describeEnforcementMismatch(plan, responses);
  if (mismatch !== null) return conditionVerdict("no", "PlansDiffer", mismatch);
  return conditionVerdict(
    "yes",
    isAutomatic ? "StandbyReady" : "StandbyReadyForAPerson",
    `${listSites(readySites)} can be promoted${isAutomatic ? "" : " by a manual failover"}`,
    youngestAge(readySites.map((site) => heldForMs(responses, primary, STREAMING_FACT_PREFIX + site))),
  );
}
