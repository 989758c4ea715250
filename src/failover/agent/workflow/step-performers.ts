// Implements each kind of workflow step. A proof of completion is derived from the store and the local member, so an agent
// that resumes a workflow reaches the same answer.
import { lostSitesCheck, type LostSitesContext } from "./lost-sites.ts";
import { pollUntil, runUntilObsolete } from "../../../platform/runtime/poll.ts";
import { sharesRegion } from "../../state-machine/regions.ts";
import {
  epochOfWorkflowId,
  type StepProof,
  type WorkflowRecord,
  type StepOutcome,
} from "../../state-machine/workflows/advance.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import {
  AGENT_STOPPING,
  type WorkflowStep,
  type WorkflowStepKind,
} from "../../state-machine/workflows/steps.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { WantedStandbys } from "./switchover-obstacles.ts";
import type { Unfence } from "./unfence.ts";
import { UNCLEAN_HANDOVER } from "../../state-machine/workflows/unclean-handover.ts";
import type { DataMember } from "../member/data-member.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import type { PrimaryDrain } from "../member/drain.ts";
import { failoverStepPerformers } from "./failover-steps.ts";
import type { WorkflowStore } from "./store.ts";
import type { MemberActions } from "../member/actions.ts";
import { type AgentMetadataFile, describeAttachment } from "../member/metadata.ts";
import { reinitialiseStepPerformers } from "./reinitialise-steps.ts";
import { diskRefusal } from "../readiness/write-failures.ts";
import { abortAfter } from "../../../platform/runtime/clock.ts";

