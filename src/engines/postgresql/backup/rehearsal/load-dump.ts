// Loads a dump into a new PostgreSQL cluster, after creating the roles that it needs.
import { availableParallelism } from "node:os";
import { join } from "node:path";
import pg from "pg";
import { definiteError } from "../../../../core/outcome.ts";
import { isExecutableFile, runCommandOk } from "../../../../platform/runtime/process.ts";
import {
  pipedInto,
  runDumpLoader,
  SCAN_WITHIN_MS,
  scanDump,
  truncatedDumpError,
} from "../../../backup/dump-file.ts";
import type { DumpLoadTask } from "../../../backup/rehearsal-contract.ts";
import {
  postgresqlStartError,
  startIsolatedPostgresql,
  withServerDirectory,
} from "../isolated/isolated-server.ts";
import { describeScript, SCRIPT_LINES, type ScriptContents } from "./dump-contents.ts";

const SUPERUSER = "postgres";
const JOBS_MAX = 8;
const LIST_FILE = "entries";
/** Writes the entries of an archive, except the schema public, to the file $0. */
const LIST_WITHOUT_PUBLIC = `"$@" | grep -avE '^[0-9]+; [0-9]+ [0-9]+ SCHEMA - public ' >"$0"`;
/**
 * For sed. It removes what fails only because the target is a new cluster: the statements of --clean, the schema public, the loading
 * role itself, and the grantors of role memberships. Each rule ends before the first row of data.
 */
const FOR_NEW_CLUSTER = [
  "0,/^(CREATE|COPY|INSERT) /{/^(DROP |ALTER .* DROP |SELECT pg_catalog.lo_unlink)/d}",
  `0,/^(COPY|INSERT) /{/^CREATE (SCHEMA public|ROLE ${SUPERUSER});/d; /^ALTER ROLE ${SUPERUSER} WITH NOSUPERUSER/d; s/^(GRANT .*) GRANTED BY .*;/\\1;/}`,
].join("\n");
/** pg_restore stops reading when it has what it needs, and the decompressor finds damage only at the end of the file. */
const READING_TO_THE_END = ["sh", "-c", '"$@" && cat >/dev/null', "sh"];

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
  file.decompressor === null ? [...argv, "--", file.path] : pipedInto(file, [...READING_TO_THE_END, ...argv]);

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

/** An archive has the definition of its database, with the locale and settings. Under another name, it gets the defaults. */
const createsDatabase = ({ header, database }: DumpLoadTask, contents: ScriptContents): boolean =>
  header.format === "script" ? contents.createsDatabases : header.database === database;

function preparation(task: DumpLoadTask, contents: ScriptContents): string[] {
  const { missingRoles, createdRoles } = contents;
  const { user, database } = task;
  const others = missingRoles.filter(({ name }) => name !== user);
  // A dump without owners, or one that does not mention the application's role, gives that role no access to its tables.
  const roles =
    user === null ||
    createdRoles.includes(user) ||
    (contents.hasOwners && others.length < missingRoles.length)
      ? missingRoles
      : [...others, { name: user, isSuperuser: true }];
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
  // An archive may replace the database postgres, and pg_dumpall --clean replaces template1 first.
  const database = isCreated ? (header.format === "script" ? "postgres" : "template1") : task.database;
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
    return pipedInto(file, ["sh", "-c", 'sed -E -e "$0" | "$@"', FOR_NEW_CLUSTER, ...psql]);
  }
  const isParallel = header.format === "archive" && file.decompressor === null;
  return pgRestore(task, [
    client,
    ...connection,
    "--exit-on-error",
    "--no-tablespaces",
    ...(isCreated ? ["--create", "--clean", "--if-exists"] : []),
    ...(contents.createsPublicSchema ? [`--use-list=${join(socketDirectory, LIST_FILE)}`] : []),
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
    if (contents.createsPublicSchema && task.header.format !== "script") {
      const list = pgRestore(task, [client, "--list"]);
      await runCommandOk(["sh", "-c", LIST_WITHOUT_PUBLIC, join(socketDirectory, LIST_FILE), ...list], {
        signal,
        timeoutMs: SCAN_WITHIN_MS,
      });
    }
    // A script may drop template1, to which this session is connected.
    await server.client.end();
    await runDumpLoader(loadCommand(task, contents, client, socketDirectory), task, signal);
    await server.stop();
  });
}
