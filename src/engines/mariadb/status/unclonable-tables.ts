// Finds the user tables that a clone cannot reproduce exactly (../data/clone-snapshot.ts).
import { failing, type Problem, warning } from "../../../core/problem.ts";
import { done, type Outcome } from "../../../core/outcome.ts";
import { type GeneratedColumn, mayDependOnZone } from "../backup/base/table-rows.ts";
import { zoneMismatchQuery } from "../backup/base/unsupported-tables.ts";
import type { MariadbPool } from "../connection/pool.ts";

const COLUMNS_SQL = `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS owner, COLUMN_NAME AS name, DATA_TYPE AS type,
  IFNULL(GENERATION_EXPRESSION, '') AS expression FROM information_schema.COLUMNS
WHERE TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
  AND (DATA_TYPE = 'timestamp' OR EXTRA LIKE 'STORED GENERATED%') AND EXTRA NOT LIKE 'VIRTUAL%' ORDER BY 1, 2, 3`;
type Column = GeneratedColumn & { readonly db: string; readonly owner: string };

/** The flag is InnoDB's DICT_TF_MASK_DATA_DIR. */
const EXTERNAL_SQL = `SELECT REPLACE(NAME, '/', '.') AS name FROM information_schema.INNODB_SYS_TABLES WHERE FLAG & 64 ORDER BY 1`;

/** The time for which all columns together are scanned. A larger table is only partly examined. */
const SCAN_MAX_S = 0.2;
const NAMED_MAX = 3;

/** Lists a few names, and counts the rest. */
export const listSomeNames = (names: readonly string[]): string =>
  names.slice(0, NAMED_MAX).join(", ") +
  (names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "");

const tableOf = ({ db, owner }: Column): string => `${db}.${owner}`;
const namesOf = (columns: readonly Column[]): string =>
  listSomeNames(columns.map((column) => `${tableOf(column)}.${column.name}`));

export async function findUnclonableTables(
  connections: MariadbPool,
  signal: AbortSignal,
): Promise<Outcome<readonly Problem[]>> {
  const result = await connections.query({ text: COLUMNS_SQL, readOnly: true }, signal);
  if (result.kind !== "done") return result;
  const columns = result.value as unknown as readonly Column[];
  const versioned = columns.filter(({ type, expression }) => type === "bigint" && expression === "ROW START");
  const zoneDependent = [...Map.groupBy(columns, tableOf).values()].flatMap((tableColumns) => {
    const timestamps = tableColumns.filter(({ type }) => type === "timestamp").map(({ name }) => name);
    return tableColumns.filter(
      (each) => !/^(?:ROW START|ROW END|)$/.test(each.expression) && mayDependOnZone(each, timestamps),
    );
  });
  const differing: Column[] = [];
  const limit = `max_statement_time = ${Math.max(0.001, SCAN_MAX_S / zoneDependent.length).toFixed(3)}`;
  for (const column of zoneDependent) {
    const text = zoneMismatchQuery({ database: column.db, name: column.owner }, column, [limit]);
    const mismatch = await connections.query({ text, readOnly: true }, signal);
    // A scan that fails or runs out of time leaves the column with a warning.
    if (mismatch.kind === "done" && mismatch.value.length > 0) differing.push(column);
  }
  const external = await connections.query({ text: EXTERNAL_SQL, readOnly: true }, signal);
  if (external.kind !== "done") return external;
  return done([
    ...externalProblems(external.value.map(({ name }) => String(name))),
    ...versionedProblems(versioned),
    ...zonedProblems(differing, failing, "have values that were written in another time zone"),
    ...zonedProblems(
      zoneDependent.filter((column) => !differing.includes(column)),
      warning,
      "may depend on the writer's time zone",
    ),
  ]);
}

const externalProblems = (tables: readonly string[]): Problem[] =>
  tables.length === 0
    ? []
    : [
        warning(
          "TABLE_NOT_REPLICABLE",
          `a cloned replica ignores DATA DIRECTORY, and stores these tables in its own data directory: ${listSomeNames(tables)}`,
          "keep enough space there on every site, or copy each into a table without that option and drop it",
        ),
      ];

const versionedProblems = (columns: readonly Column[]): Problem[] =>
  columns.length === 0
    ? []
    : [
        failing(
          "TABLE_NOT_REPLICABLE",
          `a cloned replica gets only the current rows of tables that are system-versioned by transaction ID, without their history: ${listSomeNames(columns.map(tableOf))}`,
          "on the primary, copy each into a table that is versioned by timestamp or not at all (CREATE TABLE … AS SELECT), then drop it",
        ),
      ];

const zonedProblems = (columns: readonly Column[], problem: typeof warning, reason: string): Problem[] =>
  columns.length === 0
    ? []
    : [
        problem(
          "TABLE_NOT_REPLICABLE",
          `a replica computes stored generated columns again when it is cloned (in UTC) and, depending on the MariaDB version, while it replicates, and these ${reason}: ${namesOf(columns)}`,
          "on the primary, make each an ordinary column (ALTER TABLE … MODIFY, without its expression), then reinitialise every replica, one at a time, before rows of a table without a primary key change again",
        ),
      ];
