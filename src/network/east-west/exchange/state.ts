// The state, events and actions of the key exchange. Times that end in `Ms` are on the monotonic clock.
import { isHostName } from "../../../core/plan/site-address.ts";
import { areLinked, type TunnelMember, type UdpEndpoint } from "../member.ts";
import { type Identity, type Now, stampWallMs } from "./identity.ts";
import type { ExchangeMessage, Refusal } from "./messages.ts";

export const NEVER = Number.NEGATIVE_INFINITY;

export interface Link {
  member: TunnelMember;
  /** The greatest identity seen. Its key is the one that the device has for this peer. */
  identity: Identity | null;
  /** Whether the peer has reported our current identity. */
  hasOurKey: boolean;
  /** Whether either side has started the handshake for the two current keys. */
  dialled: boolean;
  /** When one of the two keys last changed. */
  keyChangedAtMs: number;

  /** The IP addresses of the peer's endpoint. */
  resolvedEndpoints: readonly UdpEndpoint[];
  resolveProblem: string | null;
  /** When the last lookup ended, or null while one is in progress. */
  resolvedAtMs: number | null;
  /** The address from which the peer's current run last answered a challenge. */
  remoteEndpoint: UdpEndpoint | null;
  /** While the peer answers from another address than its configured one: the last check of that, and how many in a row were lost. */
  endpointCheck: { readonly sentMs: number; readonly unanswered: number };
  /** The overlay address that the peer last claimed. */
  claimedAddress: string | null;
  refusal: { readonly reason: Refusal["reason"]; readonly by: string; readonly atMs: number } | null;

  /** When the last challenge was sent. */
  challengedAtMs: number;
  /** When the newest answered nonce was sent, and when its answer arrived. */
  echo: { readonly sentMs: number; readonly atMs: number };

  /** When the last probe was sent through the tunnel. */
  probedAtMs: number;
  /** When the newest answered probe was sent, and when its answer arrived. */
  probeAnswer: { readonly sentMs: number; readonly atMs: number };
  fullSizeAnsweredAtMs: number;
  /** When the first probe was sent that is still unanswered. */
  silentSinceMs: number | null;
  /** Since when the peer answers challenges, but no probes. */
  stalledSinceMs: number | null;
  /** The device's count of received bytes, and when it was first seen at that value. */
  received: { readonly bytes: number; readonly sinceMs: number };
  /** Handshakes that were started again since the last answered probe. */
  redials: number;
}

export type MemberState = "active" | "retired" | "superseded";

export interface ExchangeState {
  self: TunnelMember;
  /** Random for each process, so that an answer to an earlier process is never taken as fresh. */
  session: string;
  identity: Identity;
  memberState: MemberState;
  /** The most significant stamp that no peer has accepted yet. Only such a stamp may be raised above a rival's. */
  unacceptedStamp: "incarnation" | "run" | "key" | null;
  links: Map<string, Link>;
  /** The peer whose instance was last replaced. Every announcement passes its identity on. */
  lastReplacedPeer: string | null;
  refusedAtMs: number;
  inspectedAtMs: number;
  rotateKeysEveryMs: number;
  keyDueMs: number;
  /** When the rotation in progress was requested. */
  rotatingSinceMs: number | null;
  /** The peers that made the last rotation fail. */
  rotationBlockedBy: readonly string[];
}

export interface DevicePeer {
  readonly publicKey: string;
  readonly allowedIps: readonly string[];
  readonly receivedBytes: number;
}

export type ExchangeEvent =
  | { readonly kind: "tick" }
  | {
      readonly kind: "message";
      readonly message: ExchangeMessage;
      readonly isAuthentic: boolean;
      readonly source: UdpEndpoint;
    }
  | {
      readonly kind: "probe-answered";
      readonly peer: string;
      readonly sentMs: number;
      readonly isFullSize: boolean;
    }
  | {
      readonly kind: "resolved";
      readonly peer: string;
      readonly host: string;
      readonly result: readonly string[] | string;
    }
  | { readonly kind: "inspected"; readonly publicKey: string | null; readonly peers: readonly DevicePeer[] }
  | { readonly kind: "key-replaced"; readonly publicKey: string }
  | { readonly kind: "rotate" }
  | { readonly kind: "members"; readonly members: readonly TunnelMember[] };

