// Keeps the differences that the row comparison (row-comparison.ts) has confirmed in a file, because finding them again after a restart
// of the agent can take hours. Meanwhile status would be healthy, and a clone would discard rows that only this member has.
//
// The file is in the data directory, so a clone replaces it together with the rows that it describes.
import { join } from "node:path";
import * as z from "zod";
import { type Problem, warning } from "../../../core/problem.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { diskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import { fileSize, readText, removeTree, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { mariadbLayout } from "../layout.ts";
import { hasGeneratedColumns, nameOf, type RowRange } from "./row-ranges.ts";

/** A range includes generated columns if only they differ. */
interface DifferingRange extends RowRange {
  /** The site with which it was compared. Earlier releases did not record that. */
  readonly source?: string | undefined;
}

/** By table. */
export type Differences = Map<string, DifferingRange>;

export interface DifferencesFile {
  /** Adds the recorded differences once, and later forgets them if the file has gone, as it does with a clone. */
  load(): Promise<void>;
  /** Call it after each change. It leaves a file alone that has not been loaded. */
  save(): Promise<void>;
  problems(): Problem[];
}

const columnsSchema = z.array(z.object({ name: z.string(), type: z.string(), isGenerated: z.boolean() }));
const boundSchema = z.array(z.string()).nullable();
const rangesSchema = z.array(
  z.object({
    table: z.object({ db: z.string(), name: z.string(), columns: columnsSchema, key: columnsSchema }),
    after: boundSchema,
    upTo: boundSchema,
    source: z.string().optional(),
  }),
);

const fileOf = (memberDirectory: string): string =>
  join(mariadbLayout(memberDirectory).datadir, "outlast.different");

export const isGeneratedOnly = ({ table }: RowRange): boolean => hasGeneratedColumns(table);

/** Returns null if the file is damaged. */
async function readRanges(file: string): Promise<readonly DifferingRange[] | null> {
  return rangesSchema.safeParse(parseJsonOrNull((await readText(file)) ?? "[]")).data ?? null;
}

/** Also works while the server is stopped. A damaged file counts as a difference. */
export async function hasRecordedDivergence(memberDirectory: string): Promise<boolean> {
  return (await readRanges(fileOf(memberDirectory)))?.every(isGeneratedOnly) !== true;
}

/** Returns DATABASE.TABLE names, and none if the file is damaged. */
export const readRecordedTables = async (memberDirectory: string): Promise<string[]> =>
  ((await readRanges(fileOf(memberDirectory))) ?? []).map(({ table }) => nameOf(table));

export function differencesFile(memberDirectory: string, differences: Differences): DifferencesFile {
  const file = fileOf(memberDirectory);
  let [isLoaded, isRecorded] = [false, false];
  let failure: { readonly what: string; readonly next: string } | null = null;

  async function load(): Promise<void> {
    const ranges = await readRanges(file);
    if (isLoaded) return;
    isRecorded = (ranges ?? []).length > 0;
    for (const range of ranges ?? [])
      if (!differences.has(nameOf(range.table))) differences.set(nameOf(range.table), range);
    isLoaded = ranges !== null;
    failure = isLoaded ? null : { what: "it is damaged", next: "remove it; the rows are compared again" };
  }

  async function save(): Promise<void> {
    const ranges = [...differences.keys()].sort().map((name) => differences.get(name));
    const text = ranges.length === 0 ? null : `${JSON.stringify(ranges)}\n`;
    if (text !== (await readText(file)))
      await (text === null ? removeTree(file) : writeFileAtomic(file, text));
    [isRecorded, failure] = [text !== null, null];
  }

  async function forgetIfRemoved(): Promise<void> {
    if ((await fileSize(file)) !== null) return;
    differences.clear();
    [isRecorded, failure] = [false, null];
  }

  function recordFailure(cause: NodeJS.ErrnoException): void {
    // The data directory is missing while it is being replaced.
    if (cause.code !== "ENOENT") failure = diskFailure(cause);
  }

  return {
    async load() {
      if (!isLoaded) await load().catch(recordFailure);
      else if (isRecorded) await forgetIfRemoved().catch(recordFailure);
    },
    async save() {
      if (isLoaded) await save().catch(recordFailure);
    },
    problems() {
      if (failure === null) return [];
      const problem = warning("CHECK_FAILED", `cannot use ${file}: ${failure.what}`, failure.next);
      return [{ ...problem, severity: "unknown" }];
    },
  };
}
