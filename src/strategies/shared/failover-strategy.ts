// The behaviour that the strategies with a primary have in common. Each of them overrides what differs.
import { PORTS, type Plan, type FailoverStrategy, hasSingleVoter } from "../../core/plan/plan.ts";
import type { EngineFacts, RecoveryStrategy, RedundancyView } from "../contract.ts";
import { commonDrillRules, enginePorts, PLAIN_HOST } from "./defaults.ts";
import { assessFailover } from "./failover-status.ts";
import { estimateFailover } from "./failover-estimate.ts";
import { failoverPredictor } from "./failover-prediction.ts";
import { automaticFailoverWarnings, replicationNotes } from "./failover-notes.ts";
import { earliestFailover } from "./failover-rules.ts";

/** A synchronous standby that lags by more cannot be promoted quickly. */
const SYNCHRONOUS_LAG_BOUND_MS = 10_000;

export function failoverStrategy(
  plan: Plan<FailoverStrategy>,
  engineFacts: EngineFacts,
): Omit<RecoveryStrategy, "availability" | "violations" | "startAgent" | "summary"> {
  const { strategy, objectives } = plan;
  const isSynchronous = strategy.acknowledgements > 0;
  const rpoMs =
    objectives.length === 0 ? null : Math.min(...objectives.map(({ recoveryPointMs }) => recoveryPointMs));
  return {
    engineFacts,
    ports: {
      ...enginePorts(plan, engineFacts),
      storePorts: [PORTS.storeClient, PORTS.storePeer],
      etcd: { client: PORTS.storeClient, peer: PORTS.storePeer },
      unauthenticatedRisk: `ports ${PORTS.storeClient} and ${PORTS.storePeer}: anyone who can connect can promote another site, or leave the workload without a primary`,
    },
    hostRequirements: { ...PLAIN_HOST, storeEngines: ["etcd"] },
    drillRules: {
      ...commonDrillRules(plan),
      // Asynchronous replication can lose acknowledged writes in a failover, so it guarantees only one primary at a time.
      guarantee: isSynchronous ? "strong" : "single-primary",
      criteria: { responsesToProveTerm: 1 }, // A primary's epoch is exact.
      majorityLossObstacle: hasSingleVoter(plan) ? "two sites have no majority to lose" : null,
      writableSites: (leader) => [leader ?? ""],
      redundancyGaps: (view) => {
        const gaps = primaryGaps(view);
        return gaps.length > 0 ? gaps : standbyGaps(view);
      },
      isReportedSince: ({ standbyReport }, _sites, sinceNs) => (standbyReport?.atNs ?? 0n) > sinceNs,
    },
    earliestRecovery: () => earliestFailover(strategy),
    planRemarks: () => [...replicationNotes(plan), ...automaticFailoverWarnings(plan)],
    withStorage: async (driver) => driver,
    assessStatus: (responses) => assessFailover(plan, responses),
    maxLagMs: isSynchronous ? SYNCHRONOUS_LAG_BOUND_MS : rpoMs,
    loadEstimate: async (options) => estimateFailover(plan, engineFacts, options),
    loadPredictor: async () => failoverPredictor(plan, engineFacts),
    worstCaseLossMs: 0,
  };
}

export function primaryGaps({ leader, commitStatus }: RedundancyView): string[] {
  if (leader === null) return [];
  const { able: canCommit, because: reason } = commitStatus.get(leader) ?? {};
  return canCommit === true ? [] : [`${leader} cannot commit${reason === undefined ? "" : `: ${reason}`}`];
}

function standbyGaps({ leader, term, standbyReport }: RedundancyView): string[] {
  if (leader === null) return [];
  if (standbyReport?.primary !== leader || standbyReport.epoch < term)
    return [`no standby is known to be caught up with ${leader}`];
  if (standbyReport.laggingSites.length === 0 && standbyReport.isUnprotected === true)
    return [`commits at ${leader} are not yet protected by the planned synchronous standbys`];
  return standbyReport.laggingSites.map((site) => `${site} is lagging behind ${leader}`);
}
