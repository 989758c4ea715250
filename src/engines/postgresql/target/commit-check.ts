// Checks that one PostgreSQL server can commit, with its synchronous standbys if it has any.
//
// A backend that waits for a standby does not notice that its client has gone, and keeps its row lock. With
// lock_timeout, later checks fail at that lock and exit, so at most one backend for each record waits.
import type pg from "pg";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { redactedUrl } from "../../connection-string/target-url.ts";
import type {
  CommitAcknowledgement,
  CommitCheckDriver,
  CommitSession,
  CommitSessionOptions,
} from "../../contracts/commit-check.ts";
import { definiteFailure, failureOutcome } from "../../shared/failures.ts";
import { closePostgresqlClient, destroyPostgresqlClient, postgresqlDialer } from "./connect.ts";
import { resolveLibpqConfig } from "./connection-config.ts";
import { classifyPostgresqlTargetError, isCancelledSyncWait, postgresqlConnectFailure } from "./errors.ts";

const TABLE = "outlast_health";
const LOCK_NOT_AVAILABLE = "SQLSTATE_55P03";

interface SettingsRow {
  readonly isReadOnly: boolean;
  readonly waitsForReplay: boolean;
  /** null if a compatible product lacks the setting. */
  readonly standbyNames: string | null;
  readonly isUnlogged: boolean;
}

const SETTINGS_SQL = `SELECT current_setting('transaction_read_only') = 'on' AS "isReadOnly",
  current_setting('synchronous_commit') = 'remote_apply' AS "waitsForReplay",
  current_setting('synchronous_standby_names', true) AS "standbyNames",
  EXISTS (SELECT 1 FROM pg_class WHERE oid = to_regclass('${TABLE}') AND relpersistence = 'u') AS "isUnlogged"`;

export const postgresqlCommitCheck: CommitCheckDriver = {
  async connect(options, signal) {
    const where = redactedUrl(options.target.url);
    const config = await resolveLibpqConfig({
      ...options.target,
      env: { PGAPPNAME: "outlast health check" },
    });
    // The dialer gives up by closing its socket, which the driver reports as the server's doing.
    const explain = (cause: unknown) =>
      postgresqlConnectFailure(signal.aborted ? signal.reason : cause, where);
    const dial = postgresqlDialer({ ...config, sessionAttributes: "any" }, where, explain);
    return mapOutcome(await dial(signal), ({ client }) => sessionOver(client, options, where));
  },
  failureCodes: {
    SQLSTATE_25006: "COMMIT_CHECK_READ_ONLY",
    SQLSTATE_42501: "COMMIT_CHECK_WRITE_DENIED", // insufficient privilege
    SQLSTATE_42P01: "COMMIT_CHECK_WRITE_DENIED", // no such table
    SQLSTATE_42703: "COMMIT_CHECK_TABLE_UNUSABLE", // no such column
    SQLSTATE_42P10: "COMMIT_CHECK_TABLE_UNUSABLE", // no primary key
    SQLSTATE_22001: "COMMIT_CHECK_TABLE_UNUSABLE", // a column is too short
    SQLSTATE_22P02: "COMMIT_CHECK_TABLE_UNUSABLE", // a column has another type
    SQLSTATE_23502: "COMMIT_CHECK_TABLE_UNUSABLE", // a further column has no default
    SQLSTATE_55000: "COMMIT_CHECK_TABLE_UNUSABLE", // published without a replica identity
  },
  setUp: (user) =>
    `CREATE TABLE IF NOT EXISTS ${TABLE} (name text PRIMARY KEY, checked_at text NOT NULL); GRANT SELECT, INSERT, UPDATE ON ${TABLE} TO "${user.replaceAll('"', '""')}";`,
};

function sessionOver(
  client: pg.Client,
  { record, serverWaitMs }: CommitSessionOptions,
  where: string,
): CommitSession {
  let wasWaitCancelled = false;
  client.on("notice", (notice) => {
    wasWaitCancelled ||= isCancelledSyncWait(notice);
  });
  const notAcknowledged = (what: string) =>
    failureOutcome({
      code: "COMMIT_CHECK_NOT_ACKNOWLEDGED",
      definite: false,
      what,
      where,
      next: "check pg_stat_replication",
    });

  async function write(value: string): Promise<Outcome<CommitAcknowledgement>> {
    const [settings] = (await client.query<SettingsRow>(SETTINGS_SQL)).rows;
    // A standby would log an error for every rejected write.
    if (settings?.isReadOnly)
      return definiteFailure(
        "READ_ONLY",
        "the server is a standby, or default_transaction_read_only is on",
        where,
        "wait for a primary",
      );
    if (settings?.isUnlogged)
      return definiteFailure(
        "COMMIT_CHECK_TABLE_UNUSABLE",
        `${TABLE} is unlogged, so its commits wait for no standby`,
        where,
        "create the table again",
      );
    // With remote_apply, clients hang while a standby's replay is stalled, and a commit with "on" would not.
    const level = settings?.waitsForReplay ? "remote_apply" : "on";
    // The statements of one message form one transaction, so SET LOCAL leaves nothing behind in a pooler's session.
    await client.query(
      `SET LOCAL lock_timeout = ${serverWaitMs}; SET LOCAL synchronous_commit = ${level};
INSERT INTO ${TABLE} (name, checked_at) VALUES (${client.escapeLiteral(record)}, ${client.escapeLiteral(value)})
ON CONFLICT (name) DO UPDATE SET checked_at = excluded.checked_at`,
    );
    return wasWaitCancelled
      ? notAcknowledged("the commit's wait for a synchronous standby was cancelled")
      : done({ isLocalOnly: settings?.standbyNames === "" });
  }

  return {
    async commit(value, signal) {
      const abort = () => destroyPostgresqlClient(client);
      signal.addEventListener("abort", abort, { once: true });
      try {
        signal.throwIfAborted();
        return await write(value);
      } catch (cause) {
        if (signal.aborted) return notAcknowledged("timed out waiting for the commit");
        const failure = classifyPostgresqlTargetError(cause, true, where, "");
        return failure.code === LOCK_NOT_AVAILABLE
          ? notAcknowledged("the row is locked, probably by a commit that waits for a synchronous standby")
          : failureOutcome(failure);
      } finally {
        signal.removeEventListener("abort", abort);
      }
    },
    isClosed: () => client.connection.stream.destroyed,
    end: () => closePostgresqlClient(client),
  };
}
