// Chooses an agent's next compare-and-swap, if any, from the epoch's phase. Swaps are sent one at a time, and safety-rules.ts
// defines the keys that each compares.
import { newLease, silenceTimeoutMs, failoverTimeoutMs } from "../../core/failover/lease-timings.ts";
import type {
  EpochRecord,
  LeaseRecord,
  SynchronousSet,
  SealRecord,
} from "../../core/failover/epoch-records.ts";
import { choosePrimaryAvoidingImpaired } from "./choose-primary.ts";
import { isOpeningSet, openingStandbys } from "./opening-standbys.ts";
import { isImpaired, promotableSites } from "./promotable.ts";
import { sharesRegion, neighboursOf } from "./regions.ts";
import { isRestartedPrimaryUnchecked, restartFlags, withUncheckedVoters } from "./restarted-primary.ts";
import { isReverted, isShortened } from "./reverted.ts";
import type { SafetyRules } from "./safety-rules.ts";
import { type FailoverDecision, type FailoverState, whenReplicaLostNow } from "./site-state.ts";
import {
  type Versioned,
  type ClusterView,
  keyRevision,
  currentSeals,
  type SwapPurpose,
  type StateWrites,
} from "./cluster-view.ts";

interface ProposedSwap {
  readonly purpose: SwapPurpose;
  readonly write: StateWrites;
}

interface SwapContext {
  readonly rules: SafetyRules;
  readonly state: FailoverState;
  readonly view: ClusterView;
  readonly epochRecord: EpochRecord;
  readonly lease: Versioned<LeaseRecord>;
  readonly synchronousSet: SynchronousSet;
  readonly nowMs: number;
  /**
   * Whether the store has just been read. Only then may a silence trigger a failover, because it counts only while the
   * store is available.
   */
  readonly isFreshRead: boolean;
}

/**
 * After this many renewal intervals, an unanswered swap no longer blocks the next one. If it arrives late, it is
 * refused, because the revisions that it compares have changed.
 */
export const SWAP_TIMEOUT_RENEWALS = 2;

export function nextSwap(
  rules: SafetyRules,
  state: FailoverState,
  nowMs: number,
  isFreshRead: boolean,
): FailoverDecision {
  const { view, pendingSwap, settings } = state;
  const noChange: FailoverDecision = { state, actions: [] };
  if (view?.epoch == null || view.lease === null || view.opened === null) return noChange;
  if (
    pendingSwap !== null &&
    nowMs - pendingSwap.sentAtMs < SWAP_TIMEOUT_RENEWALS * settings.timings.renewalMs
  )
    return noChange;
  const epochRecord = view.epoch.value;
  const lease = view.lease;
  const proposedSwap = PROPOSE_BY_PHASE[epochRecord.phase]({
    rules,
    state,
    view,
    epochRecord,
    lease,
    synchronousSet: view.opened.value,
    nowMs,
    isFreshRead,
  });
  if (proposedSwap === null) return noChange;
  return sendSwap(rules, state, view, proposedSwap, nowMs);
}

function sendSwap(
  rules: SafetyRules,
  state: FailoverState,
  view: ClusterView,
  proposedSwap: ProposedSwap,
  nowMs: number,
): FailoverDecision {
  const nonce = state.nextNonce;
  const compare = rules
    .comparedKeys(proposedSwap.purpose, state.site)
    .map((key) => ({ key, revision: keyRevision(view, key) }));
  return {
    state: {
      ...state,
      pendingSwap: { nonce, purpose: proposedSwap.purpose, sentAtMs: nowMs },
      nextNonce: nonce + 1,
    },
    actions: [
      { do: "swap", swap: { nonce, purpose: proposedSwap.purpose, compare, write: proposedSwap.write } },
    ],
  };
}

const inheritedFields = ({ falseAlarms, uncheckedVoters }: EpochRecord): Partial<EpochRecord> => ({
  ...(falseAlarms === undefined ? {} : { falseAlarms }),
  ...(uncheckedVoters === undefined ? {} : { uncheckedVoters }),
});

/** The leader of an epoch that has not opened holds the lease too, but does not serve. */
export const isServing = ({ view, holder }: FailoverState): boolean =>
  view?.epoch?.value.phase === "opened" && holder.kind !== "none";

