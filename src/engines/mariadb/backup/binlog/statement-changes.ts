// Finds the changes that a binlog holds as SQL statements instead of rows: those of a session with its own binlog_format, of a
// table that is versioned by transaction ID, and of some DDL. Replaying one can give different data, for example if it calls UUID().
import { statementsInRange } from "./statements.ts";

/** Strings, quoted names and comments, which may be cut off. Of an executable comment, only the beginning. */
const OPAQUE =
  /'(?:[^'\\]|\\[^]?)*(?:'|$)|"(?:[^"\\]|\\[^]?)*(?:"|$)|`[^`]*`|\/\*M?!\d*|\/\*[^]*?(?:\*\/|$)|\*\/|(?:#|--(?=\s)).*/g;
/** A statement's kind shows well before this, and a bulk INSERT can be very long. */
const EXAMINED_CHARS_MAX = 65_536;
const PREFIX = /^\s*(?:SET\s+STATEMENT\b[^]*?\bFOR\b\s*)*(?:ANALYZE\s+(?:FORMAT\s*=\s*\w+\s+)?)?/i;
const CHANGE = /^(?:INSERT|REPLACE|UPDATE|DELETE|LOAD|SELECT|WITH|DO|CALL)\b/i;
/** In row format, the server logs the table's definition and its rows instead. */
const CREATE_WITH_ROWS =
  /^CREATE\s+(?:OR\s+REPLACE\s+)?(?:TEMPORARY\s+)?TABLE\b[^]*(?<![\w$.\u0080-\uffff])(?:SELECT(?![\w$\u0080-\uffff])|VALUES\s*\()/i;
/** A new column's default fills the existing rows, and is logged as text in any format. */
const ADD_COLUMN = /^ALTER\s+(?:(?:ONLINE|IGNORE)\s+)*TABLE\b[^]*?\bADD\b/i;
const VOLATILE_CALL = /\b(?:UUID\w*|SYS_GUID|RANDOM_BYTES|SYSDATE)\s*\(/i;

export function isStatementChange(text: string): boolean {
  const code = text
    .slice(0, EXAMINED_CHARS_MAX)
    .replaceAll(OPAQUE, (match) => (/^['"`]/.test(match) ? " _ " : " "))
    .replace(PREFIX, "");
  if (code === "") return text.length > EXAMINED_CHARS_MAX; // A long comment hides the statement.
  return (
    CHANGE.test(code) || CREATE_WITH_ROWS.test(code) || (ADD_COLUMN.test(code) && VOLATILE_CALL.test(code))
  );
}

export interface StatementChanges {
  readonly count: number;
  readonly firstGtid: string;
  readonly lastPosition: number;
}

/** `directory` has the files under their archived names. Returns null if the range has none. */
export async function findStatementChanges(
  directory: string,
  range: { readonly from: number; readonly to: number },
  signal: AbortSignal,
): Promise<StatementChanges | null> {
  let [count, firstGtid, lastPosition] = [0, "", 0];
  for await (const { text, gtid, position } of statementsInRange(directory, range, signal)) {
    if (!isStatementChange(text)) continue;
    count += 1;
    firstGtid ||= `${gtid.domain}-${gtid.server}-${gtid.sequence}`;
    lastPosition = position;
  }
  return count === 0 ? null : { count, firstGtid, lastPosition };
}
