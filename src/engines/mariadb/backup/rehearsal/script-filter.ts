// Sits between a script and the client that loads it, so that the script is read only once. It notes what the script's lines show,
// and adds the statements that select a database and provide definers. Pure. The text has one character for each byte.
import { quoteMariadbIdentifier } from "../base/column-values.ts";
import { unquoteToken } from "../../sql-tokens.ts";
import { DUMP_BANNER, EVIDENCE_LINE } from "./completeness.ts";
import { DATABASE_COMMENT } from "./dump-header.ts";
import { type InterimDefiners, trackDefiners } from "./interim-definers.ts";

/** The scripts of one backup share these. */
export interface ScriptFacts {
  /** For `judgeCompleteness`, which takes those of one script. */
  readonly evidenceLines: string[];
  readonly knownDatabases: Set<string>;
  /** The databases that the script uses without creating them. */
  readonly addedDatabases: Set<string>;
  /** As DATABASE.TABLE, those whose definition mariadb-dump or mysqldump wrote, and those whose rows were requested. */
  readonly definedTables: Set<string>;
  readonly dumpedTables: Set<string>;
  /** The script creates accounts, or has the tables that hold them. */
  hasAccounts: boolean;
  /** MySQL refuses a GTID set that overlaps an earlier one, as in dumps that were joined together. */
  gtidSetCount: number;
  /** Exact only for lines that are longer than a chunk. */
  longestLineBytes: number;
  readonly definers: InterimDefiners;
  /** The new server's own, quoted with backticks. */
  readonly initialAccounts: readonly string[];
  /** The script creates one of those, as with `--system=users`. */
  replacesAccount: boolean;
}

const LINE_START_CHARACTERS = 1_000;
/** Rows begin with a parenthesis, and definitions with a space. */
const LINE_START = new RegExp(`\\n([A-Za-z/-][^\\n]{0,${LINE_START_CHARACTERS - 1}})`, "g");
const NAME = "(`(?:[^`]|``)+`|[\\w$]+)";
const USES_DATABASE = new RegExp(`^USE ${NAME};`, "i");
const CREATES_DATABASE = new RegExp(
  `^CREATE (?:OR REPLACE )?(?:DATABASE|SCHEMA) (?:/\\*!32312 IF NOT EXISTS ?\\*/ |IF NOT EXISTS )?${NAME}`,
  "i",
);
const NEEDS_DATABASE =
  /^(?:\/\*!\d+ )?(?:DROP|CREATE|ALTER|INSERT|REPLACE|TRUNCATE|LOCK|DELIMITER) (?!(?:OR REPLACE )?(?:DATABASE|SCHEMA|USER|ROLE) )/i;
const HAS_ACCOUNTS = /^CREATE (?:\/\*M!\d+ OR REPLACE \*\/ |OR REPLACE )?(?:USER|ROLE) /;
const CREATES_ACCOUNT = /^CREATE USER (`[^`]+`@`[^`]+`)/;
const DEFINES_TABLE = new RegExp(`^-- Table structure for table ${NAME}$`);
const DUMPS_TABLE = new RegExp(`^(?:-- Dumping data for table|LOCK TABLES) ${NAME}(?: WRITE;)?$`);
const GTID_SET = "SET @@GLOBAL.GTID_PURGED=";

export const newScriptFacts = (initialAccounts: readonly string[] = []): ScriptFacts => ({
  definers: trackDefiners(initialAccounts),
  initialAccounts,
  replacesAccount: false,
  evidenceLines: [],
  knownDatabases: new Set(["mysql"]),
  addedDatabases: new Set(),
  definedTables: new Set(),
  dumpedTables: new Set(),
  hasAccounts: false,
  gtidSetCount: 0,
  longestLineBytes: 0,
});

const encode = (text: string): string => Buffer.from(text).toString("latin1");
export const decodeScriptText = (bytes: string): string => Buffer.from(bytes, "latin1").toString();

