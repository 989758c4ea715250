// Finds out, while a dump is taken, whether loading it will give a stored generated column other values than the source has.
// A status can then report that before any restore has compared the checksums (column-checksums.ts).
import { sqlTokens } from "../../sql-tokens.ts";
import { quoteNamedTable } from "../binlog/rebuilt-tables.ts";
import { refusalNumberOf } from "../isolated-server.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import { quoteMariadbIdentifier } from "./column-values.ts";
import { readsSettingDirectly } from "./setting-free-functions.ts";
import { readSettingDependence, type StoredColumn } from "./stored-columns.ts";
import { textLiteral } from "./table-rows.ts";

/** Rows are loaded as they were stored, even if today's rules would reject them. */
export const LOAD_SQL_MODE = "NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES";

/** Returns an expression that converts `value` as storing it in a column of `columnType` does. Pure. */
function asStored(value: string, columnType: string): string {
  const [, type = "", size = ""] = /^(\w+)(\([\d,]+\))?/.exec(columnType) ?? [];
  if (/^(?:decimal|date|datetime|time)$/.test(type)) return `CAST(${value} AS ${type}${size})`;
  if (type === "timestamp") return `CAST(${value} AS datetime${size})`;
  if (/^(?:tiny|small|medium|big)?int$/.test(type)) return `ROUND(${value})`;
  if (/^(?:float|double)$/.test(type))
    return `CAST(${size === "" ? value : `ROUND(${value}, ${/\d+(?=\))/.exec(size)?.[0]})`} AS ${type})`;
  return `(${value})`;
}

/** Returns the condition that a column holds what its expression would store. Pure. */
function holdsResult(column: string, expression: string, columnType: string): string {
  const equalAs = (convert: (value: string) => string) => `${convert(column)} <=> ${convert(expression)}`;
  if (!/^\w*(?:char|text|binary|blob)\b/.test(columnType))
    return equalAs((value) => asStored(value, columnType));
  // A string column gets all the digits that a division has computed, of which a conversion to text shows fewer.
  return `${equalAs((value) => `RTRIM(CAST(${value} AS CHAR))`)}
    OR (${column} IS NOT NULL AND ${column} RLIKE '^-?[0-9]+[.][0-9]+$' AND ${equalAs((value) => asStored(value, "decimal(65,30)"))})`;
}

/** `snapshotQuery` reads the snapshot from which the rows are dumped, in UTC. `definitionQuery` is another connection. */
export async function isChangedByLoad(
  stored: StoredColumn & { readonly isVersioned: boolean },
  snapshotQuery: MariadbRowQuery,
  definitionQuery: MariadbRowQuery,
): Promise<boolean> {
  const { database, table, column, isVersioned } = stored;
  const dependence = (await readSettingDependence(definitionQuery, stored)).get(column);
  if (dependence === undefined || (!dependence.usesSetting && dependence.dateSources.length === 0))
    return false;
  const generated = await definitionQuery(
    `SELECT COLUMN_NAME AS name, COLUMN_TYPE AS type, GENERATION_EXPRESSION AS expression, EXTRA AS extra FROM information_schema.COLUMNS
    WHERE TABLE_SCHEMA = ${textLiteral(database)} AND TABLE_NAME = ${textLiteral(table)} AND IS_GENERATED = 'ALWAYS'`,
  );
  const { type, expression } = generated.find(({ name }) => name === column) ?? {};
  const virtual = generated.filter(({ extra }) => String(extra).includes("VIRTUAL"));
  // A virtual column keeps these settings of the session that opened its table, so a query cannot choose them.
  const usesFixedSetting = (text: string): boolean =>
    virtual
      .filter(({ name }) => sqlTokens(text).includes(quoteMariadbIdentifier(String(name))))
      .map((each) => String(each["expression"]))
      .some((used) => readsSettingDirectly(used) || usesFixedSetting(used));
  if (usesFixedSetting(String(expression))) return true;
  const isUnchanged = holdsResult(quoteMariadbIdentifier(column), String(expression), String(type));
  try {
    const differing =
      await snapshotQuery(`SET STATEMENT sql_mode = '${LOAD_SQL_MODE}' FOR SELECT SQL_NO_CACHE 1
      FROM ${quoteNamedTable(stored)}${isVersioned ? " FOR SYSTEM_TIME ALL" : ""} WHERE NOT (${isUnchanged}) LIMIT 1`);
    return differing.length > 0;
  } catch (cause) {
    if (refusalNumberOf(cause) > 0) return true; // The forecast must not fail a backup.
    throw cause;
  }
}
