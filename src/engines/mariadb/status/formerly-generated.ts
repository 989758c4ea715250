// Remembers the tables that the row comparison cannot cover and whose generated values may differ (uncompared-tables.ts), so that
// they are still reported once their columns have been made ordinary ones. That keeps the values, different or not. The binlog shows the
// tables for which that happened before they were noticed (redefined-tables.ts).
//
// The list is a file in the data directory, so a clone replaces it together with the values that it describes. A promoted member
// keeps reporting it, because the former primary has the original values and no list. Its clones inherit the list, and
// a comparison with it clears nothing that is on the list.
import { join } from "node:path";
import { type Problem, warning } from "../../../core/problem.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { diskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { mariadbLiteral } from "../config/settings.ts";
import type { MariadbRow } from "../connection/pool.ts";
import { mariadbLayout } from "../layout.ts";
import { storedLines, type StoredTexts } from "../replication/stored-texts.ts";
import { checkpointFileOf, findRedefinedTables, type RedefinitionSearch } from "./redefined-tables.ts";
import { listSomeNames } from "./unclonable-tables.ts";
import type { UncomparedTables } from "./uncompared-tables.ts";

const LIST_FILE = "outlast.uncompared";
/** A line is one of these, followed by DATABASE.TABLE. */
const [GENERATED, FORMER] = ["generated ", "former "];
/** A single failure is normal while the server restarts. */
const FAILED_SEARCHES_MAX = 3;

export interface FormerlyGeneratedTables {
  /** Brings the file up to date. `atRisk` tables have just been seen to be at risk, and all rows of `compared` have been compared. `query` returns null if it fails. */
  update(
    query: (text: string) => Promise<readonly MariadbRow[] | null>,
    found: { readonly atRisk?: readonly string[]; readonly compared?: string },
  ): Promise<void>;
  /** Call it at the start of a pass. Returns whether it succeeded. */
  searchBinlog(search: RedefinitionSearch): Promise<boolean>;
  /** For a search that could not begin. */
  recordFailedSearch(cause: string): void;
  isFormer(name: string): boolean;
  /** Whether no table is a former one. */
  isEmpty(): boolean;
  /** Reads the file without changing it, and returns the tables to report. `isUnsearched` keeps a failed search reported. */
  reload(isUnsearched: boolean): Promise<readonly string[]>;
  problems(isPrimary: boolean): Problem[];
}

const existsQuery = (name: string): string =>
  `SELECT 1 FROM information_schema.TABLES WHERE CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) = BINARY ${mariadbLiteral(name)}`;
const namesWith = (prefix: string, text: string): string[] =>
  text.split("\n").flatMap((line) => (line.startsWith(prefix) ? line.slice(prefix.length) : []));

export async function readListedTables(
  datadir: string,
): Promise<{ readonly generated: readonly string[]; readonly former: readonly string[] }> {
  const text = (await readText(join(datadir, LIST_FILE))) ?? "";
  return { generated: namesWith(GENERATED, text), former: namesWith(FORMER, text) };
}

/** The name in outlast.kept under which a primary leaves its former tables for clones, one per line. */
export const INHERITED_TABLES = "formerly generated";

/** Stands for the tables that a promoted member has yet to find in its binlog. */
export const UNKNOWN_TABLES = "*.*";

export const inheritedTablesOf = (texts: StoredTexts): string[] => storedLines(texts, INHERITED_TABLES);

/** `atEnd` are the source's texts after the load, when a search that was running at the snapshot has normally ended. Null if it did not answer. */
export const inheritedTablesAfter = (atSnapshot: StoredTexts, atEnd: StoredTexts | null): string[] => [
  ...new Set([
    ...inheritedTablesOf(atSnapshot).filter((name) => name !== UNKNOWN_TABLES),
    ...inheritedTablesOf(atEnd ?? atSnapshot),
  ]),
];

export async function recordInheritedTables(
  stagingDirectory: string,
  atSnapshot: StoredTexts,
  atEnd: StoredTexts | null,
): Promise<void> {
  const lines = inheritedTablesAfter(atSnapshot, atEnd).map((name) => `${FORMER}${name}\n`);
  if (lines.length > 0) await writeFileAtomic(join(stagingDirectory, LIST_FILE), lines.join(""));
}

