// The plan rules of the strategies with a primary. In particular, the sites that survive the failure in each objective
// must still be able to commit and to meet its RPO.
import {
  dataSites,
  hasSingleVoter,
  isPromotable,
  type Plan,
  type FailureDomain,
  type FailoverStrategy,
} from "../../core/plan/plan.ts";
import { type RuleViolation, ruleError, ruleWarning } from "../../core/plan/violation.ts";
import { formatDurationMs as show } from "../../core/text/units.ts";
import {
  leaseDurationMs,
  leaseTimingsOf,
  leaseTimingProblems,
  TOLERANCE_MAX_MS,
  TOLERANCE_MIN_MS,
} from "../../core/failover/lease-timings.ts";
import { unroutedPromotableSites } from "../../network/balancer/routing/policy.ts";
import type { RuleInputs, EarliestRecovery } from "../contract.ts";
import { electionKeyRules, engineRules, userDatabaseRules } from "./engine-rules.ts";

/** The least time in which an operator can be paged, investigate and decide. */
const OPERATOR_RESPONSE_MS = 60_000;
const SHORT_SILENCE_MS = 2_000;

/** `ownRules` has one strategy's rules for its settings and for the RPO objectives. They apply only if the engine fits. */
export const failoverRules = (
  plan: Plan<FailoverStrategy>,
  inputs: RuleInputs,
  ownRules: { readonly settings?: readonly RuleViolation[]; readonly rpo?: readonly RuleViolation[] },
): RuleViolation[] => [
  ...toleranceRules(plan, inputs),
  ...sharedLoadRules(plan),
  ...unroutedSiteRules(plan),
  ...engineRules(plan, inputs, "transaction-replication", () => [
    ...userDatabaseRules(plan, inputs.engineFacts),
    ...electionKeyRules(
      plan,
      `${plan.workload.engine} holds no leader elections with this strategy: remove this key`,
    ),
    ...(ownRules.settings ?? []),
    ...leaseRules(plan.strategy),
    ...replicationRules(plan, plan.strategy, ownRules.rpo ?? []),
  ]),
];

/** These options divide clients between sites, but only the primary can take them. */
const sharedLoadRules = ({ balancer }: Plan): RuleViolation[] =>
  (["capacity", "gradualReturn"] as const)
    .filter((key) => balancer[key] !== undefined)
    .map((key) =>
      ruleWarning(
        "routing-option-unused",
        ["spec", "balancer", key],
        `${key} has no effect: with this strategy, the primary serves all clients`,
      ),
    );

/** A failover ignores the routing policy. This is only a warning, because released versions accept such plans. */
function unroutedSiteRules(plan: Plan): RuleViolation[] {
  const omitted = unroutedPromotableSites(plan);
  if (omitted.length === 0) return [];
  return [
    ruleWarning(
      "promotable-site-not-routed",
      ["spec", "balancer", "policy", "primarySecondary"],
      `${omitted.join(" or ")} can become the primary, but the balancer never sends clients to a site that is not listed: after such a failover, its clients cannot write`,
    ),
  ];
}

function toleranceRules(
  plan: Plan<FailoverStrategy>,
  { engineFacts: facts, rawSpec }: RuleInputs,
): RuleViolation[] {
  const { strategy } = plan;
  if (strategy.toleranceMs === undefined) return [];
  const { toleranceMs } = strategy;
  const refuse = (message: string) => [ruleError(["spec", "strategy", "tolerance"], message)];
  if (toleranceMs < TOLERANCE_MIN_MS || toleranceMs > TOLERANCE_MAX_MS || !Number.isInteger(toleranceMs))
    return refuse(`expected whole milliseconds from 500ms to 60s, got ${show(toleranceMs)}`);
  if (rawSpec.strategy.lease?.silence !== undefined)
    return refuse("tolerance and lease.silence both set the wait before a failover: remove lease.silence");
  // With manual failover, the RTO counts from the operator's decision.
  if (strategy.trigger === "human" || facts.strategy !== "transaction-replication") return [];
  const { silenceMs } = leaseTimingsOf(strategy);
  const neededMs = silenceMs + facts.medianPromotionMs;
  const strictestMs = Math.min(...plan.objectives.map(({ recoveryTimeMs }) => recoveryTimeMs));
  if (neededMs <= strictestMs) return [];
  return refuse(
    `${show(toleranceMs)} contradicts the RTO objective of ${show(strictestMs)}: a failover begins after ${show(silenceMs)} without a lease renewal and takes about ${show(facts.medianPromotionMs)}. Lower the tolerance, or raise rto to ${show(neededMs)} or more`,
  );
}

export const countSites = (count: number): string => (count === 1 ? "1 site" : `${count} sites`);

const promotableNames = (plan: Plan): string[] =>
  dataSites(plan)
    .filter(isPromotable)
    .map(({ name }) => name);

