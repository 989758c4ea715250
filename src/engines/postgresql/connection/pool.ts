// Pools connections to one PostgreSQL member (../../shared/connection-pool.ts). The pool never sends a CancelRequest, because
// PostgreSQL reports a cancelled synchronous commit as successful.
//
//   call ─► exclusive connection ─► query ─► ReadyForQuery ─► idle
//                                     ├ abort ─► outcome unknown; the connection lingers or is destroyed
//                                     └ connection error ─► destroyed
import pg from "pg";
import { done, type Failure, type Outcome } from "../../../core/outcome.ts";
import { type PoolLimits, startConnectionPool } from "../../shared/connection-pool.ts";
import { failureOutcome } from "../../shared/failures.ts";
import { isPeerTrafficEncrypted } from "./encryption.ts";
import { classifyPostgresqlError, cancelledWaitWarning } from "./errors.ts";
import { AGENT_ROLE } from "../layout.ts";
import { readAgentPassword } from "./password.ts";
import { explicitDriverOptions } from "./driver-options.ts";

export interface PostgresqlPoolOptions extends PoolLimits {
  /** An address, or the directory of a Unix socket. */
  readonly host: string;
  readonly port: number;
  readonly user: string;
  readonly database: string;
  /** For error messages, for example "site paris (10.0.0.1:5432)". */
  readonly where: string;
  /** See password.ts. If absent, no password is used. */
  readonly passwordFile?: string | undefined;
  /** The server is on this machine, so the connection needs no TLS. */
  readonly isLocal?: boolean;
  /** Further session settings, as "name=value". */
  readonly settings?: readonly string[];
}

export interface PostgresqlQuery {
  /**
   * The name of the prepared statement. If null or absent, the text is not prepared and may hold several statements.
   */
  readonly name?: string | null;
  readonly text: string;
  readonly values?: readonly unknown[];
  /** The query changes nothing, so its failures are always definite. */
  readonly readOnly?: boolean;
}

export type PostgresqlRow = Readonly<Record<string, unknown>>;

export interface PostgresqlPool extends AsyncDisposable {
  query(query: PostgresqlQuery, signal: AbortSignal): Promise<Outcome<readonly PostgresqlRow[]>>;
}

interface Connection {
  readonly client: pg.Client;
  notices: string[];
  /** The current statement has completed, so its commit may have begun. */
  completed: boolean;
}

/** Passed as startup options, which override role and database settings that could weaken them. */
const SESSION = [
  "synchronous_commit=on",
  "client_min_messages=notice",
  "statement_timeout=0",
  "lock_timeout=0",
  "idle_session_timeout=0",
  "default_transaction_isolation=read\\ committed",
  "default_transaction_read_only=off",
]
  .map((setting) => `-c ${setting}`)
  .join(" ");

/** The agent polls constantly, and each read of the settings files would otherwise log which of them are missing. */
const UNLOGGED = "-c log_min_messages=fatal";

/**
 * Tracks whether the server authenticated itself with channel binding (encryption.ts). Must be called before
 * connecting.
 */
function trackChannelBinding({ connection }: pg.Client): () => boolean {
  let isChannelBound = false;
  let isServerVerified = false;
  connection.on("authenticationSASL", ({ mechanisms }: { readonly mechanisms: readonly string[] }) => {
    isChannelBound = mechanisms.includes("SCRAM-SHA-256-PLUS");
  });
  connection.on("authenticationSASLFinal", () => {
    isServerVerified = true;
  });
  return () => isChannelBound && isServerVerified;
}

/** Must be called before connecting. */
function trackMajorVersion({ connection }: pg.Client): () => number {
  let majorVersion = 0;
  connection.on(
    "parameterStatus",
    (status: { readonly parameterName: string; readonly parameterValue: string }) => {
      if (status.parameterName === "server_version")
        majorVersion = Number.parseInt(status.parameterValue, 10);
    },
  );
  return () => majorVersion;
}

