// Starts PostgreSQL on a restored data directory so that it cannot affect production: it accepts connections only on a private socket, uses
// none of the backup's configuration files, starts no subscription or background worker, and has no network where namespaces are available.
import { join } from "node:path";
import { link, rename, rm } from "node:fs/promises";
import type pg from "pg";
import type { ValidationQuery } from "../../../../core/backup.ts";
import { OutlastError } from "../../../../core/outcome.ts";
import { shellQuote } from "../../../../core/text/shell-quote.ts";
import { createServerDirectory, type TemporaryServer } from "../../../shared/temporary-server.ts";
import { type PostgresqlSettings, formatSettings } from "../../config/setting-lines.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { readBytes, readText, fileSize, writeFileAtomic } from "../../../../platform/runtime/files/files.ts";
import type { RestoreTask } from "../../../backup/contract.ts";
import { restoredServerStartError } from "../../../backup/tool-errors.ts";
import { startTemporaryPostgresql } from "../../temporary-server.ts";
import { INERT_SETTINGS } from "../delivery/inert-settings.ts";
import {
  isolatedConnectionOptions,
  logInToIsolated,
  queryIsolated,
  type IsolatedSession,
  ISOLATED_SOCKET_PORT,
} from "./login.ts";
import { withLocales } from "./locales.ts";
import { watchRecovery } from "./recovery-progress.ts";
import { parseControlData } from "../../data/control-data.ts";
import { limitsInControlData } from "../../config/standby-limits.ts";
import { runCommand } from "../../../../platform/runtime/process.ts";
import { AUTO_CONF, CONFIG_FILE_MODE } from "../../config/restore-overrides.ts";

export interface IsolatedPostgresqlSpec extends Pick<RestoreTask, "directory" | "signal"> {
  readonly programs: Readonly<Record<string, string>>;
  /** The directory with the archived WAL, inside the data directory. null: only the WAL in the base backup is replayed. */
  readonly walDirectory: string | null;
  /** The superuser to try first. */
  readonly admin: string;
}

export interface IsolatedPostgresql extends AsyncDisposable {
  /** Returns the first value of the first row, as text. Throws QUERY_REFUSED, whose cause is the server's error. */
  query(query: ValidationQuery): Promise<string | null>;
  readonly client: pg.Client;
  /** For further sessions: the socket, a role that can log in, and options that override per-role and per-database settings. */
  readonly connection: ReturnType<typeof isolatedConnectionOptions>;
  /** The server log so far. */
  readLog(): Promise<string>;
  /** Shuts down cleanly, so that everything replayed is on disk. Throws if that fails. */
  stop(): Promise<void>;
}

/** Each connection attempt costs the server a process; reading postmaster.pid costs it nothing. */
const TRY_MS = 100;
const POLL_MS = 5;
const WATCH_MS = 2_000;
/** A clean shutdown writes a checkpoint of everything that was replayed. */
const STOP_MS = 600_000;
/** Each restart gets past at least one WAL record that raises a limit. */
const STARTS_MAX = 20;
const LIMIT_TOO_LOW = /insufficient parameter settings|maximum number of prepared transactions reached/;
const CONNECTIONS_MIN = 50;
/** Each subscription, and each table that one is copying, has a replication origin. Too few slots for them cause a PANIC. */
const ORIGINS = "1024";

export async function withServerDirectory<T>(
  dataDirectory: string,
  body: (serverDirectory: string) => Promise<T>,
): Promise<T> {
  await using serverDirectory = await createServerDirectory(dataDirectory, {
    access: "local all all trust\n",
    maps: "",
    settings: "",
  });
  return await body(serverDirectory.path);
}

/** A link saves writing and flushing each segment again. The server opens it for writing, so files that root has written are copied. */
function restoreCommand(walDirectory: string): string {
  const file = `${shellQuote(walDirectory).replaceAll("%", "%%")}/%f`;
  return `if [ -w ${file} ]; then ln ${file} "%p"; else cp ${file} "%p"; fi`;
}

