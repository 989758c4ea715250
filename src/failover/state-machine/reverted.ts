// Decides whether the local member has lost flushed writes, and what the primary publishes to show that (docs/adr/0067). Pure.
//
// The primary publishes a site's flush counter or log position only once it is on that site's disk. Whatever crashes, therefore:
//
//   published[site] <= the member's own value, unless the member has lost something that it had synced
import type { FlushCountersRecord } from "../../core/failover/epoch-records.ts";
import { hasDoubt, isRolledBack } from "../../core/failover/log-doubts.ts";
import type { ReplicationView } from "../../engines/contracts/engine.ts";
import { mayCommitAlone } from "../../engines/contracts/observation.ts";
import { isLogPrefix } from "./choose-primary.ts";
import type { FailoverState } from "./site-state.ts";

type LocalState = Pick<FailoverState, "site" | "member" | "view">;

type PrimaryLog = Pick<
  ReplicationView,
  "flushed" | "durable" | "standbys" | "flushCounters" | "acknowledgement" | "bypass"
>;

/** Returns the record that the primary `site` publishes after an observation. */
export function nextFlushCounters(
  previous: FlushCountersRecord | undefined,
  site: string,
  epoch: number,
  log: PrimaryLog,
): FlushCountersRecord {
  if (log.flushCounters === undefined) {
    const earlier = previous?.epoch === epoch ? previous.positions : undefined;
    return { epoch, counters: {}, positions: nextPositions(earlier ?? {}, site, log) };
  }
  const { peers, ownOnDisk, degradedOnDisk } = log.flushCounters;
  const degradedField = degradedOnDisk === undefined ? {} : { degradedCounter: degradedOnDisk };
  return { epoch, counters: { ...peers, [site]: ownOnDisk }, ...degradedField };
}

/**
 * Only replayed and durable positions count, because a flushed one can end inside a record, which a restart discards. A
 * standby's position stays when it disconnects. The primary's own covers only what it may have acknowledged, because a rewind
 * removes the rest on purpose. If the primary's own log goes back, as with MariaDB's RESET MASTER, no position proves
 * anything until that log has passed its old end.
 */
function nextPositions(
  earlier: Readonly<Record<string, number>>,
  site: string,
  log: PrimaryLog,
): Record<string, number> {
  const { flushed, durable = 0, standbys } = log;
  const positions = new Map(Object.entries(earlier));
  const raise = (holder: string, position: number) =>
    positions.set(holder, Math.max(positions.get(holder) ?? 0, position));
  const commitsAlone = mayCommitAlone(log);
  if (commitsAlone) raise(site, durable);
  for (const standby of standbys) {
    if (standby.state !== "streaming") continue;
    const position = Math.max(standby.replayed, standby.synchronous ? (standby.durable ?? 0) : 0);
    raise(standby.name, position);
    if (standby.synchronous || commitsAlone)
      raise(site, Math.min(Math.max(position, durable), standby.flushed, flushed));
  }
  const isReset = flushed < (positions.get(site) ?? 0);
  for (const [holder, position] of positions)
    if (holder !== site)
      positions.set(holder, isReset ? Number.MAX_SAFE_INTEGER : Math.min(position, flushed));
  return Object.fromEntries(positions);
}

/** Once a later epoch has opened, the loss has been accepted or another site has the writes. */
const isReportedByPeer = ({ member, view }: LocalState): boolean =>
  member.revertedEpoch !== undefined && member.revertedEpoch >= (view?.opened?.value.epoch ?? 0);

const publishedInOpenedEpoch = ({ view }: LocalState): FlushCountersRecord | undefined =>
  view?.flushCounters?.epoch === view?.opened?.value.epoch ? view?.flushCounters : undefined;

/** Returns the position that the local member has published as the opened epoch's primary, or 0. */
export const publishedPositionOf = (state: LocalState): number =>
  state.member.promotedEpoch === publishedInOpenedEpoch(state)?.epoch
    ? (publishedInOpenedEpoch(state)?.positions?.[state.site] ?? 0)
    : 0;

