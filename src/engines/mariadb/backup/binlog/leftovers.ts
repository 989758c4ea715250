// Archives the binlog that an earlier archiver received but did not archive. No server is needed, since this binlog may be all that
// remains of a failed primary. A spool is removed only if the repository or the server has all of its transactions.
import { stat } from "node:fs/promises";
import type { BackupRecord } from "../../../../core/backup.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { fileSize } from "../../../../platform/runtime/files/files.ts";
import { newBackupId } from "../../../backup/backup-id.ts";
import type { SpoolTask } from "../../../backup/contract.ts";
import type { MariadbBackupSource } from "../source.ts";
import { removeStagedBatch, storeBinlogBatch } from "./batch.ts";
import { type CompleteTransactions, findCompleteTransactions } from "./complete-transactions.ts";
import { type BinlogOrigin, originStartPosition } from "./origin.ts";
import { earliestRecoveryPointMs } from "./partial-batch.ts";
import { decodeBinlogPosition, encodeBinlogPosition } from "./position.ts";
import { binlogCreationSecond } from "./scan.ts";
import {
  type BinlogSpool,
  describeSpool,
  readSpool,
  removeSpool,
  spoolDirectoriesIn,
  spooledFiles,
} from "./spool.ts";
import { HEADER_BYTES } from "./stop-points.ts";

export const SERVER_CHANGED =
  "its server has changed its identity or binlog settings, or has tables that cannot be restored";

/** The work directory must be locked. `source` is null if no server can be asked. */
export async function archiveLeftoverBinlog(
  task: SpoolTask,
  source: Pick<MariadbBackupSource, "hasLeft"> | null,
): Promise<void> {
  for (const directory of await spoolDirectoriesIn(task.directory)) {
    const spool = await readSpool(directory);
    if (spool === null || spool === "unreadable") continue;
    const records = await clusterRecords(task, spool);
    // The work directory may last have served another database or repository.
    if (records.length === 0) continue;
    const obstacle = spool.problem ?? (source?.hasLeft(spool) ? SERVER_CHANGED : null);
    const problem = await archiveSpool(task, spool, records, obstacle);
    await removeStagedBatch(task.directory);
    if (problem === null) await removeSpool(directory);
    else if (problem !== spool.problem) {
      await describeSpool({ ...spool, problem });
      task.progress(keptWarning(directory, problem));
    }
  }
}

const clusterRecords = async (task: SpoolTask, spool: BinlogSpool): Promise<BackupRecord[]> =>
  (await task.repository.records(task.workload, task.signal)).filter(
    ({ kind, cluster }) => kind !== "proof" && cluster === spool.cluster,
  );

/** Where the spool's unarchived part begins. Another archiver may have continued after a gap, which this spool can fill. */
const archivedEnd = (spool: BinlogSpool, records: readonly BackupRecord[]): number =>
  records
    .filter(({ kind }) => kind === "log")
    .sort((a, b) => a.from - b.from)
    .reduce((end, { from, to }) => (from <= end ? Math.max(end, to) : end), spool.from);

/** Removes the spools whose unarchived binlog the server sends again from `origin` on, and those of earlier releases. */
export async function removeReplacedSpools(task: SpoolTask, origin: BinlogOrigin): Promise<void> {
  const isSentAgain = async (spool: BinlogSpool) =>
    spool.cluster === origin.cluster &&
    originStartPosition(origin) <= archivedEnd(spool, await clusterRecords(task, spool));
  for (const directory of await spoolDirectoriesIn(task.directory)) {
    const spool = await readSpool(directory);
    if (spool === null || (spool !== "unreadable" && (await isSentAgain(spool))))
      await removeSpool(directory);
  }
}

