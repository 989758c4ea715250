// Turns the distances between sites, given as round trip times or in kilometres, into a plan's links. Pure.
import { usageError } from "../../core/outcome.ts";
import { formatDurationMs, parseDurationMs } from "../../core/text/units.ts";
import { ROUND_TRIP_MAX_MS } from "../../core/failover/link-timings.ts";

export interface Distance {
  readonly roundTripMs: number;
  /** Set if the round trip was estimated from a distance in a straight line. */
  readonly kilometres: number | null;
}

export type SitePair = readonly [string, string];

export interface SiteDistance extends Distance {
  readonly between: SitePair;
}

/** Light covers 200 km of fibre in 1 ms, so 100 km take 1 ms there and back. Cables are about 1.5 times as long as the straight line. */
const ROUND_TRIP_MS_PER_KM = 0.015;
const EQUIPMENT_MS = 1;
export const KILOMETRE_RULE = "1.5 ms per 100 km plus 1 ms, rounded up";

/** Half of the Earth's circumference. */
const KILOMETRES_MAX = 20_040;
/** Rounded figures can break the triangle inequality slightly. */
const TRIANGLE_SLACK = 1.1;

const WHERE = "outlast init --distance";
const FORM = "give a round trip time such as 10ms, or a distance such as 480km";

export function parseDistance(text: string): Distance {
  const written = /^(\d{1,9}(?:\.\d{1,3})?) ?km$/i.exec(text)?.[1];
  const kilometres = written === undefined ? null : Number(written);
  if (kilometres !== null && kilometres > KILOMETRES_MAX)
    throw usageError(`no two places on Earth are ${text} apart`, WHERE, `give at most ${KILOMETRES_MAX}km`);
  const roundTripMs =
    kilometres === null ? parseDurationMs(text) : Math.ceil(kilometres * ROUND_TRIP_MS_PER_KM + EQUIPMENT_MS);
  if (roundTripMs === null) throw usageError(`${JSON.stringify(text)} is not a distance`, WHERE, FORM);
  if (roundTripMs === 0 || roundTripMs > ROUND_TRIP_MAX_MS)
    throw usageError(
      `a round trip of ${text} between two sites is not supported`,
      WHERE,
      `give more than 0ms and at most ${formatDurationMs(ROUND_TRIP_MAX_MS)}, as ping reports it`,
    );
  return { roundTripMs, kilometres };
}

export const pairsOf = (sites: readonly string[]): SitePair[] =>
  sites.flatMap((a, index) => sites.slice(index + 1).map((b): SitePair => [a, b]));

const keyOf = (pair: readonly string[]): string => pair.toSorted().join(" and ");

/** Reads values of the form DISTANCE (every other pair) or SITE,SITE=DISTANCE. Returns a look-up by pair. */
export function parseDistanceOptions(
  values: readonly string[],
  sites: readonly string[],
): (pair: SitePair) => Distance | undefined {
  const EVERY_PAIR = "every pair";
  const distances = new Map<string, Distance>();
  for (const value of values) {
    const separatorIndex = value.indexOf("=");
    const pair =
      separatorIndex < 0
        ? null
        : value
            .slice(0, separatorIndex)
            .split(",")
            .map((name) => name.trim());
    if (pair !== null && !pairsOf(sites).some((known) => keyOf(known) === keyOf(pair)))
      throw usageError(
        `${JSON.stringify(pair.join(","))} is not a pair of the sites ${sites.join(", ")}`,
        WHERE,
        `use the form ${sites[0]},${sites[1]}=10ms`,
      );
    const key = pair === null ? EVERY_PAIR : keyOf(pair);
    if (distances.has(key)) throw usageError(`the distance of ${key} is given twice`, WHERE, "give it once");
    distances.set(key, parseDistance(value.slice(separatorIndex + 1).trim()));
  }
  return (pair) => distances.get(keyOf(pair)) ?? distances.get(EVERY_PAIR);
}

/** Refuses kilometres that fit on no map. Round trip times are exempt, because a direct route can be slower than a detour. */
export function assertPossibleDistances(distances: readonly SiteDistance[], sites: readonly string[]): void {
  const kilometres = (...pair: SitePair): number | null =>
    distances.find(({ between }) => keyOf(between) === keyOf(pair))?.kilometres ?? null;
  for (const [a, b] of pairsOf(sites))
    for (const via of sites) {
      const [direct, first, second] = [kilometres(a, b), kilometres(a, via), kilometres(via, b)];
      if (direct === null || first === null || second === null) continue;
      if (direct > (first + second) * TRIANGLE_SLACK)
        throw usageError(
          `${a} and ${b} cannot be ${direct}km apart if they are ${first}km and ${second}km from ${via}`,
          WHERE,
          "correct the distances, or give measured round trip times",
        );
    }
}
