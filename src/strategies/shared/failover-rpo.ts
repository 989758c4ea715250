// Computes the current recovery point (RPO): how much acknowledged data would be lost if the primary's site failed now.
// If the agents do not report enough, the RPO is unknown, never 0.
import { isPromotable, siteOf, type Plan, type FailoverStrategy } from "../../core/plan/plan.ts";
import type { AgentStatus } from "../../core/api/agent.ts";
import { describeUnprotected } from "../../failover/state-machine/data-loss/failover-loss.ts";
import { type StatusAssessment, type RpoEstimate, unknownRpo } from "../../failover/status/conditions.ts";
import { isEpochFresh } from "../../failover/status/current-epoch.ts";
import { primaryRule, survivesWithout, type PrimaryQuorum } from "../../failover/status/fault-tolerance.ts";
import { agentStatusOf, bestLossEstimate, type SiteResponse } from "../../failover/status/site-response.ts";

export interface FailoverFacts extends Pick<StatusAssessment, "currentEpoch" | "phase" | "redundancy"> {
  readonly plan: Plan<FailoverStrategy>;
  readonly responses: readonly SiteResponse[];
  readonly quorum: PrimaryQuorum;
}

export function rpoOfPrimary(facts: FailoverFacts): RpoEstimate {
  const { responses, currentEpoch, phase, redundancy: siteRedundancy, quorum } = facts;
  if (currentEpoch === null) return unknownRpo("no agent reports which site is the primary");
  const { primary, acknowledgements, unprotected } = currentEpoch.record;
  if (unprotected !== undefined) return unknownRpo(describeUnprotected(unprotected));
  const loss = bestLossEstimate(responses);
  if (loss !== undefined)
    return loss.ms === null
      ? unknownRpo("no primary is available, and the agents cannot estimate the data loss")
      : { ms: loss.ms, basis: "no primary is available: the agents' estimate for a failover" };
  if (!isEpochFresh(currentEpoch)) return unknownRpo("no agent has read the consensus store recently");
  if (currentEpoch.record.phase !== "opened") return unknownRpo("a failover is in progress");
  if (acknowledgements === 0) return asynchronousRpo(facts, primary);
  if (phase !== "serving" && survivesWithout(primary, siteRedundancy, primaryRule(quorum)) !== "yes")
    return unknownRpo("the primary is unavailable, and too few synchronous standbys are confirmed");
  const restarted = facts.plan.sites.find(
    ({ name }) => agentStatusOf(responses, name)?.recovery?.voterRestarted === true,
  );
  if (phase !== "serving" && restarted !== undefined)
    return unknownRpo(
      `the primary is unavailable, and ${restarted.name} has not caught up since it restarted`,
    );
  const problems = agentStatusOf(responses, primary)?.recovery?.readiness?.problems ?? [];
  if (problems.some(({ code }) => code === "ACKNOWLEDGEMENT_FOREIGN"))
    return unknownRpo("commits can be acknowledged outside Outlast's control");
  if (problems.some(({ code }) => code === "COMMITTED_UNACKNOWLEDGED"))
    return unknownRpo("some acknowledged commits may be on no standby");
  const observed = agentStatusOf(responses, primary)?.member.observed;
  const { unwaiting: asynchronousCommitters = [], cancelledCommits } =
    observed?.kind === "known" ? observed.value : {};
  const { expendable = [] } = facts.plan.workload;
  const exceptions = [
    ...(asynchronousCommitters.length === 0 ? [] : [`commits of ${asynchronousCommitters.join(", ")}`]),
    ...expendable.filter((entry) => entry.startsWith("table ")),
    ...((cancelledCommits?.count ?? 0) === 0 ? [] : ["cancelled commits"]),
  ];
  const exceptionText = exceptions.length === 0 ? "" : `, except for ${exceptions.join(" and ")}`;
  return { ms: 0, basis: `synchronous replication${exceptionText}` };
}

/** The primary remembers a standby's last position even after that standby has lost its data. */
function hasUsableData(status: AgentStatus | null): boolean {
  if (status?.recovery === undefined || status.member.data !== "present") return false;
  const { distrust, applyDelayMs, copy: reseed = null } = status.recovery;
  return distrust === null && applyDelayMs === undefined && reseed === null;
}

/** Only a standby that a failover could promote limits the loss. */
function asynchronousRpo({ plan, responses }: FailoverFacts, primary: string | null): RpoEstimate {
  const [best] = (agentStatusOf(responses, primary)?.recovery?.lags ?? [])
    .flatMap(({ site, lagMs, caughtUpAgeMs }) => {
      if (lagMs === null || caughtUpAgeMs === null) return [];
      if (!hasUsableData(agentStatusOf(responses, site)) || !isPromotable(siteOf(plan, site))) return [];
      // `lagMs` may be the engine's measurement of an earlier write. Only `caughtUpAgeMs` bounds the age of what is missing.
      return [{ site, lagMs: Math.max(lagMs, caughtUpAgeMs) }];
    })
    .toSorted((a, b) => a.lagMs - b.lagMs);
  return best === undefined
    ? unknownRpo(
        `${plan.strategy.acknowledgements === 0 ? "asynchronous replication" : "no standby is synchronous"}, and no replication lag is known for a promotable standby`,
      )
    : { ms: best.lagMs, basis: `asynchronous replication: the lag of ${best.site}` };
}
