// Removes the spools that cannot be archived once they are not needed, and warns of the others. A spool is removed only if the
// repository or the server has just been shown to have all of its binlog.
import type { SpoolTask } from "../../../backup/contract.ts";
import { archivedLogEnd } from "../../../backup/coverage.ts";
import type { MariadbBackupSource } from "../source.ts";
import { type BinlogOrigin, originStartPosition } from "./origin.ts";
import { encodeBinlogPosition } from "./position.ts";
import { readSpool, receivedFiles, removeSpool, spoolDirectoriesIn } from "./spool.ts";
import { hasOtherCopy } from "./spool-copies.ts";

export const SERVER_CHANGED =
  "its server has changed its identity or binlog settings, or has tables that cannot be restored";
const UNDESCRIBED = "it has no spool.json: an earlier release left it, or that file could not be written";
/** A server that changes again and again would otherwise leave a spool each time. */
const CHANGED_SPOOLS_MAX = 3;

const recordsOf = ({ repository, workload, signal }: SpoolTask) => repository.records(workload, signal);

/** Earlier releases wrote no description, and left a spool at every stop. `source` is null if no server can be asked. */
export async function removeUndescribedSpools(
  task: SpoolTask,
  source: MariadbBackupSource | null,
): Promise<void> {
  for (const directory of await spoolDirectoriesIn(task.directory))
    if (
      (await readSpool(directory)) === null &&
      (await hasOtherCopy(directory, await recordsOf(task), source))
    )
      await removeSpool(directory);
}

/** Removes the spools whose unarchived binlog the server sends again from `origin` on. */
export async function removeReplacedSpools(
  task: SpoolTask,
  source: MariadbBackupSource,
  origin: BinlogOrigin,
): Promise<void> {
  for (const directory of await spoolDirectoriesIn(task.directory)) {
    const spool = await readSpool(directory);
    if (spool === null || spool === "unreadable" || spool.cluster !== origin.cluster) continue;
    const records = (await recordsOf(task)).filter(({ cluster }) => cluster === spool.cluster);
    // A server that has crashed may have lost the end of a file that it had sent.
    if (
      originStartPosition(origin) <= archivedLogEnd(spool.from, records) &&
      (await hasOtherCopy(directory, records, source))
    )
      await removeSpool(directory);
  }
}

/**
 * Removes the spools that a change of the server ended, if a base backup of its present `cluster` contains their transactions, or if they
 * are not among the `keptMax` newest. Either way, their binlog must have another copy.
 */
export async function removeChangedSpools(
  task: SpoolTask,
  source: MariadbBackupSource,
  cluster: string,
  keptMax = CHANGED_SPOOLS_MAX,
): Promise<void> {
  const changed: { readonly directory: string; readonly end: number }[] = [];
  for (const directory of await spoolDirectoriesIn(task.directory)) {
    const spool = await readSpool(directory);
    if (spool === "unreadable" || spool?.problem !== SERVER_CHANGED) continue;
    const last = (await receivedFiles(directory)).at(-1);
    changed.push({ directory, end: last === undefined ? 0 : encodeBinlogPosition(last) });
  }
  const records = changed.length === 0 ? [] : await recordsOf(task);
  const backups = records.filter((record) => record.kind === "whole" && record.cluster === cluster);
  for (const [index, { directory, end }] of changed.sort((a, b) => b.end - a.end).entries()) {
    const isCovered = backups.some(({ to }) => to >= end);
    if ((!isCovered && index < keptMax) || !(await hasOtherCopy(directory, records, source))) continue;
    await removeSpool(directory);
    task.progress(
      isCovered
        ? `removed ${directory}, because a newer base backup contains its transactions`
        : `warning: removed ${directory} to free space. The server has its binlog, but no base backup contains its transactions yet`,
    );
  }
}

/** Call it after `archiveLeftoverBinlog`, and before a new spool is created. Returns their number. */
export async function warnOfKeptSpools(task: SpoolTask, hadDiskError: boolean): Promise<number> {
  const warnings: string[] = [];
  for (const directory of await spoolDirectoriesIn(task.directory)) {
    const spool = await readSpool(directory);
    const problem =
      spool === null ? UNDESCRIBED : spool === "unreadable" ? "its spool.json is damaged" : spool.problem;
    if (problem !== undefined) warnings.push(keptWarning(directory, problem));
    else if (hadDiskError)
      warnings.push(
        `warning: ${directory} may hold the only copy of some binlog. Free space or repair the disk, and restart the scheduler to archive it`,
      );
    else if (spool !== null && spool !== "unreadable")
      warnings.push(
        keptWarning(
          directory,
          `cluster ${spool.cluster} has no backups of "${task.workload}" in this repository`,
        ),
      );
  }
  for (const warning of warnings) task.progress(warning);
  return warnings.length;
}

export const keptWarning = (directory: string, reason: string): string =>
  `warning: ${directory} holds binlog that was not archived, because ${reason}. Read it with mariadb-binlog if its server is lost; otherwise delete it`;
