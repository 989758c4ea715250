// Determines which tables' rows can be restored into the live database, in which order, and why other tables are
// skipped. Pure.
import type {
  DeferredForeignKey,
  ForeignKey,
  MatchedTable,
  TableDefinition,
} from "../../../engines/backup/row-restore-contract.ts";

/** Why a table is skipped, as a message for the user. */
export interface SkippedTable {
  readonly name: string;
  readonly code: "TABLE_GONE" | "TABLE_UNFIT" | "TABLE_WITHOUT_KEY" | "TABLE_CHANGED" | "RIGHT_MISSING";
  readonly what: string;
  readonly next: string;
}

export interface MatchedTables {
  /** Referenced tables come first. */
  readonly tables: readonly MatchedTable[];
  readonly leftOut: readonly SkippedTable[];
  /** Notices for the user that do not prevent the restore. */
  readonly notes: readonly { readonly table: string; readonly text: string }[];
}

type Privilege = "SELECT" | "INSERT" | "UPDATE" | "DELETE";

export function matchTables(
  restored: readonly TableDefinition[],
  running: readonly TableDefinition[],
  rights: readonly Privilege[],
  /** Tables to recreate if they no longer exist. */
  remade: ReadonlySet<string> = new Set(),
): MatchedTables {
  const matched: MatchedTable[] = [];
  const leftOut: SkippedTable[] = [];
  const notes: { table: string; text: string }[] = [];
  for (const before of restored) {
    const now =
      running.find(({ name }) => name === before.name) ?? (remade.has(before.name) ? before : undefined);
    const found = now === undefined ? missingTable(before.name) : matchTable(before, now, rights, running);
    if ("code" in found) leftOut.push(now === before ? { ...found, next: DUMP_ADVICE } : found);
    else {
      matched.push(found);
      const dropped = before.columns.filter(({ name }) => !found.shape.includes(name));
      if (dropped.length > 0)
        notes.push({
          table: found.name,
          text: `no longer has the columns ${namesOf(dropped)}: their values are not restored`,
        });
    }
  }
  return { tables: sortByForeignKeys(matched, [...running, ...restored]), leftOut, notes };
}

/** The advice for a table that cannot be recreated with its rows. */
const DUMP_ADVICE = "start the restored database and copy the whole table with pg_dump or mariadb-dump";

const namesOf = (columns: readonly { readonly name: string }[]): string =>
  columns.map(({ name }) => name).join(", ");

const missingTable = (name: string): SkippedTable => ({
  name,
  code: "TABLE_GONE",
  what: "the table does not exist in the live database, or this role cannot see it",
  next: `to recreate the table with its rows, name it explicitly: --table ${name}`,
});

function matchTable(
  before: TableDefinition,
  now: TableDefinition,
  rights: readonly Privilege[],
  running: readonly TableDefinition[],
): MatchedTable | SkippedTable {
  const { name } = now;
  if (now.unfit !== undefined) return { name, code: "TABLE_UNFIT", ...now.unfit };
  const missing = rights.filter((right) => now.lacks.includes(right));
  if (missing.length > 0)
    return {
      name,
      code: "RIGHT_MISSING",
      what: `this role lacks privileges on the table: ${missing.join(", ")}`,
      next: `GRANT ${missing.join(", ")} ON ${name} to the role, or connect as the table's owner`,
    };
  const both = now.columns.filter((column) => before.columns.some((other) => other.name === column.name));
  const other = both.find(
    (column) => before.columns.find((each) => each.name === column.name)?.type !== column.type,
  );
  if (other !== undefined)
    return {
      name,
      code: "TABLE_CHANGED",
      what: `the type of column ${other.name} has changed to ${other.type} since the backup`,
      next: "copy the rows manually, converting that column",
    };
  const renamed = findRenamedColumn(before, now);
  if (renamed !== null)
    return {
      name,
      code: "TABLE_CHANGED",
      what: `column ${renamed.from} appears to have been renamed to ${renamed.to} since the backup, so its values would be lost`,
      next: "start the restored database, rename or drop the column there too, stop it, and run the command again",
    };
  const table = comparableTable(before, now);
  const { key } = now;
  if (table.key.length === 0)
    return {
      name,
      code: "TABLE_WITHOUT_KEY",
      what:
        key === null
          ? "the table has no primary key or unique key that identifies its rows"
          : "the table's key includes generated columns, or columns that the restored table does not have",
      next: `add a key to the live table on columns that the restored rows also have: ALTER TABLE ${name} ADD PRIMARY KEY (…)`,
    };
  // Updating one of these columns would erase the references to it, which no undo record could bring back.
  const clearing = running
    .flatMap(({ references }) => references)
    .flatMap(({ to, toColumns, onUpdate }) => (to === name && onUpdate === "set" ? toColumns : []));
  return {
    ...table,
    settable: both
      .filter(({ isComputed, isFixed }) => !isComputed && !isFixed)
      .map((column) => column.name)
      .filter((column) => !table.key.includes(column) && !clearing.includes(column)),
  };
}

