// Finds the objects of a running copy that depend on something that the backup lacks. A dependency that PostgreSQL records already fails
// the load. These are the ones that it does not record: the bodies of functions, and the files of foreign tables.
import type pg from "pg";
import { failing, type Problem, warning, worstFirst } from "../../../../core/problem.ts";
import type { IsolatedSession } from "../isolated/login.ts";
import { verifyRelations } from "./amcheck.ts";
import { openCatalogSession, userDatabases } from "./inventory.ts";

const PROBLEMS_MAX = 20;
const USER_FUNCTIONS = `pg_proc p JOIN pg_language l ON l.oid = prolang WHERE p.oid >= 16384
  AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e')`;
const SQL_FUNCTIONS = `SELECT p.oid, p.oid::regprocedure::text AS name FROM ${USER_FUNCTIONS} AND lanname = 'sql' AND prosqlbody IS NULL`;
const TRIGGER_FUNCTIONS = `SELECT p.oid::regprocedure::text AS name, prosrc AS body FROM ${USER_FUNCTIONS} AND lanname = 'plpgsql'
  AND EXISTS (SELECT FROM pg_trigger WHERE tgfoid = p.oid AND tgenabled IN ('O', 'A'))`;
const FILE_TABLES = `SELECT ftrelid::regclass::text AS name FROM pg_foreign_table JOIN pg_foreign_server s ON s.oid = ftserver
  JOIN pg_foreign_data_wrapper w ON w.oid = srvfdw JOIN pg_proc p ON p.oid = fdwhandler WHERE proname = 'file_fdw_handler'`;
/** The caller's search path is unknown, so a name may be in any schema. */
const SEARCH_ALL_SCHEMAS = `SELECT set_config('search_path', string_agg(quote_ident(nspname), ',' ORDER BY nspname <> 'public'), false),
  set_config('check_function_bodies', 'on', false) FROM pg_namespace WHERE nspname !~ '^pg_|^information_schema$'`;
/** The message names the object, and quotes no row. */
const MISSING_OBJECT = /^(?:relation|schema|function|type) .* does not exist$/;
const NAME = String.raw`(?:"[^"]+"|[\p{L}_][\p{L}\d_$]*)`;
const WRITTEN_TABLE = new RegExp(
  String.raw`\b(?:insert\s+into|delete\s+from(?:\s+only)?)\s+(${NAME}(?:\.${NAME})?)`,
  "giu",
);
/** Any other name may be that of a temporary table, which the caller creates. */
const PERMANENT_TABLE = new RegExp(String.raw`^(?!"?pg_temp"?\.)${NAME}\.${NAME}$`, "iu");
const COMMENT_OR_STRING = /--.*|\/\*[^]*?\*\/|'[^']*'|(\$\w*\$)[^]*?\1/g;
/** Such a function may expect the table to be absent. */
const CHECKS_OR_CREATES =
  /\b(?:create|to_regclass|undefined_table|others|pg_class|pg_tables|information_schema)\b/i;

/** Pure. The tables into which a PL/pgSQL body inserts, or from which it deletes, by their literal names. */
export function writtenTables(body: string): string[] {
  const code = body.replaceAll(COMMENT_OR_STRING, " ");
  return CHECKS_OR_CREATES.test(code)
    ? []
    : [...new Set([...code.matchAll(WRITTEN_TABLE)].map(([, name = ""]) => name))];
}

/** A broken trigger blocks every write. Another function may be unused. */
async function brokenFunctions(client: pg.Client, database: string): Promise<Problem[]> {
  const { rows: sqlFunctions } = await client.query<{ oid: number; name: string }>(SQL_FUNCTIONS);
  const { rows: triggers } = await client.query<{ name: string; body: string }>(TRIGGER_FUNCTIONS);
  await client.query(SEARCH_ALL_SCHEMAS);
  const probes = [
    ...sqlFunctions.map(({ oid, name }) => ({
      name,
      text: "SELECT fmgr_sql_validator($1)",
      value: String(oid),
      report: warning,
    })),
    ...triggers.flatMap(({ name, body }) =>
      writtenTables(body).map((value) => ({
        name,
        text: "SELECT $1::text::regclass",
        value,
        report: PERMANENT_TABLE.test(value) ? failing : warning,
      })),
    ),
  ];
  const problems: Problem[] = [];
  for (const { name, text, value, report } of probes)
    await client.query(text, [value]).catch((cause: pg.DatabaseError) => {
      if (cause.severity !== "ERROR") throw cause;
      if (MISSING_OBJECT.test(cause.message))
        problems.push(
          report(
            "DEPENDENCY_MISSING",
            `the function ${name} of the database ${database} needs something that the backup lacks: ${cause.message}`,
            "unless it is a temporary table, include that object in the dump; if production lacks it too, correct or drop the function there",
          ),
        );
    });
  return problems;
}

/** Production's logs are often read this way, so it does not fail the backup. */
const fileTables = async (client: pg.Client, database: string): Promise<Problem[]> =>
  (await client.query<{ name: string }>(FILE_TABLES)).rows.map(({ name }) =>
    warning(
      "DEPENDENCY_MISSING",
      `the foreign table ${name} of the database ${database} reads a file or program of the server's host, which is not in the backup`,
      "back that file up separately",
    ),
  );

/** A physical backup has every object, and a dump's indexes have just been built. */
export async function findPostgresqlDefects(
  login: IsolatedSession,
  { isFromDump, verifiesIndexes }: { readonly isFromDump: boolean; readonly verifiesIndexes: boolean },
  signal: AbortSignal,
): Promise<Problem[]> {
  const [defects, notes]: [Problem[][], Problem[][]] = [[], []];
  for (const [index, database] of (await userDatabases(login)).entries()) {
    const open = () => openCatalogSession(login, database, signal);
    await using session = await open();
    notes.push(await fileTables(session.client, database));
    if (isFromDump) defects.push(await brokenFunctions(session.client, database));
    else if (verifiesIndexes) defects.push(await verifyRelations(open, database, index === 0));
  }
  return worstFirst([...defects, ...notes].flat()).slice(0, PROBLEMS_MAX);
}
