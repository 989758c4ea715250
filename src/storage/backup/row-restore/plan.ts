// Plans a row restore without changing anything, and executes the plan.
import { definiteError, type OutlastError } from "../../../core/outcome.ts";
import {
  conditionsByTable,
  resolveAssumedTables,
  selectTables,
  type TableArgument,
  withInheritingTables,
  withLargeObjects,
} from "./select-tables.ts";
import { countUnmatchedRows, mayHaveReusedKeys } from "./compare.ts";
import type {
  RestoredRowSource,
  LiveRowTarget,
  TableDefinition,
  RowWriteOptions,
} from "../../../engines/backup/row-restore-contract.ts";
import {
  cascadeTargets,
  comparableTable,
  deferredForeignKeys,
  matchTables,
  type SkippedTable,
} from "./match-tables.ts";
import { type CopyResult, copyRowsToLive } from "./copy-rows.ts";
import { parentLinks } from "./parent-links.ts";
import { createParentCheck, type RowRestoreRules } from "./parent-check.ts";
import { type TableDifference, tableDifference } from "./table-difference.ts";
import { openUndoRecord } from "./undo-record.ts";

interface Databases {
  readonly restored: RestoredRowSource;
  readonly running: LiveRowTarget;
  readonly progress: (line: string) => void;
}

export interface RowRestoreSelection {
  /** If empty, every comparable table. */
  readonly tables: readonly TableArgument[];
  /** The transactions whose updates are also reverted: "all" for every transaction, or empty for none. */
  readonly changedBy: readonly string[];
  /** The tables whose changed rows the user declares to be updated rows, and not new rows with a reused key. */
  readonly assumeUpdated: readonly string[];
}

export interface LeftOutTable extends SkippedTable {
  /** The number of restored rows that have no identical live row; null if the live table cannot be read. */
  readonly missing: number | null;
}

export interface RowRestorePlan {
  readonly found: readonly TableDifference[];
  readonly leftOut: readonly LeftOutTable[];
  /** The tables that need changes. */
  readonly work: readonly TableDifference[];
  /** The definitions of the tables that would be written, as they exist or will be created. */
  readonly written: readonly TableDefinition[];
  readonly rules: RowRestoreRules;
}

const byName = (tables: readonly TableDefinition[], name: string) =>
  tables.find((table) => table.name === name);

export async function planRowRestore(
  databases: Databases,
  asked: RowRestoreSelection,
): Promise<RowRestorePlan> {
  const { restored, running, progress } = databases;
  const overwrites = asked.changedBy.length > 0;
  const [before, now] = [await restored.tables(), await running.tables()];
  const conditions = conditionsByTable(asked.tables, before);
  const [named, wanted] = [
    new Set(conditions.keys()),
    withLargeObjects(withInheritingTables(conditions, before), before),
  ];
  const rights = ["SELECT", "INSERT", ...(overwrites ? (["UPDATE"] as const) : [])] as const;
  const matched = matchTables(before, now, rights, named);
  const selection = selectTables(matched, wanted, named);
  const assumedUpdated = resolveAssumedTables(asked.assumeUpdated, [...before, ...now]);
  const links = parentLinks(before, now, matched.tables);
  const referenced = [...links.values()].flat().flatMap(({ parent }) => parent ?? []);
  const keyOnly = referenced.filter(
    ({ name, key, columns }) =>
      links.get(name)?.length === 0 && columns.every((column) => key.includes(column)),
  );
  const reset = new Set<string>();
  for (const table of new Set([...selection.tables.map((each) => each.table), ...keyOnly])) {
    const [was, is] = [byName(before, table.name), byName(now, table.name)];
    if (was === undefined || is === undefined || assumedUpdated.has(table.name)) continue;
    if (await mayHaveReusedKeys({ restored, table }, was, is)) reset.add(table.name);
  }
  const rules: RowRestoreRules = {
    links,
    selected: new Map(selection.tables.map(({ table, where }) => [table.name, where])),
    changedBy: asked.changedBy.includes("all") ? "all" : asked.changedBy,
    assumedUpdated,
    unrevertible: new Set(referenced.map(({ name }) => name).filter((name) => reset.has(name))),
    indistinct: new Set(
      keyOnly
        .map(({ name }) => name)
        .filter((name) => reset.has(name) || byName(before, name)?.counter != null),
    ),
  };
  const parents = createParentCheck(databases, rules, null);
  const found: TableDifference[] = [];
  for (const { table, where } of selection.tables) {
    progress(`comparing ${table.name}`);
    for (const note of matched.notes) if (note.table === table.name) progress(`  the table ${note.text}`);
    const [isGone, isReset] = [byName(now, table.name) === undefined, reset.has(table.name)];
    found.push(await tableDifference({ restored, running, rules, parents, table, where, isGone, isReset }));
  }
  const silent = found.find(({ changed, by }) => changed > 0 && by.length === 0);
  if (silent !== undefined && overwrites && rules.changedBy !== "all")
    throw unknownWriterError(silent.table.name);
  const leftOut: LeftOutTable[] = [];
  for (const table of selection.leftOut) {
    const [was, is] = [byName(before, table.name), byName(now, table.name)];
    progress(`comparing ${table.name}`);
    const missing =
      was === undefined ? null : await countMissing(databases, was, is, wanted.get(table.name) ?? null);
    leftOut.push({ ...table, missing });
  }
  const work = found.filter(({ isGone, inserts, reverts }) => isGone || inserts + reverts > 0);
  const overwritten = work.flatMap(({ table, reverts }) => (reverts > 0 ? [table] : []));
  const written = new Set([
    ...work.flatMap(({ table, isGone }) => byName(isGone ? before : now, table.name) ?? []),
    ...cascadeTargets(overwritten, now),
  ]);
  return { found, leftOut, work, written: [...written], rules };
}

