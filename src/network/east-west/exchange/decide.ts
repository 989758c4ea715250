// The key exchange as a pure state machine: it decides what to send, and which peers the WireGuard device has.
//
// A rotation pauses a link for two round trips, during which WireGuard queues its packets:
//
//   member                                          peer
//   sets a new private key; queues outgoing
//   packets, and still receives
//   announces the key ────────────────────────────► replaces its entry; queues outgoing packets
//                     ◄──────────── handshake ────► both queues are sent
import { areLinked, routedPrefixes, type TunnelMember } from "../member.ts";
import { type Now, nextStamp } from "./identity.ts";
import { challenge, installPeer, markKeyChange, probe } from "./link-steps.ts";
import { receive } from "./receive.ts";
import {
  AWAY_MS,
  contactMs,
  challengeDueMs,
  inspectDueMs,
  probeDueMs,
  redialDueMs,
  resolveDueMs,
  ROTATION_RETRY_MS,
  ROTATION_TIMEOUT_MS,
} from "./schedule.ts";
import {
  configuredFields,
  type ExchangeAction,
  type ExchangeEvent,
  type ExchangeState,
  keyDueMs,
  NEVER,
  newLink,
  type Step,
} from "./state.ts";

type EventOf<Kind> = Extract<ExchangeEvent, { kind: Kind }>;

export function decideExchange(
  previous: ExchangeState,
  event: ExchangeEvent,
  now: Now,
): { readonly state: ExchangeState; readonly actions: readonly ExchangeAction[] } {
  if (previous.memberState !== "active") return { state: previous, actions: [] };
  const links = new Map([...previous.links].map(([name, link]) => [name, { ...link }]));
  for (const link of links.values())
    if (now.ms > link.echo.atMs + contactMs(link)) link.stalledSinceMs = null;
  const step: Step = { state: { ...previous, links }, actions: [], now };
  apply(step, event);
  if (step.state.memberState === "active") runDueSteps(step, event);
  return step;
}

function apply(step: Step, event: ExchangeEvent): void {
  switch (event.kind) {
    case "tick":
      return;
    case "message":
      return receive(step, event.message, event.isAuthentic, event.source);
    case "probe-answered":
      return recordProbeAnswer(step, event);
    case "resolved":
      return recordAddresses(step, event);
    case "inspected":
      return reconcileDevice(step, event);
    case "key-replaced":
      return announceKey(step, event.publicKey);
    case "rotate":
      return beginRotation(step);
    case "members":
      return changeMembers(step, event.members);
    default:
      return event satisfies never;
  }
}

function runDueSteps(step: Step, event: ExchangeEvent): void {
  const { state, actions, now } = step;
  if (event.kind === "inspected" && event.publicKey !== state.identity.publicKey) {
    actions.push({ kind: "replace-key" });
    return;
  }
  if (now.ms >= state.keyDueMs) beginRotation(step);
  for (const link of state.links.values()) {
    if (now.ms >= probeDueMs(link)) probe(step, link);
    if (now.ms >= challengeDueMs(state, link)) challenge(step, link);
    if (now.ms >= resolveDueMs(link) && link.member.endpoint !== null) {
      link.resolvedAtMs = null;
      actions.push({ kind: "resolve", peer: link.member.name, host: link.member.endpoint.host });
    }
  }
  if (continueRotation(step)) actions.push({ kind: "replace-key" });
  else if (now.ms >= inspectDueMs(state)) {
    state.inspectedAtMs = now.ms;
    actions.push({ kind: "inspect" });
  }
}

function recordProbeAnswer(
  { state, now }: Step,
  { peer, sentMs, isFullSize }: EventOf<"probe-answered">,
): void {
  const link = state.links.get(peer);
  if (link === undefined || sentMs > link.probedAtMs || sentMs < link.keyChangedAtMs) return;
  if (isFullSize) link.fullSizeAnsweredAtMs = now.ms;
  if (sentMs <= link.probeAnswer.sentMs) return;
  link.probeAnswer = { sentMs, atMs: now.ms };
  link.dialled = true;
  link.silentSinceMs = null;
  link.stalledSinceMs = null;
  link.redials = 0;
}

