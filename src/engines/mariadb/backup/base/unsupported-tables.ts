// Finds the tables that a restored server cannot reproduce, so that the backup is refused before it is taken.
import { OutlastError } from "../../../../core/outcome.ts";
import { quoteMariadbIdentifier } from "./column-values.ts";
import { nonTransactionalTablesProblem } from "../requirements.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import type { DumpedTable, GeneratedColumn } from "./table-rows.ts";

const BUILT_IN = "'InnoDB', 'Aria', 'MyISAM', 'MRG_MyISAM', 'MEMORY', 'CSV'";
const USER_TABLES = `TABLE_SCHEMA NOT IN ('sys', 'information_schema', 'performance_schema')`;
const selectNameWithReason = (reason: string) =>
  `SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME, ' (', ${reason}, ')') AS name`;

const PLUGINS = `SELECT 1 FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE'
  AND (PLUGIN_TYPE = 'ENCRYPTION' OR PLUGIN_TYPE = 'STORAGE ENGINE' AND PLUGIN_LIBRARY IS NOT NULL)`;
const NEEDS_PLUGIN = `${selectNameWithReason(`IF(ENGINE IN (${BUILT_IN}), 'encrypted', ENGINE)`)} FROM information_schema.TABLES
  WHERE TABLE_TYPE <> 'VIEW' AND ${USER_TABLES}
  AND (ENGINE NOT IN (${BUILT_IN}) OR CREATE_OPTIONS RLIKE '(?i)encrypted.?=.?yes|encryption_key_id') ORDER BY 1`;
const WITHOUT_TRANSACTIONS = `${selectNameWithReason("ENGINE")} FROM information_schema.TABLES
  WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') AND ${USER_TABLES} AND TABLE_SCHEMA <> 'mysql' AND ENGINE <> 'InnoDB' ORDER BY 1`;
const VERSIONED_BY_TRANSACTION = `${selectNameWithReason("'system-versioned by transaction id'")} FROM information_schema.COLUMNS
  WHERE GENERATION_EXPRESSION = 'ROW START' AND DATA_TYPE = 'bigint' ORDER BY 1`;
const NAMED_MAX = 10;
/** A column of these types stores less than its expression may return. */
const CASTS: Readonly<Record<string, string>> = {
  date: "DATE",
  time: "TIME",
  datetime: "DATETIME",
  timestamp: "DATETIME",
  ...Object.fromEntries(
    ["tinyint", "smallint", "mediumint", "int", "bigint", "decimal"].map((type) => [type, "DECIMAL(65)"]),
  ),
  float: "FLOAT",
};

const queryNames = async (query: MariadbRowQuery, text: string) =>
  (await query(text)).map(({ name }) => String(name));

/** Tables that need a key or a storage engine plugin. Neither a base backup nor a binlog that has them can be restored. */
export const tablesNeedingPlugins = async (query: MariadbRowQuery, scanTables = query): Promise<string[]> =>
  (await query(PLUGINS)).length === 0 ? [] : await queryNames(scanTables, NEEDS_PLUGIN);

export function refuseUnrestorableTables(tables: readonly string[], where: string): void {
  if (tables.length === 0) return;
  const more = tables.length > NAMED_MAX ? ` and ${tables.length - NAMED_MAX} more` : "";
  throw new OutlastError({
    code: "BACKUP_TABLES_UNSUPPORTED",
    definite: true,
    what: `a restore could not reproduce ${tables.slice(0, NAMED_MAX).join(", ")}${more}`,
    where,
    next: "convert them to plain InnoDB tables (ALTER TABLE … ENGINE=InnoDB ENCRYPTED=DEFAULT), or back this server up with another tool",
  });
}

/** The history of these tables refers to the server's own transaction IDs, so it cannot be inserted elsewhere. */
const tablesVersionedByTransaction = (query: MariadbRowQuery): Promise<string[]> =>
  queryNames(query, VERSIONED_BY_TRANSACTION);

export async function refuseUndumpableTables({
  query,
  displayName,
}: {
  readonly query: MariadbRowQuery;
  readonly displayName: string;
}): Promise<void> {
  const problem = nonTransactionalTablesProblem(await queryNames(query, WITHOUT_TRANSACTIONS));
  if (problem !== null) throw new OutlastError({ ...problem, where: displayName });
  refuseUnrestorableTables(await tablesVersionedByTransaction(query), displayName);
}

/** Builds a query that returns a row if a stored value differs from what its expression returns in UTC. */
export function zoneMismatchQuery(
  { database, name }: Pick<DumpedTable, "database" | "name">,
  { name: column, type, expression }: GeneratedColumn,
  /** Further settings for the statement. */
  settings: readonly string[] = [],
): string {
  const target = CASTS[type];
  const cast = (value: string) => (target === undefined ? `(${value})` : `CAST(${value} AS ${target})`);
  return `SET STATEMENT ${["time_zone = '+00:00'", ...settings].join(", ")} FOR SELECT 1
  FROM ${quoteMariadbIdentifier(database)}.${quoteMariadbIdentifier(name)}
  WHERE NOT (${cast(quoteMariadbIdentifier(column))} <=> ${cast(expression)}) LIMIT 1`;
}

/** A restore computes generated columns again, in UTC. */
export async function refuseZoneDependentColumns(
  table: DumpedTable,
  query: MariadbRowQuery,
  where: string,
): Promise<void> {
  const { database, name } = table;
  for (const generated of table.zoneDependentColumns) {
    const column = generated.name;
    if ((await query(zoneMismatchQuery(table, generated))).length > 0)
      throw new OutlastError({
        code: "BACKUP_TABLES_UNSUPPORTED",
        definite: true,
        what: `a dump could not reproduce the generated column ${database}.${name}.${column}: its stored values depend on the time zone in which they were written`,
        where,
        next: "allow physical backups (docs/how-to/backup.md#mariadb), or make it an ordinary or a VIRTUAL column",
      });
  }
}