/** Pure. A limit in `overrides` can only raise the one from pg_control. */
function serverSettings(
  { directory: dataDirectory, walDirectory }: IsolatedPostgresqlSpec,
  serverDirectory: string,
  version: number,
  control: ControlSettings,
  overrides: PostgresqlSettings,
): PostgresqlSettings {
  // Without WAL there can be no senders.
  const needs = {
    ...control.limits,
    ...(overrides["wal_level"] === "minimal" ? { max_wal_senders: 0 } : {}),
  };
  const limits = Object.entries(needs).map(([name, needed]): [string, string] => [
    name,
    String(Math.max(needed, Number(overrides[name] ?? 0), name === "max_connections" ? CONNECTIONS_MIN : 0)),
  ]);
  return {
    ...INERT_SETTINGS,
    ...control.modes,
    config_file: join(serverDirectory, "settings"),
    hba_file: join(serverDirectory, "access"),
    ident_file: join(serverDirectory, "maps"),
    data_directory: dataDirectory,
    port: String(ISOLATED_SOCKET_PORT),
    huge_pages: "off",
    lc_messages: "C",
    max_replication_slots: ORIGINS,
    ...(version >= 17 ? { event_triggers: "off" } : {}),
    ...(version >= 18 ? { max_active_replication_origins: ORIGINS } : {}),
    // Recycling a linked segment would overwrite the original, which a resumed restore needs.
    wal_recycle: "off",
    restore_command: walDirectory === null ? "false" : restoreCommand(walDirectory),
    recovery_target_timeline: "latest",
    ...overrides,
    ...Object.fromEntries(limits),
  };
}

/** `serverLog`: the server exited before it accepted a connection, and this is its log. Throws RECOVERY_STALLED if it makes no progress. */
export async function startIsolatedPostgresql(
  spec: IsolatedPostgresqlSpec,
  serverDirectory: string,
  settings: PostgresqlSettings,
): Promise<IsolatedPostgresql | { readonly serverLog: string }> {
  const { directory: dataDirectory, programs, signal } = spec;
  const version = Number.parseInt((await readText(join(dataDirectory, "PG_VERSION"))) ?? "", 10);
  const computeSettings = async () =>
    serverSettings(
      spec,
      serverDirectory,
      version,
      await readControlSettings(dataDirectory, programs, signal),
      settings,
    );
  const command = await withLocales(dataDirectory, [programs["postgres"] ?? "postgres", "-D", dataDirectory]);
  let currentSettings = await computeSettings();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => restoreAutoConf(dataDirectory));
  await setAutoConfAside(dataDirectory);
  for (let starts = 1; ; starts += 1) {
    const server = cleanup.use(
      await startTemporaryPostgresql(command, {
        directory: serverDirectory,
        ownerOf: dataDirectory,
        configFile: currentSettings,
        isRestored: true,
      }),
    );
    const session = await waitForConnection(server, spec, serverDirectory, version);
    if (session !== null) return isolatedServerOf(server, session, spec, cleanup.move());
    await server[Symbol.asyncDispose]();
    if (signal.aborted) throw interruptedError(dataDirectory);
    const serverLog = await server.log();
    if (starts === STARTS_MAX || !LIMIT_TOO_LOW.test(serverLog)) return { serverLog };
    // PostgreSQL writes a raised limit to pg_control before it fails on it.
    const raised = await computeSettings();
    if (Object.entries(raised).every(([name, value]) => currentSettings[name] === value))
      return { serverLog };
    currentSettings = raised;
  }
}

function isolatedServerOf(
  server: TemporaryServer,
  { client, connection }: IsolatedSession,
  { directory: dataDirectory, signal }: IsolatedPostgresqlSpec,
  cleanup: AsyncDisposableStack,
): IsolatedPostgresql {
  return {
    client,
    connection,
    readLog: () => server.log(),
    query: (query) =>
      queryIsolated({ client, connection }, query, signal).catch((cause: unknown) => {
        throw signal.aborted ? interruptedError(dataDirectory) : cause;
      }),
    async stop() {
      await client.end();
      const clean = await server.stop(STOP_MS);
      await cleanup.disposeAsync();
      if (!clean) throw postgresqlStartError(await server.log(), dataDirectory);
    },
    [Symbol.asyncDispose]: () => cleanup.disposeAsync(),
  };
}

