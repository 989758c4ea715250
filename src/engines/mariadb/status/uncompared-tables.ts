// Remembers the tables that the row comparison (row-comparison.ts) could not compare, although a replica may compute their stored
// generated columns with another result. Other tables differ only after an operator's write, but these can differ after any client's. Pure.
import { type Problem, unverified, warning } from "../../../core/problem.ts";
import { hasWriteRisk, type StoredTable } from "../backup/base/stored-tables.ts";
import { listSomeNames } from "./unclonable-tables.ts";

/** "partial" means that a range changed or a query failed, which the next pass may get past. */
export type TableResult = "complete" | "partial" | "unsupported";

/** Every version computes the columns again when it rebuilds a table. */
export const mayDifferOnReplica = (table: StoredTable): boolean => table.usesSetting || hasWriteRisk(table);

const PARTIAL_PASSES_MAX = 5;
const LAGGING_ATTEMPTS_MAX = 30;

export interface UncomparedTables {
  /** `stored` has the replica's tables with stored generated columns, or is null if they could not be listed. `compared` has the DATABASE.TABLE names that the pass will read. */
  beginPass(stored: readonly StoredTable[] | null, compared: ReadonlySet<string>): void;
  /** Returns the dates of which one must be invalid for the table's values to differ. It has none if they can differ in any row, or in none. */
  decisiveDates(name: string): readonly string[];
  recordTable(name: string, result: TableResult): void;
  /** Whether the current pass knows which tables are at risk. */
  isListed(): boolean;
  /** Whether the table's generated values may differ. */
  isAtRisk(name: string): boolean;
  /** The tables at risk that the last passes could not compare. */
  names(): string[];
  /** No table can be compared while the replica lags, cannot reach the primary, or runs another release series than the primary. */
  recordAttempt(hasCaughtUp: boolean): void;
  problems(site: string): Problem[];
}

const unlistedProblem = (site: string): Problem =>
  unverified(
    "CHECK_FAILED",
    `${site} cannot list its stored generated columns`,
    "check that a query of information_schema.COLUMNS there ends within a minute",
  );

export function uncomparedTables(): UncomparedTables {
  /** For each table at risk, the number of consecutive passes that did not compare all of it. */
  let passes = new Map<string, number>();
  let recomputed = new Map<string, StoredTable>();
  let [laggingAttempts, unlistedPasses] = [0, 0];
  return {
    beginPass(stored, compared) {
      unlistedPasses = stored === null ? unlistedPasses + 1 : 0;
      if (stored === null) return;
      const nameOf = ({ database, table }: StoredTable) => `${database}.${table}`;
      recomputed = new Map(stored.filter(hasWriteRisk).map((each) => [nameOf(each), each]));
      const names = stored.filter(mayDifferOnReplica).map(nameOf);
      passes = new Map(names.map((name) => [name, compared.has(name) ? (passes.get(name) ?? 0) : Infinity]));
    },
    decisiveDates(name) {
      const table = recomputed.get(name);
      return table?.usesSetting === false ? table.dateColumns.map((column) => column.name) : [];
    },
    recordTable(name, result) {
      const earlier = passes.get(name);
      if (earlier === undefined) return;
      if (result === "unsupported") passes.set(name, Infinity);
      else passes.set(name, result === "partial" && recomputed.has(name) ? earlier + 1 : 0);
    },
    isListed: () => unlistedPasses === 0,
    isAtRisk: (name) => passes.has(name),
    names: () => [...passes].flatMap(([name, count]) => (count >= PARTIAL_PASSES_MAX ? name : [])),
    recordAttempt(hasCaughtUp) {
      laggingAttempts = hasCaughtUp ? 0 : laggingAttempts + 1;
    },
    problems(site) {
      if (unlistedPasses >= PARTIAL_PASSES_MAX) return [unlistedProblem(site)];
      const isLagging = laggingAttempts >= LAGGING_ATTEMPTS_MAX;
      const names = [...passes]
        .filter(
          ([name, count]) =>
            count >= PARTIAL_PASSES_MAX || (isLagging && recomputed.get(name)?.usesSetting === true),
        )
        .map(([name]) => name);
      if (names.length === 0) return [];
      const problem = warning(
        "GENERATED_VALUES_DIFFER",
        `${site} may have other values than the primary in stored generated columns, and cannot compare ${isLagging ? "any table while it lags, cannot query the primary or runs another release series" : "tables that are not InnoDB, are large without a usable primary key, or keep changing"}: ${listSomeNames(names.toSorted())}`,
        "remove that obstacle, or make those columns virtual on the primary; if you make them ordinary ones, reinitialise every replica before rows of a table without a primary key change again (docs/reference/engine-limits.md#stored-generated-columns)",
      );
      return [{ ...problem, severity: "unknown" }];
    },
  };
}
