// Implements EngineClient for one PostgreSQL member. Only a primary serves writes and "linearizable" reads; a standby
// rejects both immediately and definitely. A commit counts as acknowledged at ReadyForQuery, unless there was a warning
// that its synchronous wait was cancelled.
//
// "linearizable" holds with synchronous replication, because a read also waits for a standby (ledger.confirm). With
// asynchronous replication, a partitioned primary can still serve stale reads.
import { hostPort } from "../../core/text/host-port.ts";
import { done } from "../../core/outcome.ts";
import type { EngineClient, ReadMode, MemberAddress, MakeEngineClient } from "../contracts/engine.ts";
import { entryPageOf, sqlResponse, startClientPools } from "../shared/sql-client.ts";
import { type PostgresqlQuery, startPostgresqlPool } from "./connection/pool.ts";
import { LEDGER_DATABASE, LEDGER_ROLE } from "./layout.ts";
import { HAS_EPOCH_TABLE_SQL } from "./wal/epochs.ts";
import { POSTGRESQL_PORTS } from "./ports.ts";
import { NEWEST_EPOCH_SQL } from "./schema.ts";

const RESPONSE_COLUMNS = "ledger.term() AS term, ledger.position() AS position";
const confirmed = (mode: ReadMode) => (mode === "linearizable" ? ", ledger.confirm()" : "");

const READ = (mode: ReadMode) =>
  `SELECT (SELECT value FROM ledger.entries WHERE key = $1) AS value, ${RESPONSE_COLUMNS}${confirmed(mode)}`;
const WRITE = `INSERT INTO ledger.entries (key, value) VALUES ($1, $2)
ON CONFLICT (key) DO UPDATE SET value = excluded.value RETURNING ${RESPONSE_COLUMNS}`;
const COMPARE_AND_SET = `SELECT ledger.compare_and_set($1, $2, $3) AS value, ${RESPONSE_COLUMNS}`;
const ROLE = `SELECT pg_is_in_recovery() AS standby, ${NEWEST_EPOCH_SQL} AS epoch, ${HAS_EPOCH_TABLE_SQL} AS "table",
(SELECT sender_host FROM pg_stat_wal_receiver WHERE status = 'streaming') AS source`;
/** For data from the first release (wal/epochs.ts). */
const TABLE_EPOCH = "SELECT max(epoch) AS epoch FROM outlast.epochs";
/** Always returns one row, so that an empty page also has a term. */
const LIST = (mode: ReadMode) =>
  `SELECT (SELECT coalesce(json_agg(json_build_array(key, value, created::text) ORDER BY created), '[]')::text FROM (
  SELECT key, value, created FROM ledger.entries
  WHERE starts_with(key, $1) AND created > $2 ORDER BY created LIMIT $3) AS page) AS value,
${RESPONSE_COLUMNS}${confirmed(mode)}`;

export function postgresqlEngineClient(
  member: MemberAddress,
  {
    unfencedReadAddress = member.address,
    usesReadOnlyPort = false,
    passwordFile,
  }: Parameters<MakeEngineClient>[1] = {},
): EngineClient {
  const port = usesReadOnlyPort ? POSTGRESQL_PORTS.readOnly : POSTGRESQL_PORTS.readWrite;
  const where = `site ${member.name} (${hostPort(member.address, port)})`;
  const poolOptions = {
    port,
    user: LEDGER_ROLE,
    database: LEDGER_DATABASE,
    where,
    passwordFile,
    isLocal: unfencedReadAddress !== member.address,
  };
  const { connections, reads, poolFor, close } = startClientPools(
    member.address,
    unfencedReadAddress,
    (host, limits) => startPostgresqlPool({ ...poolOptions, host, ...limits }),
  );
  const readQuery = (name: string, mode: ReadMode, text: string, values: unknown[]): PostgresqlQuery => ({
    name: `${name}-${mode}`,
    text,
    values,
    readOnly: true,
  });
  return {
    async role(signal) {
      const reply = await reads.query({ name: "role", text: ROLE, values: [], readOnly: true }, signal);
      if (reply.kind !== "done") return reply;
      const [row] = reply.value;
      if (row === undefined) throw new RangeError("PostgreSQL returned no row");
      const sourceAddress = row["source"] as string | null;
      const role = { primary: row["standby"] === false, sourceAddress };
      if (row["epoch"] !== null || row["table"] !== true)
        return done({ ...role, term: Number(row["epoch"]) });
      const legacyReply = await reads.query(
        { name: "table-epoch", text: TABLE_EPOCH, values: [], readOnly: true },
        signal,
      );
      return legacyReply.kind === "done"
        ? done({ ...role, term: Number(legacyReply.value[0]?.["epoch"]) })
        : legacyReply;
    },
    read: async (key, mode, signal) =>
      sqlResponse(
        await poolFor(mode).query(readQuery("read", mode, READ(mode), [key]), signal),
        (row) => row["value"] as string | null,
      ),
    write: async (key, value, signal) =>
      sqlResponse(
        await connections.query({ name: "write", text: WRITE, values: [key, value] }, signal),
        () => null,
      ),
    compareAndSet: async (changes, signal) => {
      const values = (["key", "from", "to"] as const).map((part) => changes.map((change) => change[part]));
      return sqlResponse(
        await connections.query({ name: "compare-and-set", text: COMPARE_AND_SET, values }, signal),
        (row) => row["value"] === true,
      );
    },
    list: async (prefix, { mode, limit, after }, signal) =>
      sqlResponse(
        await poolFor(mode).query(
          readQuery("list", mode, LIST(mode), [prefix, after ?? "-1", limit + 1]),
          signal,
        ),
        (row) => entryPageOf(row, limit),
      ),
    [Symbol.asyncDispose]: close,
  };
}
