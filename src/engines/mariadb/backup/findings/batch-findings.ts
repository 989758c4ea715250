// Finds the events of a batch whose replay may give other rows than the source has, so that a status needs only the records.
import { join } from "node:path";
import type { BackupRecord } from "../../../../core/backup.ts";
import type { SpoolTask } from "../../../backup/contract.ts";
import { hasWriteRisk } from "../base/stored-tables.ts";
import { type AlteredTables, lastAffectedStatement, trackAlteredTables } from "./altered-tables.ts";
import { type BinlogRange, eventsInRange } from "../binlog/events.ts";
import type { ExaminedSource, StoredTableList } from "./examine-source.ts";
import { findLastGeneratedWrite, writeRisksOf } from "./generated-writes.ts";
import { archivedBinlogName, decodeBinlogPosition } from "../binlog/position.ts";
import { quoteNamedTable } from "../binlog/rebuilt-tables.ts";
import { unobservedBinlogFiles } from "../binlog/server-runs.ts";
import { dependsOnSystemTimeZone, isStatementChange } from "../binlog/statement-changes.ts";
import { statementsInRange } from "../binlog/statements.ts";
import { type TableWatch, watchTables } from "./watched-tables.ts";

type Batch = Pick<BackupRecord, "cluster" | "from" | "to" | "line" | "serverStartSecond"> & {
  readonly directory: string;
};
type GeneratedWrite = Pick<BackupRecord, "lastGeneratedWrite" | "generatedTable">;
type Findings = GeneratedWrite &
  Pick<BackupRecord, "lastStatement" | "lastTimeZoneStatement" | "storedTables" | "examinedTables">;

export interface BatchContext {
  readonly source: ExaminedSource;
  /** Its last list, if it has one, must be from before the end of the batch. */
  readonly storedTables: StoredTableList;
  /** The last batch of the same spool, whose part need not be searched again. */
  readonly previous: BackupRecord | null;
}

/** Call it after `watch` has seen the statements of `range`. */
async function examineWrites(
  directory: string,
  range: BinlogRange,
  watch: TableWatch,
  storedTables: StoredTableList,
  signal: AbortSignal,
): Promise<GeneratedWrite & Pick<BackupRecord, "lastStatement">> {
  const before = storedTables.last();
  const after = await storedTables.refresh(watch.hasRedefinitions());
  const isUnchanged = before !== null && !watch.hasRedefinitions();
  if (isUnchanged ? ![...before, ...(after ?? [])].some(hasWriteRisk) : !watch.hasStoredTables()) return {};
  const write = await findLastGeneratedWrite(
    eventsInRange((file) => join(directory, archivedBinlogName(file)), range, signal),
    (table) => writeRisksOf(table, watch, before, after),
  );
  if (write === null) return {};
  // Without the list, the table may be harmless. The scheduler clears this kind of finding with a base backup.
  if (after === null) return { lastStatement: write.position };
  return { lastGeneratedWrite: write.position, generatedTable: quoteNamedTable(write.table) };
}

/** A record keeps the write of the batch that it supersedes, if that lies in its own range. */
const keptWrite = (
  { lastGeneratedWrite = 0, generatedTable = "" }: GeneratedWrite,
  from: number,
): GeneratedWrite => (lastGeneratedWrite > from ? { lastGeneratedWrite, generatedTable } : {});

/** Returns the fields as `BackupRecord` describes them. */
export async function examineBatch(
  { repository, workload, signal }: SpoolTask,
  batch: Batch,
  { source, storedTables, previous }: BatchContext,
): Promise<Findings> {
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
  const unexamined = { from: examined?.to ?? from, to };
  let lastStatement = examined?.lastStatement ?? 0;
  let lastTimeZoneStatement = searched?.lastTimeZoneStatement ?? 0;
  const unobserved = await unobservedBinlogFiles(directory, batch, [batch]);
  // The next batch has the rest of this run, and cannot tell that nobody observed it.
  if (unobserved.has(decodeBinlogPosition(to).file)) lastStatement = to;
  const tables: AlteredTables = new Map();
  const watch = watchTables(examined ?? {}, storedTables.last());
  for await (const statement of statementsInRange(directory, { from: searched?.to ?? from, to }, signal)) {
    const { text, position } = statement;
    if (isStatementChange(text)) lastStatement = Math.max(lastStatement, position);
    if (dependsOnSystemTimeZone(statement)) {
      lastTimeZoneStatement = position;
      if (unobserved.has(decodeBinlogPosition(position).file))
        lastStatement = Math.max(lastStatement, position);
    }
    if (position < unexamined.from) continue;
    trackAlteredTables(tables, statement, watch.isStored);
    if (watch.track(statement)) lastStatement = Math.max(lastStatement, position);
  }
  if (examined !== undefined && watch.hasUnexpectedTable()) lastStatement = Math.max(lastStatement, to - 1);
  lastStatement = Math.max(lastStatement, await lastAffectedStatement(tables, source, signal));
  const { lastStatement: lastUnjudged = 0, ...write } = await examineWrites(
    directory,
    unexamined,
    watch,
    storedTables,
    signal,
  );
  lastStatement = Math.max(lastStatement, lastUnjudged);
  return {
    ...(lastStatement > from ? { lastStatement } : {}),
    ...(lastTimeZoneStatement > from ? { lastTimeZoneStatement } : {}),
    ...watch.passOn(),
    ...keptWrite(examined ?? {}, from),
    ...write,
  };
}
