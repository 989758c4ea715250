// Finds the events of a batch whose replay may give other rows than the source has, so that a status needs only the records.
import type { BackupRecord } from "../../../../core/backup.ts";
import type { SpoolTask } from "../../../backup/contract.ts";
import { type AlteredTables, lastAffectedStatement, trackAlteredTables } from "./altered-tables.ts";
import type { ExaminedSource } from "./examine-source.ts";
import { decodeBinlogPosition } from "../binlog/position.ts";
import { unobservedBinlogFiles } from "../binlog/server-runs.ts";
import { dependsOnSystemTimeZone, isStatementChange } from "../binlog/statement-changes.ts";
import { statementsInRange } from "../binlog/statements.ts";
import { renumberedTables } from "./renumbered-tables.ts";
import type { ArchiveWatch } from "../../generated-columns/archive-watch.ts";

type Batch = Pick<BackupRecord, "cluster" | "from" | "to" | "line" | "serverStartSecond"> & {
  readonly directory: string;
};
type Findings = Pick<
  BackupRecord,
  | "lastStatement"
  | "lastTimeZoneStatement"
  | "lastGeneratedWrite"
  | "generatedTable"
  | "storedTables"
  | "expendable"
  | "examinedTables"
>;

export interface BatchContext {
  readonly source: ExaminedSource;
  /** Its list, if it has one, must be from before the end of the batch. */
  readonly columnWatch: ArchiveWatch;
  /** The last batch of the same spool, whose part need not be searched again. */
  readonly previous: BackupRecord | null;
}

/** Returns the fields as `BackupRecord` describes them. */
export async function examineBatch(
  { repository, workload, signal }: SpoolTask,
  batch: Batch,
  { source, columnWatch, previous }: BatchContext,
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
  let lastStatement = examined?.lastStatement ?? 0;
  let lastTimeZoneStatement = searched?.lastTimeZoneStatement ?? 0;
  const unobserved = await unobservedBinlogFiles(directory, batch, [batch]);
  // The next batch has the rest of this run, and cannot tell that nobody observed it.
  if (unobserved.has(decodeBinlogPosition(to).file)) lastStatement = to;
  const tables: AlteredTables = new Map();
  const renumbered = renumberedTables(examined ?? {});
  const isBacklog = !columnWatch.isListed();
  const columns = columnWatch.beginBatch(batch, examined);
  for await (const statement of statementsInRange(directory, { from: searched?.to ?? from, to }, signal)) {
    const { text, position } = statement;
    if (isStatementChange(text)) lastStatement = Math.max(lastStatement, position);
    if (dependsOnSystemTimeZone(statement)) {
      lastTimeZoneStatement = position;
      if (unobserved.has(decodeBinlogPosition(position).file))
        lastStatement = Math.max(lastStatement, position);
    }
    if (position < (examined?.to ?? from)) continue;
    trackAlteredTables(tables, statement);
    if (renumbered.track(statement)) lastStatement = Math.max(lastStatement, position);
    if (columns.track(statement)) lastStatement = Math.max(lastStatement, position);
  }
  lastStatement = Math.max(lastStatement, await lastAffectedStatement(tables, source, signal));
  return {
    ...(lastStatement > from ? { lastStatement } : {}),
    ...(lastTimeZoneStatement > from ? { lastTimeZoneStatement } : {}),
    ...renumbered.passOn(isBacklog),
    ...(await columns.end()),
  };
}
