// Watches a script on its way to psql, so that the dump is read only once. It notes what the script needs and whether it is whole, and
// adapts the lines that fail only because the target is a new cluster. Rows are never changed. Text is Latin-1, so any bytes pass. Pure.
import type { TableEntry } from "./dump-contents.ts";
import { createdRole, type NeededRole, neededRoles } from "./mentioned-roles.ts";

/** What the scripts of one backup have shown so far. */
export interface ScriptFacts {
  /** The roles that exist, or will by the time that psql gets here. */
  readonly knownRoles: Set<string>;
  readonly definedRoles: Set<string>;
  readonly mentionedRoles: Set<string>;
  /** These were made superusers, because only a superuser can own one of their objects. */
  readonly elevatedRoles: Set<string>;
  /** The caller takes these out and creates them, before it passes on the text that needs them. */
  readonly pendingRoles: NeededRole[];
  readonly tables: TableEntry[];
  readonly seen: Set<
    "owners" | "tablespaces" | "newer setting" | "row security on" | "policies" | "opening comment"
  >;
}

export interface ScriptFilter {
  /** Returns the text for psql. An unfinished line is held back. */
  push(text: string): string;
  /** `ending` is "unmarked" if the script has nothing that would show a cut between two statements. */
  finish(): { readonly text: string; readonly ending: "complete" | "truncated" | "unmarked" };
}

export const SUPERUSER = "postgres";
/** Bounds the locks that the loading transaction holds. */
export const TRANSACTION_ENTRIES_MAX = 2_000;
/** The rest of a longer line passes unexamined. */
const LINE_MAX_BYTES = 65_536;
const TAIL_BYTES = 4_096;
const TRANSACTION_TIMEOUT_SINCE = 17;
const STATEMENT =
  /(?<=^|\n)(?:ALTER |COPY |CREATE |DROP |GRANT |INSERT INTO |REVOKE |SET |COMMENT ON TABLESPACE |SELECT pg_catalog\.lo_unlink|\\(?:un)?restrict |-- (?:PostgreSQL database|Name:|Data for Name:) )[^\n]*/g;