/** For a table that cannot be restored. Returns null if the number is unknown. */
async function countMissing(
  { restored, running }: Databases,
  before: TableDefinition,
  now: TableDefinition | undefined,
  condition: string | null,
): Promise<number | null> {
  const { userRows = null } = before;
  // A condition may end in a comment.
  const where =
    userRows === null || condition === null ? (userRows ?? condition) : `(${condition}\n) and ${userRows}`;
  // The restored table is read in its own layout, which may be partitioned differently.
  const rows = await restored.count(comparableTable(before, before), where);
  if (rows === 0 || now === undefined) return rows;
  const table = comparableTable(before, now);
  if (now.lacks.includes("SELECT") || table.columns.length === 0) return null;
  return await countUnmatchedRows({ restored, running, table, where });
}

const unknownWriterError = (where: string): OutlastError =>
  definiteError(
    "WRITER_UNKNOWN",
    2,
    "this database does not record which transaction last wrote a row",
    where,
    "use --changed-by all, and --table with a condition that matches only the affected rows",
  );

export interface RowRestoreExecution extends Databases {
  readonly plan: RowRestorePlan;
  readonly triggers: boolean;
  /** The directory for the undo record, which must not exist yet. */
  readonly record: string;
  readonly at: string;
  readonly signal: AbortSignal;
}

export async function executeRowRestore({
  plan,
  record,
  at,
  ...task
}: RowRestoreExecution): Promise<CopyResult> {
  const { restored, running, triggers, signal } = task;
  const { work, written, rules } = plan;
  const tables = work.map(({ table }) => table);
  const counters = await restored.counters(tables);
  const made: RowWriteOptions["made"][number][] = [];
  for (const { table, isGone } of work)
    if (isGone) made.push({ name: table.name, definition: await restored.definition(table.name) });
  return await copyRowsToLive({
    ...task,
    tables: work,
    rules,
    writing: { made, tables: written, late: deferredForeignKeys(tables, written), triggers, counters },
    record: await openUndoRecord(record, { into: running.place, at, tables }, signal),
  });
}

/**
 * Triggers can have side effects such as sending mail, so the user must decide whether they fire. Throws TRIGGERS (exit
 * code 2) if a table has triggers and the user has not decided.
 */
export function shouldFireTriggers(
  said: "run" | "off" | undefined,
  tables: readonly TableDefinition[],
): boolean {
  if (said !== undefined) return said === "run";
  const first = tables.find((table) => table.triggers.length > 0);
  if (first === undefined) return true;
  throw definiteError(
    "TRIGGERS",
    2,
    `the table has triggers or rules that would fire for each restored row: ${first.triggers.join(", ")}`,
    first.name,
    "use --triggers off to restore the rows unchanged, which blocks other writers to the table meanwhile, or --triggers run to fire them",
  );
}
