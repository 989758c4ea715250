// Decides which failovers have lost more than the RPO objective allows and await an operator's review. Pure.
import type { AgentHistoryEntry } from "../../../core/api/agent-workflows.ts";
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

const reviewEntry = ({ epochs, at, by, person, reason }: LossReviewRecord): AgentHistoryEntry => ({
  at,
  kind: "review",
  by,
  person,
  why: reason,
  from: null,
  to: null,
  epoch: null,
  outcome: "done",
  because: `reviewed the data loss of epoch ${epochs.join(", ")}`,
  predictedLoss: null,
  reallyLost: null,
  steps: [],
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
