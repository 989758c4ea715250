// Finds the stored generated columns that a clone has computed with another result than its source, and reports them together
// with the generated values that the row comparison has found to differ (../status/row-comparison.ts).
//
// The list is a file in the data directory, so it is installed and replaced together with the values that it describes.
import { join } from "node:path";
import { type Problem, warning } from "../../../core/problem.ts";
import { orDiskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { type ColumnChecksum, readColumnChecksum } from "../backup/base/column-checksums.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { mariadbLayout } from "../layout.ts";
import { listSomeNames } from "../status/unclonable-tables.ts";

const LIST_FILE = "outlast.inexact";

/**
 * Returns DATABASE.TABLE.COLUMN names. Like the source's snapshot, `connections` do not see the rows of prepared XA
 * transactions. A column that cannot be read counts as changed, because this check must not fail a clone.
 */
export async function findChangedColumns(
  connections: MariadbPool,
  checksums: readonly ColumnChecksum[],
  signal: AbortSignal,
): Promise<string[]> {
  async function query(text: string) {
    const result = await connections.query({ text, readOnly: true }, signal);
    return result.kind === "done" ? result.value : [];
  }
  const changed: string[] = [];
  for (const dumped of checksums)
    if ((await readColumnChecksum(dumped, query)) !== dumped.checksum)
      changed.push(`${dumped.database}.${dumped.table}.${dumped.column}`);
  return changed;
}

export async function recordChangedColumns(
  stagingDirectory: string,
  names: readonly string[],
): Promise<void> {
  if (names.length > 0) await writeFileAtomic(join(stagingDirectory, LIST_FILE), `${names.join("\n")}\n`);
}

/** Returns the DATABASE.TABLE names in the list. A list that cannot be read has none, and is reported by `changedColumnProblems`. */
export async function readChangedTables(memberDirectory: string): Promise<string[]> {
  const list = await orDiskFailure(readText(join(mariadbLayout(memberDirectory).datadir, LIST_FILE)));
  return (list.kind === "done" ? list.value : null)?.match(/^.+(?=\.)/gm) ?? [];
}

/**
 * Reports the clone's list and `comparedTables`, the DATABASE.TABLE names from the row comparison, as one problem. It is not
 * blocking, because every replica may have the same difference, and none could then take a switchover.
 */
export async function changedColumnProblems(
  { name, memberDirectory }: Pick<MemberSpec, "name" | "memberDirectory">,
  comparedTables: readonly string[],
): Promise<Problem[]> {
  const file = join(mariadbLayout(memberDirectory).datadir, LIST_FILE);
  const list = await orDiskFailure(readText(file));
  const problems: Problem[] = [];
  if (list.kind !== "done")
    problems.push(warning("CHECK_FAILED", `cannot read ${file}: ${list.failure.what}`, list.failure.next));
  const listed = list.kind === "done" && list.value !== null ? list.value.trimEnd().split("\n") : [];
  const unlisted = comparedTables.filter((table) => !listed.some((column) => column.startsWith(`${table}.`)));
  const names = [...listed, ...unlisted];
  const source = comparedTables.length > 0 ? "the primary" : "the source of its clone";
  const dismissal =
    listed.length > 0 && comparedTables.length === 0
      ? `; to dismiss the clone's report, but not a difference that the comparison with the primary finds, review and remove ${file}`
      : "";
  if (names.length > 0)
    problems.push(
      warning(
        "GENERATED_VALUES_DIFFER",
        `${name} has other values than ${source} in stored generated columns, for example after a write under another div_precision_increment or time zone: ${listSomeNames(names)}`,
        `if ${name} was the primary before, it may have the original values (docs/reference/engine-limits.md#original-values-after-a-mariadb-failover); while the primary has them, make these ordinary columns there (one ALTER TABLE … MODIFY per table, without their expressions), then run 'outlast reinitialise SITE --reason TEXT' for every replica, one at a time, before rows of a table without a primary key change again${dismissal}`,
      ),
    );
  return problems.map((problem) => ({ ...problem, severity: "unknown" }));
}
