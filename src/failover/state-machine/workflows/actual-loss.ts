// Decides what a site's rejoins prove about the data loss of a failover. Pure.
//
// A rejoin counts the transactions that it discards. The count is the loss only if the site still had its whole log, and
// if no earlier rejoin has discarded some without leaving a record.
import type { EpochOpenedRecord, RejoinRecord } from "./history-records.ts";

export interface ActualLoss {
  readonly transactions: number;
  readonly words: string;
}

/** An opened epoch, and the one that its previous primary led. The epochs between them were abandoned. */
export interface EpochChange extends EpochOpenedRecord {
  readonly fromEpoch: number;
}

interface CombinedRejoin extends RejoinRecord {
  /** The record of a rejoin was lost or pruned, so the count may be too low. */
  readonly hasGap: boolean;
}

/**
 * Returns the site's first rejoin after `fromEpoch`, with the counts of all its rejoins until it followed `toEpoch` or a
 * later one. Each abandoned failover may have discarded another part of its log. Returns undefined if it has not rejoined.
 */
export function rejoinAfter(
  rejoins: readonly RejoinRecord[],
  site: string,
  fromEpoch: number,
  toEpoch: number,
): CombinedRejoin | undefined {
  const later = rejoins
    .filter((each) => each.site === site && each.epoch > fromEpoch)
    .toSorted((a, b) => a.epoch - b.epoch);
  const counted = later.slice(0, later.findIndex(({ epoch }) => epoch >= toEpoch) + 1);
  const [first] = counted;
  if (first === undefined) return undefined;
  const isCounted = counted.every(({ divergent }) => divergent !== null);
  const withLoss = counted.filter(({ divergent }) => divergent !== 0);
  return {
    ...first,
    hasGap: counted.some(
      ({ previousEpoch = 0 }, index) => previousEpoch > (counted[index - 1]?.epoch ?? fromEpoch),
    ),
    divergent: isCounted ? counted.reduce((sum, { divergent }) => sum + (divergent ?? 0), 0) : null,
    what: withLoss.length === 0 ? first.what : withLoss.map(({ what }) => what).join("; "),
  };
}

/** Whether the log is known to lack `position`, or already has the new epoch from an earlier attempt, which hides its own end. */
function mayBeRolledBack(
  { logEnd }: RejoinRecord,
  { fromEpoch, epoch }: EpochChange,
  position: number,
): boolean {
  if (logEnd === undefined) return false;
  const { branch, upTo } = logEnd;
  return branch === fromEpoch ? upTo < position : branch < fromEpoch || branch >= epoch;
}

/**
 * If `hasAllWrites`, the sealed logs held every write that a standby had confirmed. A client can still have been told of
 * another commit, if that did not wait for a standby, and an isolated primary cannot report such commits.
 * `lastKnownPosition` is the last position that the old primary published.
 */
export function actualLossOf(
  change: EpochChange,
  hasAllWrites: boolean,
  rejoins: readonly RejoinRecord[],
  lastKnownPosition = 0,
): ActualLoss | null {
  const { from, to, fromEpoch, epoch, acceptedLoss } = change;
  if (from === null) return null;
  // After an accepted loss, the same site may have had a restored backup or a reverted replica.
  if (from === to)
    return acceptedLoss === null
      ? { transactions: 0, words: "the same site became the primary again" }
      : null;
  const rejoin = rejoinAfter(rejoins, from, fromEpoch, epoch);
  if (rejoin === undefined || rejoin.divergent === null) return null;
  // A workflow that began without loss may have been completed by a failover that accepted some.
  const isLossless = hasAllWrites && acceptedLoss === null;
  if (rejoin.hasGap)
    return isLossless
      ? {
          transactions: 0,
          words: `no write that a synchronous standby had confirmed; it is not recorded whether ${from} had others`,
        }
      : null;
  // Writes that were rolled back at the old primary are in no log.
  if (!isLossless && mayBeRolledBack(rejoin, change, Math.max(lastKnownPosition, acceptedLoss?.upTo ?? 0)))
    return null;
  if (rejoin.divergent === 0)
    return { transactions: 0, words: `no transaction existed only on ${from}: ${rejoin.what}` };
  const message = isLossless
    ? `${rejoin.divergent} transactions existed only on ${from}, and no synchronous standby had confirmed them; a client saw one succeed only if its commit was cancelled or did not wait for a standby`
    : `${rejoin.divergent} transactions existed only on ${from}, and any of them may have been acknowledged to a client`;
  return { transactions: isLossless ? 0 : rejoin.divergent, words: `${message}: ${rejoin.what}` };
}
