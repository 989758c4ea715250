// Describes the state of a link, and explains why it is not up.
import type { TunnelLinkStatus, TunnelProblem } from "../../../core/api/tunnel.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import { TUNNEL_STATUS_PORT } from "../member.ts";
import { CHALLENGE_INTERVAL_MS, contactMs } from "./schedule.ts";
import type { ExchangeState, Link } from "./state.ts";

/** A link is down after about three lost probes. */
const ANSWER_LIFETIME_MS = 3_000;
const REFUSAL_LIFETIME_MS = 5_000;
/** About half a minute. */
const UNANSWERED_CHECKS_MAX = 6;

type Diagnosis = readonly [code: ErrorCode, what: string, next: string];

export type LinkHealth = Pick<TunnelLinkStatus, "state" | "roundTripMs" | "problem">;

const recentRefusal = ({ refusal }: Link, nowMs: number): Link["refusal"] =>
  refusal !== null && nowMs <= refusal.atMs + REFUSAL_LIFETIME_MS ? refusal : null;

export function linkHealth(state: ExchangeState, link: Link, mtu: number, nowMs: number): LinkHealth {
  const { name } = link.member;
  const problem = ([code, what, next]: Diagnosis): TunnelProblem => ({
    code,
    what,
    where: `link from ${state.self.name} to ${name}`,
    next,
  });
  if (state.memberState !== "active")
    return { state: "down", roundTripMs: null, problem: replacementProblem(state) };
  if (nowMs > link.probeAnswer.atMs + ANSWER_LIFETIME_MS)
    return { state: "down", roundTripMs: null, problem: problem(diagnoseDownLink(state, link, nowMs)) };
  const roundTripMs = Math.round((link.probeAnswer.atMs - link.probeAnswer.sentMs) * 100) / 100;
  // The installed keys keep working, but the link would not survive a restart of either member. Anyone can provoke a
  // refusal, so it counts only once the authentic answers have stopped.
  const isExchangeSilent = nowMs > link.echo.atMs + CHALLENGE_INTERVAL_MS + contactMs(link);
  if (isExchangeSilent && recentRefusal(link, nowMs) !== null)
    return { state: "degraded", roundTripMs, problem: problem(diagnoseDownLink(state, link, nowMs)) };
  const outdatedEndpoint = diagnoseEndpoint(link);
  if (outdatedEndpoint !== null)
    return { state: "degraded", roundTripMs, problem: problem(outdatedEndpoint) };
  if (link.fullSizeAnsweredAtMs >= link.probeAnswer.atMs - ANSWER_LIFETIME_MS)
    return { state: "up", roundTripMs, problem: null };
  const what = `packets of ${mtu} bytes do not pass between ${state.self.name} and ${name}, although small ones do`;
  const next =
    "measure the largest packet with 'outlast eastwest verify', and lower the tunnel's MTU to that";
  return { state: "degraded", roundTripMs, problem: problem(["TUNNEL_MTU_EXCEEDED", what, next]) };
}

/** For a link that works. Returns null unless a new member would fail to reach the peer. */
function diagnoseEndpoint({
  member: { name, endpoint },
  endpointCheck,
  resolveProblem,
}: Link): Diagnosis | null {
  if (endpoint === null) return null;
  const consequence = `the link works, but a new or restarted member could not reach ${name}`;
  const configured = hostPort(endpoint.host, endpoint.port);
  // Any other failure of a lookup is an outage of DNS, which may be over before it matters.
  if (resolveProblem === "ENOTFOUND")
    return [
      "TUNNEL_ENDPOINT_UNRESOLVED",
      `the endpoint of ${name} at ${configured} no longer resolves: ${consequence}`,
      "correct the endpoint or its DNS record",
    ];
  if (endpointCheck.unanswered <= UNANSWERED_CHECKS_MAX) return null;
  return [
    "TUNNEL_NO_RESPONSE",
    `${name} answers from another address, but not at ${configured}: ${consequence}`,
    `if ${name} has moved, correct its endpoint or its DNS record; otherwise check the firewall and the forwarding of UDP port ${endpoint.port}`,
  ];
}

