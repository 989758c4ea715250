// The lease holder's state machine: when to renew, what to confirm and when to stop. It is pure.
//
//   none ──leads an epoch──► holding ──sees a newer epoch, or is refused by one──► none (closed, demoted)
//                              │ each renewal: ticket into the kernel → swap of the lease → confirm. The kernel
//                              │ checks that the ticket is alive, so no stall can separate the check from the opening.
//                              └─release─► releasing ──fence verified closed──► swap "released" ──► none
//
// A failed or unanswered renewal changes nothing. The kernel closes the fence by itself, and the next successful
// renewal may reopen it, because that success proves that the epoch has not changed. Grants can replace that success
// (grants.ts).
import type { LeaseRecord, LeaseTimings } from "../../core/failover/epoch-records.ts";
import type { SafetyRules } from "./safety-rules.ts";
import type { Versioned } from "./cluster-view.ts";

export interface RenewalAttempt {
  readonly nonce: number;
  readonly sentAtMs: number;
}

export interface HoldingLease {
  readonly kind: "holding";
  readonly epoch: number;
  /** The last known revision of the lease, which the next renewal compares. */
  readonly leaseRevision: number;
  /** Renewals awaiting a response. Those whose ticket has expired are dropped, because they cannot open the fence. */
  readonly pendingAttempts: readonly RenewalAttempt[];
  /** The last successful renewal, if it is unconfirmed because the fence may not open yet. */
  readonly unconfirmedRenewal: RenewalAttempt | null;
  readonly nextRenewalAtMs: number;
  /** The time of the engine's last local commit. Null while the epoch is not open and none is required. */
  readonly lastCommitAtMs: number | null;
  readonly syncCommitAgeMs: number | null;
}

export type LeaseHolder =
  | { readonly kind: "none" }
  | HoldingLease
  | {
      readonly kind: "releasing";
      readonly epoch: number;
      readonly successor: string;
      readonly leaseRevision: number;
      readonly isFenceClosed: boolean;
      /** The log position after the fence closed, or null if unknown. */
      readonly finalPosition?: number | null;
    };

export type LeaseHolderAction =
  | { readonly do: "ticket"; readonly nonce: number; readonly ttlMs: number }
  | {
      readonly do: "renew";
      readonly nonce: number;
      readonly leaseRevision: number;
      readonly lease: LeaseRecord;
    }
  | { readonly do: "confirm"; readonly nonce: number; readonly epoch: number; readonly ttlMs: number }
  /** Removes the epoch's ticket, lease and refresh rules in one transaction. The "closed" event reports completion. */
  | { readonly do: "close"; readonly epoch: number };

export type RenewalResponse =
  | { readonly kind: "swapped"; readonly revision: number }
  | { readonly kind: "refused"; readonly lease: Versioned<LeaseRecord> | null }
  /** There was no response, or an inconclusive one. */
  | { readonly kind: "unknown" };

export interface LeaseHolderContext {
  readonly site: string;
  readonly timings: LeaseTimings;
  readonly rules: SafetyRules;
  readonly nowMs: number;
  /** The epoch is opened, this site is its primary, and the previous lease has expired. Once true, it stays true. */
  readonly mayOpenFence: boolean;
  /** Never used before by this site. */
  readonly nextNonce: number;
}

export interface LeaseHolderDecision {
  readonly holder: LeaseHolder;
  readonly actions: readonly LeaseHolderAction[];
  readonly usedNonce: boolean;
}

const PENDING_ATTEMPTS_MAX = 16;

const unchanged = (holder: LeaseHolder): LeaseHolderDecision => ({ holder, actions: [], usedNonce: false });

export function startHolding(epoch: number, leaseRevision: number, nowMs: number): HoldingLease {
  return {
    kind: "holding",
    epoch,
    leaseRevision,
    pendingAttempts: [],
    unconfirmedRenewal: null,
    nextRenewalAtMs: nowMs,
    lastCommitAtMs: null,
    syncCommitAgeMs: null,
  };
}

/** Evaluated at the time the renewal is due, because an agent that has stalled since then could not run a test commit. */
export const lacksRecentCommit = (holder: HoldingLease, timings: LeaseTimings): boolean =>
  holder.lastCommitAtMs !== null && holder.nextRenewalAtMs - holder.lastCommitAtMs > timings.proofOfLifeMs;

