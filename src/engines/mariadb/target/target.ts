// Measures any MySQL-protocol server from outside: MySQL, MariaDB, Galera, TiDB or Aurora, with or without a proxy.
// Each operation is one statement in its own transaction, sent once.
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

const PAGE = 10_000;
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
  const shown = redactedUrl(options.url);
  const reach = await resolveMysqlConnection(options);
  const dialer = mysqlDialer(reach, shown);
  const layout = mysqlRunLayout(options.run, reach.tablesIn);

  const refused = (code: ErrorCode, what: string, next: string) => definiteFailure(code, what, shown, next);
  const say = (wire: MysqlConnection, asked: MysqlQuery, signal: AbortSignal) =>
    queryMysql(wire, asked, signal, shown);

  const variablesOf = async (wire: MysqlConnection, signal: AbortSignal): Promise<Outcome<MysqlVariables>> =>
    mapOutcome(await say(wire, { text: SERVER_VARIABLES_SQL }, signal), ({ rows }) =>
      parseVariableRows(rows),
    );

  async function readOnlyOf(
    wire: MysqlConnection,
    known: MysqlVariables,
    signal: AbortSignal,
  ): Promise<Outcome<string | null>> {
    const states =
      known.get("wsrep_on") === "ON" ? await say(wire, { text: GALERA_STATUS_SQL }, signal) : null;
    if (states === null) return done(mysqlReadOnlyReason(known, new Map()));
    return mapOutcome(states, ({ rows }) => mysqlReadOnlyReason(known, parseVariableRows(rows)));
  }

  /** Confirms a read-only result inside a transaction, because a proxy may have routed the first query to a replica. */
  async function whyReadOnly(
    wire: MysqlConnection,
    known: MysqlVariables,
    signal: AbortSignal,
  ): Promise<Outcome<string | null>> {
    const first = await readOnlyOf(wire, known, signal);
    if (first.kind !== "done" || first.value === null) return first;
    const again = await inMysqlTransaction(wire, signal, shown, async () => {
      const primary = await variablesOf(wire, signal);
      return primary.kind === "done" ? await readOnlyOf(wire, primary.value, signal) : primary;
    });
    return again.kind === "done" ? again : first;
  }

  /** If several hosts are given, only a writable one is accepted. */
  async function dial(place: MysqlEndpoint, signal: AbortSignal): Promise<Outcome<MysqlConnection>> {
    const dialled = await dialer.dial(place, signal);
    if (dialled.kind !== "done" || reach.places.length === 1) return dialled;
    const known = await variablesOf(dialled.value, signal);
    const why = known.kind === "done" ? await whyReadOnly(dialled.value, known.value, signal) : known;
    if (why.kind === "done" && why.value === null) return dialled;
    destroyMysqlConnection(dialled.value);
    if (why.kind !== "done") return failureOutcome({ ...why.failure, definite: true });
    const name = place.kind === "socket" ? place.file : place.host;
    return refused(
      "READ_ONLY",
      `${name} is read-only: ${why.value}`,
      "wait for a primary, or specify the primary's host",
    );
  }

  const open = (signal: AbortSignal) => dialer.first(signal, dial);

  /** Runs an infrequent request on a connection of its own. */
  async function once<T>(
    signal: AbortSignal,
    use: (wire: MysqlConnection) => Promise<Outcome<T>>,
  ): Promise<Outcome<T>> {
    const opened = await open(signal);
    if (opened.kind !== "done") return opened;
    const got = await use(opened.value);
    closeMysqlConnection(opened.value);
    return got;
  }

  async function rightMissing(
    wire: MysqlConnection,
    failure: Failure,
    signal: AbortSignal,
  ): Promise<Outcome<never>> {
    const told = await say(wire, { text: "SELECT CURRENT_USER() AS account" }, signal);
    const account = told.kind === "done" ? String(told.value.rows[0]?.["account"]) : `${reach.user}@%`;
    const known = await variablesOf(wire, signal);
    const literal = known.kind === "done" && known.value.get("partial_revokes") === "ON";
    const other =
      reach.tablesIn === null ? " Or add ?place=tables to use two tables in the URL's database instead" : "";
    return failureOutcome({
      ...failure,
      code: "TARGET_RIGHT_MISSING",
      what: `${quoteAccount(account)} lacks the privileges to create and use the ${layout.words}: ${failure.what}`,
      next: `as an administrator, run: ${grantFor(layout, account, literal)}${other}`,
    });
  }

  return {
    shown,
    registers: true,
    deletes: true,
    look: (signal) =>
      once(signal, async (wire) => {
        const known = await variablesOf(wire, signal);
        if (known.kind !== "done") return known;
        const readOnly = await whyReadOnly(wire, known.value, signal);
        if (readOnly.kind !== "done") return readOnly;
        // Without privileges the probe is denied. With them, it can only fail because the database does not exist.
        const seen = await say(wire, { text: layout.probe }, signal);
        if (seen.kind !== "done" && ACCESS_DENIED.has(seen.failure.code))
          return await rightMissing(wire, seen.failure, signal);
        return done({
          product: mysqlProductOf(known.value),
          durability: mysqlDurability(known.value),
          writesTo: `${layout.words}, as user ${reach.user}`,
          readOnly: readOnly.value,
        });
      }),
    prepare: (signal) =>
      once(signal, async (wire) => {
        for (const [at, text] of layout.make.entries()) {
          const made = await say(wire, { text }, signal);
          if (made.kind === "done") continue;
          if (at > 0) await say(wire, { text: layout.unmake }, signal); // remove what this call has created
          if (ACCESS_DENIED.has(made.failure.code)) return await rightMissing(wire, made.failure, signal);
          if (at > 0 || reach.tablesIn !== null || !NOT_SUPPORTED.has(made.failure.code)) return made;
          return failureOutcome({
            ...made.failure,
            next: "if the server does not allow CREATE DATABASE, as with Vitess, add ?place=tables",
          });
        }
        return done(undefined);
      }),
    connect: async (signal) => mapOutcome(await open(signal), (wire) => connectionOver(wire, layout, shown)),
    list: (after, signal) =>
      once(signal, async (wire) => {
        for (const text of CAUGHT_UP) await say(wire, { text }, signal);
        const from = after === null ? "" : "WHERE id > ? ";
        const text = `SELECT id FROM ${layout.journal} ${from}ORDER BY id LIMIT ${PAGE}`;
        const asked = { text, values: after === null ? [] : [after] };
        const told = await inMysqlTransaction(wire, signal, shown, () => say(wire, asked, signal));
        return mapOutcome(told, ({ rows }) => {
          const ids = rows.map((row) => row["id"] as string);
          return { ids, next: ids.length < PAGE ? null : (ids.at(-1) ?? null) };
        });
      }),
    leftovers: (signal) =>
      once(signal, async (wire) => {
        const asked = { text: layout.leftovers };
        const told = await inMysqlTransaction(wire, signal, shown, () => say(wire, asked, signal));
        return mapOutcome(told, ({ rows }) => [
          ...new Set(rows.flatMap(({ name }) => runOfObjectName(String(name)) ?? [])),
        ]);
      }),
    remove: async (left, signal) => {
      if (!/^[a-z0-9]+$/.test(left))
        return refused(
          "NO_SUCH_RUN",
          `"${left}" is not a valid run name`,
          "run `outlast measure clean` to find the leftover runs",
        );
      const { unmake } = mysqlRunLayout(left, reach.tablesIn);
      return await once(signal, async (wire) =>
        mapOutcome(await say(wire, { text: unmake }, signal), () => undefined),
      );
    },
    native: (text, signal) =>
      once(signal, async (wire) =>
        mapOutcome(await say(wire, { text }, signal), ({ rows }): unknown =>
          JSON.parse(JSON.stringify(rows)),
        ),
      ),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

function connectionOver(wire: MysqlConnection, layout: MysqlRunLayout, where: string): TestConnection {
  let busy = 0;
  let gone = false;
  wire.socket.once("close", () => {
    gone = true;
  });
  return {
    async send(request, signal) {
      const { answer, ...asked } = mysqlStatementFor(layout, request);
      busy += 1;
      const told = await queryMysql(wire, asked, signal, where);
      busy -= 1;
      if (told.kind === "unknown") {
        gone = true;
        destroyMysqlConnection(wire);
      }
      if (told.kind === "done") return done(answer(told.value));
      if (told.failure.code !== DUPLICATE) return told;
      if (request.op === "cas") return done(false);
      return failureOutcome({
        ...told.failure,
        code: "SENT_TWICE",
        definite: false,
        what: "the row already exists: a proxy may be retrying writes",
        next: "check for automatic retries: mysql-query_retries_on_failure in ProxySQL, transaction_replay in MaxScale",
      });
    },
    ended: () => gone,
    end: () => {
      gone = true;
      if (busy > 0) destroyMysqlConnection(wire);
      else closeMysqlConnection(wire);
    },
  };
}