/** A failed lookup keeps the earlier addresses, because an outage of DNS does not move a peer. */
function recordAddresses(step: Step, { peer, host, result }: EventOf<"resolved">): void {
  const link = step.state.links.get(peer);
  const endpoint = link?.member.endpoint;
  if (link === undefined || endpoint?.host !== host) return;
  link.resolvedAtMs = step.now.ms;
  link.resolveProblem = typeof result === "string" ? result : null;
  if (typeof result !== "string")
    link.resolvedEndpoints = result.map((address) => ({ host: address, port: endpoint.port }));
}

/** Repairs whatever differs in the device, and starts a handshake again if a stalled link has received nothing. */
function reconcileDevice(step: Step, { peers }: EventOf<"inspected">): void {
  const { state, actions, now } = step;
  state.inspectedAtMs = now.ms;
  const expectedKeys = new Set([...state.links.values()].map(({ identity }) => identity?.publicKey));
  for (const { publicKey } of peers)
    if (!expectedKeys.has(publicKey)) actions.push({ kind: "remove-peer", publicKey });
  for (const link of state.links.values()) {
    const devicePeer = peers.find(({ publicKey }) => publicKey === link.identity?.publicKey);
    if (devicePeer === undefined) {
      installPeer(step, link, null, null);
      continue;
    }
    const { publicKey, receivedBytes } = devicePeer;
    const allowedIps = routedPrefixes(link.member);
    if (receivedBytes !== link.received.bytes) link.received = { bytes: receivedBytes, sinceMs: now.ms };
    if (now.ms >= redialDueMs(state, link)) {
      link.redials += 1;
      installPeer(step, link, publicKey, link.remoteEndpoint);
    } else if (devicePeer.allowedIps.toSorted().join() !== allowedIps.join())
      actions.push({ kind: "set-peer", publicKey, allowedIps, endpoint: null, replaces: null });
  }
}

function beginRotation(step: Step): void {
  const { state, now } = step;
  if (state.rotatingSinceMs !== null) return;
  state.rotatingSinceMs = now.ms;
  state.rotationBlockedBy = [];
  state.inspectedAtMs = NEVER;
  for (const link of state.links.values()) challenge(step, link);
}

/**
 * Returns whether the key may be replaced now. Every peer must have answered since the request, or be away. A peer whose
 * device still works while its process is down could not learn the new key, and would lose a working link.
 */
function continueRotation({ state, now }: Step): boolean {
  const { rotatingSinceMs, inspectedAtMs } = state;
  if (rotatingSinceMs === null || inspectedAtMs < rotatingSinceMs) return false;
  const blockers = [...state.links.values()].filter(
    ({ echo, received }) =>
      echo.sentMs < rotatingSinceMs && received.bytes > 0 && inspectedAtMs < received.sinceMs + AWAY_MS,
  );
  if (blockers.length > 0 && now.ms < rotatingSinceMs + ROTATION_TIMEOUT_MS) return false;
  state.rotatingSinceMs = null;
  state.rotationBlockedBy = blockers.map(({ member }) => member.name);
  // If the key is replaced, its event sets the next date.
  if (state.keyDueMs <= now.ms) state.keyDueMs = now.ms + ROTATION_RETRY_MS;
  return blockers.length === 0;
}

function announceKey(step: Step, publicKey: string): void {
  const { state, now } = step;
  state.identity = { ...state.identity, key: nextStamp(state.identity.key, now), publicKey };
  state.keyDueMs = keyDueMs(state.identity, state.rotateKeysEveryMs, now);
  state.rotatingSinceMs = null;
  state.rotationBlockedBy = [];
  for (const link of state.links.values()) {
    markKeyChange(step, link);
    // The probe makes the device attempt its handshake now, before the peer knows the key. It then waits 5 s before the
    // next attempt, which therefore cannot cross the peer's.
    if (link.identity !== null) probe(step, link);
  }
  for (const link of state.links.values()) challenge(step, link);
  step.actions.push({ kind: "save" });
}

function changeMembers({ state, now }: Step, members: readonly TunnelMember[]): void {
  const { links } = state;
  state.self = members.find(({ name }) => name === state.self.name) ?? state.self;
  state.links = new Map(
    members
      .filter((member) => areLinked(state.self, member))
      .map((member) => {
        const link = links.get(member.name);
        return [member.name, link ? { ...link, ...configuredFields(member) } : newLink(member, null, now.ms)];
      }),
  );
  state.inspectedAtMs = NEVER;
}
