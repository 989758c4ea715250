// Opens a connection on a socket that Outlast owns and can destroy, whereas the driver would only close it gracefully.
// Each statement is sent once, as text, because proxies do not preserve prepared statements when they move a client to
// another server.
import { connect as connectSocket, type Socket } from "node:net";
import {
  createConnection,
  type Connection,
  type ResultSetHeader,
  type RowDataPacket,
  type SslOptions,
} from "mysql2";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { done, type Failure, type Outcome } from "../../../core/outcome.ts";
import { failureOutcome } from "../../shared/failures.ts";
import { createHostSelector } from "../../shared/host-selector.ts";
import { mysqlErrorNumber, classifyMysqlError } from "./errors.ts";
import type { MysqlEndpoint, MysqlConnectionConfig } from "./connection-config.ts";

/**
 * Session settings that override the server's defaults and anything left in a pooled session: autocommit, no dirty
 * reads and no row limit. Each product has its own name for the isolation level and reads only its own versioned
 * comment; a proxy that strips comments still sets the rest. Products written in Go would read a limit of 2^64-1 as
 * negative.
 */
const SESSION =
  "SET SESSION autocommit=1, sql_select_limit=9223372036854775807 /*M!100000 , tx_isolation='REPEATABLE-READ' */ /*!50720 , transaction_isolation='REPEATABLE-READ' */";

/** Timeout for closing a connection gracefully. */
const CLOSE_TIMEOUT_MS = 1_000;
/** The server status flag for an open transaction. */
const IN_TRANSACTION = 1;

export interface MysqlConnection {
  readonly connection: Connection;
  readonly socket: Socket;
  readonly endpoint: MysqlEndpoint;
}

export interface MysqlResult {
  readonly rows: readonly Readonly<Record<string, unknown>>[];
  /** Rows that were inserted or changed. */
  readonly affectedRows: number;
}

export interface MysqlQuery {
  readonly text: string;
  /** Values for the ? placeholders. */
  readonly values?: readonly string[];
  /** The statement begins a transaction, so an open one is expected afterwards. */
  readonly beginsTransaction?: true;
}

const KEEPALIVE_MS = 10_000;

/** For statements without a time limit, which would otherwise wait forever for a host that has vanished. */
export function withKeepAlive(client: MysqlConnection): MysqlConnection {
  client.socket.setKeepAlive(true, KEEPALIVE_MS);
  return client;
}

export const destroyMysqlConnection = ({ socket }: MysqlConnection): void => void socket.destroy();

/**
 * Closes gracefully, so that the server counts no aborted client, but does not wait long for an unresponsive server.
 */
export function closeMysqlConnection(client: MysqlConnection): void {
  const timer = setTimeout(() => destroyMysqlConnection(client), CLOSE_TIMEOUT_MS).unref();
  client.socket.once("close", () => clearTimeout(timer));
  client.connection.end();
}

/** Sends one statement, once. If the signal aborts before the response, the connection is destroyed. */
export function queryMysql(
  client: MysqlConnection,
  { text, values, beginsTransaction }: MysqlQuery,
  signal: AbortSignal,
  where: string,
): Promise<Outcome<MysqlResult>> {
  const abortFailure = (wasSent: boolean): Failure => ({
    code: wasSent ? "DEADLINE" : "NOT_SENT",
    definite: !wasSent,
    what: wasSent ? "timed out waiting for a response" : "the request was cancelled before it was sent",
    where,
    next: wasSent ? "the outcome is unknown, and the statement may still take effect" : "try again",
  });
  if (signal.aborted) return Promise.resolve(failureOutcome(abortFailure(false)));
  return new Promise((resolve) => {
    const abort = () => {
      destroyMysqlConnection(client);
      resolve(failureOutcome(abortFailure(true)));
    };
    signal.addEventListener("abort", abort, { once: true });
    client.connection.query<RowDataPacket[] | ResultSetHeader>(text, [...(values ?? [])], (error, result) => {
      signal.removeEventListener("abort", abort);
      if (error !== null) {
        if (mysqlErrorNumber(error) === null) destroyMysqlConnection(client);
        resolve(failureOutcome(classifyMysqlError(error, true, where)));
      } else if (Array.isArray(result)) resolve(done({ rows: result, affectedRows: 0 }));
      else if (beginsTransaction || (result.serverStatus & IN_TRANSACTION) === 0)
        resolve(done({ rows: [], affectedRows: result.affectedRows }));
      else {
        destroyMysqlConnection(client);
        resolve(
          failureOutcome({
            code: "NOT_COMMITTED",
            definite: false,
            what: "the statement succeeded, but its transaction is still open: the session has lost autocommit=1",
            where,
            next: "check whether a connection pool or proxy shares sessions without preserving their settings",
          }),
        );
      }
    });
  });
}

