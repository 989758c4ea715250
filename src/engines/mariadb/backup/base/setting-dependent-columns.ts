// Finds the stored generated columns whose value may depend on a session setting, such as time_zone, div_precision_increment,
// default_week_format or lc_time_names. MariaDB computes them again when it loads a dump or applies a row event.
import { sqlTokens } from "../../sql-tokens.ts";
import { isRepeatableStoredColumn } from "../binlog/repeatable-expression.ts";
import type { NamedTable } from "../binlog/rebuilt-tables.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import { quoteMariadbIdentifier } from "./column-values.ts";
import { type GeneratedColumn, mayDependOnZone, textLiteral } from "./table-rows.ts";

const COLUMNS = `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS owner, COLUMN_NAME AS name, DATA_TYPE AS type, EXTRA AS extra,
  IFNULL(GENERATION_EXPRESSION, '') AS expression FROM information_schema.COLUMNS
  WHERE TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema', 'sys') AND (IS_GENERATED = 'ALWAYS' OR DATA_TYPE = 'timestamp')`;
const WITHOUT_EXPRESSION = /^(?:ROW START|ROW END|)$/;
/** They read default_week_format, lc_time_names or block_encryption_mode, which a row event lacks. Current versions refuse most in a new stored column. */
const SETTING_FUNCTIONS = new Set([
  "WEEK",
  "DAYNAME",
  "MONTHNAME",
  "DATE_FORMAT",
  "AES_ENCRYPT",
  "AES_DECRYPT",
]);

export interface StoredColumn {
  readonly database: string;
  readonly table: string;
  readonly column: string;
  readonly type: string;
}

export interface SettingDependence {
  /** It uses the time zone, a division or one of `SETTING_FUNCTIONS`. */
  readonly usesSetting: boolean;
  /** That, or it uses a function that is not known to be repeatable. */
  readonly mayDependOnSetting: boolean;
}

const tokenOf = (name: unknown) => quoteMariadbIdentifier(String(name)).toUpperCase();

/** `sources` has the table's TIMESTAMP columns and its earlier generated columns, by `tokenOf`. */
function dependenceOf(
  column: GeneratedColumn,
  sources: ReadonlyMap<string, SettingDependence>,
): SettingDependence {
  const tokens = sqlTokens(column.expression).map((token) => token.toUpperCase());
  // No setting decides whether a value is NULL, as in the usual unique key for soft deletion.
  const isNullTest = (index: number) =>
    /^IS (?:NOT )?NULL/.test(tokens.slice(index + 1, index + 4).join(" "));
  const inherits = (kind: keyof SettingDependence) =>
    tokens.some((token, index) => sources.get(token)?.[kind] === true && !isNullTest(index));
  const usesSetting =
    mayDependOnZone(column, []) ||
    inherits("usesSetting") ||
    (tokens.includes("CONVERT_TZ") && tokens.includes("'SYSTEM'")) ||
    tokens.some(
      (token, index) =>
        token === "/" || (SETTING_FUNCTIONS.has(token) && /^(?:\(|FROM)$/.test(tokens[index + 1] ?? "")),
    );
  return {
    usesSetting,
    mayDependOnSetting: usesSetting || inherits("mayDependOnSetting") || !isRepeatableStoredColumn(tokens),
  };
}

/** Lists the stored generated columns of one table or of all. One may use another generated column, which always precedes it. */
export async function listStoredColumns(
  query: MariadbRowQuery,
  only?: NamedTable,
): Promise<(StoredColumn & SettingDependence)[]> {
  const filter =
    only === undefined
      ? ""
      : `AND TABLE_SCHEMA = ${textLiteral(only.database)} AND TABLE_NAME = ${textLiteral(only.table)}`;
  const columns = await query(`${COLUMNS} ${filter} ORDER BY ORDINAL_POSITION`);
  return [...Map.groupBy(columns, ({ db, owner }) => JSON.stringify([db, owner])).values()].flatMap(
    (rows) => {
      const sources = new Map<string, SettingDependence>();
      for (const { name, type } of rows)
        if (type === "timestamp") sources.set(tokenOf(name), { usesSetting: true, mayDependOnSetting: true });
      return rows.flatMap((row) => {
        const [name, type, expression] = [
          String(row["name"]),
          String(row["type"]),
          String(row["expression"]),
        ];
        if (WITHOUT_EXPRESSION.test(expression)) return [];
        const dependence = dependenceOf({ name, type, expression }, sources);
        sources.set(tokenOf(name), dependence);
        if (!String(row["extra"]).includes("STORED GENERATED")) return [];
        return {
          database: String(row["db"]),
          table: String(row["owner"]),
          column: name,
          type,
          ...dependence,
        };
      });
    },
  );
}

export const listSettingDependentColumns = async (query: MariadbRowQuery): Promise<StoredColumn[]> =>
  (await listStoredColumns(query))
    .filter(({ mayDependOnSetting }) => mayDependOnSetting)
    .map(({ database, table, column, type }) => ({ database, table, column, type }));
