// Remembers the tables that differed, or may have differed, from a former primary's, and tells other sites of every table that is known to differ.
//
// Once a replica with other values has been promoted, the row comparison (row-comparison.ts) finds it equal to the other replicas, and only the
// former primary has the original values. So the tables are reported until an operator removes the notice, which outlasts a clone. Each member
// also lists them in outlast.kept, so that a clone of the former primary keeps its data (../data/unique-values.ts).
import { type Problem, warning } from "../../../core/problem.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { orDiskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { readChangedTables } from "../data/changed-columns.ts";
import {
  readPeerTexts,
  storedLines,
  type StoredTexts,
  storeUnloggedLines,
} from "../replication/stored-texts.ts";
import { UNKNOWN_COLUMNS } from "../generated-columns/seen-columns.ts";
import { readRecordedTables } from "./recorded-differences.ts";
import { listSomeNames } from "./unclonable-tables.ts";

/** The name in outlast.kept. */
const DIFFERING_TABLES = "differing tables";
const PUBLISH_EVERY_MS = 5_000;
const QUERY_MAX_MS = 5_000;

/** Beside the member's directory, which a reinitialise may move or empty. */
const noticeFileOf = (memberDirectory: string): string => `${memberDirectory}-unreviewed-tables.txt`;
const readNotice = async (memberDirectory: string): Promise<string[]> =>
  (await readText(noticeFileOf(memberDirectory)))?.match(/^.+$/gm) ?? [];
const sortedSet = (names: readonly string[]): string[] => [...new Set(names)].toSorted();

/** Takes DATABASE.TABLE names. */
export async function noteUnreviewedTables(memberDirectory: string, names: readonly string[]): Promise<void> {
  if (names.length === 0) return;
  const lines = sortedSet([...(await readNotice(memberDirectory)), ...names]);
  await writeFileAtomic(noticeFileOf(memberDirectory), `${lines.join("\n")}\n`);
}

/** `pending` tables are about to be added to the notice. */
export async function unreviewedTableProblems(
  { name, memberDirectory }: Pick<MemberSpec, "name" | "memberDirectory">,
  pending: readonly string[],
): Promise<Problem[]> {
  const file = noticeFileOf(memberDirectory);
  const notice = await orDiskFailure(
    readNotice(memberDirectory).then((noted) => sortedSet([...noted, ...pending])),
  );
  if (notice.kind === "done" && notice.value.length === 0) return [];
  const problem =
    notice.kind === "done"
      ? warning(
          "DIVERGENT_WRITES_UNREVIEWED",
          `${name} has found that the primary may lack rows or generated values that a former primary had: ${listSomeNames(notice.value)}`,
          `copy the values that you need from the former primary, from its member-before-* directory if it has been cloned, or from a backup if the table has been altered or dropped since (docs/reference/engine-limits.md#original-values-after-a-mariadb-failover); once the primary has those that you want, remove ${file}`,
        )
      : warning("CHECK_FAILED", `cannot read ${file}: ${notice.failure.what}`, notice.failure.next);
  return [{ ...problem, severity: "unknown" }];
}

/** Returns the tables that this member knows to differ, or to have differed, from a primary's. It may be stopped. */
export const readDifferingTables = async (memberDirectory: string): Promise<string[]> =>
  // A table moves from the record to the notice, so this order cannot miss it.
  sortedSet([
    ...(await readRecordedTables(memberDirectory)),
    ...(await readNotice(memberDirectory)),
    ...(await readChangedTables(memberDirectory)),
  ]);

/** Leaves out the placeholder that a notice can have, which no comparison could find equal. */
export const differingTablesOf = (texts: StoredTexts): string[] =>
  storedLines(texts, DIFFERING_TABLES).filter((name) => name !== UNKNOWN_COLUMNS);

/** Runs until `signal` aborts. The next round repeats what fails, and the member's problems report a disk or a server that keeps failing. */
export async function publishDifferingTables(
  memberDirectory: string,
  unlogged: MariadbPool,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const tables = await orDiskFailure(readDifferingTables(memberDirectory));
    if (tables.kind === "done")
      await withTimeout(QUERY_MAX_MS, signal, (deadline) =>
        storeUnloggedLines(unlogged, DIFFERING_TABLES, tables.value, deadline),
      );
    await clock.sleep(PUBLISH_EVERY_MS, signal);
  }
}

/** Leaves out the sites that do not answer, because a clone must not depend on them. They keep reporting their tables. */
export async function readPeersDifferingTables(member: MemberSpec, signal: AbortSignal): Promise<string[]> {
  const peers = member.members.filter(({ name }) => name !== member.name);
  const lists = await Promise.all(
    peers.map(async (peer) => {
      const texts = await readPeerTexts(member, peer, QUERY_MAX_MS, signal);
      return texts.kind === "done" ? differingTablesOf(texts.value) : [];
    }),
  );
  return lists.flat();
}
