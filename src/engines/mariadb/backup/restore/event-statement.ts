// Tracks the status of scheduled events through CREATE, ALTER and DROP EVENT statements. Pure.

/** By `scheduledEventKey`: ENABLED, DISABLED or SLAVESIDE_DISABLED. */
export type ScheduledEventStatuses = Map<string, string>;

export const scheduledEventKey = (database: string, name: string): string =>
  JSON.stringify([database, name]).toLowerCase();

/** Versioned comments contain code, so only their delimiters are skipped. */
const TOKEN =
  /(\/\*M?!\d*|\*\/|\/\*.*?\*\/|(?:#|--\s)[^\n]*)|`(?:[^`]|``)*`|"(?:[^"]|"")*"|'(?:[^'\\]|\\.|'')*'|[\w$\u0080-\uffff]+|\S/gs;

/** Splits a statement into words, quoted texts and symbols, without its comments. */
export const sqlTokens = (text: string): string[] =>
  [...text.matchAll(TOKEN)].flatMap(([token, comment]) => (comment === undefined ? [token] : []));

export const unquoteToken = (token = ""): string => {
  const quote = /^[`"']/.exec(token)?.[0];
  return quote === undefined ? token : token.slice(1, -1).replaceAll(quote + quote, quote);
};

/**
 * Returns the key of the event that the statement leaves behind, or null for any other statement, which is ignored.
 * `database` is the session's default database.
 */
export function applyEventStatement(
  statuses: ScheduledEventStatuses,
  database: string,
  text: string,
): string | null {
  if (!/event/i.test(text)) return null;
  const tokens = sqlTokens(text);
  const words = tokens.map((token) => token.toUpperCase());
  const [head, verb, conditional] =
    /^(CREATE|ALTER|DROP) (?:OR REPLACE )?(?:DEFINER = \S+ (?:@ \S+ |\( \) )?)?EVENT (IF (?:NOT )?EXISTS )?/.exec(
      words.map((word) => `${word.replaceAll(/\s/g, "_")} `).join(""),
    ) ?? [];
  if (head === undefined) return null;
  const keyAt = (at: number) =>
    tokens[at + 1] === "."
      ? scheduledEventKey(unquoteToken(tokens[at]), unquoteToken(tokens[at + 2]))
      : scheduledEventKey(database, unquoteToken(tokens[at]));
  const nameAt = head.split(" ").length - 1;
  const key = keyAt(nameAt);
  const before = statuses.get(key);
  if (verb === "CREATE" && conditional !== undefined && before !== undefined) return null;
  statuses.delete(key);
  if (verb === "DROP") return null;
  let status = verb === "CREATE" ? "ENABLED" : before;
  let target = key;
  const afterName = (at: number) => at + (tokens[at + 1] === "." ? 3 : 1);
  for (let at = afterName(nameAt); at < words.length && words[at] !== "DO"; at += 1) {
    if (words[at] === "ENABLE") status = "ENABLED";
    else if (words[at] === "DISABLE") status = words[at + 1] === "ON" ? "SLAVESIDE_DISABLED" : "DISABLED";
    else if (words[at] === "RENAME") [target, at] = [keyAt(at + 2), afterName(at + 2) - 1];
  }
  if (status !== undefined) statuses.set(target, status);
  return target;
}