const isBelow = (own: number | undefined, published = 0): boolean => own !== undefined && own < published;

function isBelowPublished(state: LocalState): boolean {
  const { site, member, view } = state;
  const published = publishedInOpenedEpoch(state);
  // A replica that has followed a later epoch may be a replacement, whose counter of degraded flushes starts at 0.
  const isLastPrimary =
    site === view?.opened?.value.primary && member.logHistory.at(-1)?.branch === published?.epoch;
  return (
    isBelow(member.flushCounter, published?.counters[site]) ||
    (isLastPrimary && isBelow(member.degradedFlushCounter, published?.degradedCounter))
  );
}

/** Exact for a sealed member. The report on one that is replicating can be older than the published value. */
export const isReverted = (state: LocalState): boolean => isReportedByPeer(state) || isBelowPublished(state);

/** Like `isReverted`, for any member: one that is replicating has had its counter checked by its source. */
export const isKnownReverted = (state: LocalState): boolean =>
  state.member.followedEpoch === null ? isReverted(state) : isReportedByPeer(state);

/** Returns what the site's stored seal shows it to have replayed in this failover, or 0 if its log may since have been cut on purpose. */
export function replayedBySeal({ site, member, view }: LocalState): number {
  const seal = view?.seals[site]?.value;
  const openedEpoch = view?.opened?.value.epoch ?? 0;
  if (seal === undefined || seal.epoch <= Math.max(openedEpoch, member.attachedEpoch ?? 0)) return 0;
  return seal.history.at(-1)?.branch === member.logHistory.at(-1)?.branch ? (seal.replayed ?? 0) : 0;
}

/** Whether a sealed log ends before a position that it once had. One with a later branch may have been rewound on purpose. */
export function isShortened(state: LocalState): boolean {
  const published = publishedInOpenedEpoch(state);
  const lastBranch = state.member.logHistory.at(-1);
  return (
    isBelow(lastBranch?.upTo, replayedBySeal(state)) ||
    (lastBranch?.branch === published?.epoch && isBelow(lastBranch?.upTo, published?.positions?.[state.site]))
  );
}

/** Like `isShortened`, for any member. The report on one whose log is growing can be older than the published position. */
export const isKnownShortened = (state: LocalState): boolean =>
  state.member.role === "standby" && state.member.followedEpoch === null && isShortened(state);

/** Whether a site that is about to be promoted no longer has the log for which it was chosen. A torn record is no part of that. */
export function hasLostSeal(state: LocalState): boolean {
  const { site, member, view } = state;
  const epochRecord = view?.epoch?.value;
  if (epochRecord?.phase !== "named") return false;
  // The sealed epoch is in the agent's own file, so this also holds for a site whose disk is empty.
  if (member.sealedEpoch < epochRecord.epoch) return true;
  const seal = view?.seals[site]?.value;
  if (member.role !== "standby" || seal?.epoch !== epochRecord.epoch) return false;
  const end = seal.history.at(-1);
  const isShorter =
    end !== undefined &&
    !isLogPrefix([{ ...end, upTo: Math.min(end.upTo, seal.replayed ?? end.upTo) }], member.logHistory);
  return isShorter || (isReverted(state) && !hasDoubt(seal, "reverted"));
}

/**
 * Returns the number of divergent transactions to record for a rejoin in `epoch`, or null if it is unknown. Writes that
 * were rolled back are in no log, so after an accepted loss the count of a rolled-back site proves nothing.
 */
export function divergentCountToRecord(
  { site, view }: Pick<LocalState, "site" | "view">,
  { epoch, divergent }: { readonly epoch: number; readonly divergent: number | null },
): number | null {
  const seal = view?.seals[site]?.value;
  const wasRolledBack = seal?.epoch === epoch && isRolledBack(seal);
  return wasRolledBack && view?.epoch?.value.acceptedLoss !== null ? null : divergent;
}