/** Without column numbers, a new column of the same type in the position of a vanished one counts as a rename. */
function findRenamedColumn(
  before: TableDefinition,
  now: TableDefinition,
): { readonly from: string; readonly to: string } | null {
  const has = ({ columns }: TableDefinition, name: string) => columns.some((column) => column.name === name);
  for (const [position, was] of before.columns.entries()) {
    if (was.isComputed || has(now, was.name)) continue;
    const is = now.columns.find(({ number, type }, at) =>
      number === undefined ? at === position && type === was.type : number === was.number,
    );
    if (is !== undefined && !has(before, is.name)) return { from: was.name, to: is.name };
  }
  return null;
}

/** The columns that both tables have, for reading only. `key` is empty if no key identifies the rows in both. */
export function comparableTable(before: TableDefinition, now: TableDefinition): MatchedTable {
  const columns = now.columns
    .filter(({ name, isComputed }) => !isComputed && before.columns.some((other) => other.name === name))
    .map(({ name }) => name);
  const isShared = (names: readonly string[]) => names.every((name) => columns.includes(name));
  return {
    name: now.name,
    key: now.key !== null && isShared(now.key) ? now.key : [],
    columns,
    settable: [],
    shape: now.columns.map(({ name }) => name),
    types: columnTypes(now),
    uniques: now.uniques.filter(isShared),
    isAlone: now.isAlone,
  };
}

export const columnTypes = ({ columns }: TableDefinition): Readonly<Record<string, string>> =>
  Object.fromEntries(columns.map(({ name, type }) => [name, type]));

/** Returns the other tables that ON UPDATE CASCADE writes to when rows of these tables are overwritten. */
export function cascadeTargets(
  overwritten: readonly Pick<MatchedTable, "name" | "settable">[],
  running: readonly TableDefinition[],
): readonly TableDefinition[] {
  const updates = [...overwritten];
  const followed = new Set<ForeignKey>();
  const targets = new Set<TableDefinition>();
  for (const { name, settable } of updates)
    for (const table of running)
      for (const reference of table.references) {
        const { to, toColumns, columns, onUpdate } = reference;
        const isHit = to === name && toColumns.some((column) => settable.includes(column));
        if (!isHit || (onUpdate ?? null) === null || followed.has(reference)) continue;
        followed.add(reference);
        targets.add(table);
        updates.push({ name: table.name, settable: columns });
      }
  return [...targets];
}

/** Sorts tables by their foreign keys. If the references form a cycle, the first remaining table goes next. */
function sortByForeignKeys(
  tables: readonly MatchedTable[],
  running: readonly TableDefinition[],
): readonly MatchedTable[] {
  const left = new Map(tables.map((table) => [table.name, table]));
  /** If a table is listed twice, the live definition takes precedence. */
  const needs = new Map(
    running
      .toReversed()
      .map(({ name, references, inherits = [] }) => [name, [...references.map(({ to }) => to), ...inherits]]),
  );
  const done: MatchedTable[] = [];
  while (left.size > 0) {
    const free = [...left.values()].find(
      ({ name }) => !(needs.get(name) ?? []).some((to) => to !== name && left.has(to)),
    );
    const next = free ?? [...left.values()][0];
    if (next === undefined) break;
    left.delete(next.name);
    done.push(next);
  }
  return done;
}

/**
 * Returns the foreign keys that cannot be checked row by row in this order: references to the same table or a later
 * one.
 */
export function deferredForeignKeys(
  tables: readonly Pick<MatchedTable, "name">[],
  running: readonly TableDefinition[],
): readonly DeferredForeignKey[] {
  const order = new Map(tables.map(({ name }, at) => [name, at]));
  return running.flatMap(({ name, references }) => {
    const at = order.get(name);
    return at === undefined
      ? []
      : references
          .filter(({ to }) => (order.get(to) ?? -1) >= at)
          .map((reference) => ({ ...reference, from: name }));
  });
}

/**
 * Resolves a name such as "orders", "shop.orders" or "public.orders". Returns null unless exactly one table matches.
 */
export function findTableByName<T extends { readonly name: string }>(
  tables: readonly T[],
  text: string,
): T | null {
  const whole = tables.find(({ name }) => name === text);
  if (whole !== undefined) return whole;
  const ending = tables.filter(({ name }) => name.endsWith(`.${text}`));
  return ending.length === 1 ? (ending[0] ?? null) : null;
}
