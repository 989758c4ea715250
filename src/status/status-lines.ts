// A workload's status for people: what matters first, then the conditions, then each site.
import type { SiteProblem } from "../domain/site-problem.ts";
import { isKept } from "./join-answers.ts";
import type { Condition, Lag, SiteStatus, Survival, WorkloadStatus } from "./workload-status.ts";

const MARKS = { True: "yes", False: "NO", Unknown: "unknown" } as const;

export function duration(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  if (ms < 60_000) return `${(ms / 1_000).toFixed(1)} s`;
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)} min`;
  return ms < 172_800_000 ? `${Math.floor(ms / 3_600_000)} h` : `${Math.floor(ms / 86_400_000)} days`;
}

const survivalWords = (survival: Survival): string => {
  const { domain, promised, now, atMost, limitedBy } = survival;
  const count = (many: number) => `${many} more ${domain}${many === 1 ? "" : "s"}`;
  const surely =
    atMost > now ? `survives ${count(now)} for certain, ${atMost} at most` : `survives ${count(now)}`;
  const kept = isKept(survival);
  const end = kept === true ? "" : kept === false ? ": NOT KEPT" : ": nobody can tell";
  return `${surely}, ${promised} promised${end} (limited by: ${limitedBy})`;
};

const conditionLine = ({ type, status, reason, message, ageMs }: Condition): string =>
  `  ${type.padEnd(10)} ${MARKS[status].padEnd(8)}${ageMs === null ? "" : `for ${duration(ageMs)}  `}${reason}: ${message}`;

/** Bytes are not known where moments are copied. */
function behindWords(bytes: number | null, ms: number | null): string[] {
  if (bytes !== null) return [`${bytes} bytes behind${ms === null ? "" : `, ${duration(ms)}`}`];
  return ms === null ? [] : [`its copy is ${duration(ms)} old`];
}

function problemLines(sites: readonly SiteStatus[], severity: SiteProblem["severity"]): string[] {
  const label = severity === "blocking" ? "PROBLEM" : "warning";
  const found = sites.flatMap(({ site, problems }) =>
    problems.filter((problem) => problem.severity === severity).map((problem) => ({ site, ...problem })),
  );
  // A problem that several sites have is printed once.
  const alike = Map.groupBy(found, ({ code, cause, remedy }) => `${cause} (${code})\n    remedy: ${remedy}`);
  return [...alike].flatMap(([text, at]) =>
    `  ${label} on ${at.map(({ site }) => site).join(", ")}: ${text}`.split("\n"),
  );
}

/** `showsVersion`: the sites run different versions, as during an upgrade. */
function siteLine(status: SiteStatus, showsVersion: boolean): string {
  const { site, answers, role, because, epoch, lagBytes, lagMs, data, vote, remark } = status;
  if (!answers) return `  ${site}: unknown, its agent does not answer (${because})`;
  const behind = role === "primary" ? [] : behindWords(lagBytes, lagMs);
  const missing = [
    ...(data === "no" && role !== "witness" ? ["its data does not count"] : []),
    ...(vote === "no" ? ["no vote"] : []),
  ];
  const { applyDelayMs, pendingRestart, version } = status;
  const parts = [
    role,
    ...(epoch === null ? [] : [`epoch ${epoch}`]),
    ...behind,
    ...(applyDelayMs === null ? [] : [`replay delayed by ${duration(applyDelayMs)}`]),
    ...missing,
    ...(showsVersion && version !== null ? [`version ${version}`] : []),
    ...(pendingRestart.length === 0 ? [] : [`restart pending for ${pendingRestart.join(" and ")}`]),
    because,
  ];
  const more = remark === null || because.includes(remark) ? "" : `; ${remark}`;
  return `  ${site}: ${parts.join(", ")}${more}`;
}

/** PostgreSQL calls them done. */
const cancelledWords = ({
  count,
  since,
  because,
}: NonNullable<WorkloadStatus["cancelledCommits"]>): string =>
  count === null
    ? `commits cancelled while they waited for a standby: unknown, ${because ?? "nobody tells"}`
    : `commits cancelled while they waited for a standby: ${count} since ${since}${count === 0 ? "" : ", which a takeover may lose"}`;

function lagWords({ standby, bytes, ms, lastSyncTime, copies }: Lag): string {
  if (copies === undefined)
    return `lag of ${standby}: ${bytes} bytes${ms === null ? "" : `, ${duration(ms)}`}${lastSyncTime === null ? "" : `, in step at ${lastSyncTime}`}`;
  const every = `one is planned every ${duration(copies.everyMs)}`;
  if (ms === null) return `newest copy: at ${standby}, nobody knows how old; ${every}`;
  const late = copies.late === true ? "COPIES HAVE STOPPED, or take too long; " : "";
  return `newest copy: at ${standby}, ${duration(ms)} old; ${late}${every}`;
}

export function statusLines(status: WorkloadStatus): string[] {
  const { name, phase, primary, epoch, asPromised, conditions, survives, lag, sites, running } = status;
  const head = [
    `${name}: ${phase}`,
    ...(primary === null ? [] : [`primary ${primary}`]),
    ...(epoch === null ? [] : [`epoch ${epoch}`]),
    asPromised === null ? "whether as promised is unknown" : asPromised ? "as promised" : "NOT as promised",
    ...(status.paused === true ? ["paused"] : []),
  ].join(", ");
  const versions = new Set(sites.flatMap(({ version }) => version ?? []));
  return [
    head,
    ...problemLines(sites, "blocking"),
    ...survives.map((each) => `  ${survivalWords(each)}`),
    ...conditions.map(conditionLine),
    ...(lag === null ? [] : [`  ${lagWords(lag)}`]),
    ...(status.cancelledCommits === null ? [] : [`  ${cancelledWords(status.cancelledCommits)}`]),
    ...status.disagreements.map((words) => `  disagreement: ${words}`),
    ...problemLines(sites, "warning"),
    ...status.next.map((words) => `  next: ${words}`),
    ...(status.failoverLoss === null ? [] : [`  a failover now: ${status.failoverLoss}`]),
    ...(running === null
      ? []
      : [
          `  running: ${running.workflow}, step ${running.step ?? "none"}${running.by === null ? "" : `, asked for by ${running.by}`}`,
        ]),
    ...status.operations.map(({ state, summary, by }) => `  ${state}: ${summary}, requested by ${by}`),
    ...(status.lastProof === null ? [] : [`  last proof: ${status.lastProof}`]),
    ...sites.map((site) => siteLine(site, versions.size > 1)),
  ];
}
