// Finds the stored divisions that a clone has computed with another result than its source, and reports them.
//
// The list is a file in the data directory, so it is installed and replaced together with the values that it describes.
import { join } from "node:path";
import { type SiteProblem, warningProblem } from "../../../core/failover/site-problem.ts";
import { orDiskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { type ColumnChecksum, readColumnChecksum } from "../backup/base/stored-divisions.ts";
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

/** The problem is not blocking, because every clone has the same difference, and none could then take a switchover. */
export async function changedColumnProblems({
  name,
  memberDirectory,
}: Pick<MemberSpec, "name" | "memberDirectory">): Promise<SiteProblem[]> {
  const file = join(mariadbLayout(memberDirectory).datadir, LIST_FILE);
  const list = await orDiskFailure(readText(file));
  if (list.kind !== "done") {
    const cause = `cannot read ${file}: ${list.failure.what}`;
    return [{ ...warningProblem("CHECK_FAILED", cause, list.failure.next), unverified: true }];
  }
  if (list.value === null) return [];
  const problem = warningProblem(
    "GENERATED_VALUES_DIFFER",
    `the clone of ${name} computed other values than its source had for stored generated columns that were written under another div_precision_increment or time zone: ${listSomeNames(list.value.trimEnd().split("\n"))}`,
    `while the primary has the original values, make these ordinary columns there (one ALTER TABLE … MODIFY per table, without their expressions), then run 'outlast reinitialise ${name} --reason TEXT'; to accept the values instead, review and remove ${file}`,
  );
  return [{ ...problem, unverified: true }];
}
