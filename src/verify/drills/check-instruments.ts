// Selects the part of a drill in which late instruments could change its result, and checks their readings there. Pure.
import { AVAILABILITY_DEFAULTS } from "../../checkers/availability/availability.ts";
import { type ClientImpact, longestOutage } from "../../core/results/client-impact.ts";
import type { DrillEnvironment } from "../../core/results/drill-result.ts";
import { describeFailedCommand } from "../evidence/text/warnings.ts";
import type { DrillCriteria } from "../sites/contract.ts";
import type { ClientStream } from "./clients/requests.ts";
import type { DrillFindings } from "./findings.ts";
import { imprecisionOf, instrumentFaults } from "./instruments.ts";
import type { OutageStart } from "./outage-start.ts";

interface MeasuredDrill {
  readonly environment: DrillEnvironment;
  readonly findings: DrillFindings;
  readonly outageStart: OutageStart;
  readonly criteria: DrillCriteria;
}

/** So few failed requests, as from one reset connection, do not show that a fault took effect. */
const STRAY_FAILURES_MAX = 2;

export const hasRealOutage = ({ outages }: ClientImpact): boolean =>
  outages.some(({ failedRequests }) => failedRequests > STRAY_FAILURES_MAX);

/** `faults` make the run inconclusive. */
export function checkInstruments(
  {
    environment,
    findings,
    outageStart: { fault, heal },
    criteria: { load, objectives, requiresFullRecovery, failedCommands = [] },
  }: MeasuredDrill,
  countedStreams: readonly ClientStream[],
  clients: readonly ClientImpact[],
): { readonly faults: string[]; readonly imprecision: string[] } {
  const recoveryTimesMs = countedStreams.map(({ recoveryTimeMs }) => recoveryTimeMs);
  const worstRecoveryMs = Math.max(0, ...recoveryTimesMs.map((ms) => ms ?? 0));
  // An outage is measured from the requests scheduled until all clients have been served for a whole window.
  const measuredNs = recoveryTimesMs.includes(null)
    ? Infinity
    : (worstRecoveryMs + AVAILABILITY_DEFAULTS.windowMs) * 1e6;
  const longest = longestOutage(clients);
  const longestMs = longest?.lengthMs ?? 0;
  const marginMs = objectives.recoveryTimeMs === null ? null : objectives.recoveryTimeMs - longestMs;
  const isRtoMissed = longest !== null && marginMs !== null && marginMs < 0;
  const isFaultNoticed = worstRecoveryMs > 0 || (recoveryTimesMs.includes(null) && longest !== null);
  const failoverEndNs = Math.min(heal?.at ?? Infinity, (fault?.at ?? 0) + measuredNs);
  // An outage that begins after the failover and lasts until the end of the run also misses the objective.
  const openOutageStartNs = Math.min(
    ...clients
      .flatMap((client) => client.outages.filter(({ toAtMs }) => toAtMs === null))
      .map(({ fromAtMs }) => fromAtMs * 1e6),
  );
  const isMissedAtEnd =
    (marginMs !== null || requiresFullRecovery === true) &&
    Number.isFinite(openOutageStartNs) &&
    openOutageStartNs >= failoverEndNs;
  // If an outage misses the objective, only scheduling delay during that outage could invalidate the result.
  const [fromNs, untilNs] = isRtoMissed
    ? [longest.fromAtMs * 1e6, (longest.fromAtMs + longestMs) * 1e6]
    : isMissedAtEnd
      ? [openOutageStartNs, Infinity]
      : [fault?.at ?? 0, failoverEndNs];
  const hadRealOutage = clients.some(hasRealOutage);
  const failedFaultReasons = failedCommands
    .filter(({ command }) => command === "fault" && !(isFaultNoticed && hadRealOutage))
    .map((failed) => `no client noticed a fault, and ${describeFailedCommand(failed)}`);
  const readings = {
    relayLatenessMs: environment.linkDriver === null ? undefined : environment.relayLatenessMs,
    generatorLatenessMs: findings.generatorLatenessMs(fromNs, untilNs),
    requestIntervalMs: 1000 / load.ratePerSecond,
    deadlineMs: load.deadlineMs,
    outageMs: isFaultNoticed || isRtoMissed ? longestMs : 0,
    marginMs,
    links: environment.links,
  };
  return {
    faults: [...failedFaultReasons, ...instrumentFaults(readings)],
    imprecision: imprecisionOf(readings),
  };
}
