// A member's identity, and the total order that decides which of two identities of one member is current.
//
//   incarnation  changes with an empty volume
//   run          changes with a new interface, as in a new pod or after a reboot
//   key          changes with every key
//
// Every member keeps the greatest identity that it has seen of each peer. That makes announcements safe to lose, repeat,
// reorder and replay, and an instance that has been passed can never return.
import * as z from "zod";

/** The year 2200. The bound keeps stamps, and those that follow them, exact in a double. */
const STAMP_MAX = 7_258_118_400_000_000;
const stamp = z.int().nonnegative().max(STAMP_MAX);

export const identitySchema = z.object({
  incarnation: stamp,
  run: stamp,
  key: stamp,
  publicKey: z.string().regex(/^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/),
});
export type Identity = Readonly<z.infer<typeof identitySchema>>;

/** The inputs of a decision that are not events. */
export interface Now {
  /** The monotonic clock. */
  readonly ms: number;
  /** Milliseconds since 1970. */
  readonly wallMs: number;
  /** In [0, 1). */
  readonly random: number;
}

/** A hybrid logical clock: the time in microseconds with random last digits, but always greater than `after`. */
export const nextStamp = (after: number, { wallMs, random }: Now): number =>
  Math.max(after + 1, Math.floor(wallMs) * 1_000) + Math.floor(random * 1_000);

export const stampWallMs = (stamp: number): number => Math.floor(stamp / 1_000);

/** The most significant stamp in which two identities differ. */
export const firstDifference = (one: Identity, other: Identity): "incarnation" | "run" | "key" =>
  one.incarnation !== other.incarnation ? "incarnation" : one.run !== other.run ? "run" : "key";

/** Negative if `one` is older. Null is older than every identity. */
export function compareIdentities(one: Identity | null, other: Identity | null): number {
  if (one === null || other === null) return Number(one !== null) - Number(other !== null);
  const level = firstDifference(one, other);
  return (
    one[level] - other[level] ||
    Number(one.publicKey > other.publicKey) - Number(one.publicKey < other.publicKey)
  );
}

export const isSameRun = (one: Identity, other: Identity): boolean => firstDifference(one, other) === "key";
