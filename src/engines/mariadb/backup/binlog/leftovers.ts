// Archives the binlog that an earlier archiver received but did not archive. No server is needed, since this binlog may be all that
// remains of a failed primary. kept-spools.ts handles what cannot be archived.
import { stat } from "node:fs/promises";
import type { BackupRecord } from "../../../../core/backup.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { fileSize } from "../../../../platform/runtime/files/files.ts";
import { newBackupId } from "../../../backup/backup-id.ts";
import type { SpoolTask } from "../../../backup/contract.ts";
import { archivedLogEnd } from "../../../backup/coverage.ts";
import type { MariadbBackupSource } from "../source.ts";
import { removeStagedBatch, storeBinlogBatch } from "./batch.ts";
import { watchArchivedColumns } from "../../generated-columns/archive-watch.ts";
import { type CompleteTransactions, findCompleteTransactions } from "./complete-transactions.ts";
import { keptWarning, removeUndescribedSpools, SERVER_CHANGED } from "./kept-spools.ts";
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

/** The work directory must be locked. `source` is null if no server can be asked. */
export async function archiveLeftoverBinlog(
  task: SpoolTask,
  source: MariadbBackupSource | null,
): Promise<void> {
  await removeUndescribedSpools(task, source);
  for (const directory of await spoolDirectoriesIn(task.directory)) {
    const spool = await readSpool(directory);
    if (spool === null || spool === "unreadable") continue;
    const records = await clusterRecords(task, spool);
    // The work directory may last have served another database or repository.
    if (records.length === 0) continue;
    const obstacle = spool.problem ?? (source?.hasLeft(spool) ? SERVER_CHANGED : null);
    // Another server's tables say nothing about this binlog.
    const writer = source?.dataCreatedSecond === spool.mark ? source : null;
    const problem = await archiveSpool(task, spool, records, obstacle, writer);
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

/** Archives as much as is intact, unless there is an `obstacle`. Returns why the rest was left out, or null if nothing was. */
async function archiveSpool(
  task: SpoolTask,
  spool: BinlogSpool,
  records: readonly BackupRecord[],
  obstacle: string | null,
  source: MariadbBackupSource | null,
): Promise<string | null> {
  const files = (await spooledFiles(spool.directory)).filter(
    ({ file }) => file >= decodeBinlogPosition(spool.from).file,
  );
  const archivedTo = archivedLogEnd(spool.from, records);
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
  const at = new Date(atMs).toISOString();
  using columnWatch = watchArchivedColumns(source, task);
  await storeBinlogBatch(
    task,
    { ...spool, from: encodeBinlogPosition({ file: first.file, offset: 0 }) },
    {
      id: newBackupId(clock.wall()),
      to,
      at,
      since: new Date(sinceMs).toISOString(),
    },
    { source, columnWatch, previous: null },
  );
  task.progress(`archived the binlog left in ${task.directory}, up to ${at}`);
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
