// Runs an isolated MariaDB server on data that is being restored. The server listens only on a socket in a private
// directory, runs no scheduled events, replicates from no other server, and ignores this host's option files.
import { join } from "node:path";
import { type Connection as CoreConnection, createConnection as createCoreConnection } from "mysql2";
import { type ConnectionOptions, createConnection, type RowDataPacket, type TypeCast } from "mysql2/promise";
import type { ValidationQuery } from "../../../core/backup.ts";
import { OutlastError } from "../../../core/outcome.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { queryFailedError } from "../../backup/validation-query.ts";
import { restoredServerStartError } from "../../backup/tool-errors.ts";
import type { RestoreTask } from "../../backup/contract.ts";
import { createServerDirectory } from "../../shared/temporary-server.ts";
import { startTemporaryMariadb } from "../temporary-server.ts";
import { quoteMariadbIdentifier } from "./base/column-values.ts";
import { ARCHIVED_BINLOG_BASENAME } from "./binlog/position.ts";
import { settingsAsArguments, dataFormatSettings, type MariadbServerSettings } from "./server-settings.ts";

export interface IsolatedMariadbSpec extends Pick<RestoreTask, "directory" | "signal"> {
  readonly programs: Readonly<Record<string, string>>;
  /** The settings of the server that was backed up. Empty for backups of earlier releases. */
  readonly settings: MariadbServerSettings;
}

export type MariadbResultRows = readonly Readonly<Record<string, unknown>>[];

export interface IsolatedMariadb extends AsyncDisposable {
  /** Connection arguments for the mariadb client. */
  readonly connectionArguments: readonly string[];
  readonly query: (text: string) => Promise<MariadbResultRows>;
  /** The server log so far. */
  log(): Promise<string>;
  /** Opens another connection with all privileges. */
  connect(database: string): CoreConnection;
  /** Returns the first value of the first row, in the server's text format. */
  queryScalar(query: ValidationQuery): Promise<string | null>;
  /**
   * Drops the temporary account and shuts down cleanly, which flushes all data to disk. Throws if the shutdown fails.
   */
  stop(): Promise<void>;
}

/** Shutdown has to flush everything that was loaded and replayed. */
const STOP_TIMEOUT_MS = 600_000;
/** A temporary account, because the passwords of the restored accounts are unknown. */
const ACCOUNT = "outlast_restore";
const DROP_RESTORE_ACCOUNT = `DROP USER IF EXISTS ${ACCOUNT}@localhost;`;
export const CREATE_RESTORE_ACCOUNT = [
  DROP_RESTORE_ACCOUNT, // MySQL has no CREATE OR REPLACE USER
  `CREATE USER ${ACCOUNT}@localhost;`,
  `GRANT ALL PRIVILEGES ON *.* TO ${ACCOUNT}@localhost WITH GRANT OPTION;`,
  "",
].join("\n");

/**
 * Backups of earlier releases may already contain accounts, views, routines and events that their binlog creates or drops again. Only for
 * those are the errors "exists" and "does not exist" skipped.
 */
const DUPLICATE_OBJECT_ERRORS = "1050,1051,1141,1147,1304,1305,1359,1360,1396,1537,1539,4092";

/** Plugins that connect to other servers, listen on ports, or write files elsewhere. The restored mysql.plugin table may name them. */
export const OUTBOUND_PLUGINS: readonly string[] =
  "federated spider connect sphinx s3 feedback handlersocket server_audit sql_error_log hashicorp_key_management".split(
    " ",
  );

/** These refuse an account without a password, such as the temporary one. */
const PASSWORD_VALIDATION_PLUGINS = [
  "simple_password_check",
  "cracklib_password_check",
  "password_reuse_check",
];

export const withoutPlugins = (names: readonly string[]): MariadbServerSettings =>
  Object.fromEntries(names.map((name) => [`loose_plugin_${name}`, "OFF"]));

export const WITHOUT_PASSWORD_VALIDATION = withoutPlugins(PASSWORD_VALIDATION_PLUGINS);

/** For MariaDB and MySQL. */
const ISOLATION_SETTINGS: MariadbServerSettings = {
  "event-scheduler": "OFF",
  "loose-skip-slave-start": "ON",
  tmpdir: ".", // a starting server deletes the temporary tables of every other server in its tmpdir
  "symbolic-links": "OFF", // DATA DIRECTORY would write into the directories of production
  "max-allowed-packet": "1G",
  "innodb-strict-mode": "OFF", // for tables created before strict mode was enabled
};

export const WITHOUT_RISKY_PLUGINS: MariadbServerSettings = {
  ...withoutPlugins(OUTBOUND_PLUGINS),
  ...WITHOUT_PASSWORD_VALIDATION,
};

const REPLAY_SETTINGS: MariadbServerSettings = {
  "server-id": "4294967295",
  "replicate-same-server-id": "ON",
  "relay-log": ARCHIVED_BINLOG_BASENAME,
  "relay-log-purge": "OFF",
  "log-warnings": "1",
};

export const startIsolatedMariadb = ({
  directory,
  programs,
  settings,
  signal,
}: IsolatedMariadbSpec): Promise<IsolatedMariadb> =>
  startIsolatedServer(
    { product: "MariaDB", binary: programs["mariadbd"] ?? "mariadbd", directory, signal },
    {
      ...(Object.keys(settings).length === 0
        ? { "slave-skip-errors": DUPLICATE_OBJECT_ERRORS, "character-set-server": "utf8mb4" }
        : dataFormatSettings(settings)),
      ...REPLAY_SETTINGS,
      ...WITHOUT_RISKY_PLUGINS,
    },
  );

