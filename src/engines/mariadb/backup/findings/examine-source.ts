// Reads table definitions on the source for the archiver, within a time limit.
import { once } from "node:events";
import { OutlastError } from "../../../../core/outcome.ts";
import { withTimeout } from "../../../../platform/runtime/with-timeout.ts";
import { closeMysqlConnection } from "../../target/connect.ts";
import { boundedQuery } from "../bounded-query.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import type { MariadbBackupSource } from "../source.ts";

/** Null if no server can be asked. */
export type ExaminedSource = Pick<MariadbBackupSource, "connect" | "displayName"> | null;

/**
 * The server's sql_mode could hide the engine in SHOW CREATE TABLE. A lock wait must outlast the time limit, because
 * information_schema leaves out a table whose lock it did not get.
 */
const session = (timeoutMs: number) =>
  `SET NAMES utf8mb4, SESSION sql_mode = '', sql_quote_show_create = 1, sql_big_selects = 1, max_statement_time = 0,
    lock_wait_timeout = ${Math.ceil(timeoutMs / 1_000) + 1}`;

/** Returns null if the source failed, or if connecting and all queries together took longer than `timeoutMs`. */
export async function examineSource<Result>(
  source: ExaminedSource,
  timeoutMs: number,
  signal: AbortSignal,
  examine: (query: MariadbRowQuery) => Promise<Result>,
): Promise<Result | null> {
  if (source === null || signal.aborted) return null;
  return await withTimeout(timeoutMs, signal, async (bounded) => {
    // A timeout closes the connection, so this is not the one that holds the archiver's lock.
    const connectAndExamine = async () => {
      const client = await source.connect();
      using _closed = { [Symbol.dispose]: () => closeMysqlConnection(client) };
      const { query } = boundedQuery(client, null, bounded, source.displayName);
      await query(session(timeoutMs));
      return await examine(query);
    };
    const timedOut = once(bounded, "abort").then(() => null);
    return await Promise.race([connectAndExamine(), timedOut]).catch((cause: unknown) => {
      if (cause instanceof OutlastError) return null;
      throw cause;
    });
  });
}
