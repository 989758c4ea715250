// A problem that an agent has found on its site, with the cause and the remedy that `outlast status` prints.
import type { ErrorCode } from "../errors/catalogue.ts";
import { failing, type Problem, unverified, warning } from "../problem.ts";

export interface SiteProblem {
  /** Stable, for programs and alert labels. */
  readonly code: ErrorCode;
  /**
   * A blocking problem prevents the site from serving, being promoted or rejoining, and fails the status check. A
   * warning does not.
   */
  readonly severity: "blocking" | "warning";
  readonly cause: string;
  readonly remedy: string;
  /** Set on a warning if a check could not run, which makes the health of the workload unknown. */
  readonly unverified?: true | undefined;
  /** The site and component that this site cannot reach. */
  readonly peer?: { readonly site: string; readonly part: "store" | "engine" } | undefined;
  /**
   * Every blocking problem excludes the site from switchovers. This field also restricts automatic failovers
   * (src/failover/state-machine/promotable.ts): "never" excludes the site, and "last-resort" allows it only if no
   * other site has every acknowledged write.
   */
  readonly promotion?: "never" | "last-resort" | undefined;
}

export const blockingProblem = (code: ErrorCode, cause: string, remedy: string): SiteProblem => ({
  code,
  severity: "blocking",
  cause,
  remedy,
});

/** A problem that makes the site unsafe or useless as a primary. */
export const unpromotableProblem = (code: ErrorCode, cause: string, remedy: string): SiteProblem => ({
  ...blockingProblem(code, cause, remedy),
  promotion: "never",
});

/** A problem with which the site could serve only some clients, which is still better than having no primary. */
export const impairmentProblem = (code: ErrorCode, cause: string, remedy: string): SiteProblem => ({
  ...blockingProblem(code, cause, remedy),
  promotion: "last-resort",
});

export const warningProblem = (code: ErrorCode, cause: string, remedy: string): SiteProblem => ({
  code,
  severity: "warning",
  cause,
  remedy,
});

/** Converts a site's problem to an entry of the list of problems. */
export function problemAtSite(location: Problem["location"], problem: SiteProblem): Problem {
  const buildProblem =
    problem.severity === "blocking" ? failing : problem.unverified === true ? unverified : warning;
  return { ...buildProblem(problem.code, problem.cause, problem.remedy), location };
}

/** A readiness check that is older than this no longer counts as verification. */
const READINESS_VALID_MS = 10_000;

/** Takes the readiness as an agent reports it. */
export const isReadinessVerified = (readiness: { readonly ageMs: number | null } | undefined): boolean =>
  readiness?.ageMs != null && readiness.ageMs <= READINESS_VALID_MS;
