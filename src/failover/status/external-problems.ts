// Adds problems that the agents cannot see, such as a failing DNS provider, to a workload's status. Pure.
import { isFailing, isHealthy, type LocatedProblem, worstFirst } from "../../core/problem.ts";
import type { WorkloadStatus } from "./workload-status.ts";

export function withExternalProblems(
  status: WorkloadStatus,
  found: readonly LocatedProblem[],
): WorkloadStatus {
  const responds = (siteName: string): boolean =>
    status.sites.some(
      ({ site, problems }) => site === siteName && !problems.some(({ code }) => code === "AGENT_SILENT"),
    );
  const problems = found
    // A gateway cannot tell a blocked port from an agent that is down.
    .filter(({ code, where }) => code !== "AGENT_PORT_BLOCKED" || responds(where))
    .map(
      (problem): LocatedProblem =>
        problem.followsFromSiteLoss === true && !responds(problem.where)
          ? { ...problem, severity: "warning" }
          : problem,
    );
  const health = isHealthy(problems);
  return {
    ...status,
    asPromised: status.asPromised === false || health === true ? status.asPromised : health,
    sites: status.sites.map((each) => {
      const ofSite = worstFirst(problems.filter(({ where }) => where === each.site));
      const others = ofSite.filter((problem) => !isFailing(problem));
      return { ...each, problems: [...ofSite.filter(isFailing), ...each.problems, ...others] };
    }),
  };
}
