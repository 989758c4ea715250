// Decides which failovers have lost more than the RPO objective allows and await an operator's review, and which saved data
// a review allows to be removed. Pure.
import type { AgentHistoryEntry, SavedDataRemoval } from "../../../core/api/agent-workflows.ts";
import { failing, type Problem } from "../../../core/problem.ts";
import type { LossReviewRecord } from "./history-records.ts";
import { AUTOMATIC_REQUESTER } from "./steps.ts";

/**
 * A loss is known if the old primary's log was seen to be ahead, or a rejoin has counted transactions. Neither happens for
 * commits that still waited for a standby, because those were never acknowledged (actual-loss.ts). The rows of an
 * emptied table may have any age, so their loss exceeds every objective.
 */
function isKnownLossBeyond(
  { epoch, by, predictedLoss, reallyLost, emptiedTables }: AgentHistoryEntry,
  rpoObjectiveMs: number,
): boolean {
  const isKnown = (reallyLost?.transactions ?? predictedLoss?.bytes ?? 0) > 0;
  // The agents themselves accept only a loss within the objective, even if their estimate has left the history.
  const isWithin =
    rpoObjectiveMs > 0 &&
    (predictedLoss?.ms == null ? by === AUTOMATIC_REQUESTER : predictedLoss.ms <= rpoObjectiveMs);
  return epoch !== null && (emptiedTables !== undefined || (isKnown && !isWithin));
}

export const describeRemoval = ({ site, path, removeAt }: SavedDataRemoval): string =>
  `${site} removes ${path} from its agent's directory after ${removeAt}`;

/** The removals whose grace period has yet to end. `now` is RFC 3339. */
export const pendingRemovals = (reviews: readonly LossReviewRecord[], now: string): SavedDataRemoval[] =>
  reviews.flatMap(({ removals = [] }) => removals).filter(({ removeAt }) => removeAt > now);

/** A name can be used again, so only the last review of a path counts, and only for what has not changed since. */
export function isRemovalDue(
  reviews: readonly LossReviewRecord[],
  { site, path, changedAtMs }: { readonly site: string; readonly path: string; readonly changedAtMs: number },
  now: string,
): boolean {
  const last = reviews
    .flatMap(({ at, removals = [] }) => removals.map((removal) => ({ ...removal, at })))
    .filter((removal) => removal.site === site && removal.path === path)
    .toSorted((a, b) => a.at.localeCompare(b.at))
    .at(-1);
  return last !== undefined && last.removeAt <= now && changedAtMs <= Date.parse(last.at);
}

const reviewEntry = ({
  epochs,
  removals = [],
  at,
  by,
  person,
  reason,
}: LossReviewRecord): AgentHistoryEntry => ({
  at,
  kind: "review",
  by,
  person,
  why: reason,
  from: null,
  to: null,
  epoch: null,
  outcome: "done",
  because:
    epochs.length === 0 ? "reviewed saved data" : `reviewed the data loss of epoch ${epochs.join(", ")}`,
  predictedLoss: null,
  reallyLost: null,
  steps: removals.map((removal) => ({ step: "prune", what: describeRemoval(removal), by: removal.site })),
});

/** Sets `needsReview`, and adds an entry for each review. Returns the entries oldest first. */
export function withLossReviews(
  entries: readonly AgentHistoryEntry[],
  reviews: readonly LossReviewRecord[],
  rpoObjectiveMs: number,
): AgentHistoryEntry[] {
  const reviewedEpochs = new Set<number | null>(reviews.flatMap(({ epochs }) => epochs));
  const marked = entries.map((entry) =>
    isKnownLossBeyond(entry, rpoObjectiveMs) && !reviewedEpochs.has(entry.epoch)
      ? { ...entry, needsReview: true }
      : entry,
  );
  return [...marked, ...reviews.map(reviewEntry)].toSorted((a, b) => (a.at ?? "").localeCompare(b.at ?? ""));
}

function describeKnownLoss({ reallyLost, predictedLoss, emptiedTables }: AgentHistoryEntry): string {
  if (emptiedTables === undefined) return `${(reallyLost ?? predictedLoss)?.words}`;
  const emptied = `it emptied the unlogged ${emptiedTables.join(", ")}`;
  return reallyLost === null ? emptied : `${emptied}, and ${reallyLost.words}`;
}

export const unreviewedLosses = (entries: readonly AgentHistoryEntry[]): Problem[] =>
  entries
    .filter(({ needsReview }) => needsReview === true)
    .map((entry) =>
      failing(
        "DATA_LOSS_UNREVIEWED",
        `the failover to epoch ${entry.epoch} lost more than the RPO objective allows: ${describeKnownLoss(entry)}`,
        "see 'outlast history' and recover the writes that you need, then run 'outlast review --reason TEXT'",
      ),
    );
