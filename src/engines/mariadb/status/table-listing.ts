// Lists a member's tables before each pass of the row comparison (row-comparison.ts), and once more after its promotion, and records those
// whose generated values may differ.
import { OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { fileSize, removeTree } from "../../../platform/runtime/files/files.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import type { FormerlyGeneratedTables } from "./formerly-generated.ts";
import { readStoredTableList } from "./redefined-tables.ts";
import { type TableName, USER_TABLES_SQL } from "./row-ranges.ts";
import type { UncomparedTables } from "./uncompared-tables.ts";

export interface TableListing {
  readonly uncompared: UncomparedTables;
  readonly formerlyGenerated: FormerlyGeneratedTables;
  /** May take long. */
  readonly list: MariadbRowQuery;
  readonly query: MariadbRowQuery;
  readonly signal: AbortSignal;
}

/** This also keeps the first listing out of the failover. */
const PRIMARY_POLL_MS = 10_000;

export const nameOf = ({ db, name }: TableName): string => `${db}.${name}`;

export function nullIfQueryFailed(cause: unknown): null {
  if (cause instanceof OutlastError) return null;
  throw cause;
}

/** Returns the tables that can be compared, and whether the binlog has been searched. */
export async function listTables({
  uncompared,
  formerlyGenerated,
  list,
  query,
  signal,
}: TableListing): Promise<{ readonly compared: readonly TableName[]; readonly isSearched: boolean }> {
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
  const tables = rows.map(({ db, name }) => ({ database: String(db), table: String(name) }));
  const isSearched =
    stored !== null && (await formerlyGenerated.searchBinlog({ list: stored, tables, query, signal }));
  return { compared, isSearched };
}

/**
 * Searches what a primary applied just before its promotion, and then follows its list of tables until an operator removes it. The checkpoint
 * is removed, because its binlog file may have expired by the time that this member is a replica again.
 */
export async function watchPrimaryTables(
  listing: TableListing,
  checkpointFile: string,
  clock: Clock,
): Promise<void> {
  const { formerlyGenerated, signal } = listing;
  const hasCheckpoint = async () => (await fileSize(checkpointFile)) !== null;
  while (!signal.aborted) {
    const isUnsearched = await hasCheckpoint();
    if (!(await formerlyGenerated.reload(isUnsearched)) && !isUnsearched) return;
    await clock.sleep(PRIMARY_POLL_MS, signal);
    if (signal.aborted || !(await hasCheckpoint())) continue;
    if ((await listTables(listing).catch(nullIfQueryFailed))?.isSearched === true)
      await removeTree(checkpointFile);
  }
}
