// Lists stored generated columns, which MariaDB computes again when it loads a dump.
import type { MariadbRowQuery } from "../rows/tables.ts";

const STORED_COLUMNS = `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS owner, COLUMN_NAME AS name, DATA_TYPE AS type FROM information_schema.COLUMNS
  WHERE TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema', 'sys') AND EXTRA LIKE '%STORED GENERATED%'
  AND GENERATION_EXPRESSION NOT IN ('ROW START', 'ROW END') ORDER BY ORDINAL_POSITION`;

export interface StoredColumn {
  readonly database: string;
  readonly table: string;
  readonly column: string;
  readonly type: string;
}

export const listStoredColumns = async (query: MariadbRowQuery): Promise<StoredColumn[]> =>
  (await query(STORED_COLUMNS)).map(({ db, owner, name, type }) => ({
    database: String(db),
    table: String(owner),
    column: String(name),
    type: String(type),
  }));
