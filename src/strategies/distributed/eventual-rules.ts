// Validates plans with eventual consistency: which objectives they can meet, and how write conflicts are resolved.
import { hasUserDatabases, type Plan, type Distributed } from "../../core/plan/plan.ts";
import { type RuleViolation, ruleError, ruleWarning } from "../../core/plan/violation.ts";
import { canEncryptReplication } from "../../engines/member-tls.ts";
import type { EngineFacts } from "../contract.ts";
import { replicaQuorumOf } from "../../core/plan/consistency-level.ts";
import { electionKeyRules } from "../shared/engine-rules.ts";

/** Enough replicas for the consistency level must survive the failure in each objective. */
function levelRules(plan: Plan): RuleViolation[] {
  const { level, requiredReplicas, replicaCount: totalReplicas } = replicaQuorumOf(plan);
  return plan.objectives.flatMap(({ survive }, index): RuleViolation[] => {
    const lostReplicas = Math.max(
      ...plan.sites.map(({ region }) =>
        survive === "region" ? plan.sites.filter((site) => site.region === region).length : 1,
      ),
    );
    return totalReplicas - lostReplicas >= requiredReplicas
      ? []
      : [
          ruleError(
            ["spec", "objectives", index, "survive"],
            `${level} needs ${requiredReplicas} of ${totalReplicas} replicas, but after the loss of one ${survive} ${totalReplicas - lostReplicas === 1 ? "1 is" : `${totalReplicas - lostReplicas} are`} left: writes would fail; add a site, or set level: LOCAL_ONE`,
          ),
        ];
  });
}

/** Without the key, the plan stays valid, because a workload of release 0.1.0 may be running with it. */
function encryptionRules(plan: Plan): RuleViolation[] {
  if (canEncryptReplication(plan) || plan.certificates === "none") return [];
  const path = ["spec", "certificates"];
  const cause = `${plan.workload.engine} cannot use TLS between its members`;
  if (plan.certificates === "required")
    return [
      ruleError(
        path,
        `${cause}: add the tunnel (spec.eastWest), or accept clear text with certificates: none`,
      ),
    ];
  // A plan without addresses is only for labs.
  return plan.sites.some(({ address }) => address === null)
    ? []
    : [
        ruleWarning(
          "engine-without-tls",
          path,
          `${cause}, so a new workload cannot be created from this plan`,
        ),
      ];
}

export function eventualRules(plan: Plan<Distributed>, facts: EngineFacts): RuleViolation[] {
  const { strategy, workload } = plan;
  if (facts.strategy !== "distributed" || facts.consistency !== "eventual") return [];
  const engineName = workload.engine;
  const violations: RuleViolation[] = [];
  const [minSites, maxSites] = facts.siteCountRange;
  if (plan.sites.length < minSites || plan.sites.length > maxSites)
    violations.push(
      ruleError(
        ["spec", "sites"],
        `${engineName} needs ${minSites === maxSites ? minSites : `${minSites} to ${maxSites}`} sites, but the plan has ${plan.sites.length}`,
      ),
    );
  violations.push(...levelRules(plan));
  violations.push(...electionKeyRules(plan, `${engineName} holds no leader elections: remove this key`));
  if (hasUserDatabases(plan))
    violations.push(
      ruleError(
        ["spec", "workload", "databases"],
        "active/active replication supports only the sample ledger, not user databases: remove this key. To check two existing servers, use 'outlast check --pair'",
      ),
    );
  violations.push(...encryptionRules(plan));
  if (strategy.conflicts === undefined && facts.hasConsistencyLevels !== true)
    violations.push({
      level: "warning",
      rule: "no-conflict-resolution",
      path: ["spec", "strategy"],
      message:
        "without conflict resolution, a row that both sites change concurrently diverges permanently, and a key that both insert stops replication: set conflicts: newest-wins",
    });
  for (const [index, { recoveryPointMs }] of plan.objectives.entries())
    if (recoveryPointMs === 0 && replicaQuorumOf(plan).requiredReplicas === 1)
      violations.push(
        ruleError(
          ["spec", "objectives", index, "rpo"],
          "a write is acknowledged before another site has it, so an RPO of 0s cannot be guaranteed: set an RPO above 0s",
        ),
      );
  return violations;
}
