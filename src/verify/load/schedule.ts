// Derives each client profile's operations and their times from the seed. Pure, so that a run is repeatable and any
// process can compute all keys. Times are nanoseconds since the history's origin.
import { accountName } from "../../core/drill-accounts.ts";
import { seededRandom } from "../../platform/runtime/random.ts";

/** How often each kind is chosen; the rest is compare-and-set. */
const MIX = { append: 0.45, write: 0.2, read: 0.25 } as const;
const REGISTER_SHARE = 1 - MIX.append;
/** The number of operations on a register, from all regions and profiles, before a new key replaces it. */
const OPERATIONS_PER_KEY = 25;
const KEY_LIFE_MIN_S = 2;
/**
 * Only one register in this many is deleted, because the repeated null needs the checker's slower search. Deletes come
 * late in its life, so that no write hides their loss.
 */
const DELETES = { everyNthKey: 4, afterShareOfLife: 0.7 } as const;

export interface ScheduleSettings {
  readonly seed: number;
  readonly region: string;
  /** The numbers of client regions and profiles in the whole run, which all share the keys. */
  readonly regions: number;
  readonly profiles: number;
  /** Operations per second of each profile, once the ramp is over. */
  readonly ratePerSecond: number;
  /** The rate rises linearly from zero over this period, so that requests do not queue while the system warms up. */
  readonly rampMs: number;
  /** The start of the ramp, and of the slot of operation 0. */
  readonly startNs: number;
  /** Send only appends, for targets without registers. */
  readonly appendsOnly?: boolean;
  /** Send only reads of one key, for targets that can only be probed. */
  readonly probesOnly?: boolean;
  /** If set, this many accounts replace the registers, and clients make purchases from them (src/core/drill-accounts.ts). */
  readonly accounts?: number;
  /** Distinguishes the keys of this run from those of earlier ones in the same store. */
  readonly tag: string;
}

export type OperationIntent =
  | { readonly op: "append"; readonly key: "journal"; readonly input: string }
  /** With `mayDelete`, it is sent as a delete if the target supports that. */
  | { readonly op: "write"; readonly key: string; readonly input: string; readonly mayDelete?: true }
  | { readonly op: "read"; readonly key: string }
  /** The expected value is chosen when the request is sent. */
  | { readonly op: "cas"; readonly key: string; readonly to: string }
  /** Sent as a compare-and-set, or as a read if no purchase is possible (known-balances.ts). */
  | { readonly op: "purchase"; readonly key: string; readonly input: string };

export interface ScheduledOperation {
  readonly profile: string;
  readonly index: number;
  readonly scheduledNs: number;
  readonly intent: OperationIntent;
}

/** The run's key prefix. It derives from the origin, so it is unique among the runs on one machine. */
export const runTag = (originNs: bigint): string => originNs.toString(36);

function hash(text: string, seed: number): number {
  let state = (seed ^ 0x811c9dc5) >>> 0; // FNV-1a
  for (let i = 0; i < text.length; i += 1) state = Math.imul(state ^ text.charCodeAt(i), 0x01000193) >>> 0;
  return state;
}

/** Chooses the number of active registers and their lifetime, so that each gets about OPERATIONS_PER_KEY operations. */
export function keyRotation(settings: ScheduleSettings): {
  readonly lifetimeNs: number;
  readonly keys: number;
} {
  const perSecond = settings.regions * settings.profiles * settings.ratePerSecond * REGISTER_SHARE;
  const lifetimeS = Math.max(KEY_LIFE_MIN_S, OPERATIONS_PER_KEY / perSecond);
  return {
    lifetimeNs: Math.round(lifetimeS * 1e9),
    keys: Math.max(1, Math.round((perSecond * lifetimeS) / OPERATIONS_PER_KEY)),
  };
}