/**
 * Starts a failover at this site without waiting for a silence. The old lease must still expire. This also restarts a
 * failover that is waiting for seals, because an epoch with an accepted loss needs fewer.
 */
export function startFailover(
  rules: SafetyRules,
  state: FailoverState,
  acceptedLoss: EpochRecord["acceptedLoss"],
  leaseRevision: number | null,
  nowMs: number,
): FailoverDecision {
  const { view, pendingSwap } = state;
  const noChange: FailoverDecision = { state, actions: [] };
  if (view?.epoch == null || view.lease === null || view.opened === null || pendingSwap !== null)
    return noChange;
  if (leaseRevision !== null && view.lease.revision !== leaseRevision) return noChange;
  const epochRecord = view.epoch.value;
  // A site that serves, or is about to, must hand over instead. A site that is only waiting for seals has no open
  // fence.
  if (epochRecord.phase === "named" || isServing(state)) return noChange;
  const nextRecord: EpochRecord = {
    epoch: epochRecord.epoch + 1,
    phase: "sealing",
    coordinator: state.site,
    primary: null,
    after: rules.leaseToExpire(epochRecord, view.lease, state.site),
    acceptedLoss,
    ...inheritedFields(epochRecord),
  };
  const lease = newLease(nextRecord.epoch, state.site, state.settings.timings);
  const purpose = epochRecord.phase === "opened" ? "start-failover" : "restart-failover";
  return sendSwap(rules, state, view, { purpose, write: { epoch: nextRecord, lease } }, nowMs);
}

const PROPOSE_BY_PHASE: Readonly<
  Record<EpochRecord["phase"], (context: SwapContext) => ProposedSwap | null>
> = {
  opened: (context) => releaseLease(context) ?? takeLease(context) ?? publishPromotionFlags(context),
  sealing: (context) => publishSeal(context) ?? namePrimary(context) ?? restartFailover(context),
  named: (context) => publishSeal(context) ?? openEpoch(context) ?? restartFailover(context),
};

function takeLease(context: SwapContext): ProposedSwap | null {
  const { state, view, lease, synchronousSet } = context;
  const isHandedOver = lease.value.releasedTo === state.site;
  if (isHandedOver) return nextEpoch(context, "start-failover");
  if (view.control?.value.paused === true) return null;
  // With asynchronous replication no standby's seal suffices, so the data loss is estimated first
  // (src/failover/agent/lease/loss-monitor.ts).
  const isAutomatic = state.settings.trigger === "automatic";
  const mayTakeLease = isAutomatic ? synchronousSet.acknowledgements > 0 : mayResumeAsPrimary(context);
  return mayTakeLease && hasLeaseTimedOut(context) ? nextEpoch(context, "start-failover") : null;
}

/**
 * With a manual trigger, the last primary may resume without an operator when its engine is back, because it has every
 * acknowledged write.
 */
const mayResumeAsPrimary = ({ rules, state: { site, member }, synchronousSet }: SwapContext): boolean =>
  synchronousSet.primary === site &&
  member.role !== "down" &&
  rules.branchEndPosition(member.logHistory, synchronousSet.epoch) !== null;

/**
 * Abandons a failover whose leader is silent, and starts the next epoch. Both the coordinator and the named primary
 * renew the lease, so one timeout covers either. A new primary from which this site is being cloned is only slow, and
 * is not abandoned. During a pause, a failover is restarted only once and then left to an operator.
 */
function restartFailover(context: SwapContext): ProposedSwap | null {
  const { state, view, epochRecord } = context;
  if (epochRecord.primary !== null && state.member.cloneSource === epochRecord.primary) return null;
  if (view.control?.value.paused === true && (epochRecord.givenUp ?? 0) > 0) return null;
  if (!hasLeaseTimedOut(context)) return null;
  if (!isForcedRecovery(context)) return nextEpoch(context, "restart-failover");
  // The coordinator resumes a sealing epoch when it is back. Until then, an operator can start another failover.
  return epochRecord.phase === "named"
    ? nextEpoch(context, "restart-failover", epochRecord.coordinator)
    : null;
}

