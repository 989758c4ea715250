// Checks that one MySQL, MariaDB or Galera server can commit.
//
// A thread that waits for a semi-synchronous replica or for its group does not notice that its client has gone. A new
// session therefore writes only if no earlier write of its record is still running, so at most one thread waits.
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { redactedUrl } from "../../connection-string/target-url.ts";
import type { CommitCheckDriver, CommitSession } from "../../contracts/commit-check.ts";
import { definiteFailure } from "../../shared/failures.ts";
import {
  closeMysqlConnection,
  type MysqlConnection,
  type MysqlResult,
  mysqlDialer,
  queryMysql,
} from "./connect.ts";
import { resolveMysqlConnection } from "./connection-config.ts";
import {
  isDetachedGaleraNode,
  mysqlCommitsAlone,
  mysqlReadOnlyReason,
  REPLICATION_STATUS_SQL,
  parseVariableRows,
  SERVER_VARIABLES_SQL,
} from "./facts.ts";

const TABLE = "outlast_health";
/** Every account may see its own threads. */
const RUNNING_WRITES_SQL = "SELECT id FROM information_schema.processlist WHERE LOCATE(?, info) = 1";
const OF_TABLE = `table_schema = DATABASE() AND table_name = '${TABLE}'`;
/** Returns no row if the table is missing or hidden, which the write then reports. */
const TABLE_SQL = `SELECT engine AS storageEngine, EXISTS (
    SELECT 1 FROM information_schema.statistics WHERE ${OF_TABLE} AND non_unique = 0
    GROUP BY index_name HAVING COUNT(*) = 1 AND MIN(column_name) = 'name') AS hasKey
  FROM information_schema.tables WHERE ${OF_TABLE}`;
/** Galera does not replicate these, and a write to them says nothing about InnoDB. */
const NON_TRANSACTIONAL_ENGINE = /^(?:MyISAM|Aria|MEMORY|BLACKHOLE)$/i;

type Query = (text: string, ...values: string[]) => Promise<Outcome<MysqlResult>>;

export const mysqlCommitCheck: CommitCheckDriver = {
  async connect({ target, record }, signal) {
    const where = redactedUrl(target.url);
    const dialer = mysqlDialer(await resolveMysqlConnection(target), where);
    return mapOutcome(await dialer.first(signal), (client) => sessionOver(client, record, where));
  },
  failureCodes: {
    ERROR_1290: "COMMIT_CHECK_READ_ONLY",
    ERROR_1792: "COMMIT_CHECK_READ_ONLY",
    ERROR_1836: "COMMIT_CHECK_READ_ONLY",
    ERROR_1047: "COMMIT_CHECK_NOT_ACKNOWLEDGED", // a Galera node without a quorum
    NO_RIGHT_TO_DATABASE: "COMMIT_CHECK_WRITE_DENIED",
    ERROR_1142: "COMMIT_CHECK_WRITE_DENIED",
    ERROR_1143: "COMMIT_CHECK_WRITE_DENIED",
    ERROR_1146: "COMMIT_CHECK_WRITE_DENIED", // no such table
    ERROR_1054: "COMMIT_CHECK_TABLE_UNUSABLE", // no such column
    ERROR_1265: "COMMIT_CHECK_TABLE_UNUSABLE", // a column has another type
    ERROR_1292: "COMMIT_CHECK_TABLE_UNUSABLE",
    ERROR_1366: "COMMIT_CHECK_TABLE_UNUSABLE",
    ERROR_1364: "COMMIT_CHECK_TABLE_UNUSABLE", // a further column has no default
    ERROR_1406: "COMMIT_CHECK_TABLE_UNUSABLE", // a column is too short
    ERROR_1820: "COMMIT_CHECK_LOGIN_REFUSED", // the password has expired
    ERROR_1862: "COMMIT_CHECK_LOGIN_REFUSED",
    ERROR_1226: "COMMIT_CHECK_LOGIN_REFUSED", // the account's hourly limit
    HOST_BLOCKED: "COMMIT_CHECK_LOGIN_REFUSED",
    ACCOUNT_LOCKED: "COMMIT_CHECK_LOGIN_REFUSED",
    LOGIN_NOT_SPOKEN: "COMMIT_CHECK_LOGIN_REFUSED",
    TLS_REQUIRED: "COMMIT_CHECK_SETTINGS",
    NO_TLS: "COMMIT_CHECK_SETTINGS",
  },
  setUp: (user) =>
    `CREATE TABLE IF NOT EXISTS ${TABLE} (name varchar(255) PRIMARY KEY, checked_at varchar(64) NOT NULL) ENGINE=InnoDB; GRANT SELECT, INSERT, UPDATE ON ${TABLE} TO '${user.replaceAll("'", "''")}';`,
};

