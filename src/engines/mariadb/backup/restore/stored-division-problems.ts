// Reports a statement that may rebuild a table with a division in a stored generated column. The rebuild computes the column under
// div_precision_increment, which the binlog lacks. The replay pauses to list such tables only if the list may have changed.
import { unverified } from "../../../../core/problem.ts";
import { gtidText } from "../../replication/gtid.ts";
import { unquoteToken } from "../../sql-tokens.ts";
import { listStoredDivisions } from "../base/stored-divisions.ts";
import { type NamedTable, quoteNamedTable, rebuiltTables } from "../binlog/rebuilt-tables.ts";
import { isTableDdl, readingsOf } from "../binlog/statement-changes.ts";
import type { IsolatedMariadb } from "../isolated-server.ts";
import type { StatementCheck } from "./replay.ts";

interface DividingTable extends NamedTable {
  readonly ignoresCase: boolean;
}

async function listDividingTables({ query }: IsolatedMariadb): Promise<DividingTable[]> {
  const [row] = await query("SELECT @@lower_case_table_names AS folding");
  const ignoresCase = Number(row?.["folding"]) !== 0;
  return (await listStoredDivisions(query)).map(({ database, table }) => ({ database, table, ignoresCase }));
}

/** In a statement that is not UTF-8, only the ASCII characters of a name are known. */
function comparableName(name: string, { ignoresCase }: DividingTable, isUtf8: boolean): string {
  const known = isUtf8 ? name : name.replaceAll(/\P{ASCII}.*/gsu, "?");
  return ignoresCase ? known.toLowerCase() : known;
}

/** Reports each table once. */
export function storedDivisionCheck(server: IsolatedMariadb): StatementCheck {
  /** Null if a table may be missing from the list. It may still have tables that were dropped. */
  let dividing: readonly DividingTable[] | null = null;
  const reported = new Set<string>();
  return async ({ database, text, isUtf8, gtid }, pause) => {
    if (!isTableDdl(text)) return [];
    const readings = readingsOf(text);
    const targets = readings.flatMap((tokens) => rebuiltTables(tokens, database));
    const isName = (written: string, each: DividingTable, part: keyof NamedTable) =>
      comparableName(written, each, isUtf8) === comparableName(each[part], each, isUtf8);
    const isAffected = (each: DividingTable) =>
      !reported.has(quoteNamedTable(each)) &&
      targets.some(
        (target) => isName(target.database, each, "database") && isName(target.table, each, "table"),
      );
    if (targets.length > 0 && (dividing?.some(isAffected) ?? true)) {
      await pause();
      dividing = await listDividingTables(server);
    }
    const affected = [...new Set(dividing?.filter(isAffected).map(quoteNamedTable))];
    for (const table of affected) reported.add(table);

    const tokens = readings.flat();
    const has = (word: RegExp) => tokens.some((token) => word.test(token));
    // A stored column may take its quotient from a virtual one, which another statement defines.
    const mayDefineDivision = has(/^(?:STORED|PERSISTENT)$/i) || (tokens.includes("/") && has(/^AS$/i));
    const passesOnDivision =
      has(/^(?:RENAME|LIKE|CONVERT)$/i) &&
      dividing?.some((each) => tokens.some((token) => isName(unquoteToken(token), each, "table")));
    if (mayDefineDivision || passesOnDivision) dividing = null;
    return affected.map((table) =>
      unverified(
        "BINLOG_HAS_STATEMENTS",
        `a stored generated column of ${table} may have other values than the original ones: the statement at GTID ${gtidText(gtid)} may have computed its division again, and the binlog lacks the session's div_precision_increment`,
        "if div_precision_increment was never changed, the values are correct; otherwise check that column, or restore from a physical base backup that was taken after that statement",
      ),
    );
  };
}
