// Checks a run's instruments. An unknown delay, or a link that differs from the plan, makes the run inconclusive. A known
// delay is allowed for (margin-of-error.ts), but can make the times too imprecise for a benchmark. Pure.
import type { DrillEnvironment, SchedulingLateness } from "../../core/results/drill-result.ts";
import { formatDuration, formatPlural } from "../../core/text/quantities.ts";
import { canCauseTimeouts } from "./margin-of-error.ts";

export interface InstrumentReadings {
  /** undefined if there was no relay. */
  readonly relayLatenessMs: SchedulingLateness | null | undefined;
  readonly generatorLatenessMs: SchedulingLateness | null;
  /** The interval between operations of one client type in one region. */
  readonly requestIntervalMs: number;
  /** The client timeout. A request that is delayed this long is never sent. */
  readonly deadlineMs: number;
  /** The longest outage measured; null if there was none or it is unknown. */
  readonly outageMs: number | null;
  /** The objective minus the measured value; null if unknown. */
  readonly marginMs: number | null;
  readonly links: readonly {
    readonly between: readonly [string, string];
    readonly plannedRoundTripMs: number;
    readonly medianRoundTripMs: number | null;
  }[];
}

const MARGIN_SHARE = 0.2;
const OUTAGE_SHARE = 0.05;
const LINK_SHARE = 0.1;

/** Returns the reasons why the run is inconclusive; empty if the instruments give none. */
export function instrumentFaults(input: InstrumentReadings): string[] {
  const unknownDelays = Object.entries({
    relay: input.relayLatenessMs,
    "load generator": input.generatorLatenessMs,
  }).flatMap(([component, lateness]) =>
    lateness === null ? [`the scheduling delay of the ${component} is unknown`] : [],
  );
  const linkReasons = input.links.flatMap(({ between: [a, b], plannedRoundTripMs, medianRoundTripMs }) => {
    if (medianRoundTripMs === null) return [];
    const deviation = Math.abs(medianRoundTripMs - plannedRoundTripMs) / plannedRoundTripMs;
    return deviation <= LINK_SHARE
      ? []
      : [
          `the median round trip of link ${a}–${b} was ${medianRoundTripMs.toFixed(1)} ms, but the plan specifies ${plannedRoundTripMs} ms`,
        ];
  });
  return [...unknownDelays, ...linkReasons];
}

/** Above the resolution of the uptime, which is a second on some systems. */
const SUSPENSION_MIN_MS = 1_100;

/** The history has no trace of a suspension, although an outage elsewhere goes on meanwhile. */
export const doubtsAboutSuspension = (suspendedMs: number): string[] =>
  suspendedMs < SUSPENSION_MIN_MS
    ? []
    : [
        `this machine was suspended for ${formatDuration(suspendedMs)}, which no measured time includes; keep it awake and repeat the run`,
      ];

/** Returns the reasons why the times are imprecise; empty if they are fit for a benchmark. */
export function imprecisionOf(input: InstrumentReadings): string[] {
  const marginMs = input.marginMs !== null && input.marginMs > 0 ? input.marginMs * MARGIN_SHARE : Infinity;
  const outageMs = input.outageMs !== null && input.outageMs > 0 ? input.outageMs * OUTAGE_SHARE : Infinity;
  const delayReasons = (
    component: string,
    lateness: SchedulingLateness | null | undefined,
    boundMs: number,
  ): string[] =>
    lateness == null || lateness.p999 <= boundMs
      ? []
      : [
          `the ${component} was late by ${formatDuration(lateness.p999)} (p99.9), and a precise measurement tolerates ${formatDuration(boundMs)}; repeat it on a less busy machine`,
        ];
  const relayStallMs = input.relayLatenessMs?.max ?? 0;
  const stallReasons = canCauseTimeouts(relayStallMs, input.deadlineMs)
    ? [`the relay stalled for ${formatDuration(relayStallMs)}; repeat the run on a less busy machine`]
    : [];
  return [
    ...delayReasons("relay", input.relayLatenessMs, Math.min(marginMs, outageMs)),
    ...stallReasons,
    // The resolution of an outage is limited by the request interval.
    ...delayReasons(
      "load generator",
      input.generatorLatenessMs,
      Math.min(marginMs, input.deadlineMs, Math.max(outageMs, input.requestIntervalMs)),
    ),
  ];
}

/** The average includes the fault itself, during which a site uses no CPU time. */
const SATURATED_RATIO = 0.92;

/** Explains a missed time in a lab whose machine had no CPU time to spare. It changes no verdict. */
export const cpuShortageNotes = ({
  cores,
  cpuBusyRatio = 0,
}: Pick<DrillEnvironment, "cores" | "cpuBusyRatio">): string[] =>
  cpuBusyRatio < SATURATED_RATIO
    ? []
    : [
        `this machine's ${formatPlural(cores, "core")} ran at ${Math.round(cpuBusyRatio * 100)}% after the fault, so a shortage of CPU time may have caused or lengthened the outage; repeat the drill with more cores or a lower --rate`,
      ];
