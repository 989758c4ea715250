// Bounds the outage that clients can have missed because their location started late or stopped early. Pure.
import { outageSpans, RECOVERY_WINDOW_NS } from "./outages.ts";
import { type ClientRequests, roundedMs } from "./requests.ts";
import { firstResponseNs, kindsOf } from "./worst-case.ts";

interface FirstFault {
  readonly markedAtNs: number | null;
  /** From the failed requests. */
  readonly inferredAtNs: number | null;
}

export const lastRequestNs = (requests: readonly ClientRequests[]): number =>
  Math.max(0, ...requests.map(({ at }) => at.at(-1) ?? 0));

/** For a client that started after the fault, the time from the fault until it was first served. Otherwise 0. */
function lateStartNs(requests: ClientRequests, fault: FirstFault, runStartNs: number): number {
  const firstNs = requests.at[0] ?? 0;
  if (firstNs <= (fault.markedAtNs ?? runStartNs)) return 0;
  const outage = outageSpans(requests, []).find(({ fromNs }) => fromNs < firstNs + RECOVERY_WINDOW_NS);
  // Without a mark, nothing shows when an outage began that a client found on its arrival.
  const faultAtNs = fault.markedAtNs ?? (outage === undefined ? fault.inferredAtNs : runStartNs);
  if (faultAtNs === null || firstNs <= faultAtNs) return 0;
  const responsesNs = kindsOf(requests).map(
    (isOfKind) => firstResponseNs(requests, isOfKind, outage?.endIndex ?? 0) ?? 0,
  );
  return Math.max(outage?.toNs ?? firstNs, ...responsesNs) - faultAtNs;
}

/** Returns a bound for each client, or 0 if it is within the recovery window. */
export function unobservedMs(requests: readonly ClientRequests[], fault: FirstFault): number[] {
  const runStartNs = Math.min(...requests.flatMap(({ at }) => at[0] ?? []));
  const runEndNs = lastRequestNs(requests);
  return requests.map((client) => {
    const locationEndNs = lastRequestNs(requests.filter(({ region }) => region === client.region));
    const absentNs = Math.max(runEndNs - locationEndNs, lateStartNs(client, fault, runStartNs));
    return absentNs > RECOVERY_WINDOW_NS ? roundedMs(absentNs) : 0;
  });
}
