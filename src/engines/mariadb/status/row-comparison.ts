// Compares a replica's rows with its primary's in the background, one key range at a time and without row locks. This finds
// the writes that no GTID position shows, such as those with sql_log_bin = 0 on either server (docs/adr/0068).
//
//   sum on the primary ─► the replica applies the primary's binlog ─► sum on the replica ─► equal
//                                                                         └► uncommitted sum on the primary
//                                                                               ├ has changed ─► unknown
//                                                                               └ is the same ─► suspect
//
// The last read also sees a commit that the replica has applied while the primary still waits for an acknowledgement. It
// misses a change that was undone meanwhile, so a suspect is reported only after it has shown the same difference many times.
//
// A table with stored generated columns is compared twice: first without them, then with them. A replica may compute those
// columns itself, so a difference in them alone is no divergence, and it must not end the search for one.
import { impairmentProblem, type Problem, warning } from "../../../core/problem.ts";
import { orThrow, OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { MemberAddress, MemberSpec } from "../../contracts/engine.ts";
import { mariadbLiteral } from "../config/settings.ts";
import { mariadbPeerOptions, startMariadbAgentPool } from "../connection/agent-pool.ts";
import type { MariadbPool, MariadbRow } from "../connection/pool.ts";
import { mariadbLayout } from "../layout.ts";
import {
  alteredRange,
  boundQuery,
  checksumQuery,
  columnsQuery,
  comparedTableOf,
  type ComparedTable,
  hasGeneratedColumns,
  nameOf,
  openQuery,
  type RowRange,
  type TableName,
  USER_TABLES_SQL,
  withoutGeneratedColumns,
} from "./row-ranges.ts";
import { type SiteSearch, siteSearch } from "../generated-columns/site-search.ts";
import {
  differingTablesOf,
  noteUnreviewedTables,
  publishDifferingTables,
  unreviewedTableProblems,
} from "./differing-tables.ts";
import { sourceMatch, type TableResult } from "./matched-timeline.ts";
import {
  type Differences,
  type DifferencesFile,
  differencesFile,
  isGeneratedOnly,
} from "./recorded-differences.ts";
import { readStoredTexts } from "../replication/stored-texts.ts";
import { listSomeNames } from "./unclonable-tables.ts";

export interface RowComparison extends AsyncDisposable {
  /** Returns what has been found, and compares with `leader` from now on. Null means that the member has no source. */
  problems(leader: string | null): Promise<readonly Problem[]>;
  /** Returns the DATABASE.TABLE names that differ only in stored generated columns, which `problems` leaves out. */
  tablesWithChangedGeneratedValues(): readonly string[];
}

const RANGE_ROWS = 5_000;
/** A larger table is not compared unless it can be divided. */
const KEYLESS_ROWS_MAX = 100_000;
/** The pause after a query on the replica, as a multiple of its duration. The primary does the same work. */
const PAUSE_FACTOR = 50;
const PAUSE_MAX_MS = 10_000;
const PASS_PAUSE_MS = 10_000;
const CONFIRMATIONS = 10;
/** How often a reported range is compared again, and a lagging replica is waited for. */
const RETRY_MS = 2_000;
/** Such a query has taken a second. */
const TIMED_OUT_RETRY_MS = 1_000 * PAUSE_FACTOR;
const QUERY_MAX_MS = 5_000;
const LIST_MAX_MS = 60_000;
/** information_schema omits a table whose lock it does not get in time, so the server waits for longer than the agent. */
const LIST_TABLES = `SET STATEMENT max_statement_time = 0, lock_wait_timeout = ${(2 * LIST_MAX_MS) / 1000} FOR ${USER_TABLES_SQL}`;
/** A query holds a metadata lock, so it delays an ALTER TABLE by at most a second, and it never queues behind one. */
const SESSION = "time_zone='+00:00', max_statement_time=1, lock_wait_timeout=0, sql_big_selects=1";
const NO_SUCH_TABLE = 1146;
const STATEMENT_TIMED_OUT = 1969;

/** These outlast a change of the primary. */
interface Findings {
  readonly differences: Differences;
  readonly recorded: DifferencesFile;
  readonly columnSearch: SiteSearch;
}

const boundOf = (row: MariadbRow | undefined): RowRange["upTo"] =>
  row === undefined ? null : (JSON.parse(String(row["bound"])) as string[]);

/** Returns the server's error number, or null if the server has not answered. Rethrows a programming error. */
function errorNumberOf(cause: unknown): number | null {
  if (!(cause instanceof OutlastError)) throw cause;
  const { errno, fatal } = (cause.failure.cause ?? {}) as { errno?: unknown; fatal?: unknown };
  return typeof errno === "number" && errno > 0 && fatal !== true ? errno : null;
}

const queryWithin = async (pool: MariadbPool, text: string, limitMs: number, signal: AbortSignal) =>
  orThrow(await withTimeout(limitMs, signal, (deadline) => pool.query({ text, readOnly: true }, deadline)));

/** If the notice cannot be written, the comparison reports that failure and the differences stay recorded. */
async function noteDifferencesAsPrimary(
  member: MemberSpec,
  { differences, recorded }: Findings,
): Promise<void> {
  await noteUnreviewedTables(member.memberDirectory, [...differences.keys()]);
  differences.clear();
  await recorded.save();
}

/** Runs until `signal` aborts. */
async function compareRows(
  member: MemberSpec,
  source: MemberAddress,
  { differences, recorded, columnSearch }: Findings,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const peer = mariadbPeerOptions(member, source);
  await using replica = startMariadbAgentPool(member, 1, SESSION);
  await using primary = startMariadbAgentPool(peer, 1, SESSION);
  await using uncommitted = startMariadbAgentPool(peer, 1, `${SESSION}, tx_isolation='READ-UNCOMMITTED'`);
  const match = sourceMatch(mariadbLayout(member.memberDirectory).datadir);
  let workMs = 0;
  let recheckAtMs = Number.NEGATIVE_INFINITY;

  const query = (pool: MariadbPool, text: string, limitMs = QUERY_MAX_MS) =>
    queryWithin(pool, text, limitMs, signal);
  async function timedReplicaQuery(text: string, limitMs?: number): Promise<readonly MariadbRow[]> {
    const startedMs = clock.nowMs();
    return await query(replica, text, limitMs).finally(() => (workMs += clock.nowMs() - startedMs));
  }
  async function pause(atLeastMs = 0): Promise<void> {
    await clock.sleep(Math.max(atLeastMs, Math.min(PAUSE_MAX_MS, workMs * PAUSE_FACTOR)), signal);
    workMs = 0;
  }

  /** Other releases may print the same value differently. */
  async function hasCaughtUp(): Promise<boolean> {
    const [{ position, series, isReadOnly } = {}] = await query(
      primary,
      "SELECT @@global.gtid_binlog_pos AS position, SUBSTRING_INDEX(@@version, '.', 2) AS series, @@global.read_only = 1 AS isReadOnly",
    );
    const text = `SELECT SUBSTRING_INDEX(@@version, '.', 2) = ${mariadbLiteral(String(series))}
      AND MASTER_GTID_WAIT(${mariadbLiteral(String(position))}, 0.8) = 0 AS reached`;
    return Number(isReadOnly) === 0 && Number((await query(replica, text))[0]?.["reached"]) === 1;
  }

  /** Returns the primary's sum minus the replica's, or why that is unknown. */
  async function differenceIn(range: RowRange): Promise<bigint | "changing" | "lagging"> {
    const text = checksumQuery(range);
    const sumOf = ([row]: readonly MariadbRow[]) => BigInt(String(row?.["sum"]));
    const expected = sumOf(await query(primary, text));
    if (!(await hasCaughtUp())) return "lagging";
    const difference = expected - sumOf(await timedReplicaQuery(text));
    if (difference === 0n) return difference;
    return sumOf(await query(uncommitted, text)) === expected ? difference : "changing";
  }

  async function isConfirmed(range: RowRange, difference: bigint): Promise<boolean> {
    for (let confirmations = 1; confirmations < CONFIRMATIONS; confirmations += 1) {
      await pause();
      if ((await differenceIn(range)) !== difference) return false;
    }
    return true;
  }

  /** information_schema also leaves out a table that DDL has locked. Returns no difference if the table has been dropped, and otherwise null. */
  async function differenceInUnlisted(table: TableName): Promise<0n | null> {
    const result = await timedReplicaQuery(openQuery(table)).catch(errorNumberOf);
    return result === NO_SUCH_TABLE ? 0n : null;
  }

  /** Forgets a difference once it has been repaired. Each call takes the next table in turn. */
  async function recheck(): Promise<void> {
    await recorded.load();
    const [oldest] = differences;
    if (oldest === undefined || clock.nowMs() < recheckAtMs) return;
    const [name, range] = oldest;
    const current = comparedTableOf(range.table, await timedReplicaQuery(columnsQuery(range.table)));
    const altered = alteredRange(range, isGeneratedOnly(range) ? current : withoutGeneratedColumns(current));
    const difference =
      current.columns.length === 0
        ? await differenceInUnlisted(range.table)
        : await differenceIn(altered).catch(errorNumberOf);
    const isRepaired = difference === 0n;
    // A new primary that is equal to this replica differs from the former one too.
    if (isRepaired && (range.source ?? source.name) !== source.name)
      await noteUnreviewedTables(member.memberDirectory, [name]);
    differences.delete(name);
    if (!isRepaired) differences.set(name, typeof difference === "bigint" ? { ...range, ...altered } : range);
    await recorded.save();
    const retryMs = difference === STATEMENT_TIMED_OUT ? TIMED_OUT_RETRY_MS : RETRY_MS;
    recheckAtMs = isRepaired ? recheckAtMs : clock.nowMs() + retryMs;
  }

  /** A range for which the replica was lagging must be compared again. */
  async function compareRange(range: RowRange): Promise<"compared" | "changing" | "lagging"> {
    const difference = await differenceIn(range);
    if (typeof difference !== "bigint") return difference;
    if (difference === 0n) return "compared";
    if (!(await isConfirmed(range, difference))) return "changing";
    // An ordinary column may have diverged since it was compared. The next pass reports that.
    const ordinary = { ...range, table: withoutGeneratedColumns(range.table) };
    if (hasGeneratedColumns(range.table) && (await differenceIn(ordinary)) !== 0n) return "changing";
    differences.set(nameOf(range.table), { ...range, source: source.name });
    await recorded.save();
    return "compared";
  }

  /** A divergence replaces a difference in generated columns, but not the reverse. */
  function isReported(table: ComparedTable): boolean {
    const range = differences.get(nameOf(table));
    return range !== undefined && (hasGeneratedColumns(table) || !isGeneratedOnly(range));
  }

  const primaryTexts = async () =>
    orThrow(await withTimeout(QUERY_MAX_MS, signal, (deadline) => readStoredTexts(primary, deadline)));

  async function compareTable(name: TableName): Promise<void> {
    const table = comparedTableOf(name, await timedReplicaQuery(columnsQuery(name)));
    if (table.columns.length === 0) return; // It has been dropped, or DDL has locked it.
    const ordinaryResult = await compareColumns(withoutGeneratedColumns(table));
    const result = hasGeneratedColumns(table) ? await compareColumns(table) : ordinaryResult;
    if (signal.aborted) return;
    if (!differences.has(nameOf(table)))
      match.recordTable(nameOf(table), ordinaryResult === "partial" ? ordinaryResult : result);
  }

  async function recordMatch(tables: readonly TableName[]): Promise<void> {
    // The comparison does not cover every table that a dependent column has been in.
    if (!(await columnSearch.isClear()) || differences.size > 0 || signal.aborted) return;
    await match.endPass(tables.map(nameOf), differingTablesOf(await primaryTexts()), (text) =>
      query(primary, text),
    );
  }

  /** Generated values are compared only up to the replica's last row, so that appended rows do not keep the range changing. */
  async function endOfLastRange(table: ComparedTable, after: RowRange["after"]): Promise<RowRange["upTo"]> {
    if (!hasGeneratedColumns(table) || table.key.length === 0) return null;
    return boundOf((await timedReplicaQuery(boundQuery(table, after, 1, "DESC")))[0]);
  }

  async function compareColumns(table: ComparedTable): Promise<TableResult> {
    let result: TableResult = "complete";
    const isDivisible = table.key.length > 0;
    let after: RowRange["after"] = null;
    let rows = isDivisible ? RANGE_ROWS : KEYLESS_ROWS_MAX + 1;
    while (!signal.aborted && !isReported(table)) {
      try {
        await recheck();
        const [last] = await timedReplicaQuery(boundQuery(table, after, rows));
        if (last !== undefined && !isDivisible) return "unsupported";
        const upTo = boundOf(last);
        const range = { table, after, upTo: upTo ?? (await endOfLastRange(table, after)) };
        const outcome = await compareRange(range);
        const isCompared = outcome !== "lagging";
        if (outcome === "changing") result = "partial";
        await pause(isCompared ? 0 : RETRY_MS);
        if (isCompared && upTo === null) return result;
        if (isCompared) after = upTo;
      } catch (cause) {
        const errorNumber = errorNumberOf(cause);
        await pause(errorNumber === null ? RETRY_MS : 0);
        if (errorNumber === STATEMENT_TIMED_OUT && isDivisible && rows > 1) rows = Math.ceil(rows / 10);
        else if (errorNumber !== null) return "partial"; // for example, the table is locked or has just been altered
      }
    }
    return "complete"; // A table that is reported needs no second problem.
  }

  while (!signal.aborted) {
    try {
      const rows = await timedReplicaQuery(LIST_TABLES, LIST_MAX_MS);
      const compared = rows.map(({ db, name }) => ({ db: String(db), name: String(name) }));
      for (const table of compared) await compareTable(table);
      await recordMatch(compared);
      for (
        const deadlineMs = clock.nowMs() + PASS_PAUSE_MS;
        !signal.aborted && clock.nowMs() < deadlineMs;
      ) {
        await recheck();
        await pause(differences.size > 0 ? RETRY_MS / 10 : PASS_PAUSE_MS);
      }
    } catch (cause) {
      errorNumberOf(cause); // The observation reports a server that does not answer.
      await pause(RETRY_MS);
    }
  }
}

export function startRowComparison(member: MemberSpec, clock: Clock): RowComparison {
  const differences: Differences = new Map();
  const recorded = differencesFile(member.memberDirectory, differences);
  const columnSearch = siteSearch(member, clock);
  let current: { readonly leader: string | null; readonly stop: AbortController } | null = null;
  let running = Promise.resolve();
  let failure: string | null = null;

  const recordFailure = (cause: Error) => void (failure = cause.message);

  function compareWith(leader: string | null): void {
    current?.stop.abort();
    const stop = new AbortController();
    current = { leader, stop };
    const source = member.members.find(({ name }) => name === leader);
    running = running
      .then(async () => {
        failure = null;
        const findings = { differences, recorded, columnSearch };
        if (source === undefined) return;
        await using unlogged = startMariadbAgentPool(member, 1, `${SESSION}, sql_log_bin=0`);
        const tasks = [
          columnSearch.run(leader === member.name, stop.signal),
          publishDifferingTables(member.memberDirectory, unlogged, clock, stop.signal),
          leader === member.name
            ? noteDifferencesAsPrimary(member, findings)
            : compareRows(member, source, findings, clock, stop.signal),
        ];
        await Promise.all(tasks.map((task) => task.catch(recordFailure)));
      })
      .catch(recordFailure);
  }

  const tablesWhere = (matches: (range: RowRange) => boolean): string[] =>
    current?.leader === member.name
      ? []
      : [...differences].flatMap(([name, range]) => (matches(range) ? [name] : [])).toSorted();

  // The primary may be the one that was changed, so a failover still uses this replica if it has no other.
  const differenceProblem = (tables: readonly string[]) =>
    impairmentProblem(
      "REPLICA_DIVERGED",
      `${member.name} has other rows than the primary, for example after a write with sql_log_bin = 0 on either of them: ${listSomeNames(tables)}`,
      `copy any rows that only ${member.name} has to a file, then run 'outlast reinitialise ${member.name} --reason TEXT', which sets the old data aside`,
    );
  const failureProblem = (cause: string) =>
    warning("CHECK_FAILED", `cannot compare rows with the primary: ${cause}`, "reload the agent");

  return {
    async problems(leader) {
      await recorded.load();
      if (current?.leader !== leader) compareWith(leader);
      const diverged = tablesWhere((range) => !isGeneratedOnly(range));
      return [
        ...(diverged.length === 0 ? [] : [differenceProblem(diverged)]),
        ...(await unreviewedTableProblems(member, leader === member.name ? [...differences.keys()] : [])),
        ...recorded.problems(),
        ...(await columnSearch.problems()),
        ...(failure === null ? [] : [failureProblem(failure)]),
      ];
    },
    tablesWithChangedGeneratedValues: () => tablesWhere(isGeneratedOnly),
    async [Symbol.asyncDispose]() {
      current?.stop.abort();
      await running;
    },
  };
}
