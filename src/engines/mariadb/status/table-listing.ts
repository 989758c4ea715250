// Lists a member's tables before each pass of the row comparison (row-comparison.ts), and once more after its promotion, and records those
// whose generated values may differ.
import { OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { fileSize, removeTree } from "../../../platform/runtime/files/files.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { readStoredTexts } from "../replication/stored-texts.ts";
import { storeTextStatements } from "../schema.ts";
import { type FormerlyGeneratedTables, INHERITED_TABLES } from "./formerly-generated.ts";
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

/** Returns whether the row is current. The session must not be logged, so that a primary which is being demoted cannot diverge. */
async function leaveForClones(
  unlogged: MariadbPool,
  names: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  const stored = await readStoredTexts(unlogged, signal);
  if (stored.kind !== "done") return false;
  const text = names.join("\n");
  if ((stored.value.get(INHERITED_TABLES) ?? "") === text) return true;
  // Only the last statement runs, because replicas would lack a table that this session created.
  const statements = storeTextStatements(INHERITED_TABLES, text).slice(-1);
  return (await runStatements(unlogged, statements, signal)).kind === "done";
}

/**
 * Searches what a primary applied just before its promotion, and then follows its list of tables until an operator removes it. The checkpoint
 * is removed, because its binlog file may have expired by the time that this member is a replica again.
 */
export async function watchPrimaryTables(
  listing: TableListing,
  unlogged: MariadbPool,
  checkpointFile: string,
  clock: Clock,
): Promise<void> {
  const { formerlyGenerated, signal } = listing;
  while (!signal.aborted) {
    const isUnsearched = (await fileSize(checkpointFile)) !== null;
    const names = await formerlyGenerated.reload(isUnsearched);
    const isLeft = await withTimeout(PRIMARY_POLL_MS, signal, (deadline) =>
      leaveForClones(unlogged, names, deadline),
    );
    if (isLeft && names.length === 0 && !isUnsearched) return;
    // This does not wait for the failover to end, because a clone may start at once.
    if (isUnsearched && (await listTables(listing).catch(nullIfQueryFailed))?.isSearched === true)
      await removeTree(checkpointFile);
    else await clock.sleep(PRIMARY_POLL_MS, signal);
  }
}
