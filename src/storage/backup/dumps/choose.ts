// Chooses the newest backup in a listing. Pure.
//
// Names that differ only in their date are a series. The backup is the newest of each series, if it belongs to the same run as the
// newest of all. Nothing about a file's contents is considered, so a bad backup is never passed over for an older one.
import { type BackupItem, backupItems, type StoredEntry } from "./items.ts";
import { dateInName, seriesOf } from "./names.ts";
import type { NamePattern } from "./pattern.ts";

export interface SeriesMember {
  readonly series: string;
  readonly timeMs: number;
}

/** A file or directory that a backup job wrote in one run. */
interface Candidate extends SeriesMember {
  readonly name: string;
  readonly items: readonly BackupItem[];
  readonly isDated: boolean;
  readonly modifiedMs: number;
  /** The data cannot be newer than this. */
  readonly latestMs: number;
}

export interface NewestRun<Member> {
  readonly members: readonly Member[];
  /** The newest member of each series that the previous run had, and this one lacks. */
  readonly omitted: readonly Member[];
  /** The longest of the recent intervals between runs; null if there is no series. */
  readonly intervalMs: number | null;
}

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** Enough to include a weekend without nightly backups. */
const RECENT_INTERVALS = 6;
/** Files that are closer together were written by one run. */
const INTERVAL_MIN_MS = 600_000;

/** Of members with the same time, the earlier in the list wins. */
export function newestRun<Member extends SeriesMember>(members: readonly Member[]): NewestRun<Member> {
  const all = [
    ...Map.groupBy(
      members.toSorted((a, b) => b.timeMs - a.timeMs),
      ({ series }) => series,
    ).values(),
  ];
  const intervalsOf = (series: readonly Member[]) =>
    series
      .slice(1)
      .map(({ timeMs }, index) => (series[index]?.timeMs ?? 0) - timeMs)
      .filter((ms) => ms > 0)
      .slice(0, RECENT_INTERVALS);
  const newestMs = all[0]?.[0]?.timeMs ?? 0;
  const [lastIntervalMs = DAY_MS] = intervalsOf(all[0] ?? []);
  const within = (ms: number) => all.filter(([newest]) => newestMs - (newest?.timeMs ?? 0) < ms);
  const current = within(Math.min(lastIntervalMs, DAY_MS) / 2);
  const longestMs = Math.max(0, ...current.flatMap(intervalsOf));
  return {
    members: current.flatMap((series) => series.slice(0, 1)),
    omitted: within(1.5 * lastIntervalMs).flatMap((series) =>
      current.includes(series) ? [] : series.slice(0, 1),
    ),
    intervalMs: longestMs < INTERVAL_MIN_MS ? null : longestMs,
  };
}

const newestModifiedMs = (entries: readonly StoredEntry[]): number =>
  entries.reduce((newest, { modifiedMs }) => Math.max(newest, modifiedMs), 0);

function candidatesOf(items: readonly BackupItem[], pattern: NamePattern, nowMs: number): Candidate[] {
  const nameOf = ({ name }: BackupItem) =>
    dateInName(name)?.path ?? (pattern.hasWildcards ? pattern.matchOf(name) : null) ?? name;
  return [...Map.groupBy(items, nameOf)]
    .map(([name, members]) => {
      const entries = members.flatMap((item) => item.entries);
      const files = entries.filter(({ isDirectory }) => !isDirectory);
      const modifiedMs = newestModifiedMs(files.length > 0 ? files : entries);
      const date = dateInName(name);
      // Copying resets the time of a file, so its name comes first. A date in the future would hide every later backup.
      const namedMs = date?.timeMs ?? Number.POSITIVE_INFINITY;
      return {
        name,
        items: members,
        isDated: date !== null,
        series: seriesOf(name),
        timeMs: namedMs < nowMs + DAY_MS ? namedMs : modifiedMs,
        modifiedMs,
        latestMs: Math.min(modifiedMs, date?.latestMs ?? modifiedMs),
      };
    })
    .toSorted((a, b) => b.modifiedMs - a.modifiedMs);
}

function chooseCandidates(candidates: readonly Candidate[], pattern: NamePattern): NewestRun<Candidate> {
  const { dated = [], undated = [] } = Object.groupBy(candidates, ({ isDated }) =>
    isDated ? "dated" : "undated",
  );
  if (dated.length === 0)
    return pattern.hasWildcards
      ? newestRun(undated.map((candidate) => ({ ...candidate, series: "" })))
      : { members: undated, omitted: [], intervalMs: null };
  const run = newestRun(dated);
  // A name without a date is overwritten by each run, as "globals.sql" is. It may also be a link to the newest of a series.
  const startMs = Math.min(...run.members.map(({ modifiedMs }) => modifiedMs));
  const overwritten = undated.filter(({ series, modifiedMs }) => {
    const rival = run.members.find((member) => member.series === series);
    if (rival !== undefined) return modifiedMs > rival.modifiedMs + HOUR_MS;
    return (
      series !== (pattern.hasWildcards ? "" : seriesOf(pattern.text)) && modifiedMs > startMs - DAY_MS / 2
    );
  });
  const kept = run.members.filter(({ series }) => !overwritten.some((each) => each.series === series));
  return { ...run, members: [...kept, ...overwritten] };
}

export interface ChosenBackup {
  readonly name: string;
  readonly items: readonly BackupItem[];
  /** When its last file was written. */
  readonly modifiedMs: number;
  /** The data of its oldest dump cannot be newer than this. */
  readonly latestMs: number;
  readonly omittedNames: readonly string[];
  readonly intervalMs: number | null;
}

/** Returns null if nothing in the listing can be a backup. */
export function chooseNewestBackup(
  listing: readonly StoredEntry[],
  pattern: NamePattern,
  nowMs: number,
): ChosenBackup | null {
  const run = chooseCandidates(candidatesOf(backupItems(listing, pattern), pattern, nowMs), pattern);
  const members = run.members.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  if (members.length === 0) return null;
  return {
    name: members.map(({ name }) => name).join(", "),
    items: members.flatMap(({ items }) => items),
    modifiedMs: Math.max(...members.map(({ modifiedMs }) => modifiedMs)),
    latestMs: Math.min(...members.map(({ latestMs }) => latestMs)),
    omittedNames: run.omitted.map(({ name }) => name),
    intervalMs: run.intervalMs,
  };
}
