// Implements the failover steps that depend on data loss. The loss is estimated before the epoch swap, and the swap
// proceeds only while that estimate is current. The workflow record holds the estimate, so another agent can resume.
import {
  epochOfWorkflowId,
  type StepProof,
  type WorkflowRecord,
  type StepOutcome,
} from "../../state-machine/workflows/advance.ts";
import { lossEvent, describeLoss, missingEpochRefusal } from "../../state-machine/data-loss/failover-loss.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { pollUntil } from "../../../platform/runtime/poll.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import { isPrimaryServing, isRenewedAfter, servingPrimaryRefusal } from "./serving-primary.ts";
import type { LossAssessment } from "../../state-machine/data-loss/loss-budget.ts";
import { AUTOMATIC_REQUESTER } from "../../state-machine/workflows/steps.ts";

export interface FailoverStepContext {
  readonly site: string;
  readonly decisions: Pick<DecisionLoop, "state" | "dispatch">;
  /** Returns null if no estimate is possible now. */
  readonly assessLoss: () => Promise<LossAssessment | null>;
  readonly clock: Clock;
  readonly log: Pick<Log, "emit">;
  readonly signal: AbortSignal;
}

const SWAP_MAX_MS = 15_000;
/** The retry interval for a swap that was refused because the lease was renewed. */
const SWAP_RETRY_MS = 200;
const POLL_MS = 20;
/** How long an accepted loss waits for a standby whose database is starting or stalled. */
const UNREPORTED_WAIT_MS = 10_000;
const REASSESS_MS = 500;

/** Returns the latest estimate in the record. */
const latestLossAssessment = ({ proofs }: Pick<WorkflowRecord, "proofs">): LossAssessment | null =>
  proofs.findLast(({ loss }) => loss !== undefined)?.loss ?? null;

/**
 * A failover also begins while an epoch is slow to seal, and that epoch may still open. Returns null if the failover is still
 * needed. An operator may replace a serving primary with `--depose-primary`. Only an asynchronous plan does so automatically, and never
 * on the site that holds the lease.
 */
function supersededRefusal(
  { id, request, requestedBy }: WorkflowRecord,
  { view, holder }: FailoverState,
): StepOutcome | null {
  const epochRecord = view?.epoch?.value;
  if (epochRecord?.phase !== "opened" || epochRecord.epoch !== epochOfWorkflowId(id)) return null;
  if (request.lastLeaseRevision !== undefined && isRenewedAfter(view, request.lastLeaseRevision))
    return { refused: servingPrimaryRefusal(epochRecord.primary ?? request.from) };
  const isSynchronous = (view?.opened?.value.acknowledgements ?? 0) > 0;
  const hasResumed = requestedBy === AUTOMATIC_REQUESTER && (isSynchronous || holder.kind !== "none");
  return hasResumed || request.isRestart === true || epochRecord.primary !== request.from
    ? {
        refused: `not needed: ${epochRecord.primary} has meanwhile become the primary of epoch ${epochRecord.epoch}`,
      }
    : null;
}

