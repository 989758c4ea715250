// Handles a message of the key exchange. An identity is accepted from any authentic message, because an old one cannot
// displace a newer one. An address is accepted only with the answer to a recent challenge.
import type { UdpEndpoint } from "../member.ts";
import {
  compareIdentities,
  firstDifference,
  type Identity,
  isSameRun,
  nextStamp,
  stampWallMs,
} from "./identity.ts";
import { announce, challenge, installPeer, markKeyChange, probe } from "./link-steps.ts";
import { type Announcement, type ExchangeMessage, type Refusal, recipientIdentityOf } from "./messages.ts";
import { type Link, NEVER, type Step } from "./state.ts";

const NONCE_LIFETIME_MS = 5_000;
/** Anyone can provoke a refusal, so their rate is limited. */
const REFUSAL_INTERVAL_MS = 20;
const SIGNIFICANCE = { key: 1, run: 2, incarnation: 3 } as const;

export function receive(
  step: Step,
  message: ExchangeMessage,
  isAuthentic: boolean,
  source: UdpEndpoint,
): void {
  const { state, now } = step;
  if (message.kind === "refusal") {
    const link = message.to === state.self.name ? state.links.get(message.intended) : undefined;
    const [reason, by] = isAuthentic
      ? [message.reason, message.from]
      : (["secret", message.intended] as const);
    if (link !== undefined) link.refusal = { reason, by, atMs: now.ms };
    return;
  }
  const link = state.links.get(message.from);
  if (!isAuthentic) {
    if (link !== undefined) link.refusal = { reason: "secret", by: message.from, atMs: now.ms };
    refuse(step, message, "secret", source);
  } else if (message.to !== state.self.name) refuse(step, message, "recipient", source);
  else if (link === undefined) refuse(step, message, "sender", source);
  else accept(step, link, message, source);
}

/** A refusal is smaller than the challenge that it answers, so it cannot amplify a flood. */
function refuse(
  step: Step,
  { from, to, nonce }: Announcement,
  reason: Refusal["reason"],
  source: UdpEndpoint,
): void {
  const { state, now } = step;
  if (nonce === null || now.ms < state.refusedAtMs + REFUSAL_INTERVAL_MS) return;
  state.refusedAtMs = now.ms;
  const message: Refusal = { kind: "refusal", from: state.self.name, to: from, intended: to, reason };
  step.actions.push({ kind: "send", message, to: source });
}

function accept(step: Step, link: Link, message: Announcement, source: UdpEndpoint): void {
  const { state } = step;
  const recipientIdentity = recipientIdentityOf(message);
  if (recipientIdentity !== null && compareIdentities(recipientIdentity, state.identity) > 0)
    resolveRival(step, recipientIdentity);
  if (state.memberState !== "active") return;
  const previousIdentity = link.identity;
  const comparison = compareIdentities(message.identity, previousIdentity);
  if (comparison > 0) adopt(step, link, message.identity);
  // An older instance gets only the response, from which it learns that it has been replaced.
  if (comparison >= 0) updateLink(step, link, message, source, previousIdentity);
  if (message.nonce !== null) announce(step, link, source, message.nonce, message.echo === null);
  const replaced =
    previousIdentity !== null && comparison > 0 && !isSameRun(previousIdentity, message.identity)
      ? [link]
      : [];
  announceReplacements(step, [...replaced, ...learnOthers(step, message.others)]);
}

/**
 * A peer knows a greater identity of this member. If that is dated in the future, a clock is wrong, and an instance that
 * has only just started takes precedence. Otherwise the other instance is the newer one.
 */
function resolveRival(step: Step, rival: Identity): void {
  const { state, now } = step;
  const level = firstDifference(rival, state.identity);
  const isNew = state.unacceptedStamp !== null && SIGNIFICANCE[state.unacceptedStamp] >= SIGNIFICANCE[level];
  const isFuture = stampWallMs(rival[level]) > now.wallMs;
  // Within one run, the rival is an earlier key of this interface whose stamp was not saved.
  if (level === "key" ? isNew || isFuture : isNew && isFuture) {
    state.identity = { ...state.identity, [level]: nextStamp(rival[level], now) };
    for (const link of state.links.values()) markKeyChange(step, link);
  } else {
    state.memberState = level === "incarnation" ? "retired" : "superseded";
    step.actions.push({ kind: "stand-down" });
  }
  step.actions.push({ kind: "save" });
}

