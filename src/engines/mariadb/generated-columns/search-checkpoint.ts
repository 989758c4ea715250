// Stores how far a site has been searched for dependent columns (site-search.ts), in its data directory.
import { join } from "node:path";
import * as z from "zod";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { readText, removeTree, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { recordSeenColumns, UNKNOWN_COLUMNS } from "./seen-columns.ts";

const checkpointSchema = z.object({
  /** In the site's own binlog. */
  position: z.number(),
  /** Differs from the server's current count if a table may have been defined since. Null differs from any. */
  ddlCount: z.string().nullable(),
  isPrimary: z.boolean(),
  /** The site was the primary at `position`, and may have replicated since. */
  wasPrimary: z.literal(true).optional(),
  /** As in `ColumnNames`. */
  dependent: z.array(z.string()),
  inputs: z.array(z.string()),
});
export type SearchCheckpoint = Readonly<z.infer<typeof checkpointSchema>>;

export const checkpointFileOf = (datadir: string): string => join(datadir, "outlast.examined");

/** Returns null if this release has never searched the data. */
export const readCheckpoint = async (datadir: string): Promise<SearchCheckpoint | null> =>
  checkpointSchema.safeParse(parseJsonOrNull((await readText(checkpointFileOf(datadir))) ?? "")).data ?? null;

export async function writeCheckpoint(datadir: string, checkpoint: SearchCheckpoint): Promise<void> {
  const text = `${JSON.stringify(checkpoint)}\n`;
  if (text !== (await readText(checkpointFileOf(datadir))))
    await writeFileAtomic(checkpointFileOf(datadir), text);
}

/** Call it before the site replicates, so that it searches the applied statements even if it is promoted before its next search. */
export async function markCheckpointAsReplica(datadir: string): Promise<void> {
  const checkpoint = await readCheckpoint(datadir);
  if (checkpoint?.isPrimary === true)
    await writeCheckpoint(datadir, { ...checkpoint, ddlCount: null, isPrimary: false, wasPrimary: true });
}

const originalTablesSchema = z.array(z.object({ database: z.string(), table: z.string() }));

/**
 * Moves the doubts that release 0.1.0 has left to the list of seen columns, and returns the position from which a replica had yet to
 * search: 0 if that is unknown, and null if the site had nothing to search. `hasDependent` tells whether the site has a dependent column now.
 */
export async function migrateEarlierSearch(datadir: string, hasDependent: boolean): Promise<number | null> {
  const originalsFile = join(datadir, "outlast.original");
  const originals = originalTablesSchema.safeParse(
    parseJsonOrNull((await readText(originalsFile)) ?? "[]"),
  ).data;
  const text = await readText(checkpointFileOf(datadir));
  // A position, a count, and checksums of the names of the tables that had a dependent column there.
  const [, position = 0, tables = ""] = /^(\d+) \S+ (\S*)\n$/.exec(text ?? "") ?? [];
  await recordSeenColumns(datadir, [
    ...(originals?.map(({ database, table }) => `${database}.${table}`) ?? [UNKNOWN_COLUMNS]),
    ...(tables === "" || hasDependent ? [] : [UNKNOWN_COLUMNS]),
  ]);
  await removeTree(originalsFile);
  return text === null ? null : Number(position);
}
