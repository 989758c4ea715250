// Implements EngineClient for one MariaDB member. Only a primary serves writes and "linearizable" reads; a standby
// rejects both immediately and definitely. Each call is one statement, which with semi-synchronous replication returns
// only after a standby has it on disk.
//
// "linearizable" holds with semi-synchronous replication, because a read writes a row (outlast.confirm) and so also
// waits for a standby. With asynchronous replication, a partitioned primary can still serve stale reads.
import { hostPort } from "../../core/text/host-port.ts";
import { done } from "../../core/outcome.ts";
import type { MakeEngineClient, EngineClient, MemberAddress } from "../contracts/engine.ts";
import { entryPageOf, sqlResponse, startClientPools } from "../shared/sql-client.ts";
import { type MariadbQuery, startMariadbPool } from "./connection/pool.ts";
import { LEDGER_USER } from "./layout.ts";
import { MARIADB_PORTS } from "./ports.ts";
import { readPageSql, POSITION_SQL, readValueSql, TERM_SQL } from "./schema.ts";

const RESPONSE_COLUMNS = `${TERM_SQL} AS term, ${POSITION_SQL} AS position`;

const READ = `SELECT ${readValueSql("?")} AS value, ${RESPONSE_COLUMNS}`;
const LIST = `SELECT ${readPageSql("?", "?", "?")} AS value, ${RESPONSE_COLUMNS}`;
const READ_CONFIRMED = "CALL ledger.read_confirmed(?)";
const LIST_CONFIRMED = "CALL ledger.list_confirmed(?, ?, ?)";
const WRITE = "CALL ledger.write_entry(?, ?)";
const COMPARE_AND_SET = "CALL ledger.compare_and_set(?)";
const ROLE = `SELECT @@global.read_only AS readOnly, (SELECT COALESCE(MAX(epoch), 0) FROM outlast.epochs) AS epoch`;
const REPLICA_STATUS = "SHOW SLAVE STATUS";

export function mariadbEngineClient(
  member: MemberAddress,
  { unfencedReadAddress = member.address, passwordFile }: Parameters<MakeEngineClient>[1] = {},
): EngineClient {
  const port = MARIADB_PORTS.readWrite;
  const where = `site ${member.name} (${hostPort(member.address, port)})`;
  const login =
    passwordFile === undefined
      ? {}
      : { passwordFile, presentsCertificate: unfencedReadAddress === member.address };
  const { connections, reads, poolFor, close } = startClientPools(
    member.address,
    unfencedReadAddress,
    (address, limits) =>
      startMariadbPool({ endpoint: { address, port }, user: LEDGER_USER, ...login, where, ...limits }),
  );
  const readQuery = (text: string, values: NonNullable<MariadbQuery["values"]>): MariadbQuery => ({
    text,
    values,
    readOnly: true,
  });
  return {
    async role(signal) {
      const role = await reads.query(readQuery(ROLE, []), signal);
      if (role.kind !== "done") return role;
      const replicaStatus = await reads.query({ text: REPLICA_STATUS, readOnly: true }, signal);
      if (replicaStatus.kind !== "done") return replicaStatus;
      const [[row], [slave]] = [role.value, replicaStatus.value];
      if (row === undefined) throw new RangeError("MariaDB returned no row");
      const isStreaming = slave?.["Slave_IO_Running"] === "Yes";
      return done({
        primary: Number(row["readOnly"]) === 0 && slave === undefined,
        sourceAddress: isStreaming ? (slave["Master_Host"] as string) : null,
        term: Number(row["epoch"]),
      });
    },
    read: async (key, mode, signal) =>
      sqlResponse(
        await poolFor(mode).query(readQuery(mode === "replica" ? READ : READ_CONFIRMED, [key]), signal),
        (row) => row["value"] as string | null,
      ),
    write: async (key, value, signal) =>
      sqlResponse(await connections.query({ text: WRITE, values: [key, value] }, signal), () => null),
    compareAndSet: async (changes, signal) => {
      // Sort by key, so that two calls cannot deadlock.
      const sorted = changes.toSorted((a, b) => (a.key < b.key ? -1 : 1));
      const values = [JSON.stringify(sorted.map(({ key, from, to }) => [key, from, to]))];
      return sqlResponse(
        await connections.query({ text: COMPARE_AND_SET, values }, signal),
        (row) => Number(row["value"]) === 1,
      );
    },
    list: async (prefix, { mode, limit, after }, signal) => {
      const [from, maxRows] = [after ?? "-1", limit + 1];
      const query =
        mode === "replica"
          ? readQuery(LIST, [prefix, prefix, from, maxRows])
          : readQuery(LIST_CONFIRMED, [prefix, from, maxRows]);
      return sqlResponse(await poolFor(mode).query(query, signal), (row) => entryPageOf(row, limit));
    },
    [Symbol.asyncDispose]: close,
  };
}
