// Loads one script or archive into a running server, after creating the roles and the database that it needs.
import { open, writeFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { text as readStream } from "node:stream/consumers";
import pg from "pg";
import { OWNER_ONLY, readText } from "../../../../platform/runtime/files/files.ts";
import { isExecutableFile, runCommand, startProcess } from "../../../../platform/runtime/process.ts";
import {
  pipedInto,
  readDumpHead,
  SCAN_WITHIN_MS,
  truncatedDumpError,
  unreadableDumpError,
} from "../../../backup/dump-file.ts";
import { type DumpLoadTask, type DumpPart, hostCannotTestError } from "../../../backup/rehearsal-contract.ts";
import { describeScriptStart, listedTableEntries } from "./dump-contents.ts";
import { loadError } from "./load-errors.ts";
import { createScriptFilter, type ScriptFacts, SUPERUSER } from "./script-filter.ts";
import { verifyArchive } from "./verify-archive.ts";

export interface LoadSession {
  readonly task: DumpLoadTask;
  readonly socketDirectory: string;
  readonly serverVersion: number;
  readonly facts: ScriptFacts;
  /** The databases that no dump defines. */
  readonly addedDatabases: Set<string>;
  /** The scripts whose end cannot be told from a cut. */
  readonly unmarkedScripts: string[];
  /** Each call has its own connection, because a script may drop any database. */
  run(statements: readonly string[]): Promise<void>;
  readonly signal: AbortSignal;
}

/** pg_restore skips the WAL of a table's rows only with several jobs. */
export const LOAD_JOBS = Math.min(8, Math.max(2, availableParallelism()));
const LIST_MAX_BYTES = 256 * 1024 * 1024;
const PUBLIC_SCHEMA_ENTRY = /^\d+; \d+ \d+ SCHEMA - public .*/m;
const DISCARD = ["sh", "-c", "cat >/dev/null"];

export const loadLogOf = ({ logDirectory }: DumpLoadTask): string => join(logDirectory, "log");

export async function clientProgram(
  { programs }: DumpLoadTask,
  name: "psql" | "pg_restore" | "pg_verifybackup",
): Promise<string> {
  const program = programs[name];
  if (program !== undefined && (await isExecutableFile(program))) return program;
  throw hostCannotTestError(
    `this PostgreSQL installation has no ${name}`,
    programs["postgres"] ?? "",
    "install its client package; if it is in Outlast's cache, delete its directory there so that it is fetched again",
  );
}

const connectionOptions = ({ socketDirectory }: LoadSession, database: string): string[] => [
  `--host=${socketDirectory}`,
  `--username=${SUPERUSER}`,
  `--dbname=dbname='${database.replaceAll(/['\\]/g, "\\$&")}'`,
];

const psqlCommand = async (session: LoadSession, database: string): Promise<string[]> => [
  await clientProgram(session.task, "psql"),
  ...connectionOptions(session, database),
  "--no-psqlrc",
  "--quiet",
  "--set=ON_ERROR_STOP=1",
  "--output=/dev/null",
];

export const createPendingRoles = ({ facts, run }: LoadSession): Promise<void> =>
  run(
    facts.pendingRoles
      .splice(0)
      .flatMap(({ name, isSuperuser }) => [
        `DO ${pg.escapeLiteral(`BEGIN CREATE ROLE ${pg.escapeIdentifier(name)} LOGIN; EXCEPTION WHEN duplicate_object THEN END`)}`,
        ...(isSuperuser ? [`ALTER ROLE ${pg.escapeIdentifier(name)} SUPERUSER`] : []),
      ]),
  );

async function addDatabase(session: LoadSession, database: string, isSqlAscii: boolean): Promise<void> {
  if (database === "postgres" || session.addedDatabases.has(database)) return;
  const [name, owner] = [database, session.task.user ?? SUPERUSER].map((each) => pg.escapeIdentifier(each));
  const encoding = isSqlAscii ? " ENCODING 'SQL_ASCII' LOCALE 'C'" : "";
  await session.run([`CREATE DATABASE ${name} OWNER ${owner} TEMPLATE template0${encoding}`]);
  session.addedDatabases.add(database);
}

async function failedLoad({ task, serverVersion }: LoadSession, path: string): Promise<Error> {
  return loadError((await readText(loadLogOf(task))) ?? "", path, serverVersion);
}

/** Pipes the script that `producer` prints through the filter into `consumer`. */
async function pipeScript(
  session: LoadSession,
  path: string,
  producer: readonly string[],
  consumer: readonly string[],
): Promise<void> {
  const filter = createScriptFilter(session.facts, session.serverVersion);
  await using log = await open(loadLogOf(session.task), "w", OWNER_ONLY);
  await using client = await startProcess(consumer, { stdio: ["pipe", "ignore", log.fd] });
  await using reader = await startProcess(producer, { stdio: ["ignore", "pipe", "pipe"] });
  const { stdout, stderr } = reader.process;
  const { stdin } = client.process;
  if (stdout === null || stderr === null || stdin === null) throw new TypeError("a process lacks its pipes");
  const readerErrors = readStream(stderr);
  const read: { ending?: ReturnType<typeof filter.finish>["ending"] } = {};
  async function* filtered(chunks: AsyncIterable<string>) {
    for await (const chunk of chunks) {
      const text = filter.push(chunk);
      await createPendingRoles(session);
      yield text;
    }
    const { text, ending } = filter.finish();
    read.ending = ending;
    await createPendingRoles(session);
    yield text;
  }
  const piped = await pipeline(stdout.setEncoding("latin1"), filtered, stdin.setDefaultEncoding("latin1"), {
    signal: session.signal,
  }).then(
    () => null,
    (cause: Error) => cause,
  );
  session.signal.throwIfAborted();
  const { code } = await client.exited;
  // A client that has stopped at an error cuts the reader off, which then has nothing to report.
  if (read.ending !== undefined) {
    const [message = ""] = (await readerErrors).trim().split("\n");
    if (message.startsWith("pg_restore: error")) throw loadError(message, path, session.serverVersion);
    if ((await reader.exited).code !== 0 || (message !== "" && !message.startsWith("pg_restore")))
      throw unreadableDumpError(path, message || "the dump could not be read to its end");
    if (read.ending === "truncated") throw truncatedDumpError(path);
  }
  if (code !== 0) throw await failedLoad(session, path);
  if (piped !== null) throw piped;
  if (read.ending === "unmarked") session.unmarkedScripts.push(path);
}

async function loadScript(session: LoadSession, { file, database }: DumpPart): Promise<void> {
  const start = describeScriptStart((await readDumpHead(file, session.signal)).toString("latin1"));
  if (start.needsDatabase) await addDatabase(session, database, start.isSqlAscii);
  if (start.createsDefaultDatabase) await session.run(["DROP DATABASE postgres"]);
  // pg_dumpall --clean replaces template1 first.
  const first = start.needsDatabase ? database : start.createsDefaultDatabase ? "template1" : "postgres";
  await pipeScript(session, file.path, pipedInto(file, ["cat"]), await psqlCommand(session, first));
}

async function loadArchive(
  session: LoadSession,
  { file, header, database }: DumpPart,
  pgRestore: string,
): Promise<void> {
  const { facts, signal, serverVersion } = session;
  const restore = (...options: string[]): readonly string[] =>
    file.decompressor === null
      ? [pgRestore, ...options, "--", file.path]
      : [
          "sh",
          "-c",
          '"$1" -dc <"$0" 2>/dev/null | { shift; exec "$@"; }',
          file.path,
          file.decompressor,
          pgRestore,
          ...options,
        ];
  const list = await runCommand(restore("--create", "--list"), {
    signal,
    timeoutMs: SCAN_WITHIN_MS,
    outputMaxBytes: LIST_MAX_BYTES,
  });
  if (list.code !== 0) throw loadError(list.stderr, file.path, serverVersion);
  // An archive has the definition of its database, with the locale and settings. Under another name, it gets the defaults.
  const isCreated = header.database === database;
  if (!isCreated) await addDatabase(session, database, false);
  if (isCreated && database === "postgres") await session.run(["DROP DATABASE postgres"]);
  const [first, create] = isCreated ? ["template1", ["--create"]] : [database, []];
  // A newer pg_restore sends settings that this server rejects.
  const parts = [session.task, ...(session.task.following ?? [])];
  if (parts.some((part) => Number(part.header.clientVersion) > serverVersion))
    return await pipeScript(
      session,
      file.path,
      restore(...create, "--file=-"),
      await psqlCommand(session, first),
    );

  const definitionsFrom = facts.tables.length;
  await pipeScript(session, file.path, restore("--create", "--schema-only", "--file=-"), DISCARD);
  facts.tables.length = definitionsFrom;
  for (const entry of listedTableEntries(list.stdout)) facts.tables.push(entry);
  const listFile = join(session.socketDirectory, "entries");
  await writeFile(listFile, list.stdout.replace(PUBLIC_SCHEMA_ENTRY, ""));
  // pg_restore can seek, and so work in parallel, only in an uncompressed file.
  const jobs = header.format === "archive" && file.decompressor === null ? [`--jobs=${LOAD_JOBS}`] : [];
  const options = ["--exit-on-error", "--no-tablespaces", `--use-list=${listFile}`, ...create, ...jobs];
  const { code, stderr } = await runCommand(restore(...connectionOptions(session, first), ...options), {
    signal,
    timeoutMs: 7 * SCAN_WITHIN_MS,
  });
  await writeFile(loadLogOf(session.task), stderr, { mode: OWNER_ONLY });
  if (code !== 0) throw await failedLoad(session, file.path);
}

export async function loadPart(session: LoadSession, part: DumpPart): Promise<void> {
  if (part.header.format === "script") return await loadScript(session, part);
  const pgRestore = await clientProgram(session.task, "pg_restore");
  const verified = verifyArchive(part, pgRestore, session.signal);
  if (part.header.format === "tar") await verified; // pg_restore can loop for ever at the end of a truncated tar file.
  // Damage explains a failed load, so its error comes first.
  const steps = [verified, loadArchive(session, part, pgRestore)];
  for (const result of await Promise.allSettled(steps)) if (result.status === "rejected") throw result.reason;
}
