// Lists a member's tables before each pass of the row comparison (row-comparison.ts), and once more after its promotion, and records those
// whose generated values may differ.
import { OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { fileSize, removeTree, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { storeUnloggedLines } from "../replication/stored-texts.ts";
import { type FormerlyGeneratedTables, INHERITED_TABLES, UNKNOWN_TABLES } from "./formerly-generated.ts";
import type { OriginalTables } from "./original-tables.ts";
import { readStoredTableList } from "./redefined-tables.ts";
import { nameOf, type TableName, USER_TABLES_SQL } from "./row-ranges.ts";
import type { UncomparedTables } from "./uncompared-tables.ts";

export interface TableListing {
  readonly uncompared: UncomparedTables;
  readonly formerlyGenerated: FormerlyGeneratedTables;
  readonly originals: OriginalTables;
  /** May take long. */
  readonly list: MariadbRowQuery;
  readonly query: MariadbRowQuery;
  readonly signal: AbortSignal;
}

const PRIMARY_POLL_MS = 10_000;
export const LIST_MAX_MS = 60_000;

/** information_schema omits a table whose lock it does not get in time, so the server waits for longer than the agent. */
export const withoutTimeLimit = (text: string): string =>
  `SET STATEMENT max_statement_time = 0, lock_wait_timeout = ${(2 * LIST_MAX_MS) / 1000} FOR ${text}`;

export function nullIfQueryFailed(cause: unknown): null {
  if (cause instanceof OutlastError) return null;
  throw cause;
}

/** Returns the tables that can be compared, and whether the stored columns have been listed and the binlog searched. */
export async function listTables({
  uncompared,
  formerlyGenerated,
  originals,
  list,
  query,
  signal,
}: TableListing): Promise<{
  readonly compared: readonly TableName[];
  readonly isListed: boolean;
  readonly isSearched: boolean;
}> {
  // The rows are compared anyway, and `uncompared` reports a list that keeps failing.
  const stored = await readStoredTableList(list).catch(nullIfQueryFailed);
  const rows = await list(USER_TABLES_SQL);
  const compared = rows.flatMap(({ db, name, isCompared }) =>
    Number(isCompared) === 1 ? { db: String(db), name: String(name) } : [],
  );
  uncompared.beginPass(stored?.tables ?? null, new Set(compared.map(nameOf)));
  await formerlyGenerated.update((text) => list(text).catch(nullIfQueryFailed), {
    atRisk: uncompared.names(),
  });
  const isReviewed = stored !== null && (await originals.review(stored.tables));
  const tables = rows.map(({ db, name }) => ({ database: String(db), table: String(name) }));
  const isSearched =
    stored !== null && (await formerlyGenerated.searchBinlog({ list: stored, tables, query, signal }));
  return { compared, isListed: stored !== null, isSearched: isSearched && isReviewed };
}

/** Returns whether the binlog has been searched. A primary does not report `uncompared`, so a failed listing counts as a failed search. */
async function searchAsPrimary(listing: TableListing): Promise<boolean> {
  const { formerlyGenerated, signal } = listing;
  const listed = await listTables(listing).catch(nullIfQueryFailed);
  if (listed?.isListed !== true && !signal.aborted)
    formerlyGenerated.recordFailedSearch("its tables cannot be listed");
  return listed?.isSearched === true;
}

export interface PrimaryWatch {
  readonly unlogged: MariadbPool;
  readonly checkpointFile: string;
  /** A replica may be promoted before its first search has left a checkpoint. */
  readonly wasReplica: boolean;
  readonly clock: Clock;
}

/**
 * Searches what a primary applied just before its promotion, and then follows its list of tables until an operator removes it. The checkpoint
 * is removed, because its binlog file may have expired by the time that this member is a replica again.
 */
export async function watchPrimaryTables(
  listing: TableListing,
  { unlogged, checkpointFile, wasReplica, clock }: PrimaryWatch,
): Promise<void> {
  const { formerlyGenerated, signal } = listing;
  // An empty checkpoint has no position, and lets both a restart and the remedy of a failed search work as usual.
  if (wasReplica && (await fileSize(checkpointFile)) === null) await writeFileAtomic(checkpointFile, "");
  while (!signal.aborted) {
    const isUnsearched = (await fileSize(checkpointFile)) !== null;
    const names = [
      ...(await formerlyGenerated.reload(isUnsearched)),
      ...(isUnsearched ? [UNKNOWN_TABLES] : []),
    ];
    const isLeft = await withTimeout(PRIMARY_POLL_MS, signal, (deadline) =>
      storeUnloggedLines(unlogged, INHERITED_TABLES, names, deadline),
    );
    if (isLeft && names.length === 0) return;
    // This does not wait for the failover to end, because a clone may start at once.
    if (isUnsearched && (await searchAsPrimary(listing))) await removeTree(checkpointFile);
    else await clock.sleep(PRIMARY_POLL_MS, signal);
  }
}
