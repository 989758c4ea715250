// A PostgreSQL over files that were restored, which nobody else reaches: it has a socket in a folder of its own and no port. The settings that
// came with the copy may name files of another machine, so none of them counts.
import { join } from "node:path";
import pg from "pg";
import type { Query } from "../../domain/backup.ts";
import { OutlastError } from "../../domain/outcome.ts";
import { shellQuoted } from "../../domain/shell-word.ts";
import { endsWithParent } from "../../linux/ends-with-parent.ts";
import { asOrdinaryUser } from "../../linux/ordinary-user.ts";
import { systemClock as clock } from "../../runtime/clock.ts";
import { readText } from "../../runtime/files.ts";
import { type Child, start } from "../../runtime/process.ts";
import { notAnswered } from "../query-refused.ts";
import { doesNotStart, withFolderBeside } from "../restored-server.ts";
import type { RestoreTask } from "../contract.ts";

export interface Place extends Pick<RestoreTask, "folder" | "signal"> {
  readonly programs: Readonly<Record<string, string>>;
  /** The log's files; null: only what the copy itself has. */
  readonly logs: string | null;
  /** Who may do everything there. */
  readonly admin: string;
}

export interface Isolated extends AsyncDisposable {
  /** The first row's first value, as the server writes it. Throws QUERY_REFUSED, whose cause is the server's error. */
  ask(query: Query): Promise<string | null>;
  readonly client: pg.Client;
  /** What it has written until now. */
  said(): Promise<string>;
  /** In order: what was replayed is whole on disk. Throws when it did not end well. */
  stop(): Promise<void>;
}

const BEGIN = `log=$1 && shift && exec "$@" 2>"$log"`;
/** Each try costs the server a process; what it writes of itself costs it nothing. */
const TRY_MS = 100;
const LOOK_MS = 5;
/** To stop in order: a checkpoint of everything that was replayed. */
const STOP_MS = 600_000;
/** Of an answer of PostgreSQL's; errors of the system, such as EPIPE, have no digit. */
const SQL_STATE = /^(?=.*\d)[0-9A-Z]{5}$/;
/** As the server writes it. */
const AS_TEXT = { getTypeParser: () => (value: string) => value };

export const withOwnFolder = <T>(folder: string, body: (own: string) => Promise<T>): Promise<T> =>
  withFolderBeside(folder, { access: "local all all trust\n", settings: "" }, body);

/** null: it ended before it let anybody in; `words` are its last. */
export async function startIsolated(
  { folder, programs, logs, admin, signal }: Place,
  own: string,
  settings: Readonly<Record<string, string>>,
): Promise<Isolated | { readonly words: string }> {
  const all: Readonly<Record<string, string>> = {
    config_file: join(own, "settings"),
    hba_file: join(own, "access"),
    data_directory: folder,
    listen_addresses: "",
    unix_socket_directories: own,
    archive_mode: "off",
    archive_command: "",
    primary_conninfo: "",
    shared_preload_libraries: "",
    synchronous_standby_names: "",
    ssl: "off",
    log_destination: "stderr",
    logging_collector: "off",
    lc_messages: "C",
    max_connections: "50",
    restore_command: logs === null ? "false" : `cp ${shellQuoted(logs)}/%f "%p"`,
    recovery_target_timeline: "latest",
    ...settings,
  };
  const argv = [programs["postgres"] ?? "postgres", "-D", folder].concat(
    Object.entries(all).flatMap(([name, value]) => ["-c", `${name}=${value}`]),
  );
  const log = join(own, "log");
  const said = async () => (await readText(log)) ?? "";
  const bound = endsWithParent(["sh", "-c", BEGIN, "sh", log, ...argv], "KILL"); // the next restore finds nobody at work
  const server = await start(asOrdinaryUser(bound, folder), {
    stdio: ["ignore", "ignore", "inherit"],
  });
  const connection = { host: own, user: admin, password: "" };
  const client = await connected(server, connection, folder, signal).catch(async (cause: unknown) => {
    await server.stop();
    throw cause;
  });
  if (client === null) {
    await server.stop();
    if (signal.aborted) throw interrupted(folder);
    return { words: await said() };
  }
  return {
    client,
    said,
    async ask(query) {
      const { database, text } = query;
      const asking = new pg.Client({ ...connection, database });
      asking.on("error", () => undefined); // the query itself is told
      try {
        await asking.connect();
        const { rows } = await asking.query<(string | null)[]>({ text, rowMode: "array", types: AS_TEXT });
        return rows[0]?.[0] ?? null;
      } catch (cause) {
        throw notAnswered(cause, query);
      } finally {
        await asking.end();
      }
    },
    async stop() {
      await client.end();
      await server.stop(STOP_MS, "SIGINT");
      const { code } = await server.exited;
      if (code !== 0) throw notStarted(await said(), folder);
    },
    [Symbol.asyncDispose]: () => server.stop(),
  };
}

/** Once it lets somebody in. null: it has ended. */
async function connected(
  server: Child,
  connection: pg.ClientConfig,
  folder: string,
  signal: AbortSignal,
): Promise<pg.Client | null> {
  let ended = false;
  void server.exited.then(() => {
    ended = true;
  });
  /** Its last line says how far the server is. */
  const state = () => readText(join(folder, "postmaster.pid"));
  while (!ended && !signal.aborted) {
    const before = await state();
    const client = new pg.Client({ ...connection, database: "template1" });
    client.on("error", () => undefined); // whoever asks next is told
    try {
      await client.connect();
      return client;
    } catch (cause) {
      // Not yet, or no longer: the socket is missing or breaks, or it says that it starts up or shuts down.
      const { code = "" } = cause as { readonly code?: string };
      if (SQL_STATE.test(code) && !code.startsWith("57P")) throw cause;
      const againMs = clock.nowMs() + TRY_MS;
      do await clock.sleep(LOOK_MS, signal);
      while (!ended && !signal.aborted && clock.nowMs() < againMs && (await state()) === before);
    }
  }
  return null;
}

export const notStarted = (words: string, folder: string): OutlastError =>
  doesNotStart("PostgreSQL", words, folder);

const interrupted = (folder: string): OutlastError =>
  new OutlastError(
    {
      code: "INTERRUPTED",
      definite: false,
      what: "the restore is not finished",
      where: folder,
      next: "ask again in the same words",
    },
    130,
  );
