// Moments between which something was written, as a search goes through them. Pure.
import type { BackupRecord } from "../../domain/backup.ts";
import type { Cut } from "./cuts.ts";

export interface Stop {
  /** Where replay stops; 0: nothing is replayed. */
  readonly position: number;
  /** Since when it was so, and until when: a restore of that moment comes to the same. */
  readonly from: string;
  readonly until: string;
}

const LAST_OF_SECOND_MS = 999;

/** The base backup itself, then each cut to which it can be rolled forward. */
export function stopsOf(copy: Pick<BackupRecord, "at" | "since">, cuts: readonly Cut[]): readonly Stop[] {
  const stops = cuts.map(({ ms, position }, at) => ({
    position,
    from: new Date(ms).toISOString(),
    until: new Date(
      Math.min(ms + LAST_OF_SECOND_MS, (cuts[at + 1]?.ms ?? Number.POSITIVE_INFINITY) - 1),
    ).toISOString(),
  }));
  return [
    { position: 0, from: copy.at, until: copy.at },
    ...stops.filter(({ until }) => Date.parse(until) >= Date.parse(copy.since)),
  ];
}

/** At most so many of them and one more, the first and the last among them. */
export function evenly<T>(all: readonly T[], most: number): readonly T[] {
  if (all.length <= most + 1) return all;
  const places = Array.from({ length: most + 1 }, (_, step) => Math.round(((all.length - 1) * step) / most));
  return places.flatMap((place) => all[place] ?? []);
}
