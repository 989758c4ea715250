// Validates plans with transaction replication.
import type { Plan, TransactionReplication } from "../../core/plan/plan.ts";
import { type RuleViolation, ruleError } from "../../core/plan/violation.ts";
import type { RuleInputs } from "../contract.ts";
import { countSites, failoverRules } from "../shared/failover-rules.ts";
import { standbyRules, witnessRules } from "../shared/site-rules.ts";
import { regionRules } from "./region-rules.ts";

export function transactionReplicationRules(
  plan: Plan<TransactionReplication>,
  inputs: RuleInputs,
): RuleViolation[] {
  const { engine } = plan.workload;
  const streamsWal = engine === "postgresql";
  return [
    ...witnessRules(plan, plan.strategy.candidates),
    ...standbyRules(plan, streamsWal),
    ...(inputs.rawSpec.strategy.reseed === "automatic" && !streamsWal
      ? [
          ruleError(
            ["spec", "strategy", "reseed"],
            `only standbys of postgresql are reseeded automatically, not those of ${engine}: use manual, or remove this key`,
          ),
        ]
      : []),
    ...failoverRules(plan, inputs, { settings: [...commitRules(plan, inputs), ...regionRules(plan)] }),
  ];
}

/** Checks that the engine can make commits wait as the plan specifies. */
function commitRules(
  plan: Plan<TransactionReplication>,
  { engineFacts: facts, rawSpec }: RuleInputs,
): RuleViolation[] {
  if (facts.strategy !== "transaction-replication") return []; // See ../shared/engine-rules.ts.
  const { engine } = plan.workload;
  const violations: RuleViolation[] = [];
  if (plan.strategy.acknowledgements === 0 && rawSpec.strategy.acknowledgements !== undefined)
    violations.push(
      ruleError(
        ["spec", "strategy", "acknowledgements"],
        "asynchronous commits do not wait for a standby: remove this key",
      ),
    );
  const maxAcknowledgements = facts.acknowledgementsMax;
  if (maxAcknowledgements !== null && plan.strategy.acknowledgements > maxAcknowledgements)
    violations.push(
      ruleError(
        ["spec", "strategy", "acknowledgements"],
        `${engine} can wait for an acknowledgement from at most ${countSites(maxAcknowledgements)}: set it to ${maxAcknowledgements}, or use another engine`,
      ),
    );
  if (plan.strategy.whenBehind === "throttle" && !facts.canThrottle)
    violations.push(
      ruleError(
        ["spec", "strategy", "whenBehind"],
        `throttle switches synchronous commit on and off, which is not supported for ${engine}: use block`,
      ),
    );
  return violations;
}
