// The steps that the key exchange takes on one link. Each changes the decision's copy of the state and adds actions.
import { routedPrefixes, type UdpEndpoint } from "../member.ts";
import type { Announcement, Nonce } from "./messages.ts";
import { CHALLENGE_INTERVAL_MS, isChallengeUnanswered } from "./schedule.ts";
import type { Link, Step } from "./state.ts";

/** The latest replacement and one other peer at random, which keeps a datagram small enough for any path. */
function gossip({ state, now }: Step, recipient: string): Announcement["others"] {
  const knownPeers = [...state.links].flatMap(([name, { identity }]) =>
    identity === null || name === recipient ? [] : [{ name, identity }],
  );
  const randomIndex = Math.floor(now.random * knownPeers.length);
  return knownPeers.filter(({ name }, index) => name === state.lastReplacedPeer || index === randomIndex);
}

export function announce(
  step: Step,
  link: Link,
  to: UdpEndpoint,
  echo: Nonce | null,
  /** Makes the announcement a challenge. */
  session: string | null,
): void {
  const { self, identity } = step.state;
  const message: Announcement = {
    kind: "announcement",
    from: self.name,
    to: link.member.name,
    address: self.address,
    identity,
    yours: link.identity,
    dialled: link.dialled,
    others: gossip(step, link.member.name),
    nonce: session === null ? null : { session, atMs: step.now.ms },
    echo,
  };
  step.actions.push({ kind: "send", message, to });
}

/** Goes to where the peer last answered from, and also to its configured endpoint if it has stopped answering there. */
export function challenge(step: Step, link: Link): void {
  const { remoteEndpoint, resolvedEndpoints } = link;
  const configured = resolvedEndpoints.filter(
    ({ host, port }) => host !== remoteEndpoint?.host || port !== remoteEndpoint.port,
  );
  const targets =
    remoteEndpoint === null
      ? configured
      : isChallengeUnanswered(link)
        ? [remoteEndpoint, ...configured]
        : [remoteEndpoint];
  for (const to of targets) announce(step, link, to, null, step.state.session);
  if (remoteEndpoint !== null && !isChallengeUnanswered(link)) {
    const answersAsConfigured = configured.length === 0 || configured.length < resolvedEndpoints.length;
    if (answersAsConfigured) link.endpointCheck = { sentMs: step.now.ms, unanswered: 0 };
    else checkEndpoint(step, link);
  }
  link.challengedAtMs = step.now.ms;
}

/** Stands for the session in the nonce of an endpoint check, whose answer must not change the link's address. */
export const ENDPOINT_CHECK = "endpoint";

/**
 * A link follows a peer that has moved, but a new member would depend on the configured endpoint. The addresses cannot
 * be compared, because NAT and load balancers change the source of a reply.
 */
function checkEndpoint(step: Step, link: Link): void {
  const { sentMs, unanswered } = link.endpointCheck;
  if (step.now.ms < sentMs + CHALLENGE_INTERVAL_MS) return;
  for (const to of link.resolvedEndpoints) announce(step, link, to, null, ENDPOINT_CHECK);
  link.endpointCheck = { sentMs: step.now.ms, unanswered: unanswered + 1 };
}

export function probe({ actions, now }: Step, link: Link): void {
  actions.push({ kind: "probe", address: link.member.address, sentMs: now.ms });
  link.probedAtMs = now.ms;
  link.silentSinceMs ??= now.ms;
}

/** Gives the peer a new entry in the device. With an endpoint this side starts the handshake; otherwise it waits for one. */
export function installPeer(
  step: Step,
  link: Link,
  replaces: string | null,
  endpoint: UdpEndpoint | null,
): void {
  if (link.identity === null) return;
  const { publicKey } = link.identity;
  step.actions.push({
    kind: "set-peer",
    publicKey,
    allowedIps: routedPrefixes(link.member),
    endpoint,
    replaces,
  });
  link.dialled = endpoint !== null;
  link.received = { bytes: 0, sinceMs: step.now.ms };
  link.stalledSinceMs = endpoint === null ? null : step.now.ms;
  if (endpoint !== null) probe(step, link);
}

/** Records that one of the link's two identities has changed, so that the link needs a new handshake. */
export function markKeyChange({ now }: Step, link: Link): void {
  link.hasOurKey = false;
  link.dialled = false;
  link.keyChangedAtMs = now.ms;
  link.silentSinceMs = null;
  link.stalledSinceMs = null;
  link.redials = 0;
}
