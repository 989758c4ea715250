// Measures any MySQL-protocol server from outside: MySQL, MariaDB, Galera, TiDB or Aurora, with or without a proxy.
// Each operation is one statement in its own transaction, sent once.
import { withOwnConnection } from "../../shared/own-connection.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { done, type Failure, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import type { MeasurementTarget, TargetOptions, TestConnection } from "../../contracts/engine.ts";
import { redactedUrl } from "../../connection-string/target-url.ts";
import { definiteFailure, failureOutcome } from "../../shared/failures.ts";
import {
  queryMysql,
  type MysqlQuery,
  destroyMysqlConnection,
  inMysqlTransaction,
  closeMysqlConnection,
  type MysqlConnection,
  mysqlDialer,
} from "./connect.ts";
import {
  GALERA_STATUS_SQL,
  type MysqlVariables,
  parseVariableRows,
  mysqlDurability,
  mysqlProductOf,
  mysqlReadOnlyReason,
  SERVER_VARIABLES_SQL,
} from "./facts.ts";
import {
  quoteAccount,
  grantFor,
  type MysqlRunLayout,
  mysqlRunLayout,
  runOfObjectName,
  mysqlStatementFor,
} from "./layout.ts";
import { type MysqlEndpoint, resolveMysqlConnection } from "./connection-config.ts";

const PAGE_ROWS = 10_000;
const DUPLICATE = "ERROR_1062";
/** Vitess has no more specific errors for an unsupported statement. */
const NOT_SUPPORTED = new Set(["ERROR_1105", "ERROR_1235"]);
const ACCESS_DENIED = new Set(["ERROR_1044", "ERROR_1142", "ERROR_1227"]);

/**
 * Makes a listing include every write that another member has acknowledged. Each product accepts only its own
 * statement. Galera ignores wsrep_sync_wait while wsrep_dirty_reads is on (wsrep_must_sync_wait in wsrep_mysqld.cc).
 */
const CAUGHT_UP = [
  "SET SESSION wsrep_sync_wait = 1",
  "SET SESSION wsrep_dirty_reads = 0",
  "SET SESSION group_replication_consistency = 'BEFORE'",
] as const;

