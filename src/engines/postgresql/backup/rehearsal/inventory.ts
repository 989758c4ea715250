// Lists the user's tables in a running copy, and counts their rows on several connections at once.
import { availableParallelism } from "node:os";
import type pg from "pg";
import { queryFailedError } from "../../../backup/validation-query.ts";
import type { Inventory, TableCount } from "../../../backup/rehearsal-contract.ts";
import { LEDGER_DATABASE } from "../../layout.ts";
import { type IsolatedSession, openIsolatedSession } from "../isolated/login.ts";
import { USABLE_DATABASES } from "../restore/roll-forward.ts";

const CONNECTIONS_MAX = 8;
/** Overrides whatever the database or the role sets. A count must read the table, and all of its rows. */
const SESSION_SETTINGS = `SET search_path = pg_catalog; SET row_security = off; SET constraint_exclusion = off;
  SET enable_seqscan = on; SET enable_indexscan = off; SET enable_bitmapscan = off`;
/** Children by inheritance count as partitions. The rows that an extension brings must not make an empty database look full. */
export const USER_TABLES = `WITH RECURSIVE roots (child, root) AS (
    SELECT inhrelid, inhparent FROM pg_inherits i WHERE inhseqno = 1 AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = i.inhparent)
    UNION ALL SELECT inhrelid, root FROM roots JOIN pg_inherits ON inhparent = child AND inhseqno = 1)
  SELECT c.oid, format('%I.%I', nspname, relname) AS name, nspname || ' ' || relname AS label, root::regclass::text AS parent,
    relpersistence = 'p' AS is_logged
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace LEFT JOIN roots ON child = c.oid
  WHERE relkind = 'r' AND relpersistence <> 't' AND nspname NOT IN ('pg_catalog', 'information_schema')
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
  ORDER BY pg_relation_size(c.oid) DESC`;

export async function userDatabases({ client }: IsolatedSession): Promise<string[]> {
  const { rows } = await client.query<{ name: string }>(USABLE_DATABASES);
  return rows.map(({ name }) => name).filter((name) => name !== LEDGER_DATABASE);
}

/** Throws QUERY_REFUSED if the database cannot be opened. */
export async function openCatalogSession(
  { client, connection }: IsolatedSession,
  database: string,
  signal: AbortSignal,
) {
  try {
    const session = await openIsolatedSession(client, connection, database, signal);
    await session.client.query(SESSION_SETTINGS);
    return session;
  } catch (cause) {
    throw queryFailedError(cause, { database, text: "connect" });
  }
}

/** Takes the items in their order, on up to one connection per processor. After a failure it starts no further action. */
export async function forEachInDatabase<T>(
  open: () => ReturnType<typeof openCatalogSession>,
  items: readonly T[],
  action: (client: pg.Client, item: T) => Promise<void>,
): Promise<void> {
  const queue = items.toReversed();
  async function work(): Promise<void> {
    try {
      await using session = await open();
      for (let item = queue.pop(); item !== undefined; item = queue.pop()) await action(session.client, item);
    } finally {
      queue.length = 0;
    }
  }
  const length = Math.min(items.length, availableParallelism(), CONNECTIONS_MAX);
  for (const result of await Promise.allSettled(Array.from({ length }, work)))
    if (result.status === "rejected") throw result.reason;
}

async function tablesOf(
  login: IsolatedSession,
  database: string,
  readsRows: boolean,
  signal: AbortSignal,
): Promise<TableCount[]> {
  const open = () => openCatalogSession(login, database, signal);
  await using session = await open();
  const { rows: tables } = await session.client.query<{ name: string; parent: string | null }>(USER_TABLES);
  const counts = new Map<string, number>();
  await forEachInDatabase(open, readsRows ? tables : [], async (client, { name }) => {
    const text = `SELECT count(*) FROM ONLY ${name}`;
    const { rows } = await client.query<{ count: string }>(text).catch((cause: unknown) => {
      throw queryFailedError(cause, { database, text });
    });
    counts.set(name, Number(rows[0]?.count));
  });
  return tables
    .map(({ name, parent }) => ({
      database,
      table: name,
      partitionOf: parent,
      rows: counts.get(name) ?? null,
    }))
    .toSorted((a, b) => (a.table < b.table ? -1 : 1));
}

export async function takeInventory(
  login: IsolatedSession,
  readsRows: boolean,
  signal: AbortSignal,
): Promise<Inventory> {
  const databases = await userDatabases(login);
  const lists: TableCount[][] = [];
  for (const database of databases) lists.push(await tablesOf(login, database, readsRows, signal));
  const tables = lists.flat();
  const isUsed = (name: string) => name !== "template1" || tables.some(({ database }) => database === name);
  return { databases: databases.filter(isUsed), tables };
}
