// Records the timeline whose primary is known to have all of a member's values, because the member was cloned from it or all its tables were
// found equal. Later writes in that timeline come from that primary, so a clone of it loses nothing (../data/unique-values.ts).
//
// The file is in the data directory, so a clone replaces it together with the values that it describes.
import { join } from "node:path";
import { isDiskError } from "../../../platform/runtime/files/disk-failure.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";

/** "partial" means that a range changed or a query failed, which the next pass may get past. */
export type TableResult = "complete" | "partial" | "unsupported";

const FILE = "outlast.matched";
/** Two sites can be promoted with the same timeline number, if the first one fails before it has replicated anything. */
const timelineQuery = (condition: string): string =>
  `SELECT CONCAT_WS(' ', timeline, began, server) AS id FROM outlast.timelines WHERE ${condition} ORDER BY timeline DESC LIMIT 1`;

async function readTimeline(query: MariadbRowQuery, condition = "TRUE"): Promise<string | null> {
  const [row] = await query(timelineQuery(condition));
  return row === undefined ? null : `${String(row["id"])}\n`;
}

async function record(datadir: string, timeline: string | null): Promise<void> {
  const file = join(datadir, FILE);
  if (timeline !== null && timeline !== (await readText(file))) await writeFileAtomic(file, timeline);
}

/** `clone` reads the server that has loaded the dump. */
export const recordClonedTimeline = async (stagingDirectory: string, clone: MariadbRowQuery): Promise<void> =>
  await record(stagingDirectory, await readTimeline(clone));

/** For a file that the next pass writes again. The member reports a disk that is full or failing, and its data directory is missing while it is being replaced. */
function leaveForNextPass(cause: NodeJS.ErrnoException): false {
  if (cause.code !== "ENOENT" && !isDiskError(cause)) throw cause;
  return false;
}

export interface SourceMatch {
  /** For a table in which no difference was found. */
  recordTable(name: string, result: TableResult): void;
  /** Records the source's timeline if each of `tables` has been equal in some pass. One that cannot be compared counts, unless it is a `suspect`. */
  endPass(tables: readonly string[], suspects: readonly string[], source: MariadbRowQuery): Promise<void>;
}

/** Collects the results of comparing with one source. */
export function sourceMatch(datadir: string): SourceMatch {
  const [equal, unsupported] = [new Set<string>(), new Set<string>()];
  return {
    recordTable(name, result) {
      if (result !== "partial") (result === "complete" ? equal : unsupported).add(name);
    },
    async endPass(tables, suspects, source) {
      if (!tables.every((name) => equal.has(name) || unsupported.has(name))) return;
      if (!suspects.every((name) => equal.has(name))) return;
      // A demoted primary may have replicated its successor's timeline.
      const timeline = await readTimeline(source, "@@global.read_only = 0");
      await record(datadir, timeline).catch(leaveForNextPass); // Without the record, a clone keeps the data.
    },
  };
}

/** `source` reads a primary or its clone. */
export async function matchesTimelineOf(datadir: string, source: MariadbRowQuery): Promise<boolean> {
  const recorded = await readText(join(datadir, FILE));
  return recorded !== null && recorded === (await readTimeline(source));
}