/**
 * Runs reads in a transaction. With read/write splitting, MaxScale and ProxySQL route transactions to the primary; a
 * replica could lack recently acknowledged writes.
 */
export async function inMysqlTransaction<T>(
  client: MysqlConnection,
  signal: AbortSignal,
  where: string,
  use: () => Promise<Outcome<T>>,
): Promise<Outcome<T>> {
  const started = await queryMysql(
    client,
    { text: "START TRANSACTION", beginsTransaction: true },
    signal,
    where,
  );
  if (started.kind !== "done") return started;
  const result = await use();
  await queryMysql(client, { text: "COMMIT" }, signal, where);
  return result;
}

/** MariaDB returns the same error if the account or the server requires TLS. */
const LOGIN_HINT =
  "check the password (MYSQL_PWD, ~/.my.cnf), the hosts that this user may connect from, and whether TLS or a client certificate is required";
const TIMEOUT_HINT = "check the host and port, and that no firewall drops the packets";
const CONNECT_HINT = "check the server log and the account";

/** Error codes and remedies, by server error number or by the driver's or system's code. */
const CONNECT_ERRORS: Readonly<Record<string, readonly [code: ErrorCode, next: string]>> = {
  1045: ["NOT_LET_IN", LOGIN_HINT],
  1698: ["NOT_LET_IN", "this account does not use password authentication: use one that does"],
  1044: [
    "NO_RIGHT_TO_DATABASE",
    "specify a database in the URL that this user may access, or omit the database",
  ],
  1049: ["NO_SUCH_DATABASE", "specify an existing database in the URL: mysql://HOST/DATABASE"],
  1040: ["TOO_MANY_CONNECTIONS", "lower --rate, or raise max_connections"],
  1203: ["TOO_MANY_CONNECTIONS", "lower --rate, or raise this user's connection limits"],
  1226: ["TOO_MANY_CONNECTIONS", "lower --rate, or raise this user's connection limits"],
  1129: ["HOST_BLOCKED", "as an administrator, run: FLUSH HOSTS;"],
  1130: [
    "NOT_LET_IN",
    "create an account that may connect from this machine: CREATE USER 'NAME'@'ADDRESS' …",
  ],
  3118: ["ACCOUNT_LOCKED", "use another account, or unlock it"],
  4151: ["ACCOUNT_LOCKED", "use another account, or unlock it"],
  3159: ["TLS_REQUIRED", "remove ssl-mode=DISABLED"],
  HANDSHAKE_NO_SSL_SUPPORT: [
    "NO_TLS",
    "the server does not support TLS: use ssl-mode=DISABLED, or enable TLS on the server",
  ],
  AUTH_SWITCH_PLUGIN_ERROR: [
    "LOGIN_NOT_SPOKEN",
    "use an account with mysql_native_password, caching_sha2_password or sha256_password",
  ],
  MYSQL_CLEAR_PASSWORD_NOT_ENABLED: [
    "LOGIN_NOT_SPOKEN",
    "use an account whose authentication plugin does not send the password in clear text",
  ],
  ENOTFOUND: ["NO_SUCH_HOST", "check that the host name is correct and resolves on this machine"],
  ECONNREFUSED: ["CONNECTION_REFUSED", "check the host and port, and that the server is listening"],
  ENOENT: [
    "NO_SOCKET_FILE",
    "check that the server is running on this machine, and the path of its socket file",
  ],
};

/** Extracts the plugin name from the driver's message, the rest of which refers to its own documentation. */
const UNKNOWN_LOGIN = /unknown plugin ([^\s.]+)/;
const NOT_TRUSTED = /certificate|altnames/i;

