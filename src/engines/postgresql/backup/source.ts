// Connects to the PostgreSQL server that is backed up, as PostgreSQL's own tools do. The password is passed to tools in
// the environment, never on a command line.
import type pg from "pg";
import { type Failure, OutlastError, orThrow } from "../../../core/outcome.ts";
import type { BaseBackupTask } from "../../backup/contract.ts";
import { AGENT_ROLE, OUTLAST_DATABASE } from "../layout.ts";
import { classifyPostgresqlTargetError } from "../target/errors.ts";
import { destroyPostgresqlClient, postgresqlDialer } from "../target/connect.ts";
import { POSTGRESQL_PORT } from "../target/keywords.ts";
import { type LibpqConfig, resolveLibpqConfig, type LibpqEndpoint } from "../target/connection-config.ts";
import { redactedUrl, type TargetHost, type TargetUrl } from "../../connection-string/target-url.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { SourceTablespace } from "./base/staged-backup.ts";
import { isSecretOption } from "../../connection-string/dialect.ts";
import { unsupportedOption } from "../../connection-string/option-values.ts";
import { libpqVariables } from "../../../platform/runtime/child-environment.ts";

export interface SourceServerFacts {
  /** The system identifier, which all backups and replicas of the cluster share. */
  readonly cluster: string;
  readonly version: string;
  readonly admin: string;
  /** pg_postmaster_start_time, in seconds since 1970. */
  readonly startedAt: string;
  /** wal_segment_size, in bytes. */
  readonly segmentBytes: number;
  /** max_slot_wal_keep_size is unlimited and no agent limits the slot (slot-limit.ts), so an unused slot retains WAL until the disk is full. */
  readonly keepsWithoutEnd: boolean;
  /** summarize_wal is on, so incremental backups are possible. */
  readonly summarizes: boolean;
  /** Data checksums are enabled, so corrupt pages are detected when they are read. */
  readonly checksums: boolean;
  /** The tablespaces other than pg_default and pg_global. */
  readonly tablespaces: readonly SourceTablespace[];
}

/** One connection to one server. */
export interface SourceSession extends Disposable {
  readonly client: pg.Client;
  /** Throws the server's error, or CONNECTION_LOST if the server does not respond. */
  query<Row extends object>(text: string): Promise<Row[]>;
}

export interface PostgresqlBackupSource extends SourceSession {
  /** The URL as shown to the user. */
  readonly displayUrl: string;
  readonly toolConnection: BasebackupConnection;
  readonly facts: SourceServerFacts;
  /** The task's address, with only the host that answered. */
  readonly url: TargetUrl;
  readonly host: TargetHost;
  /** Another connection with the same credentials; by default to the same server. */
  connect(to: { readonly host?: TargetHost; readonly replication?: boolean }): Promise<SourceSession>;
}

const FACTS = `select (select system_identifier::text from pg_control_system()) as cluster,
  current_setting('server_version_num')::int as version,
  (select rolname from pg_roles where oid = 10) as admin,
  extract(epoch from pg_postmaster_start_time())::text as "startedAt",
  (select setting::int from pg_settings where name = 'wal_segment_size') as "segmentBytes",
  current_setting('max_slot_wal_keep_size') = '-1' and not exists (select from pg_stat_activity
    where usename = '${AGENT_ROLE}' and datname = '${OUTLAST_DATABASE}' and application_name = 'outlast'
      and pid <> pg_backend_pid()) as "keepsWithoutEnd",
  current_setting('data_checksums') = 'on' as checksums,
  coalesce(current_setting('summarize_wal', true) = 'on', false) as summarizes,
  (select coalesce(json_agg(json_build_object('oid', oid::text, 'location', pg_tablespace_location(oid))), '[]')
    from pg_tablespace where spcname not in ('pg_default', 'pg_global')) as tablespaces`;

const QUERY_TIMEOUT_MS = 30_000;

type SourceTask = Pick<BaseBackupTask, "url" | "env" | "home" | "signal">;

/** The driver's own message for a missing password names neither the cause nor a remedy. */
function explain(cause: unknown, where: string): Failure {
  const failure = classifyPostgresqlTargetError(cause, false, where, "PostgreSQL");
  const isMissing = failure.what.includes("client password must be");
  if (!isMissing && failure.code !== "SQLSTATE_28P01") return failure;
  return {
    ...failure,
    what: isMissing ? "the server requires a password, but none was found" : failure.what,
    next: "put the role's password in ~/.pgpass (or $PGPASSFILE) with mode 0600, as HOST:PORT:*:ROLE:PASSWORD",
  };
}

const dial = async (config: LibpqConfig, where: string, signal: AbortSignal) =>
  orThrow(await postgresqlDialer(config, where, explain)(signal));

/** Opens one connection to the first host that responds. Throws the server's error. */
export async function connectToSource({ url, env, home, signal }: SourceTask): Promise<pg.Client> {
  return (await dial(await resolveLibpqConfig({ url, run: "backup", env, home }), redactedUrl(url), signal))
    .client;
}

