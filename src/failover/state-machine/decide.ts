// The failover state machine of one agent. It is pure: the loop in agent/ performs the returned actions in order and
// feeds back events. docs/explanation/failover.md describes the protocol.
//
//   phase             condition                               swap                next phase
//   opened            the lease has been silent for D         "start-failover"    sealing
//   sealing           enough sites have sealed                "name-primary"      named
//   named             the primary is promoted and protected   "open"              opened
//   sealing or named  the epoch's leader is silent            "restart-failover"  sealing, in the next epoch
//
// The new primary's fence opens only after the old lease has expired.
//
// Until an epoch is opened, its leader (the coordinator, then the named primary) holds the lease, so one timeout
// detects the failure of either. All agents act on the same record, so any survivor can continue the failover.
import type { LeaseTimings } from "../../core/failover/epoch-records.ts";
import { BASE_LEASE_TIMINGS, stallGraceMs } from "../../core/failover/lease-timings.ts";
import { recordFailoverWait } from "./failover-waits.ts";
import { recordGrant } from "./grants.ts";
import { recordSurvivingPrimary } from "./restarted-primary.ts";
import {
  handleGrants,
  handleRenewalResponse,
  tickLeaseHolder,
  startHolding,
  stopHolding,
  type LeaseHolderDecision,
} from "./lease-holder.ts";
import { nextSwap, startFailover } from "./next-swap.ts";
import { isOpeningSet, openingStandbys, predictStandbys } from "./opening-standbys.ts";
import { hasLostSeal } from "./reverted.ts";
import { SAFETY_RULES, type SafetyRules } from "./safety-rules.ts";
import {
  type FailoverAction,
  type FailoverDecision,
  type FailoverEvent,
  type FailoverState,
  hasEndedOwnLease,
} from "./site-state.ts";
import { type ClusterView, currentSeals } from "./cluster-view.ts";
import { mustYieldLease } from "./workflows/yield-lease.ts";
import { isLogPrefix } from "./choose-primary.ts";
import { linkTimeoutMs, renewalPeriodMs } from "../../core/failover/link-timings.ts";

type Handler<K extends FailoverEvent["kind"]> = (
  rules: SafetyRules,
  state: FailoverState,
  event: Extract<FailoverEvent, { kind: K }>,
  nowMs: number,
) => FailoverDecision;

const decision = (state: FailoverState, actions: readonly FailoverAction[] = []): FailoverDecision => ({
  state,
  actions,
});