function connectFailure(cause: unknown, config: MysqlConnectionConfig, where: string): Failure {
  const { code: driverCode, message } = cause as { readonly code?: unknown; readonly message?: unknown };
  const failure = classifyMysqlError(cause, false, where);
  const knownError = CONNECT_ERRORS[String(mysqlErrorNumber(cause) ?? driverCode)];
  if (knownError !== undefined) {
    const hasUnreadIncludes = knownError[1] === LOGIN_HINT && config.unreadIncludes.length > 0;
    const plugin = UNKNOWN_LOGIN.exec(failure.what)?.[1];
    const what =
      plugin === undefined
        ? failure.what
        : `the server requires the authentication plugin ${plugin}, which is not supported`;
    const next = hasUnreadIncludes
      ? `${knownError[1]} (included option files are not read: ${config.unreadIncludes.join(", ")})`
      : knownError[1];
    return { ...failure, code: knownError[0], what, next };
  }
  if (driverCode === "HANDSHAKE_SSL_ERROR" && NOT_TRUSTED.test(String(message)))
    return {
      ...failure,
      code: "CERTIFICATE_NOT_TRUSTED",
      next: "specify the CA certificate with ?ssl-ca=FILE, and use the host name that is in the server's certificate",
    };
  return { ...failure, next: CONNECT_HINT };
}

/** Opens connections that are ready for requests. A failure is always definite. */
export function mysqlDialer(config: MysqlConnectionConfig, where: string) {
  const hosts = createHostSelector<MysqlEndpoint>(config.endpoints);
  /** The servers that are known to lack TLS. */
  const serversWithoutTls = new Set<MysqlEndpoint>();

  async function dial(endpoint: MysqlEndpoint, signal: AbortSignal): Promise<Outcome<MysqlConnection>> {
    const tls = endpoint.kind === "socket" || serversWithoutTls.has(endpoint) ? null : config.tls;
    if (signal.aborted)
      return failureOutcome({ ...classifyMysqlError(signal.reason, false, where), code: "NO_CONNECTION" });
    const client = open(config, endpoint, tls);
    const result = await queryMysql(
      client,
      { text: [SESSION, ...config.sessionVariables].join(", ") },
      signal,
      where,
    );
    if (result.kind === "done") return done(client);
    destroyMysqlConnection(client);
    const { cause } = result.failure;
    if (cause === undefined)
      return failureOutcome({ ...result.failure, code: "NO_CONNECTION", definite: true, next: TIMEOUT_HINT });
    if (
      config.allowsPlaintext &&
      tls !== null &&
      (cause as { code?: unknown }).code === "HANDSHAKE_NO_SSL_SUPPORT"
    ) {
      serversWithoutTls.add(endpoint);
      return await dial(endpoint, signal);
    }
    return failureOutcome(connectFailure(cause, config, where));
  }

  return {
    dial,
    /** Connects to the first host for which `attempt` succeeds. */
    first: (signal: AbortSignal, attempt = dial) => hosts.first(attempt, destroyMysqlConnection, signal),
    lacksTls: (endpoint: MysqlEndpoint) => serversWithoutTls.has(endpoint),
  };
}

function open(
  config: MysqlConnectionConfig,
  endpoint: MysqlEndpoint,
  tls: SslOptions | null,
): MysqlConnection {
  const socket =
    endpoint.kind === "socket"
      ? connectSocket(endpoint.file)
      : connectSocket(endpoint.port, endpoint.host).setNoDelay(true);
  // The driver passes no TLS server name for an IP address, so Node checks the certificate against `_host`.
  if (endpoint.kind === "address") Object.assign(socket, { _host: endpoint.host });
  const connection = createConnection({
    ...(endpoint.kind === "socket"
      ? { socketPath: endpoint.file }
      : { host: endpoint.host, port: endpoint.port }),
    stream: () => socket,
    user: config.user,
    password: config.password,
    ...(config.database === null ? {} : { database: config.database }),
    ...(tls === null ? {} : { ssl: tls }),
    connectTimeout: config.connectTimeoutMs, // the caller's signal also limits it
    charset: "utf8mb4_general_ci",
    supportBigNumbers: true,
    flags: ["-LOCAL_FILES"], // never let a server request local files
    connectAttributes: { program_name: "outlast measure" },
  });
  // Errors on an idle connection arrive here. Its next user finds it closed.
  connection.on("error", () => void socket.destroy());
  return { connection, socket, endpoint };
}