export async function openMysqlTarget(options: TargetOptions): Promise<MeasurementTarget> {
  const displayUrl = redactedUrl(options.url);
  const config = await resolveMysqlConnection(options);
  const dialer = mysqlDialer(config, displayUrl);
  const layout = mysqlRunLayout(options.run, config.tablesDatabase);

  const refused = (code: ErrorCode, what: string, next: string) =>
    definiteFailure(code, what, displayUrl, next);
  const execute = (client: MysqlConnection, query: MysqlQuery, signal: AbortSignal) =>
    queryMysql(client, query, signal, displayUrl);

  const variablesOf = async (
    client: MysqlConnection,
    signal: AbortSignal,
  ): Promise<Outcome<MysqlVariables>> =>
    mapOutcome(await execute(client, { text: SERVER_VARIABLES_SQL }, signal), ({ rows }) =>
      parseVariableRows(rows),
    );

  async function readOnlyOf(
    client: MysqlConnection,
    variables: MysqlVariables,
    signal: AbortSignal,
  ): Promise<Outcome<string | null>> {
    const galeraStatus =
      variables.get("wsrep_on") === "ON" ? await execute(client, { text: GALERA_STATUS_SQL }, signal) : null;
    if (galeraStatus === null) return done(mysqlReadOnlyReason(variables, new Map()));
    return mapOutcome(galeraStatus, ({ rows }) => mysqlReadOnlyReason(variables, parseVariableRows(rows)));
  }

  /** Confirms a read-only result inside a transaction, because a proxy may have routed the first query to a replica. */
  async function whyReadOnly(
    client: MysqlConnection,
    variables: MysqlVariables,
    signal: AbortSignal,
  ): Promise<Outcome<string | null>> {
    const first = await readOnlyOf(client, variables, signal);
    if (first.kind !== "done" || first.value === null) return first;
    const confirmed = await inMysqlTransaction(client, signal, displayUrl, async () => {
      const primary = await variablesOf(client, signal);
      return primary.kind === "done" ? await readOnlyOf(client, primary.value, signal) : primary;
    });
    return confirmed.kind === "done" ? confirmed : first;
  }

  /** If several hosts are given, only a writable one is accepted. */
  async function dial(endpoint: MysqlEndpoint, signal: AbortSignal): Promise<Outcome<MysqlConnection>> {
    const dialled = await dialer.dial(endpoint, signal);
    if (dialled.kind !== "done" || config.endpoints.length === 1) return dialled;
    const variables = await variablesOf(dialled.value, signal);
    const readOnlyReason =
      variables.kind === "done" ? await whyReadOnly(dialled.value, variables.value, signal) : variables;
    if (readOnlyReason.kind === "done" && readOnlyReason.value === null) return dialled;
    destroyMysqlConnection(dialled.value);
    if (readOnlyReason.kind !== "done") return failureOutcome({ ...readOnlyReason.failure, definite: true });
    const name = endpoint.kind === "socket" ? endpoint.file : endpoint.host;
    return refused(
      "READ_ONLY",
      `${name} is read-only: ${readOnlyReason.value}`,
      "wait for a primary, or specify the primary's host",
    );
  }

  const open = (signal: AbortSignal) => dialer.first(signal, dial);

  const withConnection = withOwnConnection(open, closeMysqlConnection);

  async function missingPrivilegeFailure(
    client: MysqlConnection,
    failure: Failure,
    signal: AbortSignal,
  ): Promise<Outcome<never>> {
    const result = await execute(client, { text: "SELECT CURRENT_USER() AS account" }, signal);
    const account = result.kind === "done" ? String(result.value.rows[0]?.["account"]) : `${config.user}@%`;
    const variables = await variablesOf(client, signal);
    const literal = variables.kind === "done" && variables.value.get("partial_revokes") === "ON";
    const alternative =
      config.tablesDatabase === null
        ? " Or add ?place=tables to use two tables in the URL's database instead"
        : "";
    return failureOutcome({
      ...failure,
      code: "TARGET_RIGHT_MISSING",
      what: `${quoteAccount(account)} lacks the privileges to create and use the ${layout.description}: ${failure.what}`,
      next: `as an administrator, run: ${grantFor(layout, account, literal)}${alternative}`,
    });
  }

  return {
    displayUrl,
    supportsRegisters: true,
    supportsDeletes: true,
    inspect: (signal) =>
      withConnection(signal, async (client) => {
        const variables = await variablesOf(client, signal);
        if (variables.kind !== "done") return variables;
        const readOnly = await whyReadOnly(client, variables.value, signal);
        if (readOnly.kind !== "done") return readOnly;
        // Without privileges the probe is denied. With them, it can only fail because the database does not exist.
        const probed = await execute(client, { text: layout.probe }, signal);
        if (probed.kind !== "done" && ACCESS_DENIED.has(probed.failure.code))
          return await missingPrivilegeFailure(client, probed.failure, signal);
        return done({
          product: mysqlProductOf(variables.value),
          durability: mysqlDurability(variables.value),
          writesTo: `${layout.description}, as user ${config.user}`,
          readOnly: readOnly.value,
        });
      }),
    prepare: (signal) =>
      withConnection(signal, async (client) => {
        for (const [index, text] of layout.createStatements.entries()) {
          const created = await execute(client, { text }, signal);
          if (created.kind === "done") continue;
          if (index > 0) await execute(client, { text: layout.dropStatement }, signal); // remove what this call has created
          if (ACCESS_DENIED.has(created.failure.code))
            return await missingPrivilegeFailure(client, created.failure, signal);
          if (index > 0 || config.tablesDatabase !== null || !NOT_SUPPORTED.has(created.failure.code))
            return created;
          return failureOutcome({
            ...created.failure,
            next: "if the server does not allow CREATE DATABASE, as with Vitess, add ?place=tables",
          });
        }
        return done(undefined);
      }),
    connect: async (signal) =>
      mapOutcome(await open(signal), (client) => connectionOver(client, layout, displayUrl)),
    list: (after, signal) =>
      withConnection(signal, async (client) => {
        for (const text of CAUGHT_UP) await execute(client, { text }, signal);
        const whereClause = after === null ? "" : "WHERE id > ? ";
        const text = `SELECT id FROM ${layout.journal} ${whereClause}ORDER BY id LIMIT ${PAGE_ROWS}`;
        const query = { text, values: after === null ? [] : [after] };
        const result = await inMysqlTransaction(client, signal, displayUrl, () =>
          execute(client, query, signal),
        );
        return mapOutcome(result, ({ rows }) => {
          const ids = rows.map((row) => row["id"] as string);
          return { ids, next: ids.length < PAGE_ROWS ? null : (ids.at(-1) ?? null) };
        });
      }),
    listRuns: (signal) =>
      withConnection(signal, async (client) => {
        const query = { text: layout.listRunsQuery };
        const result = await inMysqlTransaction(client, signal, displayUrl, () =>
          execute(client, query, signal),
        );
        return mapOutcome(result, ({ rows }) => [
          ...new Set(rows.flatMap(({ name }) => runOfObjectName(String(name)) ?? [])),
        ]);
      }),
    remove: async (leftoverRun, signal) => {
      if (!/^[a-z0-9]+$/.test(leftoverRun))
        return refused(
          "NO_SUCH_RUN",
          `"${leftoverRun}" is not a valid run name`,
          "run `outlast measure clean` to find the leftover runs",
        );
      const { dropStatement } = mysqlRunLayout(leftoverRun, config.tablesDatabase);
      return await withConnection(signal, async (client) =>
        mapOutcome(await execute(client, { text: dropStatement }, signal), () => undefined),
      );
    },
    native: (text, signal) =>
      withConnection(signal, async (client) =>
        mapOutcome(await execute(client, { text }, signal), ({ rows }): unknown =>
          JSON.parse(JSON.stringify(rows)),
        ),
      ),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

function connectionOver(client: MysqlConnection, layout: MysqlRunLayout, where: string): TestConnection {
  let pendingRequests = 0;
  let isClosed = false;
  client.socket.once("close", () => {
    isClosed = true;
  });
  return {
    async send(request, signal) {
      const { toResponse, ...query } = mysqlStatementFor(layout, request);
      pendingRequests += 1;
      const result = await queryMysql(client, query, signal, where);
      pendingRequests -= 1;
      if (result.kind === "unknown") {
        isClosed = true;
        destroyMysqlConnection(client);
      }
      if (result.kind === "done") return done(toResponse(result.value));
      if (result.failure.code !== DUPLICATE) return result;
      if (request.op === "cas") return done(false);
      return failureOutcome({
        ...result.failure,
        code: "SENT_TWICE",
        definite: false,
        what: "the row already exists: a proxy may be retrying writes",
        next: "check for automatic retries: mysql-query_retries_on_failure in ProxySQL, transaction_replay in MaxScale",
      });
    },
    isClosed: () => isClosed,
    end: () => {
      isClosed = true;
      if (pendingRequests > 0) destroyMysqlConnection(client);
      else closeMysqlConnection(client);
    },
  };
}