const HANDLERS: { readonly [K in FailoverEvent["kind"]]: Handler<K> } = {
  "store-read": (rules, state, { view, minimumRevision }, nowMs) => {
    const previousView = state.view;
    if (previousView !== null && previousView.storeId !== view.storeId)
      return distrustStore(
        state,
        `the consensus store has ID ${view.storeId}, expected ${previousView.storeId}`,
      );
    if (view.revision < minimumRevision)
      return distrustStore(
        state,
        `the consensus store has gone back to revision ${view.revision} from revision ${minimumRevision}`,
      );
    if (previousView !== null && view.revision < previousView.revision) return decision(state); // superseded by a newer read
    const stateWithSighting = recordLeaseSighting(rules, recordRead({ ...state, view }, nowMs), nowMs);
    return actOnView(rules, skipStallTolerance(stateWithSighting), view, nowMs, true);
  },
  "watch-update": (rules, state, { view }, nowMs) => {
    const previousView = state.view;
    if (
      previousView === null ||
      previousView.storeId !== view.storeId ||
      view.revision < previousView.revision
    )
      return decision(state);
    // A renewal proves that the store is available. Only a read can prove that a silence has lasted.
    const isRenewed = view.lease !== null && view.lease.revision !== state.leaseSighting?.leaseRevision;
    const updatedState = { ...state, view, storeReadAtMs: isRenewed ? nowMs : state.storeReadAtMs };
    return actOnView(rules, recordLeaseSighting(rules, updatedState, nowMs), view, nowMs, false);
  },
  member: (rules, state, { member }, nowMs) => {
    const exitDecision = handleEngineExit(rules, checkQuorumCoverage(rules, { ...state, member }), nowMs);
    const syncSetDecision = setSynchronousStandbys(
      rules,
      recordFailoverWait(exitDecision.state, nowMs),
      nowMs,
    );
    const swapDecision = nextSwap(rules, syncSetDecision.state, nowMs, false);
    return decision(swapDecision.state, [
      ...exitDecision.actions,
      ...syncSetDecision.actions,
      ...swapDecision.actions,
    ]);
  },
  committed: (_rules, state, { syncCommitAgeMs }, nowMs) => {
    const { holder } = state;
    if (holder.kind !== "holding") return decision(state);
    return decision({ ...state, holder: { ...holder, lastCommitAtMs: nowMs, syncCommitAgeMs } });
  },
  renewal: (rules, state, { nonce, response }, nowMs) =>
    withHolderDecision(
      state,
      handleRenewalResponse(state.holder, nonce, response, holderContext(rules, state, nowMs)),
    ),
  grant: (rules, state, { request }, nowMs) => decision(recordGrant(rules, state, request, nowMs)),
  granted: (rules, state, { nonce }, nowMs) =>
    withHolderDecision(state, handleGrants(state.holder, nonce, holderContext(rules, state, nowMs))),
  swap: (_rules, state, { nonce, response }) => {
    if (state.pendingSwap?.nonce !== nonce) return decision(state);
    const lostToLateRenewal =
      state.pendingSwap.purpose === "start-failover" &&
      response.kind === "refused" &&
      response.lease !== null &&
      response.lease.value.epoch === state.view?.epoch?.value.epoch;
    // The next read shows what was written and by whom, so progress does not depend on this response.
    return decision({
      ...state,
      pendingSwap: null,
      usesShortSilence: state.usesShortSilence || lostToLateRenewal,
    });
  },
  closed: (rules, state, { epoch, finalPosition = null }, nowMs) => {
    const { holder, exited } = state;
    if (exited?.epoch === epoch) return decision({ ...state, exited: { epoch, isFenceClosed: true } });
    if (holder.kind !== "releasing" || holder.epoch !== epoch) return decision(state);
    return nextSwap(
      rules,
      { ...state, holder: { ...holder, isFenceClosed: true, finalPosition } },
      nowMs,
      false,
    );
  },
  release: (rules, state, { successor }, nowMs) => {
    const { holder } = state;
    // Until the previous lease has expired there is nothing to hand over, because the target would have to wait for it
    // too.
    if (holder.kind !== "holding" || !mayOpenFence(rules, state, nowMs)) return decision(state);
    const { epoch, leaseRevision } = holder;
    return decision(
      { ...state, holder: { kind: "releasing", epoch, successor, leaseRevision, isFenceClosed: false } },
      [{ do: "close", epoch }],
    );
  },
  "start-failover": (rules, state, { acceptedLoss, leaseRevision }, nowMs) =>
    startFailover(rules, state, acceptedLoss, leaseRevision, nowMs),
  stalled: (_rules, state, { leaseRevision }) => {
    const { leaseSighting, settings } = state;
    if (leaseSighting?.leaseRevision !== leaseRevision) return decision(state);
    const silentSinceMs = Math.max(
      leaseSighting.silentSinceMs,
      leaseSighting.firstSeenAtMs + stallGraceMs(settings.timings),
    );
    return decision({ ...state, leaseSighting: { ...leaseSighting, silentSinceMs } });
  },
  tick: (rules, state, _event, nowMs) => {
    const renewalDecision = mustYieldLease(state)
      ? decision(state)
      : withHolderDecision(state, tickLeaseHolder(state.holder, holderContext(rules, state, nowMs)));
    const swapDecision = nextSwap(rules, renewalDecision.state, nowMs, false);
    return decision(swapDecision.state, [...renewalDecision.actions, ...swapDecision.actions]);
  },
};

export function decideFailover(
  state: FailoverState,
  event: FailoverEvent,
  nowMs: number,
  rules: SafetyRules = SAFETY_RULES,
): FailoverDecision {
  if (state.distrustReason !== null) return decision(state);
  const handler = HANDLERS[event.kind] as Handler<FailoverEvent["kind"]>;
  return handler(rules, state, event, nowMs);
}

/**
 * Whether the fence may open: the epoch is opened, this site is its primary, the engine's synchronous set matches the
 * store's, and the previous lease has expired.
 */
export function mayOpenFence(
  rules: SafetyRules,
  { view, expiryWait, site, quorumCoveredEpoch }: FailoverState,
  nowMs: number,
): boolean {
  const epochRecord = view?.epoch?.value;
  if (
    epochRecord === undefined ||
    !rules.mayServe(epochRecord, site) ||
    quorumCoveredEpoch !== epochRecord.epoch
  )
    return false;
  if (epochRecord.after === null) return true;
  if (expiryWait?.leaseRevision !== epochRecord.after.leaseRevision) return false;
  return rules.hasLeaseExpired(epochRecord.after, expiryWait.sinceMs, nowMs);
}