interface IsolatedServerSpec extends Pick<IsolatedMariadbSpec, "directory" | "signal"> {
  /** MariaDB or MySQL. */
  readonly product: string;
  readonly binary: string;
}

/** Throws RESTORED_DOES_NOT_START with the server's logged error. */
export async function startIsolatedServer(
  { product, binary, directory: dataDirectory, signal }: IsolatedServerSpec,
  settings: MariadbServerSettings,
): Promise<IsolatedMariadb> {
  await using starting = new AsyncDisposableStack();
  const serverDirectory = starting.use(
    await createServerDirectory(dataDirectory, { "entry.sql": CREATE_RESTORE_ACCOUNT }),
  ).path;
  const serverSettings = {
    ...ISOLATION_SETTINGS,
    ...settings,
    datadir: dataDirectory,
    "secure-file-priv": serverDirectory,
    "init-file": join(serverDirectory, "entry.sql"),
  };
  const server = starting.use(
    await startTemporaryMariadb(
      (required) => [binary, "--no-defaults", ...settingsAsArguments({ ...serverSettings, ...required })],
      serverDirectory,
      { restored: dataDirectory },
    ),
  );
  const startError = async () => restoredServerStartError(product, await server.log(), dataDirectory);
  const login = restoreLogin(server.socket);
  const connect = () => createConnection(login);
  const connection = await server.waitFor(() => connect().catch(nullUnlessServerError), signal);
  if (connection === null) {
    signal.throwIfAborted();
    throw await startError();
  }
  connection.on("error", () => undefined); // the next query reports the error
  starting.defer(() => connection.destroy());
  const cleanup = starting.move();
  const query: IsolatedMariadb["query"] = async (text) => {
    try {
      const [rows] = await connection.query<RowDataPacket[]>(text);
      return Array.isArray(rows) ? rows : [];
    } catch (cause) {
      throw serverFailedError(cause, dataDirectory);
    }
  };
  return {
    connectionArguments: ["--no-defaults", `--socket=${server.socket}`, `--user=${ACCOUNT}`],
    query,
    log: () => server.log(),
    connect: (database) => createCoreConnection({ ...login, database }),
    queryScalar: (each) => queryMariadbScalar(restoreLogin(server.socket), each, dataDirectory),
    async stop() {
      await query(DROP_RESTORE_ACCOUNT);
      connection.destroy();
      if (!(await server.stop(STOP_TIMEOUT_MS))) throw await startError();
    },
    [Symbol.asyncDispose]: () => cleanup.disposeAsync(),
  };
}

export const restoreLogin = (socketPath: string) => ({ socketPath, user: ACCOUNT, charset: "utf8mb4" });

/** A BIT column arrives as its bytes, but an expression of that type, such as MAX(flag), may arrive as digits. */
const valueAsText: TypeCast = (field) => {
  if (field.type !== "BIT") return field.string("utf8");
  const bytes = field.buffer();
  if (bytes === null) return null;
  const [text, value] = [bytes.toString(), BigInt(`0x0${bytes.toString("hex")}`)];
  const isColumn = field.table !== "" && value < 2n ** BigInt(field.length);
  return /^\d+$/.test(text) && !isColumn ? text : String(value);
};

/**
 * Returns the first value of the last result set, in the server's text format. The text may have several statements. Throws
 * QUERY_REFUSED, whose cause is the server's error.
 */
export async function queryMariadbScalar(
  login: ConnectionOptions,
  { database, text }: ValidationQuery,
  dataDirectory: string,
): Promise<string | null> {
  const connection = await createConnection({ ...login, multipleStatements: true });
  try {
    await connection.query(`USE ${quoteMariadbIdentifier(database)}`);
    const [results, fields] = await connection.query({ sql: text, rowsAsArray: true, typeCast: valueAsText });
    // With several results, each has a list of fields, or none.
    const isSingle = !Array.isArray(results) || typeof fields[0]?.name === "string";
    const resultSets: unknown[] = isSingle ? [results] : results;
    return (resultSets.findLast(Array.isArray) as (string | null)[][] | undefined)?.[0]?.[0] ?? null;
  } catch (cause) {
    throw queryError(cause, { database, text }, dataDirectory);
  } finally {
    connection.destroy();
  }
}

export const queryError = (cause: unknown, query: ValidationQuery, dataDirectory: string): OutlastError =>
  errorNumberOf(cause) > 0 ? queryFailedError(cause, query) : serverFailedError(cause, dataDirectory);

/** A socket error means that the server does not accept connections yet. */
export function nullUnlessServerError(cause: unknown): null {
  if (errorNumberOf(cause) > 0) throw cause;
  return null;
}

/** Server errors have positive numbers, and socket errors negative ones. */
export const errorNumberOf = (cause: unknown): number => (cause as { readonly errno?: number }).errno ?? 0;

/** The error number with which the server refused a query, or 0 if `thrown` is anything else. */
export const refusalNumberOf = (thrown: unknown): number =>
  thrown instanceof OutlastError ? errorNumberOf(thrown.failure.cause ?? {}) : 0;

const serverFailedError = (cause: unknown, dataDirectory: string): OutlastError =>
  new OutlastError({
    code: "RESTORED_SERVER_FAILED",
    definite: false,
    what: `the server on the restored data failed: ${errorMessage(cause)}`,
    where: dataDirectory,
    next: "check free disk space and memory, then run the restore again",
    cause,
  });
