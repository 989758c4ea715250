// Defines the one type for whatever is wrong with a workload, a site, backups, a balancer, the tunnel, a volume or an action.
// Exit codes, JSON, status pages, metrics and alerts are derived from one list of problems, so that none of them can look
// better than another. Pure.
import type { MetricSample } from "./api/metrics-text.ts";
import type { ErrorCode } from "./errors/catalogue.ts";

/** The worst first. "unknown" means that a check could not run. A warning does not affect health. */
export const PROBLEM_SEVERITIES = ["failing", "unknown", "warning"] as const;
export type ProblemSeverity = (typeof PROBLEM_SEVERITIES)[number];

export type ProblemSubject = "workload" | "backups" | "balancer" | "tunnel" | "volume" | "proof" | "watch";

export interface Problem {
  /** Stable, for programs and alert labels. */
  readonly code: ErrorCode;
  readonly what: string;
  /** A site, "gateway/REGION", a workload of a backup group or a path. Absent if the problem concerns the whole subject. */
  readonly where?: string | undefined;
  /** The suggested remedy. */
  readonly next: string;
  /** A problem is failing unless it says otherwise. A failing problem of a site excludes the site from switchovers. */
  readonly severity?: Exclude<ProblemSeverity, "failing"> | undefined;
  /** The site and component that the site with this problem cannot reach. */
  readonly peer?: { readonly site: string; readonly part: "store" | "engine" } | undefined;
  /**
   * Restricts automatic failovers to the site with this problem (src/failover/state-machine/promotable.ts): "never" excludes
   * the site, and "last-resort" allows it only if no other site has every acknowledged write.
   */
  readonly promotion?: "never" | "last-resort" | undefined;
}

/** A problem that was found from outside the site or balancer that has it. */
export interface LocatedProblem extends Problem {
  readonly where: string;
  /** The problem is only a warning while the site's agent is silent, because the objectives decide whether the site may be lost. */
  readonly followsFromSiteLoss?: boolean;
}

export const severityOf = ({
  severity,
}: {
  readonly severity?: ProblemSeverity | undefined;
}): ProblemSeverity => severity ?? "failing";
export const isFailing = ({ severity }: Pick<Problem, "severity">): boolean => severity === undefined;

export const asFailing = (problem: Problem): Problem => ({ ...problem, severity: undefined });

/** The field with which a problem states this severity. */
export const severityField = (severity: ProblemSeverity): Pick<Problem, "severity"> =>
  severity === "failing" ? {} : { severity };

const problemOf =
  (severity: ProblemSeverity) =>
  (code: ErrorCode, what: string, next: string): Problem => ({
    code,
    what,
    next,
    ...severityField(severity),
  });

export const failing = problemOf("failing");
export const unverified = problemOf("unknown");
export const warning = problemOf("warning");

/** A problem that makes the site unsafe or useless as a primary. */
export const unpromotableProblem = (code: ErrorCode, what: string, next: string): Problem => ({
  code,
  what,
  next,
  promotion: "never",
});

/** A problem with which the site could serve only some clients, which is still better than having no primary. */
export const impairmentProblem = (code: ErrorCode, what: string, next: string): Problem => ({
  code,
  what,
  next,
  promotion: "last-resort",
});

/** Drops `where`, which in a failure may be a path or a URL that does not belong in a metric's label. */
export const problemFromFailure = (severity: ProblemSeverity, { code, what, next }: Problem): Problem =>
  problemOf(severity)(code, what, next);

/** A problem as JSON and YAML output and stored records spell it. */
export interface ProblemJson {
  readonly code: ErrorCode;
  readonly severity: ProblemSeverity;
  readonly place: string | null;
  readonly cause: string;
  readonly remedy: string;
}

export const problemJson = (problem: Problem): ProblemJson => ({
  code: problem.code,
  severity: severityOf(problem),
  place: problem.where ?? null,
  cause: problem.what,
  remedy: problem.next,
});

export const problemFromJson = ({ code, severity, place, cause, remedy }: ProblemJson): Problem => ({
  ...problemOf(severity)(code, cause, remedy),
  ...(place === null ? {} : { where: place }),
});

/** Converts a status or a report that lists problems to its JSON form. */
export const withJsonProblems = <T extends { readonly problems: readonly Problem[] }>(
  report: T,
): Omit<T, "problems"> & { readonly problems: ProblemJson[] } => ({
  ...report,
  problems: report.problems.map(problemJson),
});

export const worstFirst = <T extends Parameters<typeof severityOf>[0]>(problems: readonly T[]): T[] =>
  problems.toSorted(
    (a, b) => PROBLEM_SEVERITIES.indexOf(severityOf(a)) - PROBLEM_SEVERITIES.indexOf(severityOf(b)),
  );

/** Null if unknown. A known problem takes precedence over an unknown state. */
export function isHealthy(problems: readonly Pick<Problem, "severity">[]): boolean | null {
  if (problems.some(isFailing)) return false;
  return problems.some(({ severity }) => severity === "unknown") ? null : true;
}

export function problemsExitCode(problems: readonly Problem[]): 0 | 1 | 5 {
  const healthy = isHealthy(problems);
  return healthy === null ? 5 : healthy ? 0 : 1;
}

const LABELS = { failing: "problem", unknown: "unknown", warning: "warning" } as const;

export const problemLines = ({ code, severity, where, what, next }: Problem): string[] => [
  `${LABELS[severity ?? "failing"]}: ${where === undefined ? "" : `${where}: `}${what} (${code})`,
  `  remedy: ${next}`,
];

/** Prometheus rejects a scrape that has the same series twice. */
export function problemSamples(subject: ProblemSubject, problems: readonly Problem[]): MetricSample[] {
  const distinct = new Map(
    problems
      .map(problemJson)
      .map(({ code, severity, place }) => [
        `${code} ${severity} ${place}`,
        { subject, code, severity, ...(place === null ? {} : { place }) },
      ]),
  );
  return [...distinct.values()].map((labels) => ({ name: "outlast_problem", labels, value: true }));
}
