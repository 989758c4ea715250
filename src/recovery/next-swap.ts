// Which swap an agent makes next, if any: one at a time, each compared as rules.ts says. A table by the epoch's phase.
import { newLease, silentAfterMs, stuckAfterMs } from "../domain/lease-timings.ts";
import type { EpochRecord, LeaseRecord, OpenedSet, Seal } from "../domain/primaryship.ts";
import { choosePrimary } from "./choose-primary.ts";
import type { Rules } from "./rules.ts";
import type { SiteDecision, SiteState } from "./site-state.ts";
import { type Held, type RecoveryView, revisionOf, sealsOf, type SwapPurpose, type Written } from "./view.ts";

interface Wanted {
  readonly purpose: SwapPurpose;
  readonly write: Written;
}

interface Current {
  readonly rules: Rules;
  readonly state: SiteState;
  readonly view: RecoveryView;
  readonly record: EpochRecord;
  readonly lease: Held<LeaseRecord>;
  readonly opened: OpenedSet;
  readonly nowMs: number;
  /** A read has just come: only then may a silence be acted on, because it runs only while the store answers. */
  readonly justRead: boolean;
}

/**
 * A swap that has had no answer for this many renewals no longer keeps the next one from being sent. Should it arrive late, it is refused,
 * because it compares revisions that have changed by then.
 */
export const PATIENCE_RENEWALS = 2;

export function nextSwap(rules: Rules, state: SiteState, nowMs: number, justRead: boolean): SiteDecision {
  const { view, swap, settings } = state;
  const nothing: SiteDecision = { state, actions: [] };
  if (view?.epoch == null || view.lease === null || view.opened === null) return nothing;
  if (swap !== null && nowMs - swap.sentAtMs < PATIENCE_RENEWALS * settings.timings.renewalMs) return nothing;
  const record = view.epoch.value;
  const lease = view.lease;
  const wanted = BY_PHASE[record.phase]({
    rules,
    state,
    view,
    record,
    lease,
    opened: view.opened.value,
    nowMs,
    justRead,
  });
  if (wanted === null) return nothing;
  return sent(rules, state, view, wanted, nowMs);
}

function sent(
  rules: Rules,
  state: SiteState,
  view: RecoveryView,
  wanted: Wanted,
  nowMs: number,
): SiteDecision {
  const nonce = state.nextNonce;
  const compare = rules
    .compared(wanted.purpose, state.site)
    .map((key) => ({ key, revision: revisionOf(view, key) }));
  return {
    state: {
      ...state,
      swap: { nonce, purpose: wanted.purpose, sentAtMs: nowMs },
      nextNonce: nonce + 1,
    },
    actions: [{ do: "swap", swap: { nonce, purpose: wanted.purpose, compare, write: wanted.write } }],
  };
}

/**
 * This site takes over now, whatever the silence; the old lease is waited for all the same. Also while a takeover waits for
 * seals that do not come: with a loss accepted the next epoch needs fewer.
 */
export function takeOver(
  rules: Rules,
  state: SiteState,
  acceptedLoss: EpochRecord["acceptedLoss"],
  leaseRevision: number | null,
  nowMs: number,
): SiteDecision {
  const { view, swap, holder } = state;
  const nothing: SiteDecision = { state, actions: [] };
  if (view?.epoch == null || view.lease === null || view.opened === null || swap !== null) return nothing;
  if (leaseRevision !== null && view.lease.revision !== leaseRevision) return nothing;
  const record = view.epoch.value;
  // Who serves, or is about to, hands over; who only waits for seals has nothing that could be open.
  if (record.phase === "named" || (record.phase === "opened" && holder.kind !== "none")) return nothing;
  const epoch: EpochRecord = {
    epoch: record.epoch + 1,
    phase: "sealing",
    coordinator: state.site,
    primary: null,
    after: rules.runsOut(record, view.lease, state.site),
    acceptedLoss,
    ...(record.falseAlarms === undefined ? {} : { falseAlarms: record.falseAlarms }),
  };
  const lease = newLease(epoch.epoch, state.site, state.settings.timings);
  const purpose = record.phase === "opened" ? "take" : "retarget";
  return sent(rules, state, view, { purpose, write: { epoch, lease } }, nowMs);
}

const BY_PHASE: Readonly<Record<EpochRecord["phase"], (current: Current) => Wanted | null>> = {
  opened: (current) => releaseOwn(current) ?? take(current) ?? flagOwn(current),
  sealing: (current) => sealOwn(current) ?? name(current) ?? retarget(current),
  named: (current) => sealOwn(current) ?? open(current) ?? retarget(current),
};

