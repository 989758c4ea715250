// Compares a restored table with the live one in batches, to find missing and changed rows. Only keys and digests are
// read, and memory use does not depend on the table's size.
import type {
  MatchedTable,
  RestoredRow,
  RestoredRowSource,
  LiveRowTarget,
  TableDefinition,
} from "../../../engines/backup/row-restore-contract.ts";

export interface ChangedRow extends RestoredRow {
  /** The transaction that last wrote the row; null if the engine does not record it. */
  readonly by: string | null;
}

export interface ComparedRows {
  readonly missing: readonly RestoredRow[];
  /** Missing rows that cannot be restored, because another row has one of their unique values. */
  readonly taken: readonly RestoredRow[];
  readonly changed: readonly ChangedRow[];
}

export interface TableComparisonTask {
  readonly restored: RestoredRowSource;
  readonly running: LiveRowTarget;
  readonly table: MatchedTable;
  /** A SQL condition on the restored rows; null selects all rows. */
  readonly where: string | null;
}

export async function* compareRows({
  restored,
  running,
  table,
  where,
}: TableComparisonTask): AsyncGenerator<ComparedRows> {
  for await (const rows of restored.scan(table, where)) {
    const { present, taken } = await running.look(
      table,
      rows.map(({ key }) => key),
    );
    const seen = new Map(present.map((each) => [each.place, each]));
    const clashing = new Set(taken);
    yield {
      missing: rows.filter((_, place) => !seen.has(place) && !clashing.has(place)),
      taken: rows.filter((_, place) => !seen.has(place) && clashing.has(place)),
      changed: rows.flatMap((row, place) => {
        const now = seen.get(place);
        return now === undefined || now.digest === row.digest ? [] : [{ ...row, by: now.by }];
      }),
    };
  }
}

/** The comparison for a table that does not exist in the live database. */
export async function* allMissing({
  restored,
  table,
  where,
}: TableComparisonTask): AsyncGenerator<ComparedRows> {
  for await (const missing of restored.scan(table, where)) yield { missing, taken: [], changed: [] };
}

/** Counts the restored rows that have no identical live row, counting duplicates. The table needs no key. */
export async function countUnmatchedRows({
  restored,
  running,
  table,
  where,
}: TableComparisonTask): Promise<number> {
  const live = running.sortedDigests(table)[Symbol.asyncIterator]();
  let [at, unmatched] = [0, 0];
  const nextBatch = async (): Promise<readonly string[]> => {
    const next = await live.next();
    return next.done === true ? [] : next.value;
  };
  let batch = await nextBatch();
  for await (const digests of restored.sortedDigests(table, where))
    for (const digest of digests) {
      while (batch.length > 0 && (batch[at] ?? "") < digest)
        if (at < batch.length) at += 1;
        else [batch, at] = [await nextBatch(), 0];
      if (batch[at] === digest) at += 1;
      else unmatched += 1;
    }
  while (batch.length > 0) batch = await nextBatch(); // The connection is busy until the result has been read.
  return unmatched;
}

/**
 * Whether the table was truncated or its key counter was reset since the backup. A live row that differs from the
 * restored row with its key may then be an unrelated row. VACUUM FULL and other rewrites look like TRUNCATE.
 */
export async function mayHaveReusedKeys(
  { restored, table }: Pick<TableComparisonTask, "restored" | "table">,
  before: TableDefinition,
  now: TableDefinition,
): Promise<boolean> {
  if (Object.entries(before.files ?? {}).some(([name, file]) => (now.files?.[name] ?? file) !== file))
    return true;
  const [was, is] = [before.counter ?? null, now.counter ?? null];
  if (was === null || is === null || was.column !== is.column || BigInt(is.last) >= BigInt(was.last))
    return false;
  // Recovery advances a counter beyond its last value, so only a restored row proves that the live one went back.
  return (await restored.count(table, `${is.column} > ${BigInt(is.last)}`)) > 0;
}