/** Call it after `archiveLeftoverBinlog`, and before a new spool is created. Returns their number. */
export async function warnOfKeptSpools(task: SpoolTask, hadDiskError: boolean): Promise<number> {
  const warnings: string[] = [];
  for (const directory of await spoolDirectoriesIn(task.directory)) {
    const spool = await readSpool(directory);
    if (spool === null) continue;
    const problem = spool === "unreadable" ? "its spool.json is damaged" : spool.problem;
    if (problem !== undefined) warnings.push(keptWarning(directory, problem));
    else if (hadDiskError)
      warnings.push(
        `warning: ${directory} may hold the only copy of some binlog. Free space or repair the disk, and restart the scheduler to archive it`,
      );
    else if (spool !== "unreadable")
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

const keptWarning = (directory: string, reason: string): string =>
  `warning: ${directory} holds binlog that was not archived, because ${reason}. Read it with mariadb-binlog if its server is lost; otherwise delete it`;

/** Archives as much as is intact, unless there is an `obstacle`. Returns why the rest was left out, or null if nothing was. */
async function archiveSpool(
  task: SpoolTask,
  spool: BinlogSpool,
  records: readonly BackupRecord[],
  obstacle: string | null,
): Promise<string | null> {
  const files = (await spooledFiles(spool.directory)).filter(
    ({ file }) => file >= decodeBinlogPosition(spool.from).file,
  );
  const archivedTo = archivedEnd(spool, records);
  let receivedTo = 0;
  for (const { file, path } of files) {
    const offset = (await fileSize(path)) ?? 0;
    receivedTo = encodeBinlogPosition({ file, offset });
    const record = records.find(({ to }) => decodeBinlogPosition(to).file === file);
    if (record !== undefined && offset >= HEADER_BYTES && (await binlogCreationSecond(path)) !== record.line)
      return `${path} is not the archived file of that name`;
  }
  const [first] = files;
  if (first === undefined || receivedTo <= archivedTo) return null;
  if (obstacle !== null) return obstacle;
  const { last, problem } = await lastIntactTransaction(files, task.signal);
  if (last === null || last.to <= archivedTo) return problem;

  const { to, path } = last;
  const earliestMs = earliestRecoveryPointMs(records, to);
  if (earliestMs === null) return "it is older than every backup";
  const observedMs = spool.observations.reduce(
    (latestMs, { position, afterMs }) => (position <= to ? Math.max(latestMs, afterMs) : latestMs),
    0,
  );
  // The batch is dated by its data. A later time could overlap the backups of the server that replaced an idle, partitioned primary.
  const receivedMs = Math.ceil((await stat(path)).mtimeMs + spool.clockOffsetMs);
  const atMs = Math.max(earliestMs, Math.min(observedMs, receivedMs));
  const sinceMs = records.reduce(
    (latestMs, record) => (record.to <= to ? Math.max(latestMs, Date.parse(record.since)) : latestMs),
    Math.max(atMs, receivedMs),
  );
  await storeBinlogBatch(
    task,
    { ...spool, from: encodeBinlogPosition({ file: first.file, offset: 0 }) },
    {
      id: newBackupId(clock.wall()),
      to,
      at: new Date(atMs).toISOString(),
      since: new Date(sinceMs).toISOString(),
    },
  );
  return problem;
}

async function lastIntactTransaction(files: Awaited<ReturnType<typeof spooledFiles>>, signal: AbortSignal) {
  let last: { readonly to: number; readonly path: string } | null = null;
  let previous: (CompleteTransactions & { readonly file: number; readonly path: string }) | null = null;
  for (const { file, path } of files) {
    const found = await findCompleteTransactions(path, signal);
    // A file that a crash of the server ended is not closed, but the next one lists its last transactions.
    const isContinued = previous?.state === "closed" || previous?.gtids.after === found.gtids.before;
    if (previous !== null && (!isContinued || file !== previous.file + 1))
      return { last, problem: `transactions may be missing after ${previous.path}` };
    if (found.end !== null) last = { to: encodeBinlogPosition({ file, offset: found.end }), path };
    if (found.state === "damaged") return { last, problem: `${path} is damaged or incomplete` };
    previous = { ...found, file, path };
  }
  return { last, problem: null };
}
