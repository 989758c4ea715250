// Archives a spool as one batch. Its files are hard-linked, so that the batch stays intact while it is read.
import { link, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { BackupRecord } from "../../../../core/backup.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { fileSize, makeDirectory, removeTree } from "../../../../platform/runtime/files/files.ts";
import type { SpoolTask } from "../../../backup/contract.ts";
import type { MariadbBackupSource } from "../source.ts";
import { type AlteredTables, lastAffectedStatement, trackAlteredTables } from "./altered-tables.ts";
import { formatBinlogObservations, OBSERVATIONS_FILE } from "./observer.ts";
import { archivedBinlogName, BINLOG_BATCH_DIRECTORY, decodeBinlogPosition } from "./position.ts";
import { binlogCreationSecond } from "./scan.ts";
import { unobservedBinlogFiles } from "./server-runs.ts";
import { dependsOnSystemTimeZone, isStatementChange } from "./statement-changes.ts";
import { statementsInRange } from "./statements.ts";
import { type BinlogSpool, spooledFiles } from "./spool.ts";

export const removeStagedBatch = (workDirectory: string): Promise<void> =>
  removeTree(join(workDirectory, "batch"));

/** Returns the positions that the record needs for a status, as `BackupRecord` describes them, or 0. */
async function findLastStatements(
  { repository, workload, signal }: SpoolTask,
  batch: Pick<BackupRecord, "cluster" | "from" | "to" | "line" | "serverStartSecond"> & {
    readonly directory: string;
  },
  source: MariadbBackupSource | null,
  previous: BackupRecord | null,
) {
  const { directory, cluster, from, to } = batch;
  const overlaps = (record: BackupRecord) =>
    record.kind === "log" &&
    record.cluster === cluster &&
    record.from <= from &&
    from <= record.to &&
    record.to <= to;
  const searched = previous !== null && overlaps(previous) ? previous : null;
  // This batch supersedes that of an earlier archiver, which saw the tables sooner after their statements.
  const examined =
    searched ?? (await repository.records(workload, signal)).filter(overlaps).sort((a, b) => b.to - a.to)[0];
  let lastStatement = examined?.lastStatement ?? 0;
  let lastTimeZoneStatement = searched?.lastTimeZoneStatement ?? 0;
  const unobserved = await unobservedBinlogFiles(directory, batch, [batch]);
  // The next batch has the rest of this run, and cannot tell that nobody observed it.
  if (unobserved.has(decodeBinlogPosition(to).file)) lastStatement = to;
  const tables: AlteredTables = new Map();
  for await (const statement of statementsInRange(directory, { from: searched?.to ?? from, to }, signal)) {
    const { text, position } = statement;
    if (isStatementChange(text)) lastStatement = Math.max(lastStatement, position);
    if (dependsOnSystemTimeZone(statement)) {
      lastTimeZoneStatement = position;
      if (unobserved.has(decodeBinlogPosition(position).file))
        lastStatement = Math.max(lastStatement, position);
    }
    if (position >= (examined?.to ?? from)) trackAlteredTables(tables, statement);
  }
  lastStatement = Math.max(lastStatement, await lastAffectedStatement(tables, source, signal));
  return { lastStatement, lastTimeZoneStatement };
}

/** `source` is null if no server can be asked. `previous` is the last batch of the same spool, whose part need not be searched again. */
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
  source: MariadbBackupSource | null,
  previous: BackupRecord | null = null,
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
  const { lastStatement, lastTimeZoneStatement } = await findLastStatements(task, batch, source, previous);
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
    ...(lastStatement > from ? { lastStatement } : {}),
    ...(lastTimeZoneStatement > from ? { lastTimeZoneStatement } : {}),
  };
  await repository.storeRecord(record, signal);
  return record;
}
