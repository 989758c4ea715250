// Reads what the name of a file says about a backup: its date, its series, and whether it is a backup at all. Pure.

const EXTENSIONS =
  "sql|psql|pgsql|dump|dmp|pgdump|backup|bak|custom|archive|db|sqlite3?|tar|tgz|zip|gz|zstd?|bz2|xz|lz4|gpg|pgp|asc|age";
const TRAILING_EXTENSIONS = new RegExp(`(?:\\.(?:${EXTENSIONS}))+$`, "i");
/** Checksums, signatures, logs, notes and markers. Hidden files and those of Windows and macOS. */
const AUXILIARY = [
  /\.(?:md5|sha\d*|b2|b3|cksum|checksums?|crc|sfv|sig|minisig|log|err|out|txt|md|json|ya?ml|html|ini|cnf|conf|info|meta|lst|list|manifest|sh|lock|pid|ok|done|status)(?:sums?)?(?:\.\d{1,2})?(?:\.gz)?$/i,
  /(?:^|\/)(?:(?:md5|sha\d*|b2|check)sums?(?:\.\w+)?|readme|manifest|_?success|done|log|thumbs\.db)$/i,
  /(?:^|\/)(?:\.|(?:logs?|__MACOSX|lost\+found)(?:\/|$))/,
  /-shm$/,
];
const UPLOAD_SUFFIX =
  /(?:\.[0-9a-f]{8}\.partial|[._](?:part|partial|filepart|tmp|temp|in_?progress|incomplete|uploading))$/i;
/** rsync writes NAME as .NAME.XXXXXX. */
const RSYNC_NAME = new RegExp(`(?<=^|/)\\.([^/_][^/]*\\.(?:${EXTENSIONS}))\\.\\w{6}$`);

export const withoutUploadMark = (name: string): string =>
  name.replace(UPLOAD_SUFFIX, "").replace(RSYNC_NAME, "$1");

export const isAuxiliary = (name: string): boolean =>
  AUXILIARY.some((each) => each.test(withoutUploadMark(name)));

/** SQLite keeps committed transactions in such a file beside the database. */
export const COMPANION_SUFFIXES = ["-wal", "-journal"] as const;
export const withoutCompanionSuffix = (name: string): string => name.replace(/-(?:wal|journal)$/, "");

const NUMBERED_PART = new RegExp(`^(.*(?:\\.(?:${EXTENSIONS})|part)[._-]?)(\\d{2,4})$`, "i");

/** Returns the position of a piece that split(1) wrote, or null. `exists` tells whether a file has that name. */
export function splitPieceOf(
  name: string,
  exists: (name: string) => boolean,
): { stem: string; index: number } | null {
  const [, lettered, letters = ""] = /^(.*)([a-z]{2})$/.exec(name) ?? [];
  if (lettered !== undefined && exists(`${lettered}aa`))
    return { stem: lettered, index: (letters.charCodeAt(0) - 97) * 26 + letters.charCodeAt(1) - 97 };
  const [, stem, digits = ""] = NUMBERED_PART.exec(name) ?? [];
  if (stem === undefined) return null;
  // "shop.sql.01" may be the dump of a month's first day.
  const firsts = digits.length > 2 || /part/i.test(stem) ? [0, 1] : [0];
  const first = firsts.find((each) => exists(stem + String(each).padStart(digits.length, "0")));
  return first === undefined ? null : { stem, index: Number(digits) - first };
}

const YEAR_FIRST =
  /(?<!\d)(20\d\d)[-_./]?(0[1-9]|1[0-2])[-_./]?(0[1-9]|[12]\d|3[01])(?:(?:T|[-_. /]{0,2})([01]\d|2[0-3])(?:[-_:.h]?([0-5]\d)(?:[-_:.m]?([0-5]\d))?)?[msZ]?)?(?!\d)/;
const MONTH = "(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)";
/** These mark a series, but only the files' times order it: day and month in an unknown order, seconds since 1970, and weekdays. */
const OTHER_DATES = [
  String.raw`(?<!\d)(?:(?:\d\d|${MONTH})[-_.]?(?:\d\d|${MONTH})[-_.]?20\d\d|20\d\d[-_.]?${MONTH}[-_.]?\d\d)(?:[-_. T]\d\d(?:[-_:.h]?\d\d){1,2})?(?!\d)`,
  String.raw`(?<!\d)1[5-9]\d{8}(?:\d{3})?(?!\d)`,
  "(?<![a-z])(?:(?:mon|tues|wednes|thurs|fri|satur|sun)day|mon|tue|wed|thu|fri|sat|sun)(?![a-z])",
];
const DATES = new RegExp([YEAR_FIRST.source, ...OTHER_DATES].join("|"), "gi");
/** Copies of one series, which are kept for different times. */
const RETENTION_WORDS = /(?<![a-z])(?:hourly|daily|weekly|monthly|yearly|last|latest|current)(?![a-z])/gi;
const DAY_MS = 86_400_000;

export interface NameDate {
  /** The path up to the end of the component with the last date. */
  readonly path: string;
  /** Read as UTC. Null unless the year comes first. */
  readonly timeMs: number | null;
  /** The latest time that the name can mean, in any time zone. */
  readonly latestMs: number | null;
}

export function dateInName(name: string): NameDate | null {
  const dates = [...name.matchAll(DATES)];
  const date = dates.findLast(([, year]) => year !== undefined) ?? dates.at(-1);
  if (date === undefined) return null;
  const end = name.indexOf("/", date.index + date[0].length);
  const path = end < 0 ? name : name.slice(0, end);
  const [, year, month, day, hour, minute = "00", second = "00"] = date;
  if (year === undefined) return { path, timeMs: null, latestMs: null };
  const timeMs = Date.parse(`${year}-${month}-${day}T${hour ?? "00"}:${minute}:${second}Z`);
  // What follows the date may be a counter instead of an hour, so the whole day is allowed.
  return { path, timeMs, latestMs: (Math.floor(timeMs / DAY_MS) + 1.5) * DAY_MS };
}

/** The name without dates and extensions, which the successive dumps of one database share. */
export const seriesOf = (name: string): string =>
  name
    .replace(/[._-]?(?:part[._-]?)?$/i, "")
    .replace(TRAILING_EXTENSIONS, "")
    .replaceAll(DATES, "")
    .replaceAll(RETENTION_WORDS, "")
    .split("/")
    .map((component) => component.replaceAll(/^[-_. ]+|[-_. ]+$/g, ""))
    .filter((component) => component !== "")
    .join("/");
