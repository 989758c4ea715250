// Recognises the backups of one database from night to night, although the time in their names changes. Pure.

const MONTH_NAME =
  "jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:tember)?|oct(?:ober)?|nov(?:ember)?|dec(?:ember)?";
const [YEAR, MONTH, DAY] = [
  String.raw`20\d\d`,
  `(?:0[1-9]|1[0-2]|${MONTH_NAME})`,
  String.raw`(?:0[1-9]|[12]\d|3[01])`,
];
const DATE = [
  [YEAR, MONTH, DAY],
  [DAY, MONTH, YEAR],
  [MONTH, DAY, YEAR],
].map((parts) => parts.join("[-_./]?"));
const TIME = String.raw`[-_.T /]{0,3}(?:[01]\d|2[0-3])[-_.:h]?[0-5]\d(?:[-_.:m]?[0-5]\d(?:\.\d{3,9})?)?`;
const UNIX_TIME = String.raw`(?:1[6-9]|2[0-2])\d{8}(?:\d{3})?`;
const WEEKDAY =
  "(?<![a-z])(?:(?:mon|tues|wednes|thurs|fri|satur|sun)day|mon|tue|wed|thu|fri|sat|sun)(?![a-z])";
/** Other digits stay, because they tell shards, tenants and ports apart. */
const TIMESTAMP = new RegExp(
  String.raw`(?<!\d)(?:(?:${DATE.join("|")})(?:${TIME})?|${UNIX_TIME})(?!\d)|${WEEKDAY}`,
  "gi",
);

/** Equal for the locations of two nights' backups. */
export const withoutTimes = (text: string): string => text.replaceAll(TIMESTAMP, "*");

interface DatedBackup {
  readonly name: string;
  readonly time: string | null;
}

/** A copy changes a file's time, and not every date sorts by name, so both must agree. */
export const isOlderBackup = (one: DatedBackup, other: DatedBackup): boolean =>
  Date.parse(one.time ?? "") < Date.parse(other.time ?? "") &&
  one.name.localeCompare(other.name, "en", { numeric: true }) < 0;