export function formerlyGeneratedTables(
  member: Pick<MemberSpec, "name" | "address" | "memberDirectory">,
  uncompared: Pick<UncomparedTables, "isListed" | "isAtRisk">,
): FormerlyGeneratedTables {
  const { name: site, memberDirectory } = member;
  const { datadir } = mariadbLayout(memberDirectory);
  const file = join(datadir, LIST_FILE);
  let former: readonly string[] = [];
  let failure: Problem | null = null;
  let searchFailure = { count: 0, cause: "" };

  function recordFailedSearch(cause: string): void {
    searchFailure = { count: searchFailure.count + 1, cause };
  }

  async function rewrite(
    query: Parameters<FormerlyGeneratedTables["update"]>[0],
    { atRisk = [], compared }: Parameters<FormerlyGeneratedTables["update"]>[1],
    redefined: readonly string[] = [],
  ): Promise<void> {
    const text = (await readText(file)) ?? "";
    const [generated, changed] = [new Set(atRisk), new Set([...namesWith(FORMER, text), ...redefined])];
    // A table that was dropped or renamed while it was at risk is forgotten, because it is found again under a new name.
    for (const name of namesWith(GENERATED, text))
      if (!uncompared.isListed() || uncompared.isAtRisk(name)) generated.add(name);
      else if ((await query(existsQuery(name)))?.length !== 0) changed.add(name);
    if (compared !== undefined) for (const names of [generated, changed]) names.delete(compared);
    former = [...changed].sort();
    const lines = [
      ...[...generated].sort().map((name) => GENERATED + name),
      ...former.map((name) => FORMER + name),
    ];
    const updated = lines.map((line) => `${line}\n`).join("");
    if (updated !== text) await writeFileAtomic(file, updated);
  }

  return {
    async update(query, found) {
      try {
        await rewrite(query, found);
        failure = null;
      } catch (cause) {
        if ((cause as NodeJS.ErrnoException).code === "ENOENT") return; // The data directory is being replaced.
        const { what, next } = diskFailure(cause);
        failure = warning("CHECK_FAILED", `cannot update ${file}: ${what}`, next);
      }
    },
    async searchBinlog(search) {
      try {
        await findRedefinedTables(member, search, async (tables) => {
          const names = tables.map(({ database, table }) => `${database}.${table}`);
          const redefined = names.filter((name) => !uncompared.isAtRisk(name));
          if (redefined.length > 0) await rewrite(search.query, {}, redefined);
        });
        searchFailure = { count: 0, cause: "" };
        return true;
      } catch (cause) {
        if (!search.signal.aborted) recordFailedSearch(errorMessage(cause));
        return false;
      }
    },
    recordFailedSearch,
    isFormer: (name) => former.includes(name),
    isEmpty: () => former.length === 0,
    async reload(isUnsearched) {
      ({ former } = await readListedTables(datadir));
      failure = null;
      if (!isUnsearched) searchFailure = { count: 0, cause: "" };
      return former;
    },
    problems(isPrimary) {
      const problem = warning(
        "GENERATED_VALUES_DIFFER",
        `${site} may still have other values than ${isPrimary ? "a former primary" : "the primary"} in tables that had stored generated columns and have not been compared since: ${listSomeNames(former)}`,
        isPrimary
          ? `to keep the original values, switch over to the former primary if it has not been cloned since, or, if it reports REPLICA_DIVERGED, copy the rows from it and remove ${file} here, and then reinitialise each site that still reports this; to keep those of ${site}, reinitialise every other site, then remove ${file} on every site`
          : `if the primary reports this too, follow its remedy; otherwise run 'outlast reinitialise ${site} --reason TEXT' before rows of a table without a primary key change again; if you made the columns virtual or dropped the tables, remove ${file} instead`,
      );
      const unsearched = warning(
        "CHECK_FAILED",
        `${site} cannot search its binlog for changed generated columns: ${searchFailure.cause}`,
        `if no stored generated column has been made an ordinary one lately, run FLUSH BINARY LOGS there and remove ${checkpointFileOf(memberDirectory)}; otherwise run 'outlast reinitialise ${site} --reason TEXT'`,
      );
      return [
        ...(former.length > 0 ? [problem] : []),
        ...(failure === null ? [] : [failure]),
        ...(searchFailure.count >= FAILED_SEARCHES_MAX ? [unsearched] : []),
      ].map((each) => ({ ...each, severity: "unknown" }));
    },
  };
}
