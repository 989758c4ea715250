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
import { isDeepStrictEqual } from "node:util";
import { impairmentProblem, type SiteProblem, warningProblem } from "../../../core/failover/site-problem.ts";
import { orThrow, OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { MemberAddress, MemberSpec } from "../../contracts/engine.ts";
import { mariadbLiteral } from "../config/settings.ts";
import { mariadbPeerOptions, startMariadbAgentPool } from "../connection/agent-pool.ts";
import type { MariadbPool, MariadbRow } from "../connection/pool.ts";
import {
  boundQuery,
  checksumQuery,
  columnsQuery,
  comparedTableOf,
  type ComparedTable,
  hasGeneratedColumns,
  invalidDateQuery,
  nameOf,
  type RowRange,
  type TableName,
  withoutGeneratedColumns,
} from "./row-ranges.ts";
import {
  type FormerlyGeneratedTables,
  formerlyGeneratedTables,
  inheritedTablesOf,
  UNKNOWN_TABLES,
} from "./formerly-generated.ts";
import {
  type Differences,
  type DifferencesFile,
  differencesFile,
  isGeneratedOnly,
} from "./recorded-differences.ts";
import { checkpointFileOf } from "./redefined-tables.ts";
import { readStoredTexts } from "../replication/stored-texts.ts";
import { listTables, nullIfQueryFailed, watchPrimaryTables } from "./table-listing.ts";
import { listSomeNames } from "./unclonable-tables.ts";
import { type TableResult, type UncomparedTables, uncomparedTables } from "./uncompared-tables.ts";

export interface RowComparison extends AsyncDisposable {
  /** Returns what has been found, and compares with `leader` from now on. Null means that the member has no source. */
  problems(leader: string | null): Promise<readonly SiteProblem[]>;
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
const QUERY_MAX_MS = 5_000;
const LIST_MAX_MS = 60_000;
/** A query holds a metadata lock, so it delays an ALTER TABLE by at most a second, and it never queues behind one. */
const SESSION = "time_zone='+00:00', max_statement_time=1, lock_wait_timeout=0, sql_big_selects=1";
const STATEMENT_TIMED_OUT = 1969;

/** These outlast a change of the primary. */
interface Findings {
  readonly differences: Differences;
  readonly recorded: DifferencesFile;
  readonly uncompared: UncomparedTables;
  readonly formerlyGenerated: FormerlyGeneratedTables;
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
const withoutTimeLimit = (text: string): string => `SET STATEMENT max_statement_time = 0 FOR ${text}`;

async function watchAsPrimary(
  member: MemberSpec,
  findings: Findings,
  wasReplica: boolean,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  findings.differences.clear();
  await findings.recorded.save();
  await using pool = startMariadbAgentPool(member, 1, `${SESSION}, sql_log_bin=0`);
  const list = (text: string) => queryWithin(pool, withoutTimeLimit(text), LIST_MAX_MS, signal);
  await watchPrimaryTables(
    { ...findings, list, query: list, signal },
    { unlogged: pool, checkpointFile: checkpointFileOf(member.memberDirectory), wasReplica, clock },
  );
}

/** Runs until `signal` aborts. */
async function compareRows(
  member: MemberSpec,
  source: MemberAddress,
  { differences, recorded, uncompared, formerlyGenerated }: Findings,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const peer = mariadbPeerOptions(member, source);
  await using replica = startMariadbAgentPool(member, 1, SESSION);
  await using primary = startMariadbAgentPool(peer, 1, SESSION);
  await using uncommitted = startMariadbAgentPool(peer, 1, `${SESSION}, tx_isolation='READ-UNCOMMITTED'`);
  let workMs = 0;
  let recheckAtMs = Number.NEGATIVE_INFINITY;

  const query = (pool: MariadbPool, text: string, limitMs = QUERY_MAX_MS) =>
    queryWithin(pool, text, limitMs, signal);
  async function timedReplicaQuery(text: string, limitMs?: number): Promise<readonly MariadbRow[]> {
    const startedMs = clock.nowMs();
    return await query(replica, text, limitMs).finally(() => (workMs += clock.nowMs() - startedMs));
  }
  const list = (text: string) => timedReplicaQuery(withoutTimeLimit(text), LIST_MAX_MS);
  const listOrNull = (text: string) => list(text).catch(nullIfQueryFailed);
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
    const isCurrent = await hasCaughtUp();
    uncompared.recordAttempt(isCurrent);
    if (!isCurrent) return "lagging";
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

  /** Forgets a difference once it has been repaired. Each call takes the next table in turn. */
  async function recheck(): Promise<void> {
    await recorded.load();
    const [oldest] = differences;
    if (oldest === undefined || clock.nowMs() < recheckAtMs) return;
    const [name, range] = oldest;
    const current = comparedTableOf(range.table, await timedReplicaQuery(columnsQuery(range.table)));
    const table = isGeneratedOnly(range) ? current : withoutGeneratedColumns(current);
    // If the table has been dropped or altered, the next pass judges it again.
    const isRepaired =
      !isDeepStrictEqual(table, range.table) || (await differenceIn(range).catch(errorNumberOf)) === 0n;
    differences.delete(name);
    if (!isRepaired) differences.set(name, range);
    await recorded.save();
    recheckAtMs = isRepaired ? recheckAtMs : clock.nowMs() + RETRY_MS;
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
    differences.set(nameOf(range.table), range);
    await recorded.save();
    return "compared";
  }

  /** A divergence replaces a difference in generated columns, but not the reverse. */
  function isReported(table: ComparedTable): boolean {
    const range = differences.get(nameOf(table));
    return range !== undefined && (hasGeneratedColumns(table) || !isGeneratedOnly(range));
  }

  /** Equal rows prove nothing if the primary may have other values than its predecessor. */
  async function isListedByPrimary(name: string): Promise<boolean> {
    const texts = await withTimeout(QUERY_MAX_MS, signal, (deadline) => readStoredTexts(primary, deadline));
    return inheritedTablesOf(orThrow(texts)).some((listed) => listed === name || listed === UNKNOWN_TABLES);
  }

  async function compareTable(name: TableName): Promise<void> {
    const table = comparedTableOf(name, await timedReplicaQuery(columnsQuery(name)));
    const ordinaryResult = await compareColumns(withoutGeneratedColumns(table));
    const result = hasGeneratedColumns(table) ? await compareColumns(table) : ordinaryResult;
    if (signal.aborted) return;
    uncompared.recordTable(nameOf(table), result);
    if (result === "complete") {
      if (formerlyGenerated.isFormer(nameOf(table)) && (await isListedByPrimary(nameOf(table)))) return;
      await formerlyGenerated.update(listOrNull, { compared: nameOf(table) });
    } else if (hasGeneratedColumns(table) && uncompared.names().includes(nameOf(table)))
      await formerlyGenerated.update(listOrNull, { atRisk: [nameOf(table)] });
  }

  /** Generated values are compared only up to the replica's last row, so that appended rows do not keep the range changing. */
  async function endOfLastRange(table: ComparedTable, after: RowRange["after"]): Promise<RowRange["upTo"]> {
    if (!hasGeneratedColumns(table) || table.key.length === 0) return null;
    return boundOf((await timedReplicaQuery(boundQuery(table, after, 1, "DESC")))[0]);
  }

  /** A column that uses no setting has the same values everywhere, as long as its dates are valid. */
  async function mayDifferIn(range: RowRange): Promise<boolean> {
    const dates = uncompared.decisiveDates(nameOf(range.table));
    return dates.length === 0 || (await timedReplicaQuery(invalidDateQuery(range, dates))).length > 0;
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
        if (outcome === "changing" && (await mayDifferIn(range))) result = "partial";
        await pause(isCompared ? 0 : RETRY_MS);
        if (isCompared && upTo === null) return result;
        if (isCompared) after = upTo;
      } catch (cause) {
        const errorNumber = errorNumberOf(cause);
        if (errorNumber === null) uncompared.recordAttempt(false);
        await pause(errorNumber === null ? RETRY_MS : 0);
        if (errorNumber === STATEMENT_TIMED_OUT && isDivisible && rows > 1) rows = Math.ceil(rows / 10);
        else if (errorNumber !== null) return "partial"; // for example, the table is locked or has just been altered
      }
    }
    return "complete"; // A table that is reported needs no second problem.
  }

  while (!signal.aborted) {
    try {
      const { compared } = await listTables({
        uncompared,
        formerlyGenerated,
        list,
        query: (text) => query(replica, text),
        signal,
      });
      for (const table of compared) await compareTable(table);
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
  const uncompared = uncomparedTables();
  const formerlyGenerated = formerlyGeneratedTables(member, uncompared);
  let current: { readonly leader: string | null; readonly stop: AbortController } | null = null;
  let running = Promise.resolve();
  let hasFollowed = false;
  let failure: string | null = null;

  function compareWith(leader: string | null): void {
    current?.stop.abort();
    const stop = new AbortController();
    current = { leader, stop };
    const source = member.members.find(({ name }) => name === leader);
    running = running
      .then(async () => {
        failure = null;
        const findings = { differences, recorded, uncompared, formerlyGenerated };
        const isPromoted = hasFollowed;
        if (source !== undefined) hasFollowed = leader !== member.name;
        if (leader === member.name) await watchAsPrimary(member, findings, isPromoted, clock, stop.signal);
        else if (source !== undefined) await compareRows(member, source, findings, clock, stop.signal);
      })
      .catch((cause: Error) => void (failure = cause.message));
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
    warningProblem("CHECK_FAILED", `cannot compare rows with the primary: ${cause}`, "reload the agent");

  return {
    async problems(leader) {
      await recorded.load();
      if (current?.leader !== leader) compareWith(leader);
      const diverged = tablesWhere((range) => !isGeneratedOnly(range));
      return [
        ...(diverged.length === 0 ? [] : [differenceProblem(diverged)]),
        ...(leader === member.name ? [] : uncompared.problems(member.name)),
        ...recorded.problems(),
        ...formerlyGenerated.problems(leader === member.name),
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
