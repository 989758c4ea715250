// Finds the last point in time at which the user's query returned true. Backups are searched from newest to oldest.
import type { BackupRecord, ValidationQuery } from "../../../core/backup.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { definiteError, type OutlastError } from "../../../core/outcome.ts";
import { type Problem, unverified } from "../../../core/problem.ts";
import { formatPlural } from "../../../core/text/quantities.ts";
import { clearDirectory } from "../../../platform/runtime/files/files.ts";
import { branchesSharedUntil } from "../../../engines/backup/timeline-branch.ts";
import {
  backupReaches,
  type BackupSelector,
  selectCoverages,
  chooseEndOfCoverage,
} from "../catalogue/catalogue.ts";
import {
  type BackupCoverage,
  backupCoverages,
  withoutSubstituted,
  fullTimelineName,
  hasTimelines,
} from "../../../engines/backup/coverage.ts";
import { timestampToMicros } from "../../../engines/backup/timestamp.ts";
import type {
  AnyBackupDriver,
  LogBackupDriver,
  SnapshotBackupDriver,
  BackupContext,
} from "../../../engines/backup/contract.ts";
import { isTruthyAnswer } from "../../../engines/backup/validation-query.ts";
import { findFirstGoodBackup, findNewestGoodBackup } from "./newest-good.ts";

export interface LastGoodPointTask extends BackupContext {
  readonly driver: AnyBackupDriver;
  readonly records: readonly BackupRecord[];
  readonly selector?: BackupSelector;
  readonly query: ValidationQuery;
  /** Check every point instead of a sample. */
  readonly isExhaustive?: boolean | undefined;
  /** A scratch directory, which must be empty and is left empty. */
  readonly directory: string;
}

export interface LastGoodPoint {
  readonly at: string;
  readonly badAt: string;
  /** The cluster and timeline on which `at` lies. */
  readonly selector?: BackupSelector;
}

interface Search extends LastGoodPointTask {
  /** The problems of the trial restores so far, without warnings, which concern only this host. */
  readonly trialProblems: readonly Problem[];
  readonly onProblems: (problems: readonly Problem[]) => void;
}

/** Summarises in one problem those of the trial restores that the final restore has not `reported`. */
export function searchProblems(
  trialProblems: readonly Problem[],
  reported: readonly Problem[] = [],
): Problem[] {
  const unreported = trialProblems.filter(({ what }) => !reported.some((each) => each.what === what));
  const [first] = unreported;
  if (first === undefined) return [];
  const others = new Set(unreported.map(({ what }) => what)).size - 1;
  const reason = `${first.code}${first.where === undefined ? "" : ` in ${first.where}`}: ${first.what}`;
  return [
    unverified(
      "TARGET_UNVERIFIED",
      `the search for the recovery target ran on data that may differ from the original, so its result may be wrong. It found ${reason}${others > 0 ? `, and ${formatPlural(others, "other problem")}` : ""}`,
      "check whether that affects the query's tables; if it does, choose the point with --target-time",
    ),
  ];
}

function searchError(
  code: ErrorCode,
  what: string,
  next: string,
  { query, trialProblems }: Search,
): OutlastError {
  const doubts = searchProblems(trialProblems);
  return definiteError(
    code,
    1,
    [what, ...doubts.map(({ what }) => what)].join("; however, "),
    `${query.database}: ${query.text}`,
    [...doubts.map(({ next }) => next), next].join(". Otherwise "),
  );
}

const stillTrueError = (latest: string, task: Search): OutlastError =>
  searchError(
    "NO_MISTAKE_FOUND",
    `the query still returns true at ${latest}, the latest restorable point`,
    "use a query that was true before the mistake and is false now, such as a count of the rows that were deleted",
    task,
  );

/** Restorable points at which the query did not run, and how to search them. */
interface UncheckedPoints {
  readonly what: string;
  readonly next: string;
}

const LISTED_MAX = 5;
const SEARCH_ALL = "add --exhaustive to search them, and --backup ID to search only one backup's period";
const SEARCH_MANUALLY = "to check one of them, restore it with --target-time and --query";

function uncheckedInLog(
  { backup, until }: BackupCoverage,
  count: number,
  { isExhaustive = false }: LastGoodPointTask,
): UncheckedPoints {
  return {
    what: `${count === 1 ? "1 point" : `${count} points`} after backup ${backup.id} (${backup.at} to ${until})`,
    next: isExhaustive ? SEARCH_MANUALLY : SEARCH_ALL,
  };
}

function listUnchecked(unchecked: readonly UncheckedPoints[]): string {
  const listed = unchecked.slice(0, LISTED_MAX).map(({ what }) => what);
  const more = unchecked.length - listed.length;
  return [...listed, ...(more > 0 ? [`and more in ${more} earlier backups`] : [])].join(", ");
}

function withWarning(
  point: LastGoodPoint,
  unchecked: readonly UncheckedPoints[],
  { progress }: LastGoodPointTask,
): LastGoodPoint {
  if (unchecked[0] !== undefined)
    progress(
      `warning: if the query was true again after ${point.badAt}, the search may have missed that. It did not check ${listUnchecked(unchecked)}; ${unchecked[0].next}`,
    );
  return point;
}