function holderContext(rules: SafetyRules, state: FailoverState, nowMs: number) {
  return {
    site: state.site,
    timings: state.settings.timings,
    rules,
    nowMs,
    mayOpenFence: mayOpenFence(rules, state, nowMs),
    nextNonce: state.nextNonce,
  };
}

function withHolderDecision(
  state: FailoverState,
  { holder, actions, usedNonce }: LeaseHolderDecision,
): FailoverDecision {
  return decision({ ...state, holder, nextNonce: state.nextNonce + (usedNonce ? 1 : 0) }, actions);
}

function distrustStore(state: FailoverState, reason: string): FailoverDecision {
  const { holder } = state;
  const actions: FailoverAction[] = holder.kind === "none" ? [] : [{ do: "close", epoch: holder.epoch }];
  return decision({ ...state, holder: { kind: "none" }, pendingSwap: null, distrustReason: reason }, actions);
}

/** Returns the actions that a view requires of this site. A silence triggers a failover only if `isFreshRead` is set. */
function actOnView(
  rules: SafetyRules,
  state: FailoverState,
  view: ClusterView,
  nowMs: number,
  isFreshRead: boolean,
): FailoverDecision {
  const leaseDecision = syncLeaseHolding(
    checkQuorumCoverage(rules, recordImpairedSeal(recordSurvivingPrimary(state), view, nowMs)),
    view,
    nowMs,
  );
  const memberDecision = reconcileMember(rules, recordFailoverWait(leaseDecision.state, nowMs), view, nowMs);
  const swapDecision = nextSwap(rules, memberDecision.state, nowMs, isFreshRead);
  return decision(swapDecision.state, [
    ...leaseDecision.actions,
    ...memberDecision.actions,
    ...swapDecision.actions,
  ]);
}

/**
 * The minimum time that the lease holder gets after a store outage before its silence counts. The holder could not
 * renew either and has been retrying, so this allows for one more attempt and one slow store write.
 */
const graceAfterOutageMs = (timings: LeaseTimings): number =>
  Math.max(linkTimeoutMs(250, "renewal", timings), timings.silenceMs / 8);

/** The longest silence that a site waits for when it knows that the primary will not renew. */
const KNOWN_DOWN_TIMEOUT_MS = 2_000;

/**
 * Shortens the wait, because the tolerance is only meant for stalls. It is skipped if the primary has released its
 * lease or, at the primary's own site, if the engine has exited or restarted as a standby.
 */
function skipStallTolerance(state: FailoverState): FailoverState {
  const { site, view, member, holder, leaseSighting, settings } = state;
  const epochRecord = view?.epoch?.value;
  const hasRestartedAsStandby =
    member.role === "standby" && member.promotedEpoch === null && holder.kind === "none";
  const hasEnded = hasEndedOwnLease(state);
  const skippableMs =
    settings.timings.silenceMs - (hasEnded ? BASE_LEASE_TIMINGS.silenceMs : KNOWN_DOWN_TIMEOUT_MS);
  if (skippableMs <= 0 || leaseSighting === null || epochRecord?.phase !== "opened") return state;
  const isReleased = view?.lease?.value.releasedTo != null;
  if (!isReleased && !hasEnded && !(hasRestartedAsStandby && epochRecord.primary === site)) return state;
  const silentSinceMs = Math.min(leaseSighting.silentSinceMs, leaseSighting.firstSeenAtMs - skippableMs);
  return { ...state, leaseSighting: { ...leaseSighting, silentSinceMs } };
}

/**
 * Records a read of the store. The holder's silence counts only while the store is available, so a gap between two
 * reads moves the start of the silence forward.
 */
function recordRead(state: FailoverState, nowMs: number): FailoverState {
  const { timings } = state.settings;
  const { leaseSighting, storeReadAtMs, view } = state;
  const isLeaseUnchanged = leaseSighting !== null && leaseSighting.leaseRevision === view?.lease?.revision;
  const hasReadGap = storeReadAtMs === null || nowMs - storeReadAtMs > 2 * renewalPeriodMs(timings);
  if (!isLeaseUnchanged || !hasReadGap) return { ...state, storeReadAtMs: nowMs };
  const earliestSilenceStartMs = nowMs - timings.silenceMs + graceAfterOutageMs(timings);
  const silentSinceMs = Math.max(leaseSighting.silentSinceMs, earliestSilenceStartMs);
  return { ...state, leaseSighting: { ...leaseSighting, silentSinceMs }, storeReadAtMs: nowMs };
}

/**
 * Records when each lease revision was first seen. The wait for a lease to expire starts at the sighting of that
 * revision.
 */
