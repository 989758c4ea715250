// Chooses an agent's next compare-and-swap, if any, from the epoch's phase. Swaps are sent one at a time, and safety-rules.ts
// defines the keys that each compares.
import { newLease, silenceTimeoutMs, failoverTimeoutMs } from "../../core/failover/lease-timings.ts";
import type { EpochRecord, LeaseRecord } from "../../core/failover/epoch-records.ts";
import { type ClusterView, keyRevision, type SwapPurpose } from "./cluster-view.ts";
import { silenceStartMs } from "./grants.ts";
import { namePrimary } from "./name-primary.ts";
import { isOpeningSet, openingStandbys } from "./opening-standbys.ts";
import { publishPromotionFlags, publishSeal } from "./publish-seal.ts";
import type { SafetyRules } from "./safety-rules.ts";
import {
  type FailoverDecision,
  type FailoverState,
  hasEndedOwnLease,
  whenReplicaLostNow,
} from "./site-state.ts";
import { isForcedRecovery, type ProposedSwap, type SwapContext } from "./swap-context.ts";
import { renewalPeriodMs } from "../../core/failover/link-timings.ts";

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
    nowMs - pendingSwap.sentAtMs < SWAP_TIMEOUT_RENEWALS * renewalPeriodMs(settings.timings)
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

const inheritedFields = ({
  phase,
  falseAlarms,
  uncheckedVoters,
  unverifiableRestart,
  restartedVoters,
}: EpochRecord): Partial<EpochRecord> => ({
  ...(falseAlarms === undefined ? {} : { falseAlarms }),
  ...(uncheckedVoters === undefined ? {} : { uncheckedVoters }),
  // Standbys may already have been rewound to the primary that an abandoned failover named.
  ...(unverifiableRestart === undefined || phase === "opened" ? {} : { unverifiableRestart }),
  ...(restartedVoters === undefined || phase === "opened" ? {} : { restartedVoters }),
});

const leaseToAwait = (state: FailoverState, lease: EpochRecord["after"]): EpochRecord["after"] =>
  lease !== null && hasEndedOwnLease(state) ? { ...lease, waitMs: 0 } : lease;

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
    after: leaseToAwait(state, rules.leaseToExpire(epochRecord, view.lease, state.site)),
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
  return silenceStartMs(leaseSighting) + timeoutMs;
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
    after: leaseToAwait(state, rules.leaseToExpire(epochRecord, lease, coordinator)),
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
  const { epoch: fromEpoch, unprotected } = context.synchronousSet;
  // The new primary inherits the names until it has checked for itself.
  const unprotectedField = unprotected === undefined ? {} : { unprotected };
  return {
    purpose: "open",
    write: {
      epoch: {
        ...baseRecord,
        phase: "opened",
        ...(falseAlarms === 0 ? {} : { falseAlarms }),
        ...(fromEpoch === epochRecord.epoch - 1 ? {} : { fromEpoch }),
        ...unprotectedField,
      },
      opened: {
        epoch: epochRecord.epoch,
        primary: site,
        standbys: synchronousStandbys,
        acknowledgements,
        ...(context.synchronousSet.degraded === true ? { degraded: true } : {}),
        ...unprotectedField,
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
