// Decides what a site's rejoins prove about the data loss of a failover. Pure.
//
// A rejoin counts the transactions that it discards. Writes that were rolled back with a site's disk are in no log, and a
// rollback can look like a crash. The count is therefore a lower bound, and a count of 0 proves nothing by itself.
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
  /** The divergent transactions that are known, even if `divergent` is null or there is a gap. */
  readonly divergentMin: number;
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
  const sumOf = (records: readonly RejoinRecord[]) =>
    records.reduce((sum, { divergent }) => sum + (divergent ?? 0), 0);
  return {
    ...first,
    hasGap: counted.some(
      ({ previousEpoch = 0 }, index) => previousEpoch > (counted[index - 1]?.epoch ?? fromEpoch),
    ),
    divergent: isCounted ? sumOf(counted) : null,
    // What a site discards after it has followed `toEpoch` belongs to a later failover.
    divergentMin: sumOf(counted.filter(({ previousEpoch = 0 }) => previousEpoch < toEpoch)),
    what: withLoss.length === 0 ? first.what : withLoss.map(({ what }) => what).join("; "),
  };
}

/**
 * If `hasAllWrites`, the sealed logs held every write that a standby had confirmed. A client can still have been told of
 * another commit, if that did not wait for a standby, and an isolated primary cannot report such commits.
 */
export function actualLossOf(
  { from, to, fromEpoch, epoch, acceptedLoss, restartedVoters }: EpochChange,
  hasAllWrites: boolean,
  rejoins: readonly RejoinRecord[],
): ActualLoss | null {
  if (from === null) return null;
  // After an accepted loss, the same site may have had a restored backup or a reverted replica.
  if (from === to)
    return acceptedLoss === null
      ? { transactions: 0, words: "the same site became the primary again" }
      : null;
  const rejoin = rejoinAfter(rejoins, from, fromEpoch, epoch);
  if (rejoin === undefined) return null;
  const { divergent, divergentMin, hasGap, what } = rejoin;
  // A workflow that began without loss may have been completed by a failover that accepted some.
  // A restarted voter may have lost what it had confirmed.
  if (!hasAllWrites || acceptedLoss !== null || restartedVoters !== undefined)
    return divergentMin === 0
      ? null
      : {
          transactions: divergentMin,
          words: `at least ${divergentMin} transactions existed only on ${from}, and any of them may have been acknowledged to a client: ${what}`,
        };
  if (divergent === null) return null;
  if (hasGap)
    return {
      transactions: 0,
      words: `no write that a synchronous standby had confirmed; it is not recorded whether ${from} had others`,
    };
  return {
    transactions: 0,
    words:
      divergent === 0
        ? `no transaction existed only on ${from}: ${what}`
        : `${divergent} transactions existed only on ${from}, and no synchronous standby had confirmed them; a client saw one succeed only if its commit was cancelled or did not wait for a standby: ${what}`,
  };
}
