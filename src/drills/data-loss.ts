// Works out the RPO of a run in which more than one fault or outage may have lost writes. Pure.
import type { ClientImpact } from "../domain/client-impact.ts";
import { AVAILABILITY_DEFAULTS } from "../judges/availability.ts";

const { windowMs } = AVAILABILITY_DEFAULTS;
/** A shorter outage is no failover, so it explains no loss. */
const OUTAGE_MIN_MS = 1_000;

/** A fault or an outage. */
export interface Disruption {
  readonly fromMs: number;
  readonly toMs: number;
}

/** In order of time; those that overlap are one. */
export function disruptionsOf(faultsAtMs: readonly number[], clients: readonly ClientImpact[]): Disruption[] {
  const outages = clients
    .flatMap((client) => client.outages)
    .filter(({ lengthMs }) => lengthMs >= OUTAGE_MIN_MS)
    .map(({ fromAtMs, lengthMs }) => ({ fromMs: fromAtMs, toMs: fromAtMs + lengthMs }));
  const all: Disruption[] = [];
  const faults = faultsAtMs.map((atMs) => ({ fromMs: atMs, toMs: atMs }));
  for (const next of [...faults, ...outages].sort((a, b) => a.fromMs - b.fromMs)) {
    const last = all.at(-1);
    if (last === undefined || next.fromMs > last.toMs) all.push(next);
    else all[all.length - 1] = { fromMs: last.fromMs, toMs: Math.max(last.toMs, next.toMs) };
  }
  return all;
}

/**
 * The longest loss: from its oldest lost write to the disruption that lost it, or to its newest lost write if that is later. Two losses
 * are separate if a disruption and then a whole window without a lost write lie between them. `lostAtMs`: when the lost writes were
 * acknowledged.
 */
export function longestLossMs(lostAtMs: Float64Array, disruptions: readonly Disruption[]): number {
  const times = lostAtMs.toSorted();
  let longest = 0;
  let oldest = times[0] ?? 0;
  for (const [index, newest] of times.entries()) {
    const following = times[index + 1];
    const separate =
      following === undefined ||
      (following - newest >= windowMs &&
        disruptions.some(({ toMs }) => toMs >= newest - windowMs && toMs + windowMs <= following));
    if (!separate) continue;
    const explained = disruptions.some(({ fromMs, toMs }) => fromMs <= newest && toMs >= oldest - windowMs);
    const nextMs = disruptions.find(({ fromMs }) => fromMs >= newest)?.fromMs ?? newest;
    longest = Math.max(longest, (explained && nextMs - newest > windowMs ? newest : nextMs) - oldest);
    oldest = following ?? 0;
  }
  return longest;
}