async function checkTable(query: Query, where: string): Promise<Outcome> {
  const described = await query(TABLE_SQL);
  if (described.kind !== "done") return described;
  const [table] = described.value.rows;
  if (table === undefined) return done(undefined);
  const unusable = (what: string) =>
    definiteFailure("COMMIT_CHECK_TABLE_UNUSABLE", `${TABLE} ${what}`, where, "create the table again");
  const engine = String(table["storageEngine"]);
  if (NON_TRANSACTIONAL_ENGINE.test(engine)) return unusable(`uses ${engine}, which has no transactions`);
  return Number(table["hasKey"]) === 1
    ? done(undefined)
    : unusable("has no primary key on name, so every check would add a row");
}

async function checkNoWriteWaits(query: Query, statementStart: string, where: string): Promise<Outcome> {
  const running = await query(RUNNING_WRITES_SQL, statementStart);
  if (running.kind !== "done") return running;
  if (running.value.rows.length === 0) return done(undefined);
  return definiteFailure(
    "COMMIT_CHECK_NOT_ACKNOWLEDGED",
    "an earlier write of this check is still waiting, probably for a replica or a quorum",
    where,
    "check SHOW PROCESSLIST",
  );
}

function sessionOver(client: MysqlConnection, record: string, where: string): CommitSession {
  const statementStart = `INSERT INTO ${TABLE} (name, checked_at) VALUES (${client.connection.escape(record)},`;
  let hasWritten = false;
  return {
    async commit(value, signal) {
      const query: Query = (text, ...values) => queryMysql(client, { text, values }, signal, where);
      const show = async (text: string) =>
        mapOutcome(await query(text), ({ rows }) => parseVariableRows(rows));
      // read_only does not stop an administrator, whose write would make a replica diverge.
      const variables = await show(SERVER_VARIABLES_SQL);
      if (variables.kind !== "done") return variables;
      const readOnly = mysqlReadOnlyReason(variables.value, new Map());
      if (readOnly !== null) return definiteFailure("READ_ONLY", readOnly, where, "wait for a primary");
      const status = await show(REPLICATION_STATUS_SQL);
      if (status.kind !== "done") return status;
      if (isDetachedGaleraNode(variables.value, status.value))
        return definiteFailure(
          "COMMIT_CHECK_NOT_ACKNOWLEDGED",
          "wsrep_on is OFF, so the Galera node would not replicate a write",
          where,
          "set wsrep_on to ON",
        );
      if (!hasWritten) {
        const idle = await checkNoWriteWaits(query, statementStart, where);
        const ready = idle.kind === "done" ? await checkTable(query, where) : idle;
        if (ready.kind !== "done") return ready;
      }
      hasWritten = true;
      const written = await query(
        `${statementStart} ?) ON DUPLICATE KEY UPDATE checked_at = ?`,
        value,
        value,
      );
      return mapOutcome(written, () => ({ isLocalOnly: mysqlCommitsAlone(variables.value, status.value) }));
    },
    isClosed: () => client.socket.destroyed,
    end: () => closeMysqlConnection(client),
  };
}