/** A script that was cut inside its rows can be followed by another one. */
const END_OF_ROWS = /\n(?:\\\.|-- PostgreSQL database (?:cluster )?dump)\r?\n/g;
const MARKER = /^-- PostgreSQL database (?:cluster )?dump( complete)?$/;
const ENTRY = /^-- (?:Data for )?Name: (.*); Type: ([A-Z ]+); Schema: (.*?); Owner: /;
const OF_CLEAN = /^(?:DROP |ALTER .* DROP |SELECT pg_catalog\.lo_unlink)/;
const QUOTE_OR_END = /['";]/g;
const OF_TABLESPACE =
  /^(?:(?:CREATE|ALTER|COMMENT ON|(?:GRANT|REVOKE) \w+ ON) TABLESPACE .*|SET default_tablespace = (?!'').*);$/;
const DISABLES_LOADER = new RegExp(`^ALTER ROLE "?${SUPERUSER}"? WITH .*\\bNO(?:SUPERUSER|LOGIN)\\b`);

export const newScriptFacts = (): ScriptFacts => ({
  knownRoles: new Set([SUPERUSER]),
  definedRoles: new Set([SUPERUSER]),
  mentionedRoles: new Set(),
  elevatedRoles: new Set(),
  pendingRoles: [],
  tables: [],
  seen: new Set(),
});

const decoded = (text: string): string => Buffer.from(text, "latin1").toString("utf8");

function noteNeeds(line: string, facts: ScriptFacts): void {
  for (const role of neededRoles(decoded(line))) {
    facts.mentionedRoles.add(role.name);
    const isElevated = role.isSuperuser && !facts.definedRoles.has(role.name);
    if (isElevated) facts.elevatedRoles.add(role.name);
    if (isElevated || !facts.knownRoles.has(role.name)) facts.pendingRoles.push(role);
    facts.knownRoles.add(role.name);
  }
  if (/^(?:ALTER .* OWNER TO|SET SESSION AUTHORIZATION) /.test(line)) facts.seen.add("owners");
  if (line === "SET row_security = on;") facts.seen.add("row security on");
  if (/^ALTER TABLE .* ENABLE ROW LEVEL SECURITY;$/.test(line)) facts.seen.add("policies");
}

/** For the lines before a dump's first object. */
function adaptPreamble(line: string, facts: ScriptFacts, serverVersion: number): string {
  if (line.startsWith("SET transaction_timeout = ") && serverVersion < TRANSACTION_TIMEOUT_SINCE) {
    facts.seen.add("newer setting");
    return "";
  }
  const role = createdRole(decoded(line));
  if (role === null)
    return DISABLES_LOADER.test(line) ? "" : line.replace(/^(GRANT .*) GRANTED BY .*;$/, "$1;");
  const exists = facts.knownRoles.has(role);
  facts.knownRoles.add(role);
  facts.definedRoles.add(role);
  return exists ? "" : line;
}

function adaptStatement(line: string, facts: ScriptFacts): string {
  const adapted = OF_TABLESPACE.test(line)
    ? ""
    : line.replace(/^(CREATE DATABASE .*) TABLESPACE = .*;$/, "$1;");
  if (adapted !== line) facts.seen.add("tablespaces");
  return adapted.replace(/^CREATE SCHEMA ("?public"?);$/, "CREATE SCHEMA IF NOT EXISTS $1;");
}

/** Rows that are copied in the transaction that created their table need no WAL, and can be frozen at once. */
function createTransactionPlanner() {
  let created: Set<string> | null = null;
  let entries = 0;
  const commit = (): string => (created === null ? "" : ((created = null), "COMMIT; "));
  return {
    commit,
    /** Returns the statement that goes before an entry. */
    enter(type: string, table: string): string {
      entries += 1;
      if (entries > TRANSACTION_ENTRIES_MAX || type.startsWith("BLOB")) return commit();
      if (type !== "TABLE") return "";
      const begin = created === null ? "BEGIN; " : "";
      created = (created ?? new Set<string>()).add(table);
      return begin;
    },
    /** With --load-via-partition-root, the rows of `table` go to another one. */
    copy: (line: string, table: string): string =>
      created?.has(table) && line.replaceAll('"', "").startsWith(`COPY ${table} (`)
        ? line.replace(/;$/, " (FREEZE);")
        : line,
    restart: (): void => void (entries = 0),
  };
}

export function createScriptFilter(facts: ScriptFacts, serverVersion: number): ScriptFilter {
  const transaction = createTransactionPlanner();
  let [held, tail] = ["", ""];
  let [openDumps, openRestrictions] = [0, 0];
  let [hasMarker, isInRows, isInLongLine, isCut] = [false, false, false, false];
  let stage: "cleaning" | "preamble" | "objects" = "cleaning";
  /** Nothing is changed after the first INSERT. */
  let isVerbatim = false;
  /** The table whose rows the next statement loads. */
  let dataOf: string | null = null;
  /** A statement whose lines are not examined, because a value can have any line. `quote` is the open quotation mark, if any. */
  let skipped: { quote: string; readonly isRemoved: boolean } | null = null;

  /** Returns the position after the skipped statement's semicolon, or else the end of the text. */
  function skipStatement(text: string, from: number): number {
    let at = from;
    while (skipped !== null) {
      QUOTE_OR_END.lastIndex = at;
      at = skipped.quote === "" ? (QUOTE_OR_END.exec(text)?.index ?? -1) : text.indexOf(skipped.quote, at);
      if (at < 0) return text.length;
      if (text[at] === ";") skipped = null;
      else skipped.quote = skipped.quote === "" ? text.charAt(at) : "";
      at += 1;
    }
    return at;
  }

  function onMarker(line: string, isClosing: boolean): string {
    hasMarker = true;
    if (isClosing) {
      openDumps = Math.max(0, openDumps - 1);
      return transaction.commit() + line;
    }
    facts.seen.add("opening comment");
    stage = openDumps === 0 ? "cleaning" : "preamble";
    openDumps += 1;
    transaction.restart();
    return line;
  }

  function onEntry(line: string, [, name, type = "", schema]: readonly string[]): string {
    openDumps = Math.max(1, openDumps); // Rails removes only the opening comment
    if (type !== "DATABASE" && type !== "DATABASE PROPERTIES") stage = "objects";
    if (type === "TABLE" || type === "TABLE DATA")
      facts.tables.push({ label: decoded(`${schema} ${name} `), isData: type !== "TABLE" });
    dataOf = type === "TABLE DATA" ? `${schema}.${name}` : null;
    return isVerbatim ? line : transaction.enter(type, `${schema}.${name}`) + line;
  }

  function onLine(line: string): string {
    if (line.startsWith("--")) {
      const [marker, entry] = [MARKER.exec(line), ENTRY.exec(line)];
      return marker !== null ? onMarker(line, marker[1] !== undefined) : entry ? onEntry(line, entry) : line;
    }
    if (line.startsWith("\\")) {
      hasMarker = true;
      openRestrictions = line.startsWith("\\restrict") ? 1 : 0;
      return line;
    }
    if (line.startsWith("INSERT")) {
      if (dataOf === null && openDumps > 0) return line; // in a function
      skipped = { quote: "", isRemoved: false };
      isVerbatim = true;
      return transaction.commit() + line;
    }
    if (/^COPY .* FROM stdin;$/.test(line) && !(isVerbatim && openDumps > 0)) {
      isInRows = true;
      stage = "objects";
      return transaction.copy(line, dataOf ?? "");
    }
    noteNeeds(line, facts);
    if (isVerbatim) return line;
    if (stage === "cleaning" && OF_CLEAN.test(line)) return "";
    // --clean replaces a view with a placeholder, in order to drop what the view depends on.
    if (stage === "cleaning" && openDumps > 0 && line.startsWith("CREATE OR REPLACE VIEW ")) {
      skipped = { quote: "", isRemoved: true };
      return line;
    }
    if (stage === "cleaning" && line.startsWith("CREATE ")) stage = "preamble";
    return adaptStatement(stage === "objects" ? line : adaptPreamble(line, facts, serverVersion), facts);
  }

  /** `text` begins at the start of a line. */
  function filterLines(text: string): string {
    let [output, copied, at] = ["", 0, 0];
    while (at < text.length) {
      if (skipped !== null) {
        const [{ isRemoved }, start] = [skipped, at];
        at = skipStatement(text, start);
        if (isRemoved) {
          output += text.slice(copied, start) + text.slice(start, at).replaceAll(/[^\n]/g, "");
          copied = at;
        }
      }
      if (isInRows) {
        END_OF_ROWS.lastIndex = 0;
        const end = END_OF_ROWS.exec(`\n${text.slice(at)}`);
        if (end === null) break;
        isCut ||= end[0].includes("--");
        isInRows = false;
        at += end.index + end[0].length - 1;
      }
      STATEMENT.lastIndex = at;
      const match = STATEMENT.exec(text);
      if (match === null) break;
      const line = match[0].replace(/\r$/, "");
      const adapted = onLine(line);
      if (adapted !== line) {
        output += text.slice(copied, match.index) + adapted;
        copied = match.index + line.length;
      }
      at = skipped === null ? match.index + match[0].length + 1 : match.index;
    }
    return output + text.slice(copied);
  }

  function push(chunk: string): string {
    tail = chunk.length >= TAIL_BYTES ? chunk.slice(-TAIL_BYTES) : (tail + chunk).slice(-TAIL_BYTES);
    const start = isInLongLine ? chunk.indexOf("\n") + 1 : 0;
    if (isInLongLine) skipStatement(start === 0 ? chunk : chunk.slice(0, start), 0);
    if (isInLongLine && start === 0) return chunk;
    const text = held + chunk.slice(start);
    const linesEnd = text.lastIndexOf("\n") + 1;
    isInLongLine = text.length - linesEnd > LINE_MAX_BYTES;
    const end = isInLongLine ? text.length : linesEnd;
    held = text.slice(end);
    return chunk.slice(0, start) + filterLines(text.slice(0, end));
  }

  return {
    push,
    finish() {
      const text = push("\n").replace(/\n$/, "");
      // psql runs an unfinished statement as if it had its semicolon.
      const lastLine = tail.split("\n").findLast((line) => !/^\s*(?:--|$)/.test(line)) ?? ";";
      const isWhole = !isCut && !isInRows && openDumps + openRestrictions === 0 && /^\\|;\s*$/.test(lastLine);
      return { text, ending: !isWhole ? "truncated" : hasMarker ? "complete" : "unmarked" };
    },
  };
}
