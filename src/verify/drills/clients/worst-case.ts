// Bounds how long one kind of client can have been without service, from the responses that it received (docs/adr/0070). Pure.
//
// An outage is measured between scheduled times, but only a response shows that the service is back. Until then, a
// request may have waited in the load generator, the network or the server, and between requests nobody observes anything.
import { partitionPoint } from "../../../checkers/sorted-lists.ts";
import { mergeSpans, type OutageSpan, RECOVERY_WINDOW_NS } from "./outages.ts";
import type { ClientRequests } from "./requests.ts";

/** Selects requests by their index. */
type RequestKind = (index: number) => boolean;

export const kindsOf = ({ isRead, isWrite }: ClientRequests): RequestKind[] => [isRead, isWrite];

/** Returns when the first response arrived for a successful request from `fromIndex` on; null if none did. */
export function firstResponseNs(
  { at, ok, succeededAtNs }: ClientRequests,
  isOfKind: RequestKind,
  fromIndex: number,
): number | null {
  let firstNs = Number.POSITIVE_INFINITY;
  for (let index = fromIndex; index < at.length && (at[index] as number) < firstNs; index += 1)
    if (isOfKind(index) && ok[index] === 1) firstNs = Math.min(firstNs, succeededAtNs(index));
  return Number.isFinite(firstNs) ? firstNs : null;
}

/** Extends an outage to the nearest successes of each kind of request that failed in it, but not to before its fault. */
function widen(requests: ClientRequests, outage: OutageSpan): { from: number; to: number } {
  const { at, ok } = requests;
  const { firstIndex, endIndex, fromNs, toNs } = outage;
  const during = ok.subarray(firstIndex, endIndex);
  const widened = { from: fromNs, to: toNs };
  for (const isOfKind of kindsOf(requests)) {
    const lastFailure = during.findLastIndex((isOk, offset) => isOk === 0 && isOfKind(firstIndex + offset));
    if (lastFailure < 0) continue;
    widened.to = Math.max(widened.to, firstResponseNs(requests, isOfKind, firstIndex + lastFailure) ?? toNs);
    if (outage.isMarked) continue;
    const previousNs = at.subarray(0, firstIndex).findLast((_, index) => isOfKind(index));
    widened.from = Math.min(widened.from, previousNs ?? fromNs);
  }
  return widened;
}

/**
 * Returns the largest `lengthOf` among the waits of successful requests. A wait lasts from the time at which a request was
 * due until one of its kind succeeded. No request need have failed.
 */
export function longestWaitNs(
  requests: ClientRequests,
  lengthOf: (dueNs: number, endNs: number, index: number) => number,
): number {
  const { at, ok, succeededAtNs } = requests;
  const longestOfKind = (isOfKind: RequestKind): number => {
    const isSelected = (index: number): boolean => ok[index] === 1 && isOfKind(index);
    const responsesNs = at
      .map((_, index) => (isSelected(index) ? succeededAtNs(index) : Number.POSITIVE_INFINITY))
      .sort();
    return at.reduce((longestNs, dueNs, index) => {
      if (!isSelected(index)) return longestNs;
      const nextNs = responsesNs[partitionPoint(responsesNs, (time) => time < dueNs)] as number;
      return Math.max(longestNs, lengthOf(dueNs, nextNs, index));
    }, 0);
  };
  return Math.max(...kindsOf(requests).map(longestOfKind));
}

/**
 * For each write, the time since the previous one was due, as far as it lies between `fromNs` and `toNs`. An outage could
 * begin in it unnoticed. Reads take the place of writes if the clients only read.
 */
function pausesBeforeNs({ at, isWrite }: ClientRequests, fromNs: number, toNs: number): Float64Array {
  const hasWrites = at.some((_, index) => isWrite(index));
  const pausesNs = new Float64Array(at.length);
  let previousNs = Number.POSITIVE_INFINITY;
  for (const [index, dueNs] of at.entries()) {
    if (hasWrites && !isWrite(index)) continue;
    pausesNs[index] = Math.max(0, Math.min(dueNs, toNs) - Math.max(previousNs, fromNs));
    previousNs = dueNs;
  }
  return pausesNs;
}

/** The longest outage in which no request need have failed: it can begin in a pause, and then hold the next write. */
function longestUnnoticedNs(requests: ClientRequests, fromNs: number, toNs: number): number {
  const pausesNs = pausesBeforeNs(requests, fromNs, toNs);
  return pausesNs.reduce(
    (longestNs, pauseNs) => Math.max(longestNs, pauseNs),
    longestWaitNs(requests, (dueNs, endNs, index) => (pausesNs[index] as number) + endNs - dueNs),
  );
}

/** `faultAtNs` is the time of the first marked fault, if there is one. No pause counts before it, or after `untilNs`. */
export function worstCaseOutageNs(
  requests: ClientRequests,
  outages: readonly OutageSpan[],
  faultAtNs = 0,
  untilNs = Number.POSITIVE_INFINITY,
): number {
  // Two outages may be one, unless a whole window of service was observed between them.
  const withWindows = outages
    .map((outage) => widen(requests, outage))
    .map(({ from, to }) => ({ from, to: to + RECOVERY_WINDOW_NS }));
  return mergeSpans(withWindows).reduce(
    (longestNs, { from, to }) => Math.max(longestNs, to - RECOVERY_WINDOW_NS - from),
    longestUnnoticedNs(requests, faultAtNs, untilNs),
  );
}
