// Describes the risks that a valid plan with a primary accepts, for `outlast check`.
import type { Plan, FailoverStrategy } from "../../core/plan/plan.ts";
import type { PlanRemark } from "../../core/plan/violation.ts";
import { leaseWaitMs } from "../../core/failover/lease-timings.ts";
import { planLeaseTimings } from "../../core/failover/link-timings.ts";

/** The age of the log position that the primary's agent has published: one poll plus one lease renewal. */
export const POSITION_AGE_MS = 450;

/** For strategies that replicate continuously. */
export function replicationNotes({ strategy, objectives }: Plan<FailoverStrategy>): PlanRemark[] {
  const { acknowledgements, acknowledgeFrom, whenReplicaLost, whenBehind } = strategy;
  const isLagBounded =
    objectives.some(({ recoveryPointMs }) => recoveryPointMs > 0) && whenBehind !== undefined;
  const spareStandbys = strategy.candidates.length - 1 - acknowledgements;
  return [
    ...(acknowledgements === 0 && !isLagBounded
      ? [
          {
            rule: "lag-unbounded",
            path: ["spec", "strategy", "mode"],
            message:
              "replication lag is not bounded (spec.strategy.whenBehind): if it exceeds the RPO objective, a failover waits for an operator (--allow-data-loss)",
          } as const,
        ]
      : []),
    ...(acknowledgeFrom !== undefined && whenReplicaLost === "continue"
      ? [
          {
            rule: "unprotected-writes",
            path: ["spec", "strategy", "whenReplicaLost"],
            message:
              "if the standbys outside the primary's region fail, writes continue within that region: its failure before one returns may lose those writes, and then a failover needs an operator",
          } as const,
        ]
      : []),
    ...(acknowledgements > 0 && acknowledgeFrom === undefined && whenReplicaLost === "continue"
      ? [
          {
            rule: "unprotected-writes",
            path: ["spec", "strategy", "whenReplicaLost"],
            message: `if ${spareStandbys === 0 ? "one standby fails" : `${spareStandbys + 1} standbys fail`}, writes continue with fewer than ${acknowledgements} synchronous standbys: a second failure before one returns may lose those writes, and then a failover needs an operator`,
          } as const,
        ]
      : []),
  ];
}

export function automaticFailoverWarnings(plan: Plan<FailoverStrategy>): PlanRemark[] {
  const { strategy, objectives } = plan;
  const objective = objectives.find(({ recoveryPointMs }) => recoveryPointMs > 0);
  if (strategy.acknowledgements > 0 || strategy.trigger !== "automatic" || objective === undefined) return [];
  const minimumMs = leaseWaitMs(planLeaseTimings(plan)) + POSITION_AGE_MS;
  return objective.recoveryPointMs >= minimumMs
    ? []
    : [
        {
          rule: "failover-never-starts",
          path: ["spec", "objectives", objectives.indexOf(objective), "rpo"],
          message: `automatic failover will never start: a failed primary can acknowledge writes for about ${minimumMs} ms until its lease expires, which exceeds the RPO objective`,
        },
      ];
}
