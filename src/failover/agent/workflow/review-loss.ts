// Tracks the data losses that exceed the RPO objective, and records an operator's review of them and of the sites' saved data
// for `outlast review`.
import type { Problem } from "../../../core/problem.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { LossReviewRecord } from "../../state-machine/workflows/history-records.ts";
import { pendingRemovals, unreviewedLosses } from "../../state-machine/workflows/loss-review.ts";
import type { WorkflowHandlers } from "../api/server.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import type { FailoverHistoryRecorder } from "../store/history.ts";
import { WRITE_UNCONFIRMED } from "../store/client.ts";

export interface LossReviewOptions {
  readonly site: string;
  readonly history: WorkflowHandlers["history"];
  readonly historyRecorder: Pick<FailoverHistoryRecorder, "recordReview">;
  /** Returns null if the store does not respond. */
  readonly readReviews: () => Promise<readonly LossReviewRecord[] | null>;
  /** Returns each data site's paths (../standby/saved-data.ts), or null for one that does not list them. */
  readonly savedData: () => Promise<Readonly<Record<string, readonly string[] | null>>>;
  readonly decisions: Pick<DecisionLoop, "state">;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export interface LossReview {
  readonly review: NonNullable<WorkflowHandlers["reviewLoss"]>;
  /** Empty except at the primary's site, so that each loss is reported once. */
  unreviewed(): readonly Problem[];
  run(): Promise<void>;
}

const STORE_SILENT = { refused: "the consensus store is unavailable: run the command again" };
const POLL_MS = 5_000;
/** Time to notice that a review has named something that is still needed. */
const GRACE_MS = 7 * 86_400_000;

export function startLossReview(options: LossReviewOptions): LossReview {
  const { site, history, historyRecorder, decisions, clock, signal } = options;
  let unreviewed: readonly Problem[] = [];

  /** The last result stands while the store does not answer. */
  async function poll(): Promise<void> {
    const opened = decisions.state().view?.opened?.value;
    if (opened === undefined) return;
    const entries = opened.primary === site && opened.epoch > 1 ? await history() : [];
    if (entries !== null) unreviewed = unreviewedLosses(entries);
  }

  return {
    async review(request, person) {
      const [entries, reviews, savedData] = await Promise.all([
        history(),
        options.readReviews(),
        options.savedData(),
      ]);
      if (entries === null || reviews === null) return STORE_SILENT;
      const epochs = entries.flatMap(({ epoch, needsReview }) =>
        needsReview === true && epoch !== null ? [epoch] : [],
      );
      const earlier = pendingRemovals(reviews, clock.wall());
      const removeAt = new Date(Date.parse(clock.wall()) + GRACE_MS).toISOString();
      const removals = Object.entries(savedData).flatMap(([name, paths]) =>
        (paths ?? []).map(
          (path) =>
            earlier.find((each) => each.site === name && each.path === path) ?? {
              site: name,
              path,
              removeAt,
            },
        ),
      );
      const added = removals.filter((removal) => !earlier.includes(removal));
      const uncheckedSites = Object.keys(savedData).filter((name) => savedData[name] === null);
      const response = { epochs, removals, uncheckedSites };
      if (epochs.length === 0 && added.length === 0) return response;
      return (await historyRecorder.recordReview({ ...request, person, epochs, removals: added }))
        ? response
        : WRITE_UNCONFIRMED;
    },
    unreviewed: () => unreviewed,
    async run() {
      while (!signal.aborted) {
        await poll();
        await coalescedSleep(clock, POLL_MS, signal);
      }
    },
  };
}
