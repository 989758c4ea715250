// Arranges the phases of a recovery on one timeline, whose parts add up to the clients' outage. The phases in
// `breakdownMs` form two parallel chains (breakdown.ts). Here the end of each phase is a milestone, and each part is the
// time since the previous milestone of either chain. Pure.
//
//    first failed request ─► fault ─► detect ─► decide ─► fence ─► promote ─► route ─► recovery
//
// sum(parts) = totalMs, and totalMs is the RTO unless `rtoOutage` says otherwise.
import { longestOutage } from "../../core/results/client-impact.ts";
import type { DrillStatus, RecoveryBreakdown } from "../../core/results/drill-result.ts";
import { formatDuration } from "../../core/text/quantities.ts";
import { runFigures } from "./run-figures.ts";

export type TimelinePartName =
  | "in flight"
  | Exclude<keyof RecoveryBreakdown, "reconnect">
  | "heal"
  | "recover"
  | "not recovered";

export interface TimelinePart {
  readonly name: TimelinePartName;
  /** Counts from the start of the outage. */
  readonly fromMs: number;
  readonly lengthMs: number;
}

export interface RtoTimeline {
  readonly parts: readonly TimelinePart[];
  readonly totalMs: number;
  /** Set if the RTO is not this outage, but a longer one. */
  readonly rtoOutage: { readonly lengthMs: number; readonly sinceFaultMs: number } | null;
}

const sumOf = (...phasesMs: (number | null)[]): number | null =>
  phasesMs.reduce((sum, ms) => (sum === null || ms === null ? null : sum + ms), 0);

/** Returns the time from the fault to the end of each recorded phase. */
export function milestonesOf({ detect, decide, fence, promote, route }: RecoveryBreakdown) {
  const ends = [
    ["detect", detect],
    ["decide", decide],
    ["fence", sumOf(decide, fence)],
    ["promote", sumOf(decide, fence, promote)],
    ["route", sumOf(detect, route)],
  ] as const;
  return ends.flatMap(([name, sinceFaultMs]) => (sinceFaultMs === null ? [] : [{ name, sinceFaultMs }]));
}

/** Breaks down the longest outage that the first fault caused. Returns null if there was none, or no phase was recorded. */
export function rtoTimeline(status: DrillStatus): RtoTimeline | null {
  const faultAtMs = status.marks.find(({ mark }) => mark === "fault")?.atMs;
  const phaseEnds = milestonesOf(status.breakdownMs);
  if (faultAtMs === undefined || phaseEnds.length === 0) return null;
  const healAtMs =
    status.marks.find(({ mark, atMs }) => mark === "heal" && atMs >= faultAtMs)?.atMs ?? Infinity;
  const { clients, rtoMs, longestCountedOutage } = runFigures(status);
  const latestStartMs = Math.min(healAtMs, faultAtMs + (status.recoveryTimeMs.worst ?? Infinity));
  const outages = clients
    .flatMap((client) => (client.counted ? client.outages : []))
    .filter(({ fromAtMs, lengthMs }) => fromAtMs <= latestStartMs && fromAtMs + lengthMs > faultAtMs);
  const outage = longestOutage([{ outages }]);
  if (outage === null || longestCountedOutage === null) return null;
  const isLongest = outage.lengthMs >= longestCountedOutage.lengthMs;
  // Earlier releases counted the RTO from the fault, even if the first request failed later.
  const [startAtMs, totalMs] =
    isLongest && rtoMs !== null && rtoMs > outage.lengthMs
      ? [faultAtMs, rtoMs]
      : [outage.fromAtMs, outage.lengthMs];
  const milestones = [
    { name: "in flight" as const, sinceFaultMs: 0 },
    ...phaseEnds,
    { name: "heal" as const, sinceFaultMs: healAtMs - faultAtMs },
  ]
    .map(({ name, sinceFaultMs }) => ({ name, endMs: faultAtMs - startAtMs + sinceFaultMs }))
    .filter(({ endMs }) => endMs > 0 && endMs < totalMs)
    .sort((a, b) => a.endMs - b.endMs);
  const last = { name: outage.toAtMs === null ? "not recovered" : "recover", endMs: totalMs } as const;
  const parts = [...milestones, last].map(({ name, endMs }, index) => {
    const fromMs = milestones[index - 1]?.endMs ?? 0;
    return { name, fromMs, lengthMs: endMs - fromMs };
  });
  const { lengthMs, fromAtMs } = longestCountedOutage;
  return { parts, totalMs, rtoOutage: isLongest ? null : { lengthMs, sinceFaultMs: fromAtMs - faultAtMs } };
}

/** Returns null if the timeline is that of the RTO. */
export function describeOtherOutage({ rtoOutage }: RtoTimeline): string | null {
  if (rtoOutage === null) return null;
  const { lengthMs, sinceFaultMs } = rtoOutage;
  const [which, when] = sinceFaultMs < 0 ? ["an earlier", "before"] : ["a later", "after"];
  return `This is the outage that followed the fault. The RTO is ${which} outage of ${formatDuration(lengthMs)}, which began ${formatDuration(Math.abs(sinceFaultMs))} ${when} the fault.`;
}