export function tickLeaseHolder(holder: LeaseHolder, context: LeaseHolderContext): LeaseHolderDecision {
  if (holder.kind !== "holding") return unchanged(holder);
  const { nowMs, timings, nextNonce, site, rules } = context;
  const confirmDecision = confirmRenewal(holder, context);
  const { lastCommitAtMs, nextRenewalAtMs } = holder;
  if (nowMs < nextRenewalAtMs || lacksRecentCommit(holder, timings))
    return { ...confirmDecision, usedNonce: false };
  const lease: LeaseRecord = {
    epoch: holder.epoch,
    holder: site,
    nonce: nextNonce,
    ticketMs: timings.ticketMs,
    fenceMs: timings.fenceMs,
    marginMs: timings.marginMs,
    syncAgeMs: holder.syncCommitAgeMs,
    releasedTo: null,
  };
  const confirmedHolder = confirmDecision.holder as HoldingLease;
  const liveAttempts = confirmedHolder.pendingAttempts
    .filter(({ sentAtMs }) => nowMs - sentAtMs < timings.ticketMs)
    .slice(1 - PENDING_ATTEMPTS_MAX);
  const renew: LeaseHolderAction = {
    do: "renew",
    nonce: nextNonce,
    leaseRevision: holder.leaseRevision,
    lease,
  };
  const ticket: LeaseHolderAction = { do: "ticket", nonce: nextNonce, ttlMs: timings.ticketMs };
  return {
    holder: {
      ...confirmedHolder,
      pendingAttempts: [...liveAttempts, { nonce: nextNonce, sentAtMs: nowMs }],
      nextRenewalAtMs: nowMs + timings.retryMs,
      lastCommitAtMs:
        lastCommitAtMs === null ? null : Math.min(nowMs, lastCommitAtMs + nowMs - nextRenewalAtMs),
    },
    actions: [
      ...confirmDecision.actions,
      ...(rules.ticketTiming === "before sending" ? [ticket, renew] : [renew]),
    ],
    usedNonce: true,
  };
}

/** Handles the response to the renewal identified by `nonce`. */
export function handleRenewalResponse(
  holder: LeaseHolder,
  nonce: number,
  response: RenewalResponse,
  context: LeaseHolderContext,
): LeaseHolderDecision {
  if (holder.kind !== "holding" || response.kind === "unknown") return unchanged(holder);
  if (response.kind === "swapped") return handleRenewalSuccess(holder, nonce, response.revision, context);
  const storedLease = response.lease;
  // Ignore a stale refusal, possibly from an earlier epoch. The holder already knows this revision or a later one.
  if (storedLease !== null && storedLease.revision <= holder.leaseRevision) return unchanged(holder);
  const isNewerEpoch = storedLease !== null && storedLease.value.epoch > holder.epoch;
  if (storedLease === null || isNewerEpoch || storedLease.value.holder !== context.site)
    return stopHolding(holder);
  const ownNonce = context.rules.ownRenewalNonce(
    storedLease.value,
    context.site,
    holder.epoch,
    holder.pendingAttempts.map((attempt) => attempt.nonce),
  );
  if (ownNonce !== null) return handleRenewalSuccess(holder, ownNonce, storedLease.revision, context);
  // This site wrote the lease before a restart or in an abandoned attempt. Continue from its revision without opening
  // the fence.
  return unchanged({ ...holder, leaseRevision: storedLease.revision, nextRenewalAtMs: context.nowMs });
}

/** Confirms a renewal that the store has not answered. The attempt stays pending, because it may still change the lease's revision. */
export function handleGrants(
  holder: LeaseHolder,
  nonce: number,
  { mayOpenFence, timings }: LeaseHolderContext,
): LeaseHolderDecision {
  if (holder.kind !== "holding" || !mayOpenFence) return unchanged(holder);
  if (!holder.pendingAttempts.some((attempt) => attempt.nonce === nonce)) return unchanged(holder);
  const confirm: LeaseHolderAction = { do: "confirm", nonce, epoch: holder.epoch, ttlMs: timings.fenceMs };
  return { holder, actions: [confirm], usedNonce: false };
}

/** Stops holding, because the store shows another epoch or another holder. */
export function stopHolding(holder: LeaseHolder): LeaseHolderDecision {
  if (holder.kind === "none") return unchanged(holder);
  return { holder: { kind: "none" }, actions: [{ do: "close", epoch: holder.epoch }], usedNonce: false };
}

function handleRenewalSuccess(
  holder: HoldingLease,
  nonce: number,
  revision: number,
  context: LeaseHolderContext,
): LeaseHolderDecision {
  const attempt = holder.pendingAttempts.find((each) => each.nonce === nonce);
  if (attempt === undefined || revision <= holder.leaseRevision) return unchanged(holder);
  const renewedHolder: HoldingLease = {
    ...holder,
    leaseRevision: revision,
    // Any other attempt in flight compares an obsolete revision.
    pendingAttempts: [],
    unconfirmedRenewal: attempt,
    nextRenewalAtMs: attempt.sentAtMs + context.timings.renewalMs,
  };
  return { ...confirmRenewal(renewedHolder, context), usedNonce: false };
}

/**
 * Confirms the last successful renewal once the fence may open. The kernel checks whether the ticket is still alive.
 */
function confirmRenewal(
  holder: HoldingLease,
  { mayOpenFence, timings, rules }: LeaseHolderContext,
): Omit<LeaseHolderDecision, "usedNonce"> {
  if (!mayOpenFence || holder.unconfirmedRenewal === null) return { holder, actions: [] };
  const { nonce } = holder.unconfirmedRenewal;
  const confirm: LeaseHolderAction = { do: "confirm", nonce, epoch: holder.epoch, ttlMs: timings.fenceMs };
  const ticket: LeaseHolderAction = { do: "ticket", nonce, ttlMs: timings.ticketMs };
  return {
    holder: { ...holder, unconfirmedRenewal: null },
    actions: rules.ticketTiming === "before sending" ? [confirm] : [ticket, confirm],
  };
}