export function startPostgresqlPool(poolOptions: PostgresqlPoolOptions): PostgresqlPool {
  const settings = (poolOptions.settings ?? []).map(
    (setting) => `-c ${setting.replaceAll(/[\\\s]/g, "\\$&")}`,
  );
  const options = [SESSION, ...(poolOptions.user === AGENT_ROLE ? [UNLOGGED] : []), ...settings].join(" ");
  const pool = startConnectionPool<Connection>({
    where: poolOptions.where,
    connectionsMax: poolOptions.connectionsMax,
    lingerMs: poolOptions.lingerMs ?? 0,
    newestFirstIfOverloaded: poolOptions.newestFirstIfOverloaded,
    growsSlowlyFrom: poolOptions.growsSlowlyFrom,
    dial: async (socket, drop) => {
      const encrypted =
        poolOptions.passwordFile !== undefined && poolOptions.isLocal !== true && isPeerTrafficEncrypted();
      const password =
        poolOptions.passwordFile === undefined ? null : await readAgentPassword(poolOptions.passwordFile);
      const client = new pg.Client({
        host: poolOptions.host,
        port: poolOptions.port,
        user: poolOptions.user,
        database: poolOptions.database,
        ...explicitDriverOptions(password ?? ""),
        ...(encrypted ? { ssl: { rejectUnauthorized: false }, enableChannelBinding: true } : { ssl: false }),
        options,
        stream: () => socket,
      });
      const connection: Connection = { client, notices: [], completed: false };
      client.on("error", drop);
      client.connection.on("commandComplete", () => {
        connection.completed = true;
      });
      client.on("notice", (notice) => {
        if (connection.notices.length < 16) connection.notices.push(notice.message ?? "");
      });
      const isVerified = encrypted ? trackChannelBinding(client) : () => true;
      const majorVersion = trackMajorVersion(client);
      await client.connect();
      if (!isVerified()) {
        drop();
        throw new Error(
          "the server did not prove on this connection that it knows the replication password (SCRAM authentication was not completed)",
        );
      }
      socket.setNoDelay(true);
      // A user's limit would end a long CHECKPOINT. Earlier versions refuse this setting as a startup option.
      if (poolOptions.user === AGENT_ROLE && majorVersion() >= 17)
        await client.query("SET transaction_timeout = 0");
      return connection;
    },
  });

  async function execute(
    connection: Connection,
    { name = null, text, values, readOnly }: PostgresqlQuery,
    signal: AbortSignal,
    discard: () => void,
  ): Promise<Outcome<readonly PostgresqlRow[]>> {
    const { client } = connection;
    connection.notices = [];
    connection.completed = false;
    try {
      const pending =
        name === null
          ? client.query<Record<string, unknown>>(text)
          : client.query<Record<string, unknown>>({ name, text, values: [...(values ?? [])] });
      const result = await pending;
      const warning = cancelledWaitWarning(connection.notices);
      if (warning === null) return done(result.rows);
      return { kind: "unknown", failure: notReplicated(warning, poolOptions.where) };
    } catch (cause) {
      if ((cause as { severity?: unknown }).severity !== "ERROR") discard(); // or the next call would use a dead connection
      return refused(cause, readOnly, signal, name !== null && !connection.completed);
    }
  }

  const refused = (cause: unknown, readOnly: boolean | undefined, signal: AbortSignal, incomplete = false) =>
    failureOutcome(classifyPostgresqlError(cause, signal.aborted, poolOptions.where, incomplete), readOnly);

  return {
    query: (query, signal) =>
      pool.use(
        (connection, discard) => execute(connection, query, signal, discard),
        signal,
        () => refused(new Error("the request was cancelled"), query.readOnly, signal),
      ),
    [Symbol.asyncDispose]: () => pool[Symbol.asyncDispose](),
  };
}

const notReplicated = (warning: string, where: string): Failure => ({
  code: "SYNCHRONOUS_WAIT_ENDED",
  definite: false,
  what: `the transaction committed locally, but might not have been replicated to a standby: ${warning}`,
  where,
  next: "treat the outcome as unknown, and find out what cancelled the wait for synchronous replication",
});
