// Gives the sites of a plan turns at being evicted, by the wall clock, so that their operators need not communicate. Pure.
//
//    |── open 30 s ──|────── pause 60 s ──────|── open 30 s ──|────── pause 60 s ──────| …
//        frankfurt                                 london
//
// The pause covers the difference between two operators' clocks (at most 16 s), and leaves the rest for an evicted site to
// stop or to begin its switchover. The next site then sees that the workload cannot spare it.
import type { Plan } from "../../../../core/plan/plan.ts";
import { type ConditionState, falseCondition } from "../../kubernetes-object.ts";

export const TURN_INTERVAL_MS = 90_000;
/** Long enough for the operator to open the budget, and for a drain to retry its eviction. */
export const TURN_OPEN_MS = 30_000;
/** A measurement may be 3 s too low, so an operator's clock is within 8 s of a site's. */
export const CLOCK_OFFSET_MAX_MS = 5_000;

/** In ms since 1970. */
export interface EvictionTurn {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Returns the site's turn that is in progress at `wallMs`, or else its next one. The order of the plan's sites is irrelevant. */
export function evictionTurn({ sites }: Pick<Plan, "sites">, site: string, wallMs: number): EvictionTurn {
  const cycleMs = sites.length * TURN_INTERVAL_MS;
  const offsetMs = sites.filter(({ name }) => name < site).length * TURN_INTERVAL_MS;
  const fromMs = (Math.floor((wallMs - offsetMs - TURN_OPEN_MS) / cycleMs) + 1) * cycleMs + offsetMs;
  return { fromMs, untilMs: fromMs + TURN_OPEN_MS };
}

export interface ClockOffset {
  readonly site: string;
  /** The least by which the site's clock differs from the operator's, or null if the site did not respond. */
  readonly offsetMs: number | null;
}

/**
 * Returns null if the operator's clock agrees with those of a majority of the sites. Any two majorities share a site, so
 * two operators that pass this check also agree with each other.
 */
export function clockProblem(offsets: readonly ClockOffset[]): ConditionState | null {
  const others = offsets.filter(({ offsetMs }) => offsetMs === null || offsetMs > CLOCK_OFFSET_MAX_MS);
  if (others.length < offsets.length / 2) return null;
  const details = others.map(({ site, offsetMs }) =>
    offsetMs === null ? `${site} does not respond` : `${site} differs by ${Math.round(offsetMs / 1_000)} s`,
  );
  return falseCondition(
    "ClocksDiffer",
    `the clusters take turns by the clock, but the operator's is not within ${CLOCK_OFFSET_MAX_MS / 1_000} s of those of most sites (${details.join(", ")}). Synchronise the nodes' clocks. Deleting the pod overrides this`,
  );
}
