// Formats the output of a restore: its plan, its result, or why it is refused.
import { type Problem, isHealthy, problemLines, problemJson } from "../../../core/problem.ts";
import { lastTimeline, formatLsn } from "../../../engines/backup/timeline-branch.ts";
import { printLine, printProgress } from "../../../platform/runtime/print.ts";
import {
  type RefusedTarget,
  type RestorablePeriod,
  backupReaches,
  restorablePeriods,
} from "../catalogue/catalogue.ts";
import type { RestoreChoice } from "../../../engines/backup/restore-choice.ts";
import type { RestoreEstimate } from "../restore/estimate.ts";
import type { RestoreResult } from "../../../engines/backup/contract.ts";
import type { BackupRecord, ValidationQuery } from "../../../core/backup.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { definiteError, type Failure, OutlastError } from "../../../core/outcome.ts";

const LISTED_MAX = 10;
const NEWEST_BACKUPS = 3;

/** The options that select each period. */
function choices(
  periods: readonly RestorablePeriod[],
  byCluster = new Set(periods.map(({ cluster }) => cluster)).size > 1,
): string {
  const options = ({ cluster, timeline }: RestorablePeriod) =>
    byCluster || timeline === null ? `--cluster ${cluster}` : `--timeline ${timeline}`;
  return [...Map.groupBy(periods, options)]
    .slice(-LISTED_MAX)
    .map(([option, optionPeriods]) => {
      const spans = optionPeriods.slice(-LISTED_MAX).map(({ since, until }) => `${since} to ${until}`);
      return `${option} (${spans.join(", ")})`;
    })
    .join(", or ");
}

/** What a restore is about to do. */
export function formatRestorePlan(
  { backup, logs, to, lsn, branch }: RestoreChoice,
  estimate: RestoreEstimate,
): string {
  const batches =
    logs.length === 0 ? "" : ` and ${logs.length} archive ${logs.length === 1 ? "batch" : "batches"}`;
  const point = to ?? (lsn === undefined ? backup.at : `LSN ${formatLsn(lsn)}`);
  const timeline = branch === undefined ? "" : ` on timeline ${lastTimeline(branch).timeline}`;
  return `${backup.id} of ${backup.workload}, ${(backup.bytes / 1e6).toFixed(0)} MB${batches}: restoring to ${point}${timeline}, ready in about ${Math.ceil(estimate.ms / 1_000)} s (${estimate.by})`;
}

/** The same for `--dry-run -o json`. `moment` is null for an LSN target, whose time only the WAL shows. */
export const restorePlanJson = (
  { backup, logs, to, lsn, branch }: RestoreChoice,
  estimate: RestoreEstimate,
): object => ({
  backup: backup.id,
  moment: to ?? (lsn === undefined ? backup.at : null),
  timeline: branch === undefined ? null : lastTimeline(branch).timeline,
  batches: logs.length,
  bytes: backup.bytes,
  estimatedMs: Math.ceil(estimate.ms),
});

/** Adds the options that restore from the readable `records`. */
export function unreadableCatalogueError(problem: Failure, records: readonly BackupRecord[]): OutlastError {
  const periods = restorablePeriods(records).filter(({ timeline }) => timeline !== null);
  const options = [
    ...(periods.length === 0 ? [] : [choices(periods, false)]),
    ...backupReaches(records)
      .slice(0, NEWEST_BACKUPS)
      .map(
        ({ backup, until, untilLsn }) =>
          `--backup ${backup.id} (${backup.at}${untilLsn > backup.to ? `; with --target-time, up to ${until}` : ""})`,
      ),
  ];
  const advice = `To restore from the readable records, which may lack later points, add ${options.join(", or ")}`;
  return new OutlastError(
    options.length === 0 ? problem : { ...problem, next: `${problem.next}. ${advice}` },
  );
}

