// Finds what does not work in a running copy: corrupt tables, and objects that depend on something that the backup lacks.
import { failing, type Problem, warning } from "../../../../core/problem.ts";
import { refusalNumberOf } from "../isolated-server.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import {
  describeObject,
  describeObjects,
  displayAccount,
  listStoredObjects,
  missingDefiners,
  type StoredObject,
} from "./definers.ts";
import { isUserDatabase, listUserTables, qualifiedName } from "./inventory.ts";
import type { ServerProduct } from "./products.ts";
import { type ProgramReference, programReferences } from "./program-references.ts";

const UNKNOWN_DATABASE_OR_TABLE = [1049, 1146];
const UNKNOWN_DEFINER = 1449;
const REMEDY =
  "include what it needs in the backup; if production lacks that too, correct or drop the object there";

/** Opens a table or view without reading it. Returns the server's error number, or 0. */
const openingError = (query: MariadbRowQuery, database: string, name: string): Promise<number> =>
  query(`SELECT 1 FROM ${qualifiedName(database, name)} LIMIT 0`).then(
    () => 0,
    (cause: unknown) => refusalNumberOf(cause) || Promise.reject(cause as Error),
  );

async function corruptTables(query: MariadbRowQuery): Promise<Problem[]> {
  const problems: Problem[] = [];
  for (const { database, table } of await listUserTables(query)) {
    const messages = await query(`CHECK TABLE ${qualifiedName(database, table)}`);
    if (messages.some(({ Msg_type: type }) => String(type).toLowerCase() === "error"))
      problems.push(
        failing(
          "INDEX_CORRUPT",
          `CHECK TABLE reports that the table ${database}.${table} or one of its indexes is corrupt`,
          "run CHECK TABLE in production, rebuild the table there if it is corrupt too, and take a new full backup",
        ),
      );
  }
  return problems;
}

async function invalidViews(query: MariadbRowQuery, views: readonly StoredObject[]): Promise<Problem[]> {
  const problems: Problem[] = [];
  for (const view of views) {
    const error = await openingError(query, view.database, view.name);
    const cause = `${describeObject(view)} cannot be queried (error ${error}): it needs a table, column, function or privilege that the backup lacks`;
    if (error !== 0 && error !== UNKNOWN_DEFINER) problems.push(failing("DEPENDENCY_MISSING", cause, REMEDY));
  }
  return problems;
}

/** The bodies in information_schema have lost the escapes in their strings. */
async function definitionOf(
  query: MariadbRowQuery,
  { kind, database, name, body }: StoredObject,
): Promise<string> {
  if (body !== null) return body;
  const [row = {}] = await query(`SHOW CREATE ${kind} ${qualifiedName(database, name)}`);
  return String(Object.entries(row).find(([column]) => /^(?:Create |SQL Original)/.test(column))?.[1]);
}

/** A broken trigger blocks every write. Another program may be unused, or expect its caller to create a temporary table. */
async function brokenPrograms(query: MariadbRowQuery, programs: readonly StoredObject[]): Promise<Problem[]> {
  const definitions: string[] = [];
  for (const program of programs) definitions.push(await definitionOf(query, program));
  const references = programReferences(definitions);
  const names = new Set(programs.map(({ database, name }) => `${database}.${name}`.toLowerCase()));
  const isMissing = async ({ kind, database, name }: ProgramReference, own: string): Promise<boolean> => {
    if (kind === "table")
      return UNKNOWN_DATABASE_OR_TABLE.includes(await openingError(query, database ?? own, name));
    const procedureOrPackage = [`${database ?? own}.${name}`, `${own}.${database}`];
    return (
      isUserDatabase(database ?? own) && !procedureOrPackage.some((each) => names.has(each.toLowerCase()))
    );
  };
  const problems: Problem[] = [];
  for (const [index, program] of programs.entries())
    for (const reference of references[index] ?? []) {
      if (program.kind.startsWith("package") || !(await isMissing(reference, program.database))) continue;
      const { kind, database, name } = reference;
      const cause = `${describeObject(program)} needs the ${kind} ${database ?? program.database}.${name}, which the backup lacks`;
      const remedy =
        kind === "table"
          ? REMEDY
          : "dump with --routines; if production lacks the procedure too, correct or drop the object there";
      problems.push((program.kind === "trigger" ? failing : warning)("DEPENDENCY_MISSING", cause, remedy));
      break;
    }
  return problems;
}

export async function findDefects(
  query: MariadbRowQuery,
  product: ServerProduct,
  verifiesIndexes: boolean,
): Promise<Problem[]> {
  const stored = await listStoredObjects(query, product);
  const definerProblems = (await missingDefiners(query, stored)).map(({ account, objects }) =>
    failing(
      "DEPENDENCY_MISSING",
      `the backup's accounts do not include ${displayAccount(account)}, the DEFINER of ${describeObjects(objects)}`,
      "create that account in production, or give the objects another DEFINER, and take a new backup",
    ),
  );
  return [
    ...(verifiesIndexes ? await corruptTables(query) : []),
    ...definerProblems,
    ...(await invalidViews(
      query,
      stored.filter(({ kind }) => kind === "view"),
    )),
    ...(await brokenPrograms(
      query,
      stored.filter(({ kind }) => kind !== "view"),
    )),
  ];
}
