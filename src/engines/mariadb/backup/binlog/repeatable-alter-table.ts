// Decides whether replaying an ALTER TABLE gives the same rows. The binlog holds only its text, whatever the binlog_format.
// A replay may store the rows of a table in another order, so whatever depends on that order may differ too.
import { unquoteToken } from "../../sql-tokens.ts";
import { isRepeatableDefault, isRepeatableStoredColumn, isRepeatableValue } from "./repeatable-expression.ts";

/** A token, or all tokens between a pair of outermost parentheses. */
type Term = string | readonly string[];
export type Clause = readonly Term[];

/** Reserved words after ADD, so none of them is the name of a column. */
export const NOT_A_COLUMN =
  /^(?:INDEX|KEY|UNIQUE|PRIMARY|FOREIGN|FULLTEXT|SPATIAL|CONSTRAINT|CHECK|PARTITION)$/;

/** Splits at the commas outside parentheses. */
export function splitClauses(tokens: readonly string[]): Clause[] {
  const clauses: Term[][] = [[]];
  let [depth, groupStart] = [0, 0];
  for (const [index, token] of tokens.entries()) {
    if (token === "(") {
      if (depth === 0) groupStart = index + 1;
      depth += 1;
    } else if (token === ")" && depth > 0) {
      depth -= 1;
      if (depth === 0) clauses.at(-1)?.push(tokens.slice(groupStart, index));
    } else if (depth === 0 && token === ",") clauses.push([]);
    else if (depth === 0) clauses.at(-1)?.push(token);
  }
  return clauses;
}

/** Drops those of the optional `words` with which `terms` begins. */
export const skip = <T extends Term>(terms: readonly T[], ...words: readonly string[]): readonly T[] =>
  terms.slice(words.reduce((index, word) => (terms[index] === word ? index + 1 : index), 0));

const fromTableName = (tokens: readonly string[]): readonly string[] =>
  skip(tokens, "ALTER", "IGNORE", "ONLINE", "IGNORE", "TABLE", "IF", "EXISTS", ".");

export function afterTableName(tokens: readonly string[]): readonly string[] {
  const name = fromTableName(tokens);
  const rest = name.slice(name[1] === "." ? 3 : 1);
  return rest[0] === "WAIT" ? rest.slice(2) : skip(rest, "NOWAIT");
}

/** Returns what follows the name of each column that the clause adds or changes. */
function columnDefinitions([verb, ...rest]: Clause): Clause[] {
  const terms = skip(rest, "COLUMN", "IF", "NOT", "EXISTS");
  const [first = ""] = terms;
  if (verb === "MODIFY" || verb === "ALTER") return [terms.slice(1)];
  if (verb === "CHANGE") return [terms.slice(2)];
  if (verb !== "ADD") return [];
  if (typeof first !== "string") return splitClauses(first).map((column) => column.slice(1));
  return NOT_A_COLUMN.test(first) ? [] : [terms.slice(1)];
}

/** Outside parentheses, the server takes a signed number or a single operand as a default. */
function hasRepeatableDefault(column: Clause): boolean {
  return column.every((term, index) => {
    if (term !== "DEFAULT" || column[index - 2] === "DELETE" || column[index - 2] === "UPDATE") return true;
    const [value = "NULL", next = ""] = skip(column.slice(index + 1, index + 5), "+", "-", ".");
    if (typeof value !== "string") return isRepeatableDefault(value);
    if (typeof next === "string") return isRepeatableValue(value, next);
    return isRepeatableValue(value, "(") && isRepeatableDefault(next);
  });
}

function hasRepeatableGeneration(column: Clause): boolean {
  if (!column.includes("AS")) return true;
  const expression = column[column.indexOf("AS") + 1] ?? "";
  // AS ROW START is the statement's time in a TIMESTAMP column, and otherwise a transaction ID.
  if (typeof expression === "string") return column[0] === "TIMESTAMP";
  const isStored = column.includes("STORED") || column.includes("PERSISTENT");
  return !isStored || isRepeatableStoredColumn(expression);
}

/** SERIAL is short for AUTO_INCREMENT UNIQUE, as a type or in SERIAL DEFAULT VALUE. */
const isSerial = (column: Clause): boolean =>
  column.some((term, index) => term === "SERIAL" && (index === 0 || column[index + 1] === "DEFAULT"));

export interface AutoIncrementTarget {
  /** Null for the session's default database. */
  readonly database: string | null;
  readonly table: string;
  /** The name before the statement, in upper case. */
  readonly column: string;
}

/** Returns the existing column that the statement defines with AUTO_INCREMENT, if any. `tokens` is the whole statement as written. */
export function redefinedAutoIncrementColumn(tokens: readonly string[]): AutoIncrementTarget | null {
  const upper = tokens.map((token) => token.toUpperCase());
  const clause = splitClauses(afterTableName(upper)).find(
    (terms) => (terms[0] === "MODIFY" || terms[0] === "CHANGE") && terms.includes("AUTO_INCREMENT"),
  );
  if (clause === undefined) return null;
  const column = unquoteToken(String(skip(clause.slice(1), "COLUMN", "IF", "EXISTS")[0]));
  const [first, dot, second] = tokens.slice(-fromTableName(upper).length);
  return dot === "."
    ? { database: unquoteToken(first), table: unquoteToken(second), column }
    : { database: null, table: unquoteToken(first), column };
}

/** `tokens` is the whole statement in upper case. */
export function isRepeatableAlterTable(tokens: readonly string[]): boolean {
  // Of several rows with the same key, IGNORE keeps the first.
  if (tokens.slice(0, tokens.indexOf("TABLE")).includes("IGNORE")) return false;
  const clauses = splitClauses(afterTableName(tokens));
  // The rows of an imported tablespace are not in the binlog.
  if (clauses.some(([verb]) => verb === "IMPORT")) return false;
  // Only a new column is filled with its default, but another clause of the statement may set that default.
  const addsColumn = clauses.some((clause) => clause[0] === "ADD" && columnDefinitions(clause).length > 0);
  // AUTO_INCREMENT numbers the rows that have no value yet, and needs a key. A column that has its key already is examined during the replay.
  const mayNumberRows = addsColumn || tokens.some((token) => /^(?:KEY|INDEX|UNIQUE)$/.test(token));
  return clauses
    .flatMap(columnDefinitions)
    .every(
      (column) =>
        (!addsColumn || hasRepeatableDefault(column)) &&
        hasRepeatableGeneration(column) &&
        !isSerial(column) &&
        !(mayNumberRows && column.includes("AUTO_INCREMENT")),
    );
}
