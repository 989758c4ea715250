// Reads what the name of a file says about a backup: its date, its series, and whether it is a backup at all. Pure.

const EXTENSIONS =
  "sql|psql|pgsql|dump|dmp|pgdump|backup|bak|custom|archive|db|sqlite3?|tar|tgz|zip|gz|zstd?|bz2|xz|lz4|gpg|pgp|asc|age";
const TRAILING_EXTENSIONS = new RegExp(`(?:\\.(?:${EXTENSIONS}))+$`, "i");
const DUMP_EXTENSION = /\.(?:p?g?sql|dump|dmp|pgdump|backup|archive|sqlite3?)(?:\.\w+)*$/i;
/** Hidden files, and those of macOS and of the file system. */
const HIDDEN = /(?:^|\/)(?:\.|(?:__MACOSX|lost\+found)(?:\/|$))/;
const LOG_DIRECTORY = /(?:^|\/)logs?(?:\/|$)/;
/** Checksums, signatures, logs, notes and markers. */
const AUXILIARY = [
  /\.(?:md5|sha\d*|b2|b3|cksum|checksums?|crc|sfv|sig|minisig|log|err|out|txt|md|json|ya?ml|html|ini|cnf|conf|info|meta|lst|list|manifest|sh|lock|pid|ok|done|status)(?:sums?)?(?:\.\d{1,2})?(?:\.gz)?$/i,
  /(?:^|\/)(?:(?:md5|sha\d*|b2|check)sums?(?:\.\w+)?|readme|manifest|_?success|done|log|thumbs\.db)$/i,
  HIDDEN,
  /-shm$/,
];
const UPLOAD_SUFFIX =
  /(?:\.[0-9a-f]{8}\.partial|[._](?:part|partial|filepart|tmp|temp|in_?progress|incomplete|uploading))$/i;
/** rsync writes NAME as .NAME.XXXXXX. */
const RSYNC_NAME = new RegExp(`(?<=^|/)\\.([^/_][^/]*\\.(?:${EXTENSIONS}))\\.\\w{6}$`);

export const withoutUploadMark = (name: string): string =>
  name.replace(UPLOAD_SUFFIX, "").replace(RSYNC_NAME, "$1");

export const isHidden = (name: string): boolean => HIDDEN.test(withoutUploadMark(name));
export const isNamedAsDump = (name: string): boolean => DUMP_EXTENSION.test(withoutUploadMark(name));
export const hasBackupExtension = (name: string): boolean => TRAILING_EXTENSIONS.test(name);

/** A database may be named "logs". */
export const isAuxiliary = (name: string): boolean =>
  AUXILIARY.some((each) => each.test(withoutUploadMark(name))) ||
  (LOG_DIRECTORY.test(name) && !isNamedAsDump(name));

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

const MONTH_NAME =
  "jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:tember)?|oct(?:ober)?|nov(?:ember)?|dec(?:ember)?";
const MONTH = "0[1-9]|1[0-2]";
const DAY = String.raw`0[1-9]|[12]\d|3[01]`;
const UUID = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/i;
/** PG Back Web adds a UUID to the seconds. */
const SECOND = String.raw`[-_:.m]?(?<second>[0-5]\d)(?:\.\d{3,9})?(?:[-_]${UUID.source})?`;
const TIME = String.raw`(?<time>[-_.T /]{0,3}(?<hour>[01]\d|2[0-3])(?:[-_:.h]?(?<minute>[0-5]\d)(?:${SECOND})?)?[msZ]?)`;
const YEAR_FIRST = String.raw`(?<year>20\d\d)[-_./]?(?<month>${MONTH})[-_./]?(?<day>${DAY})`;
/** These mark a series, but only the files' times order it. So do seconds since 1970, and weekdays. */
const OTHER_ORDERS = [
  [String.raw`20\d\d`, MONTH_NAME, DAY],
  [DAY, `${MONTH}|${MONTH_NAME}`, String.raw`20\d\d`],
  [`${MONTH}|${MONTH_NAME}`, DAY, String.raw`20\d\d`],
].map((parts) => parts.map((part) => `(?:${part})`).join("[-_./]?"));
const UNIX_TIME = String.raw`1[5-9]\d{8}(?:\d{3})?`;
const WEEKDAY =
  "(?<![a-z])(?:(?:mon|tues|wednes|thurs|fri|satur|sun)day|mon|tue|wed|thu|fri|sat|sun)(?![a-z])";