/** Yields every register that a run may have used up to `untilNs`. */
export function* registersUntil(settings: ScheduleSettings, untilNs: number): Generator<string> {
  if (settings.appendsOnly === true || settings.probesOnly === true) return;
  if (settings.accounts !== undefined) {
    for (let number = 0; number < settings.accounts; number += 1) yield accountName(settings.tag, number);
    return;
  }
  const { lifetimeNs, keys } = keyRotation(settings);
  for (
    let generation = Math.floor(settings.startNs / lifetimeNs);
    generation <= untilNs / lifetimeNs;
    generation += 1
  )
    for (let key = 0; key < keys; key += 1) yield `${settings.tag}-${generation}-${key}`;
}

/** The time of operation `n` without jitter. `n` may be fractional. */
function dueNs({ ratePerSecond, rampMs, startNs }: ScheduleSettings, n: number): number {
  const rampS = rampMs / 1000;
  const inRamp = (ratePerSecond * rampS) / 2;
  const s = n < inRamp ? Math.sqrt((2 * rampS * n) / ratePerSecond) : n / ratePerSecond + rampS / 2;
  return startNs + s * 1e9;
}

/**
 * Returns operation `index` of a profile. Each operation falls at a random point in its slot (1/rate seconds, after the
 * ramp), so that no probe or timer of the system can synchronise with the clients. The profiles of a region share that
 * point: they are compared at the same instants, and every process on their path wakes once instead of once for each.
 */
export function operationAt(settings: ScheduleSettings, profile: string, index: number): ScheduledOperation {
  const { seed, region, tag } = settings;
  const random = seededRandom(hash(`${region}/${profile}/${index}`, seed));
  const offset = seededRandom(hash(`${region}/${index}`, seed)).next();
  const scheduledNs = Math.floor(dueNs(settings, index + offset));
  const uniqueValue = `${tag}-${region}-${profile}-${index}`;
  const roll = random.next();
  if (settings.probesOnly === true)
    return { profile, index, scheduledNs, intent: { op: "read", key: "probe" } };
  if (roll < MIX.append || settings.appendsOnly === true)
    return { profile, index, scheduledNs, intent: { op: "append", key: "journal", input: uniqueValue } };
  if (settings.accounts !== undefined) {
    const account = accountName(tag, random.below(settings.accounts));
    const isRead = roll < MIX.append + MIX.read / 2;
    return {
      profile,
      index,
      scheduledNs,
      intent: isRead ? { op: "read", key: account } : { op: "purchase", key: account, input: uniqueValue },
    };
  }
  const { lifetimeNs, keys } = keyRotation(settings);
  const [generation, number] = [Math.floor(scheduledNs / lifetimeNs), random.below(keys)];
  const key = `${tag}-${generation}-${number}`;
  const mayDelete =
    (generation + number) % DELETES.everyNthKey === 0 &&
    scheduledNs / lifetimeNs - generation > DELETES.afterShareOfLife;
  const intent: OperationIntent =
    roll < MIX.append + MIX.write
      ? { op: "write", key, input: uniqueValue, ...(mayDelete ? { mayDelete } : {}) }
      : roll < MIX.append + MIX.write + MIX.read
        ? { op: "read", key }
        : { op: "cas", key, to: uniqueValue };
  return { profile, index, scheduledNs, intent };
}

/** The first index that is scheduled at or after a time. */
export function firstIndexFrom(settings: ScheduleSettings, profile: string, fromNs: number): number {
  const { ratePerSecond, rampMs, startNs } = settings;
  // The inverse of `dueNs`, minus one to allow for rounding.
  const [fromS, rampS] = [Math.max(0, fromNs - startNs) / 1e9, rampMs / 1000];
  const operationsBefore =
    fromS < rampS ? (ratePerSecond * fromS ** 2) / (2 * rampS) : (fromS - rampS / 2) * ratePerSecond;
  let index = Math.max(0, Math.floor(operationsBefore) - 1);
  while (operationAt(settings, profile, index).scheduledNs < fromNs) index += 1;
  return index;
}
