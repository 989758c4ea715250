// Decides what a site's rejoins prove about the data loss of a failover. Pure.
//
// A rejoin counts the transactions that it discards. Writes that were rolled back with a site's disk are in no log, and a
// rollback can look like a crash. The count is therefore a lower bound, and after an expected loss a count of 0 also needs a log that
// reaches the last position that the site published as the primary.
// docs/adr/0087 says which commits a count of 0 covers.
import { formatPlural } from "../../../core/text/quantities.ts";
import { describeUnprotected, splitUnprotected } from "../data-loss/failover-loss.ts";
import type { EpochOpenedRecord, RejoinRecord } from "./history-records.ts";

export interface LossFinding {
  /** Divergent transactions, counted when the old primary or an unchecked voter rejoined. Null if unknown. */
  readonly reallyLost: { readonly transactions: number; readonly words: string } | null;
  readonly lossUnknownBecause?: string;
  /** Divergent transactions that no standby was known to have confirmed. `lossUnknownBecause` explains them. */
  readonly unconfirmedTransactions?: number;
}

/** An opened epoch, and the one that its previous primary led. The epochs between them were abandoned. */
export interface EpochChange extends EpochOpenedRecord {
  readonly fromEpoch: number;
}

/** What the old primary had published with its last renewal. */
export interface PublishedEvidence {
  /** Absent if there is none, or if the engine's positions do not advance with every write. */
  readonly position?: number | undefined;
  readonly hasUnflushedCommits?: true | undefined;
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
    records.reduce((sum, { divergent, divergentMin }) => sum + (divergent ?? divergentMin ?? 0), 0);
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

/** The standbys of the old primary that had to discard transactions. Unless it was rolled back, the old primary has those too. */
export const divergentStandbys = (
  { from, to, fromEpoch, epoch }: EpochChange,
  rejoins: readonly RejoinRecord[],
): RejoinRecord[] =>
  [...new Set(rejoins.map(({ site }) => site))]
    .filter((site) => site !== from && site !== to)
    .flatMap((site) => rejoinAfter(rejoins, site, fromEpoch, epoch) ?? [])
    .filter(({ previousEpoch, divergentMin }) => previousEpoch === fromEpoch && divergentMin > 0);

export const unknownLoss = (because: string): LossFinding => ({
  reallyLost: null,
  lossUnknownBecause: because,
});

const countedLoss = (transactions: number, words: string): LossFinding => ({
  reallyLost: { transactions, words },
});

/**
 * If `hasAllWrites`, the sealed logs held every write that a standby was known to have confirmed. That is a prediction. Only an
 * old primary without divergent transactions confirms it, because no log shows whether a client saw a commit succeed.
 */
export function actualLossOf(
  change: EpochChange,
  hasAllWrites: boolean,
  rejoins: readonly RejoinRecord[],
  published: PublishedEvidence = {},
): LossFinding {
  const { from, to, fromEpoch, epoch, acceptedLoss, restartedVoters, unprotected } = change;
  if (from === null) return unknownLoss("the previous primary was not recorded");
  const [ahead] = divergentStandbys(change, rejoins);
  const noLoss = (evidence: string) => {
    // A commit that was never flushed, or a row that was never logged, is in no log.
    if (unprotected !== undefined) return unknownLoss(describeUnprotected(unprotected));
    if (published.hasUnflushedCommits === true)
      return unknownLoss(`${evidence}, but its settings let it acknowledge commits before they were flushed`);
    return ahead === undefined
      ? countedLoss(0, `no loss: ${evidence}`)
      : unknownLoss(
          `${ahead.site} had transactions that ${from} lacked, so ${from} may have been rolled back`,
        );
  };
  if (from === to)
    return acceptedLoss === null
      ? noLoss("the same site became the primary again")
      : unknownLoss(`${to} became the primary again after a loss was accepted, so its data may be older`);
  const rejoin = rejoinAfter(rejoins, from, fromEpoch, epoch);
  if (rejoin === undefined)
    return unknownLoss(`no rejoin of ${from} is recorded, so its log has not been compared`);
  const { divergent, divergentMin, hasGap, what, logEnd } = rejoin;
  // A workflow that began without loss may have been completed by a failover that accepted some.
  // A restarted voter may have lost what it had confirmed.
  const isLossExpected = !hasAllWrites || acceptedLoss !== null || restartedVoters !== undefined;
  const transactions = formatPlural(divergentMin, "transaction");
  if (divergentMin > 0)
    return isLossExpected || splitUnprotected(unprotected).committers.length > 0
      ? countedLoss(
          divergentMin,
          `at least ${transactions} existed only on ${from}, and any of them may have been acknowledged to a client: ${what}`,
        )
      : {
          ...unknownLoss(
            `${divergent === null || hasGap ? "at least " : ""}${transactions} existed only on ${from}, waiting for a standby. No client saw such a commit succeed, unless it was cancelled or asked not to wait, or the standby was rolled back`,
          ),
          unconfirmedTransactions: divergentMin,
        };
  if (hasGap) return unknownLoss(`the record of an earlier rejoin of ${from} is missing`);
  if (divergent === null)
    return unknownLoss(`the rejoin of ${from} could not count its divergent transactions: ${what}`);
  const hasPublishedLog =
    logEnd?.branch === fromEpoch && logEnd.upTo >= (published.position ?? Number.POSITIVE_INFINITY);
  return !isLossExpected || hasPublishedLog
    ? noLoss(`no transaction existed only on ${from}`)
    : unknownLoss(
        `${from} had no divergent transaction, which proves nothing if a disk was restored from a snapshot`,
      );
}
