// Loads a dump into a new PostgreSQL cluster, after creating the roles that it needs.
import { availableParallelism } from "node:os";
import pg from "pg";
import { definiteError } from "../../../../core/outcome.ts";
import { isExecutableFile, runCommandOk } from "../../../../platform/runtime/process.ts";
import { pipedInto, runDumpLoader, scanDump, truncatedDumpError } from "../../../backup/dump-file.ts";
import type { DumpLoadTask } from "../../../backup/rehearsal-contract.ts";
import {
  postgresqlStartError,
  startIsolatedPostgresql,
  withServerDirectory,
} from "../isolated/isolated-server.ts";
import { describeScript, SCRIPT_LINES, type ScriptContents } from "./dump-contents.ts";

const SUPERUSER = "postgres";
const JOBS_MAX = 8;
/** pg_dumpall creates every role, including the one that loads its script. */
const WITHOUT_SUPERUSER = ["sh", "-c", `sed '0,/^CREATE ROLE ${SUPERUSER};/{//d}' | "$@"`, "sh"];

async function clientProgram({ programs, header }: DumpLoadTask): Promise<string> {
  const name = header.format === "script" ? "psql" : "pg_restore";
  const program = programs[name];
  if (program !== undefined && (await isExecutableFile(program))) return program;
  throw definiteError(
    "ENGINE_NOT_AVAILABLE",
    3,
    `this PostgreSQL installation has no ${name}`,
    programs["postgres"] ?? "",
    "install its client package; if it is in Outlast's cache, delete its directory there so that it is fetched again",
  );
}

/** pg_restore can seek, and so work in parallel, only in an uncompressed file. */
const pgRestore = ({ file }: DumpLoadTask, argv: readonly string[]): readonly string[] =>
  file.decompressor === null ? [...argv, "--", file.path] : pipedInto(file, argv);

async function inspect(task: DumpLoadTask, client: string, signal: AbortSignal): Promise<ScriptContents> {
  const { file, header } = task;
  const script =
    header.format === "script"
      ? pipedInto(file, ["cat"])
      : pgRestore(task, [client, "--create", "--schema-only", "--file=-"]);
  const contents = describeScript(await scanDump(file.path, script, SCRIPT_LINES, signal));
  if (!contents.isComplete) throw truncatedDumpError(file.path);
  return contents;
}

/** An archive has the definition of its database, with the locale and settings. Under another name, the database gets the defaults. */
const createsDatabase = ({ header, database }: DumpLoadTask, contents: ScriptContents): boolean =>
  header.format === "script" ? contents.createsDatabases : header.database === database;

function preparation(task: DumpLoadTask, contents: ScriptContents): string[] {
  const { missingRoles, createdRoles } = contents;
  const { user, database } = task;
  const isKnown =
    user === null || createdRoles.includes(user) || missingRoles.some(({ name }) => name === user);
  // A dump that does not mention the application's role grants it nothing.
  const roles = [...missingRoles, ...(isKnown ? [] : [{ name: user, isSuperuser: true }])];
  const needsDatabase = !createsDatabase(task, contents) && database !== "postgres";
  const owner = user === null || createdRoles.includes(user) ? SUPERUSER : user;
  return [
    ...roles
      .filter(({ name }) => name !== SUPERUSER)
      .map(
        ({ name, isSuperuser }) =>
          `CREATE ROLE ${pg.escapeIdentifier(name)} LOGIN${isSuperuser ? " SUPERUSER" : ""}`,
      ),
    ...(needsDatabase
      ? [`CREATE DATABASE ${pg.escapeIdentifier(database)} OWNER ${pg.escapeIdentifier(owner)}`]
      : []),
  ];
}

function loadCommand(task: DumpLoadTask, contents: ScriptContents, client: string, socketDirectory: string) {
  const { file, header } = task;
  const isCreated = createsDatabase(task, contents);
  const database = isCreated ? "template1" : task.database;
  const connection = [
    `--host=${socketDirectory}`,
    `--username=${SUPERUSER}`,
    `--dbname=dbname='${database.replaceAll(/['\\]/g, "\\$&")}'`,
  ];
  if (header.format === "script") {
    const psql = [
      client,
      ...connection,
      "--no-psqlrc",
      "--quiet",
      "--set=ON_ERROR_STOP=1",
      "--output=/dev/null",
    ];
    return pipedInto(
      file,
      contents.createdRoles.includes(SUPERUSER) ? [...WITHOUT_SUPERUSER, ...psql] : psql,
    );
  }
  const isParallel = header.format === "archive" && file.decompressor === null;
  return pgRestore(task, [
    ...[client, ...connection, "--exit-on-error", "--no-tablespaces"],
    ...(isCreated ? ["--create", "--clean", "--if-exists"] : []),
    ...(isParallel ? [`--jobs=${Math.min(JOBS_MAX, availableParallelism())}`] : []),
  ]);
}

export async function loadPostgresqlDump(task: DumpLoadTask, signal: AbortSignal): Promise<void> {
  const { programs, dataDirectory: directory } = task;
  const client = await clientProgram(task);
  const contents = await inspect(task, client, signal);
  await runCommandOk(
    [
      programs["initdb"] ?? "initdb",
      "-D",
      directory,
      "-U",
      SUPERUSER,
      "--locale=C.UTF-8",
      "--auth=trust",
      "--no-sync",
    ],
    { signal },
  );
  await withServerDirectory(directory, async (socketDirectory) => {
    const spec = { directory, signal, programs, walDirectory: null, admin: SUPERUSER };
    const started = await startIsolatedPostgresql(spec, socketDirectory, {});
    if ("serverLog" in started) throw postgresqlStartError(started.serverLog, directory);
    await using server = started;
    for (const statement of preparation(task, contents)) await server.client.query(statement);
    // A script may drop template1, to which this session is connected.
    await server.client.end();
    await runDumpLoader(loadCommand(task, contents, client, socketDirectory), task, signal);
    await server.stop();
  });
}