/** Takes a greater identity of the peer. The caller puts its key into the device. */
function adopt(step: Step, link: Link, identity: Identity): void {
  if (link.identity === null || !isSameRun(link.identity, identity)) {
    link.remoteEndpoint = null;
    link.claimedAddress = null;
    link.probeAnswer = { sentMs: NEVER, atMs: NEVER };
  }
  link.identity = identity;
  markKeyChange(step, link);
  step.actions.push({ kind: "save" });
}

/**
 * Exactly one side starts the handshake, because two that cross cancel each other. After a rotation it is the side that
 * learns the new key: the other has already tried, and holds its packets until the handshake completes. Otherwise it is
 * the side with the smaller name.
 */
function updateLink(
  step: Step,
  link: Link,
  message: Announcement,
  source: UdpEndpoint,
  previousIdentity: Identity | null,
): void {
  const { state } = step;
  const isChanged = link.identity !== previousIdentity;
  const hasOurIdentity = compareIdentities(recipientIdentityOf(message), state.identity) === 0;
  const isRotation = isChanged && link.remoteEndpoint !== null;
  link.hasOurKey ||= hasOurIdentity;
  link.dialled ||= hasOurIdentity && message.dialled;
  const isFresh = takeEcho(step, link, message, source);
  if (isFresh && hasOurIdentity && state.unacceptedStamp !== null) {
    state.unacceptedStamp = null;
    step.actions.push({ kind: "save" });
  }
  const isOurTurn = isRotation || state.self.name < link.member.name;
  if (hasOurIdentity && isOurTurn && !link.dialled && link.remoteEndpoint !== null)
    installPeer(step, link, previousIdentity?.publicKey ?? null, link.remoteEndpoint);
  else if (isChanged) installPeer(step, link, previousIdentity?.publicKey ?? null, null);
  else if (isFresh && hasOurIdentity && link.silentSinceMs !== null && link.stalledSinceMs === null) {
    link.stalledSinceMs = step.now.ms;
    probe(step, link);
  }
}

/** Returns whether the message answers a recent nonce of this process, and is the first to answer it or a later one. */
function takeEcho(
  { state, now }: Step,
  link: Link,
  { echo, address }: Announcement,
  source: UdpEndpoint,
): boolean {
  if (echo?.session !== state.session) return false;
  if (echo.atMs <= link.echo.sentMs || echo.atMs > now.ms || echo.atMs < now.ms - NONCE_LIFETIME_MS)
    return false;
  link.echo = { sentMs: echo.atMs, atMs: now.ms };
  link.remoteEndpoint = source;
  link.claimedAddress = address;
  link.refusal = null;
  return true;
}

/** Drops instances that another member knows to have been replaced. Returns their links. */
function learnOthers(step: Step, others: Announcement["others"]): Link[] {
  return others.flatMap(({ name, identity }) => {
    const link = step.state.links.get(name);
    const previousIdentity = link?.identity ?? null;
    if (link === undefined || compareIdentities(identity, previousIdentity) <= 0) return [];
    // A rotated key is left to its owner's announcement, which is ordered after the last packets under the old key.
    if (previousIdentity !== null && isSameRun(previousIdentity, identity)) return [];
    adopt(step, link, identity);
    installPeer(step, link, previousIdentity?.publicKey ?? null, null);
    return previousIdentity === null ? [] : [link];
  });
}

function announceReplacements(step: Step, replaced: readonly Link[]): void {
  for (const { member } of replaced) {
    step.state.lastReplacedPeer = member.name;
    for (const link of step.state.links.values()) if (link.member !== member) challenge(step, link);
  }
}