function take(current: Current): Wanted | null {
  const { state, view, lease, opened } = current;
  const handedOver = lease.value.releasedTo === state.site;
  if (handedOver) return nextEpoch(current, "take");
  if (view.control?.value.paused === true) return null;
  // Acknowledged by the primary alone: no seals of others would be enough, so its loss is judged first (agent/, loss-watch.ts).
  const automatic = state.settings.trigger === "automatic";
  const mayTake = automatic ? opened.acknowledgements > 0 : servesAgain(current);
  return mayTake && isSilent(current) ? nextEpoch(current, "take") : null;
}

/** Left to a person, whoever served last still has everything that was acknowledged: when its engine is back nobody need decide. */
const servesAgain = ({ rules, state: { site, member }, opened }: Current): boolean =>
  opened.primary === site &&
  member.role !== "down" &&
  rules.countsUpTo(member.history, opened.epoch) !== null;

/**
 * Gives a takeover up whose leader is silent, and begins the next epoch. Coordinator and named primary both renew the lease, so one silence
 * tells of either's death. A new primary from which this site is being copied is not given up: it is there, and only slow. While takeovers
 * are paused another site carries one on once, and then leaves it to a person.
 */
function retarget(current: Current): Wanted | null {
  const { state, view, record } = current;
  if (record.primary !== null && state.member.copiesFrom === record.primary) return null;
  if (view.control?.value.paused === true && (record.givenUp ?? 0) > 0) return null;
  return isSilent(current) ? nextEpoch(current, "retarget") : null;
}

/** When who holds the lease will have been silent for too long, if nothing comes; null: nothing is known of it. */
export function silentAtMs({ sighting, view, settings: { timings } }: SiteState): number | null {
  if (sighting === null || view?.epoch == null) return null;
  const { phase, givenUp, falseAlarms } = view.epoch.value;
  const silentMs = silentAfterMs(timings, falseAlarms);
  // Nobody renews a lease that was handed over: whom it is meant for leads already, and may be as slow as who leads a takeover.
  const handedOverMs = view.lease?.value.releasedTo == null ? 0 : stuckAfterMs(timings);
  const patienceMs = phase === "opened" ? Math.max(silentMs, handedOverMs) : stuckAfterMs(timings, givenUp);
  return sighting.quietFromMs + patienceMs;
}

function isSilent({ state, nowMs, justRead }: Current): boolean {
  const atMs = silentAtMs(state);
  return state.holder.kind === "none" && justRead && atMs !== null && nowMs >= atMs;
}

/** From here on the old holder's renewals fail: the point of no return. */
function nextEpoch({ rules, state, record, lease }: Current, purpose: SwapPurpose): Wanted {
  const epoch: EpochRecord = {
    epoch: record.epoch + 1,
    phase: "sealing",
    coordinator: state.site,
    primary: null,
    after: rules.runsOut(record, lease, state.site),
    acceptedLoss: record.phase === "opened" ? null : record.acceptedLoss,
    ...handedOver(record, lease.value, state.site),
    ...(record.phase === "opened" ? {} : { givenUp: (record.givenUp ?? 0) + 1 }),
    ...(record.falseAlarms === undefined ? {} : { falseAlarms: record.falseAlarms }),
  };
  return { purpose, write: { epoch, lease: newLease(epoch.epoch, state.site, state.settings.timings) } };
}

/**
 * Where the old primary's log ended when it closed its fence for a hand-over; whoever reaches that has every acknowledged write. The
 * epoch that ends a primaryship learns it from the released lease, but only if the lease was released to the site that takes over now.
 * An epoch that continues a takeover keeps what the epoch before it knew, because it is still about the same log.
 */
function handedOver(
  { phase, handedOverAt }: EpochRecord,
  { releasedTo, releasedAt }: LeaseRecord,
  taker: string,
): Pick<EpochRecord, "handedOverAt"> {
  const upTo = phase !== "opened" ? handedOverAt : releasedTo === taker ? releasedAt : undefined;
  return upTo === undefined ? {} : { handedOverAt: upTo };
}

/** The last primary has no delayed data to protect, so a delay in its settings does not keep it from serving again. */
function ownFlag({ state: { site, settings, member }, opened }: Current): Pick<Seal, "unpromotable"> {
  const delayed = member.delayed === true && opened.primary !== site;
  return delayed || !settings.sites.includes(site) ? { unpromotable: true } : {};
}

