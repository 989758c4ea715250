// Collects the values that the row events of a binlog write to some columns, and compares them row by row with another binlog's.
import { crc32 } from "node:zlib";
import type { BinlogEvent } from "./events.ts";
import {
  columnFormats,
  decodeTableMap,
  forEachWrittenRow,
  isInvalidDate,
  TABLE_MAP_EVENT,
  type TableMap,
  tableIdOf,
  writesRows,
} from "./row-images.ts";

const [NOT_LOGGED, NULL_VALUE] = [0, 1];

/** The first `count` entries have one checksum for each written row, in order. */
export interface WrittenValues {
  checksums: Uint32Array;
  count: number;
  hasInvalidDate: boolean;
}

const noValues = (): WrittenValues => ({ checksums: new Uint32Array(16), count: 0, hasInvalidDate: false });

function append(values: WrittenValues, bytes: Buffer | undefined): void {
  if (values.count === values.checksums.length) {
    const larger = new Uint32Array(2 * values.count);
    larger.set(values.checksums);
    values.checksums = larger;
  }
  if (bytes === undefined) values.checksums[values.count] = NOT_LOGGED;
  else
    values.checksums[values.count] = bytes.length === 0 ? NULL_VALUE : Math.max(crc32(bytes), NULL_VALUE + 1);
  values.count += 1;
}

/** `columnsOf` returns the wanted columns of a table by their index. They are the keys of the result. */
export async function readWrittenValues<Column>(
  events: AsyncIterable<readonly BinlogEvent[]>,
  columnsOf: (table: TableMap) => Promise<ReadonlyMap<number, Column>>,
  onUndecodable: (table: TableMap, reason: string) => void,
): Promise<Map<Column, WrittenValues>> {
  const written = new Map<Column, WrittenValues>();
  const tables = new Map<number, TableMap>();
  for await (const batch of events)
    for (const event of batch) {
      if (event.kind === TABLE_MAP_EVENT) tables.set(tableIdOf(event), decodeTableMap(event));
      const table = writesRows(event) ? tables.get(tableIdOf(event)) : undefined;
      if (table === undefined) continue; // The server skips rows without a table map too.
      const columns = await columnsOf(table);
      if (columns.size === 0) continue;
      try {
        forEachWrittenRow(event, columnFormats(table), columns, (row) => {
          for (const [index, column] of columns) {
            const values = written.get(column) ?? noValues();
            const bytes = row.get(index);
            append(values, bytes);
            values.hasInvalidDate ||=
              bytes !== undefined && bytes.length > 0 && isInvalidDate(table.types[index], bytes);
            written.set(column, values);
          }
        });
      } catch (cause) {
        if (!(cause instanceof RangeError)) throw cause;
        onUndecodable(table, cause.message);
      }
    }
  return written;
}

/** "incomplete" means that no values differ, but that one side lacks some. Pure. */
export function compareWrittenValues(a = noValues(), b = noValues()): "equal" | "incomplete" | "different" {
  if (a.count !== b.count) return "different";
  let isComplete = true;
  for (let row = 0; row < a.count; row += 1) {
    if (a.checksums[row] === NOT_LOGGED || b.checksums[row] === NOT_LOGGED) isComplete = false;
    else if (a.checksums[row] !== b.checksums[row]) return "different";
  }
  return isComplete ? "equal" : "incomplete";
}
