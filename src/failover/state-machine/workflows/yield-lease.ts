// Decides when the lease holder stops renewing for a requested failover. The swap that starts an epoch compares the lease, and
// between distant sites the next renewal always reaches the store before that swap does, even if one site sends both.
import type { FailoverState } from "../site-state.ts";
import { currentWorkflowStep, epochOfWorkflowId } from "./advance.ts";
import { AUTOMATIC_REQUESTER } from "./steps.ts";

/** Whether a failover is swapping the epoch, and may end the current one: it is still sealing, or an operator deposes its primary. */
export function mustYieldLease({ view }: Pick<FailoverState, "view">): boolean {
  const workflow = view?.runningWorkflow?.value;
  const epochRecord = view?.epoch?.value;
  if (workflow?.acting == null || epochRecord === undefined) return false;
  const { id, request, requestedBy } = workflow;
  if (request.kind !== "failover" || currentWorkflowStep(workflow)?.kind !== "swap-epoch") return false;
  if (epochRecord.phase !== "opened") return epochRecord.phase === "sealing";
  return (
    requestedBy !== AUTOMATIC_REQUESTER &&
    request.lastLeaseRevision === undefined &&
    request.isRestart !== true &&
    request.from === epochRecord.primary &&
    epochOfWorkflowId(id) === epochRecord.epoch
  );
}
