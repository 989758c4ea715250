// Decides whether the local member has lost flushed writes, and what the primary publishes to show that (docs/adr/0067). Pure.
//
// The primary publishes a site's flush counter or log position only once it is on that site's disk. Whatever crashes, therefore:
//
//   published[site] <= the member's own value, unless the member has lost something that it had synced
import type { FlushCountersRecord } from "../../core/failover/epoch-records.ts";
import type { ReplicationView } from "../../engines/contracts/engine.ts";
import type { FailoverState } from "./site-state.ts";

type LocalState = Pick<FailoverState, "site" | "member" | "view">;

/**
 * Returns the record that the primary `site` publishes after an observation. A standby's position is the one that it has
 * replayed, because what it has flushed can end inside a record, which a restart discards. The primary has whatever it
 * has sent. A position stays when its standby disconnects, and goes back only with the primary's own, as when a DBA drops a
 * GTID domain.
 */
export function nextFlushCounters(
  previous: FlushCountersRecord | undefined,
  site: string,
  epoch: number,
  { flushed, standbys, flushCounters }: Pick<ReplicationView, "flushed" | "standbys" | "flushCounters">,
): FlushCountersRecord {
  if (flushCounters !== undefined) {
    const { peers, ownOnDisk, degradedOnDisk } = flushCounters;
    const degradedField = degradedOnDisk === undefined ? {} : { degradedCounter: degradedOnDisk };
    return { epoch, counters: { ...peers, [site]: ownOnDisk }, ...degradedField };
  }
  const positions = new Map(
    Object.entries((previous?.epoch === epoch ? previous.positions : undefined) ?? {}),
  );
  for (const { name, state, replayed } of standbys)
    if (state === "streaming")
      for (const holder of [name, site])
        positions.set(holder, Math.max(positions.get(holder) ?? 0, replayed));
  const bounded = [...positions].map(([holder, position]) => [holder, Math.min(position, flushed)]);
  return { epoch, counters: {}, positions: Object.fromEntries(bounded) };
}

/** Once a later epoch has opened, the loss has been accepted or another site has the writes. */
const isReportedByPeer = ({ member, view }: LocalState): boolean =>
  member.revertedEpoch !== undefined && member.revertedEpoch >= (view?.opened?.value.epoch ?? 0);

const publishedInOpenedEpoch = ({ view }: LocalState): FlushCountersRecord | undefined =>
  view?.flushCounters?.epoch === view?.opened?.value.epoch ? view?.flushCounters : undefined;

const isBelow = (own: number | undefined, published = 0): boolean => own !== undefined && own < published;

function isBelowPublished(state: LocalState): boolean {
  const { site, member, view } = state;
  const published = publishedInOpenedEpoch(state);
  return (
    isBelow(member.flushCounter, published?.counters[site]) ||
    (site === view?.opened?.value.primary && isBelow(member.degradedFlushCounter, published?.degradedCounter))
  );
}

/** Exact for a sealed member. The report on one that is replicating can be older than the published value. */
export const isReverted = (state: LocalState): boolean => isReportedByPeer(state) || isBelowPublished(state);

/** Like `isReverted`, for any member: one that is replicating has had its counter checked by its source. */
export const isKnownReverted = (state: LocalState): boolean =>
  state.member.followedEpoch === null ? isReverted(state) : isReportedByPeer(state);

/** Whether a sealed log ends before a position that it once had. One with a later branch may have been rewound on purpose. */
export function isShortened(state: LocalState): boolean {
  const published = publishedInOpenedEpoch(state);
  const lastBranch = state.member.logHistory.at(-1);
  return (
    lastBranch?.branch === published?.epoch && isBelow(lastBranch?.upTo, published?.positions?.[state.site])
  );
}

/** Like `isShortened`, for any member. The report on one whose log is growing can be older than the published position. */
export const isKnownShortened = (state: LocalState): boolean =>
  state.member.role === "standby" && state.member.followedEpoch === null && isShortened(state);
