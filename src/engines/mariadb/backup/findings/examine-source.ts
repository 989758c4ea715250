// Reads table definitions on the source for the archiver, within a time limit.
import { once } from "node:events";
import { OutlastError } from "../../../../core/outcome.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../../platform/runtime/with-timeout.ts";
import { closeMysqlConnection } from "../../target/connect.ts";
import { listStoredTables, type StoredTable } from "../base/stored-tables.ts";
import { boundedQuery } from "../bounded-query.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import type { MariadbBackupSource } from "../source.ts";

/** Null if no server can be asked. */
export type ExaminedSource = Pick<MariadbBackupSource, "connect" | "displayName"> | null;

/** The list opens every table of the server. It continues in the background after a batch has stopped waiting for it. */
const [LIST_TIMEOUT_MS, LIST_WAIT_MS] = [600_000, 10_000];
/** A list is read again after this multiple of its duration, because DDL with sql_log_bin = 0 is not in the binlog. A batch waits less for that. */
const [LIST_AGE_FACTOR, RENEWAL_WAIT_MS] = [20, 1_000];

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

/** Null stands for a list that is unknown. Disposal ends a list that is being read. */
export interface StoredTableList extends Disposable {
  /** Returns the result of the last `refresh`. */
  last(): readonly StoredTable[] | null;
  /** Reads the list again if it is unknown or old, or if DDL may have changed it. */
  refresh(hasChanged?: boolean): Promise<readonly StoredTable[] | null>;
}

export function storedTableList(source: ExaminedSource, signal: AbortSignal): StoredTableList {
  let tables: readonly StoredTable[] | null = null;
  let expiresAtMs = Number.NEGATIVE_INFINITY;
  let reading: { readonly stop: AbortController; readonly result: Promise<StoredTable[] | null> } | null =
    null;

  function startReading() {
    const [stop, startedMs] = [new AbortController(), clock.nowMs()];
    const result = examineSource(
      source,
      LIST_TIMEOUT_MS,
      AbortSignal.any([signal, stop.signal]),
      listStoredTables,
    );
    // The next refresh awaits the result, and throws its error.
    const setExpiry = () => {
      expiresAtMs = clock.nowMs() + LIST_AGE_FACTOR * (clock.nowMs() - startedMs);
    };
    void result.then(setExpiry, setExpiry);
    return { stop, result };
  }

  return {
    last: () => tables,
    async refresh(hasChanged = false) {
      if (hasChanged) {
        reading?.stop.abort();
        [tables, reading] = [null, null];
      }
      const isNeeded = reading === null && tables === null;
      if (isNeeded || clock.nowMs() >= expiresAtMs) reading ??= startReading();
      if (reading === null) return tables;
      const { result } = reading;
      const listed = await withTimeout(isNeeded ? LIST_WAIT_MS : RENEWAL_WAIT_MS, signal, (bounded) =>
        Promise.race([result, once(bounded, "abort").then(() => "pending" as const)]),
      );
      if (listed !== "pending") [tables, reading] = [listed ?? tables, null];
      return tables;
    },
    [Symbol.dispose]: () => reading?.stop.abort(),
  };
}
