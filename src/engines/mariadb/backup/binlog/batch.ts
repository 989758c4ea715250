// Archives a spool as one batch. Its files are hard-linked, so that the batch stays intact while it is read.
import { link, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { BackupRecord } from "../../../../core/backup.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { fileSize, makeDirectory, removeTree } from "../../../../platform/runtime/files/files.ts";
import type { SpoolTask } from "../../../backup/contract.ts";
import { type BatchContext, examineBatch } from "../findings/batch-findings.ts";
import { formatBinlogObservations, OBSERVATIONS_FILE } from "./observer.ts";
import { archivedBinlogName, BINLOG_BATCH_DIRECTORY, decodeBinlogPosition } from "./position.ts";
import { binlogCreationSecond } from "./scan.ts";
import { type BinlogSpool, spooledFiles } from "./spool.ts";

export const removeStagedBatch = (workDirectory: string): Promise<void> =>
  removeTree(join(workDirectory, "batch"));

export async function storeBinlogBatch(
  task: SpoolTask,
  {
    directory,
    cluster,
    version,
    mark,
    systemTimeZone,
    serverStartSecond = 0,
    from,
    observations,
  }: BinlogSpool,
  end: Pick<BackupRecord, "id" | "to" | "at" | "since">,
  context: BatchContext,
): Promise<BackupRecord> {
  const { repository, workload, directory: workDirectory, signal } = task;
  const startedMs = clock.nowMs();
  const lastFile = decodeBinlogPosition(end.to).file;
  await removeStagedBatch(workDirectory);
  const batchDirectory = await makeDirectory(join(workDirectory, "batch", BINLOG_BATCH_DIRECTORY), 0o700);
  let bytes = 0;
  for (const { file, path } of await spooledFiles(directory)) {
    if (file > lastFile) break;
    await link(path, join(batchDirectory, archivedBinlogName(file)));
    bytes += (await fileSize(path)) ?? 0;
  }
  await writeFile(join(batchDirectory, OBSERVATIONS_FILE), formatBinlogObservations(observations));
  const line = await binlogCreationSecond(join(batchDirectory, archivedBinlogName(lastFile)));
  const batch = { directory: batchDirectory, cluster, from, to: end.to, line, serverStartSecond };
  const findings = await examineBatch(task, batch, context);
  const { snapshot } = await repository.storeDirectory(batchDirectory, { id: end.id }, signal);
  const record: BackupRecord = {
    ...end,
    kind: "log",
    workload,
    engine: "mariadb",
    version,
    cluster,
    line,
    from,
    bytes,
    tookMs: Math.round(clock.nowMs() - startedMs),
    name: null,
    admin: null,
    of: null,
    snapshot,
    file: OBSERVATIONS_FILE,
    mark,
    ...(systemTimeZone === undefined ? {} : { systemTimeZone }),
    ...(line < serverStartSecond ? { serverStartSecond } : {}),
    ...findings,
  };
  await repository.storeRecord(record, signal);
  return record;
}
