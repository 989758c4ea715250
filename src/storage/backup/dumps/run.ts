// Finds the newest run of a backup job among its files or snapshots, and lists what that leaves out. Pure.
import { DAY_MS } from "./names.ts";

export interface SeriesMember {
  readonly name: string;
  readonly series: string;
  readonly timeMs: number;
}

export interface OmittedDump {
  readonly name: string;
  /** It is so recent that the newest backup may be incomplete without it. */
  readonly mayBelong: boolean;
  /** The job used to write it: its name recurs, or the previous run had it. Any other may be a dump that was taken by hand. */
  readonly wasRegular: boolean;
}

export interface NewestRun<Member> {
  readonly members: readonly Member[];
  /** The newest member of each series that this run lacks. */
  readonly omitted: readonly OmittedDump[];
  /** The time that may pass between two runs; null if there is no series. */
  readonly intervalMs: number | null;
  /** Why the names do not show which members are the newest backup; null if they do. */
  readonly ambiguity: string | null;
}

const HOUR_MS = 3_600_000;
/** Enough to include a weekend without nightly backups. */
const RECENT_INTERVALS = 6;
const WEEKEND_MS = 3 * DAY_MS + 2 * HOUR_MS;
/** Files that are closer together were written by one run. */
export const INTERVAL_MIN_MS = 600_000;
/** The previous night's dumps are older than this, even if the job takes some hours. */
export const SAME_NIGHT_MS = 20 * HOUR_MS;

const intervalsOf = (series: readonly SeriesMember[]): number[] =>
  series
    .slice(1)
    .map(({ timeMs }, index) => (series[index]?.timeMs ?? 0) - timeMs)
    .filter((ms) => ms > 0);

/** An earlier gap that is longer than a weekend comes from retention or an outage, not from the schedule. */
function scheduleIntervalMs(series: readonly SeriesMember[]): number[] {
  const [lastMs, ...earlier] = intervalsOf(series)
    .filter((ms) => ms >= INTERVAL_MIN_MS)
    .slice(0, RECENT_INTERVALS);
  return lastMs === undefined ? [] : [Math.max(lastMs, ...earlier.filter((ms) => ms <= WEEKEND_MS))];
}

/** Of members with the same time, the earlier in the list wins. */
export function newestRun<Member extends SeriesMember>(members: readonly Member[]): NewestRun<Member> {
  const sorted = members.toSorted((a, b) => b.timeMs - a.timeMs);
  const all = [...Map.groupBy(sorted, ({ series }) => series).values()];
  const ageMs = (member: Member | undefined) => (sorted[0]?.timeMs ?? 0) - (member?.timeMs ?? 0);
  const [lastIntervalMs = DAY_MS] = intervalsOf(all[0] ?? []);
  const runMs = Math.min(lastIntervalMs, DAY_MS) / 2;
  const { current = [], older = [] } = Object.groupBy(all, ([newest]) =>
    ageMs(newest) < runMs ? "current" : "older",
  );
  const omitted = older.flatMap((series) =>
    series.slice(0, 1).map((member) => ({
      name: member.name,
      mayBelong: ageMs(member) < SAME_NIGHT_MS,
      wasRegular: intervalsOf(series).length > 0 || Math.abs(ageMs(member) - lastIntervalMs) < runMs,
    })),
  );
  const intervals = current.flatMap(scheduleIntervalMs);
  return {
    members: current.flatMap((series) => series.slice(0, 1)),
    omitted,
    intervalMs: intervals.length === 0 ? null : Math.min(...intervals),
    ambiguity:
      omitted[0] !== undefined && current.every((series) => series.length === 1)
        ? `${omitted[0].name} may be an earlier backup of the same database as ${sorted[0]?.name}, or a backup of another`
        : null,
  };
}
