// Follows stored generated columns through DDL, to find the tables in which one has become an ordinary column. Pure.
import {
  type NamedTable,
  rebuiltTables,
  renamedTables,
  tablesAfterKeyword,
} from "../backup/binlog/rebuilt-tables.ts";
import { isTableDdl, readingsOf } from "../backup/binlog/statement-changes.ts";
import type { BinlogStatement } from "../backup/binlog/statements.ts";
import { tableKeyOf } from "../backup/findings/watched-tables.ts";
import { unquoteToken } from "../sql-tokens.ts";

interface TrackedTable {
  /** The lower-case names that may be those of stored columns. Null means any name. */
  readonly columns: readonly string[] | null;
  readonly isChanged: boolean;
}

export interface StoredColumnChanges {
  /** Call it for each statement in order. */
  track(statement: Pick<BinlogStatement, "database" | "text">): void;
  /** Takes the table's name after the last statement. */
  isChanged(table: NamedTable): boolean;
}

const nameOf = (token: string | undefined): string => unquoteToken(token).toLowerCase();

/** Returns the words before AS of each clause that defines a stored column. The column's name is among them. */
function definedColumns(upper: readonly string[]): string[] {
  const clauseStarts = [0];
  return upper.flatMap((token, index) => {
    if (token === ")" || token === ",") clauseStarts.pop();
    if (token === "(" || token === ",") clauseStarts.push(index + 1);
    if (!/^(?:STORED|PERSISTENT)$/.test(token) || upper[index - 1] !== ")") return [];
    const clause = upper.slice(clauseStarts.at(-1), index);
    return clause.slice(0, clause.indexOf("AS")).map(nameOf);
  });
}

function modifiedColumns(upper: readonly string[]): string[] {
  return upper.flatMap((token, keywordIndex) => {
    if (token !== "MODIFY" && token !== "CHANGE") return [];
    let index = keywordIndex + 1;
    for (const word of ["COLUMN", "IF", "EXISTS"]) if (upper[index] === word) index += 1;
    return nameOf(upper[index]);
  });
}

/** `keys` has the `tableKeyOf` of each table whose stored columns matter before the first statement. */
export function storedColumnChanges(keys: readonly string[]): StoredColumnChanges {
  const tables = new Map<string, TrackedTable>(keys.map((key) => [key, { columns: null, isChanged: false }]));

  function trackReading(tokens: readonly string[], database: string): void {
    const upper = tokens.map((token) => token.toUpperCase());
    const keysAfter = (keyword: string) => tablesAfterKeyword(keyword, tokens, database).map(tableKeyOf);
    const defined = definedColumns(upper);
    const [altered] = rebuiltTables(tokens, database).map(tableKeyOf);
    const [created] = /^CREATE (?:OR REPLACE )?TABLE\b/.test(upper.slice(0, 4).join(" "))
      ? keysAfter("TABLE")
      : [];
    if (created !== undefined) {
      const copied = tables.get(keysAfter("LIKE")[0] ?? "");
      tables.set(created, { columns: copied === undefined ? defined : copied.columns, isChanged: false });
    }
    if (altered !== undefined) {
      // EXCHANGE PARTITION and CONVERT PARTITION move rows to or from the other table that they name.
      const named = [altered, ...keysAfter("TABLE")];
      const states = named.flatMap((key) => tables.get(key) ?? []);
      const earlier = states.flatMap(({ columns }) => columns ?? []);
      const isAny = states.some(({ columns }) => columns === null);
      const isStored = (name = "") => isAny || earlier.includes(name);
      const isRenamed = upper.some(
        (word, index) =>
          word === "RENAME" &&
          upper
            .slice(index + 1, index + 5)
            .map(nameOf)
            .some(isStored),
      );
      const isChanged =
        states.some((state) => state.isChanged) ||
        modifiedColumns(upper).some((name) => isStored(name) && !defined.includes(name));
      const columns = isAny || isRenamed ? null : [...new Set([...earlier, ...defined])];
      for (const key of named) tables.set(key, { columns, isChanged });
    }
    for (const { from, to } of renamedTables(tokens, database)) {
      const state = tables.get(tableKeyOf(from)) ?? { columns: [], isChanged: false };
      tables.delete(tableKeyOf(from));
      tables.set(tableKeyOf(to), state);
    }
  }

  return {
    track({ database, text }) {
      if (isTableDdl(text)) trackReading(readingsOf(text)[0] ?? [], database);
    },
    isChanged: (table) => tables.get(tableKeyOf(table))?.isChanged === true,
  };
}
