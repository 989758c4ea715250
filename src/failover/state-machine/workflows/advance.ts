// Advances a workflow by one action, as a pure function that any agent can run. The performer is first asked whether a
// step is already done, and the store records the step before it acts. Another agent can therefore resume after a crash
// at any point, and a step is repeated only if its completion cannot be established.
//
//   pending ──isDone? yes: proof──► done          acting ──isDone? yes──► done
//      └──no──► persisted as acting ──► perform ──────┘ no (its agent died, or it failed): perform again
import { EPOCH_CHANGING_WORKFLOWS, type WorkflowStep, type WorkflowRequest, workflowSteps } from "./steps.ts";
import type { LossAssessment } from "../data-loss/loss-budget.ts";

export interface StepProof {
  readonly what: string;
  readonly by: string;
  /** The data loss estimate. Set by judge-loss, and by swap-epoch if it had to estimate again. */
  readonly loss?: LossAssessment | undefined;
}

/** The result of performing a step. "unknown" means that the step is checked and, if necessary, performed again. */
export type StepOutcome = StepProof | "unknown" | { readonly refused: string };

export interface WorkflowRecord {
  readonly id: string;
  readonly request: WorkflowRequest;
  readonly requestedBy: string;
  /** The name in the requester's certificate, if it has one. */
  readonly person?: string | undefined;
  readonly reason: string | null;
  /** Failover only: the requester accepts any data loss, for the given reason. */
  readonly allowsLoss?: boolean | undefined;
  /**
   * The index of the current step, which may have begun if `acting` is set. Each earlier step is done and has a proof.
   */
  readonly at: number;
  readonly acting: { readonly by: string } | null;
  readonly proofs: readonly StepProof[];
  readonly ended: "done" | "cancelled" | "refused" | null;
  readonly endedBecause: string | null;
  /** RFC 3339, for display. */
  readonly askedAt?: string | undefined;
  readonly endedAt?: string | undefined;
}

export type WorkflowEvent =
  /** The performer's report on whether the current step is done. */
  | { readonly kind: "checked"; readonly completion: StepProof | "not done" }
  | { readonly kind: "performed"; readonly result: StepOutcome };

export type WorkflowAction =
  | { readonly do: "check"; readonly step: WorkflowStep }
  /**
   * Compare-and-swap the record, then do `next`. If the swap is refused, another agent has advanced the workflow: read
   * it again.
   */
  | {
      readonly do: "persist";
      readonly record: WorkflowRecord;
      readonly next: "perform" | "check" | "nothing";
    }
  | { readonly do: "perform"; readonly step: WorkflowStep }
  | { readonly do: "wait"; readonly reason: string };

export const newWorkflow = (
  id: string,
  request: WorkflowRequest,
  requestedBy: string,
  reason: string | null,
  allowsLoss = false,
): WorkflowRecord => ({
  id,
  request,
  requestedBy,
  reason,
  ...(allowsLoss ? { allowsLoss } : {}),
  at: 0,
  acting: null,
  proofs: [],
  ended: null,
  endedBecause: null,
});

/** An ID begins with the epoch of the request. */
export const epochOfWorkflowId = (id: string): number => Number.parseInt(id, 10);

/** A workload runs one workflow at a time. An identical request joins it, and any other is refused (exit 4). */
export function admitWorkflow(
  running: WorkflowRecord | null,
  requested: WorkflowRecord,
): "start" | "join" | "refuse" {
  if (running === null || running.ended !== null) return "start";
  const isSameRequest = (["kind", "from", "to"] as const).every(
    (field) => running.request[field] === requested.request[field],
  );
  return isSameRequest ? "join" : "refuse";
}

/**
 * Fencing the site that is being promoted is the remedy for a stuck promotion, so it ends the workflow that waits for it.
 * Returns the ended record, or null if `requested` is any other request.
 */
export function endedByFence(
  running: WorkflowRecord,
  { request, requestedBy }: WorkflowRecord,
  promotedSite: string | null,
): WorkflowRecord | null {
  const changesPrimary = EPOCH_CHANGING_WORKFLOWS.has(running.request.kind);
  if (!changesPrimary || request.kind !== "fence" || request.from !== promotedSite) return null;
  const endedBecause = `${requestedBy} asked to fence ${promotedSite} before it began to serve; if that succeeds, the sites choose another primary`;
  return { ...running, ended: "refused", endedBecause };
}

export const currentWorkflowStep = (record: WorkflowRecord): WorkflowStep | null =>
  record.ended === null ? (workflowSteps(record.request)[record.at] ?? null) : null;

/** Returns the first action for a stored record, whether this agent wrote it before a restart or another agent did. */
export function resumeWorkflow(record: WorkflowRecord): WorkflowAction {
  const step = currentWorkflowStep(record);
  return step === null ? { do: "wait", reason: "the workflow has ended" } : { do: "check", step };
}

export function advanceWorkflow(record: WorkflowRecord, event: WorkflowEvent, agent: string): WorkflowAction {
  const step = currentWorkflowStep(record);
  if (step === null) return { do: "wait", reason: "the workflow has ended" };
  const outcome = event.kind === "checked" ? event.completion : event.result;
  if (outcome === "unknown")
    return { do: "wait", reason: `it is unknown whether step ${step.kind} has completed` };
  if (outcome === "not done") {
    if (record.acting?.by === agent) return { do: "perform", step };
    return { do: "persist", record: { ...record, acting: { by: agent } }, next: "perform" };
  }
  if ("refused" in outcome) {
    const refusedRecord = { ...record, ended: "refused", endedBecause: outcome.refused } as const;
    return { do: "persist", record: refusedRecord, next: "nothing" };
  }
  return completeStep(record, outcome);
}

function completeStep(record: WorkflowRecord, proof: StepProof): WorkflowAction {
  const nextStepIndex = record.at + 1;
  const isFinished = nextStepIndex >= workflowSteps(record.request).length;
  return {
    do: "persist",
    record: {
      ...record,
      at: nextStepIndex,
      acting: null,
      proofs: [...record.proofs, proof],
      ended: isFinished ? "done" : null,
    },
    next: isFinished ? "nothing" : "check",
  };
}
