// Checks a plan's numbers: replicas against sites and objectives, and timings against each other and the objectives.
// The document must have passed the schema. Lists keep their order, so an index in the plan is also an index in the
// document.
import { addressFamilyRules } from "./address-family.ts";
import { dataSites, type Plan, type RoutingPlan, longestLinkMs } from "../../core/plan/plan.ts";
import { backupGroupRules } from "./backup-group.ts";
import { portRules } from "./ports.ts";
import type { PlanDocument } from "../schema/document.ts";
import { formatDurationMs as show } from "../../core/text/units.ts";
import { type RuleViolation, ruleError, ruleWarning } from "../../core/plan/violation.ts";
import { strategyOf } from "../../strategies/table.ts";
import { eastWestRules } from "./east-west.ts";
import { hookRules } from "./hooks.ts";
import { kubernetesRules } from "./kubernetes.ts";
import { programRules } from "./program.ts";
import { routingOptionRules } from "./routing-policy.ts";
import { dnsZoneRules } from "./dns-zone.ts";
import { dnsProviderRules } from "./dns-providers.ts";
import { healthTimingFor } from "../../core/failover/link-timings.ts";

const plural = (count: number, word: string) => `${count} ${word}${count === 1 ? "" : "s"}`;

function replicaRules(plan: Plan): RuleViolation[] {
  const { replicas } = plan.workload;
  const path = ["spec", "workload", "replicas"];
  const sites = dataSites(plan).length;
  const what = sites < plan.sites.length ? "data site" : "site";
  if (replicas > sites)
    return [
      ruleError(
        path,
        `replicas is ${replicas}, but the plan has only ${plural(sites, what)}: each ${what} runs one replica`,
      ),
    ];
  if (replicas < sites)
    return [
      ruleError(
        path,
        `${plural(sites, what)} run one replica each, but replicas is ${replicas}: set it to ${sites}, or list fewer sites`,
      ),
    ];
  return [];
}

function timingRules(plan: RoutingPlan): RuleViolation[] {
  const { intervalMs, timeoutMs, fall } = plan.balancer.timing;
  const path = ["spec", "balancer", "health", "timeout"];
  const farthestMs = plan.clientRoundTripMs + longestLinkMs(plan);
  if (timeoutMs > intervalMs * fall)
    return [
      ruleError(
        path,
        `the health check timeout of ${show(timeoutMs)} is longer than fall × interval (${fall} × ${show(intervalMs)} = ${show(intervalMs * fall)})`,
      ),
    ];
  if (timeoutMs <= farthestMs)
    return [
      ruleError(
        path,
        `the farthest site needs at least ${show(farthestMs)} to respond, so a timeout of ${show(timeoutMs)} would always mark it as down: set interval and timeout to ${show(healthTimingFor(plan, plan.balancer.timing).timeoutMs)}`,
      ),
    ];
  if (timeoutMs > intervalMs)
    return [
      ruleWarning(
        "health-checks-overlap",
        path,
        `the timeout is longer than the interval (${show(intervalMs)}), but a health check ends when the next one starts`,
      ),
    ];
  return [];
}

function objectiveRules(plan: Plan): RuleViolation[] {
  const { intervalMs, timeoutMs, fall } = plan.balancer.timing;
  const { minimumMs, reason } = strategyOf(plan).earliestRecovery();
  const detectionMinMs = (fall - 1) * intervalMs + timeoutMs;
  const detectionMaxMs = fall * intervalMs + timeoutMs;
  return plan.objectives.flatMap((objective, index): RuleViolation[] => {
    const path = ["spec", "objectives", index, "rto"];
    const rtoMs = objective.recoveryTimeMs;
    const needsRerouting = objective.survive === "site" || objective.survive === "region";
    if (rtoMs < minimumMs) return [ruleError(path, `an RTO of ${show(rtoMs)} cannot be met: ${reason}`)];
    if (needsRerouting && rtoMs < detectionMinMs)
      return [
        ruleError(
          path,
          `an RTO of ${show(rtoMs)} cannot be met: the balancer detects a failure after ${show(detectionMinMs)} at the earliest ((fall − 1) × interval + timeout = ${fall - 1} × ${show(intervalMs)} + ${show(timeoutMs)})`,
        ),
      ];
    if (needsRerouting && rtoMs < detectionMaxMs + plan.balancer.dnsTtlSeconds * 1000)
      return [
        ruleWarning(
          "dns-ttl-exceeds-rto",
          path,
          `DNS clients may need ${show(detectionMaxMs + plan.balancer.dnsTtlSeconds * 1000)} to recover, which exceeds the RTO: fall × interval + timeout = ${show(detectionMaxMs)}, plus a TTL of ${show(plan.balancer.dnsTtlSeconds * 1000)}`,
        ),
      ];
    return [];
  });
}

/** A drill whose downtime budget does not exceed the RTO may be stopped before the recovery completes. */
function drillRules({ drills, objectives }: Plan): RuleViolation[] {
  const rtoMs = objectives.find(({ survive }) => survive === "site")?.recoveryTimeMs ?? 0;
  if (drills === undefined || drills.failedClientTimeMs > rtoMs) return [];
  return [
    ruleWarning(
      "drill-budget-below-rto",
      ["spec", "drills", "failedClientTime"],
      `a drill is stopped after ${show(drills.failedClientTimeMs)} of downtime, but the RTO is ${show(rtoMs)}: it may stop before a recovery that meets the RTO`,
    ),
  ];
}

/** The rules that also apply to a plan that consists of a balancer alone. */
export function balancerRules(plan: RoutingPlan, written: PlanDocument["spec"]["balancer"]): RuleViolation[] {
  const { health } = written;
  const both =
    health.http !== undefined && health.tcp !== undefined
      ? [ruleError(["spec", "balancer", "health"], "http and tcp are mutually exclusive: remove one of them")]
      : [];
  const ttl = Number.isInteger(plan.balancer.dnsTtlSeconds)
    ? []
    : [
        ruleError(
          ["spec", "balancer", "dns", "ttl"],
          `a DNS TTL must be a whole number of seconds, got "${written.dns.ttl}"`,
        ),
      ];
  return [
    ...both,
    ...ttl,
    ...timingRules(plan),
    ...routingOptionRules(plan),
    ...dnsZoneRules(plan),
    ...dnsProviderRules(plan),
  ];
}

export function numberRules(plan: Plan, { spec }: PlanDocument): RuleViolation[] {
  const strategy = strategyOf(plan);
  return [
    ...balancerRules(plan, spec.balancer),
    ...hookRules(spec),
    ...replicaRules(plan),
    ...strategy.violations({
      engineFacts: strategy.engineFacts,
      rawSpec: spec,
      programViolations: programRules(spec),
    }),
    ...addressFamilyRules(plan),
    ...eastWestRules(plan, spec),
    ...kubernetesRules(plan),
    ...portRules(plan, spec),
    ...objectiveRules(plan),
    ...drillRules(plan),
    ...backupGroupRules(plan),
  ];
}
