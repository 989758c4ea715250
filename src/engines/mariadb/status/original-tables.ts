// Reports the tables with stored generated columns that a former primary has altered or dropped as a replica before it could compare them.
//
// Its successor may have computed other values, and only the row comparison (row-comparison.ts) finds that. A migration that rebuilds the
// table, or copies and drops it, removes the originals, after which all sites are equal.
//
// The list is a file in the data directory, so a clone replaces it. A clone checks the old data by itself (../data/unique-values.ts).
import { join } from "node:path";
import * as z from "zod";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { readText, removeTree, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { ListedStoredTable } from "../backup/base/stored-tables.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import {
  decodeFileNames,
  type DefinitionFile,
  readDefinitionFile,
  unknownDefinitions,
} from "../data/table-definitions.ts";
import { leaveForNextPass } from "./matched-timeline.ts";
import { mayDifferOnReplica } from "./uncompared-tables.ts";

const LIST_FILE = "outlast.original";
/** The server removes these copies when it recovers. */
const TEMPORARY_PREFIX = "#sql";

const listSchema = z.array(
  z.object({
    database: z.string(),
    table: z.string(),
    columns: z.array(z.string()).nullable(),
    checksum: z.string(),
  }),
);

export interface OriginalTables {
  /** Call it at the start of a pass, with the tables that have stored columns now. Returns whether it succeeded. */
  review(stored: readonly ListedStoredTable[]): Promise<boolean>;
  /** Call it with its DATABASE.TABLE name once all of a table has been found equal. */
  recordCompared(name: string): Promise<void>;
}

async function writeList(datadir: string, files: readonly DefinitionFile[]): Promise<void> {
  const path = join(datadir, LIST_FILE);
  await (files.length === 0 ? removeTree(path) : writeFileAtomic(path, `${JSON.stringify(files)}\n`));
}

async function readList(datadir: string): Promise<readonly DefinitionFile[]> {
  const text = (await readText(join(datadir, LIST_FILE))) ?? "[]";
  return listSchema.safeParse(parseJsonOrNull(text)).data ?? [unknownDefinitions()];
}

/** Call it before a former primary starts to replicate. */
export const recordOriginalTables = (datadir: string, files: readonly DefinitionFile[]): Promise<void> =>
  writeList(
    datadir,
    files.filter(({ table, checksum }) => checksum !== null && !table.startsWith(TEMPORARY_PREFIX)),
  );

/** Whether the table still has the stored columns of `original`, and every server computes the same values for them. */
const isHarmless = (original: DefinitionFile, current: ListedStoredTable | undefined): boolean =>
  current !== undefined &&
  !mayDifferOnReplica(current) &&
  original.columns?.every((name) => current.columns.includes(name)) === true;

/** `query` reads the member's own server, and `report` takes DATABASE.TABLE names. */
export function originalTables(
  datadir: string,
  query: MariadbRowQuery,
  report: (names: readonly string[]) => Promise<void>,
): OriginalTables {
  /** The tables on the list at the last review, so that comparing any other one costs nothing. */
  const pending = new Map<string, DefinitionFile>();

  const isUnchanged = async (original: DefinitionFile) =>
    original.checksum !== null &&
    (await readDefinitionFile(datadir, original)).checksum === original.checksum;

  async function review(stored: readonly ListedStoredTable[]): Promise<void> {
    const current = new Map(stored.map((each) => [`${each.database}.${each.table}`, each]));
    const originals = await readList(datadir);
    const [kept, replaced] = [new Map<string, DefinitionFile>(), new Set<string>()];
    for (const original of originals) {
      const { database, table } = await decodeFileNames(original, query);
      const name = `${database}.${table}`;
      if (isHarmless(original, current.get(name))) continue;
      if (await isUnchanged(original)) kept.set(name, original);
      else replaced.add(name);
    }
    await report([...replaced]);
    if (kept.size < originals.length) await writeList(datadir, [...kept.values()]);
    for (const [name, original] of kept) pending.set(name, original);
  }

  async function recordCompared(name: string): Promise<void> {
    const original = pending.get(name);
    // A table that was rebuilt before the end of its comparison is left for the next review.
    if (original === undefined || !(await isUnchanged(original))) return;
    const others = (await readList(datadir)).filter(({ checksum }) => checksum !== original.checksum);
    await writeList(datadir, others);
    pending.delete(name);
  }

  return {
    review(stored) {
      pending.clear();
      return review(stored).then(() => true, leaveForNextPass);
    },
    recordCompared: async (name) => void (await recordCompared(name).catch(leaveForNextPass)),
  };
}
