// Computes when a link's next probe, challenge, lookup and handshake are due. The exchange keeps no timers of its own.
// Waits for an answer follow the measured round trip, because a plan states no links to gateways and workstations. The fixed
// intervals here, and the lifetimes of nonces and answers, are several times the longest supported round trip.
import { linkTimeoutMs, NEAR_ROUND_TRIP_MS, ROUND_TRIP_MAX_MS } from "../../../core/failover/link-timings.ts";
import { isHostName } from "../../../core/plan/site-address.ts";
import type { ExchangeState, Link } from "./state.ts";

const NOT_DUE = Number.POSITIVE_INFINITY;

const PROBE_INTERVAL_MS = 1_000;
export const CHALLENGE_INTERVAL_MS = 5_000;
const RETRY_MS = 500;
/** After a change or the first lost probe, messages are repeated quickly for this long. */
const EAGER_MS = 2_000;
const RESOLVE_INTERVAL_MS = 2_000;
const REFRESH_INTERVAL_MS = 60_000;
const INSPECT_INTERVAL_MS = 5_000;
const ROTATION_INSPECT_INTERVAL_MS = 1_000;

export const ROTATION_TIMEOUT_MS = 20_000;
export const ROTATION_RETRY_MS = 60_000;
/** WireGuard answers received data within 10 s (KEEPALIVE_TIMEOUT), so a peer that is silent for longer is away. */
export const AWAY_MS = 12_000;

const elapsedMs = ({ sentMs, atMs }: Link["echo"]): number => (Number.isFinite(sentMs) ? atMs - sentMs : 0);

/** If a challenge were repeated before its answer can arrive, the latest one would always be unanswered. */
function retryMs({ echo }: Link): number {
  const excessRoundTripMs = Math.max(0, Math.min(elapsedMs(echo), ROUND_TRIP_MAX_MS) - NEAR_ROUND_TRIP_MS);
  return linkTimeoutMs(RETRY_MS, "message", { excessRoundTripMs });
}

/** A peer that has answered no challenge for this long is not stalled, but unreachable. */
export const contactMs = (link: Link): number => 3 * retryMs(link);

/** How long to wait for an answer before repeating a message. */
const answerTimeoutMs = (link: Link): number => Math.min(100 + 2 * elapsedMs(link.echo), retryMs(link));

export const isChallengeUnanswered = (link: Link): boolean => link.echo.sentMs < link.challengedAtMs;

export function probeDueMs(link: Link): number {
  if (link.identity === null) return NOT_DUE;
  const troubleMs = link.stalledSinceMs ?? link.silentSinceMs;
  const isEager = troubleMs !== null && link.probedAtMs - troubleMs < EAGER_MS;
  return link.probedAtMs + (isEager ? answerTimeoutMs(link) : PROBE_INTERVAL_MS);
}

export function challengeDueMs(state: ExchangeState, link: Link): number {
  const { challengedAtMs, silentSinceMs } = link;
  if (link.remoteEndpoint === null && link.resolvedEndpoints.length === 0) return NOT_DUE;
  if (!link.hasOurKey || link.remoteEndpoint === null || !link.dialled)
    return (
      challengedAtMs +
      (challengedAtMs - link.keyChangedAtMs < EAGER_MS ? answerTimeoutMs(link) : retryMs(link))
    );
  if (isChallengeUnanswered(link) || state.rotatingSinceMs !== null) return challengedAtMs + retryMs(link);
  const regularMs = challengedAtMs + CHALLENGE_INTERVAL_MS;
  if (silentSinceMs === null) return regularMs;
  return Math.min(regularMs, Math.max(silentSinceMs + answerTimeoutMs(link), challengedAtMs + retryMs(link)));
}

/** A host name is looked up often while the peer does not answer, and otherwise only so that its record is checked. */
export function resolveDueMs(link: Link): number {
  if (!isHostName(link.member.endpoint?.host ?? null) || link.resolvedAtMs === null) return NOT_DUE;
  const dueMs = link.resolvedAtMs + RESOLVE_INTERVAL_MS;
  if (link.remoteEndpoint === null) return dueMs;
  const silentMs = link.echo.atMs + CHALLENGE_INTERVAL_MS + retryMs(link);
  if (!isChallengeUnanswered(link)) return link.resolvedAtMs + REFRESH_INTERVAL_MS;
  return Math.max(dueMs, Math.min(silentMs, (link.silentSinceMs ?? NOT_DUE) + contactMs(link)));
}

/**
 * When to start the handshake of a stalled link again, if the device receives nothing until then. WireGuard itself would
 * wait 5 s after a lost handshake, and 15 s after a lost session. The two ends wait for different times, because
 * handshakes that cross cancel each other.
 */
export function redialDueMs(state: ExchangeState, link: Link): number {
  if (link.stalledSinceMs === null) return NOT_DUE;
  const hasWorked = link.probeAnswer.sentMs >= link.keyChangedAtMs;
  const baseMs = (hasWorked ? 1_000 : 300) + 4 * elapsedMs(link.echo);
  const waitMs = baseMs * 2 ** Math.min(link.redials, 3) * (state.self.name < link.member.name ? 1 : 1.5);
  return Math.max(link.stalledSinceMs, link.received.sinceMs) + waitMs;
}

export function inspectDueMs(state: ExchangeState): number {
  const redialMs = Math.min(...[...state.links.values()].map((link) => redialDueMs(state, link)));
  const intervalMs = state.rotatingSinceMs === null ? INSPECT_INTERVAL_MS : ROTATION_INSPECT_INTERVAL_MS;
  return Math.min(state.inspectedAtMs + intervalMs, Math.max(redialMs, state.inspectedAtMs + 100));
}

/** When the next "tick" event is needed. */
export function nextTickMs(state: ExchangeState): number {
  if (state.memberState !== "active") return NOT_DUE;
  const links = [...state.links.values()];
  return Math.min(
    inspectDueMs(state),
    state.rotatingSinceMs === null ? state.keyDueMs : NOT_DUE,
    ...links.map((link) => Math.min(probeDueMs(link), challengeDueMs(state, link), resolveDueMs(link))),
  );
}