/** Actions are performed in order, and the next event waits for them. */
export type ExchangeAction =
  | { readonly kind: "send"; readonly message: ExchangeMessage; readonly to: UdpEndpoint }
  /** Sends a small probe and one of the full MTU through the tunnel. Answers become "probe-answered". */
  | { readonly kind: "probe"; readonly address: string; readonly sentMs: number }
  /** Becomes "resolved", without delaying other events. */
  | { readonly kind: "resolve"; readonly peer: string; readonly host: string }
  | ({ readonly kind: "set-peer" } & PeerChange)
  | { readonly kind: "remove-peer"; readonly publicKey: string }
  /** These two come last, and their events ("inspected", "key-replaced") are the next ones. */
  | { readonly kind: "inspect" }
  | { readonly kind: "replace-key" }
  | { readonly kind: "save" }
  | { readonly kind: "stand-down" };

export interface PeerChange {
  readonly publicKey: string;
  readonly allowedIps: readonly string[];
  /** If set, the device starts a handshake with this address. */
  readonly endpoint: UdpEndpoint | null;
  /** The entry to remove. If it has the same key, its sessions and its limit on the rate of handshakes are reset. */
  readonly replaces: string | null;
}

/** A decision in progress, which works on a copy of the state. */
export interface Step {
  readonly state: ExchangeState;
  readonly actions: ExchangeAction[];
  readonly now: Now;
}

/** The fields of a link that follow from the peer's configuration. */
export const configuredFields = (
  member: TunnelMember,
): Pick<Link, "member" | "resolvedEndpoints" | "resolveProblem" | "resolvedAtMs" | "endpointCheck"> => ({
  member,
  resolvedEndpoints: member.endpoint === null || isHostName(member.endpoint.host) ? [] : [member.endpoint],
  resolveProblem: null,
  resolvedAtMs: NEVER,
  endpointCheck: { sentMs: NEVER, unanswered: 0 },
});

export const newLink = (member: TunnelMember, identity: Identity | null, nowMs: number): Link => ({
  ...configuredFields(member),
  identity,
  hasOurKey: false,
  // A device that outlived the last process has a session. An inspection clears this if the peer is missing there.
  dialled: true,
  keyChangedAtMs: nowMs,
  remoteEndpoint: null,
  claimedAddress: null,
  refusal: null,
  challengedAtMs: NEVER,
  echo: { sentMs: NEVER, atMs: NEVER },
  probedAtMs: NEVER,
  probeAnswer: { sentMs: NEVER, atMs: NEVER },
  fullSizeAnsweredAtMs: NEVER,
  silentSinceMs: null,
  stalledSinceMs: null,
  received: { bytes: 0, sinceMs: NEVER },
  redials: 0,
});

/** Up to a tenth early, so that members that started together do not rotate together. */
export function keyDueMs(identity: Identity, everyMs: number, now: Now): number {
  const ageMs = Math.max(0, now.wallMs - stampWallMs(identity.key));
  return now.ms - ageMs + everyMs * (1 - now.random / 10);
}

export interface ExchangeStart
  extends Pick<
    ExchangeState,
    "self" | "session" | "identity" | "memberState" | "unacceptedStamp" | "rotateKeysEveryMs"
  > {
  readonly members: readonly TunnelMember[];
  readonly peerIdentities: ReadonlyMap<string, Identity>;
}

/** The first event must be "inspected", so that no announcement names a key that the device lacks. */
export const initialExchangeState = (
  { members, peerIdentities, ...own }: ExchangeStart,
  now: Now,
): ExchangeState => ({
  ...own,
  links: new Map(
    members
      .filter((member) => areLinked(own.self, member))
      .map((member) => [member.name, newLink(member, peerIdentities.get(member.name) ?? null, now.ms)]),
  ),
  lastReplacedPeer: null,
  refusedAtMs: NEVER,
  inspectedAtMs: NEVER,
  keyDueMs: keyDueMs(own.identity, own.rotateKeysEveryMs, now),
  rotatingSinceMs: null,
  rotationBlockedBy: [],
});
