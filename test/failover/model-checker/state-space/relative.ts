// Reduces equivalent worlds to one canonical form. Within a site, times become ages on its own clock, capped where they
// stop mattering; nonces that will not be compared again become 0; and messages that can only be rejected become one
// constant. Across a world, revisions and nonces become their ranks among those that still occur. The result is an
// ordinary world, on which the production functions run unchanged. relative.test.ts takes steps in both forms and
// compares them.
import { silenceTimeoutMs, failoverTimeoutMs } from "../../../../src/core/failover/lease-timings.ts";
import type { LeaseTimings } from "../../../../src/core/failover/epoch-records.ts";
import type { LeaseHolder } from "../../../../src/failover/state-machine/lease-holder.ts";
import type { FailoverAction, FailoverState } from "../../../../src/failover/state-machine/site-state.ts";
import type { FailoverSwap, ClusterView } from "../../../../src/failover/state-machine/cluster-view.ts";
import { siteName, TICK_MS } from "../model.ts";
import { NEWEST } from "./ranks.ts";
import { isRefused } from "../store.ts";
import type { Link, WorldSite } from "../world.ts";

/** Every site's clock in any relative world. */
export const CLOCK = 1_000;
const NEXT_NONCE = NEWEST + 1;
const NOW_MS = CLOCK * TICK_MS;

export function relativeSite(site: WorldSite, view: ClusterView | null): WorldSite {
  const shift = CLOCK - site.clock;
  const live = liveNonces(site);
  const { grants, ...rest } = site;
  const { agent } = site;
  return {
    ...rest,
    ...(grants !== undefined && live.has(grants.nonce) && { grants }),
    clock: CLOCK,
    nextNonce: NEXT_NONCE,
    agent: agent === null ? null : relativeAgent(agent, shift * TICK_MS, view),
    renewals: relativeLink(site.renewals, live),
    swaps: relativeLink(site.swaps, live),
    tickets: site.tickets
      .filter(({ nonce }) => live.has(nonce))
      .map(({ nonce, until }) => ({ nonce, until: until + shift })),
    fence: site.fence.map(({ epoch, until }) => ({ epoch, until: until + shift })),
  };
}

function relativeAgent(agent: FailoverState, shiftMs: number, view: ClusterView | null): FailoverState {
  const { timings } = agent.settings;
  /** Ages beyond `oldMs` are equivalent. */
  const since = (ms: number, oldMs: number) => Math.max(ms + shiftMs, NOW_MS - oldMs);
  const { leaseSighting, expiryWait, pendingSwap, storeReadAtMs, failoverWait } = agent;
  // Opening an epoch may count one more false alarm under the same lease.
  const silenceMs = silenceTimeoutMs(timings, (view?.epoch?.value.falseAlarms ?? 0) + 1);
  const stuckMs = failoverTimeoutMs(timings, view?.epoch?.value.givenUp);
  const waitMs = timings.ticketMs + timings.fenceMs + timings.marginMs;
  return {
    ...agent,
    view,
    storeReadAtMs: storeReadAtMs === null ? null : since(storeReadAtMs, 2 * timings.renewalMs + TICK_MS),
    leaseSighting: leaseSighting && {
      ...leaseSighting,
      firstSeenAtMs: since(leaseSighting.firstSeenAtMs, waitMs),
      ...(leaseSighting.grantedAtMs !== undefined && {
        grantedAtMs: since(leaseSighting.grantedAtMs, waitMs),
      }),
      silentSinceMs: since(leaseSighting.silentSinceMs, Math.max(silenceMs, stuckMs)),
    },
    expiryWait: expiryWait && { ...expiryWait, sinceMs: since(expiryWait.sinceMs, waitMs) },
    ...(failoverWait && { failoverWait: { ...failoverWait, untilMs: since(failoverWait.untilMs, 0) } }),
    holder: relativeHolder(agent.holder, timings, since),
    pendingSwap: pendingSwap && {
      ...pendingSwap,
      sentAtMs: since(pendingSwap.sentAtMs, 2 * timings.renewalMs),
    },
    nextNonce: NEXT_NONCE,
  };
}

function relativeHolder(
  holder: LeaseHolder,
  timings: LeaseTimings,
  since: (ms: number, oldMs: number) => number,
): LeaseHolder {
  if (holder.kind !== "holding") return holder;
  const { pendingAttempts, unconfirmedRenewal, nextRenewalAtMs, lastCommitAtMs } = holder;
  const sentMs = Math.max(timings.ticketMs, timings.renewalMs);
  return {
    ...holder,
    pendingAttempts: pendingAttempts.map((each) => ({ ...each, sentAtMs: since(each.sentAtMs, sentMs) })),
    // Only the kernel tracks whether the ticket has expired.
    unconfirmedRenewal: unconfirmedRenewal && { ...unconfirmedRenewal, sentAtMs: NOW_MS },
    nextRenewalAtMs: since(nextRenewalAtMs, 0),
    lastCommitAtMs: lastCommitAtMs === null ? null : since(lastCommitAtMs, timings.proofOfLifeMs),
  };
}