function recordLeaseSighting(rules: SafetyRules, state: FailoverState, nowMs: number): FailoverState {
  const { timings } = state.settings;
  const { lease = null, epoch = null } = state.view ?? {};
  let { leaseSighting, usesShortSilence, expiryWait } = state;
  // A new wait starts from the sighting that preceded this view.
  const previousLease = epoch?.value.after ?? null;
  if (previousLease !== null && expiryWait?.leaseRevision !== previousLease.leaseRevision)
    expiryWait = {
      leaseRevision: previousLease.leaseRevision,
      sinceMs: rules.expiryWaitStartMs(previousLease, leaseSighting, nowMs),
    };
  if (lease !== null && leaseSighting?.leaseRevision !== lease.revision) {
    const isShortSilence = usesShortSilence && leaseSighting !== null;
    const silentSinceMs = isShortSilence ? nowMs - timings.silenceMs + 2 * renewalPeriodMs(timings) : nowMs;
    leaseSighting = { leaseRevision: lease.revision, firstSeenAtMs: nowMs, silentSinceMs };
    usesShortSilence = false;
  }
  return { ...state, leaseSighting, expiryWait, usesShortSilence };
}

function recordImpairedSeal(state: FailoverState, view: ClusterView, nowMs: number): FailoverState {
  const epochRecord = view.epoch?.value;
  if (epochRecord?.phase !== "sealing" || state.impairedSeal?.epoch === epochRecord.epoch) return state;
  return currentSeals(view).some(({ impaired }) => impaired === true)
    ? { ...state, impairedSeal: { epoch: epochRecord.epoch, seenAtMs: nowMs } }
    : state;
}

/**
 * Compares the engine's synchronous set with the store's once more before any write is acknowledged. The swap that
 * opened the epoch recorded the set as it was when sent. Since then this agent or its previous process may have changed
 * it, or the observation may have been stale.
 */
function checkQuorumCoverage(rules: SafetyRules, state: FailoverState): FailoverState {
  const { view, member, site, quorumCoveredEpoch } = state;
  const epochRecord = view?.epoch?.value;
  const synchronousSet = view?.opened?.value;
  if (epochRecord === undefined || synchronousSet === undefined || !rules.mayServe(epochRecord, site))
    return quorumCoveredEpoch === null ? state : { ...state, quorumCoveredEpoch: null };
  const { synchronousStandbys, promotedEpoch } = member;
  if (
    quorumCoveredEpoch === epochRecord.epoch ||
    promotedEpoch !== epochRecord.epoch ||
    synchronousStandbys === null
  )
    return state;
  const engineSet = { standbys: synchronousStandbys, acknowledgements: member.requiredAcknowledgements };
  const storeQuorum = { voters: synchronousSet.standbys, acknowledgements: synchronousSet.acknowledgements };
  return rules.quorumCovers(storeQuorum, engineSet)
    ? { ...state, quorumCoveredEpoch: epochRecord.epoch }
    : state;
}

/**
 * Handles the exit of a promoted engine. It restarts as a standby, so renewals stop. The agent closes the fence and
 * releases the lease, so that other sites wait for neither the silence nor the lease.
 */
function handleEngineExit(rules: SafetyRules, state: FailoverState, nowMs: number): FailoverDecision {
  const { holder, view, member, site } = state;
  const epochRecord = view?.epoch?.value;
  if (holder.kind !== "holding" || epochRecord?.phase !== "opened" || epochRecord.primary !== site)
    return decision(state);
  if (epochRecord.epoch !== holder.epoch || member.promotedEpoch === epochRecord.epoch)
    return decision(state);
  const successor = immediateSuccessor(rules, state, nowMs);
  const { epoch, leaseRevision } = holder;
  if (successor === null) {
    const exited = mayOpenFence(rules, state, nowMs) && { exited: { epoch, isFenceClosed: false } };
    return withHolderDecision({ ...state, ...exited }, stopHolding(holder));
  }
  return decision(
    { ...state, holder: { kind: "releasing", epoch, successor, leaseRevision, isFenceClosed: false } },
    [{ do: "close", epoch }],
  );
}

/**
 * Returns the site that may take over at once from a primary whose engine has exited, or null if no automatic failover
 * is allowed.
 */
function immediateSuccessor(rules: SafetyRules, state: FailoverState, nowMs: number): string | null {
  const { view, settings } = state;
  const { standbys = [], acknowledgements = 0 } = view?.opened?.value ?? {};
  if (settings.trigger === "human" || view?.control?.value.paused === true || acknowledgements === 0)
    return null;
  return mayOpenFence(rules, state, nowMs) ? (standbys[0] ?? null) : null;
}

