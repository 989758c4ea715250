// The handshake between two replicas: the primary's identity, the secondary's state, and the reasons for rejecting a
// primary. A peer older than 0.1.0 omits `volume` and `counts`. It is accepted, because flushes may block without it.
import * as z from "zod";
import { REPLICA_HISTORY, type SyncReplicaMetadata } from "./metadata.ts";

/** A replica's own flush counter, and the last value that its peer reported (flush-counters.ts). */
const FLUSH_COUNTS = z.object({ own: z.int().nonnegative(), peer: z.int().nonnegative() });

const HELLO = z.object({
  name: z.string(),
  bytes: z.int(),
  epoch: z.int().positive(),
  points: z.array(z.string()),
  /** The volume's ID. */
  volume: z.string().optional(),
  counts: FLUSH_COUNTS.optional(),
  /** The primary has lost flushed writes, and an operator has accepted that. */
  isLossAccepted: z.boolean().optional(),
});
const WELCOME = z.object({
  /**
   * The secondary's marked extents. Null if the replicas have no common sync point, so that everything must be
   * compared.
   */
  marks: z.array(z.int().nonnegative()).nullable(),
  counts: FLUSH_COUNTS.optional(),
});
const REJECTION = z.object({
  code: z.enum(["OTHER_VOLUME", "OLD_EPOCH", "SAME_EPOCH", "SEALED", "REVERTED"]),
  what: z.string(),
  epoch: z.int(),
  /** With REVERTED, which only a primary that sent its own counts receives. */
  counts: FLUSH_COUNTS.optional(),
});

/** The new sync point, at which both replicas are identical, and the history that the secondary adopts. */
const SYNC_POINT = z.object({ point: z.string(), life: REPLICA_HISTORY });
/** The status that anyone with the shared secret may query. */
const PEER_STATUS = z.object({
  leads: z.boolean(),
  content: z.enum(["empty", "whole", "between"]),
  life: REPLICA_HISTORY,
});

export type FlushCounts = z.infer<typeof FLUSH_COUNTS>;
export type SyncPoint = z.infer<typeof SYNC_POINT>;
export type PeerReplicaStatus = z.infer<typeof PEER_STATUS>;
export type SyncHello = z.infer<typeof HELLO>;
export type SyncWelcome = z.infer<typeof WELCOME>;
export type HandshakeRejection = z.infer<typeof REJECTION>;

/** Returns a parser for a frame's JSON content. */
export const jsonFrameParser =
  <T>(schema: z.ZodType<T>) =>
  (content: Buffer): T =>
    schema.parse(JSON.parse(content.toString()));

export const parseSyncHello = jsonFrameParser(HELLO);
export const parseSyncWelcome = jsonFrameParser(WELCOME);
export const parseRejection = jsonFrameParser(REJECTION);
export const parseSyncPoint = jsonFrameParser(SYNC_POINT);
export const parsePeerStatus = jsonFrameParser(PEER_STATUS);

export const encodeSyncMessage = (
  message: SyncHello | SyncWelcome | HandshakeRejection | SyncPoint | PeerReplicaStatus,
): Buffer => Buffer.from(JSON.stringify(message));

/** Returns the reason why a replica with the metadata `local` rejects this primary; null if it accepts it. */
export function rejectionOfPrimary(
  local: SyncReplicaMetadata,
  { name, bytes, epoch, volume }: SyncHello,
): HandshakeRejection | null {
  if (local.name !== name || local.bytes !== bytes)
    return {
      code: "OTHER_VOLUME",
      what: `the replica holds volume "${local.name}" of ${local.bytes} bytes, not "${name}" of ${bytes} bytes`,
      epoch: local.epoch,
    };
  if (epoch < local.epoch)
    return {
      code: "OLD_EPOCH",
      what: `the replica is in epoch ${local.epoch}, so epoch ${epoch} is stale`,
      epoch: local.epoch,
    };
  if (volume !== undefined && local.life.volume !== "" && local.life.volume !== volume)
    return {
      code: "OTHER_VOLUME",
      what: `the two replicas of "${name}" were initialised separately; move away the directory of the one whose data is not needed`,
      epoch: local.epoch,
    };
  return null;
}

/** Whether the replicas share a sync point, since which each has marked all its changes. */
export const shareSyncPoint = (localPoints: readonly string[], peerPoints: readonly string[]): boolean =>
  localPoints.some((point) => peerPoints.includes(point));
