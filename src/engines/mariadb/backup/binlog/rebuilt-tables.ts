// Finds the tables that a statement may rebuild, which computes their stored generated columns again, and those that it renames. Pure.
import { unquoteToken } from "../../sql-tokens.ts";
import { quoteMariadbIdentifier } from "../base/column-values.ts";

export interface NamedTable {
  readonly database: string;
  readonly table: string;
}

export const quoteNamedTable = ({ database, table }: NamedTable): string =>
  [database, table].map(quoteMariadbIdentifier).join(".");

const REBUILD =
  /^(?:(?:ALTER|OPTIMIZE|REPAIR) (?:ONLINE |IGNORE )*TABLES?|DROP INDEX|CREATE (?:OR REPLACE )?(?:\w+ )?INDEX)\b/;

function tableAt(tokens: readonly string[], index: number, database: string): NamedTable {
  const [first, dot, second] = tokens.slice(index, index + 3);
  return dot === "."
    ? { database: unquoteToken(first), table: unquoteToken(second) }
    : { database, table: unquoteToken(first) };
}

/** `tokens` is the whole statement as written, and `database` the session's default. */
export function rebuiltTables(tokens: readonly string[], database: string): NamedTable[] {
  const upper = tokens.map((token) => token.toUpperCase());
  const head = REBUILD.exec(upper.join(" "))?.[0];
  if (head === undefined) return [];
  let index = head.endsWith("INDEX") ? upper.indexOf("ON") + 1 : head.split(" ").length;
  for (const word of ["IF", "EXISTS", "."]) if (upper[index] === word) index += 1;
  const tables: NamedTable[] = [];
  do {
    tables.push(tableAt(tokens, index, database));
    index += tokens[index + 1] === "." ? 4 : 2;
  } while (tokens[index - 1] === ",");
  return tables;
}

/** Returns each table that follows an upper-case keyword such as TABLE or LIKE. The other parameters are those of `rebuiltTables`. */
export function tablesAfterKeyword(
  keyword: string,
  tokens: readonly string[],
  database: string,
): NamedTable[] {
  const upper = tokens.map((token) => token.toUpperCase());
  return upper.flatMap((token, keywordIndex) => {
    if (token !== keyword) return [];
    let index = keywordIndex + 1;
    for (const word of ["IF", "NOT", "EXISTS", "."]) if (upper[index] === word) index += 1;
    return tableAt(tokens, index, database);
  });
}

/** Returns the renamings of RENAME TABLE or ALTER TABLE in their order. The parameters are those of `rebuiltTables`. */
export function renamedTables(
  tokens: readonly string[],
  database: string,
): { readonly from: NamedTable; readonly to: NamedTable }[] {
  const upper = tokens.map((token) => token.toUpperCase());
  const at = (index: number) => tableAt(tokens, index, database);
  const [altered] = rebuiltTables(tokens, database);
  const isRenameTable = upper[0] === "RENAME" && upper[1] !== "USER";
  return upper.flatMap((word, index) => {
    if (isRenameTable && word === "TO") {
      // NOWAIT or WAIT n may follow the old name, so that is found from the left.
      let start = Math.max(upper.lastIndexOf(",", index), 1) + 1;
      for (const word of ["IF", "EXISTS", "."]) if (upper[start] === word) start += 1;
      return { from: at(start), to: at(index + 1) };
    }
    const next = upper[index + 1] ?? "";
    if (altered === undefined || word !== "RENAME" || /^(?:COLUMN|INDEX|KEY)$/.test(next)) return [];
    return { from: altered, to: at(index + (/^(?:TO|AS|=)$/.test(next) ? 2 : 1)) };
  });
}
