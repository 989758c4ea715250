// Turns the target options of `outlast restore` into a base backup and the log to replay.
import { findLastGoodPoint } from "./last-good-point.ts";
import { formatLsn } from "../../../engines/backup/timeline-branch.ts";
import {
  chooseBackup,
  type BackupSelector,
  selectCoverages,
  type RequestedTarget,
} from "../catalogue/catalogue.ts";
import type { RestoreChoice } from "../../../engines/backup/restore-choice.ts";
import type { LocatedMarker, RecoveryMarker, BackupContext } from "../../../engines/backup/contract.ts";
import { backupCoverages, fullTimelineName } from "../../../engines/backup/coverage.ts";
import { unreachableLogProblems } from "../catalogue/problems.ts";
import { latestPointAmbiguity } from "../catalogue/ambiguous-latest.ts";
import { backupDriverForEngine } from "../drivers.ts";
import { type BackupRecord, type ValidationQuery, parseValidationQuery } from "../../../core/backup.ts";
import { OutlastError, usageError } from "../../../core/outcome.ts";
import type { Problem } from "../../../core/problem.ts";
import { restoreRefusalError } from "../output/restore-messages.ts";

export interface RecoveryTargetOptions extends BackupSelector {
  readonly targetTime?: string;
  readonly lsn?: number;
  readonly xid?: number;
  readonly restorePoint?: string;
  readonly targetQuery?: string;
  readonly exhaustive?: boolean;
  readonly standby?: boolean;
}

export function parseQueryOption(text: string, option: string): ValidationQuery {
  const query = parseValidationQuery(text);
  if (query !== null) return query;
  throw usageError(
    `"${text}" does not specify a database`,
    option,
    "use the form 'shop: select count(*) from orders'",
  );
}

export interface RecoveryTargetTask extends BackupContext {
  readonly records: readonly BackupRecord[];
  /** Reads the catalogue again. */
  readonly reread: () => Promise<readonly BackupRecord[]>;
  /** An empty directory in which a search can work. */
  readonly scratch: () => Promise<string>;
}

function chooseOrRefuse(
  records: readonly BackupRecord[],
  target: RequestedTarget,
  location: string,
): RestoreChoice {
  const choice = chooseBackup(records, target);
  if ("refused" in choice) throw restoreRefusalError(choice, location);
  return choice;
}

export function chooseLatest(
  { records, repository, progress }: Pick<RecoveryTargetTask, "records" | "repository" | "progress">,
  selector: BackupSelector,
): RestoreChoice {
  const latest = chooseOrRefuse(records, { ...selector, kind: "latest" }, repository.location);
  const ambiguity = latestPointAmbiguity(records, latest, selector);
  if (ambiguity !== null) throw restoreRefusalError(ambiguity, repository.location);
  for (const { what } of unreachableLogProblems(records)) progress(`warning: ${what}`);
  return latest;
}

/** `trialProblems` are those of the restores on which `--target-query` ran. */
export async function chooseRecoveryTarget(
  options: RecoveryTargetOptions,
  task: RecoveryTargetTask,
): Promise<RestoreChoice & { readonly trialProblems?: readonly Problem[] }> {
  const { targetTime: at, lsn, xid, restorePoint, cluster, timeline, backup } = options;
  const selector = { cluster, timeline, backup };
  const pick = (records: readonly BackupRecord[], target: RequestedTarget) =>
    chooseOrRefuse(records, target, task.repository.location);
  if (at !== undefined) return pick(task.records, { ...selector, kind: "moment", at });
  if (lsn !== undefined) return pick(task.records, { ...selector, kind: "lsn", lsn });
  const marker: RecoveryMarker | null =
    xid !== undefined
      ? { kind: "xid", xid }
      : restorePoint !== undefined
        ? { kind: "restore-point", name: restorePoint }
        : null;
  // A search takes long, and retention may replace batches meanwhile: the catalogue is read again after it.
  if (marker !== null) {
    const located = await locateOnce(marker, selector, task);
    const { coverage } = located;
    const scope = { backup, cluster: coverage.backup.cluster, timeline: fullTimelineName(coverage.branch) };
    return { ...pick(await task.reread(), { ...scope, kind: "lsn", lsn: located.lsn }), to: located.at };
  }
  // A standby needs the archived WAL after its base backup: the primary has usually removed it.
  const replaysWal = options.standby === true || (timeline ?? options.targetQuery) !== undefined;
  if (backup !== undefined && !replaysWal)
    return pick(task.records, { cluster, kind: "named", name: backup });
  const latest = chooseLatest(task, selector);
  if (options.targetQuery === undefined) return latest;
  const lastGood = await findLastGoodPoint({
    ...task,
    selector,
    query: parseQueryOption(options.targetQuery, "--target-query"),
    isExhaustive: options.exhaustive,
    driver: await backupDriverForEngine(latest.backup.engine),
    directory: await task.scratch(),
  });
  task.progress(`the query was last true at ${lastGood.at}, and no longer true at ${lastGood.badAt}`);
  const choice = pick(await task.reread(), {
    ...selector,
    ...lastGood.selector,
    kind: "moment",
    at: lastGood.at,
  });
  return { ...choice, trialProblems: lastGood.trialProblems };
}

async function locateOnce(
  marker: RecoveryMarker,
  selector: BackupSelector,
  task: RecoveryTargetTask,
): Promise<LocatedMarker> {
  const { location } = task.repository;
  const coverages = selectCoverages(backupCoverages(task.records), selector);
  if ("refused" in coverages) throw restoreRefusalError(coverages, location);
  const engine = coverages[0]?.backup.engine ?? "";
  const driver = await backupDriverForEngine(engine);
  const name =
    marker.kind === "xid" ? `commit of transaction ${marker.xid}` : `restore point "${marker.name}"`;
  if (!("startArchiver" in driver) || driver.locateMarker === undefined)
    throw usageError(
      `backups of ${engine} do not support these recovery targets`,
      "--xid, --restore-point",
      "give a time with --target-time",
    );
  const matches = await driver.locateMarker({ ...task, marker, coverages, directory: await task.scratch() });
  const [only, second] = matches;
  if (only !== undefined && second === undefined) return only;
  const choices = matches
    .slice(0, 10)
    .map(
      ({ coverage, lsn, at }) =>
        `--timeline ${fullTimelineName(coverage.branch)} --lsn ${formatLsn(lsn)} (${at})`,
    );
  const failure =
    only === undefined
      ? {
          code: "TARGET_NOT_FOUND" as const,
          what: `the archived WAL after the base backups has no ${name}`,
          next: "check the value, or wait until its WAL is archived; 'outlast backup list' shows the restorable periods",
        }
      : {
          code: "TARGET_AMBIGUOUS" as const,
          what: `the ${name} occurs ${matches.length} times`,
          next: `choose one: ${choices.join(", or ")}`,
        };
  throw new OutlastError({ ...failure, definite: true, where: location }, 1);
}
