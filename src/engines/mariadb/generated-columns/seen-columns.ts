// Keeps the list of the dependent columns (setting-free.ts) that a site has seen. A column stays on it after it has been dropped or made
// an ordinary one, because its values may live on.
//
// The list is a file in the data directory, so a clone replaces it together with the values that it describes: by the list of its source.
import { join } from "node:path";
import { type Problem, unverified } from "../../../core/problem.ts";
import { expendableAdvice } from "../../../core/plan/expendable.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { mariadbLayout } from "../layout.ts";
import { storedLines, type StoredTexts } from "../replication/stored-texts.ts";
import { listSomeNames } from "../status/unclonable-tables.ts";
import { unacceptedColumns } from "./setting-free.ts";

const LIST_FILE = "outlast.uncompared";
/** Release 0.1.0 wrote both prefixes, each followed by DATABASE.TABLE. */
const LISTED_NAME = /(?<=^(?:former|generated) ).+/gm;

/** The name in outlast.kept under which a primary leaves its list for clones, one column per line. */
export const INHERITED_COLUMNS = "formerly generated";

/** Stands for columns whose names are unknown, such as those that a promoted member has yet to find in its binlog. */
export const UNKNOWN_COLUMNS = "*.*";

/** Returns DATABASE.TABLE.COLUMN names, including those that the plan accepts. */
export const readSeenColumns = async (datadir: string): Promise<string[]> =>
  (await readText(join(datadir, LIST_FILE)))?.match(LISTED_NAME) ?? [];

export async function recordSeenColumns(datadir: string, names: readonly string[]): Promise<void> {
  const seen = await readSeenColumns(datadir);
  if (names.every((name) => seen.includes(name))) return;
  const lines = [...new Set([...seen, ...names])].toSorted().map((name) => `former ${name}\n`);
  await writeFileAtomic(join(datadir, LIST_FILE), lines.join(""));
}

/** `atEnd` are the source's texts after the load, when a search that was running at the snapshot has normally ended. Null if it did not answer. */
export const inheritedColumnsOf = (atSnapshot: StoredTexts, atEnd: StoredTexts | null): string[] => [
  ...storedLines(atSnapshot, INHERITED_COLUMNS).filter((name) => name !== UNKNOWN_COLUMNS),
  ...storedLines(atEnd ?? atSnapshot, INHERITED_COLUMNS),
];

export function seenColumnProblems(
  { name, memberDirectory, expendable = [] }: Pick<MemberSpec, "name" | "memberDirectory" | "expendable">,
  seen: readonly string[],
): Problem[] {
  const columns = unacceptedColumns(seen, expendable);
  if (columns.length === 0) return [];
  const file = join(mariadbLayout(memberDirectory).datadir, LIST_FILE);
  const entries = columns.map((column) => `column ${column}`);
  const problem = unverified(
    "GENERATED_VALUES_DIFFER",
    `${name} has seen stored generated columns that may depend on a session setting, so their values may differ between sites: ${listSomeNames(columns)}`,
    `make them virtual or ordinary columns and then remove ${file}, as docs/reference/engine-limits.md#stored-generated-columns describes; or, ${expendableAdvice(expendable, entries)}`,
  );
  return [problem];
}
