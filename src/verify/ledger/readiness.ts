// Decides whether this site can commit, as a pure fold over the outcomes of this front-end's writes
// (docs/explanation/drills-and-checkers.md).
//
//    sent ─► open ─► acknowledged      evidence for "able", valid until it expires
//                 ├► refused           definite failure: "unable" if it was a probe; otherwise it triggers a probe
//                 ├► silent            timed out after `timeoutMs`: "unable" until the next acknowledgement
//                 └► abandoned         the client gave up earlier: no evidence
//
// Only acknowledged writes count, because a member that cannot commit may still answer a read or a failed comparison.
import { type Plan, longestRoundTripMs } from "../../core/plan/plan.ts";

export type WriteSource = "client" | "probe";

export interface ReadinessTiming {
  /** A probe is sent after this long without an acknowledged write. */
  readonly intervalMs: number;
  /** The site is unable to commit if writes are pending for this long without any acknowledgement. */
  readonly timeoutMs: number;
  /** How long after it was sent an acknowledged write remains valid evidence. */
  readonly expiryMs: number;
  /** The minimum interval between probes, except on a streaming standby and during a promotion. */
  readonly probeGapMs: number;
}

/**
 * A commit at a follower takes two round trips (to the leader, then to a majority). A third and this disk time are the
 * margin.
 */
const DISK_SLACK_MS = 100;

export function readinessTiming(plan: Plan): ReadinessTiming {
  const { intervalMs, timeoutMs } = plan.balancer.timing;
  const roundTripMs = longestRoundTripMs(plan);
  const writeTimeoutMs = Math.max(timeoutMs, 3 * roundTripMs + DISK_SLACK_MS);
  return {
    intervalMs,
    timeoutMs: writeTimeoutMs,
    // The next probe can use its full timeout before the last evidence expires.
    expiryMs: 2 * intervalMs + writeTimeoutMs,
    probeGapMs: Math.max(50, intervalMs / 4),
  };
}

export interface ReadinessState {
  /** Pending writes that no later acknowledged write has overtaken: id → time sent. */
  readonly pendingWrites: ReadonlyMap<number, number>;
  /** The start of the current period in which writes have been continuously pending without an acknowledgement. */
  readonly pendingSinceMs: number | null;
  /** A write timed out, and none has been acknowledged since. */
  readonly hasTimedOut: boolean;
  readonly lastAcknowledged: {
    readonly sentMs: number;
    readonly answeredMs: number;
    readonly term: number;
    readonly by: WriteSource;
  } | null;
  /** The last definite refusal since the last acknowledgement. */
  readonly lastRefusal: { readonly by: WriteSource; readonly code: string; readonly what: string } | null;
  /** When the member last refused as a standby, unless a write has been acknowledged since. */
  readonly wasStandbyAtMs: number | null;
}

export const INITIAL_READINESS: ReadinessState = {
  pendingWrites: new Map(),
  pendingSinceMs: null,
  hasTimedOut: false,
  lastAcknowledged: null,
  lastRefusal: null,
  wasStandbyAtMs: null,
};

export type WriteEvent =
  | { readonly kind: "sent"; readonly id: number; readonly atMs: number }
  | {
      readonly kind: "acknowledged";
      readonly id: number;
      readonly atMs: number;
      readonly sentMs: number;
      readonly term: number;
      readonly by: WriteSource;
    }
  | {
      readonly kind: "refused";
      readonly id: number;
      readonly atMs: number;
      readonly by: WriteSource;
      readonly code: string;
      readonly what: string;
    }
  | { readonly kind: "silent"; readonly id: number; readonly atMs: number }
  | { readonly kind: "abandoned"; readonly id: number; readonly atMs: number };

function withoutPending(
  state: ReadinessState,
  id: number,
  atMs: number,
  timing: ReadinessTiming,
): ReadinessState {
  if (!state.pendingWrites.has(id)) return state;
  const pendingWrites = new Map(state.pendingWrites);
  pendingWrites.delete(id);
  if (pendingWrites.size > 0) return { ...state, pendingWrites };
  return { ...state, pendingWrites, pendingSinceMs: null, hasTimedOut: isTimedOut(state, atMs, timing) };
}

const isTimedOut = (state: ReadinessState, nowMs: number, timing: ReadinessTiming): boolean =>
  state.hasTimedOut || (state.pendingSinceMs !== null && nowMs - state.pendingSinceMs >= timing.timeoutMs);

