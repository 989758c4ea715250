// Archives the binlog that an earlier archiver received but did not archive. No server is needed, since this binlog may be all that
// remains of a failed primary. A spool is removed only if the repository or the server has all of its transactions.
import { stat } from "node:fs/promises";
import type { BackupRecord } from "../../../../core/backup.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { fileSize } from "../../../../platform/runtime/files/files.ts";
import { newBackupId } from "../../../backup/backup-id.ts";
import type { SpoolTask } from "../../../backup/contract.ts";
import { removeStagedBatch, storeBinlogBatch } from "./batch.ts";
import { findCompleteTransactions } from "./complete-transactions.ts";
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

/** The work directory must be locked. */
export async function archiveLeftoverBinlog(task: SpoolTask): Promise<void> {
  for (const directory of await spoolDirectoriesIn(task.directory)) {
    const spool = await readSpool(directory);
    if (spool === null || spool.problem !== undefined) continue;
    const records = (await task.repository.records(task.workload, task.signal)).filter(
      ({ kind, cluster }) => kind !== "proof" && cluster === spool.cluster,
    );
    // The work directory may last have served another database or repository.
    if (records.length === 0) continue;
    const problem = await archiveSpool(task, spool, records);
    await removeStagedBatch(task.directory);
    if (problem === null) await removeSpool(directory);
    else {
      await describeSpool({ ...spool, problem });
      task.progress(keptWarning(spool, problem));
    }
  }
}

/** Removes the spools whose binlog the server of `cluster` sends again, and those that nothing identifies. Reports the others. */
export async function removeReplacedSpools(task: SpoolTask, cluster: string): Promise<void> {
  const noBackups = `it has no backups of "${task.workload}" in this repository`;
  for (const directory of await spoolDirectoriesIn(task.directory)) {
    const spool = await readSpool(directory);
    if (spool === null || spool.cluster === cluster) await removeSpool(directory);
    else task.progress(keptWarning(spool, spool.problem ?? noBackups));
  }
}

const keptWarning = ({ directory, cluster }: BinlogSpool, reason: string): string =>
  `warning: ${directory} holds binlog of cluster ${cluster} that was not archived, because ${reason}. Read it with mariadb-binlog if that server is lost; otherwise delete it`;

/** Archives as much as is intact. Returns why the rest was left out, or null if nothing was. */
async function archiveSpool(
  task: SpoolTask,
  spool: BinlogSpool,
  records: readonly BackupRecord[],
): Promise<string | null> {
  const files = (await spooledFiles(spool.directory)).filter(
    ({ file }) => file >= decodeBinlogPosition(spool.from).file,
  );
  const archivedTo = records.reduce((end, { kind, to }) => (kind === "log" ? Math.max(end, to) : end), 0);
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
  const { last, problem } = await lastIntactTransaction(files, task.signal);
  if (last === null || last.to <= archivedTo) return problem;

  const { to, path } = last;
  const earliestMs = earliestRecoveryPointMs(records, to);
  if (earliestMs === null) return "it is older than every backup";
  const atMs = spool.observations.reduce(
    (latestMs, { position, afterMs }) => (position <= to ? Math.max(latestMs, afterMs) : latestMs),
    earliestMs,
  );
  // The present time would make this the newest record, although another server may have been backed up meanwhile.
  const sinceMs = records.reduce(
    (latestMs, record) => (record.to <= to ? Math.max(latestMs, Date.parse(record.since)) : latestMs),
    Math.max(atMs, Math.ceil((await stat(path)).mtimeMs + spool.clockOffsetMs)),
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
  for (const [index, { file, path }] of files.entries()) {
    const { end, state } = await findCompleteTransactions(path, signal);
    if (end !== null) last = { to: encodeBinlogPosition({ file, offset: end }), path };
    if (state === "damaged") return { last, problem: `${path} is damaged` };
    const next = files[index + 1];
    if (next !== undefined && (state === "open" || next.file !== file + 1))
      return { last, problem: `transactions may be missing after ${path}` };
  }
  return { last, problem: null };
}