/** A dump of one database does not select it. The first such dump goes into `database`, and any other into the one that it names. */
function lineRewriter(database: string, facts: ScriptFacts): (start: string) => string {
  const existing = facts.knownDatabases;
  let firstNamed: string | undefined;
  let unselected: string | null = encode(database);
  let selected = "";
  /** phpMyAdmin has the same comments, but writes none for the rows of an empty table. */
  let commentsEveryTable = false;
  const noteTable = (line: string): void => {
    if (DUMP_BANNER.test(line)) commentsEveryTable = true;
    if (line.startsWith("-- phpMyAdmin ")) commentsEveryTable = false;
    const [defined, dumped] = [DEFINES_TABLE.exec(line)?.[1], DUMPS_TABLE.exec(line)?.[1]];
    const qualified = (table: string) => decodeScriptText(`${unselected ?? selected}.${unquoteToken(table)}`);
    if (defined !== undefined && commentsEveryTable) facts.definedTables.add(qualified(defined));
    if (dumped !== undefined) facts.dumpedTables.add(qualified(dumped));
  };
  const select = (name: string): string => {
    [selected, unselected] = [name, null];
    if (name === "mysql") facts.hasAccounts = true;
    if (existing.has(name)) return "";
    existing.add(name);
    facts.addedDatabases.add(decodeScriptText(name));
    return `CREATE DATABASE IF NOT EXISTS ${quoteMariadbIdentifier(name)}; `;
  };
  const rewrite = (start: string): string => {
    const line = start.trimEnd();
    if (EVIDENCE_LINE.test(line)) facts.evidenceLines.push(line);
    noteTable(line);
    if (HAS_ACCOUNTS.test(line)) facts.hasAccounts = true;
    if (facts.initialAccounts.includes(CREATES_ACCOUNT.exec(line)?.[1] ?? "")) {
      facts.replacesAccount = true;
      return start.replace("CREATE", "CREATE OR REPLACE");
    }
    if (line.startsWith(GTID_SET) && (facts.gtidSetCount += 1) > 1)
      return start.replace(GTID_SET, "SET @repeated_gtid_set=");
    const named = DATABASE_COMMENT.exec(line)?.[1];
    firstNamed ??= named;
    if (named !== undefined) unselected = named === firstNamed ? encode(database) : named;
    const created = CREATES_DATABASE.exec(line)?.[1];
    if (created !== undefined) existing.add(unquoteToken(created));
    const used = USES_DATABASE.exec(line)?.[1];
    if (used !== undefined) return select(unquoteToken(used)) + start;
    if (unselected === null || !NEEDS_DATABASE.test(line)) return start;
    // Line numbers stay as they are, unless the client needs its command at the start of a line.
    const use = `USE ${quoteMariadbIdentifier(unselected)};${/^DELIMITER/i.test(line) ? "\n" : " "}`;
    return select(unselected) + use + start;
  };
  return (start) => {
    const rewritten = rewrite(start);
    return facts.definers.statementsBefore(start, facts.hasAccounts) + rewritten;
  };
}

/** Yields the script for the client, and fills in `facts`. It holds back at most the start of one line. */
export async function* filterScript(
  chunks: AsyncIterable<string> | Iterable<string>,
  database: string,
  facts: ScriptFacts,
): AsyncGenerator<string, void> {
  const rewrite = lineRewriter(database, facts);
  let [held, lineBytes, isFirst] = ["\n", 0, true];
  const rewriteAll = (text: string): string => {
    // The first line has been given a line feed like the others. The client skips a byte order mark too.
    const lines = isFirst ? text.replace(/^\n\xef\xbb\xbf/, "\n") : text;
    const rewritten = lines
      .replace(LINE_START, (_, start: string) => `\n${rewrite(start)}`)
      .slice(Number(isFirst));
    isFirst &&= text === "";
    return rewritten;
  };
  for await (const chunk of chunks) {
    const firstEnd = chunk.indexOf("\n");
    lineBytes += firstEnd < 0 ? chunk.length : firstEnd;
    facts.longestLineBytes = Math.max(facts.longestLineBytes, lineBytes);
    if (firstEnd >= 0) lineBytes = chunk.length - chunk.lastIndexOf("\n") - 1;
    const text = held + chunk;
    held = lineBytes < LINE_START_CHARACTERS ? text.slice(text.lastIndexOf("\n")) : "";
    yield rewriteAll(text.slice(0, text.length - held.length));
  }
  yield rewriteAll(held);
}
