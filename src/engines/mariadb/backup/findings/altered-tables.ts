// Finds the statements of a batch that a restore may report because of their table's definition (restore/auto-increment-problems.ts).
// The archiver sees only the table as it is now, and counts one that it cannot examine as affected.
import { refusalNumberOf } from "../isolated-server.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import { type ExaminedSource, examineSource } from "./examine-source.ts";
import { quoteNamedTable, rebuiltTables, renamedTables } from "../binlog/rebuilt-tables.ts";
import { autoIncrementTarget, isTableDdl, readingsOf } from "../binlog/statement-changes.ts";
import type { BinlogStatement } from "../binlog/statements.ts";

/** For connecting and all queries of one batch together. */
const EXAMINE_TIMEOUT_MS = 5_000;

/** The error numbers for an unknown database and table. */
const MISSING_TABLE_ERRORS = new Set([1049, 1146]);

interface AlteredTable {
  /** The positions of the last statements that may have rebuilt the table and that gave it AUTO_INCREMENT, or 0. */
  readonly lastRebuild: number;
  readonly lastAutoIncrement: number;
}

/** By quoted name. */
export type AlteredTables = Map<string, AlteredTable>;

/** InnoDB copies the rows in the order of the primary key. `definition` is from SHOW CREATE TABLE. */
export const hasDefinedRowOrder = (definition: string): boolean =>
  /^ {2}PRIMARY KEY /m.test(definition) && /^\) ENGINE=InnoDB/m.test(definition);

/** Call it for each statement in order. It follows a table to its new name. */
export function trackAlteredTables(
  tables: AlteredTables,
  { database, text, position }: BinlogStatement & { readonly position: number },
): void {
  if (!isTableDdl(text)) return;
  const readings = readingsOf(text);
  const givesAutoIncrement = autoIncrementTarget(text) !== null;
  for (const table of readings.flatMap((tokens) => rebuiltTables(tokens, database))) {
    const earlier = tables.get(quoteNamedTable(table));
    tables.set(quoteNamedTable(table), {
      lastRebuild: position,
      lastAutoIncrement: givesAutoIncrement ? position : (earlier?.lastAutoIncrement ?? 0),
    });
  }
  for (const { from, to } of renamedTables(readings[0] ?? [], database)) {
    const positions = tables.get(quoteNamedTable(from));
    // If the new name is tracked, its table was dropped. The old name then stays, and counts as a table that is gone.
    if (positions === undefined || tables.has(quoteNamedTable(to))) continue;
    tables.delete(quoteNamedTable(from));
    tables.set(quoteNamedTable(to), positions);
  }
}

/** Empty if the table is gone. Migrations often alter a table just before they drop it. */
async function readDefinition(name: string, query: MariadbRowQuery): Promise<string> {
  try {
    return String((await query(`SHOW CREATE TABLE ${name}`))[0]?.["Create Table"]);
  } catch (cause) {
    if (MISSING_TABLE_ERRORS.has(refusalNumberOf(cause))) return "";
    throw cause;
  }
}

/** Removes each table from `unexamined` once `report` has the positions of its affected statements. */
async function examineTables(
  unexamined: AlteredTables,
  query: MariadbRowQuery,
  report: (position: number) => void,
): Promise<void> {
  // The newest come first, because the result is at least the position of the first table that fails.
  for (const [name, positions] of [...unexamined].sort(([, a], [, b]) => b.lastRebuild - a.lastRebuild)) {
    const definition = await readDefinition(name, query);
    if (!hasDefinedRowOrder(definition)) report(positions.lastAutoIncrement);
    unexamined.delete(name);
  }
}

/** Returns the position of the last statement that may be affected, or 0. */
export async function lastAffectedStatement(
  tables: AlteredTables,
  source: ExaminedSource,
  signal: AbortSignal,
): Promise<number> {
  const unexamined = new Map(tables);
  let last = 0;
  const report = (position: number) => {
    last = Math.max(last, position);
  };
  if (tables.size > 0)
    await examineSource(source, EXAMINE_TIMEOUT_MS, signal, (query) =>
      examineTables(unexamined, query, report),
    );
  for (const { lastRebuild } of unexamined.values()) report(lastRebuild);
  return last;
}
