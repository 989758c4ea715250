// Logs in to an isolated server, whatever the restored cluster has done to its default databases, its superuser and their settings.
import pg from "pg";
import type { ValidationQuery } from "../../../../core/backup.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import { queryFailedError } from "../../../backup/validation-query.ts";
import { destroyPostgresqlClient } from "../../target/connect.ts";
import { readDatabaseNames, readLoginRoleNames } from "./shared-catalogs.ts";
import { explicitDriverOptions } from "../../connection/driver-options.ts";

/** Only part of the socket's name. It is explicit because the driver would take it from PGPORT. */
export const ISOLATED_SOCKET_PORT = 5432;
const CONNECT_WITHIN_MS = 60_000;
/** System error codes, such as EPIPE, contain no digit. */
const SQL_STATE = /^(?=.*\d)[0-9A-Z]{5}$/;
const ROLE_REFUSED = "28000";
/** The database does not exist, does not allow connections, is invalid, or is closed to the role. */
const DATABASE_REFUSED = ["3D000", "55000", "42501", "53300", "22023"];
const BEST_ROLE = `select rolname from pg_catalog.pg_roles where rolcanlogin
  order by rolsuper desc, rolname = session_user desc, oid limit 1`;

/** Options of the client take precedence over ALTER ROLE SET and ALTER DATABASE SET; those of the server's command line do not. */
export function isolatedConnectionOptions(host: string, user: string, version: number) {
  const options = [
    "session_preload_libraries=",
    "local_preload_libraries=",
    "role=none",
    "statement_timeout=0",
    "lock_timeout=30s", // a restored prepared transaction holds its locks for ever
    "idle_session_timeout=0",
    "idle_in_transaction_session_timeout=0",
    "default_transaction_isolation=read\\ committed",
    "exit_on_error=off",
    "enable_indexonlyscan=off", // a row count must read the table, or a restore test misses its damaged pages
    ...(version >= 17 ? ["transaction_timeout=0", "event_triggers=off"] : []),
  ];
  const sessionOptions = options.map((option) => `-c ${option}`).join(" ");
  return {
    host,
    port: ISOLATED_SOCKET_PORT,
    user,
    password: "",
    ssl: false,
    options: sessionOptions,
    connectionTimeoutMillis: CONNECT_WITHIN_MS,
  };
}

type Connection = ReturnType<typeof isolatedConnectionOptions>;

export interface IsolatedSession {
  readonly client: pg.Client;
  readonly connection: Connection;
}

const codeOf = (cause: unknown): string => (cause as { readonly code?: string }).code ?? "";

export async function connectToIsolated(connection: Connection, database: string): Promise<pg.Client> {
  const client = new pg.Client({ ...connection, ...explicitDriverOptions(connection.password), database });
  client.on("error", () => undefined); // the next query reports it
  await client.connect();
  return client;
}

const bestRole = async (client: pg.Client): Promise<string | undefined> =>
  (await client.query<{ rolname: string }>(BEST_ROLE)).rows[0]?.rolname;

/** A session for one query. Replay on a standby may have renamed the role since `client` logged in. */
export async function openIsolatedSession(
  client: pg.Client,
  connection: Connection,
  database: string,
  signal: AbortSignal,
): Promise<AsyncDisposable & { readonly client: pg.Client }> {
  signal.throwIfAborted();
  const session = await connectToIsolated(connection, database).catch(async (cause: unknown) => {
    if (codeOf(cause) !== ROLE_REFUSED) throw cause;
    return await connectToIsolated(
      { ...connection, user: (await bestRole(client)) ?? connection.user },
      database,
    );
  });
  const abort = () => destroyPostgresqlClient(session);
  signal.addEventListener("abort", abort);
  return {
    client: session,
    async [Symbol.asyncDispose]() {
      signal.removeEventListener("abort", abort);
      if (!signal.aborted) await session.end();
    },
  };
}

const AS_TEXT = { getTypeParser: () => (value: string) => value };

/** Returns the first value of the last statement's result, as text. Throws QUERY_REFUSED, whose cause is the server's error. */
export async function queryIsolated(
  { client, connection }: IsolatedSession,
  query: ValidationQuery,
  signal: AbortSignal,
): Promise<string | null> {
  try {
    await using session = await openIsolatedSession(client, connection, query.database, signal);
    const results = await session.client.query<(string | null)[]>({
      text: query.text,
      rowMode: "array",
      types: AS_TEXT,
    });
    return [results].flat().at(-1)?.rows[0]?.[0] ?? null; // several statements give an array
  } catch (cause) {
    throw queryFailedError(cause, query);
  }
}

async function* candidates(first: readonly string[], others: () => Promise<readonly string[]>) {
  yield* first;
  yield* (await others()).filter((name) => !first.includes(name));
}

/** As a superuser if one can log in. null: the server does not accept connections yet, or no longer does. */
export async function logInToIsolated(
  preferred: Connection,
  directory: string,
): Promise<IsolatedSession | null> {
  const refusals = new Set<string>();
  for await (const user of candidates([preferred.user], () => readLoginRoleNames(directory)))
    for await (const database of candidates(["template1", "postgres"], () => readDatabaseNames(directory)))
      try {
        return await asBestRole({ ...preferred, user }, database);
      } catch (cause) {
        const code = codeOf(cause);
        if (!SQL_STATE.test(code) || code.startsWith("57P")) return null;
        const { message, detail } = cause as Error & { readonly detail?: string };
        refusals.add(detail === undefined ? message : `${message} (${detail})`);
        if (!DATABASE_REFUSED.includes(code)) break;
      }
  throw new OutlastError({
    code: "RESTORED_NO_LOGIN",
    definite: true,
    what: `no role can log in to a database of the restored cluster: ${[...refusals].slice(0, 3).join("; ")}`,
    where: directory,
    next: [...refusals].some((refusal) => refusal.startsWith("database locale is incompatible"))
      ? "install that locale on this host (on Debian: dpkg-reconfigure locales), then run the same command again"
      : "restore to a point before the roles or databases were changed, or repair this directory with 'postgres --single'",
  });
}

async function asBestRole(connection: Connection, database: string): Promise<IsolatedSession> {
  const client = await connectToIsolated(connection, database);
  try {
    await client.query("set search_path = pg_catalog; set datestyle = ISO");
    const user = (await bestRole(client)) ?? connection.user;
    if (user === connection.user) return { client, connection };
    destroyPostgresqlClient(client);
    return await asBestRole({ ...connection, user }, database);
  } catch (cause) {
    destroyPostgresqlClient(client);
    throw cause;
  }
}
