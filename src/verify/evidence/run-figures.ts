// Extracts the headline figures from a result of this or an earlier release. Pure.
import {
  type ClientImpact,
  type ClientOutage,
  longestOutage,
  rtoOf,
  worstCaseOutageOf,
} from "../../core/results/client-impact.ts";
import type { DrillStatus, ObjectiveResult, Outage } from "../../core/results/drill-result.ts";

export interface RunFigures {
  readonly clients: readonly ClientImpact[];
  /** The longest outage of the counted clients; null if one of them is not known to have recovered. */
  readonly rtoMs: number | null;
  readonly longestCountedOutage: ClientOutage | null;
  /** null: not measured. */
  readonly writeGapMs: number | null;
  /** Clients of any kind that had not recovered when the run ended. */
  readonly failingClients: readonly ClientImpact[];
  /** A fault was marked, or counted clients failed. Otherwise there was no recovery to time. */
  readonly hadFault: boolean;
}

/**
 * Converts the results of earlier releases, which stored outages without their errors and identified only the worst
 * counted client.
 */
function legacyClients({ recoveryTimeMs: { byRegion, worstAt }, outages }: DrillStatus): ClientImpact[] {
  const outageOf = ({ fromAtMs, toAtMs }: Outage): ClientOutage => ({
    fromAtMs,
    toAtMs,
    lengthMs: (toAtMs ?? fromAtMs) - fromAtMs,
    failedRequests: 0,
    requests: 0,
    untilHealed: false,
    error: null,
  });
  return Object.entries(byRegion).flatMap(([region, profiles]) =>
    Object.entries(profiles).map(([profile, ms]): ClientImpact => {
      const clientOutages = outages
        .filter((one) => one.region === region && one.profile === profile)
        .map(outageOf);
      const state = clientOutages.some(({ toAtMs }) => toAtMs === null)
        ? "failing"
        : ms === null
          ? "unknown"
          : "served";
      return {
        region,
        profile,
        counted: worstAt?.region === region && worstAt.profile === profile,
        state,
        rtoMs:
          state === "served" ? Math.max(ms ?? 0, ...clientOutages.map(({ lengthMs }) => lengthMs)) : null,
        writeGapMs: null,
        outageCount: clientOutages.length,
        outages: clientOutages,
        brownouts: [],
      };
    }),
  );
}

export function runFigures(status: DrillStatus): RunFigures {
  const clients = status.clients ?? legacyClients(status);
  const counted = clients.filter((client) => client.counted);
  return {
    clients,
    rtoMs: rtoOf(counted),
    longestCountedOutage: longestOutage(counted),
    writeGapMs: status.writeGapMs?.worst ?? null,
    failingClients: clients.filter(({ state }) => state === "failing"),
    hadFault: status.marks.some(({ mark }) => mark === "fault"),
  };
}

const NOTABLE_MARGIN = { ms: 100, shareOfRto: 0.1 } as const;
const NOTABLE_EXCESS = { ms: 750, shareOfRto: 0.5 } as const;

/** Returns the margin of error if nobody should quote the RTO without it, or else null. */
export function notableMarginMs({ marginOfErrorMs, imprecision, rtoMs }: DrillStatus): number | null {
  if (marginOfErrorMs === undefined) return null;
  const thresholdMs = Math.max(NOTABLE_MARGIN.ms, (rtoMs ?? 0) * NOTABLE_MARGIN.shareOfRto);
  return imprecision !== undefined || marginOfErrorMs > thresholdMs ? marginOfErrorMs : null;
}

/** Returns the counted clients' worst case if the RTO and its margin give a far better impression, or else null. */
export function notableWorstCaseMs(status: DrillStatus): number | null {
  const { clients, rtoMs, hadFault } = runFigures(status);
  if (rtoMs === null || !hadFault) return null;
  const worstMs = worstCaseOutageOf(clients.filter(({ counted }) => counted));
  const excessMs = worstMs - rtoMs - (status.marginOfErrorMs ?? 0);
  return excessMs > Math.max(NOTABLE_EXCESS.ms, rtoMs * NOTABLE_EXCESS.shareOfRto) ? worstMs : null;
}

/** Whether the longest outage lasted until the heal. */
export const recoveredOnlyAfterHeal = (status: DrillStatus, { longestCountedOutage }: RunFigures): boolean =>
  status.clients === undefined
    ? status.recoveryTimeMs.onlyOnceHealed === true
    : longestCountedOutage?.untilHealed === true;

/** Falls back to `recoveryPointMs` for earlier releases, which measured the RPO from one fault only. */
export const rpoMsOf = (status: DrillStatus): number | null =>
  status.rpoMs === undefined ? status.recoveryPointMs : status.rpoMs;

/** Matches by prefix, because stored names can be longer: "recovery time when a site is lost". */
export const objectiveOf = (
  { objectives }: DrillStatus,
  name: "recovery time" | "recovery point",
): ObjectiveResult | undefined => objectives.find((objective) => objective.name.startsWith(name));

/** The lost inserts and updates. Null if none is known to be lost, and the read-back was incomplete. */
export function lostWritesOf({
  lostAcknowledgedWrites: inserts,
  lostAcknowledgedUpdates: updates,
}: Pick<DrillStatus, "lostAcknowledgedWrites" | "lostAcknowledgedUpdates">): number | null {
  return updates === undefined ? inserts : (inserts ?? 0) + updates;
}

/** Returns why a benchmark or a comparison cannot use the run's times, or null if it can. */
export function whyImprecise({ conclusive, reasons, imprecision }: DrillStatus): string | null {
  return conclusive ? (imprecision?.join("; ") ?? null) : reasons.join("; ");
}