export function restoreRefusalError(refused: RefusedTarget, location: string): OutlastError {
  const refusal = (code: ErrorCode, what: string, next: string) =>
    definiteError(code, 1, what, location, next);
  switch (refused.refused) {
    case "none":
      return refusal(
        "NO_BACKUP",
        "the repository has no backup of this workload",
        "'outlast backup list' shows the available backups",
      );
    case "before":
      return refusal(
        "MOMENT_TOO_EARLY",
        `the recovery target is before the first backup, taken at ${refused.earliest}`,
        `use the earliest restorable point: --target-time ${refused.earliest}`,
      );
    case "after":
      return refusal(
        "MOMENT_TOO_LATE",
        `the recovery target is after the end of the archive, ${refused.latest}`,
        `use the latest restorable point: --target-time ${refused.latest}, or omit --target-time`,
      );
    case "gap":
      return refusal(
        "MOMENT_IN_GAP",
        "the archive has a gap at that time: it is not known what the primary had committed then",
        `the nearest restorable points are ${[refused.before, refused.after].filter((each) => each !== null).join(" and ")}`,
      );
    case "name":
      return refusal(
        "BACKUP_UNKNOWN",
        "no backup has that name",
        refused.names.length === 0
          ? "use a backup id from 'outlast backup list'"
          : `use one of: ${refused.names.slice(0, 10).join(", ")}`,
      );
    case "ambiguous":
      return refusal(
        "TARGET_AMBIGUOUS",
        new Set(refused.candidates.map(({ cluster }) => cluster)).size > 1
          ? "several clusters have backups under this workload name"
          : "the target fits several timelines",
        `choose one: ${choices(refused.candidates)}`,
      );
    case "abandoned":
      return refusal(
        "TARGET_AMBIGUOUS",
        `timeline ${refused.newer} is the current one, but no base backup leads to it; the latest restorable point, ${refused.until}, is on an abandoned timeline`,
        `restore that with --timeline ${refused.timeline}; if the server still runs, take a base backup: 'outlast backup now'`,
      );
    case "lsn":
      return refusal(
        "TARGET_NOT_FOUND",
        "no base backup and archived WAL lead to that LSN",
        refused.available.every(({ timeline }) => timeline === null)
          ? "LSN targets are for PostgreSQL: give a time with --target-time"
          : `these can be restored: ${refused.available
              .slice(-LISTED_MAX)
              .map(
                ({ timeline, sinceLsn, untilLsn }) =>
                  `${formatLsn(sinceLsn)} to ${formatLsn(untilLsn)} on timeline ${timeline}`,
              )
              .join(", ")}`,
      );
    case "timeline":
    case "cluster":
      return refusal(
        "TARGET_NOT_FOUND",
        `no base backup leads to that ${refused.refused}`,
        `these can be restored: ${choices(refused.available, refused.refused === "cluster")}`,
      );
    default:
      return refused satisfies never;
  }
}

export function printRestoreResult(
  {
    databases,
    holds,
    lastWriteAt,
    answers: results,
    start,
    recoveredTo,
    disabled = [],
    problems = [],
  }: RestoreResult,
  queries: readonly ValidationQuery[],
): void {
  for (const { name, bytes } of databases) printLine(`${name}  ${(bytes / 1e6).toFixed(0)} MB`);
  if (holds !== undefined) printLine(holds);
  for (const [index, { database, text }] of queries.entries())
    printLine(`${database}: ${text}  ${results[index] ?? "(NULL or no rows)"}`);
  if (lastWriteAt !== null) printLine(`last write: ${lastWriteAt}`);
  if (recoveredTo !== undefined)
    printLine(`replay verified: ended at LSN ${recoveredTo.lsn} on timeline ${recoveredTo.timeline}`);
  for (const { what, enable } of disabled)
    printProgress(`disabled in the restored database: ${what}; to enable: ${enable}`);
  printProblems(problems);
  if (isHealthy(problems) !== true)
    return printProgress(
      `next: the data is restored; correct the problems above, and start the server with: ${start}`,
    );
  printProgress(
    start === null
      ? "next: the restore is complete; use the files where they are, or move them into place"
      : `next: the restore is complete and the server is stopped; start it with: ${start}`,
  );
}

/** A restore's result as `-o json` spells it. */
export const restoreResultJson = (result: RestoreResult) =>
  result.problems === undefined ? result : { ...result, problems: result.problems.map(problemJson) };

export function printProblems(problems: readonly Problem[]): void {
  for (const line of problems.flatMap(problemLines)) printProgress(line);
}