function sessionOf(client: pg.Client, where: string, signal: AbortSignal): SourceSession {
  const enqueue = serialQueue();
  return {
    client,
    query: <Row extends object>(text: string) =>
      enqueue(() =>
        withTimeout(QUERY_TIMEOUT_MS, signal, async (bounded) => {
          bounded.addEventListener("abort", () => destroyPostgresqlClient(client));
          if (bounded.aborted) destroyPostgresqlClient(client);
          try {
            return (await client.query<Row>(text)).rows;
          } catch (cause) {
            throw new OutlastError(classifyPostgresqlTargetError(cause, true, where, "PostgreSQL"));
          }
        }),
      ),
    [Symbol.dispose]: () => destroyPostgresqlClient(client),
  };
}

export async function querySourceRow<Row extends object>(session: SourceSession, text: string): Promise<Row> {
  const [row] = await session.query<Row>(text);
  if (row === undefined) throw new RangeError("the query returned no row");
  return row;
}

export const hasSqlState = (cause: unknown, state: string): boolean =>
  cause instanceof OutlastError && cause.failure.code === `SQLSTATE_${state}`;

/** Throws the server's error if it rejects the connection. */
export async function openPostgresqlBackupSource({
  url,
  env,
  home,
  signal,
}: SourceTask): Promise<PostgresqlBackupSource> {
  const config = await resolveLibpqConfig({ url, run: "backup", env, home });
  const { client, server } = await withTimeout(QUERY_TIMEOUT_MS, signal, (bounded) =>
    dial(config, redactedUrl(url), bounded),
  );
  // Of several hosts, every further connection and pg_basebackup must reach the one that was chosen here.
  const serverUrl = urlOfServer(url, config, server);
  const displayUrl = redactedUrl(serverUrl);
  using cleanup = new DisposableStack();
  const session = cleanup.use(sessionOf(client, displayUrl, signal));
  type Row = Omit<SourceServerFacts, "version"> & { readonly version: number };
  const { version, ...facts } = await querySourceRow<Row>(session, FACTS);
  const toolConnection = basebackupConnection(url, config, server, env);
  cleanup.move();
  return {
    ...session,
    displayUrl,
    url: serverUrl,
    host: server,
    toolConnection,
    facts: { ...facts, version: `${Math.floor(version / 10_000)}.${version % 10_000}` },
    async connect({ host: to, replication = false }) {
      const connectionConfig: LibpqConfig = {
        ...config,
        servers: [
          to === undefined ? server : { host: to.host, port: to.port ?? POSTGRESQL_PORT, address: null },
        ],
        // The server is chosen: a standby's upstream must not be refused for being a primary.
        sessionAttributes: null,
        replication,
        applicationName: "outlast_backup",
      };
      const dialled = await withTimeout(QUERY_TIMEOUT_MS, signal, (bounded) =>
        dial(connectionConfig, displayUrl, bounded),
      );
      return sessionOf(dialled.client, displayUrl, signal);
    },
  };
}

// The connection string and environment with which pg_basebackup reaches the server that Outlast is connected to. Pure.

interface BasebackupConnection {
  /** For `--dbname`; it holds no password, because other users can read command lines. */
  readonly conninfo: string;
  readonly env: Readonly<Record<string, string>>;
}

/** `url`, reduced to one of its servers. */
function urlOfServer(url: TargetUrl, config: LibpqConfig, { host, port, address }: LibpqEndpoint): TargetUrl {
  if (config.servers.length === 1) return url;
  const options = new Map([...url.options].filter(([name]) => name !== "host" && name !== "port"));
  // Even if empty: it overrides a list in the service file or the environment.
  if (config.servers.some((server) => server.address !== null)) options.set("hostaddr", address ?? "");
  return { ...url, hosts: [{ host, port }], options };
}

/** The tool reads the same service file and variables as Outlast did. Throws TARGET_OPTION (exit 2). */
function basebackupConnection(
  url: TargetUrl,
  config: LibpqConfig,
  server: LibpqEndpoint,
  env: SourceTask["env"],
): BasebackupConnection {
  if (url.options.has("sslpassword"))
    throw unsupportedOption(
      "sslpassword in the connection string of a backup",
      redactedUrl(url),
      "move it to a service file",
    );
  const parameters = new Map([
    ...[...url.options].filter(([name]) => !isSecretOption(name)),
    ["host", server.host],
    ["hostaddr", server.address ?? ""],
    ["port", String(server.port)],
    ["user", config.user],
    ["dbname", config.database],
    ["sslmode", config.tls.mode],
  ]);
  return {
    conninfo: [...parameters]
      .map(([name, value]) => `${name}='${value.replaceAll(/['\\]/g, "\\$&")}'`)
      .join(" "),
    env: {
      ...libpqVariables(env),
      LC_ALL: "C",
      // pg_basebackup drops empty values from the string, so the variable would apply.
      PGHOSTADDR: server.address ?? "",
      ...(config.givenPassword === null ? {} : { PGPASSWORD: config.givenPassword }),
    },
  };
}
