// Finds links that are too long, and timings that are too short for the links. `outlast check` refuses both. An agent only
// reports them, because an upgrade must not stop a workload whose plan release 0.1.0 accepted. Pure.
import { longestRoundTripMs, type Plan } from "../plan/plan.ts";
import type { PlanPath } from "../plan/violation.ts";
import { formatDurationMs as show } from "../text/units.ts";
import { BASE_LEASE_TIMINGS, leaseDurationMs, SHORTEST_LEASE_TIMINGS } from "./lease-timings.ts";
import {
  healthTimingFor,
  LEASE_ROUND_TRIPS,
  planDelay,
  planLeaseTimings,
  renewalPeriodMs,
  ROUND_TRIP_MAX_MS,
} from "./link-timings.ts";

export interface LinkProblem {
  readonly path: PlanPath;
  readonly reason: string;
  readonly remedy: string;
}

const longLinkProblems = ({ links }: Plan): LinkProblem[] =>
  links.flatMap(({ between, roundTripMs }, index) =>
    roundTripMs <= ROUND_TRIP_MAX_MS
      ? []
      : {
          path: ["spec", "links", index, "roundTrip"],
          reason: `the round trip of ${show(roundTripMs)} between ${between.join(" and ")} exceeds the limit of ${show(ROUND_TRIP_MAX_MS)}`,
          remedy: `use sites that are at most ${show(ROUND_TRIP_MAX_MS)} apart, or correct the round trip`,
        },
  );

function leaseProblems(plan: Plan, excessMs: number): LinkProblem[] {
  const { strategy } = plan;
  const timings = planLeaseTimings(plan);
  const links = `links of ${show(longestRoundTripMs(plan))}`;
  const grown = (key: keyof typeof LEASE_ROUND_TRIPS, lease = BASE_LEASE_TIMINGS): number =>
    lease[key] + LEASE_ROUND_TRIPS[key] * excessMs;
  const minimums = {
    ticketMs: grown("ticketMs", SHORTEST_LEASE_TIMINGS),
    fenceMs: Math.max(
      grown("fenceMs", SHORTEST_LEASE_TIMINGS),
      renewalPeriodMs(timings) + 2 * timings.retryMs,
    ),
    silenceMs: strategy.toleranceMs === undefined ? 3 * renewalPeriodMs(timings) + timings.retryMs : 0,
  };
  const keys = (["ticketMs", "fenceMs", "silenceMs"] as const).filter((key) => timings[key] < minimums[key]);
  if (keys.length === 0) return [];
  const list = (valueOf: (key: (typeof keys)[number]) => number): string =>
    keys.map((key) => `${key.slice(0, -"Ms".length)}: ${show(valueOf(key))}`).join(", ");
  if (strategy.lease !== undefined)
    return [
      {
        path: ["spec", "strategy", "lease"],
        reason: `the lease (${list((key) => timings[key])}) is too short for ${links}: writes can stop although enough sites are up`,
        remedy: `remove spec.strategy.lease, so that it follows the links, or set ${list((key) => Math.max(minimums[key], grown(key)))}`,
      },
    ];
  const leaseMs = leaseDurationMs({ ticketMs: grown("ticketMs"), fenceMs: grown("fenceMs") });
  return [
    {
      path: ["spec", "strategy", "whenBehind"],
      reason: `${links} need a lease of ${show(leaseMs)}, with which whenBehind cannot enforce the RPO objective`,
      remedy: `set the rpo for a site or region to ${show(2 * leaseMs)} or more, or remove whenBehind`,
    },
  ];
}

function healthCheckProblems(plan: Plan): LinkProblem[] {
  const { timing } = plan.balancer;
  const roundTrips = plan.certificates === "required" ? 3 : 2;
  const connectMs = roundTrips * (plan.clientRoundTripMs + longestRoundTripMs(plan));
  // A health check also ends when the next one starts.
  const allowedMs = Math.min(timing.timeoutMs, timing.intervalMs);
  if (allowedMs > connectMs) return [];
  const { timeoutMs } = healthTimingFor(plan, { ...timing, timeoutMs: allowedMs });
  return [
    {
      path: ["spec", "balancer", "health"],
      reason: `a health check ends after ${show(allowedMs)}, but the farthest site needs ${show(connectMs)} to accept a connection and respond`,
      remedy: `remove interval and timeout, so that they follow the links, or set both to ${show(timeoutMs)}`,
    },
  ];
}

export function linkProblems(plan: Plan): LinkProblem[] {
  const { excessRoundTripMs } = planDelay(plan);
  if (excessRoundTripMs === undefined) return [];
  const longLinks = longLinkProblems(plan);
  return longLinks.length > 0
    ? longLinks
    : [...leaseProblems(plan, excessRoundTripMs), ...healthCheckProblems(plan)];
}
