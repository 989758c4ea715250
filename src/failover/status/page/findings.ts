// Gives the problems of a workload and its backups their titles on the page. The page is green only if there is none. Pure.
import { type Problem, severityOf, worstFirst } from "../../../core/problem.ts";
import { workloadProblems } from "../problems.ts";
import type { PageFinding } from "./frame.ts";
import { type StatusPageSnapshot, STALE_AFTER_MS } from "./snapshot.ts";

/** Code → the title if it is certain, and the title if it is unknown. */
const TITLES: Readonly<Partial<Record<string, readonly [certain: string, unknown?: string]>>> = {
  WORKLOAD_UNAVAILABLE: ["The database accepts no writes", "Availability is unknown"],
  WRITES_UNPROTECTED: ["Writes are not protected as planned", "Protection of writes is unknown"],
  FAILOVER_NOT_READY: ["Not ready for a failover", "Failover readiness is unknown"],
  FAULT_TOLERANCE_LOW: ["One more failure would not be survived", "One more failure might not be survived"],
  FAILOVER_PAUSED: ["Automatic failover is paused"],
  AGENTS_DISAGREE: ["Agents disagree"],
  ACTION_NEEDED: ["Action needed"],
  LAST_DRILL_FAILED: ["The last drill failed"],
  WORKLOAD_UNHEALTHY: ["Objectives are not verified as met"],
};

function workloadTitle({ code, severity, where }: Problem): string {
  if (code === "AGENT_SILENT") return `The agent at ${where} does not answer`;
  const [certain, unknown = certain] = TITLES[code] ?? [];
  const ofSite = `${{ failing: "Problem", unknown: "Unverified", warning: "Warning" }[severity ?? "failing"]} at ${where}`;
  return (severity === "unknown" ? unknown : certain) ?? ofSite;
}

const BACKUP_TITLES = {
  failing: "Backups miss their objectives",
  unknown: "The state of backups is unknown",
  warning: "Backups need attention",
} as const;

export const findingOf = ({ code, severity, what, next }: Problem, title: string): PageFinding => ({
  severity: severity ?? "failing",
  title,
  detail: `${what} (${code})`,
  remedy: next,
});

function ofBackups({ backups }: StatusPageSnapshot): PageFinding[] {
  if (backups === null) return [];
  if (backups.kind === "unknown")
    return [{ severity: "unknown", title: BACKUP_TITLES.unknown, detail: backups.reason }];
  return backups.value.problems.map((problem) =>
    findingOf(
      problem.where === undefined ? problem : { ...problem, what: `${problem.where}: ${problem.what}` },
      BACKUP_TITLES[severityOf(problem)],
    ),
  );
}

export function pageFindings(snapshot: StatusPageSnapshot): readonly PageFinding[] {
  const { status, ageMs } = snapshot;
  if (ageMs > STALE_AFTER_MS) {
    const detail = `no poll has finished for ${Math.round(ageMs / 1_000)} s`;
    return [{ severity: "unknown", title: "Status is out of date", detail }];
  }
  const detail = status.sites.map(({ site, because }) => `${site}: ${because}`).join("; ");
  const isSilent = status.sites.every(({ answers: isResponding }) => !isResponding);
  // One finding stands for all that follows from the silence, but the tunnel or a balancer may know its cause.
  const problems = workloadProblems(status).filter(
    ({ where, code }) => !isSilent || (where !== undefined && code !== "AGENT_SILENT"),
  );
  const workloadFindings: PageFinding[] = [
    ...(isSilent ? [{ severity: "unknown", title: "No agent answers", detail } as const] : []),
    ...problems.map((problem) => findingOf(problem, workloadTitle(problem))),
  ];
  return worstFirst([...workloadFindings, ...ofBackups(snapshot)]);
}