/** Between failovers the flag tells the primary to keep this site out of the synchronous set. The rest of the record stays as it is. */
function flagOwn(current: Current): Wanted | null {
  const { site, member } = current.state;
  const stored = current.view.seals[site]?.value;
  const flag = ownFlag(current);
  if (member.role === "down" || stored?.unpromotable === flag.unpromotable) return null;
  const { epoch = 0, history = [] } = stored ?? {};
  return { purpose: "seal", write: { seal: { site, epoch, history, ...flag } } };
}

function sealOwn(current: Current): Wanted | null {
  const { state, view, record } = current;
  const { member, site } = state;
  if (member.role === "down" || member.sealedEpoch !== record.epoch || member.promotedEpoch === record.epoch)
    return null;
  if (record.primary === site) return null;
  const seal: Seal = { site, epoch: record.epoch, history: member.history, ...ownFlag(current) };
  const stored = view.seals[site]?.value;
  // A failover may be waiting for a delayed standby: for its delay to be removed, or for the end of its WAL to be known.
  const improved =
    stored?.unpromotable !== seal.unpromotable || (stored?.history.length === 0 && seal.history.length > 0);
  if (stored?.epoch === record.epoch && !(record.phase === "sealing" && improved)) return null;
  return { purpose: "seal", write: { seal } };
}

function name({ rules, state, view, record, opened }: Current): Wanted | null {
  if (record.coordinator !== state.site) return null;
  const { sites } = state.settings;
  const sealed = view.seals[state.site]?.value.epoch === record.epoch;
  const flow = view.flow?.value;
  const named = flow?.ended === null ? flow.request.to : null;
  // Another seal may be there before its own, and would be enough: the old primary's, or that of a standby that has the whole log.
  const willSeal = state.member.role !== "down" || (state.member.busy === true && named === state.site);
  if (record.after === null && !sealed && willSeal) return null;
  // Among equals a switchover's target comes first, whoever coordinates; then the site that the lease was handed over to.
  const preferred = [
    ...(named === null ? [] : [named]),
    ...(record.after === null ? [record.coordinator] : []),
    ...sites,
  ];
  const choice = choosePrimary(rules, record, opened, sealsOf(view), preferred);
  if (choice.kind === "wait") return null;
  return {
    purpose: "name",
    write: {
      epoch: { ...record, phase: "named", primary: choice.primary },
      lease: newLease(record.epoch, choice.primary, state.settings.timings),
    },
  };
}

/**
 * Of the epochs that a silence has begun: a primary that was lost, or cut off, can't seal in the takeover that it has caused. One that
 * does was only slow. Who serves for long forgets them (agent/, quorum-keeping.ts).
 */
function falseAlarmsOf({ record, view, opened }: Current): number {
  const { falseAlarms = 0, after } = record;
  if (after === null) return falseAlarms; // handed over
  return view.seals[opened.primary]?.value.epoch === record.epoch ? falseAlarms + 1 : 0;
}

function open(current: Current): Wanted | null {
  const { rules, state, record } = current;
  const { member, site, settings } = state;
  const { names } = member;
  if (record.primary !== site || member.role !== "primary" || member.promotedEpoch !== record.epoch)
    return null;
  if (names === null) return null;
  const { givenUp: _over, falseAlarms: _known, ...served } = record;
  const falseAlarms = falseAlarmsOf(current);
  const wanted = settings.acknowledgements;
  const acknowledgements = settings.whenReplicaLost === "continue" ? Math.min(wanted, names.length) : wanted;
  if (!rules.isProtected(names, member.flushedBy, acknowledgements)) return null;
  return {
    purpose: "open",
    write: {
      epoch: { ...served, phase: "opened", ...(falseAlarms === 0 ? {} : { falseAlarms }) },
      opened: { epoch: record.epoch, primary: site, standbys: names, acknowledgements },
    },
  };
}

function releaseOwn({ state, record, lease }: Current): Wanted | null {
  const { holder } = state;
  if (holder.kind !== "releasing" || !holder.closed || holder.epoch !== record.epoch) return null;
  if (lease.value.releasedTo !== null) return null;
  const released = { ...lease.value, nonce: 0, releasedTo: holder.to };
  const at = holder.upTo ?? null;
  return {
    purpose: "release",
    write: { lease: at === null ? released : { ...released, releasedAt: at } },
  };
}