/** Returns the nonces that the agent may still confirm, or use to recognise a reply as its own. */
function liveNonces({ agent, queue }: WorldSite): Set<number> {
  const live = new Set<number>();
  if (agent === null) return live;
  if (agent.pendingSwap !== null) live.add(agent.pendingSwap.nonce);
  if (agent.holder.kind === "holding") {
    for (const { nonce } of agent.holder.pendingAttempts) live.add(nonce);
    if (agent.holder.unconfirmedRenewal !== null) live.add(agent.holder.unconfirmedRenewal.nonce);
  }
  for (const action of queue) for (const nonce of noncesOf(action)) live.add(nonce);
  return live;
}

const noncesOf = (action: FailoverAction): number[] =>
  action.do === "swap" ? [action.swap.nonce] : "nonce" in action ? [action.nonce] : [];

function relativeLink(link: Link | null, live: ReadonlySet<number>): Link | null {
  if (link === null) return null;
  const { message, reply } = link;
  const known = (nonce: number) => (live.has(nonce) ? nonce : 0);
  const nonce = known(message.nonce);
  if (reply !== null) {
    const { swapped, revision, lease } = reply;
    const normalisedLease = lease && { ...lease, value: { ...lease.value, nonce: known(lease.value.nonce) } };
    return {
      message: { kind: message.kind, nonce, swap: SETTLED },
      // The agent ignores the success of an attempt that it has forgotten.
      reply: { swapped, revision: swapped && nonce === 0 ? 0 : revision, lease: normalisedLease },
    };
  }
  if (isDoomed(message.swap)) return { ...link, message: { kind: message.kind, nonce, swap: DOOMED } };
  const { write } = message.swap;
  const lease = write.lease && { ...write.lease, nonce: known(write.lease.nonce) };
  const swap = { ...message.swap, nonce, write: { ...write, ...(lease === undefined ? {} : { lease }) } };
  return { ...link, message: { ...message, nonce, swap } };
}

/** A swap that can only be rejected. */
const DOOMED: FailoverSwap = {
  nonce: 0,
  purpose: "start-failover",
  compare: [{ key: "lease", revision: -1 }],
  write: {},
};
/** A swap that was already applied or rejected, so that only its reply matters. */
const SETTLED: FailoverSwap = { ...DOOMED, compare: [] };

const isDoomed = ({ compare }: FailoverSwap): boolean => compare[0]?.revision === -1;

export const isPending = ({ renewals, swaps }: WorldSite): boolean =>
  [renewals, swaps].some((link) => link !== null && link.reply === null && !isDoomed(link.message.swap));

/** Revisions only grow, so a swap that would be rejected now will always be rejected. */
export function doomedSite(site: WorldSite, store: ClusterView): WorldSite {
  const doomed = (link: Link | null): Link | null =>
    link?.reply === null && !isDoomed(link.message.swap) && isRefused(store, link.message.swap)
      ? { ...link, message: { ...link.message, swap: DOOMED } }
      : link;
  const [renewals, swaps] = [doomed(site.renewals), doomed(site.swaps)];
  return renewals === site.renewals && swaps === site.swaps ? site : { ...site, renewals, swaps };
}

/**
 * Reduces the store to what one site can use: the lease without its nonce, its own seal, and other sites' seals of this
 * epoch.
 */
export function relativeView(view: ClusterView, index: number): ClusterView {
  const own = siteName(index);
  return {
    ...relativeStore(view),
    lease: view.lease && { ...view.lease, value: { ...view.lease.value, nonce: 0 } },
    seals: Object.fromEntries(
      sealsIn(view)
        .filter(([site, { value }]) => site === own || value.epoch === view.epoch?.value.epoch)
        .map(([site, seal]) => [site, site === own ? seal : { ...seal, revision: 0 }]),
    ),
  };
}

/** Seals of older epochs lose their epoch and history; only their existence and their flag remain. */
export function relativeStore(store: ClusterView): ClusterView {
  return { ...store, revision: NEWEST, seals: Object.fromEntries(sealsIn(store)) };
}

const sealsIn = (view: ClusterView): [string, ClusterView["seals"][string]][] =>
  Object.keys(view.seals)
    .toSorted()
    .map((site) => {
      const seal = view.seals[site] as ClusterView["seals"][string];
      const current = seal.value.epoch === view.epoch?.value.epoch;
      return [site, current ? seal : { ...seal, value: { ...seal.value, epoch: 0, history: [] } }];
    });

export const withoutNonce = (store: ClusterView): ClusterView => ({
  ...store,
  lease: store.lease && { ...store.lease, value: { ...store.lease.value, nonce: 0 } },
});
