// Lists the user's databases and tables in a running copy, and counts the rows.
import type { Inventory, TableCount } from "../../../backup/rehearsal-contract.ts";
import { quoteMariadbIdentifier } from "../base/column-values.ts";
import { MARIADB_SYSTEM_DATABASES } from "../restore/resume-dump.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";

const DATABASES = "SELECT SCHEMA_NAME AS name FROM information_schema.SCHEMATA ORDER BY 1";
const TABLES = `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, ENGINE AS engine FROM information_schema.TABLES
  WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') ORDER BY 1, 2`;

/** The rows of these are stored elsewhere, or are not expected to survive. */
const ENGINES_WITHOUT_DATA = /^(?:MRG_\w+|FEDERATED|CONNECT|OQGRAPH|SPHINX|SPIDER|BLACKHOLE|MEMORY)$/i;

export const isUserDatabase = (name: string): boolean =>
  name !== "outlast" && !MARIADB_SYSTEM_DATABASES.includes(name);

export const qualifiedName = (database: string, name: string): string =>
  `${quoteMariadbIdentifier(database)}.${quoteMariadbIdentifier(name)}`;

export const listUserDatabases = async (query: MariadbRowQuery): Promise<string[]> =>
  (await query(DATABASES)).map(({ name }) => String(name)).filter(isUserDatabase);

export const listUserTables = async (
  query: MariadbRowQuery,
): Promise<Pick<TableCount, "database" | "table">[]> =>
  (await query(TABLES))
    .map(({ db, name }) => ({ database: String(db), table: String(name) }))
    .filter(({ database }) => isUserDatabase(database));

/** Returns those of the candidates, as DATABASE.TABLE, that are user tables with storage of their own and without rows. */
export async function emptyTablesAmong(
  query: MariadbRowQuery,
  candidates: ReadonlySet<string>,
): Promise<string[]> {
  const empty: string[] = [];
  for (const { db, name, engine } of candidates.size === 0 ? [] : await query(TABLES)) {
    const [database, table] = [String(db), String(name)];
    const label = `${database}.${table}`;
    if (!candidates.has(label) || !isUserDatabase(database) || ENGINES_WITHOUT_DATA.test(String(engine)))
      continue;
    if ((await query(`SELECT 1 FROM ${qualifiedName(database, table)} LIMIT 1`)).length === 0)
      empty.push(label);
  }
  return empty;
}

/** COUNT(*) would read the smallest index, or only the counter in a MyISAM or Aria table's header. */
async function countRows(query: MariadbRowQuery, table: string): Promise<number> {
  const [result] = await query(`SELECT SUM(1) AS total FROM ${table} USE INDEX ()`);
  return Number(result?.["total"] ?? 0);
}

export async function readInventory(query: MariadbRowQuery, readsRows: boolean): Promise<Inventory> {
  const tables: TableCount[] = [];
  for (const { database, table } of await listUserTables(query)) {
    const rows = readsRows ? await countRows(query, qualifiedName(database, table)) : null;
    tables.push({ database, table, partitionOf: null, rows });
  }
  return { databases: await listUserDatabases(query), tables };
}
