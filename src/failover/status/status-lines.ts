// Formats a workload's status as text: the most important facts first, then the conditions, then each site.
import { meetsFaultTolerance } from "./aggregate.ts";
import { formatAge } from "./progress.ts";
import type {
  CurrentRto,
  StatusCondition,
  LagUnit,
  ReplicationLag,
  SiteStatus,
  FaultTolerance,
  WorkloadStatus,
} from "./workload-status.ts";
import { isFailing, isHealthy, type Problem, severityOf } from "../../core/problem.ts";
import { workloadProblems } from "./problems.ts";

const MARKS = { True: "yes", False: "NO", Unknown: "unknown" } as const;

const PHASES = {
  beginning: "bootstrapping",
  serving: "serving",
  "taking-over": "failover in progress",
  stopped: "stopped",
  unknown: "unknown",
} as const satisfies Record<WorkloadStatus["phase"], string>;

const LIMITS = {
  "acknowledged writes": "replicas of acknowledged writes",
  "store majority": "consensus store quorum",
  "standbys to commit with": "available standbys",
  majority: "quorum",
} as const satisfies Record<FaultTolerance["limitedBy"], string>;

/** Unlike `formatAge`, never rounds down. */
function upperBound(ms: number): string {
  if (ms < 1_000) return formatAge(Math.ceil(ms));
  if (ms < 60_000) return formatAge(Math.ceil(ms / 100) * 100);
  const seconds = Math.ceil(ms / 1_000);
  return `${Math.floor(seconds / 60)} min${seconds % 60 === 0 ? "" : ` ${seconds % 60} s`}`;
}

function rpoLine({ ms, objectiveMs, basis }: WorkloadStatus["rpo"]): string {
  const current = ms === null ? "unknown" : ms === 0 ? "0" : `up to ${upperBound(ms)}`;
  if (objectiveMs === null) return `  RPO right now: ${current} (${basis})`;
  const objective = objectiveMs === 0 ? "0" : upperBound(objectiveMs);
  const exceeded = ms !== null && ms > objectiveMs ? ", EXCEEDED" : "";
  return `  RPO right now: ${current} (${basis}); RPO objective: ${objective}${exceeded}`;
}

function rtoLine({ ms, replayMs, replaySite }: CurrentRto): string {
  if (ms === null)
    return `  RTO right now: unknown, because ${replaySite} does not replicate, or its backlog is unknown or does not shrink`;
  const replay =
    replaySite === null
      ? ""
      : `, of which ${formatAge(replayMs ?? 0)} for ${replaySite} to replay its backlog`;
  return `  RTO right now: about ${formatAge(ms)} without writes (predicted)${replay}`;
}

const describeFaultTolerance = (tolerance: FaultTolerance): string => {
  const { domain, promised, now, atMost, limitedBy } = tolerance;
  const count = (failures: number) => `${failures} more ${domain}${failures === 1 ? "" : "s"}`;
  const summary =
    atMost > now
      ? `tolerates the loss of ${count(now)} (up to ${atMost} if the sites in an unknown state are healthy)`
      : `tolerates the loss of ${count(now)}`;
  const isMet = meetsFaultTolerance(tolerance);
  const suffix = isMet === true ? "" : isMet === false ? ": NOT MET" : ": unknown whether met";
  return `${summary}, objective ${promised}${suffix} (limited by: ${LIMITS[limitedBy]})`;
};

const conditionLine = ({ type, status, message, ageMs }: StatusCondition): string =>
  `  ${type.padEnd(10)} ${MARKS[status].padEnd(8)}${ageMs === null ? "" : `for ${formatAge(ageMs)}  `}${message}`;

export function formatLagAmount(amount: number, unit: LagUnit | undefined, digits = String(amount)): string {
  if (unit === "volume-positions" && amount > 0) return "size unknown";
  return `${digits} ${unit === "transactions" ? "transaction" : "byte"}${amount === 1 ? "" : "s"}`;
}

/** With snapshot replication, the lag in bytes is unknown. */
function describeStandbyLag(bytes: number | null, ms: number | null, unit: LagUnit | undefined): string[] {
  if (bytes !== null)
    return [`lag ${formatLagAmount(bytes, unit)}${ms === null ? "" : `, ${formatAge(ms)}`}`];
  return ms === null ? [] : [`latest snapshot ${formatAge(ms)} old`];
}

function problemLines(sites: readonly SiteStatus[], label: "PROBLEM" | "warning"): string[] {
  const siteProblems = sites.flatMap(({ site, problems }) =>
    problems
      .filter((problem) => isFailing(problem) === (label === "PROBLEM"))
      .map((problem) => ({ site, ...problem })),
  );
  // A problem that several sites have is printed once.
  const grouped = Map.groupBy(
    siteProblems,
    ({ code, what, next }) => `${what} (${code})\n    remedy: ${next}`,
  );
  return [...grouped].flatMap(([text, group]) =>
    `  ${label} on ${group.map(({ site }) => site).join(", ")}: ${text}`.split("\n"),
  );
}

/** The lines of conditions and objectives describe their problems without the codes that alerts name. */
function codesLine(problems: readonly Problem[]): string[] {
  const codes = new Set(
    problems.filter(({ where }) => where === undefined).map((each) => `${each.code} (${severityOf(each)})`),
  );
  return codes.size === 0 ? [] : [`  problem codes: ${[...codes].join(", ")}`];
}

