// Measures any PostgreSQL-protocol server from outside: PostgreSQL under any manager, poolers, CockroachDB, YugabyteDB,
// Spanner or Aurora. Each operation is one statement in its own transaction, sent once.
//
//   schema outlast_measure_RUN: journal (id), registers (key, value); no sequences, which would jump at a failover
import type pg from "pg";
import { withOwnConnection } from "../../shared/own-connection.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import type {
  MeasurementTarget,
  TargetFacts,
  TargetOptions,
  TestResponse,
  TestConnection,
  TestRequest,
} from "../../contracts/engine.ts";
import { NO_VALUE } from "../../contracts/target.ts";
import { redactedUrl } from "../../connection-string/target-url.ts";
import { definiteFailure, failureOutcome } from "../../shared/failures.ts";
import { classifyPostgresqlTargetError, isCancelledSyncWait, postgresqlConnectFailure } from "./errors.ts";
import { closePostgresqlClient, destroyPostgresqlClient, postgresqlDialer } from "./connect.ts";
import { DURABILITY_SETTINGS_SQL, postgresqlDurability } from "./durability.ts";
import { resolveLibpqConfig } from "./connection-config.ts";
import { dropStatements, isPgAdapter, SPANNER, upsertAssignments } from "./spanner.ts";

const SCHEMA = /^outlast_measure_([a-z0-9]+)$/;
const schemaOf = (run: string): string => `outlast_measure_${run}`;

interface Statement {
  readonly text: string;
  readonly values: readonly string[];
  readonly toResponse: (result: pg.QueryResult<{ value?: string }>) => TestResponse;
}

function statementOf(schema: string, request: TestRequest, product: string): Statement {
  const registers = `${schema}.registers`;
  const changed = ({ rowCount }: { readonly rowCount: number | null }) => rowCount === 1;
  switch (request.op) {
    case "append":
      return {
        text: `INSERT INTO ${schema}.journal (id) VALUES ($1)`,
        values: [request.id],
        toResponse: () => true,
      };
    case "write":
      return {
        text: `INSERT INTO ${registers} (key, value) VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET ${upsertAssignments(product)}`,
        values: [request.key, request.value],
        toResponse: () => true,
      };
    case "read":
      return {
        text: `SELECT value FROM ${registers} WHERE key = $1`,
        values: [request.key],
        toResponse: ({ rows }) => rows[0]?.value ?? null,
      };
    case "cas":
      if (request.from !== null && request.to === NO_VALUE)
        return {
          text: `DELETE FROM ${registers} WHERE key = $1 AND value = $2`,
          values: [request.key, request.from],
          toResponse: changed,
        };
      return request.from === null
        ? {
            text: `INSERT INTO ${registers} (key, value) VALUES ($1, $2) ON CONFLICT (key) DO NOTHING`,
            values: [request.key, request.to],
            toResponse: changed,
          }
        : {
            text: `UPDATE ${registers} SET value = $3 WHERE key = $1 AND value = $2`,
            values: [request.key, request.from, request.to],
            toResponse: changed,
          };
    default:
      return request satisfies never;
  }
}

export interface PostgresqlConnection extends TestConnection {
  /** Sends one statement, once. The caller must end the connection if the outcome is unknown. */
  rows<Row extends object>(
    text: string,
    values: readonly string[],
    signal: AbortSignal,
  ): Promise<Outcome<readonly Row[]>>;
}

export interface PostgresqlTarget extends MeasurementTarget {
  connect(signal: AbortSignal): Promise<Outcome<PostgresqlConnection>>;
}