/** The loss of a forced recovery was accepted for its coordinator's log. Another site may have less, or no data at all. */
const isForcedRecovery = ({ synchronousSet, epochRecord: { acceptedLoss } }: SwapContext): boolean =>
  synchronousSet.degraded === true && acceptedLoss !== null && acceptedLoss.upTo === undefined;

/** Returns when the lease holder will time out unless it renews, or null if no lease has been seen. */
export function leaseTimeoutAtMs({
  leaseSighting,
  view,
  settings: { timings },
}: FailoverState): number | null {
  if (leaseSighting === null || view?.epoch == null) return null;
  const { phase, givenUp: abandonedFailovers, falseAlarms } = view.epoch.value;
  const silenceLimitMs = silenceTimeoutMs(timings, falseAlarms);
  // A released lease is not renewed. Its target is already in charge, and gets the same timeout as a failover's leader.
  const handoverTimeoutMs = view.lease?.value.releasedTo == null ? 0 : failoverTimeoutMs(timings);
  const timeoutMs =
    phase === "opened"
      ? Math.max(silenceLimitMs, handoverTimeoutMs)
      : failoverTimeoutMs(timings, abandonedFailovers);
  return leaseSighting.silentSinceMs + timeoutMs;
}

function hasLeaseTimedOut({ state, nowMs, isFreshRead }: SwapContext): boolean {
  const timeoutAtMs = leaseTimeoutAtMs(state);
  return state.holder.kind === "none" && isFreshRead && timeoutAtMs !== null && nowMs >= timeoutAtMs;
}

/** Starts the next epoch. This is the point of no return: the old holder's renewals fail from here on. */
function nextEpoch(
  { rules, state, epochRecord, lease }: SwapContext,
  purpose: SwapPurpose,
  coordinator = state.site,
): ProposedSwap {
  const nextRecord: EpochRecord = {
    epoch: epochRecord.epoch + 1,
    phase: "sealing",
    coordinator,
    primary: null,
    after: rules.leaseToExpire(epochRecord, lease, coordinator),
    acceptedLoss: epochRecord.phase === "opened" ? null : epochRecord.acceptedLoss,
    ...handoverPosition(epochRecord, lease.value, coordinator),
    ...(epochRecord.phase === "opened" ? {} : { givenUp: (epochRecord.givenUp ?? 0) + 1 }),
    ...inheritedFields(epochRecord),
  };
  return {
    purpose,
    write: { epoch: nextRecord, lease: newLease(nextRecord.epoch, coordinator, state.settings.timings) },
  };
}

/**
 * Returns the log position at which the old primary closed its fence for a handover. A log that reaches it has every
 * acknowledged write. The first new epoch takes it from the released lease, but only if that was released to the site
 * now taking over. An epoch that restarts a failover inherits it, because it concerns the same log.
 */
function handoverPosition(
  { phase, handedOverAt: inheritedPosition }: EpochRecord,
  { releasedTo, releasedAt: releasePosition }: LeaseRecord,
  coordinator: string,
): Pick<EpochRecord, "handedOverAt"> {
  const position =
    phase !== "opened" ? inheritedPosition : releasedTo === coordinator ? releasePosition : undefined;
  return position === undefined ? {} : { handedOverAt: position };
}

type PromotionFlags = Pick<SealRecord, "unpromotable" | "impaired">;

function promotionFlags({
  state: { site, settings, member },
  view,
  synchronousSet,
}: SwapContext): PromotionFlags {
  const { promotionLimit } = member;
  // The last primary has no delayed data to protect, so a delay in its settings does not keep it from serving again.
  const isDelayed = member.isDelayed === true && synchronousSet.primary !== site;
  const unpromotable =
    isDelayed ||
    member.hasDiverged === true ||
    promotionLimit === "unpromotable" ||
    !settings.candidateSites.includes(site);
  // A restarted agent keeps the flag until it has checked the site again.
  const impaired = promotionLimit === "unchecked" ? isImpaired(site, view) : promotionLimit === "impaired";
  return { ...(unpromotable ? { unpromotable } : {}), ...(impaired ? { impaired } : {}) };
}

const haveSameFlags = (storedSeal: PromotionFlags | undefined, flags: PromotionFlags): boolean =>
  storedSeal?.unpromotable === flags.unpromotable && storedSeal?.impaired === flags.impaired;

