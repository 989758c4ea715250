// Compares the tables of a restored backup with those of the last one that passed. Pure.
import { formatCount, formatPlural } from "../../../core/text/quantities.ts";
import type { Inventory, TableCount } from "../../../engines/backup/rehearsal-contract.ts";

const ROWS_MIN = 1_000;
const SHRINKAGE_MAX = 10;

/** As messages and `--exempt-table` spell it. */
export const qualifiedName = ({ database, table }: Pick<TableCount, "database" | "table">): string =>
  `${database}.${table}`;

/** Null if any of the tables was not read. */
export const totalRows = (tables: readonly Pick<TableCount, "rows">[]): number | null =>
  tables.some(({ rows }) => rows === null) ? null : tables.reduce((sum, { rows }) => sum + (rows ?? 0), 0);

/** "2 003 rows in 2 tables" */
export const describeTotals = (tableCount: number, rows: number | null): string =>
  rows === null
    ? `${formatPlural(tableCount, "table")}, not read`
    : `${formatPlural(rows, "row")} in ${formatPlural(tableCount, "table")}`;

export const largestFirst = <T extends Pick<TableCount, "rows">>(tables: readonly T[]): T[] =>
  tables.toSorted((a, b) => (b.rows ?? 0) - (a.rows ?? 0));

const keyOf = ({ database, table }: TableCount): string => JSON.stringify([database, table]);

/** The tables that are no partitions, each with the rows of its partitions. */
function wholeTables(tables: readonly TableCount[]): TableCount[] {
  const parts = tables.map((each) => ({ ...each, table: each.partitionOf ?? each.table, partitionOf: null }));
  return [...Map.groupBy(parts, keyOf).values()].flatMap((group) =>
    group.slice(0, 1).map((first) => ({ ...first, rows: totalRows(group) })),
  );
}

/** The tables that can be exempted: the whole ones, and each partition. */
export const comparedTables = ({ tables }: Inventory): TableCount[] => [
  ...wholeTables(tables),
  ...tables.filter(({ partitionOf }) => partitionOf !== null),
];

/** `exempt` has qualified names, and that of a partitioned table covers its partitions. */
export const isExempt = ({ database, table, partitionOf }: TableCount, exempt: readonly string[]): boolean =>
  [table, partitionOf ?? table].some((each) => exempt.includes(qualifiedName({ database, table: each })));

/** Describes each loss, the largest first. */
export function findLosses(before: Inventory, now: Inventory, exempt: readonly string[]): string[] {
  const vanished = before.databases.filter((database) => !now.databases.includes(database));
  const current = new Map(comparedTables(now).map((table) => [keyOf(table), table]));
  function lossesOf(old: TableCount): string[] {
    const rows = current.get(keyOf(old))?.rows;
    if (rows === undefined)
      return old.partitionOf === null ? [`the table ${qualifiedName(old)} has vanished`] : [];
    return old.rows !== null && rows !== null && old.rows >= ROWS_MIN && rows * SHRINKAGE_MAX < old.rows
      ? [`${qualifiedName(old)} has fallen from ${formatCount(old.rows)} to ${formatPlural(rows, "row")}`]
      : [];
  }
  return [
    ...vanished.map((database) => `the database ${database} has vanished`),
    ...largestFirst(comparedTables(before))
      .filter((table) => !vanished.includes(table.database) && !isExempt(table, exempt))
      .flatMap(lossesOf),
  ];
}

/** A rehearsal that reads no rows must not erase the counts with which the next one is compared. */
export function withEarlierCounts(now: Inventory, before: Inventory): Inventory {
  const counts = new Map(before.tables.map((table) => [keyOf(table), table.rows]));
  return {
    ...now,
    tables: now.tables.map((table) => ({ ...table, rows: table.rows ?? counts.get(keyOf(table)) ?? null })),
  };
}
