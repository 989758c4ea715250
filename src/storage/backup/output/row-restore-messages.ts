// Formats the text and JSON output of `outlast restore-rows`: what is missing, what was restored, and how to undo it.
import { printJson, printLine, printProgress } from "../../../platform/runtime/print.ts";
import type { TableDifference } from "../row-restore/table-difference.ts";
import type { SkippedRows } from "../row-restore/skipped-rows.ts";
import { skippedRowsOf } from "../row-restore/still-missing.ts";
import type { RowRestorePlan } from "../row-restore/plan.ts";
import type { CopyResult } from "../row-restore/copy-rows.ts";
import type { UndoneTable } from "../row-restore/undo.ts";
import { type Problem, problemJson } from "../../../core/problem.ts";
import { printProblems } from "./restore-messages.ts";
import { shellQuote } from "../../../core/text/shell-quote.ts";

const TRANSACTIONS_SHOWN_MAX = 3;
const KEYS_SHOWN_MAX = 20;
const VALUE_MAX = 40;

const rows = (count: number): string => (count === 1 ? "1 row" : `${count} rows`);

/** `overwrites` is whether the user asked to revert changed rows. */
export function printRowDifferences({ differences, leftOut }: RowRestorePlan, overwrites: boolean): void {
  for (const { name, what, next } of leftOut) printProgress(`skipped ${name}: ${what}; ${next}`);
  const incomplete = leftOut.filter(({ missing }) => missing !== 0);
  for (const { name, missing } of incomplete)
    printLine(
      missing === null
        ? `${name}: skipped, and it is unknown whether rows are missing`
        : `${name}: skipped, with ${rows(missing)} missing or changed`,
    );
  const differing = differences.filter(
    ({ missing, taken, changed, isGone }) => isGone || missing + taken + changed > 0,
  );
  if (differing.length + incomplete.length === 0) printLine("no rows are missing or changed");
  for (const each of differing) {
    const { table, missing, taken, changed, isGone, skipped } = each;
    if (isGone) printLine(`${table.name}: the table was dropped and will be recreated`);
    if (missing + taken > 0) printLine(`${table.name}: ${rows(missing + taken)} missing`);
    if (changed > 0) printChangedRows(each, overwrites);
    for (const group of skipped) printSkippedRows(group, "cannot be restored");
  }
}

export function printRestoreProblems(problems: readonly Problem[], directory: string): void {
  if (problems.length > 0) printProgress(`the restore that created ${directory} reported:`);
  printProblems(problems);
}

function skipReason({ reason, parent }: SkippedRows): string {
  switch (reason) {
    case "changed":
      return "the live rows with the same keys have other values, and may be either updated or new rows";
    case "conflict":
      return "other rows now have the same unique values";
    case "key-reused":
      return "the table appears to have been truncated, rewritten or renumbered, and different rows now have the same keys";
    case "parent-differs":
      return `they depend on rows of ${parent} that differ in the live database, or cannot be compared or restored`;
    case "not-written":
      return "a constraint, a trigger, a concurrent write or a column that cannot be updated prevents it";
    default:
      return reason satisfies never;
  }
}

function printSkippedRows(group: SkippedRows, verb: string): void {
  printLine(`${group.table}: ${rows(group.rows)} ${verb}, because ${skipReason(group)}`);
  const shown = group.keys.slice(0, KEYS_SHOWN_MAX);
  for (const values of shown)
    printLine(`  ${group.columns.map((name, at) => `${name} ${abbreviate(values[at])}`).join(", ")}`);
  if (group.keys.length > shown.length)
    printLine(`  and ${group.rows - shown.length} more; -o json lists ${group.keys.length} keys`);
}

function printChangedRows(
  { table, changed, by: rowsByWriter, shown, isReset, reverts }: TableDifference,
  overwrites: boolean,
): void {
  const writerCounts = rowsByWriter
    .slice(0, TRANSACTIONS_SHOWN_MAX)
    .map(([transaction, count]) => `${count} by transaction ${transaction}`);
  const others = rowsByWriter.slice(TRANSACTIONS_SHOWN_MAX).reduce((sum, [, count]) => sum + count, 0);
  const writers = [...writerCounts, ...(others > 0 ? [`${others} by others`] : [])].join(", ");
  printLine(`${table.name}: ${rows(changed)} changed${writers === "" ? "" : `: ${writers}`}`);
  for (const { before: restoredValues, now: liveValues } of shown) {
    const key = table.key
      .map((name) => `${name} ${abbreviate(restoredValues[table.columns.indexOf(name)])}`)
      .join(", ");
    const values = table.columns.flatMap((name, at) =>
      restoredValues[at] === liveValues[at]
        ? []
        : [`${name} was ${abbreviate(restoredValues[at])}, is now ${abbreviate(liveValues[at])}`],
    );
    printLine(`  ${key}: ${values.join("; ")}`);
  }
  if (reverts > 0)
    printProgress(
      isReset
        ? "  warning: these may be new rows with reused keys, and --changed-by overwrites them"
        : "  --changed-by takes them for updated rows; a new row with a reused key would be overwritten too",
    );
  if (!overwrites)
    printProgress(
      `  these rows are kept. If they were updated and you want their old values, add --changed-by ${rowsByWriter[0]?.[0] ?? "all"}`,
    );
}

const abbreviate = (value: string | null | undefined): string =>
  value === null || value === undefined
    ? "NULL"
    : value.length > VALUE_MAX
      ? `${value.slice(0, VALUE_MAX)}…`
      : value;

/** `triggers` is the user's choice, which an undo needs too. */
export function printRestoredRows(
  { tables, skipped }: CopyResult,
  record: string,
  liveUrl: string,
  triggers: string | undefined,
): void {
  for (const { table, put, overwritten, leftOut } of tables) {
    const more = [
      ...(overwritten > 0 ? [`${rows(overwritten)} reverted`] : []),
      ...(leftOut > 0 ? [`${rows(leftOut)} skipped`] : []),
    ];
    printLine([`${table}: ${rows(put)} restored`, ...more].join(", "));
  }
  for (const group of skipped) printSkippedRows(group, "not restored");
  printProgress(
    `to undo this: outlast restore-rows --undo ${shellQuote(record)} --into ${shellQuote(liveUrl)}${triggers === undefined ? "" : ` --triggers ${triggers}`}`,
  );
}

export function printUndoneRows(undone: readonly UndoneTable[]): void {
  for (const { table, removed, givenBack, left } of undone) {
    const keptText = left > 0 ? `, ${rows(left)} kept (modified since, or still referenced)` : "";
    printLine(`${table}: ${rows(removed)} removed, ${rows(givenBack)} reverted${keptText}`);
  }
}

export function printRowRestoreJson(
  plan: RowRestorePlan,
  result: CopyResult | null,
  record: string | null,
  problems: readonly Problem[],
): void {
  const items = plan.differences.map(({ table, missing, taken, changed, by: rowsByWriter }) => ({
    table: table.name,
    missing,
    taken,
    changed,
    by: rowsByWriter
      .slice(0, TRANSACTIONS_SHOWN_MAX)
      .map(([transaction, count]) => ({ transaction, rows: count })),
  }));
  const skipped = skippedRowsOf(plan, result);
  printJson({
    items,
    leftOut: plan.leftOut,
    skipped,
    done: result?.tables ?? null,
    record,
    problems: problems.map(problemJson),
  });
}
