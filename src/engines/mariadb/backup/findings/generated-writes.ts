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

/** DDL at `position` divides the writes of a batch. It is 0 if there is none. */
export interface WriteRisks {
  readonly position: number;
  readonly earlier: WriteRisk;
  readonly later: WriteRisk;
}

/** `hasExactColumns` means that the rows have the columns of the candidates in the same order. */
function riskOf(candidates: readonly StoredTable[], hasExactColumns: boolean): WriteRisk {
  const atRisk = candidates.filter(hasWriteRisk);
  if (atRisk.length === 0) return false;
  if (atRisk.some(({ usesSetting }) => usesSetting)) return true;
  return hasExactColumns
    ? new Set(atRisk.flatMap(({ dateColumns }) => dateColumns.map(({ index }) => index)))
    : EVERY_COLUMN;
}

/** `before` and `after` are the source's lists from before and after the end of the batch, or null if unknown. Pure. */
export function writeRisksOf(
  written: NamedTable,
  watch: TableWatch,
  before: readonly StoredTable[] | null,
  after: readonly StoredTable[] | null,
): WriteRisks {
  const always = (risk: WriteRisk) => ({ position: 0, earlier: risk, later: risk });
  const ownIn = (tables: readonly StoredTable[]) =>
    tables.filter(({ database, table }) => database === written.database && table === written.table);
  const listed = [...(before ?? []), ...(after ?? [])];
  const [own, redefinition] = [ownIn(listed), watch.redefinitionOf(written)];
  if (own.length === 0 && !watch.mayBeStored(written)) return always(false);
  if (before !== null && redefinition === undefined && own.length > 0) return always(riskOf(own, true));
  if (after === null) return always(watch.isStored(written));
  // Without a list from before the end of the batch, DDL that follows the batch may have moved the table or its columns.
  if (redefinition === undefined)
    return always(riskOf(before === null || watch.isStored(written) ? listed : [], false));
  // The rows of a table that no list has may now have another name.
  const unlisted = redefinition.mayUseSetting || riskOf(listed, false);
  const earlier = own.length === 0 ? unlisted : riskOf(redefinition.isMoved ? listed : own, false);
  const later = own.length === 0 || before === null ? earlier : riskOf(ownIn(after), true);
  return { position: redefinition.position, earlier, later };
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
  risksOf: (table: NamedTable) => WriteRisks,
): Promise<{ readonly position: number; readonly table: NamedTable } | null> {
  const tables = new Map<
    number,
    { readonly event: Buffer; readonly map: TableMap; readonly risks: WriteRisks }
  >();
  let last = null;
  for await (const batch of events)
    for (const event of batch) {
      if (event.kind === TABLE_MAP_EVENT && tables.get(tableIdOf(event))?.event.equals(event.body) !== true) {
        // The copy keeps the map from holding on to the chunk of the file.
        const body = Buffer.from(event.body);
        const map = decodeTableMap({ ...event, body });
        tables.set(tableIdOf(event), { event: body, map, risks: risksOf(map) });
      }
      const table = writesRows(event) ? tables.get(tableIdOf(event)) : undefined;
      if (table === undefined) continue;
      const { position, earlier, later } = table.risks;
      if (isRiskyWrite(event, table.map, event.position < position ? earlier : later))
        last = { position: event.position, table: table.map };
    }
  return last;
}
