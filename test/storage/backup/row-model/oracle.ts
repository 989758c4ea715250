// Predicts the result of `outlast restore-rows` for a scenario, with all rows in memory. Pure.
import { isDeepStrictEqual } from "node:util";
import { findRow, type ModelRow, type ModelTable, type Rows, rowsOf, type Scenario } from "./scenario.ts";

export interface Prediction {
  /** The command fails with one of these codes and changes nothing. Empty if it succeeds. */
  readonly refusals: readonly string[];
  /** A unique value moves between two reverted rows. Depending on their order, the server rejects that. */
  readonly mayClash: boolean;
  readonly after: Rows;
  readonly written: Rows;
  /** The rows that the command must name as left out. */
  readonly skipped: Rows;
  /** The number of missing rows of each table that cannot be restored at all. */
  readonly leftOut: ReadonlyMap<string, number>;
}

export function predict(scenario: Scenario): Prediction {
  const { engine, tables, backup, live, named, dropped, truncated, assumeUpdated, revertsAll } = scenario;
  const byTable = (rows: (table: ModelTable) => readonly ModelRow[]): Rows =>
    new Map(tables.map((table) => [table.name, rows(table)]));
  const current = (table: ModelTable, row: ModelRow) => findRow(live, table.name, row.key);
  const isRequested = (table: ModelTable, row: ModelRow) =>
    named.length === 0 ||
    named.some(
      (each) => [table.name, table.inherits].includes(each.table) && (!each.half || row.key % 2 === 0),
    );
  const isRestorable = ({ name, key }: ModelTable) =>
    key !== "none" && (!dropped.includes(name) || named.some(({ table }) => table === name));
  const isTaken = (table: ModelTable, row: ModelRow) =>
    current(table, row) === undefined &&
    row.code !== null &&
    rowsOf(live, table.name).some(({ code }) => code === row.code);
  const differs = (table: ModelTable, row: ModelRow) => !isDeepStrictEqual(current(table, row), row);
  const lastKey = (rows: Rows, name: string) => Math.max(0, ...rowsOf(rows, name).map(({ key }) => key));
  const isReset = ({ name, key, inherits }: ModelTable) =>
    !assumeUpdated.includes(name) &&
    (engine === "postgresql"
      ? truncated.includes(name) || (key === "serial" && truncated.includes(inherits ?? "")) // They share a sequence.
      : truncated.includes(name) && key === "serial" && lastKey(live, name) < lastKey(backup, name));
  const isRevertible = (table: ModelTable) =>
    revertsAll && !(isReset(table) && tables.some(({ parents }) => parents.includes(table.name)));
  const isWanted = (table: ModelTable, row: ModelRow) =>
    isRestorable(table) &&
    isRequested(table, row) &&
    differs(table, row) &&
    (isRevertible(table) || current(table, row) === undefined);

  /** Whether a restored row may reference this one. A row that is being visited is a cycle, which is no obstacle. */
  const isSafeParent = (table: ModelTable, row: ModelRow, visited: Set<ModelRow>): boolean => {
    const now = current(table, row);
    if (now !== undefined && (assumeUpdated.includes(table.name) || (engine === "postgresql" && now === row)))
      return true;
    if (isTaken(table, row)) return false;
    if (differs(table, row) && !isWanted(table, row)) return now === undefined;
    return hasSafeParents(table, row, visited);
  };
  const hasSafeParents = (table: ModelTable, row: ModelRow, visited: Set<ModelRow>): boolean =>
    parentsOf(scenario, backup, table, row).every(
      ([parent, parentRow]) =>
        parentRow === undefined ||
        visited.has(parentRow) ||
        isSafeParent(parent, parentRow, visited.add(parentRow)),
    );

  const written = byTable((table) =>
    rowsOf(backup, table.name).filter(
      (row) => isWanted(table, row) && !isTaken(table, row) && hasSafeParents(table, row, new Set()),
    ),
  );
  const after = byTable(({ name }) => [
    ...rowsOf(live, name).filter(({ key }) => findRow(written, name, key) === undefined),
    ...rowsOf(written, name),
  ]);
  const skipped = byTable((table) =>
    rowsOf(backup, table.name).filter(
      (row) =>
        !rowsOf(written, table.name).includes(row) &&
        (isWanted(table, row) ||
          (!assumeUpdated.includes(table.name) &&
            isRestorable(table) &&
            isRequested(table, row) &&
            differs(table, row))),
    ),
  );
  const leftOut = tables
    .filter((table) => !isRestorable(table))
    .map(
      (table) =>
        [
          table.name,
          rowsOf(backup, table.name).filter((row) => isRequested(table, row) && differs(table, row)).length,
        ] as const,
    )
    .filter(([, missing]) => missing > 0);
  const touched = tables.filter(
    (table) =>
      rowsOf(written, table.name).length > 0 || (dropped.includes(table.name) && isRestorable(table)),
  );
  const mayClash = tables.some(({ name }) =>
    rowsOf(written, name).some(
      ({ key, code }) =>
        code !== null && rowsOf(live, name).some((row) => row.code === code && row.key !== key),
    ),
  );
  return {
    refusals: refusalsOf(scenario, touched, after),
    mayClash,
    after,
    written,
    skipped,
    leftOut: new Map(leftOut),
  };
}

/** The row is undefined if the reference is dangling. NULL references are omitted. */
export const parentsOf = ({ tables }: Scenario, rows: Rows, table: ModelTable, row: ModelRow) =>
  table.parents.flatMap((name, at) => {
    const parent = tables.find((each) => each.name === name);
    return parent === undefined || row.parents[at] === null
      ? []
      : [[parent, findRow(rows, name, row.parents[at])] as const];
  });

function refusalsOf(scenario: Scenario, touched: readonly ModelTable[], after: Rows): readonly string[] {
  if (touched.some(({ trigger }) => trigger !== null)) {
    if (scenario.triggers === null) return ["TRIGGERS"];
    if (scenario.triggers === "off" && scenario.engine === "mariadb") return ["TRIGGERS_STAY"];
  }
  return touched.flatMap((table) => {
    const rows = rowsOf(after, table.name);
    const codes = rows.flatMap(({ code }) => code ?? []);
    const hasOrphan = rows.some((row) =>
      parentsOf(scenario, after, table, row).some(([, parent]) => parent === undefined),
    );
    return [
      ...(new Set(codes).size < codes.length ? ["ROWS_CLASH"] : []),
      ...(hasOrphan ? ["ROWS_NEED_OTHERS"] : []),
    ];
  });
}
