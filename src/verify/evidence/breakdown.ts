// Splits the recovery time of one region's clients into phases. Each phase is the difference between two recorded
// events, or null if either is missing. Only events between the fault and the heal count. Pure.
//
//    fault ──detect──► gateway marks the site down ──route──► data plane updated ──reconnect──► first success
//    fault ──decide──► a new epoch begins ──fence──► the standbys are sealed ──promote──► the new primary's fence opens
//
// The two chains run in parallel. With the `distributed` strategy the engine elects its own leader, so the second chain
// is null. If clients succeed before the route changes, there is no reconnect phase.
import type { RecoveryBreakdown, DrillMark, TimelineEvent } from "../../core/results/drill-result.ts";
import { eventLocationOf } from "../../core/event.ts";

export interface BreakdownInput {
  readonly region: string;
  /** If null, the last of the region's profiles to succeed is used. */
  readonly profile: string | null;
  /** The failed site; null if unknown. */
  readonly site: string | null;
  readonly faultAtMs: number;
  /** null if the fault was not healed during the run. */
  readonly healAtMs: number | null;
}

const elapsedMs = (from: number | undefined, to: number | undefined): number | null =>
  from === undefined || to === undefined || to < from ? null : Math.round((to - from) * 1000) / 1000;

function firstSuccessAtMs(events: readonly TimelineEvent[], input: BreakdownInput): number | undefined {
  const firstSuccessByProfile = new Map<string, number>();
  for (const event of events) {
    if (event.event !== "first-success" || event.region !== input.region || event.afterFailures === 0)
      continue;
    if (input.profile !== null && event.profile !== input.profile) continue;
    if (!firstSuccessByProfile.has(event.profile)) firstSuccessByProfile.set(event.profile, event.atMs);
  }
  return firstSuccessByProfile.size === 0 ? undefined : Math.max(...firstSuccessByProfile.values());
}

/**
 * The phases of the first failover that began after the fault. If another agent restarted it, `fence` includes both
 * attempts.
 */
function failoverPhases(
  events: readonly TimelineEvent[],
  faultAtMs: number,
): Pick<RecoveryBreakdown, "decide" | "fence" | "promote"> {
  const changes = events.filter((event) => event.event === "epoch-changed");
  const sealingEvent = changes.find(({ phase }) => phase === "sealing");
  const firstEpoch = sealingEvent?.epoch ?? Number.POSITIVE_INFINITY;
  const fenceOpenedEvent = events
    .filter((event) => event.event === "fence-opened")
    .find(({ epoch }) => epoch >= firstEpoch);
  const primaryNamedEvent = changes.find(
    ({ phase, epoch }) =>
      phase === "named" &&
      (fenceOpenedEvent === undefined ? epoch >= firstEpoch : epoch === fenceOpenedEvent.epoch),
  );
  return {
    decide: elapsedMs(faultAtMs, sealingEvent?.atMs),
    fence: elapsedMs(sealingEvent?.atMs, primaryNamedEvent?.atMs),
    promote: elapsedMs(primaryNamedEvent?.atMs, fenceOpenedEvent?.atMs),
  };
}

export function rtoBreakdown(timeline: readonly TimelineEvent[], input: BreakdownInput): RecoveryBreakdown {
  const events = timeline.filter(
    ({ atMs }) => atMs >= input.faultAtMs && (input.healAtMs === null || atMs < input.healAtMs),
  );
  const gatewayEvents = events.filter(
    (event) => event.component === "balancer" && eventLocationOf(event) === `gateway/${input.region}`,
  );
  const detectedAtMs = gatewayEvents.find(
    (event) =>
      event.event === "site-health-changed" && event.site === input.site && !(event.reachable && event.able),
  )?.atMs;
  const routedAtMs =
    detectedAtMs === undefined
      ? undefined
      : gatewayEvents.find((event) => event.event === "route-applied" && event.atMs >= detectedAtMs)?.atMs;
  return {
    detect: elapsedMs(input.faultAtMs, detectedAtMs),
    ...failoverPhases(events, input.faultAtMs),
    route: elapsedMs(detectedAtMs, routedAtMs),
    reconnect: elapsedMs(routedAtMs, firstSuccessAtMs(events, input)),
  };
}

/** Computes the breakdown for each region. */
export function breakdownByRegion(
  timeline: readonly TimelineEvent[],
  regions: readonly string[],
  site: string,
  marks: readonly DrillMark[],
): Readonly<Record<string, RecoveryBreakdown>> {
  const faultAtMs = marks.find(({ mark }) => mark === "fault")?.atMs;
  if (faultAtMs === undefined) return {};
  const healAtMs = marks.find(({ mark, atMs }) => mark === "heal" && atMs >= faultAtMs)?.atMs ?? null;
  return Object.fromEntries(
    regions.map((region) => [
      region,
      rtoBreakdown(timeline, { region, profile: null, site, faultAtMs, healAtMs }),
    ]),
  );
}
