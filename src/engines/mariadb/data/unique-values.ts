// Finds the tables in which a stopped member may have the only original values, and keeps its data when a clone replaces it.
//
// A replica may compute stored generated columns with another result, and may have rows of its own. Once it has been promoted, the originals
// are only on other sites. No GTID position shows that, and the row comparison (../status/row-comparison.ts) may not have found it yet.
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { done, orThrow, type Outcome, OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { fileSize, makeDirectory } from "../../../platform/runtime/files/files.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { MemberAddress, MemberSpec } from "../../contracts/engine.ts";
import type { UniqueValues } from "../../contracts/replication.ts";
import { keptDirectoryOf } from "../../shared/clone-space.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import { mariadbPeerOptions, startMariadbAgentPool } from "../connection/agent-pool.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { mariadbLayout } from "../layout.ts";
import { readStoredTexts, type StoredTexts } from "../replication/stored-texts.ts";
import { listDependentColumns } from "../generated-columns/dependent-columns.ts";
import { readCheckpoint } from "../generated-columns/search-checkpoint.ts";
import { inheritedColumnsOf, readSeenColumns, UNKNOWN_COLUMNS } from "../generated-columns/seen-columns.ts";
import { unacceptedColumns } from "../generated-columns/setting-free.ts";
import { searchLoadedClone } from "../generated-columns/site-search.ts";
import { matchesTimelineOf, recordClonedTimeline } from "../status/matched-timeline.ts";
import {
  differingTablesOf,
  noteUnreviewedTables,
  readDifferingTables,
  readPeersDifferingTables,
} from "../status/differing-tables.ts";
import { listSomeNames } from "../status/unclonable-tables.ts";

const SOURCE_QUERIES_MAX_MS = 120_000;
/** Stands for the tables of a member that was stopped before this release had searched it. */
const UNSEARCHED = "tables that were never searched for generated columns";

const rowQueryOf =
  (connections: Pick<MariadbPool, "query">, signal: AbortSignal): MariadbRowQuery =>
  async (text) =>
    orThrow(await connections.query({ text, readOnly: true }, signal));

const describeRisk = (tables: readonly string[]): string =>
  `the only original values of ${listSomeNames(tables.map((name) => (name === UNKNOWN_COLUMNS ? "tables that the primary has yet to find" : name)))}, which the primary may lack since its promotion`;

/** Returns DATABASE.TABLE and DATABASE.TABLE.COLUMN names. `source` connects to the primary or to its clone. `laterTexts` are the primary's, if they were read after the clone's snapshot. */
async function findUniqueTables(
  member: MemberSpec,
  source: Pick<MariadbPool, "query">,
  laterTexts: StoredTexts | null,
  signal: AbortSignal,
): Promise<string[]> {
  const { memberDirectory } = member;
  const { datadir, identityFile } = mariadbLayout(memberDirectory);
  if (member.hasUserDatabases !== true || (await fileSize(datadir)) === null) return [];
  const query = rowQueryOf(source, signal);
  const texts = orThrow(await readStoredTexts(source, signal));
  const seen = await readSeenColumns(datadir);
  const inherited = inheritedColumnsOf(texts, laterTexts);
  // Equal rows prove nothing about a column that this member did not know of.
  if (await matchesTimelineOf(datadir, query))
    return unacceptedColumns(
      inherited.filter((name) => !seen.includes(name)),
      member.expendable,
    );
  const { dependent } = await listDependentColumns(query);
  const isUnsearched = (await fileSize(identityFile)) !== null && (await readCheckpoint(datadir)) === null;
  const names = [
    ...unacceptedColumns([...seen, ...inherited, ...dependent], member.expendable),
    ...(isUnsearched ? [UNSEARCHED] : []),
    ...differingTablesOf(laterTexts ?? texts),
    ...(await readPeersDifferingTables(member, signal)),
    ...(await readDifferingTables(memberDirectory)),
  ];
  return [...new Set(names)].toSorted();
}

/** Records the timeline and the dependent columns in a loaded clone whose binlog has been reset, and returns the tables for `keepUniqueValues`. */
export async function checkLoadedClone(
  member: MemberSpec,
  stagingDirectory: string,
  clone: MariadbPool,
  laterTexts: StoredTexts | null,
  signal: AbortSignal,
): Promise<Outcome<readonly string[]>> {
  try {
    await recordClonedTimeline(stagingDirectory, rowQueryOf(clone, signal));
    if (member.hasUserDatabases === true)
      await searchLoadedClone(stagingDirectory, rowQueryOf(clone, signal));
    return done(await findUniqueTables(member, clone, laterTexts, signal));
  } catch (cause) {
    if (cause instanceof OutlastError) return { kind: "failed", failure: cause.failure };
    throw cause;
  }
}

export async function findUniqueValues(
  member: MemberSpec,
  source: MemberAddress,
  signal: AbortSignal,
): Promise<UniqueValues | null> {
  await using connections = startMariadbAgentPool(mariadbPeerOptions(member, source), 1);
  const tables = await withTimeout(SOURCE_QUERIES_MAX_MS, signal, (deadline) =>
    findUniqueTables(member, connections, null, deadline),
  );
  // The clone inherits the tables that the primary has yet to find.
  const known = tables.filter((name) => name !== UNKNOWN_COLUMNS);
  const directory = mariadbLayout(member.memberDirectory).datadir;
  return tables.length === 0
    ? null
    : {
        what: describeRisk(tables),
        directory,
        report: () => noteUnreviewedTables(member.memberDirectory, known),
      };
}

/** Leaves a notice and moves the data aside, if there are such `tables`. Returns a clause that says so, or "". */
export async function keepUniqueValues(
  memberDirectory: string,
  tables: readonly string[],
  clock: Clock,
): Promise<string> {
  if (tables.length === 0) return "";
  await noteUnreviewedTables(memberDirectory, tables);
  const asideDirectory = await makeDirectory(keptDirectoryOf(memberDirectory, clock.wall()));
  await rename(mariadbLayout(memberDirectory).datadir, join(asideDirectory, "data"));
  return `; the old data directory was moved to ${asideDirectory}: it may have ${describeRisk(tables)}`;
}
