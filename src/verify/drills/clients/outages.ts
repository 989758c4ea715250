// Finds every outage of one kind of client. Pure.
//
// An outage begins with a failed request and lasts until the clients have been served for a whole window
// (availability.ts), so brief successes in between do not split it. Reads and writes are examined separately too: a
// server that answers reads but refuses writes has not recovered.
import type { HistoryMark } from "../../../core/history.ts";
import { AVAILABILITY_DEFAULTS } from "../../../checkers/availability/availability.ts";
import { findRecovery, type RequestSamples } from "../../../checkers/availability/recovery-time.ts";
import type { ClientRequests } from "./requests.ts";

export const RECOVERY_WINDOW_NS = AVAILABILITY_DEFAULTS.windowMs * 1e6;

/** Times are in ns. The requests of the outage are `first <= index < next`. */
export interface OutageSpan {
  readonly fromNs: number;
  /** The last request of the run if the client did not recover. */
  readonly toNs: number;
  /** Whether a fault was marked shortly before the first failure, which shows when the outage began. */
  readonly isMarked: boolean;
  readonly hasRecovered: boolean;
  readonly firstIndex: number;
  readonly endIndex: number;
}

interface Span {
  readonly from: number;
  /** Exclusive; Infinity if no whole window of successes follows. */
  readonly to: number;
}

/** From each failure to the start of the next window in which clients were served. */
export function failingSpans({ at, ok }: RequestSamples, fromNs: number, endNs: number): Span[] {
  const spans: Span[] = [];
  let coveredUntilNs = fromNs;
  for (let index = 0; index < at.length; index += 1) {
    const from = at[index] as number;
    if (ok[index] === 1 || from < coveredUntilNs) continue;
    const rest = { at: at.subarray(index), ok: ok.subarray(index) };
    const recoveredAtNs = findRecovery(
      rest,
      from,
      endNs,
      RECOVERY_WINDOW_NS,
      AVAILABILITY_DEFAULTS.successRatio,
    );
    coveredUntilNs = Math.max(recoveredAtNs ?? Number.POSITIVE_INFINITY, from + 1);
    spans.push({ from, to: coveredUntilNs });
  }
  return spans;
}

/** Sorts spans by time and merges those that overlap or touch. */
export function mergeSpans(spans: readonly Span[]): Span[] {
  const merged: Span[] = [];
  for (const span of spans.toSorted((a, b) => a.from - b.from)) {
    const last = merged.at(-1);
    if (last === undefined || span.from > last.to) merged.push(span);
    else merged[merged.length - 1] = { from: last.from, to: Math.max(last.to, span.to) };
  }
  return merged;
}

const subset = ({ at, ok }: RequestSamples, predicate: (index: number) => boolean): RequestSamples => ({
  at: at.filter((_, index) => predicate(index)),
  ok: ok.filter((_, index) => predicate(index)),
});

/** An outage that begins within a window of one of the `faults` counts from that mark. */
export function outageSpans(
  requests: ClientRequests,
  faults: readonly Pick<HistoryMark, "at">[],
): OutageSpan[] {
  const { at, ok, isRead, isWrite } = requests;
  const endNs = at.at(-1) ?? 0;
  const views = [requests, subset(requests, isWrite), subset(requests, isRead)];
  const spans = mergeSpans(views.flatMap((view) => failingSpans(view, Number.NEGATIVE_INFINITY, endNs)));
  const lastWriteIndex = at.findLastIndex((_, index) => isWrite(index));
  const outages: OutageSpan[] = [];
  let index = 0;
  for (const span of spans) {
    while (index < at.length && ((at[index] as number) < span.from || ok[index] === 1)) index += 1;
    if (index === at.length || (at[index] as number) >= span.to) continue; // its failures belong to the previous outage
    const firstIndex = index;
    let next = firstIndex;
    for (; index < at.length && ((at[index] as number) < span.to || index === next); index += 1)
      if (ok[index] === 0) next = index + 1;
    index = next;
    const failedAt = at[firstIndex] as number;
    const earliestNs = Math.max(
      failedAt - RECOVERY_WINDOW_NS,
      outages.at(-1)?.toNs ?? Number.NEGATIVE_INFINITY,
    );
    const fromNs = Math.min(failedAt, ...faults.map((mark) => mark.at).filter((time) => time > earliestNs));
    const servedAt = at[next] ?? endNs;
    // Near the end of a run no whole window is left, so a short outage is over once an equally long period of service
    // follows.
    const hasRecovered =
      next < at.length &&
      endNs - servedAt >= Math.min(RECOVERY_WINDOW_NS, servedAt - failedAt) &&
      !(lastWriteIndex >= firstIndex && lastWriteIndex < next && ok[lastWriteIndex] === 0);
    outages.push({
      fromNs,
      isMarked: faults.some((mark) => mark.at === fromNs),
      toNs: hasRecovered ? servedAt : endNs,
      hasRecovered,
      firstIndex,
      endIndex: hasRecovered ? next : at.length,
    });
    if (!hasRecovered) break;
  }
  return outages;
}