export function failoverStepPerformers({
  site,
  decisions,
  assessLoss,
  clock,
  log,
  signal,
}: FailoverStepContext) {
  /** A step is repeated if another agent takes it over, or if the lease changes. The wait is for the whole workflow. */
  let lateSitesWait = { workflowId: "", untilMs: 0 };

  /**
   * An operator accepts the loss of what no surviving site has. A standby that is silent only for a moment would be passed
   * over with all that it has, and be rewound afterwards, so it is given time to report its log.
   */
  async function assessWithLateSites({ id, allowsLoss }: WorkflowRecord): Promise<LossAssessment | null> {
    if (lateSitesWait.workflowId !== id)
      lateSitesWait = { workflowId: id, untilMs: clock.nowMs() + UNREPORTED_WAIT_MS };
    const isFinal = (assessment: LossAssessment | null): boolean =>
      allowsLoss !== true || assessment?.within !== false || assessment.unreported === undefined;
    const latest = await pollUntil(assessLoss, isFinal, {
      clock,
      intervalMs: REASSESS_MS,
      timeoutMs: lateSitesWait.untilMs - clock.nowMs(),
      signal,
    });
    const wasInterrupted = signal.aborted && !isFinal(latest);
    return wasInterrupted ? null : latest;
  }

  function accept(
    assessment: LossAssessment,
    { request, requestedBy, reason, allowsLoss }: WorkflowRecord,
  ): StepOutcome {
    const description = describeLoss(assessment);
    log.emit(lossEvent(assessment, request.from));
    if (assessment.within) return { what: description, by: site, loss: assessment };
    if (assessment.lacksEpoch === true && request.restores !== true)
      return { refused: missingEpochRefusal(assessment.unreported) };
    if (reason === null || allowsLoss !== true)
      return {
        refused: `${description}; to accept the data loss, run the command again with --allow-data-loss and --reason`,
      };
    return { what: `${description}; accepted by ${requestedBy}: ${reason}`, by: site, loss: assessment };
  }

  const epochBegunProof = (
    workflow: WorkflowRecord,
    assessment: LossAssessment,
    isReassessed: boolean,
  ): StepProof | null => {
    const epoch = decisions.state().view?.epoch?.value.epoch ?? 0;
    if (epoch <= epochOfWorkflowId(workflow.id)) return null;
    const what = `epoch ${epoch} has begun`;
    return isReassessed
      ? { what: `${what}; ${describeLoss(assessment)}`, by: site, loss: assessment }
      : { what, by: site };
  };

  /** An automatic failover may have begun first. Its epoch waits for seals that never come, so the swap must be repeated. */
  function lacksAcceptedLoss({ complete }: LossAssessment): boolean {
    const epochRecord = decisions.state().view?.epoch?.value;
    return !complete && epochRecord?.phase === "sealing" && epochRecord.acceptedLoss === null;
  }

  /** Such a site sends no swap, while the primary would stop renewing its lease for one. */
  function distrustRefusal({ id }: WorkflowRecord): StepOutcome | null {
    const { distrustReason, view } = decisions.state();
    if (distrustReason === null || view?.epoch?.value.epoch !== epochOfWorkflowId(id)) return null;
    return { refused: `${site} cannot start a failover: ${distrustReason}; choose another site with --to` };
  }

  return {
    /** Whether an epoch that has begun since the request still needs its swap. */
    needsOwnSwap(workflow: WorkflowRecord): boolean {
      const assessment = latestLossAssessment(workflow);
      return assessment !== null && lacksAcceptedLoss(assessment);
    },

    async assess(workflow: WorkflowRecord): Promise<StepOutcome> {
      const refusal = distrustRefusal(workflow);
      if (refusal !== null) return refusal;
      const assessment = await assessWithLateSites(workflow);
      return assessment === null ? "unknown" : accept(assessment, workflow);
    },

    async swap(workflow: WorkflowRecord): Promise<StepOutcome> {
      const deadlineMs = clock.nowMs() + SWAP_MAX_MS;
      const recordedAssessment = latestLossAssessment(workflow);
      let assessment = recordedAssessment;
      const proofOf = (latest: LossAssessment) =>
        lacksAcceptedLoss(latest) ? null : epochBegunProof(workflow, latest, latest !== recordedAssessment);
      while (!signal.aborted && clock.nowMs() < deadlineMs) {
        const refusal = supersededRefusal(workflow, decisions.state()) ?? distrustRefusal(workflow);
        if (refusal !== null) return refusal;
        const revision = decisions.state().view?.lease?.revision ?? 0;
        const isRenewed =
          assessment !== null && assessment.leaseRevision !== null && assessment.leaseRevision !== revision;
        if (assessment === null || (!assessment.complete && isRenewed)) {
          if (workflow.requestedBy === AUTOMATIC_REQUESTER && assessment !== null)
            return (
              epochBegunProof(workflow, assessment, false) ?? {
                refused: "the lease was renewed: the primary is back",
              }
            );
          assessment = await assessWithLateSites(workflow);
          if (assessment === null) {
            await clock.sleep(POLL_MS, signal);
            continue;
          }
          const outcome = accept(assessment, workflow);
          if (outcome !== "unknown" && "refused" in outcome)
            return epochBegunProof(workflow, assessment, false) ?? outcome;
        }
        // An estimate can take seconds, in which another failover may have begun or ended.
        const lateOutcome = supersededRefusal(workflow, decisions.state()) ?? proofOf(assessment);
        if (lateOutcome !== null) return lateOutcome;
        const { requestedBy, reason } = workflow;
        // The position of a reverted log promises nothing.
        const assumedPosition =
          assessment.highest?.reverted === true ? undefined : assessment.highest?.position;
        const acceptedLoss = {
          by: requestedBy,
          reason: reason ?? describeLoss(assessment),
          ...(assumedPosition === undefined ? {} : { upTo: assumedPosition }),
          ...(assumedPosition === undefined && workflow.request.restores === true
            ? { backupAt: workflow.request.coordinator }
            : {}),
        };
        decisions.dispatch({
          kind: "start-failover",
          // If no loss is necessary, wait for the full quorum of seals, even if the operator would accept a loss.
          acceptedLoss: assessment.complete ? null : acceptedLoss,
          leaseRevision: assessment.complete ? null : assessment.leaseRevision,
        });
        const retryAtMs = clock.nowMs() + SWAP_RETRY_MS;
        while (!signal.aborted && clock.nowMs() < retryAtMs) {
          const proof = proofOf(assessment);
          if (proof !== null) return proof;
          await clock.sleep(POLL_MS, signal);
        }
      }
      // A primary of an earlier release does not stop renewing. After one more renewal, no swap sent so far can succeed.
      const isRenewing = await isPrimaryServing(decisions.state, clock, signal);
      const epochRecord = decisions.state().view?.epoch?.value;
      if (isRenewing && epochRecord?.epoch === epochOfWorkflowId(workflow.id))
        return {
          refused: `${epochRecord.primary} kept renewing its lease for ${SWAP_MAX_MS} ms, and is still the primary: use 'outlast switchover', or run 'outlast fence --site ${epochRecord.primary}' first`,
        };
      // No epoch can begin during a promotion. If that is stuck, this workflow must not block 'outlast fence'.
      return epochRecord?.phase === "named" && !signal.aborted
        ? {
            refused: `${epochRecord.primary} is being promoted in epoch ${epochRecord.epoch}, and does not serve yet; 'outlast status' shows what it is waiting for`,
          }
        : "unknown";
    },
  };
}
