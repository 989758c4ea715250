// Finds the unlogged tables that have rows, in all databases of a primary. No standby has those rows, and the primary loses them when
// it restarts as a standby.
import { done, type Outcome } from "../../../core/outcome.ts";
import { isExpendable } from "../../../core/plan/expendable.ts";
import type { PostgresqlPool } from "../connection/pool.ts";
import type { RunningPostgresql } from "../replication/running-member.ts";
import { sessionSettings } from "./databases.ts";

/** Bounds the messages and the record in the store. Further tables are reported once these have been dealt with. */
const TABLES_MAX = 50;

/**
 * Only an unlogged relation has an init fork, which is empty for a table. The files therefore show which databases are worth a
 * connection.
 */
const DATABASES_SQL = `WITH tablespaces AS (
  SELECT 'base' AS directory
  UNION ALL SELECT concat('pg_tblspc/', oid, '/', version) FROM pg_tablespace, pg_ls_dir('pg_tblspc/' || oid, true, false) AS version
    WHERE version ~ '^PG_'
) SELECT datname AS name, datallowconn AS open, current_setting('event_triggers', true) IS NOT NULL AS triggers
FROM pg_database d WHERE datconnlimit <> -2 AND EXISTS (
  SELECT FROM tablespaces, concat(directory, '/', d.oid, '/') AS path, pg_ls_dir(path, true, false) AS file
  WHERE CASE WHEN right(file, 5) = '_init'
    THEN (pg_stat_file(path || file, true)).size = 0 AND (pg_stat_file(path || left(file, -5), true)).size > 0 END)
ORDER BY datname`;

const TABLES_SQL = `SELECT concat('table ', current_database(), '.', nspname, '.', relname) AS name, format('%I.%I', nspname, relname) AS quoted
FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace WHERE relpersistence = 'u' AND relkind = 'r' ORDER BY 1`;

export type OpenDatabase = (
  database: string,
  settings: readonly string[],
) => Pick<PostgresqlPool, "query"> & AsyncDisposable;

/**
 * Returns the tables as entries for spec.workload.expendable, except those that it has. A table that cannot be read counts as
 * having rows, and a database that allows no connections is reported as "table DATABASE.*".
 */
export async function findUnloggedTables(
  running: Pick<RunningPostgresql, "sql">,
  open: OpenDatabase,
  expendable: readonly string[],
  signal: AbortSignal,
): Promise<Outcome<string[]>> {
  const databases = await running.sql(DATABASES_SQL, signal);
  if (databases.kind !== "done") return databases;
  const names: string[] = [];
  for (const database of databases.value) {
    const allTables = `table ${String(database["name"])}.*`;
    if (isExpendable(expendable, allTables)) continue;
    if (database["open"] !== true) {
      names.push(allTables);
      continue;
    }
    const settings = sessionSettings(database["triggers"] === true);
    await using connection = open(String(database["name"]), settings);
    const query = (text: string) => connection.query({ name: null, text, readOnly: true }, signal);
    const tables = await query(TABLES_SQL);
    if (tables.kind !== "done") return tables;
    for (const { name, quoted } of tables.value) {
      if (names.length >= TABLES_MAX || isExpendable(expendable, String(name))) continue;
      const rows = await query(`SELECT FROM ONLY ${String(quoted)} LIMIT 1`);
      if (rows.kind !== "done" && signal.aborted) return rows;
      if (rows.kind !== "done" || rows.value.length > 0) names.push(String(name));
    }
  }
  return done(names);
}
