// Removes the spools that cannot be archived once they are not needed, and warns of the others. A spool is removed only if the
// repository or the server has just been shown to have all of its binlog.
import type { SpoolTask } from "../../../backup/contract.ts";
import type { MariadbBackupSource } from "../source.ts";
import { type BinlogOrigin, originStartPosition } from "./origin.ts";
import { readSpool, removeSpool, spoolDirectoriesIn } from "./spool.ts";
import { archivedEnd, hasOtherCopy } from "./spool-copies.ts";

export const SERVER_CHANGED =
  "its server has changed its identity or binlog settings, or has tables that cannot be restored";
const UNDESCRIBED = "it has no spool.json, like the spools of earlier releases";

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
      originStartPosition(origin) <= archivedEnd(spool.from, records) &&
      (await hasOtherCopy(directory, records, source))
    )
      await removeSpool(directory);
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
