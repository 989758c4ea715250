// Finds the stored generated columns that hold the result of a division, which a statement in the binlog can change by rebuilding their table.
import { sqlTokens } from "../../sql-tokens.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import { quoteMariadbIdentifier } from "./column-values.ts";
import type { StoredColumn } from "./stored-columns.ts";

const GENERATED = `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS owner, COLUMN_NAME AS name, DATA_TYPE AS type, EXTRA AS extra,
  GENERATION_EXPRESSION AS expression FROM information_schema.COLUMNS
  WHERE TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema', 'sys') AND IS_GENERATED = 'ALWAYS' ORDER BY ORDINAL_POSITION`;

/** Includes a column that takes the quotient from another generated column, which always precedes it. */
export async function listStoredDivisions(query: MariadbRowQuery): Promise<StoredColumn[]> {
  const tables = Map.groupBy(await query(GENERATED), ({ db, owner }) => JSON.stringify([db, owner]));
  return [...tables.values()].flatMap((columns) => {
    const dividingTokens = new Set(["/"]);
    return columns.flatMap(({ db, owner, name, type, extra, expression }) => {
      if (!sqlTokens(String(expression)).some((token) => dividingTokens.has(token.toLowerCase()))) return [];
      dividingTokens.add(quoteMariadbIdentifier(String(name)).toLowerCase());
      if (!String(extra).includes("STORED GENERATED")) return [];
      return { database: String(db), table: String(owner), column: String(name), type: String(type) };
    });
  });
}
