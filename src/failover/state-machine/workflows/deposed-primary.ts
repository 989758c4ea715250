// Decides when a primary stops renewing its lease for `outlast failover --depose-primary`. The swap that starts an epoch
// compares the lease, and between distant sites the next renewal always reaches the store before that swap does.
import type { FailoverState } from "../site-state.ts";
import { currentWorkflowStep, epochOfWorkflowId } from "./advance.ts";
import { AUTOMATIC_REQUESTER } from "./steps.ts";

/** Whether another site is trying to end the epoch that this site serves, for an operator who knows that it serves. */
export function isBeingDeposed({ view, site }: Pick<FailoverState, "view" | "site">): boolean {
  const workflow = view?.runningWorkflow?.value;
  const epochRecord = view?.epoch?.value;
  if (workflow?.acting == null || epochRecord?.phase !== "opened") return false;
  const { id, request, requestedBy } = workflow;
  return (
    request.kind === "failover" &&
    request.from === site &&
    request.lastLeaseRevision === undefined &&
    request.isRestart !== true &&
    requestedBy !== AUTOMATIC_REQUESTER &&
    epochOfWorkflowId(id) === epochRecord.epoch &&
    currentWorkflowStep(workflow)?.kind === "swap-epoch"
  );
}
