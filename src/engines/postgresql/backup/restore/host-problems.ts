// Finds what the restored databases need and this host lacks: locales, libraries, dictionaries, and the collation versions that sorted their indexes.
import pg from "pg";
import * as z from "zod";
import { OutlastError } from "../../../../core/outcome.ts";
import { failing, type Problem, warning } from "../../../../core/problem.ts";
import {
  compareWithCollationsSql,
  type DatabaseFacts,
  databaseFacts,
  databaseFactsSql,
  databaseProblems,
} from "../../checks/database-facts.ts";
import { settingList } from "../delivery/target.ts";
import type { IsolatedPostgresql } from "../isolated/isolated-server.ts";
import { localPreloadPath } from "../../config/setting-lines.ts";

const INSTALL = "install the missing locale, library or file on this host before you start the server";

const preloadsSql = (
  kind: "session" | "local",
): string => `ARRAY(SELECT substring(setting FROM '=(.*)') FROM pg_db_role_setting, unnest(setconfig) AS setting
    WHERE setting ~ '^${kind}_preload_libraries='
      AND (setdatabase = 0 OR setdatabase = (SELECT oid FROM pg_database WHERE datname = current_database())))`;

/** What the sessions of a database load from the host. PostgreSQL's own objects have OIDs below 16384. */
const HOST_FILES_SQL = `SELECT json_build_object(
  'libraries', ARRAY(SELECT DISTINCT probin FROM pg_proc WHERE oid >= 16384 AND probin <> '' ORDER BY 1),
  'dictionaries', ARRAY(SELECT oid::regdictionary::text FROM pg_ts_dict WHERE oid >= 16384 ORDER BY 1),
  'preloads', ${preloadsSql("session")},
  'localPreloads', ${preloadsSql("local")},
  'uninstalledExtensions', ARRAY(SELECT extname FROM pg_extension EXCEPT SELECT name FROM pg_available_extensions ORDER BY 1)
)::text`;
const hostFiles = z.record(
  z.enum(["libraries", "dictionaries", "preloads", "localPreloads", "uninstalledExtensions"]),
  z.array(z.string()),
);

/** Other errors come from a library that has loaded, but must be preloaded, which the isolated server does not do. */
const NOT_LOADED = /^(?:could not (?:access file|load library|open)|incompatible library)/;

/** Returns the server's reason, or throws if `cause` is not a refused query. */
function refusalOf(cause: unknown): string {
  if (!(cause instanceof OutlastError) || cause.failure.code !== "QUERY_REFUSED") throw cause;
  const { message, detail } = cause.failure.cause as Error & { readonly detail?: string };
  return detail === undefined ? message : `${message} (${detail})`;
}

const unusable = (subject: string, reason: string): Problem =>
  failing("DATABASE_UNUSABLE", `${subject} cannot be used on this host: ${reason}`, INSTALL);

/** A file can exist and still not load, as when it was built for another release of the operating system. */
async function unloadableFiles(
  { query }: IsolatedPostgresql,
  database: string,
  reported: DatabaseFacts["missingLibraries"],
): Promise<Problem[]> {
  const { libraries, dictionaries, preloads, localPreloads, uninstalledExtensions } = hostFiles.parse(
    JSON.parse((await query({ database, text: HOST_FILES_SQL })) ?? "null"),
  );
  const probes = [
    ...[
      ...libraries,
      ...preloads.flatMap(settingList),
      ...localPreloads.flatMap(settingList).map(localPreloadPath),
    ]
      .filter((name) => !reported.some(({ library }) => library === name))
      .map((name) => ({ subject: `library ${name}`, text: `LOAD ${pg.escapeLiteral(name)}` })),
    ...dictionaries.map((name) => ({
      subject: `text search dictionary ${name} of database ${database}`,
      text: `SELECT ts_lexize(${pg.escapeLiteral(name)}, 'a')`,
    })),
  ];
  // Queries do not read the control file, so its absence is only a warning.
  const problems: Problem[] = uninstalledExtensions
    .filter((name) => !reported.some(({ extension }) => extension === name))
    .map((name) =>
      warning(
        "DATABASE_UNUSABLE",
        `extension ${name} has no control file on this host, so it cannot be updated, or created from a dump`,
        "install the extension's package on this host",
      ),
    );
  for (const { subject, text } of probes) {
    const reason = await query({ database, text }).then(() => "", refusalOf);
    if (NOT_LOADED.test(reason)) problems.push(unusable(subject, reason));
  }
  return problems;
}

async function problemsOf(server: IsolatedPostgresql, database: string, major: number): Promise<Problem[]> {
  const { query } = server;
  try {
    const facts = databaseFacts.parse(
      JSON.parse((await query({ database, text: databaseFactsSql(major) })) ?? "null"),
    );
    if (facts.collations.length > 0)
      await query({ database, text: compareWithCollationsSql(facts.collations) });
    const problems = databaseProblems(database, { ...facts, inRecovery: false }).map(
      ({ code, what, next }) =>
        code === "DATABASE_UNUSABLE"
          ? failing(code, what, INSTALL)
          : (facts.indexes === null && facts.partitionedTables === null ? warning : failing)(
              code,
              what,
              next,
            ),
    );
    return [...problems, ...(await unloadableFiles(server, database, facts.missingLibraries))];
  } catch (cause) {
    return [unusable(`database ${database}`, refusalOf(cause))];
  }
}

export async function restoredDatabaseProblems(
  server: IsolatedPostgresql,
  databases: readonly string[],
  major: number,
): Promise<Problem[]> {
  const problems: Problem[] = [];
  for (const database of databases) problems.push(...(await problemsOf(server, database, major)));
  // Several databases may need the same library.
  return [...new Map(problems.map((problem) => [problem.what, problem])).values()];
}
