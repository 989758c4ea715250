// Computes the RPO of a run in which more than one fault or outage may have lost writes. Pure.
import { AVAILABILITY_DEFAULTS } from "../../checkers/availability/availability.ts";
import type { OutageTime } from "./clients/impact.ts";
import { mergeSpans } from "./clients/outages.ts";
import type { JournalSummary } from "./journal-summary.ts";

const { windowMs } = AVAILABILITY_DEFAULTS;
/** A shorter outage is not a failover, so it cannot explain data loss. */
const OUTAGE_MIN_MS = 1_000;

/** A fault or an outage. Times are in ms. */
export interface Disruption {
  readonly from: number;
  readonly to: number;
}

export function disruptionsOf(faultsAtMs: readonly number[], outages: readonly OutageTime[]): Disruption[] {
  const spans = outages
    .filter(({ lengthMs }) => lengthMs >= OUTAGE_MIN_MS)
    .map(({ fromAtMs, lengthMs }) => ({ from: fromAtMs, to: fromAtMs + lengthMs }));
  return mergeSpans([...faultsAtMs.map((atMs) => ({ from: atMs, to: atMs })), ...spans]);
}

/** The time whose writes were lost. */
type Loss = Disruption;

/**
 * Returns each data loss, measured from its oldest lost write to the disruption that caused it, or to its newest
 * lost write if that is later. Two losses are separate if a disruption and then a whole window without a lost write lie
 * between them. `lostAtMs` holds the acknowledgement times of the lost writes.
 */
export function lossesOf(lostAtMs: Float64Array, disruptions: readonly Disruption[]): Loss[] {
  const times = lostAtMs.toSorted();
  const losses: Loss[] = [];
  let oldestMs = times[0] ?? 0;
  for (const [index, newestMs] of times.entries()) {
    const followingMs = times[index + 1];
    const isLastOfLoss =
      followingMs === undefined ||
      (followingMs - newestMs >= windowMs &&
        disruptions.some(({ to }) => to >= newestMs - windowMs && to + windowMs <= followingMs));
    if (!isLastOfLoss) continue;
    const overlapsDisruption = disruptions.some(
      ({ from, to }) => from <= newestMs && to >= oldestMs - windowMs,
    );
    const nextDisruptionMs = disruptions.find(({ from }) => from >= newestMs)?.from ?? newestMs;
    const endsByItself = overlapsDisruption && nextDisruptionMs - newestMs > windowMs;
    losses.push({ from: oldestMs, to: endsByItself ? newestMs : nextDisruptionMs });
    oldestMs = followingMs ?? 0;
  }
  return losses;
}

export const longestLossMs = (losses: readonly Loss[]): number =>
  Math.max(0, ...losses.map(({ from, to }) => to - from));

/**
 * Bounds what a client that writes without pause could have lost: only a write that survived shows how far replication
 * had come. So a disruption that lost nothing counts too.
 */
export function worstCaseLossMs(
  losses: readonly Loss[],
  disruptions: readonly Disruption[],
  journal: Pick<JournalSummary, "betweenWritesNs">,
): number {
  const spans = [...losses, ...disruptions.map(({ from }) => ({ from, to: from }))];
  const toNs = (ms: number): number => Math.round(ms * 1e6);
  return Math.max(0, ...spans.map(({ from, to }) => journal.betweenWritesNs(toNs(from), toNs(to)))) / 1e6;
}
