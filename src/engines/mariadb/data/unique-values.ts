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
import { listStoredTables } from "../backup/base/stored-tables.ts";
import { quoteNamedTable } from "../backup/binlog/rebuilt-tables.ts";
import type { MariadbRowQuery } from "../backup/rows/tables.ts";
import { mariadbPeerOptions, startMariadbAgentPool } from "../connection/agent-pool.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { mariadbLayout } from "../layout.ts";
import { readStoredTexts, type StoredTexts } from "../replication/stored-texts.ts";
import { inheritedTablesAfter, readListedTables, UNKNOWN_TABLES } from "../status/formerly-generated.ts";
import { matchesTimelineOf, recordClonedTimeline } from "../status/matched-timeline.ts";
import {
  differingTablesOf,
  noteUnreviewedTables,
  readDifferingTables,
  readPeersDifferingTables,
} from "../status/differing-tables.ts";
import { writeFirstCheckpoint } from "../status/redefined-tables.ts";
import { listSomeNames } from "../status/unclonable-tables.ts";
import { mayDifferOnReplica } from "../status/uncompared-tables.ts";
import { readStoredDefinitions } from "./table-definitions.ts";

const SOURCE_QUERIES_MAX_MS = 120_000;

const rowQueryOf =
  (connections: Pick<MariadbPool, "query">, signal: AbortSignal): MariadbRowQuery =>
  async (text) =>
    orThrow(await connections.query({ text, readOnly: true }, signal));

const describeRisk = (tables: readonly string[]): string =>
  `the only original values of ${listSomeNames(tables.map((name) => (name === UNKNOWN_TABLES ? "tables that the primary has yet to find" : name)))}, which the primary may lack since its promotion`;

/** Returns the tables whose generated values the source may have computed differently, even if it has since made the columns ordinary ones. */
async function findRecomputedTables(datadir: string, source: MariadbRowQuery): Promise<string[]> {
  const current = await listStoredTables(source);
  const currentColumns = new Map(current.map((table) => [quoteNamedTable(table), table.columns]));
  const redefined = (await readStoredDefinitions(datadir, source)).filter(
    (table) => !table.columns?.every((name) => currentColumns.get(quoteNamedTable(table))?.includes(name)),
  );
  return [...current.filter(mayDifferOnReplica), ...redefined].map(
    ({ database, table }) => `${database}.${table}`,
  );
}

/** Returns DATABASE.TABLE names. `source` connects to the primary or to its clone. `laterTexts` are the primary's, if they were read after the clone's snapshot. */
async function findUniqueTables(
  member: MemberSpec,
  source: Pick<MariadbPool, "query">,
  laterTexts: StoredTexts | null,
  signal: AbortSignal,
): Promise<string[]> {
  const { memberDirectory } = member;
  const { datadir } = mariadbLayout(memberDirectory);
  if (member.hasUserDatabases !== true || (await fileSize(datadir)) === null) return [];
  const query = rowQueryOf(source, signal);
  const texts = orThrow(await readStoredTexts(source, signal));
  const listed = await readListedTables(datadir);
  // The comparison cannot cover these tables, so equal rows elsewhere prove nothing about them.
  const inherited = inheritedTablesAfter(texts, laterTexts).filter((name) => !listed.former.includes(name));
  if (await matchesTimelineOf(datadir, query)) return inherited;
  const names = [
    ...inherited,
    ...(await findRecomputedTables(datadir, query)),
    ...differingTablesOf(laterTexts ?? texts),
    ...(await readPeersDifferingTables(member, signal)),
    ...(await readDifferingTables(memberDirectory)),
    ...listed.generated,
    ...listed.former,
  ];
  return [...new Set(names)].toSorted();
}

/** Records the timeline and the tables at risk in a loaded clone whose binlog has been reset, and returns the tables for `keepUniqueValues`. */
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
      await writeFirstCheckpoint(stagingDirectory, rowQueryOf(clone, signal));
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
  const known = tables.filter((name) => name !== UNKNOWN_TABLES);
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