function diagnoseDownLink({ self }: ExchangeState, link: Link, nowMs: number): Diagnosis {
  const { name, address, endpoint } = link.member;
  const endpointSuffix = endpoint === null ? "" : ` at ${hostPort(endpoint.host, endpoint.port)}`;
  const sameConfiguration = "give every member the same configuration, and restart their tunnels";
  // An echo from just before the link failed says nothing about the peer now.
  if (nowMs <= link.echo.atMs + ANSWER_LIFETIME_MS / 2)
    return link.claimedAddress !== null && link.claimedAddress !== address
      ? [
          "TUNNEL_MEMBER_MISMATCH",
          `${name} uses the overlay address ${link.claimedAddress}, but ${self.name} expects ${address}`,
          sameConfiguration,
        ]
      : [
          "TUNNEL_NO_TRAFFIC",
          `${name} answers the key exchange, but no probe returns from ${address} through the tunnel`,
          `allow UDP port ${TUNNEL_STATUS_PORT} on the tunnel interface of both members, and check the link's status at ${name}`,
        ];
  const refusal = recentRefusal(link, nowMs);
  if (refusal?.reason === "secret")
    return [
      "TUNNEL_SECRET_MISMATCH",
      `${name}${endpointSuffix} signs its messages with another secret, or belongs to a tunnel of another name`,
      `if ${name} is being locked out, do not give it the secret: remove it from the plan, or move it to another machine. If you trust both members, give them the same secret file; no restart is needed`,
    ];
  if (refusal?.reason === "recipient")
    return [
      "TUNNEL_MEMBER_MISMATCH",
      `${refusal.by} answers in place of ${name}${endpointSuffix}`,
      `correct the endpoint of ${name}, or the port forwarding behind it`,
    ];
  if (refusal?.reason === "sender")
    return ["TUNNEL_MEMBER_MISMATCH", `${name} does not list ${self.name} as a peer`, sameConfiguration];
  if (link.resolveProblem !== null && link.resolvedEndpoints.length === 0)
    return [
      "TUNNEL_ENDPOINT_UNRESOLVED",
      `the endpoint of ${name}${endpointSuffix} does not resolve: ${link.resolveProblem}`,
      "correct the endpoint or its DNS record",
    ];
  if (endpoint !== null)
    return [
      "TUNNEL_NO_RESPONSE",
      `${name} does not answer${endpointSuffix}`,
      `check that its tunnel is running, and that no firewall blocks UDP port ${endpoint.port} or the replies`,
    ];
  const ownEndpoint =
    self.endpoint === null ? "this member" : hostPort(self.endpoint.host, self.endpoint.port);
  return [
    "TUNNEL_NO_RESPONSE",
    `nothing arrives from ${name}, which has no endpoint and must open the link`,
    `check that its tunnel is running, and that it can send UDP to ${ownEndpoint}`,
  ];
}

/** The problem of an instance that has been replaced, or null if it is active. */
export function replacementProblem({ self, memberState }: ExchangeState): TunnelProblem | null {
  if (memberState === "active") return null;
  const cause =
    memberState === "retired" ? "has joined from a new volume" : "was started elsewhere from the same volume";
  return {
    code: "TUNNEL_RETIRED" satisfies ErrorCode,
    what: `${self.name} ${cause}, so this instance has taken its interface down`,
    where: `member ${self.name}`,
    next: "stop this instance; to keep it instead, stop the other, delete identity.json in this one's tunnel directory, and restart it",
  };
}

export const rotationProblem = ({ self, rotationBlockedBy }: ExchangeState): TunnelProblem => ({
  code: "TUNNEL_ROTATION_BLOCKED" satisfies ErrorCode,
  where: `member ${self.name}`,
  ...(rotationBlockedBy.length === 0
    ? {
        what: `the key of ${self.name} is overdue, and its rotation is being retried`,
        next: "read the tunnel's log for the cause",
      }
    : {
        what: `the key of ${self.name} was not rotated, because traffic still arrives from ${rotationBlockedBy.join(", ")}, where the tunnel process does not answer`,
        next: "start the tunnel process there, and check that it has the same secret",
      }),
});
