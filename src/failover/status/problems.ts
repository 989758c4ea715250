// Lists everything that is wrong or unknown about a workload. Pure.
import { failing, isHealthy, type Problem, unverified, warning, worstFirst } from "../../core/problem.ts";
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import { meetsFaultTolerance } from "./aggregate.ts";
import { RPO_UNKNOWN } from "./conditions.ts";
import type { StatusCondition, WorkloadStatus } from "./workload-status.ts";

const CONDITION_PROBLEMS = {
  Available: ["WORKLOAD_UNAVAILABLE", "correct the problems that 'outlast status' lists for the primary"],
  Protected: ["WRITES_UNPROTECTED", "bring the missing standbys or members back"],
  PeerReady: ["FAILOVER_NOT_READY", "correct the problems that 'outlast status' lists for the other sites"],
} as const satisfies Record<StatusCondition["type"], readonly [ErrorCode, string]>;

const ofConditions = (conditions: readonly StatusCondition[]): Problem[] =>
  conditions.flatMap(({ type, status, reason, message }) => {
    if (reason === RPO_UNKNOWN) return []; // the primary reports it, with the remedy
    const [code, remedy] = CONDITION_PROBLEMS[type];
    return status === "True" ? [] : [(status === "False" ? failing : unverified)(code, message, remedy)];
  });

/** A silent agent leaves the health known if the other sites meet every objective without it. */
const ofSites = ({ sites, asPromised }: WorkloadStatus): Problem[] =>
  sites.flatMap(({ site, problems }) =>
    problems.map((problem) => ({
      ...problem,
      where: site,
      ...(problem.code === "AGENT_SILENT" && problem.severity === "warning" && asPromised !== true
        ? { severity: "unknown" as const }
        : {}),
    })),
  );

const ofObjectives = ({ survives }: WorkloadStatus): Problem[] =>
  survives.flatMap((tolerance) => {
    const isMet = meetsFaultTolerance(tolerance);
    if (isMet === true) return [];
    return (isMet === false ? failing : unverified)(
      "FAULT_TOLERANCE_LOW",
      `a ${tolerance.domain} failure ${isMet === false ? "would" : "might"} not be survived (limited by ${tolerance.limitedBy})`,
      "bring the missing sites back before you take anything else down",
    );
  });

const ofOperations = ({ paused, disagreements, next, failedDrill }: WorkloadStatus): Problem[] => [
  ...(paused === true
    ? [
        warning(
          "FAILOVER_PAUSED",
          "automatic failover is paused",
          "run 'outlast resume' after the maintenance",
        ),
      ]
    : []),
  ...disagreements.map((line) =>
    warning("AGENTS_DISAGREE", line, "if this lasts, check the network between the sites"),
  ),
  ...next.map((line) => warning("ACTION_NEEDED", "the workload needs an operator", line)),
  ...(failedDrill === null
    ? []
    : [warning("LAST_DRILL_FAILED", failedDrill, "read its report, correct the cause and repeat the drill")]),
];

/** The worst first. `isHealthy` of the result is never better than `status.asPromised`. */
export function workloadProblems(status: WorkloadStatus): Problem[] {
  const { asPromised, conditions, disagreements } = status;
  const isAvailability = ({ type }: StatusCondition): boolean => type === "Available";
  const problems = [
    ...ofConditions(conditions.filter(isAvailability)),
    ...ofSites(status),
    ...ofConditions(conditions.filter((each) => !isAvailability(each))),
    ...ofObjectives(status),
    ...ofOperations(status),
  ];
  const listedHealth = isHealthy(problems);
  if (asPromised !== true && listedHealth !== false && listedHealth !== asPromised)
    problems.push(
      (asPromised === false ? failing : unverified)(
        "WORKLOAD_UNHEALTHY",
        disagreements.join("; ") || "the objectives are not verified as met",
        "'outlast status' prints the details",
      ),
    );
  return worstFirst(problems);
}
