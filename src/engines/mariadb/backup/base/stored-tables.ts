// Lists the tables with stored generated columns, and whether a server that applies their row events may get other values.
import { type NamedTable, quoteNamedTable } from "../binlog/rebuilt-tables.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import { listStoredColumns, readSettingDependence } from "./stored-columns.ts";
import { textLiteral } from "./table-rows.ts";

export interface StoredTable extends NamedTable {
  /** Whether this server computes the columns again when it applies a row event. */
  readonly isRecomputed: boolean;
  readonly usesSetting: boolean;
  /** The dates from which a stored column is computed. `index` is the column's place in a row event. */
  readonly dateColumns: readonly { readonly name: string; readonly index: number }[];
}

/** Whether applying a row event may give one of the table's stored generated columns another value. */
export const hasWriteRisk = ({ isRecomputed, usesSetting, dateColumns }: StoredTable): boolean =>
  isRecomputed && (usesSetting || dateColumns.length > 0);

/** MariaDB 10.11 applies the logged values, unless the table has a UNIQUE key USING HASH. */
const KEEPS_LOGGED_VALUES = /^10\.11\./;

export interface ListedStoredTable extends StoredTable {
  /** The names of the stored generated columns. */
  readonly columns: readonly string[];
}

export async function listStoredTables(query: MariadbRowQuery): Promise<ListedStoredTable[]> {
  const names = new Map((await listStoredColumns(query)).map((each) => [quoteNamedTable(each), each]));
  const tables: ListedStoredTable[] = [];
  for (const { database, table } of names.values()) {
    const condition = `TABLE_SCHEMA = ${textLiteral(database)} AND TABLE_NAME = ${textLiteral(table)}`;
    const stored = await readSettingDependence(query, { database, table });
    const dependences = [...stored.values()];
    const dateSources = new Set(dependences.flatMap((each) => each.dateSources));
    const columns = await query(`SELECT COLUMN_NAME AS name, @@version AS version,
      EXISTS (SELECT 1 FROM information_schema.STATISTICS WHERE ${condition} AND INDEX_TYPE = 'HASH') AS isHashed
      FROM information_schema.COLUMNS WHERE ${condition} ORDER BY ORDINAL_POSITION`);
    const [{ version, isHashed } = {}] = columns;
    tables.push({
      database,
      table,
      columns: [...stored.keys()],
      isRecomputed: !KEEPS_LOGGED_VALUES.test(String(version)) || Number(isHashed) === 1,
      usesSetting: dependences.some((each) => each.usesSetting),
      dateColumns: columns.flatMap(({ name }, index) =>
        dateSources.has(String(name)) ? { name: String(name), index } : [],
      ),
    });
  }
  return tables;
}
