// Orders two backups of one database. Pure.

interface DatedBackup {
  readonly name: string;
  readonly time: string | null;
}

/** A copy changes a file's time, and not every date sorts by name, so both must agree. */
export const isOlderBackup = (one: DatedBackup, other: DatedBackup): boolean =>
  Date.parse(one.time ?? "") < Date.parse(other.time ?? "") &&
  one.name.localeCompare(other.name, "en", { numeric: true }) < 0;
