// Transaction replication: one primary commits, and standbys at the other sites replay its log.
import { type Plan, type TransactionReplication, hasUserDatabases } from "../../core/plan/plan.ts";
import { engineFacts } from "../../engines/table.ts";
import type { StatusAssessment } from "../../failover/status/conditions.ts";
import { votesNeeded } from "../../failover/status/fault-tolerance.ts";
import type { SiteResponse } from "../../failover/status/site-response.ts";
import type { StrategyAvailability } from "../availability.ts";
import type { RecoveryStrategy } from "../contract.ts";
import type { StrategySummary } from "../estimate.ts";
import { failoverAvailability } from "../shared/failover-availability.ts";
import { estimateFailover } from "../shared/failover-estimate.ts";
import { assessFailover } from "../shared/failover-status.ts";
import { failoverStrategy } from "../shared/failover-strategy.ts";
import { predictCurrentRto } from "./current-rto.ts";
import { transactionReplicationRules } from "./rules.ts";

/** The paper's column for transaction replication. Its estimate is the shared one (../shared/failover-estimate.ts). */
const TRANSACTION_REPLICATION_SUMMARY: StrategySummary = {
  title: "Transaction Replication",
  style: "Active/Passive",
  trigger: "Human",
  rto: "minutes",
  rpo: "zero for synchronous replication, unbounded for asynchronous replication",
  owner: "Owner of middleware, typically developer team",
  capabilities: ["Networking: global load balancer, east-west path"],
  standby: "agent and a running standby database",
};

/** What a group of sites can do with transaction replication. Every data site runs the engine, so it may serve reads. */
const transactionAvailability = (plan: Plan<TransactionReplication>): StrategyAvailability =>
  failoverAvailability(plan, {
    // The ledger's front-end always answers from the local member. User databases are behind the fence: a standby
    // without a primary drops its readers unless the plan sets `readOnlyWithoutQuorum`, and `whenBehind: block` closes the
    // primary's fence.
    servesStaleReads: hasUserDatabases(plan)
      ? ({ dataSiteCount, hasPrimary }, holdsLease) =>
          (holdsLease && plan.strategy.whenBehind !== "block") ||
          (plan.strategy.readOnlyWithoutQuorumMs !== undefined && dataSiteCount > Number(hasPrimary))
      : ({ dataSiteCount }) => dataSiteCount > 0,
  });

function assessWithRto(
  plan: Plan<TransactionReplication>,
  responses: readonly SiteResponse[],
): StatusAssessment {
  const assessment = assessFailover(plan, responses);
  const { currentEpoch, phase, peerReady, redundancy } = assessment;
  if (phase !== "serving" || currentEpoch === null || plan.strategy.trigger !== "automatic")
    return assessment;
  // No replay decides the RTO of a failover that would not happen. A site that does not answer may have no vote.
  const votes = redundancy.filter(({ site, vote }) => site !== currentEpoch.record.primary && vote === "yes");
  const hasQuorum = votes.length >= votesNeeded(redundancy.length);
  if (!hasQuorum || ["StoreMajorityGone", "NoStandbyReady", "Paused"].includes(peerReady.reason))
    return assessment;
  const plannedMs = estimateFailover(plan, engineFacts(plan.workload.engine)).rto.virtualIp.writeGapMs;
  if (plannedMs === null) return assessment;
  const rto = predictCurrentRto(plan, responses, currentEpoch.record, plannedMs);
  return { ...assessment, amend: (status) => ({ ...status, rto }) };
}

export const transactionReplication = (plan: Plan<TransactionReplication>): RecoveryStrategy => ({
  ...failoverStrategy(plan, engineFacts(plan.workload.engine)),
  summary: TRANSACTION_REPLICATION_SUMMARY,
  availability: transactionAvailability(plan),
  violations: (inputs) => transactionReplicationRules(plan, inputs),
  assessStatus: (responses) => assessWithRto(plan, responses),
  async startAgent(options, signal) {
    const { startFailoverSite } = await import("../shared/start-failover-agent.ts");
    return await startFailoverSite(plan, {}, options, signal);
  },
});