const DATES = new RegExp(
  String.raw`(?<!\d)(?:(?:${[YEAR_FIRST, ...OTHER_ORDERS].join("|")})${TIME}?|${UNIX_TIME})(?!\d)|${WEEKDAY}`,
  "gi",
);
/** Copies of one series, which are kept for different times. */
const RETENTION_WORDS =
  /(?<![a-z])(?:hourly|daily|weekly|monthly|yearly|last|latest|current|week[-_.]?\d\d?(?!\d))(?![a-z])/gi;
/** The year with the week or month of such a copy. */
const RETENTION_PERIOD = /(?<=(?:weekly|monthly).*)(?<!\d)20\d\d[-_.]?W?[0-5]\d(?!\d)/gi;
export const DAY_MS = 86_400_000;

function datesIn(name: string) {
  return [...name.matchAll(DATES)].map(({ 0: text, index: start, groups = {} }) => {
    const { year, month, day, time = "", hour = "00", minute, second = "00" } = groups;
    const timeMs =
      year === undefined ? null : Date.parse(`${year}-${month}-${day}T${hour}:${minute ?? "00"}:${second}Z`);
    const end = start + text.length;
    // Two digits after a date may be a counter instead of an hour.
    const certainEnd = minute === undefined ? end - time.length : end;
    return { start, end, certainEnd, timeMs, dayMs: Math.floor((timeMs ?? 0) / DAY_MS) * DAY_MS };
  });
}

/** The latest time that the last date in a name can mean, in any time zone. Infinite unless its year comes first. */
export const latestMsInName = (name: string): number =>
  (datesIn(name).findLast(({ timeMs }) => timeMs !== null)?.dayMs ?? Number.POSITIVE_INFINITY) + 1.5 * DAY_MS;

export interface NameDate {
  /** The path up to the end of the component with the date. */
  readonly path: string;
  /** The path before the date. */
  readonly prefix: string;
  /** Read as UTC. Null unless the year comes first. */
  readonly timeMs: number | null;
}

/** Of several dates, the backup's is the last one of the newest day. */
export function dateInName(name: string): NameDate | null {
  const date = datesIn(name)
    .toSorted((a, b) => a.dayMs - b.dayMs)
    .at(-1);
  if (date === undefined) return null;
  const end = name.indexOf("/", date.end);
  return {
    path: end < 0 ? name : name.slice(0, end),
    prefix: name.slice(0, date.start),
    timeMs: date.timeMs,
  };
}

export const hasUuid = (name: string): boolean => UUID.test(name);

/** Equal for the locations of two nights' backups. Other digits stay, because they tell shards, tenants and ports apart. */
export const withoutTimes = (text: string): string =>
  datesIn(text).reduceRight(
    (rest, { start, certainEnd }) => `${rest.slice(0, start)}*${rest.slice(certainEnd)}`,
    text,
  );

/** An older date in the file's own name belongs to its database, as in "2027-01-08/tenant_20240315.sql". */
function withoutBackupDates(name: string): string {
  const dates = datesIn(name);
  const newestMs = Math.max(...dates.map(({ dayMs }) => dayMs));
  return dates
    .filter(({ start, timeMs }) => start < name.lastIndexOf("/") || (timeMs ?? newestMs) >= newestMs - DAY_MS)
    .reduceRight((rest, { start, end }) => rest.slice(0, start) + rest.slice(end), name);
}

/** The name without dates and extensions, which the successive dumps of one database share. */
export const seriesOf = (name: string): string =>
  withoutBackupDates(name.replace(/[._-]?(?:part[._-]?)?$/i, "").replace(TRAILING_EXTENSIONS, ""))
    .replaceAll(RETENTION_PERIOD, "")
    .replaceAll(RETENTION_WORDS, "")
    .split("/")
    .map((component) => component.replaceAll(/^[-_. ]+|[-_. ]+$/g, ""))
    .filter((component) => component !== "")
    .join("/");
