// Lists stored generated columns, which MariaDB computes again when it loads a dump or applies a row event, and finds out which
// of them depend on a session setting, such as time_zone, div_precision_increment or sql_mode.
import { sqlTokens, unquoteToken } from "../../sql-tokens.ts";
import type { NamedTable } from "../binlog/rebuilt-tables.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import { quoteMariadbIdentifier } from "./column-values.ts";
import { readsSettingDirectly } from "./setting-free-functions.ts";
import { type GeneratedColumn, mayDependOnZone, textLiteral } from "./table-rows.ts";

const COLUMNS = `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS owner, COLUMN_NAME AS name, DATA_TYPE AS type, EXTRA AS extra,
  IFNULL(GENERATION_EXPRESSION, '') AS expression FROM information_schema.COLUMNS
  WHERE TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema', 'sys')`;
const WITHOUT_EXPRESSION = /^(?:ROW START|ROW END|)$/;
/** Matches the keywords and the names of functions that take a date or a time. */
const TEMPORAL_WORD = /^\w*(?:DATE|TIME|DAY|WEEK|MONTH|QUARTER|YEAR|HOUR|MINUTE|SECOND|INTERVAL|CONVERT_TZ)/;
/** These compute with a TIME without converting it to a date. */
const DURATION_FUNCTION = /^(?:TIMEDIFF|TIME_TO_SEC|HOUR|MINUTE|SECOND)$/;
/** A string's conversion to a date depends on sql_mode, and that of a TIME on the current date. */
const CONVERTED_TYPE = /char$|binary$|text$|blob$|^(?:enum|set|time)$/;
const STRING_FUNCTION =
  /^(?:CONCAT|CONCAT_WS|LCASE|UCASE|LEFT|RIGHT|SUBSTR|TRIM|LPAD|MD5|IF|IFNULL|COALESCE)$/;

export interface StoredColumn {
  readonly database: string;
  readonly table: string;
  readonly column: string;
  readonly type: string;
}

export interface SettingDependence {
  readonly usesSetting: boolean;
  /** The DATE and DATETIME columns that it is computed from. If one holds an invalid date, the result depends on sql_mode. */
  readonly dateSources: readonly string[];
}

type Source = SettingDependence & { readonly type: string };

const isStored = ({ extra, expression }: Readonly<Record<string, unknown>>): boolean =>
  String(extra).includes("STORED GENERATED") && !WITHOUT_EXPRESSION.test(String(expression));

export const listStoredColumns = async (query: MariadbRowQuery): Promise<StoredColumn[]> =>
  (await query(`${COLUMNS} AND IS_GENERATED = 'ALWAYS' ORDER BY ORDINAL_POSITION`))
    .filter(isStored)
    .map(({ db, owner, name, type }) => ({
      database: String(db),
      table: String(owner),
      column: String(name),
      type: String(type),
    }));

/** `columns` has the table's other columns, by their quoted names in upper case. */
function dependenceOf(column: GeneratedColumn, columns: ReadonlyMap<string, Source>): SettingDependence {
  // With ANSI_QUOTES, the server prints names in double quotes.
  const tokens = sqlTokens(column.expression.toUpperCase()).map((token) =>
    token.startsWith('"') ? quoteMariadbIdentifier(unquoteToken(token)) : token,
  );
  const isDate = column.type.startsWith("date");
  const temporalWords = tokens.filter((token) => TEMPORAL_WORD.test(token));
  const sourceTypes = tokens.flatMap((token) => columns.get(token)?.type ?? []);
  const isDuration = (word: string) =>
    word === "SEC_TO_TIME"
      ? sourceTypes.every((type) => type.endsWith("int"))
      : DURATION_FUNCTION.test(word) && sourceTypes.every((type) => type === "time");
  const isTemporal = isDate || !temporalWords.every(isDuration);
  const calls: string[] = [];
  const sources = tokens.flatMap((token, index) => {
    if (token === "(") calls.push(tokens[index - 1] ?? "");
    if (token === ")") calls.pop();
    const source = columns.get(token);
    const next = tokens.slice(index + 1, index + 4).join(" ");
    // No setting decides whether a value is NULL, as in the usual unique key for soft deletion.
    if (source === undefined || /^IS (?:NOT )?NULL/.test(next)) return [];
    const staysString =
      /^(?:=|< >|LIKE|IN \() '/.test(next) ||
      (!isDate &&
        calls.length > 0 &&
        /^[,)]/.test(next) &&
        calls.every((name) => STRING_FUNCTION.test(name)));
    return { ...source, isConverted: isTemporal && !staysString && CONVERTED_TYPE.test(source.type) };
  });
  const dateSources = [...new Set(sources.flatMap((source) => source.dateSources))];
  return {
    usesSetting:
      mayDependOnZone(column, []) ||
      sources.some(({ usesSetting, isConverted }) => usesSetting || isConverted) ||
      (isTemporal && sources.length > 0 && dateSources.length === 0) || // a date that is made from numbers
      (sourceTypes.includes("time") && dateSources.length > 0) || // a TIME is compared on the current date
      (tokens.includes("CONVERT_TZ") && tokens.includes("'SYSTEM'")) ||
      readsSettingDirectly(column.expression),
    dateSources,
  };
}

/** Returns the table's stored generated columns by name. One may use another generated column, which always precedes it. */
export async function readSettingDependence(
  query: MariadbRowQuery,
  { database, table }: NamedTable,
): Promise<Map<string, SettingDependence>> {
  const rows = await query(
    `${COLUMNS} AND TABLE_SCHEMA = ${textLiteral(database)} AND TABLE_NAME = ${textLiteral(table)} ORDER BY ORDINAL_POSITION`,
  );
  const columns = new Map<string, Source>();
  const stored = new Map<string, SettingDependence>();
  const isOrdinary = (row: (typeof rows)[number]) => WITHOUT_EXPRESSION.test(String(row["expression"]));
  for (const row of rows.toSorted((a, b) => Number(isOrdinary(b)) - Number(isOrdinary(a)))) {
    const [name, type, expression] = [String(row["name"]), String(row["type"]), String(row["expression"])];
    const quoted = quoteMariadbIdentifier(name);
    const dependence = isOrdinary(row)
      ? { usesSetting: type === "timestamp", dateSources: type.startsWith("date") ? [name] : [] }
      : dependenceOf({ name, type, expression }, columns);
    columns.set(quoted.toUpperCase(), { ...dependence, type });
    if (isStored(row)) stored.set(name, dependence);
  }
  return stored;
}
