// Tracks the data losses that exceed the RPO objective, and records an operator's review of them for `outlast review`.
import type { Problem } from "../../../core/problem.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { unreviewedLosses } from "../../state-machine/workflows/loss-review.ts";
import type { WorkflowHandlers } from "../api/server.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import type { FailoverHistoryRecorder } from "../store/history.ts";
import { WRITE_UNCONFIRMED } from "../store/client.ts";

export interface LossReviewOptions {
  readonly site: string;
  readonly history: WorkflowHandlers["history"];
  readonly historyRecorder: Pick<FailoverHistoryRecorder, "recordReview">;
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
      const entries = await history();
      if (entries === null) return STORE_SILENT;
      const epochs = entries.flatMap(({ epoch, needsReview }) =>
        needsReview === true && epoch !== null ? [epoch] : [],
      );
      if (epochs.length === 0) return { epochs };
      return (await historyRecorder.recordReview({ ...request, person, epochs }))
        ? { epochs }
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