/** Between failovers the flags tell the primary to keep this site out of the synchronous set. The rest of the record stays as it is. */
function publishPromotionFlags(context: SwapContext): ProposedSwap | null {
  const { site, member } = context.state;
  const storedSeal = context.view.seals[site]?.value;
  const flags = promotionFlags(context);
  if (member.role === "down" || haveSameFlags(storedSeal, flags)) return null;
  const { epoch = 0, history = [] } = storedSeal ?? {};
  return { purpose: "seal", write: { seal: { site, epoch, history, ...flags } } };
}

function publishSeal(context: SwapContext): ProposedSwap | null {
  const { state, view, epochRecord } = context;
  const { member, site } = state;
  if (
    member.role === "down" ||
    member.sealedEpoch !== epochRecord.epoch ||
    member.promotedEpoch === epochRecord.epoch
  )
    return null;
  if (epochRecord.primary === site) return null;
  const seal: SealRecord = {
    site,
    epoch: epochRecord.epoch,
    history: member.logHistory,
    ...promotionFlags(context),
    ...(member.isLogIncomplete === true ? { incomplete: true } : {}),
    ...(isReverted(state) ? { reverted: true } : {}),
    ...(isShortened(state) ? { shortened: true } : {}),
    ...restartFlags(state),
  };
  const storedSeal = view.seals[site]?.value;
  // A failover may be waiting for a delayed standby to have its delay removed or to report the end of its WAL.
  const hasSealChanged =
    !haveSameFlags(storedSeal, seal) || (storedSeal?.history.length === 0 && seal.history.length > 0);
  const isNewlyReverted = seal.reverted === true && storedSeal?.reverted !== true;
  if (
    storedSeal?.epoch === epochRecord.epoch &&
    !(epochRecord.phase === "sealing" && (hasSealChanged || isNewlyReverted))
  )
    return null;
  return { purpose: "seal", write: { seal } };
}

/** How long a failover waits for a better site, such as a primary that is restarting, before it promotes an impaired one. */
export const LAST_RESORT_WAIT_MS = 10_000;

function awaitsUnimpairedSite({ state, view, epochRecord, nowMs }: SwapContext): boolean {
  const impairedSeal = state.impairedSeal;
  if (impairedSeal?.epoch === epochRecord.epoch && nowMs - impairedSeal.seenAtMs >= LAST_RESORT_WAIT_MS)
    return false;
  return promotableSites(state.settings.candidateSites, view).some(
    (site) => !isImpaired(site, view) && view.seals[site]?.value.epoch !== epochRecord.epoch,
  );
}

/**
 * With enforced regions, returns the standbys in the old primary's region. They are preferred, because the primary then
 * stays near its clients. A planned handover has its own target.
 */
function neighboursOfOldPrimary({ state, view, epochRecord, synchronousSet }: SwapContext): string[] {
  const { candidateSites, regions } = state.settings;
  if (epochRecord.handedOverAt !== undefined || synchronousSet.degraded === true) return [];
  return neighboursOf(regions, synchronousSet.primary, promotableSites(candidateSites, view));
}

const isWaitRunning = ({ state, nowMs }: SwapContext): boolean =>
  nowMs < (state.failoverWait?.untilMs ?? nowMs);

/** A neighbour is not a voter, and may have failed with the primary, so the wait for its seal is short. */
function awaitsNeighbour(context: SwapContext, neighbours: readonly string[]): boolean {
  const { view, epochRecord } = context;
  const isUnsealed = (site: string) => view.seals[site]?.value.epoch !== epochRecord.epoch;
  return isWaitRunning(context) && neighbours.some(isUnsealed);
}

