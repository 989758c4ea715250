// The schemas and routes of a tunnel member's API, shared by the member and its clients.
import * as z from "zod";

export const TUNNEL_ROUTES = {
  status: "/v1/status",
  /** Takes the query parameter `peer`. */
  path: "/v1/path",
  rotate: "/v1/rotate",
  metrics: "/metrics",
  ready: "/ready",
} as const;

export const tunnelProblemSchema = z.object({
  code: z.string(),
  what: z.string(),
  where: z.string(),
  next: z.string(),
});
export type TunnelProblem = z.infer<typeof tunnelProblemSchema>;

const linkStatusSchema = z.object({
  peer: z.string(),
  /** The peer's overlay address. */
  address: z.string(),
  /** "up": probes of the full MTU return through the tunnel. "degraded": only small ones do, the key exchange is refused, or the configured endpoint is dead. */
  state: z.enum(["up", "degraded", "down"]),
  /** The UDP address that WireGuard currently sends to. */
  endpoint: z.string().nullable(),
  /** The peer's HOST:PORT in this member's configuration, or null if it has none. */
  configuredEndpoint: z.string().nullable(),
  /** Null while the link is down. */
  roundTripMs: z.number().nullable(),
  lastHandshakeAt: z.string().nullable(),
  /** The byte counts restart when the link is configured again, such as for a new key. */
  receivedBytes: z.number(),
  sentBytes: z.number(),
  /** Null if the peer has never been heard of. */
  publicKey: z.string().nullable(),
  /** Null only if the link is up. */
  problem: tunnelProblemSchema.nullable(),
});
export type TunnelLinkStatus = z.infer<typeof linkStatusSchema>;

export const tunnelStatusSchema = z.object({
  network: z.string(),
  member: z.string(),
  address: z.string(),
  /** "retired": the member has joined from a new volume. "superseded": it was started elsewhere from this volume. */
  state: z.enum(["active", "retired", "superseded"]),
  implementation: z.enum(["kernel", "wireguard-go"]),
  publicKey: z.string(),
  keyCreatedAt: z.string(),
  /** Identifies the member's volume. */
  incarnation: z.string(),
  mtu: z.int(),
  /** This member's own HOST:PORT in its configuration, or null if it has none. */
  configuredEndpoint: z.string().nullable(),
  rotateKeysEveryMs: z.number(),
  /** A problem of this member, as opposed to one of its links. */
  problem: tunnelProblemSchema.nullable(),
  links: z.array(linkStatusSchema),
});
export type TunnelStatus = z.infer<typeof tunnelStatusSchema>;

export const tunnelPathSchema = z.object({
  sent: z.int(),
  received: z.int(),
  /** The median. Null if no probe returned. */
  roundTripMs: z.number().nullable(),
  /** The MTU of the measuring member's interface. */
  mtu: z.int(),
  /** The largest IP packet that passed in both directions, up to `mtu`. Null if no probe returned. */
  largestPacketBytes: z.int().nullable(),
});
export type TunnelPath = z.infer<typeof tunnelPathSchema>;

/** Names the key to replace, so that a repeated or replayed request has no further effect. */
export const rotateRequestSchema = z.object({ replace: z.string().max(64), proof: z.string().max(64) });

export const rotateResponseSchema = z.object({ publicKey: z.string() });
export type KeyRotation = z.infer<typeof rotateResponseSchema>;
