// Finds the changes that a binlog holds as SQL statements instead of rows, as a session with its own binlog_format writes them.
// Replaying one can give different data, for example if it calls UUID().
import { statementsInRange } from "./statements.ts";

/** Strings, quoted names and comments. Of an executable comment, only the beginning. */
const OPAQUE = /'(?:[^'\\]|\\[^])*'|"(?:[^"\\]|\\[^])*"|`[^`]*`|\/\*M?!\d*|\/\*[^]*?\*\/|\*\/|(?:#|--\s).*/g;
/** A statement's kind shows well before this, and a bulk INSERT can be very long. */
const EXAMINED_CHARS_MAX = 65_536;
const PREFIX = /^\s*(?:SET\s+STATEMENT\b[^]*?\bFOR\b\s*)?(?:ANALYZE\s+(?:FORMAT\s*=\s*\w+\s+)?)?/i;
const CHANGE = /^(?:INSERT|REPLACE|UPDATE|DELETE|LOAD|SELECT|WITH|DO|CALL)\b/i;
/** In row format, the server logs the table's definition and its rows instead. */
const CREATE_SELECT = /^CREATE\s+(?:OR\s+REPLACE\s+)?(?:TEMPORARY\s+)?TABLE\b[^]*\bSELECT\b/i;
/** Earlier servers log this for a MEMORY table after a restart, in any format. */
const DELETE_ALL = /^DELETE\s+FROM\s+_\s*\.\s*_\s*$/i;

export function isStatementChange(text: string): boolean {
  const code = text
    .slice(0, EXAMINED_CHARS_MAX)
    .replaceAll(OPAQUE, (match) => (/^['"`]/.test(match) ? " _ " : " "))
    .replace(PREFIX, "");
  return (CHANGE.test(code) && !DELETE_ALL.test(code)) || CREATE_SELECT.test(code);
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
