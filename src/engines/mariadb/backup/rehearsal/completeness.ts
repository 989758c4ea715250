// Decides from a script's own lines whether it is complete. Dump programs escape line feeds in values, so no row can imitate such
// a line. Pure.

interface LinePair {
  readonly opening: RegExp;
  readonly closing: RegExp;
}

const RESTORES_UNIQUE_CHECKS = /^\/\*!40014 SET UNIQUE_CHECKS=@OLD_UNIQUE_CHECKS/;
const RESTORES_CHARACTER_SET = /^\/\*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT/;
const either = (...patterns: readonly RegExp[]): RegExp =>
  new RegExp(patterns.map(({ source }) => source).join("|"));

/** Of mariadb-dump and mysqldump. */
export const DUMP_BANNER = /^-- (?:MariaDB|MySQL) dump /;

/** These enclose a whole dump. Without comments, a dump still saves the session's settings and restores them. */
const DUMP_PAIRS: readonly LinePair[] = [
  { opening: DUMP_BANNER, closing: either(/^-- Dump completed/, RESTORES_UNIQUE_CHECKS) },
  { opening: /^\/\*!40014 SET @OLD_UNIQUE_CHECKS=/, closing: RESTORES_UNIQUE_CHECKS },
  { opening: /^\/\*!40101 SET @OLD_CHARACTER_SET_CLIENT=/, closing: RESTORES_CHARACTER_SET },
  { opening: /^-- phpMyAdmin SQL Dump/, closing: either(/^COMMIT;/, RESTORES_CHARACTER_SET) },
  { opening: /^-- Adminer \S+ (?:MariaDB|MySQL) /, closing: /^-- \d{4}-\d\d-\d\d \d\d:\d\d:\d\d/ },
];
/** These enclose a table's rows. With `--force`, a dump gets its closing lines whatever has failed, but the table does not. */
const TABLE_PAIRS: readonly LinePair[] = [
  { opening: /^LOCK TABLES (\S.*) WRITE;$/, closing: /^UNLOCK TABLES;/ },
  {
    opening: /^\/\*!40000 ALTER TABLE (.+) DISABLE KEYS \*\/;$/,
    closing: /^\/\*!40000 .* ENABLE KEYS \*\/;/,
  },
];
/** Written before the rows are requested. MySQL does not lock its statistics tables. */
const ROWS_COMMENT = /^-- Dumping data for table (?!`innodb_(?:table|index)_stats`)(`.+`)$/;
/** `--where=1` leaves out nothing. */
const FILTER_COMMENT = /^-- WHERE: {2}(?!(?:1|true|TRUE|1 ?= ?1)$)/;
const ERROR_COMMENT =
  /^-- (?:Error reading (?:data|structure) for table ([^:]+):|failed on view (`.+?`):|insufficient privileges to SHOW CREATE \w+ (`.+`))/;

/** Matches the only lines that `judgeCompleteness` needs. */
export const EVIDENCE_LINE = either(
  ...[...DUMP_PAIRS, ...TABLE_PAIRS].flatMap(({ opening, closing }) => [opening, closing]),
  ROWS_COMMENT,
  FILTER_COMMENT,
  ERROR_COMMENT,
);

export type Completeness =
  | { readonly kind: "complete" | "no evidence" | "truncated" }
  | { readonly kind: "broke off" | "filtered" | "reports an error"; readonly object: string };

/** Returns the first opening line that is not closed before the next one of its kind, or before the end. */
function unclosedLine(lines: readonly string[], { opening, closing }: LinePair): string | null {
  let open: string | null = null;
  for (const line of lines)
    if (closing.test(line)) open = null;
    else if (opening.test(line)) {
      if (open !== null) break;
      open = line;
    }
  return open;
}

/** Dumps that were joined together may have been taken with different options. */
function splitIntoDumps(lines: readonly string[]): string[][] {
  const dumps: string[][] = [[]];
  for (const line of lines)
    if (DUMP_PAIRS.some(({ opening }) => opening.test(line))) dumps.push([]);
    else dumps.at(-1)?.push(line);
  return dumps;
}

function tableDefect(lines: readonly string[]): Completeness | null {
  const opensTable = (line: string) => TABLE_PAIRS.some(({ opening }) => opening.test(line));
  const enclosesTables = lines.some(opensTable);
  for (const [index, line] of lines.entries()) {
    const [object, next = ""] = [ROWS_COMMENT.exec(line)?.[1], lines[index + 1]];
    if (object === undefined) continue;
    if (FILTER_COMMENT.test(next)) return { kind: "filtered", object };
    if (enclosesTables && !opensTable(next)) return { kind: "broke off", object };
  }
  for (const pair of TABLE_PAIRS) {
    const object = pair.opening.exec(unclosedLine(lines, pair) ?? "")?.[1];
    if (object !== undefined) return { kind: "broke off", object };
  }
  const object = lines.flatMap((line) => ERROR_COMMENT.exec(line)?.slice(1) ?? []).find(Boolean);
  return object === undefined ? null : { kind: "reports an error", object };
}

export function judgeCompleteness(lines: readonly string[]): Completeness {
  if (DUMP_PAIRS.some((pair) => unclosedLine(lines, pair) !== null)) return { kind: "truncated" };
  const dumps = splitIntoDumps(lines);
  const defect = dumps.map(tableDefect).find((each) => each !== null);
  return defect ?? { kind: dumps.length > 1 ? "complete" : "no evidence" };
}