/** Returns the fewest voters and promotable data sites that remain after the loss of one such failure domain. */
function survivors(domain: FailureDomain, plan: Plan) {
  const groups = new Map<string, { voters: number; dataSites: number }>();
  for (const site of plan.sites) {
    const { name, region } = site;
    const key = domain === "region" ? region : name;
    const group = groups.get(key) ?? { voters: 0, dataSites: 0 };
    group.voters += 1;
    if (site.witness !== true && isPromotable(site)) group.dataSites += 1;
    groups.set(key, group);
  }
  const all = [...groups.values()];
  return {
    voters: plan.sites.length - Math.max(...all.map(({ voters }) => voters)),
    dataSites: promotableNames(plan).length - Math.max(...all.map(({ dataSites }) => dataSites)),
  };
}

/** A quorum survives every region only if each has fewer than half of the sites. */
function regionQuorumRemedy({ sites }: Plan): string {
  const regions = [...Map.groupBy(sites, ({ region }) => region)].sort(([, a], [, b]) => b.length - a.length);
  const [region = "", largest = []] = regions[0] ?? [];
  const witness = largest.find((site) => site.witness === true);
  if (witness !== undefined && 2 * Math.max(largest.length - 1, regions[1]?.[1].length ?? 1) < sites.length)
    return `move the witness ${witness.name} from ${region} to a region of its own`;
  const missing = 2 * largest.length + 1 - sites.length;
  const sitesToAdd =
    missing === 1
      ? "a witness (witness: true) or a data site"
      : `${missing} witnesses (witness: true) or data sites`;
  return `add ${sitesToAdd}, so that no region has more sites than the ${largest.length} of ${region}`;
}

/**
 * An agent may promote any promotable site, so `candidates` must list them all and only sets their order. Invalid names
 * are reported by other rules.
 */
function candidateRules(plan: Plan, { candidates }: FailoverStrategy): RuleViolation[] {
  const promotableSites = promotableNames(plan);
  const missing = promotableSites.filter((name) => !candidates.includes(name));
  if (missing.length === 0 || candidates.some((name) => !promotableSites.includes(name))) return [];
  return [
    ruleError(
      ["spec", "strategy", "candidates"],
      `${missing.join(" and ")} ${missing.length === 1 ? "holds" : "hold"} data and can also be promoted: list every promotable data site in order of preference, or remove this key`,
    ),
  ];
}

/** Validates `whenReplicaLost` and `whenBehind`, each of which applies to only one replication mode. */
function replicaRules(plan: Plan, strategy: FailoverStrategy): RuleViolation[] {
  const pathOf = (key: string) => ["spec", "strategy", key];
  const { acknowledgements, whenReplicaLost, whenBehind } = strategy;
  const violations: RuleViolation[] = [];
  if (acknowledgements === 0 && whenReplicaLost !== undefined)
    violations.push(
      ruleError(
        pathOf("whenReplicaLost"),
        "whenReplicaLost applies only to synchronous replication: remove it, or use whenBehind",
      ),
    );
  if (whenBehind === undefined) return violations;
  if (acknowledgements > 0)
    return [
      ...violations,
      ruleError(
        pathOf("whenBehind"),
        "whenBehind applies only to asynchronous replication: remove it, or use whenReplicaLost",
      ),
    ];
  const leaseMs = leaseDurationMs(leaseTimingsOf(strategy));
  const minimumMs = 2 * leaseMs;
  if (!plan.objectives.some(({ survive }) => survive === "site"))
    violations.push(
      ruleError(
        pathOf("whenBehind"),
        "whenBehind needs an RPO to enforce: add an objective with survive: site",
      ),
    );
  for (const [index, { survive, recoveryPointMs }] of plan.objectives.entries())
    if (survive === "site" && recoveryPointMs > 0 && recoveryPointMs < minimumMs)
      violations.push(
        ruleError(
          ["spec", "objectives", index, "rpo"],
          `an RPO of ${show(recoveryPointMs)} cannot be enforced by whenBehind: ${whenBehind}; an isolated primary can acknowledge commits for another ${show(leaseMs)}, so set it to ${show(minimumMs)} or more`,
        ),
      );
  return violations;
}

const leaseRules = (strategy: FailoverStrategy): RuleViolation[] =>
  leaseTimingProblems(leaseTimingsOf(strategy), strategy.storeDisk === "own").map((problem) =>
    ruleError(["spec", "strategy", "lease"], problem),
  );

