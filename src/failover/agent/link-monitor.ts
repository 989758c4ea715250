// Measures the round trip to every other site with one connection a second, and reports deviations from the plan. A
// refused connection also takes one round trip. Timeouts are ignored, because peers and balancers detect partitions.
import { linkBetween, type Plan, PORTS } from "../../core/plan/plan.ts";
import { linkProblems } from "../../core/failover/link-problems.ts";
import { type Problem, warning } from "../../core/problem.ts";
import type { ProblemBoard } from "./readiness/problem-board.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { CONNECTION_REFUSED } from "../../platform/protocols/tcp/port-probe.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { coalescedSleep } from "../../platform/runtime/coalesced-sleep.ts";
import { linkTimeoutMs, planDelay } from "../../core/failover/link-timings.ts";
import { currentHost } from "../host.ts";

const INTERVAL_MS = 1_000;
const TIMEOUT_MS = 1_000;
const SAMPLES_KEPT = 20;
/** Once SAMPLES_KEPT samples are collected, the interval grows by this factor. */
const IDLE_INTERVAL_FACTOR = 5;
/** A shorter planned round trip means that the sites share one machine. */
const ROUND_TRIP_MIN_MS = 1;

export interface LinkMonitorOptions {
  readonly plan: Plan;
  readonly site: string;
  readonly peers: readonly { readonly name: string; readonly address: string }[];
  readonly problems?: Pick<ProblemBoard, "report">;
  readonly clock: Clock;
  readonly log: Pick<Log, "emit">;
  /** Default: 1 s. */
  readonly intervalMs?: number;
}

/** Heartbeat, election and lease timings are derived from the plan's links, and no longer fit beyond this deviation. */
const LINK_DEVIATION_MAX = 0.2;

/** A deviation clears only below this threshold, so that a borderline link is reported once. */
const DEVIATION_CLEARED = 0.15;

export const LINK_SAMPLES_MIN = 10;

export interface LinkMeasurement {
  readonly plannedMs: number;
  readonly measuredMs: number;
  readonly deviates: boolean;
}

/**
 * Uses the lower quartile, because higher samples include delays on busy machines. Returns null if there are too few
 * samples.
 */
export function assessLink(
  plannedMs: number,
  samplesMs: readonly number[],
  wasDeviating = false,
): LinkMeasurement | null {
  if (samplesMs.length < LINK_SAMPLES_MIN) return null;
  const measuredMs = samplesMs.toSorted((a, b) => a - b)[Math.floor(samplesMs.length / 4)] ?? 0;
  const toleranceMs = plannedMs * (wasDeviating ? DEVIATION_CLEARED : LINK_DEVIATION_MAX);
  return { plannedMs, measuredMs, deviates: Math.abs(measuredMs - plannedMs) > toleranceMs };
}

/** A busy machine can add this much to every sample. */
const DEVIATION_MIN_MS = 50;

/** Warns only of a deviation that is large enough to affect the timeouts. */
export function linkDeviationProblems(to: string, measurement: LinkMeasurement | null): Problem[] {
  if (measurement?.deviates !== true) return [];
  const { plannedMs, measuredMs } = measurement;
  if (Math.abs(measuredMs - plannedMs) <= DEVIATION_MIN_MS) return [];
  return [
    warning(
      "LINK_DIFFERS_FROM_PLAN",
      `the round trip to ${to} is ${Math.round(measuredMs)} ms, but the plan states ${plannedMs} ms, so ${measuredMs > plannedMs ? "timeouts may be too short" : "a failover may wait longer than necessary"}`,
      `check the network, or set this link's roundTrip in spec.links to ${Math.ceil(measuredMs)}ms`,
    ),
  ];
}

/** Runs until the signal aborts. */
export async function monitorLinks(options: LinkMonitorOptions, signal: AbortSignal): Promise<void> {
  const { plan, site, peers, problems, clock, log, intervalMs = INTERVAL_MS } = options;
  problems?.report(
    "link timings",
    linkProblems(plan).map(({ reason, remedy }) => warning("LINK_TOO_LONG", reason, remedy)),
  );
  const timeoutMs = linkTimeoutMs(TIMEOUT_MS, "message", planDelay(plan));
  const links = peers.map(({ name, address }) => ({
    name,
    address,
    plannedMs: linkBetween(plan, site, name).roundTripMs,
    samplesMs: [] as number[],
    deviates: false,
  }));
  while (!signal.aborted) {
    for (const link of links) {
      const tookMs = await roundTrip(link.address, timeoutMs, clock, signal);
      if (tookMs === null) continue;
      link.samplesMs = [...link.samplesMs, tookMs].slice(-SAMPLES_KEPT);
      const measurement = assessLink(link.plannedMs, link.samplesMs, link.deviates);
      problems?.report(`link to ${link.name}`, linkDeviationProblems(link.name, measurement));
      if (
        measurement === null ||
        measurement.deviates === link.deviates ||
        link.plannedMs < ROUND_TRIP_MIN_MS
      )
        continue;
      link.deviates = measurement.deviates;
      log.emit({ event: "link-measured", to: link.name, ...measurement });
    }
    const hasAllSamples = links.every(({ samplesMs }) => samplesMs.length === SAMPLES_KEPT);
    await coalescedSleep(clock, hasAllSamples ? intervalMs * IDLE_INTERVAL_FACTOR : intervalMs, signal);
  }
}

/** Returns the round trip in ms, or null if there was no response in time. */
async function roundTrip(
  host: string,
  timeoutMs: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<number | null> {
  const startedAtMs = clock.nowMs();
  const result = await withTimeout(timeoutMs, signal, (timeoutSignal) =>
    currentHost().probeConnection(host, PORTS.agent, timeoutSignal),
  );
  const hasResponded =
    result.kind === "unreachable" ? result.cause === CONNECTION_REFUSED : result.kind === "connected";
  return hasResponded ? clock.nowMs() - startedAtMs : null;
}
