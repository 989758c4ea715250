// Finds the row events of a batch whose replay may give a stored generated column another value. The binlog lacks the writer's
// settings, so only a restore can tell whether it does (../restore/generated-value-problems.ts).
import { hasWriteRisk, type StoredTable } from "../base/stored-tables.ts";
import type { BinlogEvent } from "../binlog/events.ts";
import type { NamedTable } from "../binlog/rebuilt-tables.ts";
import {
  columnFormats,
  decodeTableMap,
  forEachWrittenRow,
  isInvalidDate,
  TABLE_MAP_EVENT,
  type TableMap,
  tableIdOf,
  writesRows,
} from "../binlog/row-images.ts";
import type { TableWatch } from "./watched-tables.ts";

/** Which writes to a table may be replayed differently: all, none, or those with an invalid date in one of these columns. */
export type WriteRisk = boolean | Pick<ReadonlySet<number>, "has">;

const EVERY_COLUMN = { has: () => true };

/** `before` and `after` are the source's lists from before and after the end of the batch, or null if unknown. Pure. */
export function writeRiskOf(
  written: NamedTable,
  watch: TableWatch,
  before: readonly StoredTable[] | null,
  after: readonly StoredTable[] | null,
): WriteRisk {
  const listed = [...(before ?? []), ...(after ?? [])];
  const own = listed.filter(
    ({ database, table }) => database === written.database && table === written.table,
  );
  if (own.length === 0 && !watch.mayBeStored(written)) return false;
  if (after === null || (own.length === 0 && watch.isDefined(written))) return true;
  // Around DDL, the rows may belong to any listed table, and its columns may have moved.
  const isUncertain = before === null || watch.isRedefined(written);
  const candidates = (isUncertain ? listed : own).filter(hasWriteRisk);
  if (candidates.length === 0) return false;
  if (candidates.some(({ usesSetting }) => usesSetting)) return true;
  return isUncertain ? EVERY_COLUMN : new Set(candidates.flatMap(({ dateColumns }) => dateColumns));
}

function isRiskyWrite(event: BinlogEvent, table: TableMap, risk: WriteRisk): boolean {
  if (typeof risk === "boolean") return risk;
  let hasInvalidDate = false;
  try {
    forEachWrittenRow(event, columnFormats(table), risk, (row) => {
      for (const [index, bytes] of row)
        hasInvalidDate ||= bytes.length > 0 && isInvalidDate(table.types[index], bytes);
    });
  } catch (cause) {
    if (cause instanceof RangeError) return true; // A restore cannot compare these rows either.
    throw cause;
  }
  return hasInvalidDate;
}

export async function findLastGeneratedWrite(
  events: AsyncIterable<readonly BinlogEvent[]>,
  riskOf: (table: NamedTable) => WriteRisk,
): Promise<{ readonly position: number; readonly table: NamedTable } | null> {
  const tables = new Map<
    number,
    { readonly event: Buffer; readonly map: TableMap; readonly risk: WriteRisk }
  >();
  let last = null;
  for await (const batch of events)
    for (const event of batch) {
      if (event.kind === TABLE_MAP_EVENT && tables.get(tableIdOf(event))?.event.equals(event.body) !== true) {
        // The copy keeps the map from holding on to the chunk of the file.
        const body = Buffer.from(event.body);
        const map = decodeTableMap({ ...event, body });
        tables.set(tableIdOf(event), { event: body, map, risk: riskOf(map) });
      }
      const table = writesRows(event) ? tables.get(tableIdOf(event)) : undefined;
      if (table !== undefined && isRiskyWrite(event, table.map, table.risk))
        last = { position: event.position, table: table.map };
    }
  return last;
}
