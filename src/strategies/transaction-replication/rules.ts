// Validates plans with transaction replication.
import { type Plan, READERS_LAG_MAX_MS, type TransactionReplication } from "../../core/plan/plan.ts";
import { type RuleViolation, ruleError } from "../../core/plan/violation.ts";
import { formatDurationMs as show } from "../../core/text/units.ts";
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
    ...readOnlyRules(plan),
    ...failoverRules(plan, inputs, { settings: [...commitRules(plan, inputs), ...regionRules(plan)] }),
  ];
}

const STALENESS_MAX_MS = 24 * 3_600_000;

function readOnlyRules({ strategy, workload, balancer }: Plan<TransactionReplication>): RuleViolation[] {
  const stalenessMs = strategy.readOnlyWithoutQuorumMs;
  if (stalenessMs === undefined) return [];
  const refusal = (message: string) => [ruleError(["spec", "strategy", "readOnlyWithoutQuorum"], message)];
  if (workload.engine !== "postgresql")
    return refusal(
      `a standby of ${workload.engine} accepts writes from administrators, which would be lost: remove this key`,
    );
  const lagMs = balancer.readers?.maximumLagMs ?? READERS_LAG_MAX_MS;
  return stalenessMs < lagMs || stalenessMs > STALENESS_MAX_MS
    ? refusal(
        `expected a duration from ${show(lagMs)}, the lag that readers accept anyway, to ${show(STALENESS_MAX_MS)}`,
      )
    : [];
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
