// Describes a finished load: what Outlast added, and what shows that the dump is not the whole database.
import { type Problem, unverified, warning } from "../../../../core/problem.ts";
import type { LoadedDump } from "../../../backup/rehearsal-contract.ts";
import type { IsolatedSession } from "../isolated/login.ts";
import { tablesWithoutData } from "./dump-contents.ts";
import { openCatalogSession, userDatabases, USER_TABLES } from "./inventory.ts";
import type { LoadSession } from "./load-part.ts";

/** Nobody expects the rows of an unlogged table to survive. */
const EMPTY_TABLES = `SELECT name, label FROM (${USER_TABLES}) tables WHERE is_logged AND pg_relation_size(oid) = 0`;

async function omittedTables({ facts, signal }: LoadSession, login: IsolatedSession): Promise<string[]> {
  const candidates = tablesWithoutData(facts.tables);
  const omitted: string[] = [];
  for (const database of candidates.size === 0 ? [] : await userDatabases(login)) {
    await using session = await openCatalogSession(login, database, signal);
    const { rows } = await session.client.query<{ name: string; label: string }>(EMPTY_TABLES);
    for (const { name, label } of rows) if (candidates.has(label)) omitted.push(`${database}.${name}`);
  }
  return omitted;
}

function additionsOf({ facts, addedDatabases, task }: LoadSession, isUserElevated: boolean): string[] {
  const roles = [...facts.knownRoles].filter((name) => !facts.definedRoles.has(name));
  function describeRole(name: string): string {
    if (isUserElevated && name === task.user)
      return `the role ${name}, as a superuser without a password, because the dump gives it no privileges`;
    if (!facts.elevatedRoles.has(name)) return `the role ${name}, without a password or memberships`;
    return `the role ${name}, without a password or memberships, and as a superuser${name === task.user ? "" : " during the load only"}, because it owns an event trigger, foreign-data wrapper or subscription`;
  }
  return [
    ...roles.map(describeRole),
    ...[...addedDatabases].map((name) => `the database ${name}, without production's locale and settings`),
    ...(facts.seen.has("tablespaces") ? ["the default tablespace, in place of the dump's tablespaces"] : []),
  ];
}

function problemsOf({ facts: { seen }, serverVersion, task, unmarkedScripts }: LoadSession): Problem[] {
  const source = Number(task.header.version ?? serverVersion);
  return [
    seen.has("row security on") &&
      seen.has("policies") &&
      unverified(
        "DUMP_FILTERED",
        "the dump was taken with --enable-row-security, so it has only the rows that the policies show to its role",
        "take it without that option, as a role with BYPASSRLS",
      ),
    unmarkedScripts.length > 0 &&
      unverified(
        "DUMP_END_UNKNOWN",
        "the script lacks pg_dump's comments, so a cut between two statements would not show",
        "let the program that writes it keep the comments",
      ),
    seen.has("newer setting") &&
      warning(
        "DUMP_VERSION_DIFFERS",
        `a newer pg_dump wrote the dump, and PostgreSQL ${serverVersion} rejects its SET transaction_timeout; Outlast left that out, but psql and pg_restore report an error`,
        `take dumps with the pg_dump of PostgreSQL ${serverVersion}`,
      ),
    source !== serverVersion &&
      warning(
        "DUMP_VERSION_DIFFERS",
        `the dump comes from PostgreSQL ${source}, and was loaded into PostgreSQL ${serverVersion}`,
        `recover into PostgreSQL ${serverVersion} too, or rehearse with production's version`,
      ),
  ].filter((problem) => problem !== false);
}

export async function describeLoad(
  session: LoadSession,
  login: IsolatedSession,
  isUserElevated: boolean,
): Promise<LoadedDump> {
  const omitted = await omittedTables(session, login);
  const loaded = { additions: additionsOf(session, isUserElevated), problems: problemsOf(session) };
  if (
    omitted.length === 0 ||
    session.facts.seen.has("opening comment") ||
    session.facts.tables.some(({ isData }) => isData)
  )
    return { ...loaded, omittedTables: omitted };
  // Such a file, as Rails writes one, was never meant to have rows.
  const schemaOnly = unverified(
    "DUMP_FILTERED",
    "the script defines a schema, and has none of the application's rows",
    "rehearse the dump that has the data too",
  );
  return { ...loaded, problems: [...loaded.problems, schemaOnly] };
}
