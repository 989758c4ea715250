// Finds the changes that a binlog holds as SQL statements instead of rows: those of a session with its own binlog_format, of a
// table that is versioned by transaction ID, and of some DDL. Replaying one can give different data, for example if it calls UUID().
import { scanSqlTokens } from "../../sql-tokens.ts";
import {
  type AutoIncrementTarget,
  isRepeatableAlterTable,
  redefinedAutoIncrementColumn,
} from "./repeatable-alter-table.ts";
import type { StatementEvent } from "./statements.ts";

/** The quotation marks with backslash escapes: by default, with ANSI_QUOTES, and with NO_BACKSLASH_ESCAPES. */
const QUOTING_MODES = [`'"`, "'", ""] as const;
/** A statement's kind shows in this many tokens, and a bulk INSERT can be very long. */
const HEAD_TOKENS = 6;
const CHANGE = /^(?:ANALYZE (?:FORMAT = \S+ )?)?(?:INSERT|REPLACE|UPDATE|DELETE|LOAD|SELECT|WITH|DO|CALL)\b/;
export const CREATE_TABLE = /^CREATE (?:OR REPLACE )?(?:TEMPORARY )?TABLE\b/;
export const ALTER_TABLE = /^ALTER (?:ONLINE |IGNORE )*TABLE\b/;
const DDL = /^(?:ALTER|CREATE|DROP|RENAME|OPTIMIZE|REPAIR)\b/;
/** These change no times. They name the zone if the statement behind their row events used it, or if they collect statistics on a TIMESTAMP. */
const WITHOUT_TIMES = /^(?:BEGIN|COMMIT|ROLLBACK|SAVEPOINT|XA|ANALYZE TABLES?)\b/;

/** Returns the first tokens as written, without any SET STATEMENT … FOR before them. */
function statementTokens(text: string, quoting: string, countMax = Number.POSITIVE_INFINITY): string[] {
  const tokens: string[] = [];
  for (const token of scanSqlTokens(text, quoting)) {
    tokens.push(token);
    const isPrefix = tokens[0]?.toUpperCase() === "SET" && tokens[1]?.toUpperCase() === "STATEMENT";
    if (isPrefix && token.toUpperCase() === "FOR") tokens.length = 0;
    else if (!isPrefix && tokens.length >= countMax) break;
  }
  return tokens;
}

/** Returns the first tokens in upper case, separated by spaces. */
export const statementHead = (text: string): string =>
  statementTokens(text, QUOTING_MODES[0], HEAD_TOKENS).join(" ").toUpperCase();

/** The session's sql_mode is unknown here, so this returns the tokens for every mode in which the text is well quoted. */
export const readingsOf = (text: string): string[][] =>
  QUOTING_MODES.slice(0, text.includes("\\") ? undefined : 1)
    .map((quoting) => statementTokens(`${text}\n;`, quoting))
    .filter((tokens) => tokens.pop() === ";" && !tokens.includes("\\")); // An open quotation swallows the semicolon.

function holdsInEveryMode(text: string, isRepeatable: (tokens: readonly string[]) => boolean): boolean {
  const readings = readingsOf(text);
  return (
    readings.length > 0 &&
    readings.every((tokens) => isRepeatable(tokens.map((token) => token.toUpperCase())))
  );
}

/** In row format, the server logs CREATE TABLE … SELECT as the table's definition and its rows. */
const createsEmptyTable = (tokens: readonly string[]): boolean =>
  !tokens.some(
    (token, index) =>
      (token === "SELECT" && tokens[index - 1] !== ".") || (token === "VALUES" && tokens[index + 1] === "("),
  );

export function isStatementChange(text: string): boolean {
  const head = statementHead(text);
  if (CREATE_TABLE.test(head)) return !holdsInEveryMode(text, createsEmptyTable);
  if (ALTER_TABLE.test(head)) return !holdsInEveryMode(text, isRepeatableAlterTable);
  return CHANGE.test(head);
}

/** Returns the column to which an ALTER TABLE gives AUTO_INCREMENT, if the text alone does not make the statement a change. */
export function autoIncrementTarget(text: string): AutoIncrementTarget | null {
  if (!ALTER_TABLE.test(statementHead(text)) || isStatementChange(text)) return null;
  return (
    readingsOf(text)
      .map(redefinedAutoIncrementColumn)
      .find((target) => target !== null) ?? null
  );
}

/** Whether the statement may define, rename or rebuild a table. */
export const isTableDdl = (text: string): boolean => DDL.test(statementHead(text));

export const dependsOnSystemTimeZone = ({ text, usesSystemTimeZone }: StatementEvent): boolean =>
  usesSystemTimeZone && !WITHOUT_TIMES.test(statementHead(text));
