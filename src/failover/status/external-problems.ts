// Adds problems that the agents cannot see, such as a failing DNS provider, to a workload's status. Pure.
import { blockingProblem, type SiteProblem, warningProblem } from "../../core/failover/site-problem.ts";
import type { WorkloadStatus } from "./workload-status.ts";

export interface ExternalProblem extends Pick<SiteProblem, "code" | "cause" | "remedy"> {
  /** A site. */
  readonly location: string;
  /** If false, the workload's health is unknown, unless another problem is known. */
  readonly definite: boolean;
  /** The problem is only a warning while the site's agent is silent, because the objectives decide whether the site may be lost. */
  readonly followsFromSiteLoss?: boolean;
}

export interface ExternalFindings {
  readonly problems: readonly ExternalProblem[];
  /** These do not affect the workload's health. */
  readonly warnings: readonly Omit<ExternalProblem, "definite">[];
}

export function withExternalProblems(
  status: WorkloadStatus,
  { problems, warnings }: ExternalFindings,
): WorkloadStatus {
  const responds = (siteName: string): boolean =>
    status.sites.some(
      ({ site, problems }) => site === siteName && !problems.some(({ code }) => code === "AGENT_SILENT"),
    );
  // A gateway cannot tell a blocked port from an agent that is down.
  const relevant = problems.filter(
    ({ code, location }) => code !== "AGENT_PORT_BLOCKED" || responds(location),
  );
  const dueToSiteLoss = relevant.filter(
    ({ followsFromSiteLoss = false, location }) => followsFromSiteLoss && !responds(location),
  );
  const unexplained = relevant.filter((problem) => !dueToSiteLoss.includes(problem));
  const definite = unexplained.filter((problem) => problem.definite);
  const doubtful = unexplained.filter((problem) => !problem.definite);
  const problemsAt = (
    site: string,
    all: ExternalFindings["warnings"],
    buildProblem: typeof warningProblem,
  ): SiteProblem[] =>
    all
      .filter(({ location }) => location === site)
      .map(({ code, cause, remedy }) => buildProblem(code, cause, remedy));
  const healthIfNotFailing = unexplained.length === 0 ? status.asPromised : null;
  return {
    ...status,
    asPromised: status.asPromised === false || definite.length > 0 ? false : healthIfNotFailing,
    sites: status.sites.map((each) => ({
      ...each,
      problems: [
        ...problemsAt(each.site, definite, blockingProblem),
        ...each.problems,
        ...problemsAt(each.site, doubtful, warningProblem).map((problem) => ({
          ...problem,
          unverified: true as const,
        })),
        ...problemsAt(each.site, [...dueToSiteLoss, ...warnings], warningProblem),
      ],
    })),
  };
}