/** Only an acknowledgement changes the state from unable to able. */
export function applyWriteEvent(
  state: ReadinessState,
  event: WriteEvent,
  timing: ReadinessTiming,
): ReadinessState {
  switch (event.kind) {
    case "sent":
      return {
        ...state,
        pendingWrites: new Map(state.pendingWrites).set(event.id, event.atMs),
        pendingSinceMs: state.pendingSinceMs ?? event.atMs,
      };
    case "acknowledged": {
      // Forget earlier writes that still hang, for example after a leader failure: they do not reflect the current
      // state.
      const pendingWrites = new Map(
        [...state.pendingWrites].filter(([id, sentMs]) => id !== event.id && sentMs > event.sentMs),
      );
      const isOlder = state.lastAcknowledged !== null && state.lastAcknowledged.sentMs > event.sentMs;
      return {
        pendingWrites,
        pendingSinceMs: pendingWrites.size === 0 ? null : event.atMs,
        hasTimedOut: false,
        lastAcknowledged: isOlder
          ? state.lastAcknowledged
          : { sentMs: event.sentMs, answeredMs: event.atMs, term: event.term, by: event.by },
        lastRefusal: null,
        wasStandbyAtMs: null,
      };
    }
    case "refused": {
      const remaining = withoutPending(state, event.id, event.atMs, timing);
      // The refusal of a client's write never replaces that of a probe.
      if (remaining.lastRefusal?.by === "probe" && event.by === "client") return remaining;
      return {
        ...remaining,
        lastRefusal: { by: event.by, code: event.code, what: event.what },
        wasStandbyAtMs: isStandbyCode(event.code) ? event.atMs : state.wasStandbyAtMs,
      };
    }
    case "silent":
      // A write that a later acknowledged write has overtaken is no longer open, so its timeout is ignored.
      return state.pendingWrites.has(event.id)
        ? { ...withoutPending(state, event.id, event.atMs, timing), hasTimedOut: true }
        : state;
    case "abandoned":
      return withoutPending(state, event.id, event.atMs, timing);
    default:
      return event satisfies never;
  }
}

/** The code with which a healthy standby refuses a probe. Its message is used unchanged as the reason. */
export const STANDBY = "STANDBY";
/** The code for a standby that is not streaming from a primary, whose data may be arbitrarily stale. */
export const STANDBY_ALONE = "STANDBY_ALONE";

export const isStandbyCode = (code: string | undefined): boolean =>
  code === STANDBY || code === STANDBY_ALONE;

export interface CommitReadiness {
  readonly able: boolean;
  readonly because: string;
  /** The term of the last acknowledged write; null if there is none yet. */
  readonly term: number | null;
  /** The time since the last acknowledged write was sent; null if there is none yet. */
  readonly evidenceAgeMs: number | null;
  /** Whether the local member's data is current or nearly so. */
  readonly ableToRead: boolean;
}

export function decideReadiness(
  state: ReadinessState,
  nowMs: number,
  timing: ReadinessTiming,
): CommitReadiness {
  const { lastAcknowledged, lastRefusal } = state;
  const term = lastAcknowledged?.term ?? null;
  const evidenceAgeMs = lastAcknowledged === null ? null : nowMs - lastAcknowledged.sentMs;
  const unable = (because: string): CommitReadiness => ({
    able: false,
    because,
    term,
    evidenceAgeMs,
    ableToRead: lastRefusal?.code === STANDBY,
  });
  if (lastRefusal !== null && isStandbyCode(lastRefusal.code)) return unable(lastRefusal.what);
  if (lastRefusal?.by === "probe")
    return unable(`the member refused a probe write: ${lastRefusal.code} ${lastRefusal.what}`);
  if (lastAcknowledged === null) return unable("no write acknowledged since this front-end started");
  if (isTimedOut(state, nowMs, timing))
    return unable(`no write acknowledged within ${Math.round(timing.timeoutMs)} ms`);
  if (nowMs - lastAcknowledged.sentMs > timing.expiryMs)
    return unable(`the last acknowledged write was sent over ${Math.round(timing.expiryMs)} ms ago`);
  const because = `a ${lastAcknowledged.by}'s write was acknowledged`;
  return { able: true, because, term, evidenceAgeMs, ableToRead: true };
}

/** A standby stops streaming before it is promoted. */
const STREAMING_GAP_FACTOR = 2;
const PROMOTION_PROBE_GAP_MS = 15;
/** A promotion that takes longer is waiting for something slow. */
const PROMOTION_MAX_MS = 2_000;

/**
 * The minimum interval between probes. A member that has just stopped being a standby is probed quickly, because its
 * fence is about to open and clients are waiting.
 */
export function probeGapMs(state: ReadinessState, nowMs: number, timing: ReadinessTiming): number {
  if (state.lastRefusal?.code === STANDBY) return STREAMING_GAP_FACTOR * timing.probeGapMs;
  const isBeingPromoted =
    state.wasStandbyAtMs !== null &&
    nowMs - state.wasStandbyAtMs <= PROMOTION_MAX_MS &&
    !isStandbyCode(state.lastRefusal?.code);
  return isBeingPromoted ? PROMOTION_PROBE_GAP_MS : timing.probeGapMs;
}

/** Whether a probe is due. The caller limits the number in flight. */
export function isProbeDue(
  state: ReadinessState,
  nowMs: number,
  lastProbeSentMs: number | null,
  timing: ReadinessTiming,
): boolean {
  // Probes write the same row, so concurrent ones commit only one per round trip.
  const gapMs = state.pendingWrites.size === 0 ? probeGapMs(state, nowMs, timing) : timing.probeGapMs;
  if (lastProbeSentMs !== null && nowMs - lastProbeSentMs < gapMs) return false;
  if (state.lastAcknowledged === null || state.lastRefusal !== null || state.hasTimedOut) return true;
  return nowMs - state.lastAcknowledged.answeredMs >= timing.intervalMs;
}
