// The parts of EngineClient that PostgreSQL and MariaDB share: their connection pools, and the form of their results.
import { mapOutcome, type Outcome } from "../../core/outcome.ts";
import type { EngineResponse, ReadMode } from "../contracts/engine.ts";
import type { PoolLimits } from "./connection-pool.ts";

type Row = Readonly<Record<string, unknown>>;

const CONNECTIONS_MAX = 48;
/** The share of CONNECTIONS_MAX that is reserved for replica reads. */
const READS_MAX = 8;
const LOCAL_GROWS_SLOWLY_FROM = 8;
/** A commit that waits for a standby may still complete, but a silently partitioned server never responds. */
const LINGER_MS = 10_000;

/** `unfencedReadAddress` is the local member's address for replica reads and role queries, which bypass the fence. */
export function startClientPools<Pool extends AsyncDisposable>(
  address: string,
  unfencedReadAddress: string,
  start: (address: string, limits: PoolLimits) => Pool,
) {
  const hasSeparateReads = unfencedReadAddress !== address;
  const growsSlowlyFrom = hasSeparateReads ? LOCAL_GROWS_SLOWLY_FROM : undefined;
  const poolAt = (at: string, connectionsMax: number) =>
    start(at, { connectionsMax, lingerMs: LINGER_MS, newestFirstIfOverloaded: true, growsSlowlyFrom });
  const connections = poolAt(address, hasSeparateReads ? CONNECTIONS_MAX - READS_MAX : CONNECTIONS_MAX);
  const reads = hasSeparateReads ? poolAt(unfencedReadAddress, READS_MAX) : connections;
  return {
    connections,
    reads,
    poolFor: (mode: ReadMode) => (mode === "replica" ? reads : connections),
    close: async () => {
      await Promise.all([connections[Symbol.asyncDispose](), reads[Symbol.asyncDispose]()]);
    },
  };
}

/** The result must have one row, with the columns `term` and `position`. */
export const sqlResponse = <T>(
  outcome: Outcome<readonly Row[]>,
  value: (row: Row) => T,
): Outcome<EngineResponse<T>> =>
  mapOutcome(outcome, ([row]) => {
    if (row === undefined) throw new RangeError("the server returned no row");
    return { value: value(row), term: Number(row["term"]), position: Number(row["position"]) };
  });

/** The row's value is a JSON array of [key, value, cursor], or null if it is empty. An entry beyond `limit` shows that more follow. */
export function entryPageOf(row: Row, limit: number) {
  const rows = JSON.parse((row["value"] as string | null) ?? "[]") as [string, string, string | number][];
  const page = rows.slice(0, limit);
  const last = rows.length > limit ? page.at(-1) : undefined;
  return {
    entries: page.map(([key, value]) => ({ key, value })),
    next: last === undefined ? null : String(last[2]),
  };
}
