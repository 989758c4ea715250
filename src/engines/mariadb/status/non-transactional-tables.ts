// Finds user tables with a non-transactional engine (MyISAM, Aria, MEMORY). They are not crash-safe, so no site is
// guaranteed to have a complete copy. The same poll finds the tables that a clone cannot reproduce.
import { failing, type Problem } from "../../../core/problem.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import { isExpendable } from "../../../core/plan/expendable.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { findUnclonableTables, listSomeNames } from "./unclonable-tables.ts";

/** Each check reads the definition of every table. */
const POLL_MAX_MS = 60_000;
/** The pause after a check, as a multiple of its duration. */
const PAUSE_FACTOR = 20;
const NAMED_MAX = 3;
/** Bounds the messages and the record in the store. */
const UNPROTECTED_MAX = 50;

export const NON_TRANSACTIONAL_TABLES = `SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) AS name, ENGINE AS engine FROM information_schema.TABLES
WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') AND TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
  AND ENGINE NOT IN (SELECT ENGINE FROM information_schema.ENGINES WHERE TRANSACTIONS = 'YES') ORDER BY 1`;

export interface NonTransactionalTables {
  /** Polls a primary, less often if it has many tables. */
  poll(connections: MariadbPool, signal: AbortSignal): Promise<Outcome<null>>;
  /** Describes what the next primary will lack, for MemberObservation.leavesBehind. */
  describeLosses(): readonly string[];
  /** For MemberObservation.unprotected. Null before the first poll. */
  unprotected(expendable: readonly string[]): readonly string[] | null;
  problems(): readonly Problem[];
}

interface TableRow {
  readonly name: string;
  readonly engine: string;
}

/** Describes the tables for MemberObservation.leavesBehind. Pure. */
export const describeNonTransactional = (tables: readonly TableRow[]): readonly string[] => [
  ...tables
    .slice(0, NAMED_MAX)
    .map(({ name, engine }) => `possibly some rows of the non-transactional table ${name} (${engine})`),
  ...(tables.length > NAMED_MAX
    ? [`possibly some rows of ${tables.length - NAMED_MAX} more non-transactional tables`]
    : []),
];

/** The first use of a MEMORY table after a start writes to the server's own binlog, even on a replica. */
function memoryTableProblems(tables: readonly TableRow[]): Problem[] {
  const names = tables.filter(({ engine }) => engine === "MEMORY").map(({ name }) => name);
  if (names.length === 0) return [];
  return [
    failing(
      "TABLE_NOT_REPLICABLE",
      `MEMORY tables stop replication on any replica that restarts: ${listSomeNames(names)}`,
      "run ALTER TABLE … ENGINE=InnoDB for each on the primary, then reinitialise any replica that has stopped",
    ),
  ];
}

export function watchNonTransactionalTables(clock: Clock): NonTransactionalTables {
  let tables: readonly TableRow[] | null = null;
  let unclonable: readonly Problem[] = [];
  let nextPollMs = Number.NEGATIVE_INFINITY;
  return {
    async poll(connections, signal) {
      const startedMs = clock.nowMs();
      if (startedMs < nextPollMs) return done(null);
      const result = await connections.query({ text: NON_TRANSACTIONAL_TABLES, readOnly: true }, signal);
      if (result.kind !== "done") return result;
      tables = result.value.map((row) => ({ name: String(row["name"]), engine: String(row["engine"]) }));
      const problems = await findUnclonableTables(connections, signal);
      nextPollMs = startedMs + Math.min(POLL_MAX_MS, (clock.nowMs() - startedMs) * PAUSE_FACTOR);
      if (problems.kind !== "done") return problems;
      unclonable = problems.value;
      return done(null);
    },
    problems: () => [...memoryTableProblems(tables ?? []), ...unclonable],
    describeLosses: () => describeNonTransactional(tables ?? []),
    unprotected: (expendable) =>
      tables
        ?.map(({ name }) => `table ${name}`)
        .filter((name) => !isExpendable(expendable, name))
        .slice(0, UNPROTECTED_MAX) ?? null,
  };
}