function namePrimary(context: SwapContext): ProposedSwap | null {
  const { rules, state, view, epochRecord, synchronousSet } = context;
  if (epochRecord.coordinator !== state.site) return null;
  const { candidateSites } = state.settings;
  const hasOwnSeal = view.seals[state.site]?.value.epoch === epochRecord.epoch;
  const runningWorkflow = view.runningWorkflow?.value;
  const switchoverTarget = runningWorkflow?.ended === null ? runningWorkflow.request.to : null;
  // In a handover, wait for this site's own seal. The old primary or another standby may seal first, and would
  // otherwise be chosen.
  const willSeal =
    state.member.role !== "down" || (state.member.isAliveButSlow === true && switchoverTarget === state.site);
  if (epochRecord.after === null && !hasOwnSeal && willSeal) return null;
  if (isForcedRecovery(context) && !hasOwnSeal) return null;
  if (isRestartedPrimaryUnchecked(view) && isWaitRunning(context)) return null;
  const neighbours = neighboursOfOldPrimary(context);
  // Ties go to the switchover's target, whichever site coordinates, and then to the site that received the lease.
  const preferredSites = [
    ...(switchoverTarget === null ? neighbours : [switchoverTarget]),
    ...(epochRecord.after === null ? [epochRecord.coordinator] : []),
    ...candidateSites,
  ];
  const choice = choosePrimaryAvoidingImpaired(
    rules,
    epochRecord,
    synchronousSet,
    currentSeals(view),
    preferredSites,
  );
  if (choice.kind === "wait") return null;
  if (isImpaired(choice.primary, view) && awaitsUnimpairedSite(context)) return null;
  const leavesRegion = !sharesRegion(state.settings.regions, choice.primary, synchronousSet.primary);
  if (switchoverTarget === null && leavesRegion && awaitsNeighbour(context, neighbours)) return null;
  const namedRecord: EpochRecord = { ...epochRecord, phase: "named", primary: choice.primary };
  return {
    purpose: "name-primary",
    write: {
      epoch: withUncheckedVoters(rules, namedRecord, synchronousSet, currentSeals(view)),
      lease: newLease(epochRecord.epoch, choice.primary, state.settings.timings),
    },
  };
}

/**
 * Counts consecutive false alarms among the epochs started by a silence. A failed or partitioned primary cannot seal in
 * the failover that it caused, so one that does was only slow. The count resets after a stable period
 * (src/failover/agent/lease/synchronous-set.ts).
 */
function falseAlarmsOf({ epochRecord, view, synchronousSet }: SwapContext): number {
  const { falseAlarms = 0, after: previousLease } = epochRecord;
  if (previousLease === null) return falseAlarms; // handed over
  return view.seals[synchronousSet.primary]?.value.epoch === epochRecord.epoch ? falseAlarms + 1 : 0;
}

function openEpoch(context: SwapContext): ProposedSwap | null {
  const { rules, state, epochRecord, nowMs } = context;
  const { member, site, settings } = state;
  const { synchronousStandbys } = member;
  if (epochRecord.primary !== site || member.role !== "primary" || member.promotedEpoch !== epochRecord.epoch)
    return null;
  if (synchronousStandbys === null) return null;
  if (settings.regions !== undefined) {
    const opening = openingStandbys(rules, state, nowMs);
    if (opening === null || !isOpeningSet(synchronousStandbys, opening)) return null;
  }
  const { givenUp: _givenUp, falseAlarms: _falseAlarms, ...baseRecord } = epochRecord;
  const falseAlarms = falseAlarmsOf(context);
  const plannedAcknowledgements = settings.acknowledgements;
  const acknowledgements =
    whenReplicaLostNow(state) === "continue"
      ? Math.min(plannedAcknowledgements, synchronousStandbys.length)
      : plannedAcknowledgements;
  if (!rules.isProtected(synchronousStandbys, member.standbysPastPromotion, acknowledgements)) return null;
  return {
    purpose: "open",
    write: {
      epoch: { ...baseRecord, phase: "opened", ...(falseAlarms === 0 ? {} : { falseAlarms }) },
      opened: {
        epoch: epochRecord.epoch,
        primary: site,
        standbys: synchronousStandbys,
        acknowledgements,
        ...(context.synchronousSet.degraded === true ? { degraded: true } : {}),
      },
    },
  };
}

function releaseLease({ state, epochRecord, lease }: SwapContext): ProposedSwap | null {
  const { holder } = state;
  if (holder.kind !== "releasing" || !holder.isFenceClosed || holder.epoch !== epochRecord.epoch) return null;
  if (lease.value.releasedTo !== null) return null;
  const releasedLease = { ...lease.value, nonce: 0, releasedTo: holder.successor };
  const finalPosition = holder.finalPosition ?? null;
  return {
    purpose: "release",
    write: {
      lease: finalPosition === null ? releasedLease : { ...releasedLease, releasedAt: finalPosition },
    },
  };
}
