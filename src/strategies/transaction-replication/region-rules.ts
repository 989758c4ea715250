// Validates `acknowledgeFrom: other-regions` against the plan's sites and objectives.
import type { Plan, TransactionReplication } from "../../core/plan/plan.ts";
import { type RuleViolation, ruleError, ruleWarning } from "../../core/plan/violation.ts";
import { formatDurationMs as show } from "../../core/text/units.ts";
import { allowedLossMs } from "../../failover/state-machine/data-loss/loss-budget.ts";
import { availableVoterCount, enforcedRegionsOf } from "../../failover/state-machine/regions.ts";
import { countSites } from "../shared/failover-rules.ts";

/** The analysis of network partitions takes exponential time in the number of regions. */
export const ENFORCED_SITES_MAX = 12;

export function regionRules(plan: Plan<TransactionReplication>): RuleViolation[] {
  const regions = enforcedRegionsOf(plan);
  if (regions === undefined) return [];
  const { acknowledgements, candidates } = plan.strategy;
  const refusal = (message: string) => [ruleError(["spec", "strategy", "acknowledgeFrom"], message)];
  if (acknowledgements === 0)
    return refusal("asynchronous commits do not wait for a standby: remove this key");
  if (plan.sites.length > ENFORCED_SITES_MAX)
    return refusal(
      `other-regions supports at most ${ENFORCED_SITES_MAX} sites, and the plan has ${plan.sites.length}`,
    );
  const voterCount = availableVoterCount(regions, null, candidates);
  if (voterCount === 0)
    return refusal(
      "all promotable sites are in one region, so no standby could acknowledge a commit: add a data site in another region",
    );
  if (voterCount < acknowledgements)
    return refusal(
      `a commit must wait for ${acknowledgements} standbys outside the primary's region, but one region has only ${countSites(voterCount)} outside it: set acknowledgements: ${voterCount}`,
    );
  return plan.objectives.flatMap((_objective, index) => [
    ...lossRules(plan, index),
    ...blockingRules(plan, index),
  ]);
}

/** The agents cannot tell which domain has failed, and accept the data loss that the objective for a site allows. */
function lossRules({ objectives }: Plan, index: number): RuleViolation[] {
  const objective = objectives[index];
  const allowedMs = allowedLossMs(objectives);
  if (objective?.survive !== "region" || allowedMs <= objective.recoveryPointMs) return [];
  return [
    ruleError(
      ["spec", "objectives", index, "rpo"],
      `the agents would accept a data loss of up to ${show(allowedMs)}, the RPO of the objective with survive: site: lower that to ${show(objective.recoveryPointMs)}`,
    ),
  ];
}

/** Covers the failures that leave enough standbys, but too few of them in other regions (../shared/failover-rules.ts has the rest). */
function blockingRules(plan: Plan<TransactionReplication>, index: number): RuleViolation[] {
  const { acknowledgements, candidates, whenReplicaLost } = plan.strategy;
  const survive = plan.objectives[index]?.survive;
  const units = Map.groupBy(plan.sites, ({ name, region }) => (survive === "region" ? region : name));
  const survivorsByUnit = [...units].map(([unit, sites]) => ({
    unit,
    survivors: candidates.filter((candidate) => !sites.some(({ name }) => name === candidate)),
  }));
  if (
    whenReplicaLost === "continue" ||
    survivorsByUnit.some(({ survivors }) => survivors.length <= acknowledgements)
  )
    return [];
  const blocking = survivorsByUnit.find(
    ({ survivors }) => availableVoterCount(enforcedRegionsOf(plan), null, survivors) < acknowledgements,
  );
  if (blocking === undefined) return [];
  const problem = `after the loss of ${blocking.unit}, too few standbys may be left outside the primary's region, and writes would block`;
  return [
    whenReplicaLost === "block"
      ? ruleWarning(
          "writes-block-after-failure",
          ["spec", "objectives", index, "rto"],
          `${problem} until one returns, as whenReplicaLost: block specifies`,
        )
      : ruleError(
          ["spec", "objectives", index, "survive"],
          `${problem}; set whenReplicaLost: continue (commit within one region meanwhile) or whenReplicaLost: block (accept that writes block), or add a data site in another region`,
        ),
  ];
}