function replicationRules(
  plan: Plan,
  strategy: FailoverStrategy,
  ownRpoRules: readonly RuleViolation[],
): RuleViolation[] {
  const { acknowledgements: requiredStandbys, trigger, whenReplicaLost } = strategy;
  const standbyCount = promotableNames(plan).length - 1;
  const hasExcludedSites = standbyCount + 1 < dataSites(plan).length;
  if (hasExcludedSites && standbyCount < 1) return []; // See site-rules.ts.
  const siteQualifier = hasExcludedSites
    ? " without promote: never or applyDelay"
    : standbyCount + 1 < plan.sites.length
      ? " with data"
      : "";
  if (requiredStandbys > standbyCount)
    return [
      ruleError(
        ["spec", "strategy", "acknowledgements"],
        `a commit cannot wait for ${requiredStandbys} synchronous ${requiredStandbys === 1 ? "standby" : "standbys"}: besides the primary, the plan has ${countSites(standbyCount)}${siteQualifier}`,
      ),
    ];
  const objectiveViolations = plan.objectives.flatMap((objective, index): RuleViolation[] => {
    const pathOf = (key: string) => ["spec", "objectives", index, key];
    const violations: RuleViolation[] = [];
    const surviving = survivors(objective.survive, plan);
    if (requiredStandbys === 0 && objective.recoveryPointMs === 0)
      violations.push(
        ruleError(
          pathOf("rpo"),
          "asynchronous replication cannot guarantee an RPO of 0s, because a commit is acknowledged before any other site has it: set an RPO above 0s, or use mode: synchronous",
        ),
      );
    if (surviving.dataSites < 1)
      violations.push(
        ruleError(
          pathOf("survive"),
          `after the loss of one ${objective.survive} no site${hasExcludedSites ? siteQualifier : " with data"} is left to become the primary`,
        ),
      );
    if (surviving.dataSites - 1 < requiredStandbys && whenReplicaLost !== "continue") {
      const problem = `after the loss of one ${objective.survive} ${countSites(surviving.dataSites)}${siteQualifier} ${surviving.dataSites === 1 ? "is" : "are"} left, but a commit needs ${requiredStandbys} besides the primary: writes would block`;
      violations.push(
        whenReplicaLost === "block"
          ? ruleWarning(
              "writes-block-after-failure",
              pathOf("rto"),
              `${problem} until a standby returns, as whenReplicaLost: block specifies`,
            )
          : ruleError(
              pathOf("survive"),
              `${problem}; set whenReplicaLost: continue (commit with the remaining standbys, if any) or whenReplicaLost: block (accept that writes block), or add a site`,
            ),
      );
    }
    const majority = Math.floor(plan.sites.length / 2) + 1;
    // With two sites, an operator can fail over to the survivor without a quorum.
    const operatorOverridesQuorum = trigger === "human" && hasSingleVoter(plan);
    if (surviving.voters < majority && !operatorOverridesQuorum)
      violations.push(
        ruleError(
          pathOf("survive"),
          `after the loss of one ${objective.survive} ${surviving.voters} of ${countSites(plan.sites.length)} ${surviving.voters === 1 ? "is" : "are"} left, and ${trigger === "automatic" ? `automatic failover needs a quorum of ${majority}` : `without a quorum of the consensus store (${majority}) no site can serve, even after a manual failover`}: ${objective.survive === "region" ? regionQuorumRemedy(plan) : "add a witness (witness: true) or a data site"}${hasSingleVoter(plan) ? ", or use manual failover (trigger: human)" : ""}`,
        ),
      );
    if (trigger === "human" && objective.recoveryTimeMs < OPERATOR_RESPONSE_MS)
      violations.push(
        ruleWarning(
          "rto-excludes-operator",
          pathOf("rto"),
          `with trigger: human, the RTO of ${show(objective.recoveryTimeMs)} counts from the operator's decision, so the real downtime will be longer`,
        ),
      );
    return violations;
  });
  return [
    ...candidateRules(plan, strategy),
    ...replicaRules(plan, strategy),
    ...ownRpoRules,
    ...objectiveViolations,
  ];
}

export function earliestFailover(strategy: FailoverStrategy): EarliestRecovery {
  const { ticketMs, fenceMs, marginMs, renewalMs, silenceMs } = leaseTimingsOf(strategy);
  // The last renewal came at most one interval before the failure.
  const minimumMs = ticketMs + fenceMs + marginMs - renewalMs;
  const detectionMs = silenceMs - renewalMs;
  // `toleranceRules` validates a tolerance. A short silence is not checked, so that existing plans remain valid.
  const isLongSilence = strategy.toleranceMs === undefined && silenceMs > SHORT_SILENCE_MS;
  if (isLongSilence && strategy.trigger === "automatic" && detectionMs > minimumMs)
    return {
      minimumMs: detectionMs,
      reason: `a failover begins after ${show(detectionMs)} at the earliest (lease.silence ${show(silenceMs)} − renewal ${show(renewalMs)})`,
    };
  return {
    minimumMs,
    reason: `the failed primary's lease expires after ${show(minimumMs)} at the earliest (ticket ${show(ticketMs)} + fence ${show(fenceMs)} + margin ${show(marginMs)} − renewal ${show(renewalMs)}), and no standby is promoted before then`,
  };
}