export async function openPostgresqlTarget(
  options: TargetOptions,
  schema = schemaOf(options.run),
): Promise<PostgresqlTarget> {
  const displayUrl = redactedUrl(options.url);
  const config = await resolveLibpqConfig(options);
  // This differs from libpq's default, because only a writable host can be measured.
  const sessionAttributes = config.sessionAttributes ?? (config.servers.length > 1 ? "read-write" : "any");
  const dial = postgresqlDialer({ ...config, sessionAttributes }, displayUrl, postgresqlConnectFailure);
  let product = "PostgreSQL";

  const refused = (code: ErrorCode, what: string, next: string) =>
    definiteFailure(code, what, displayUrl, next);

  /** Sends one statement, once. If there is no response, the connection is closed. */
  async function query<T>(
    client: pg.Client,
    text: string,
    values: readonly string[],
    signal: AbortSignal,
    toResponse: (result: pg.QueryResult) => T,
  ): Promise<Outcome<T>> {
    let wasWaitCancelled = false;
    const notice = (message: object) => {
      wasWaitCancelled ||= isCancelledSyncWait(message);
    };
    const abort = () => destroyPostgresqlClient(client);
    signal.addEventListener("abort", abort, { once: true });
    client.on("notice", notice);
    try {
      if (signal.aborted)
        return refused("NOT_SENT", "the request was cancelled before it was sent", "try again");
      const result = await client.query({ text, values: [...values] });
      if (!wasWaitCancelled) return done(toResponse(result));
      return failureOutcome({
        code: "SYNCHRONOUS_WAIT_ENDED",
        definite: false,
        what: "the commit was reported as successful, but its wait for synchronous replication was cancelled",
        where: displayUrl,
        next: "find out what cancels statements or terminates connections while they wait for a standby",
      });
    } catch (cause) {
      const failure = classifyPostgresqlTargetError(cause, true, displayUrl, product);
      return failureOutcome(signal.aborted ? { ...failure, definite: false, code: "DEADLINE" } : failure);
    } finally {
      signal.removeEventListener("abort", abort);
      client.off("notice", notice);
    }
  }

  const open = async (signal: AbortSignal) =>
    mapOutcome(await dial(signal), ({ client, parameterStatus }) => {
      if (isPgAdapter(parameterStatus)) product = SPANNER;
      return client;
    });

  const withConnection = withOwnConnection(open, closePostgresqlClient);

  /** `texts` is called once the connection is open, because the statements may depend on the product. */
  const run = (texts: () => readonly string[], signal: AbortSignal) =>
    withConnection(signal, async (client) => {
      for (const text of texts()) {
        const reply = await query(client, text, [], signal, () => undefined);
        if (reply.kind !== "done") return reply;
      }
      return done(undefined);
    });

  return {
    displayUrl,
    supportsRegisters: true,
    supportsDeletes: true,
    inspect: (signal) =>
      withConnection<TargetFacts>(signal, async (client) => {
        // Spanner has neither PostgreSQL's privilege functions nor standbys. `prepare` reports a missing permission.
        if (product === SPANNER)
          return done({
            product,
            writesTo: `schema ${schema} in database ${config.database}`,
            readOnly: null,
          });
        const reply = await query(client, FACTS_SQL, [], signal, ({ rows }) => rows[0] as FactsRow);
        if (reply.kind !== "done") return reply;
        const { version, role, database, read_only: readOnly, may } = reply.value;
        product = version;
        if (!may)
          return refused(
            "TARGET_RIGHT_MISSING",
            `role ${role} may not create a schema in database ${database}`,
            `as the database owner, run: GRANT CREATE ON DATABASE ${quoted(database)} TO ${quoted(role)};`,
          );
        const settings = await query(client, DURABILITY_SETTINGS_SQL, [], signal, ({ rows }) =>
          rows.map(({ name, setting }: { name: string; setting: string }) => [name, setting] as const),
        );
        return done({
          product: productName(version),
          durability: postgresqlDurability(version, new Map(settings.kind === "done" ? settings.value : [])),
          writesTo: `schema ${schema} in database ${database}, as role ${role}`,
          readOnly:
            readOnly === "on"
              ? "transactions are read-only: the server is a standby, or default_transaction_read_only is on"
              : null,
        });
      }),
    prepare: (signal) =>
      run(
        () => [
          `CREATE SCHEMA ${schema}`,
          `CREATE TABLE ${schema}.journal (id text PRIMARY KEY)`,
          `CREATE TABLE ${schema}.registers (key text PRIMARY KEY, value text NOT NULL)`,
        ],
        signal,
      ),
    connect: async (signal) =>
      mapOutcome(await open(signal), (client): PostgresqlConnection => {
        let inFlight = 0;
        let isClosed = false;
        client.once("end", () => {
          isClosed = true;
        });
        return {
          async send(request, signal) {
            const { text, values, toResponse } = statementOf(schema, request, product);
            inFlight += 1;
            const reply = await query(client, text, values, signal, toResponse);
            inFlight -= 1;
            if (reply.kind === "unknown" && reply.failure.code !== "SYNCHRONOUS_WAIT_ENDED") isClosed = true;
            if (request.op === "append" && reply.kind === "failed" && reply.failure.code === "SQLSTATE_23505")
              return failureOutcome({
                ...reply.failure,
                code: "SENT_TWICE",
                definite: false,
                what: "the row already exists: a proxy may be retrying writes",
              });
            return reply;
          },
          rows: (text, values, signal) => query(client, text, values, signal, ({ rows }) => rows),
          isClosed: () => isClosed,
          end: () => {
            isClosed = true;
            if (inFlight > 0) destroyPostgresqlClient(client);
            else closePostgresqlClient(client);
          },
        };
      }),
    list: (after, signal) =>
      withConnection(signal, async (client) => {
        // A replica is read without a `inspect`, so its product is not known yet.
        const version =
          product === SPANNER
            ? done(product)
            : await query(client, "SELECT version()", [], signal, ({ rows }) =>
                String((rows[0] as Pick<FactsRow, "version">).version),
              );
        if (version.kind !== "done") return version;
        const { text, values, next } = journalPage(`${schema}.journal`, version.value, after);
        return await query(client, text, values, signal, ({ rows }) => {
          const ids = rows.map((row: { id: string }) => row.id);
          return { ids, next: next(ids) };
        });
      }),
    listRuns: (signal) =>
      withConnection(signal, (client) =>
        query(client, "SELECT nspname AS name FROM pg_namespace ORDER BY nspname", [], signal, ({ rows }) =>
          rows.flatMap(({ name }: { name: string }) => SCHEMA.exec(name)?.[1] ?? []),
        ),
      ),
    remove: (runName, signal) => run(() => dropStatements(schemaOf(runName), product), signal),
    native: (statement, signal) =>
      withConnection(signal, (client) =>
        // The driver returns a list of results for several statements.
        query(client, statement, [], signal, (result): unknown =>
          JSON.parse(JSON.stringify([result].flat().at(-1)?.rows ?? [])),
        ),
      ),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

interface FactsRow {
  readonly version: string;
  readonly role: string;
  readonly database: string;
  readonly read_only: string;
  readonly may: boolean;
}

const FACTS_SQL = `SELECT version(), current_user AS role, current_database() AS database,
current_setting('transaction_read_only') AS read_only, has_database_privilege(current_database(), 'CREATE') AS may`;

export const quoted = (name: string): string =>
  /^[a-z_][a-z0-9_]*$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`;

/** "PostgreSQL 15.18 (Debian …) on x86_64 …" → "PostgreSQL 15.18" */
export const productName = (version: string): string => version.split(/ on | \(/)[0] ?? version;

// Builds the query that reads one page of the journal without scanning the whole table.

const PAGE_ROWS = 10_000;
/** yb_hash_code() returns 0 <= code < HASH_CODES. */
const HASH_CODES = 65_536;
const HASH_CODES_PER_PAGE = 1_024;

interface JournalPage {
  readonly text: string;
  readonly values: readonly string[];
  /** The cursor of the following page, or null after the last one. */
  readonly next: (ids: readonly string[]) => string | null;
}

/** `version` is the result of version(); `after` is the previous page's cursor. */
function journalPage(table: string, version: string, after: string | null): JournalPage {
  if (/-YB-/i.test(version)) {
    // YugabyteDB stores rows in the order of the primary key's hash. A range of ids needs a full scan; a range of hash codes does not.
    const from = Number(after ?? 0);
    const to = from + HASH_CODES_PER_PAGE;
    return {
      text: `SELECT id FROM ${table} WHERE yb_hash_code(id) >= ${from} AND yb_hash_code(id) <= ${to - 1}`,
      values: [],
      next: () => (to < HASH_CODES ? String(to) : null),
    };
  }
  return {
    text: `SELECT id FROM ${table} ${after === null ? "" : "WHERE id > $1 "}ORDER BY id LIMIT ${PAGE_ROWS}`,
    values: after === null ? [] : [after],
    next: (ids) => (ids.length < PAGE_ROWS ? null : (ids.at(-1) ?? null)),
  };
}
