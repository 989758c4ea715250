// Derives the margin of error of a run's outages from the instruments' stalls, and decides whether it leaves an RTO
// objective in doubt (docs/adr/0070). Pure.
//
// A request that was due during an outage, but was sent or forwarded after it, succeeds. One that was due before it fails. So
//
//   |true length - measured length| <= the load generator's stall around the outage + the relay's
//
// and an outage as long as any other stall may have gone unnoticed.
import { type ClientImpact, longestOutage, worstCaseOutageOf } from "../../core/results/client-impact.ts";
import type { SchedulingLateness } from "../../core/results/drill-result.ts";
import { formatDuration } from "../../core/text/quantities.ts";

type MeasuredClient = Pick<ClientImpact, "outages" | "stallMs" | "worstCaseOutageMs">;

/**
 * The relay's figures cover the run until the heal. A later stall delays responses, so it shows in the worst case. No
 * percentile shows a stall, because the packets that arrive during it are timed from its end.
 */
export type RelayLateness = Pick<SchedulingLateness, "max">;

/** A request that has lost half of its timeout to the instruments can fail although the workload serves. */
export const canCauseTimeouts = (stallMs: number, deadlineMs: number): boolean => stallMs >= deadlineMs / 2;

/** Applies to the longest outage of these clients, and to the write gap that it causes. */
export function marginOfErrorMs(clients: readonly MeasuredClient[], relay: RelayLateness): number {
  const longest = longestOutage(clients);
  const worstMs = Math.max(
    0,
    ...clients.map(({ stallMs = 0, outages }) =>
      Math.max(stallMs, ...outages.map(({ lengthMs, stallMs: nearMs = 0 }) => lengthMs + nearMs)),
    ),
  );
  const marginMs = Math.max(worstMs - (longest?.lengthMs ?? 0), longest?.stallMs ?? 0) + relay.max;
  return Math.ceil(marginMs);
}

/** An outage that has not ended misses any objective. */
const missesOf = (clients: readonly MeasuredClient[], limitMs: number): MeasuredClient["outages"] =>
  clients
    .flatMap(({ outages }) => outages)
    .filter(({ lengthMs, toAtMs }) => lengthMs > limitMs || toAtMs === null);

/** How the reason begins when only the worst case exceeds the objective. */
export const WORST_CASE_DOUBT = "counting requests that waited and the time between requests";

function doubtAboutWorstCase(clients: readonly MeasuredClient[], limitMs: number): string | null {
  const worstMs = worstCaseOutageOf(clients);
  return worstMs <= limitMs
    ? null
    : `${WORST_CASE_DOUBT}, clients were without service for up to ${formatDuration(worstMs)}, which exceeds the objective, ${formatDuration(limitMs)}; repeat the run with a shorter --deadline or a higher --rate`;
}

/** Says which locations nobody observed for long enough to hide a miss of `limitMs`. */
export function doubtsAboutLocations(
  clients: readonly ClientImpact[],
  withoutHistory: readonly string[],
  unobservedMs: ReadonlyMap<ClientImpact, number>,
  limitMs: number,
): string[] {
  return [
    ...withoutHistory.map(
      (name) => `the history of ${name} is missing, so its clients may not have recovered`,
    ),
    ...[...Map.groupBy(clients, ({ region }) => region)]
      .map(([name, own]) => [name, Math.max(...own.map((client) => unobservedMs.get(client) ?? 0))] as const)
      .filter(([, absentMs]) => absentMs > limitMs)
      .map(
        ([name, absentMs]) =>
          `the clients in ${name} started late or stopped early, which could hide an outage of ${formatDuration(absentMs)} against an objective of ${formatDuration(limitMs)}; run every location from before the fault until the end`,
      ),
  ];
}

/** `worstCaseMs` is null if no surviving write bounds the loss. */
export function doubtAboutRpo(rpoMs: number, worstCaseMs: number | null, limitMs: number): string | null {
  if (rpoMs > limitMs) return null;
  if (worstCaseMs === null)
    return `even the first write was lost, so the RPO may be far more than ${formatDuration(rpoMs)}; run the load for longer than the objective, ${formatDuration(limitMs)}, before the fault (--before)`;
  return worstCaseMs <= limitMs
    ? null
    : `counting the time in which no write was acknowledged, the RPO is up to ${formatDuration(worstCaseMs)}, which exceeds the objective, ${formatDuration(limitMs)}; repeat the run with a higher --rate, with more time between faults, or on a less busy machine`;
}

/** Returns why delay leaves the result against `limitMs` in doubt, or null if it does not. */
export function doubtAboutRto(
  clients: readonly MeasuredClient[],
  relay: RelayLateness,
  limitMs: number,
  deadlineMs: number,
): string | null {
  const advice = "repeat the run on a less busy machine";
  const marginMs = marginOfErrorMs(clients, relay);
  const longestMs = longestOutage(clients)?.lengthMs ?? 0;
  const couldChangeVerdict = `the load generator or the relay was late by ${formatDuration(marginMs)}, and the longest outage, ${formatDuration(longestMs)}, is within that margin of the objective, ${formatDuration(limitMs)}; ${advice}`;
  const misses = missesOf(clients, limitMs);
  if (misses.length === 0)
    return longestMs + marginMs <= limitMs ? doubtAboutWorstCase(clients, limitMs) : couldChangeVerdict;
  const hasClearMiss = misses.some(
    ({ lengthMs, toAtMs, stallMs = 0 }) => toAtMs === null || lengthMs - stallMs - relay.max > limitMs,
  );
  if (!hasClearMiss) return couldChangeVerdict;
  // The clients share a machine, so the shortage of CPU time that stalled one of them can have made the others fail.
  const longestStallMs = Math.max(relay.max, ...misses.map(({ stallMs = 0 }) => stallMs));
  return !canCauseTimeouts(longestStallMs, deadlineMs)
    ? null
    : `the load generator or the relay was late by ${formatDuration(longestStallMs)}, which could have caused the outage that misses the objective; ${advice}`;
}

/**
 * For labs. Returns why a miss of `limitMs` says nothing about the fault, or null. A machine can be too slow for the
 * sites although the instruments are on time, and requests then time out before any fault.
 */
export function doubtAboutBaseline(
  clients: readonly MeasuredClient[],
  faultAtMs: number,
  limitMs: number,
  deadlineMs: number,
): string | null {
  const earlyMs = Math.max(0, ...missesOf(clients, limitMs).map(({ fromAtMs }) => faultAtMs - fromAtMs));
  // The fault also fails the requests that are in flight.
  return earlyMs <= deadlineMs
    ? null
    : `the outage that misses the objective began ${formatDuration(earlyMs)} before the fault; if this machine is too slow for the load, lower --rate`;
}