function neverTrueError(unchecked: readonly UncheckedPoints[], task: Search): OutlastError {
  const checkQuery = "check the query by running it on a database restored with 'outlast restore'";
  if (unchecked[0] !== undefined)
    return searchError(
      "NEVER_GOOD",
      `the query is false wherever it was run, but may have been true at points that were not checked: ${listUnchecked(unchecked)}`,
      `${unchecked[0].next}; also ${checkQuery}`,
      task,
    );
  const hasBackup = backupReaches(task.records).length > 0;
  const what = hasBackup
    ? "the query is false at every restorable point of the backups that were searched"
    : "there is no backup";
  return searchError("NEVER_GOOD", what, checkQuery, task);
}

export async function findLastGoodPoint(
  task: LastGoodPointTask,
): Promise<LastGoodPoint & Pick<Search, "trialProblems">> {
  const { driver } = task;
  const trialProblems: Problem[] = [];
  const search: Search = {
    ...task,
    trialProblems,
    onProblems: (problems) =>
      trialProblems.push(...problems.filter(({ severity }) => severity !== "warning")),
  };
  const point =
    "findLastGood" in driver ? await searchLog(driver, search) : await searchBaseBackups(driver, search);
  return { ...point, trialProblems };
}

/** One coverage for each base backup in the past of the latest selected point, newest first. Other branches did not lead to the mistake. */
function coveragesToSearch({ records, selector = {} }: LastGoodPointTask): BackupCoverage[] {
  const coverages = backupCoverages(records);
  const selected = selectCoverages(coverages, selector);
  if ("refused" in selected) return [];
  const latest = selected.reduce((best, each) =>
    timestampToMicros(each.until) > timestampToMicros(best.until) ? each : best,
  );
  if (!hasTimelines(latest.branch)) return selected;
  const isInPast = ({ backup, branch }: BackupCoverage) =>
    backup.cluster === latest.backup.cluster &&
    (selector.backup === undefined || backup === latest.backup) &&
    backup.to <= branchesSharedUntil(branch, latest.branch) &&
    branchesSharedUntil(branch, latest.branch.slice(0, branch.length)) === Number.POSITIVE_INFINITY;
  return withoutSubstituted(
    [...Map.groupBy(coverages.filter(isInPast), ({ backup }) => backup).values()].map((ofBackup) =>
      ofBackup.reduce((best, each) => (each.branch.length > best.branch.length ? each : best)),
    ),
  );
}

async function searchLog(driver: LogBackupDriver, task: Search): Promise<LastGoodPoint> {
  const { records, progress } = task;
  let nextBackupAt: string | null = null;
  const unchecked: UncheckedPoints[] = [];
  for (const coverage of coveragesToSearch(task)) {
    const { backup, branch } = coverage;
    const selector = {
      cluster: backup.cluster,
      timeline: hasTimelines(branch) ? fullTimelineName(branch) : undefined,
    };
    progress(
      `searching backup ${coverage.backup.id}, which covers ${coverage.backup.at} to ${coverage.until}`,
    );
    const result = await driver.findLastGood({ ...task, choice: chooseEndOfCoverage(records, coverage) });
    if (result.outcome !== "good-to-the-end" && result.uncheckedPoints !== 0)
      unchecked.push(uncheckedInLog(coverage, result.uncheckedPoints, task));
    if (result.outcome === "good-until")
      return withWarning({ at: result.at, badAt: result.badAt, selector }, unchecked, task);
    if (result.outcome === "good-to-the-end") {
      // The query was already false in the next backup, and the WAL between the two is not in the archive.
      if (nextBackupAt !== null)
        return withWarning({ at: coverage.until, badAt: nextBackupAt, selector }, unchecked, task);
      throw stillTrueError(coverage.until, task);
    }
    nextBackupAt = coverage.backup.at;
  }
  throw neverTrueError(unchecked, task);
}

/**
 * Without a log archive, nothing between two backups can be restored, so the result is the time of the last good
 * backup.
 */
async function searchBaseBackups(driver: SnapshotBackupDriver, task: Search): Promise<LastGoodPoint> {
  const { query, directory, progress } = task;
  const backups = coveragesToSearch(task).map(({ backup }) => backup);
  const checked = new Set<number>();
  const isGood = async (index: number) => {
    checked.add(index);
    const backup = backups[index];
    if (backup === undefined) return false;
    progress(`checking backup ${backup.id}, taken at ${backup.at}`);
    try {
      const choice = { backup, logs: [], to: null };
      const { answers, problems = [] } = await driver.restore({ ...task, choice, queries: [query] });
      task.onProblems(problems);
      return isTruthyAnswer(answers[0] ?? null);
    } finally {
      await clearDirectory(directory);
    }
  };
  const goodIndex = await (task.isExhaustive === true ? findFirstGoodBackup : findNewestGoodBackup)(
    backups.length,
    isGood,
  );
  const [last, next] = goodIndex === null ? [] : [backups[goodIndex], backups[goodIndex - 1]];
  if (last === undefined) throw neverTrueError([], task);
  if (next === undefined) throw stillTrueError(last.at, task);
  const skipped = backups.slice(0, goodIndex ?? 0).filter((_, index) => !checked.has(index));
  const unchecked = skipped.map(({ id }) => ({ what: `backup ${id}`, next: SEARCH_ALL }));
  return withWarning({ at: last.at, badAt: next.at }, unchecked, task);
}
