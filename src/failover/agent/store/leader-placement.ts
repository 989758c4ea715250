// Keeps the store's leader near the primary, whose renewals all pass through it. Only the leader's own agent can move it.
//
//   a leader that is distant from the primary ──► the primary's site ──► the nearest other voter, unless that is distant too
//
// The second move spares a failover the election. The primary's agent makes it, because it knows which sites it reaches.
import { delayBetween, planLeaseTimings } from "../../../core/failover/link-timings.ts";
import type { Outcome, Reading } from "../../../core/outcome.ts";
import { linkBetween, type Plan, siteOf } from "../../../core/plan/plan.ts";
import type { MemberObservation } from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import { fetchPeerStatus, type PeerAgent } from "../loop/peer-status.ts";

export interface StoreLeaderInputs {
  readonly view: Pick<ClusterView, "epoch" | "lease"> | null;
  readonly storeMember: Reading<MemberObservation>;
}

/** Returns the sites that should lead the store instead of this one, the best first. Pure. */
export function storeLeaderTargets(
  plan: Plan,
  site: string,
  { view, storeMember }: StoreLeaderInputs,
): readonly string[] {
  const { phase, primary = null } = view?.epoch?.value ?? {};
  const isLeader = storeMember.kind === "known" && storeMember.value.role === "leader";
  if (!isLeader || phase !== "opened" || primary === null) return [];
  const isNear = (other: string) => delayBetween(plan, primary, other).excessRoundTripMs === undefined;
  if (primary !== site) {
    // A primary with a shorter ticket runs release 0.1.0 or an older plan, and would hand the leadership straight back.
    const knowsDistance = (view?.lease?.value.ticketMs ?? 0) >= planLeaseTimings(plan).ticketMs;
    return isNear(site) || !knowsDistance ? [] : [primary];
  }
  // A voter in the primary's region may fail together with it. Of equally near ones, a data site comes first.
  const sharesRegion = (other: string) => Number(siteOf(plan, other).region === siteOf(plan, site).region);
  const isWitness = (other: string) => Number(siteOf(plan, other).witness === true);
  const roundTripMs = (other: string) => linkBetween(plan, site, other).roundTripMs;
  return plan.sites
    .map(({ name }) => name)
    .filter((name) => name !== site && isNear(name))
    .toSorted((a, b) => isWitness(a) - isWitness(b) || b.localeCompare(a))
    .toSorted((a, b) => sharesRegion(a) - sharesRegion(b) || roundTripMs(a) - roundTripMs(b));
}

export interface StoreLeaderOptions {
  readonly plan: Plan;
  readonly site: string;
  readonly voters: readonly PeerAgent[];
  readonly inputs: () => StoreLeaderInputs;
  readonly moveLeader: (to: string, signal: AbortSignal) => Promise<Outcome>;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

const POLL_MS = 900;
/** The leader is moved only after this many consecutive polls, to avoid interfering with a change in progress. */
const POLLS_BEFORE_MOVE = 3;

export async function placeStoreLeader(options: StoreLeaderOptions): Promise<void> {
  const { plan, site, voters, inputs, moveLeader, clock, log, signal } = options;
  const targets = () => storeLeaderTargets(plan, site, inputs());

  /** The store accepts no write while it waits for a new leader that is down. */
  async function isInContact(name: string): Promise<boolean> {
    const peer = voters.find((voter) => voter.name === name);
    if (peer === undefined) return false;
    const status = await fetchPeerStatus(peer, signal);
    return typeof status !== "string" && status.recovery?.store.inContact === true;
  }

  let consecutivePolls = 0;
  while (!signal.aborted) {
    await coalescedSleep(clock, POLL_MS, signal);
    const candidates = targets();
    consecutivePolls = candidates.length === 0 ? 0 : consecutivePolls + 1;
    if (consecutivePolls < POLLS_BEFORE_MOVE) continue;
    consecutivePolls = 0;
    const contacts = await Promise.all(candidates.map(isInContact));
    const to = candidates[contacts.indexOf(true)];
    if (to === undefined || !targets().includes(to) || signal.aborted) continue;
    const outcome = await moveLeader(to, signal);
    if (outcome.kind === "done") log.emit({ event: "store-leader-moved", to });
    else if (!signal.aborted) log.warning(`cannot move the etcd leader to ${to}: ${outcome.failure.what}`);
  }
}
