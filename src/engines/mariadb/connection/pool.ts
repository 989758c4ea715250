// Pools connections to one MariaDB member (../../shared/connection-pool.ts). A call is one statement, sent once. The pool never
// sends KILL QUERY, which would end a commit's wait and acknowledge it without a standby.
import { createConnection, type Connection, type RowDataPacket } from "mysql2";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { TlsIdentity } from "../../../platform/certificates/tls-identity.ts";
import { type PoolLimits, startConnectionPool } from "../../shared/connection-pool.ts";
import { failureOutcome } from "../../shared/failures.ts";
import { peerTlsIdentity, readMariadbPassword } from "./credentials.ts";
import { classifyMariadbError, leavesConnectionUsable } from "./errors.ts";

export interface MariadbPoolOptions extends PoolLimits {
  /** An address and a port, or the path of a socket file. */
  readonly endpoint: { readonly address: string; readonly port: number } | { readonly socketFile: string };
  readonly user: string;
  /** If absent, no password is sent. */
  readonly passwordFile?: string;
  /** Use mutual TLS if this process has a certificate. */
  readonly presentsCertificate?: boolean;
  /** For error messages, for example "site paris (10.0.0.1:3306)". */
  readonly where: string;
  /** Session settings in addition to SESSION, for example "sql_log_bin=0". */
  readonly sessionSettings?: string;
}

export interface MariadbQuery {
  /** SQL with ? placeholders. It is prepared once per connection, unless `values` is absent. */
  readonly text: string;
  readonly values?: readonly (string | number | null)[];
  /** The query changes nothing, so its failures are always definite. */
  readonly readOnly?: boolean;
}

export type MariadbRow = Readonly<Record<string, unknown>>;

export interface MariadbPool extends AsyncDisposable {
  /** Returns the rows of the last result set, or an empty array if there is none. */
  query(query: MariadbQuery, signal: AbortSignal): Promise<Outcome<readonly MariadbRow[]>>;
}

/** Set explicitly, so that neither a global setting nor init_connect can weaken them. */
const SESSION =
  "autocommit=1, sql_mode='STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', sql_safe_updates=0, sql_big_selects=1, sql_quote_show_create=1, sql_select_limit=9223372036854775807, max_statement_time=0, lock_wait_timeout=60, innodb_lock_wait_timeout=60, wait_timeout=86400, group_concat_max_len=67108864, tx_isolation='READ-COMMITTED'";

export function startMariadbPool(options: MariadbPoolOptions): MariadbPool {
  const pool = startConnectionPool<Connection>({
    where: options.where,
    connectionsMax: options.connectionsMax,
    lingerMs: options.lingerMs ?? 0,
    newestFirstIfOverloaded: options.newestFirstIfOverloaded,
    growsSlowlyFrom: options.growsSlowlyFrom,
    dial: async (socket, drop) => {
      const { endpoint } = options;
      const identity = options.presentsCertificate === true ? peerTlsIdentity() : null;
      // The driver passes no TLS server name for an IP address, so Node checks the certificate against `_host`.
      if (identity !== null && "address" in endpoint) Object.assign(socket, { _host: endpoint.address });
      const connection = createConnection({
        user: options.user,
        password: await readMariadbPassword(options.passwordFile),
        ...(identity === null ? {} : { ssl: sslOf(identity) }),
        stream: () =>
          "socketFile" in endpoint
            ? socket.connect({ path: endpoint.socketFile })
            : socket.connect({ host: endpoint.address, port: endpoint.port }).setNoDelay(true),
        connectTimeout: 0, // the caller's signal is the timeout
        charset: "utf8mb4_bin",
        supportBigNumbers: true,
        jsonStrings: true,
        maxPreparedStatements: 64,
      });
      connection.on("error", drop);
      await new Promise<void>((resolve, reject) => {
        connection.query(
          `SET SESSION ${SESSION}${options.sessionSettings === undefined ? "" : `, ${options.sessionSettings}`}`,
          (error) => (error === null ? resolve() : reject(error)),
        );
      });
      return connection;
    },
  });

  const failure = (cause: unknown, readOnly: boolean | undefined, signal: AbortSignal) =>
    failureOutcome(classifyMariadbError(cause, signal.aborted, options.where), readOnly);

  return {
    query: (query, signal) =>
      pool.use(
        async (connection, discard) => {
          try {
            return done(await sendQuery(connection, query));
          } catch (cause) {
            // The error may have left a transaction open, in which the next write would only appear to commit.
            if (!leavesConnectionUsable(cause)) discard();
            return failure(cause, query.readOnly, signal);
          }
        },
        signal,
        () => failure(new Error("the request was cancelled"), query.readOnly, signal),
      ),
    [Symbol.asyncDispose]: () => pool[Symbol.asyncDispose](),
  };
}

export const sslOf = ({ authority, certificate, key }: TlsIdentity) => ({
  ca: authority,
  cert: certificate,
  key,
  rejectUnauthorized: true,
  verifyIdentity: true,
});

function sendQuery(connection: Connection, { text, values }: MariadbQuery): Promise<readonly MariadbRow[]> {
  return new Promise((resolve, reject) => {
    const onResult = (error: Error | null, result: unknown) =>
      error === null ? resolve(rowsOf(result)) : reject(error);
    if (values === undefined) connection.query<RowDataPacket[]>(text, onResult);
    else connection.execute<RowDataPacket[]>(text, [...values], onResult);
  });
}

/**
 * Extracts the rows. A procedure returns several result sets and a final status, of which the last result set is used.
 */
function rowsOf(result: unknown): readonly MariadbRow[] {
  if (!Array.isArray(result)) return [];
  const nested = result.filter((part) => Array.isArray(part)) as MariadbRow[][];
  return nested.length > 0 ? (nested.at(-1) ?? []) : (result as MariadbRow[]);
}