/** `showsVersion` is set if the sites run different versions, as during an upgrade. */
function siteLine(status: SiteStatus, showsVersion: boolean, lagUnit: LagUnit | undefined): string {
  const { site, answers: isResponding, role, because, epoch, lagBytes, lagMs, data, vote, remark } = status;
  if (!isResponding) return `  ${site}: unknown, its agent does not answer (${because})`;
  const lagText = role === "primary" ? [] : describeStandbyLag(lagBytes, lagMs, lagUnit);
  const missing = [
    ...(data === "no" && role !== "witness" ? ["not counted for redundancy"] : []),
    ...(vote === "no" ? ["no quorum vote"] : []),
  ];
  const { applyDelayMs, pendingRestart, version } = status;
  const parts = [
    role,
    ...(epoch === null ? [] : [`epoch ${epoch}`]),
    ...lagText,
    ...(applyDelayMs === null ? [] : [`replay delayed by ${formatAge(applyDelayMs)}`]),
    ...missing,
    ...(showsVersion && version !== null ? [`version ${version}`] : []),
    ...(pendingRestart.length === 0 ? [] : [`restart pending for ${pendingRestart.join(" and ")}`]),
    ...(because === `primary of epoch ${epoch}` ? [] : [because]),
  ];
  const remarkText = remark === null || because.includes(remark) ? "" : `; ${remark}`;
  return `  ${site}: ${parts.join(", ")}${remarkText}`;
}

/** PostgreSQL reports these commits to the client as successful. */
const describeCancelledCommits = ({
  count,
  since,
  because,
}: NonNullable<WorkloadStatus["cancelledCommits"]>): string =>
  count === null
    ? `commits cancelled while waiting for a synchronous standby: unknown, ${because ?? "not reported"}`
    : `commits cancelled while waiting for a synchronous standby: ${count} since ${since}, counted on this primary only${count === 0 ? "" : "; a failover may lose them"}`;

function describeLag(
  { standby, bytes, ms, lastSyncTime, copies: snapshots }: ReplicationLag,
  unit: LagUnit | undefined,
): string {
  if (snapshots === undefined)
    return `replication lag of ${standby}: ${bytes === null ? "size unknown" : formatLagAmount(bytes, unit)}${ms === null ? "" : `, ${formatAge(ms)}`}${lastSyncTime === null ? "" : `, last caught up at ${lastSyncTime}`}`;
  const schedule = `snapshots are scheduled every ${formatAge(snapshots.everyMs)}`;
  if (ms === null) return `latest replicated snapshot: on ${standby}, age unknown; ${schedule}`;
  const late = snapshots.late === true ? "SNAPSHOT REPLICATION HAS STOPPED or is too slow; " : "";
  return `latest replicated snapshot: on ${standby}, ${formatAge(ms)} old; ${late}${schedule}`;
}

export const describeReplication = ({ rpo, lag, lagUnit }: WorkloadStatus): string =>
  [rpoLine(rpo).trim(), ...(lag === null ? [] : [describeLag(lag, lagUnit)])].join("; ");

/** `problems` may include those of the backups, which the first line must not call healthy. */
export function statusLines(
  status: WorkloadStatus,
  problems: readonly Problem[] = workloadProblems(status),
): string[] {
  const { name, phase, primary, epoch, conditions, survives, lag, sites, running } = status;
  const healthy = isHealthy(problems);
  const headline = [
    `${name}: ${PHASES[phase === "taking-over" && epoch === 1 ? "beginning" : phase]}`,
    ...(primary === null ? [] : [`primary ${primary}`]),
    ...(epoch === null ? [] : [`epoch ${epoch}`]),
    healthy === null ? "health unknown" : healthy ? "healthy" : "NOT healthy",
    ...(status.paused === true ? ["paused"] : []),
  ].join(", ");
  const versions = new Set(sites.flatMap(({ version }) => version ?? []));
  return [
    headline,
    ...problemLines(sites, "PROBLEM"),
    rpoLine(status.rpo),
    ...(status.rto === undefined ? [] : [rtoLine(status.rto)]),
    ...survives.map((each) => `  ${describeFaultTolerance(each)}`),
    ...conditions.map(conditionLine),
    ...(status.clientPath === null ? [] : [`  client path: ${status.clientPath.message}`]),
    ...(lag === null ? [] : [`  ${describeLag(lag, status.lagUnit)}`]),
    ...(status.cancelledCommits === null ? [] : [`  ${describeCancelledCommits(status.cancelledCommits)}`]),
    ...status.disagreements.map((line) => `  disagreement: ${line}`),
    ...problemLines(sites, "warning"),
    ...codesLine(problems),
    ...status.next.map((line) => `  next: ${line}`),
    ...(status.failoverLoss === null ? [] : [`  data loss in a failover now: ${status.failoverLoss}`]),
    ...(running === null
      ? []
      : [
          `  running: ${running.workflow}, step ${running.step ?? "none"}${running.site === undefined ? "" : ` at ${running.site}`}${running.by === null ? "" : `, requested by ${running.by}`}`,
        ]),
    ...status.operations.map(({ state, summary, by }) => `  ${state}: ${summary}, requested by ${by}`),
    ...(status.lastProof === null
      ? []
      : [`  last verified: ${status.lastProof}${status.failedDrill === null ? "" : " (LAST_DRILL_FAILED)"}`]),
    ...sites.map((site) => siteLine(site, versions.size > 1, status.lagUnit)),
  ];
}
