// Records an operator's review of the data losses that exceed the RPO objective, for `outlast review`.
import type { WorkflowHandlers } from "../api/server.ts";
import type { FailoverHistoryRecorder } from "../store/history.ts";

const STORE_SILENT = { refused: "the consensus store did not answer: run the command again" };

export const lossReviewer =
  (
    history: WorkflowHandlers["history"],
    recorder: Pick<FailoverHistoryRecorder, "recordReview">,
  ): NonNullable<WorkflowHandlers["reviewLoss"]> =>
  async (request, person) => {
    const entries = await history();
    if (entries === null) return STORE_SILENT;
    const epochs = entries.flatMap(({ epoch, needsReview }) =>
      needsReview === true && epoch !== null ? [epoch] : [],
    );
    if (epochs.length === 0) return { epochs };
    return (await recorder.recordReview({ ...request, person, epochs })) ? { epochs } : STORE_SILENT;
  };
