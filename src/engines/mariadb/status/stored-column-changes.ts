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

/** Returns each clause that defines a stored column, as the range of its words before AS. The column's name is among them. */
function storedDefinitions(upper: readonly string[]): (readonly [start: number, end: number])[] {
  const clauseStarts = [0];
  return upper.flatMap((token, index) => {
    if (token === ")" || token === ",") clauseStarts.pop();
    if (token === "(" || token === ",") clauseStarts.push(index + 1);
    if (!/^(?:STORED|PERSISTENT)$/.test(token) || upper[index - 1] !== ")") return [];
    const start = clauseStarts.at(-1) ?? 0;
    return [[start, upper.indexOf("AS", start)] as const];
  });
}

/** Returns the columns that MODIFY or CHANGE defines as anything but stored ones. */
function unstoredColumns(upper: readonly string[]): string[] {
  const definitions = storedDefinitions(upper);
  return upper.flatMap((token, keywordIndex) => {
    if (token !== "MODIFY" && token !== "CHANGE") return [];
    if (definitions.some(([start, end]) => start <= keywordIndex && keywordIndex < end)) return [];
    let index = keywordIndex + 1;
    for (const word of ["COLUMN", "IF", "EXISTS", "."]) if (upper[index] === word) index += 1;
    while (upper[index + 1] === ".") index += 2;
    return nameOf(upper[index]);
  });
}

/** Limits a table's key to the given stored columns. Other names may be spelt differently in a statement, whose character set is unknown. */
export const keyWithColumns = (key: string, columns: readonly string[] | null): string =>
  columns?.every((name) => /^\w+$/.test(name)) === true ? [key, ...columns].join(":").toLowerCase() : key;

/** `keys` has the `tableKeyOf` or `keyWithColumns` of each table whose stored columns matter before the first statement. */
export function storedColumnChanges(keys: readonly string[]): StoredColumnChanges {
  const tables = new Map<string, TrackedTable>();
  for (const [key = "", ...named] of keys.map((each) => each.split(":"))) {
    const { columns: earlier = [] } = tables.get(key) ?? {};
    const columns = earlier === null || named.length === 0 ? null : [...earlier, ...named];
    tables.set(key, { columns, isChanged: false });
  }

  function trackReading(tokens: readonly string[], database: string): void {
    const upper = tokens.map((token) => token.toUpperCase());
    const keysAfter = (keyword: string) => tablesAfterKeyword(keyword, tokens, database).map(tableKeyOf);
    const defined = storedDefinitions(upper).flatMap((range) => upper.slice(...range).map(nameOf));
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
      const isChanged = states.some((state) => state.isChanged) || unstoredColumns(upper).some(isStored);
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