/** Waits until the server accepts a connection. null: it has exited, or the wait was aborted. */
async function waitForConnection(
  server: TemporaryServer,
  { directory: dataDirectory, admin, signal }: IsolatedPostgresqlSpec,
  serverDirectory: string,
  version: number,
): Promise<IsolatedSession | null> {
  const isOver = () => server.exited.aborted || signal.aborted;
  /** The last line of postmaster.pid holds the server's status. */
  const state = () => readText(join(dataDirectory, "postmaster.pid"));
  const checkProgress = watchRecovery(dataDirectory, clock.nowMs());
  let watchMs = clock.nowMs() + WATCH_MS;
  while (!isOver()) {
    const previousState = await state();
    const session = await logInToIsolated(
      isolatedConnectionOptions(serverDirectory, admin, version),
      dataDirectory,
    );
    if (session !== null) return session;
    if (clock.nowMs() >= watchMs) {
      const control = await readBytes(join(dataDirectory, "global", "pg_control"));
      checkProgress(await server.log(), control?.toString("base64") ?? "", clock.nowMs());
      watchMs = clock.nowMs() + WATCH_MS;
    }
    const retryAtMs = clock.nowMs() + TRY_MS;
    do await clock.sleep(POLL_MS, signal);
    while (!isOver() && clock.nowMs() < retryAtMs && (await state()) === previousState);
  }
  return null;
}

export const postgresqlStartError = (serverLog: string, dataDirectory: string): OutlastError =>
  restoredServerStartError("PostgreSQL", serverLog, dataDirectory);

const interruptedError = (dataDirectory: string): OutlastError =>
  new OutlastError(
    {
      code: "INTERRUPTED",
      definite: false,
      what: "the restore was interrupted before it finished",
      where: dataDirectory,
      next: "run the same command again to resume the restore",
    },
    130,
  );

// Reads the settings that pg_control records. Recovery fails, or discards data, if the server starts with lower values.

export interface ControlSettings {
  readonly timeline: number;
  /** max_connections, max_prepared_transactions and the other limits that a standby must match. */
  readonly limits: Readonly<Record<string, number>>;
  /** A start with track_commit_timestamp off deletes the commit timestamps; logical slots need their wal_level. */
  readonly modes: PostgresqlSettings;
}

export async function readControlSettings(
  dataDirectory: string,
  programs: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<ControlSettings> {
  const argv = [programs["pg_controldata"] ?? "pg_controldata", "-D", dataDirectory];
  const { code, stdout, stderr } = await runCommand(argv, { signal, env: { LC_ALL: "C" } });
  const control = code === 0 ? parseControlData(stdout) : null;
  if (control === null) throw restoredServerStartError("PostgreSQL", stderr, dataDirectory);
  const value = (name: string) => new RegExp(`^${name} setting: *(\\w+)`, "m").exec(stdout)?.[1];
  return {
    timeline: control.timeline,
    limits: limitsInControlData(stdout),
    modes: {
      wal_level: value("wal_level") === "logical" ? "logical" : "replica",
      wal_log_hints: value("wal_log_hints") ?? "off",
      track_commit_timestamp: value("track_commit_timestamp") ?? "off",
    },
  };
}

// Keeps postgresql.auto.conf out of effect while an isolated server runs. PostgreSQL has no option to ignore that file, and overriding it
// setting by setting would miss invalid values, includes and the settings of extensions.

const ASIDE = `${AUTO_CONF}.outlast-original`;
/** If Outlast is killed, a server that is started on the directory by hand is still inert. */
const PLACEHOLDER = `# Temporary file of outlast. If outlast is not running, replace it with ${ASIDE}.\n${formatSettings(INERT_SETTINGS)}`;

async function setAutoConfAside(dataDirectory: string): Promise<void> {
  const [file, aside] = [join(dataDirectory, AUTO_CONF), join(dataDirectory, ASIDE)];
  if ((await fileSize(aside)) === null) {
    if ((await fileSize(file)) === null) await writeFileAtomic(aside, "", CONFIG_FILE_MODE);
    else await link(file, aside); // keeps its owner and mode, and the name is never missing
  }
  await writeFileAtomic(file, PLACEHOLDER, CONFIG_FILE_MODE);
}

/** Restores the original file, even if a killed process set it aside. Does nothing if the original is in place. */
export async function restoreAutoConf(dataDirectory: string): Promise<void> {
  await rename(join(dataDirectory, ASIDE), join(dataDirectory, AUTO_CONF)).catch((cause: unknown) => {
    if ((cause as NodeJS.ErrnoException).code !== "ENOENT") throw cause;
  });
  await rm(join(dataDirectory, ASIDE), { force: true }); // rename(2) does nothing if both are links to one file
}
