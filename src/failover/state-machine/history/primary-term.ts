// Tracks why a primary stops renewing its lease, from what its own site has seen. Pure.
//
// A cause is a fact about the time since the last successful renewal, and the next one clears it. Whatever remains when
// another epoch begins explains the failover. If nothing remains, the cause is unknown. Once a cause has let the lease lapse,
// later events are no causes: a site that is cut off may learn of the failover only hours later.
import type { FailoverCause } from "../../../core/api/agent-workflows.ts";
import { formatDurationMs } from "../../../core/text/units.ts";
import { lacksRecentCommit } from "../lease-holder.ts";
import type { FailoverState } from "../site-state.ts";
import type { DecisionRecord } from "./decision-record.ts";

/** docs/reference/formats.md lists them for users. */
export type PrimaryCauseKind =
  | "database-exited"
  | "database-restarted"
  | "cannot-commit"
  | "storage-failed"
  | "agent-stopped"
  | "agent-ended"
  | "machine-restarted"
  | "paused"
  | "isolated"
  | "store-unreachable"
  | "fenced";

export interface PrimaryTerm {
  readonly epoch: number;
  /** At most one of each kind, oldest first. */
  readonly causes: readonly (FailoverCause & { readonly atMs: number })[];
  /** Only a "serving" term gains causes. A "lapsed" one serves again after a successful renewal. */
  readonly phase: "serving" | "lapsed" | "released" | "replaced";
  /** When the last successful renewal was sent. Null if this process has sent none. */
  readonly renewedAtMs: number | null;
  /** When the first of the renewals since then was sent. */
  readonly unansweredSinceMs: number | null;
  /** The time from `renewedAtMs` until this site learned of the next epoch. */
  readonly silentMs: number | null;
}

const WORDS_MAX = 300;

export const newTerm = (epoch: number): PrimaryTerm => ({
  epoch,
  causes: [],
  phase: "serving",
  renewedAtMs: null,
  unansweredSinceMs: null,
  silentMs: null,
});

export const hasCause = ({ causes }: PrimaryTerm, kind: PrimaryCauseKind): boolean =>
  causes.some((cause) => cause.kind === kind);

export const withCause = (
  term: PrimaryTerm,
  kind: PrimaryCauseKind,
  words: string,
  atMs: number,
): PrimaryTerm =>
  hasCause(term, kind)
    ? term
    : { ...term, causes: [...term.causes, { kind, words: words.slice(0, WORDS_MAX), atMs }] };

/** The epoch that this site serves as the lease holder, or null. */
export const heldEpoch = ({ holder, view, distrustReason }: FailoverState): number | null =>
  distrustReason === null &&
  holder.kind === "holding" &&
  view?.epoch?.value.phase === "opened" &&
  view.epoch.value.epoch === holder.epoch
    ? holder.epoch
    : null;

/** A shorter delay uses up less than half of the tolerance, so it explains no failover. */
const significantDelayMs = ({ settings: { timings } }: FailoverState): number =>
  (timings.silenceMs - timings.renewalMs) / 2;

function withRenewals(
  term: PrimaryTerm,
  { previous, event, state, nowMs, lateMs }: DecisionRecord,
): PrimaryTerm {
  const [before, { holder, site }] = [previous.holder, state];
  if (before.kind !== "holding" || holder.kind !== "holding") return term;
  const renewedAtMs = before.pendingAttempts[0]?.sentAtMs;
  if (renewedAtMs !== undefined && holder.pendingAttempts.length === 0) {
    const causes = term.causes.filter(({ atMs }) => atMs > renewedAtMs);
    return { ...term, phase: "serving", causes, renewedAtMs, unansweredSinceMs: null };
  }
  const granted = holder.pendingAttempts.find(
    ({ nonce }) => event.kind === "granted" && event.nonce === nonce,
  );
  if (granted !== undefined) {
    const causes = term.causes.filter(
      ({ kind, atMs }) => kind === "store-unreachable" || atMs > granted.sentAtMs,
    );
    return { ...term, phase: "serving", causes, renewedAtMs: granted.sentAtMs };
  }
  if (term.phase === "lapsed") return term;
  if (holder.pendingAttempts.at(-1)?.nonce === before.pendingAttempts.at(-1)?.nonce) return term;
  // The time in which the agent did not run is not the store's.
  const unansweredSinceMs = term.unansweredSinceMs === null ? nowMs : term.unansweredSinceMs + lateMs;
  const retried = { ...term, unansweredSinceMs };
  const words = `the consensus store did not answer the lease renewals of ${site} in time`;
  return nowMs - unansweredSinceMs < significantDelayMs(state)
    ? retried
    : withCause(retried, "store-unreachable", words, nowMs);
}

function withObstacles(term: PrimaryTerm, decision: DecisionRecord): PrimaryTerm {
  const { state, nowMs, lateMs } = decision;
  const { site, holder, settings } = state;
  if (lateMs >= significantDelayMs(state)) {
    const words = `the agent of ${site} did not run for ${formatDurationMs(Math.round(lateMs))}: it or its machine was paused or starved`;
    return withCause({ ...term, unansweredSinceMs: null }, "paused", words, nowMs);
  }
  if (holder.kind !== "holding" || nowMs < holder.nextRenewalAtMs) return term;
  if (!lacksRecentCommit(holder, settings.timings)) return term;
  const words = `the database at ${site} did not commit for ${formatDurationMs(settings.timings.proofOfLifeMs)}`;
  return withCause(term, "cannot-commit", words, nowMs);
}

function withLapse(term: PrimaryTerm, { state, nowMs }: DecisionRecord): PrimaryTerm {
  const [first] = term.causes;
  return first !== undefined && nowMs - (term.renewedAtMs ?? first.atMs) > state.settings.timings.silenceMs
    ? { ...term, phase: "lapsed" }
    : term;
}

export function advanceTerm(term: PrimaryTerm, decision: DecisionRecord): PrimaryTerm {
  const { event, state, nowMs } = decision;
  if (term.phase === "replaced") return term;
  const observed = term.phase === "serving" ? withObstacles(term, decision) : term;
  const next = term.phase === "released" ? term : withLapse(withRenewals(observed, decision), decision);
  if ((state.view?.epoch?.value.epoch ?? 0) > term.epoch) {
    const silentMs = next.renewedAtMs === null ? null : Math.round(nowMs - next.renewedAtMs);
    return { ...next, phase: "replaced", silentMs };
  }
  const isReleased =
    (event.kind === "release" && state.holder.kind === "releasing") || state.distrustReason !== null;
  return isReleased ? { ...next, phase: "released" } : next;
}
