// Chooses the newest backup in a listing. Pure.
//
// Names that differ only in their date are a series. The backup is the newest of each series, if it belongs to the same run as the
// newest of all. Nothing about a file's contents is considered, so a bad backup is never passed over for an older one.
import { type BackupItem, backupItems, type StoredEntry } from "./items.ts";
import { DAY_MS, dateInName, hasUuid, latestMsInName, seriesOf } from "./names.ts";
import type { NamePattern } from "./pattern.ts";
import { INTERVAL_MIN_MS, type NewestRun, newestRun, type OmittedDump, type SeriesMember } from "./run.ts";

/** A file or directory that a backup job wrote in one run. */
interface Candidate extends SeriesMember {
  readonly items: readonly BackupItem[];
  readonly isDated: boolean;
  readonly modifiedMs: number;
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
      };
    })
    .toSorted((a, b) => b.modifiedMs - a.modifiedMs);
}

/** A number or UUID in a name may tell runs apart, or the shards of one run. Only the times can show which. */
function possibleShardOf(member: Candidate, candidates: readonly Candidate[]): Candidate | undefined {
  const { name, series, timeMs, isDated } = member;
  if (isDated && !hasUuid(name)) return undefined;
  const stemOf = (text: string) => (isDated ? text : seriesOf(text));
  const others = candidates.filter((each) => each.series === series && stemOf(each.name) !== stemOf(name));
  const isOneRun = !isDated && others.every((each) => timeMs - each.timeMs < DAY_MS / 2);
  return others.find((each) => isOneRun || timeMs - each.timeMs < INTERVAL_MIN_MS);
}

/** Until a name recurs, what follows its time may be a database's name or a random suffix. */
function possiblePredecessorOf(
  { name, timeMs }: Candidate,
  run: NewestRun<Candidate>,
): Candidate | undefined {
  const prefix = dateInName(name)?.prefix;
  if (run.intervalMs !== null || prefix === undefined) return undefined;
  return run.members.find(
    (each) =>
      timeMs - each.timeMs >= INTERVAL_MIN_MS &&
      each.name.startsWith(prefix) &&
      dateInName(each.name)?.prefix === prefix,
  );
}

function runOf(candidates: readonly Candidate[]): NewestRun<Candidate> {
  const run = newestRun(candidates);
  const [doubt = null] = run.members.flatMap((member) => {
    const other = possibleShardOf(member, candidates) ?? possiblePredecessorOf(member, run);
    return other === undefined
      ? []
      : `${other.name} and ${member.name} may be two backups of one database, or two parts of one backup`;
  });
  return { ...run, ambiguity: run.ambiguity ?? doubt };
}

/** "daily/shop-20270108.sql" is a copy of "last/shop-20270108-020000.sql", not a run at midnight. */
function withoutDailyCopies(dated: readonly Candidate[]): Candidate[] {
  const dayOf = ({ series, timeMs }: Candidate) => `${Math.floor(timeMs / DAY_MS)} ${series}`;
  const timed = new Set(dated.filter(({ timeMs }) => timeMs % DAY_MS > 0).map(dayOf));
  return dated.filter(
    (each) => !(/daily/i.test(each.name) && each.timeMs % DAY_MS === 0 && timed.has(dayOf(each))),
  );
}

/** Returns the dumps that earlier dated directories have, and that those of the run lack. */
function omittedInDirectories(dated: readonly Candidate[], run: NewestRun<Candidate>): OmittedDump[] {
  const { omitted, ambiguity } = newestRun(
    dated
      .filter(({ series }) => run.members.some((member) => member.series === series))
      .flatMap(({ items, timeMs }) =>
        items.map(({ name, kind }) => ({ name, kind, series: seriesOf(name), timeMs })),
      )
      .filter(({ kind }) => kind !== "empty"),
  );
  const loaded = new Set(run.members.flatMap(({ items }) => items.map(({ name }) => seriesOf(name))));
  return omitted
    .filter(({ name, wasRegular }) => ambiguity === null && wasRegular && !loaded.has(seriesOf(name)))
    .map((each) => ({ ...each, mayBelong: false }));
}

function chooseCandidates(candidates: readonly Candidate[], pattern: NamePattern): NewestRun<Candidate> {
  const { dated = [], undated = [] } = Object.groupBy(candidates, ({ isDated }) =>
    isDated ? "dated" : "undated",
  );
  if (dated.length === 0)
    return pattern.hasWildcards
      ? runOf(undated.map((each) => ({ ...each, series: each.series.replace(/\d+(?=\D*$)/, "") })))
      : { members: undated, omitted: [], intervalMs: null, ambiguity: null };
  const run = runOf(withoutDailyCopies(dated));
  const times = run.members.map(({ modifiedMs }) => modifiedMs);
  // A name without a date is a copy of a dated dump or a link to one, or else each run overwrites it, as it does "globals.sql".
  const datedSeries = new Set([
    pattern.hasWildcards ? "" : seriesOf(pattern.text),
    ...dated.flatMap(({ series, items }) => [series, ...items.map(({ name }) => seriesOf(name))]),
  ]);
  const {
    copies = [],
    overwritten = [],
    old = [],
  } = Object.groupBy(undated, ({ series, modifiedMs }) => {
    if (datedSeries.has(series)) return "copies";
    return modifiedMs > Math.min(...times) - DAY_MS / 2 ? "overwritten" : "old";
  });
  // If the dated dumps have stopped, the job may now write the name without a date.
  const newer = copies.filter(({ modifiedMs }) => modifiedMs > Math.max(...times) + DAY_MS);
  return {
    ...run,
    members: [...run.members, ...overwritten],
    omitted: [
      ...run.omitted,
      ...omittedInDirectories(dated, run),
      ...[...newer, ...old].map((each) => ({
        name: each.name,
        mayBelong: newer.includes(each),
        wasRegular: false,
      })),
    ],
  };
}

export interface ChosenBackup extends Omit<NewestRun<unknown>, "members"> {
  readonly name: string;
  readonly items: readonly BackupItem[];
  /** When its last file was written. */
  readonly modifiedMs: number;
  /** The data of its oldest dump cannot be newer than this. */
  readonly latestMs: number;
  /** The same by the names alone. Infinite if they have no date. */
  readonly namedLatestMs: number;
  /** It was found by its date in a directory or by a pattern, rather than named. */
  readonly isOfDatedSeries: boolean;
}

/** Returns null if nothing in the listing can be a backup. */
export function chooseNewestBackup(
  listing: readonly StoredEntry[],
  pattern: NamePattern,
  nowMs: number,
): ChosenBackup | null {
  const candidates = candidatesOf(backupItems(listing, pattern), pattern, nowMs);
  const { members: unsorted, ...run } = chooseCandidates(candidates, pattern);
  const members = unsorted.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  if (members.length === 0) return null;
  const times = members.map(({ modifiedMs }) => modifiedMs);
  // In a dated directory, an older date beside newer dumps is part of a database's name.
  const namedLatestMs = Math.min(
    ...members.map(({ items }) => items.reduce((ms, { name }) => Math.max(ms, latestMsInName(name)), 0)),
  );
  return {
    ...run,
    name: members.map(({ name }) => name).join(", "),
    items: members.flatMap(({ items }) => items),
    modifiedMs: Math.max(...times),
    latestMs: Math.min(namedLatestMs, ...times),
    namedLatestMs,
    isOfDatedSeries: members.some(({ items }) =>
      items.some(
        ({ name }) => dateInName(pattern.hasWildcards ? name : name.slice(pattern.text.length)) !== null,
      ),
    ),
  };
}
