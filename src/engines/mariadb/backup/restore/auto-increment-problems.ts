// Reports an ALTER TABLE that gives AUTO_INCREMENT to an existing column and thereby numbers rows in an undefined order.
// Its text is that of an ordinary migration, so the replay pauses before the statement and examines the table.
import { type Problem, unverified } from "../../../../core/problem.ts";
import { gtidText } from "../../replication/gtid.ts";
import { quoteMariadbIdentifier } from "../base/column-values.ts";
import { hasDefinedRowOrder } from "../findings/altered-tables.ts";
import { quoteNamedTable } from "../binlog/rebuilt-tables.ts";
import { autoIncrementTarget } from "../binlog/statement-changes.ts";
import { type IsolatedMariadb, refusalNumberOf } from "../isolated-server.ts";
import type { StatementCheck } from "./replay.ts";

/** `table` is quoted. A table or column that cannot be examined counts as affected. */
async function mayNumberDifferently(
  { query }: IsolatedMariadb,
  table: string,
  column: string,
): Promise<boolean> {
  try {
    const definition = String((await query(`SHOW CREATE TABLE ${table}`))[0]?.["Create Table"]);
    if (hasDefinedRowOrder(definition)) return false;
    const columns = await query(`SHOW COLUMNS FROM ${table}`);
    const existing = columns.find(({ Field }) => String(Field).toUpperCase() === column);
    // IF EXISTS skips a missing column, but a name that is not ASCII may be in another character set.
    if (existing === undefined) return /\P{ASCII}/u.test(column);
    // A column that has AUTO_INCREMENT already keeps its values, including 0.
    if (String(existing["Extra"]).includes("auto_increment")) return false;
    const name = quoteMariadbIdentifier(String(existing["Field"]));
    return (
      (await query(`SELECT 1 FROM ${table} WHERE ${name} IS NULL OR ABS(${name}) < 1 LIMIT 1`)).length > 0
    );
  } catch (cause) {
    // The server refused a query, for example because the name is in another character set.
    if (refusalNumberOf(cause) > 0) return true;
    throw cause;
  }
}

/** Reports each table once, because binlog_alter_two_phase logs a statement twice. */
export function autoIncrementCheck(server: IsolatedMariadb): StatementCheck {
  const reported = new Set<string>();
  return async ({ database, text, gtid }, pause): Promise<Problem[]> => {
    const target = autoIncrementTarget(text);
    if (target === null) return [];
    const table = quoteNamedTable({ database: target.database ?? database, table: target.table });
    if (reported.has(table)) return [];
    await pause();
    if (!(await mayNumberDifferently(server, table, target.column))) return [];
    reported.add(table);
    return [
      unverified(
        "BINLOG_HAS_STATEMENTS",
        `the rows of ${table} may have other numbers than the original ones: ALTER TABLE at GTID ${gtidText(gtid)} gave AUTO_INCREMENT to a column that may have held NULL or 0`,
        "check that column and the rows that refer to it, or restore from a base backup that was taken after that statement",
      ),
    ];
  };
}