/** Starts or stops holding the lease to match the store. The holder either leads the epoch's failover or serves. */
function syncLeaseHolding(state: FailoverState, view: ClusterView, nowMs: number): FailoverDecision {
  const { holder, site, member } = state;
  const lease = view.lease;
  const epochRecord = view.epoch?.value;
  if (lease === null || epochRecord === undefined) return decision(state);
  const isOwnLease = lease.value.holder === site && lease.value.releasedTo === null;
  // A named site that has lost its seal is not promoted, so its failover must time out and collect new seals.
  const mayHold = isOwnLease && !hasLostSeal(state);
  if (holder.kind !== "none") {
    if (holder.epoch === lease.value.epoch && mayHold) return decision(state);
    return withHolderDecision(state, stopHolding(holder));
  }
  if (!mayHold) return decision(state);
  const canLeadFailover =
    epochRecord.phase === "sealing" || (epochRecord.phase === "named" && member.role !== "down");
  // A restarted engine never resumes its old epoch. A new failover must establish what is on disk.
  const isPromotedPrimary = member.role === "primary" && member.promotedEpoch === epochRecord.epoch;
  const isServing = epochRecord.phase === "opened" && isPromotedPrimary;
  if (!canLeadFailover && !isServing) return decision(state);
  const { exited: _exited, ...rest } = state;
  return decision({ ...rest, holder: startHolding(epochRecord.epoch, lease.revision, nowMs) });
}

/**
 * Sets the synchronous standbys to those that have followed the new primary, before the epoch opens. The opened set
 * then contains no failed site and survives another failure at once. Other standbys are added later (quorum.ts).
 */
function setSynchronousStandbys(rules: SafetyRules, state: FailoverState, nowMs: number): FailoverDecision {
  const { member, view, site } = state;
  const epochRecord = view?.epoch?.value;
  if (
    epochRecord?.phase !== "named" ||
    epochRecord.primary !== site ||
    member.promotedEpoch !== epochRecord.epoch
  )
    return decision(state);
  const { synchronousStandbys } = member;
  const opening = openingStandbys(rules, state, nowMs);
  if (synchronousStandbys === null || opening === null || isOpeningSet(synchronousStandbys, opening))
    return decision(state);
  return decision({ ...state, member: { ...member, synchronousStandbys: null } }, [
    { do: "set-standbys", epoch: epochRecord.epoch, standbys: opening.allowed },
  ]);
}

function isPrefixBySeals(view: ClusterView, site: string, primary: string): boolean {
  const seals = currentSeals(view);
  const [ownSeal, primarySeal] = [site, primary].map((name) => seals.find((seal) => seal.site === name));
  return (
    ownSeal !== undefined && primarySeal !== undefined && isLogPrefix(ownSeal.history, primarySeal.history)
  );
}

/** Returns the action that the epoch record requires of the local member: seal, promote or follow. Idempotent. */
function reconcileMember(
  rules: SafetyRules,
  state: FailoverState,
  view: ClusterView,
  nowMs: number,
): FailoverDecision {
  const { member, site, settings } = state;
  const epochRecord = view.epoch?.value;
  if (epochRecord === undefined || member.role === "down") return decision(state);
  if (
    epochRecord.phase !== "opened" &&
    member.sealedEpoch < epochRecord.epoch &&
    epochRecord.primary !== site
  )
    return decision(state, [{ do: "seal", epoch: epochRecord.epoch }]);
  if (epochRecord.primary === null) return decision(state);
  if (epochRecord.primary === site) {
    if (member.promotedEpoch === epochRecord.epoch) return setSynchronousStandbys(rules, state, nowMs);
    if (epochRecord.phase !== "named" || member.sealedEpoch !== epochRecord.epoch) return decision(state);
    if (hasLostSeal(state)) return decision(state);
    // The sites that sealed are up, and likely to follow.
    const sealedSites = currentSeals(view).map((seal) => seal.site);
    const standbys = predictStandbys(rules, settings, site, sealedSites);
    return decision(state, [
      { do: "promote", epoch: epochRecord.epoch, standbys, acknowledgements: settings.acknowledgements },
    ]);
  }
  if (member.followedEpoch === epochRecord.epoch || !rules.mayFollow(member.sealedEpoch, epochRecord.epoch))
    return decision(state);
  const isPrefixOfPrimary =
    epochRecord.phase === "named" &&
    member.role === "standby" &&
    member.hasDiverged !== true &&
    isPrefixBySeals(view, site, epochRecord.primary);
  return decision(state, [
    { do: "follow", primary: epochRecord.primary, epoch: epochRecord.epoch, isPrefixOfPrimary },
  ]);
}
