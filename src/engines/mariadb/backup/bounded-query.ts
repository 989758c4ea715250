// Limits how long a connection waits for each response. A frozen server or a vanished host closes no connection.
import { OutlastError, orThrow } from "../../../core/outcome.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { type MysqlConnection, queryMysql } from "../target/connect.ts";
import type { MariadbRowQuery } from "./rows/tables.ts";

export const RESPONSE_TIMEOUT_MS = 30_000;
/** Enough of a statement to find it in SHOW PROCESSLIST. */
const QUOTED_LENGTH_MAX = 60;

export interface BoundedQuery {
  readonly query: MariadbRowQuery;
  /** Aborted with DEADLINE when a query times out. The connection is then closed, and every query throws that error. */
  readonly timedOut: AbortSignal;
}

/** `timeoutMs` is null if statements may take any time. */
export function boundedQuery(
  client: MysqlConnection,
  timeoutMs: number | null,
  signal: AbortSignal,
  where: string,
): BoundedQuery {
  const timeout = new AbortController();
  async function send(text: string, bounded: AbortSignal) {
    const outcome = await queryMysql(client, { text }, bounded, where);
    if (bounded.aborted && !signal.aborted)
      timeout.abort(
        new OutlastError({
          code: "DEADLINE",
          definite: false,
          what: `the server did not answer a query within ${(timeoutMs ?? 0) / 1_000} s: ${text.replaceAll(/\s+/g, " ").slice(0, QUOTED_LENGTH_MAX)}`,
          where,
          next: "check that the server is running and reachable; archiving resumes automatically",
        }),
      );
    timeout.signal.throwIfAborted();
    return orThrow(outcome).rows;
  }
  return {
    query: (text) =>
      timeoutMs === null
        ? send(text, signal)
        : withTimeout(timeoutMs, signal, (bounded) => send(text, bounded)),
    timedOut: timeout.signal,
  };
}