export interface StepContext extends LostSitesContext {
  readonly site: string;
  readonly member: DataMember;
  readonly metadataFile: AgentMetadataFile;
  readonly actions: Pick<
    MemberActions,
    | "offer"
    | "restoreResultOf"
    | "reinitialiseResultOf"
    | "clonesBesideData"
    | "failedClones"
    | "finalRefusalOf"
    | "cloneProgress"
  >;
  readonly decisions: DecisionLoop;
  readonly workflowStore: WorkflowStore;
  readonly drain: Pick<PrimaryDrain, "begin">;
  /** Called on the primary before a handover. Returns null if the handover may proceed. */
  readonly switchoverDelayReason: () => Promise<string | null>;
  /** Whether this site's checks have found that its storage has failed. */
  readonly hasOwnStorageFailed: () => boolean;
  /** Called on a drained primary. Waits briefly, and returns null if the target has caught up. */
  readonly catchUpRefusal: (target: string) => Promise<string | null>;
  /** Why the wanted sites cannot connect to `primary` for replication. Null if they can. */
  readonly replicationObstacle: (primary: string, standbys: WantedStandbys) => Promise<string | null>;
  /** Closes the fence until the site is unfenced. */
  readonly setFenced: (reason: string) => Promise<void>;
  readonly unfence: Unfence;
  /** Describes each site's epoch and log position, as its agent reports them. */
  readonly describeEpochs: () => Promise<string>;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface StepPerformer<Step = WorkflowStep> {
  /** The step only observes, so its start need not be recorded. */
  readonly isPassive?: true;
  /** For a step that only observes and takes long: returns why it cannot finish without an operator, or null if it can. */
  stuckReason?(step: Step): Promise<string | null>;
  /** Returns null if the step is not done. A step without this method is always performed. */
  proofOfCompletion?(workflow: WorkflowRecord, step: Step): StepProof | null;
  perform(workflow: WorkflowRecord, step: Step): Promise<StepOutcome>;
}

type StepPerformers = { readonly [K in WorkflowStepKind]: StepPerformer<Extract<WorkflowStep, { kind: K }>> };
type StepTools = StepContext & ReturnType<typeof stepTools>;

const urgencyOf = ({ reason }: WorkflowRecord) => (reason === AGENT_STOPPING ? "unavoidable" : "optional");

const STEP_MAX_MS = 15_000;
const CHECKPOINT_MAX_MS = 3_600_000;
const POLL_MS = 20;
/** A healthy checkpoint can delay commits for seconds. */
const CHECKPOINT_STALL_MS = 30_000;
const HANDOVER_POLL_MS = 500;

export function stepPerformers(context: StepContext): StepPerformers {
  const tools = { ...context, ...stepTools(context) };
  return {
    ...handoverSteps(tools),
    ...promotionSteps(tools),
    ...controlSteps(tools),
    ...reinitialiseStepPerformers(tools),
    restore: restoreStep(tools),
    reattach: reattachStep(tools),
  };
}

function stepTools({ site, decisions, clock, signal }: StepContext) {
  const proof = (what: string): StepProof => ({ what, by: site });
  const epochRecord = () => decisions.state().view?.epoch?.value;

  /** Polls until `condition` returns a result, or returns "unknown" after STEP_MAX_MS. */
  async function until(condition: (state: FailoverState) => StepOutcome | null): Promise<StepOutcome> {
    if (signal.aborted) return "unknown";
    const outcome = await pollUntil(
      () => condition(decisions.state()),
      (result) => result !== null,
      { clock, intervalMs: POLL_MS, timeoutMs: STEP_MAX_MS, signal },
    );
    return outcome ?? "unknown";
  }

  /** Builds a performer for a step that the agents' state machines perform together, and that is only observed here. */
  function passiveStep(describe: (workflow: WorkflowRecord) => string | null) {
    const proofOfCompletion = (workflow: WorkflowRecord): StepProof | null => {
      const description = describe(workflow);
      return description === null ? null : proof(description);
    };
    const perform = (workflow: WorkflowRecord) => until(() => proofOfCompletion(workflow));
    return { isPassive: true as const, proofOfCompletion, perform };
  }

  /** Returns the epoch that has begun since the request, or null if none has. */
  function newerEpoch({ id }: WorkflowRecord) {
    const current = epochRecord();
    return current !== undefined && current.epoch > epochOfWorkflowId(id) ? current : null;
  }

  const epochSwapStep = passiveStep((workflow) => {
    const begun = newerEpoch(workflow);
    return begun && `epoch ${begun.epoch} has begun`;
  });
  return { proof, epochRecord, until, passiveStep, newerEpoch, epochSwapStep };
}

/** The steps at the old primary. */
function handoverSteps(tools: StepTools) {
  const { member, decisions, clock, signal, proof, newerEpoch, epochSwapStep } = tools;

  /** A primary whose database hangs keeps holding the lease, and only stops renewing it. */
  function hasPrimaryFailed(): boolean {
    const { holder, settings } = decisions.state();
    if (holder.kind !== "holding") return true;
    const { proofOfLifeMs, silenceMs } = settings.timings;
    return (
      holder.lastCommitAtMs !== null &&
      clock.nowMs() - holder.lastCommitAtMs > Math.max(CHECKPOINT_STALL_MS, proofOfLifeMs + silenceMs)
    );
  }

  function releaseProof(workflow: WorkflowRecord, { to }: { readonly to: string }): StepProof | null {
    const begun = newerEpoch(workflow);
    // An epoch waits for the previous lease only if that timed out instead of being handed over.
    const isClean = begun?.after == null && member.handOver?.wasClean(epochOfWorkflowId(workflow.id));
    const warning = member.handOver === undefined || isClean === true ? "" : UNCLEAN_HANDOVER;
    if (begun !== null) return proof(`another epoch has begun${warning}`);
    return decisions.state().view?.lease?.value.releasedTo === to
      ? proof(`the lease was handed over to ${to}, and the old primary is fenced${warning}`)
      : null;
  }

  return {
    checkpoint: {
      proofOfCompletion: epochSwapStep.proofOfCompletion,
      async perform(workflow) {
        const polling = { clock, intervalMs: HANDOVER_POLL_MS, signal };
        // Wait for standbys that must restart first, so that clients do not wait for them afterwards.
        const refusal = await pollUntil(tools.switchoverDelayReason, (reason) => reason === null, {
          ...polling,
          timeoutMs: STEP_MAX_MS,
        });
        if (refusal !== null) return { refused: refusal };
        // A checkpoint would fail or crash the server, and the check for unlogged tables needs every database.
        if (tools.hasOwnStorageFailed())
          return proof("no checkpoint, because the storage has failed; unlogged tables will be empty");
        // Clients are served meanwhile, so a long checkpoint does no harm. A failover must not wait for it, however.
        const outcome = await runUntilObsolete(
          hasPrimaryFailed,
          { ...polling, signal: AbortSignal.any([signal, abortAfter(CHECKPOINT_MAX_MS)]) },
          (cancelSignal) =>
            member.perform({ kind: "checkpoint", switchover: urgencyOf(workflow) }, cancelSignal),
        );
        return outcome.kind === "done" ? proof(outcome.value.what) : { refused: outcome.failure.what };
      },
    },
    drain: {
      proofOfCompletion: epochSwapStep.proofOfCompletion,
      async perform(workflow) {
        if (!tools.hasOwnStorageFailed()) return await tools.drain.begin(urgencyOf(workflow));
        const outcome = await tools.drain.begin("unavoidable").catch(diskRefusal);
        return outcome !== "unknown" && "what" in outcome
          ? outcome
          : proof("clients could not be drained, because the storage has failed");
      },
    },
    release: {
      proofOfCompletion: releaseProof,
      async perform(workflow, step) {
        // This is the last point at which the switchover can be cancelled. Once the fence closes, the lease is
        // renewed only during a volume's handover, so waiting for the target then would let another site take over.
        const isHolding = () => decisions.state().holder.kind === "holding";
        const refusal = isHolding() ? await tools.catchUpRefusal(step.to) : null;
        if (refusal !== null && isHolding()) return { refused: refusal };
        decisions.dispatch({ kind: "release", successor: step.to });
        return await tools.until(() => releaseProof(workflow, step));
      },
    },
    "shut-down": tools.passiveStep((workflow) => {
      const isStillPrimary = decisions.state().member.promotedEpoch === epochOfWorkflowId(workflow.id);
      return newerEpoch(workflow) === null || isStillPrimary ? null : "the old primary has been demoted";
    }),
  } satisfies Partial<StepPerformers>;
}

/** The steps that begin and open an epoch. */
function promotionSteps(tools: StepTools) {
  const { decisions, signal, proof, passiveStep, newerEpoch, epochSwapStep } = tools;
  const failover = failoverStepPerformers(tools);
  const lostSitesReason = lostSitesCheck(tools);
  const sealStep = passiveStep((workflow) =>
    newerEpoch(workflow)?.primary == null
      ? null
      : "enough sites have stopped replication and reported their final log position",
  );
  const openStep = passiveStep((workflow) => {
    const begun = newerEpoch(workflow);
    const synchronousSet = decisions.state().view?.opened?.value;
    if (begun?.phase !== "opened" || synchronousSet === undefined) return null;
    return `${synchronousSet.primary} is the primary of epoch ${begun.epoch}; synchronous standbys: ${synchronousSet.standbys.join(", ") || "none"}`;
  });

  async function unprotectedReason(): Promise<string | null> {
    const primary = tools.epochRecord()?.primary ?? null;
    if (primary === null) return null;
    const reason = await tools.replicationObstacle(primary, decisions.state().settings.acknowledgements);
    return reason === null
      ? null
      : `${primary} was promoted, but refuses clients until a synchronous standby replicates from it: ${reason}. Open that port, and ${primary} starts serving by itself; or run 'outlast fence --site ${primary}' to promote another site`;
  }

  return {
    "judge-loss": { perform: (workflow) => failover.assess(workflow) },
    "swap-epoch": {
      proofOfCompletion: (workflow) =>
        failover.needsOwnSwap(workflow) ? null : epochSwapStep.proofOfCompletion(workflow),
      perform: (workflow) =>
        workflow.request.kind === "failover" ? failover.swap(workflow) : epochSwapStep.perform(workflow),
    },
    seal: {
      proofOfCompletion: sealStep.proofOfCompletion,
      async perform(workflow) {
        const outcome = await sealStep.perform(workflow);
        if (outcome !== "unknown" || (await tools.isAnySiteReplaying()) || signal.aborted) return outcome;
        // The failover still continues if the seals arrive. End this workflow so that another can estimate the loss
        // from the remaining sites.
        const refusal =
          workflow.request.kind === "failover"
            ? `the sites on which the data loss estimate was based did not report their final log position within ${STEP_MAX_MS} ms. The failover completes by itself if they do. Fix what 'outlast status' shows for them; if they are lost, run the command again`
            : await lostSitesReason(workflow);
        return refusal === null ? outcome : { refused: refusal };
      },
    },
    promote: passiveStep((workflow) => {
      const primary = newerEpoch(workflow)?.primary;
      return primary == null
        ? null
        : `${primary} was chosen for promotion${describeOtherTarget(workflow, primary)}`;
    }),
    protect: { ...openStep, stuckReason: unprotectedReason },
    open: openStep,
    "switch-route": {
      perform: async () => proof("load balancers reroute clients based on their health checks"),
    },
  } satisfies Partial<StepPerformers>;
}

/** The steps that fence a site or pause automatic failover, and those that undo it. */
function controlSteps(tools: StepTools) {
  const { metadataFile, decisions, workflowStore, signal, proof } = tools;
  return {
    "close-fence": {
      proofOfCompletion: (workflow) =>
        metadataFile.current().fencedBecause === describeFencing(workflow)
          ? proof("the site is fenced")
          : null,
      async perform(workflow) {
        await tools.setFenced(describeFencing(workflow));
        return proof("the site is fenced until you run 'outlast unfence'");
      },
    },
    "show-epochs": { perform: async () => proof(await tools.describeEpochs()) },
    "allow-fence": {
      proofOfCompletion: () =>
        metadataFile.current().fencedBecause === null && decisions.state().distrustReason === null
          ? proof("the site is unfenced")
          : null,
      async perform(workflow) {
        const result = await tools.unfence(workflow.reason);
        return typeof result === "object" && "what" in result ? proof(result.what) : result;
      },
    },
    "set-paused": {
      proofOfCompletion: (_workflow, { paused }) =>
        (decisions.state().view?.control?.value.paused ?? false) === paused
          ? proof(paused ? "automatic failover is paused" : "automatic failover is not paused")
          : null,
      async perform(_workflow, { paused }) {
        const { view } = decisions.state();
        const isWritten = view !== null && (await workflowStore.pause(paused, view, signal));
        return isWritten ? proof(paused ? "paused" : "resumed") : "unknown";
      },
    },
  } satisfies Partial<StepPerformers>;
}

/** A failed restore ends the failover with its cause, which the operator has to fix. */
const restoreStep = ({ site, actions, proof, until }: StepTools): StepPerformers["restore"] => ({
  perform: ({ id }) =>
    until(({ member }) => {
      const result = actions.restoreResultOf(id);
      if (result === null) {
        actions.offer({ do: "restore", flow: id });
        return null;
      }
      if ("failure" in result) {
        const { code, what, where, next } = result.failure;
        return { refused: `the restore on ${site} failed: ${code} ${what} (${where}); ${next}` };
      }
      const logEnd = member.logHistory.at(-1)?.upTo;
      return logEnd === undefined ? null : proof(`${result.what}; recovered up to log position ${logEnd}`);
    }),
});

function reattachStep(tools: StepTools): StepPerformers["reattach"] {
  const { site, metadataFile, decisions } = tools;
  return {
    ...tools.passiveStep((workflow) => {
      const { view, member, settings } = decisions.state();
      const epochRecord = view?.epoch?.value;
      if (epochRecord?.phase !== "opened") return null;
      if (epochRecord.primary === site) return `${site} is the primary`;
      if (member.followedEpoch !== epochRecord.epoch) return null;
      // A failback waits until its target is a synchronous standby, which shows that it has caught up. If the plan
      // makes it an asynchronous one, the primary waits for it before the handover.
      const synchronousSet = view?.opened?.value;
      const hasCaughtUp =
        synchronousSet?.acknowledgements === 0 ||
        synchronousSet?.standbys.includes(site) === true ||
        sharesRegion(settings.regions, site, epochRecord.primary ?? "");
      if (workflow.request.kind === "failback" && workflow.at === 0 && !hasCaughtUp) return null;
      return `replicating from ${epochRecord.primary} in epoch ${epochRecord.epoch}${describeRejoin(metadataFile, epochRecord.epoch)}`;
    }),
    async stuckReason({ site: standby }) {
      const primary = tools.epochRecord()?.primary ?? null;
      const reason = primary === null ? null : await tools.replicationObstacle(primary, standby);
      return reason === null
        ? null
        : `${primary} is the primary, but ${standby} cannot replicate from it: ${reason}. Open that port, and ${standby} rejoins by itself`;
    },
  };
}

/** Explains why the new primary is not the requested site: the most advanced site is always chosen. */
const describeOtherTarget = ({ request: { to } }: WorkflowRecord, primary: string): string =>
  to === null || to === primary ? "" : `, not ${to}: it had the most advanced log position`;

/** Describes the cost of the site's rejoin, if it happened in this epoch. */
function describeRejoin(metadataFile: AgentMetadataFile, epoch: number): string {
  const { attached } = metadataFile.current();
  if (attached?.epoch !== epoch) return "";
  return ` (${describeAttachment(attached)})`;
}

const describeFencing = ({ requestedBy, reason }: WorkflowRecord): string =>
  `fenced by ${requestedBy}${reason === null ? "" : `: ${reason}`}`;
