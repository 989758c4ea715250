// Implements `checkCompletion` and `perform` for each kind of workflow step. `checkCompletion` is derived from the store and the local
// member, so an agent that resumes a workflow reaches the same answer.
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
import type { WorkflowStep, WorkflowStepKind } from "../../state-machine/workflows/steps.ts";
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
import { AGENT_STOPPING } from "./switchover-on-stop.ts";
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

export interface StepPerformer<K extends WorkflowStepKind> {
  /** The step only observes, so its start need not be recorded. */
  readonly isPassive?: true;
  /** For a step that only observes and takes long: returns why it cannot finish without an operator, or null if it can. */
  stuckReason?(step: Extract<WorkflowStep, { kind: K }>): Promise<string | null>;
  checkCompletion(
    step: Extract<WorkflowStep, { kind: K }>,
    workflow: WorkflowRecord,
  ): StepProof | "not done" | "unknown";
  perform(step: Extract<WorkflowStep, { kind: K }>, workflow: WorkflowRecord): Promise<StepOutcome>;
}

/** Returns the site that performs a step. Null means the coordinator, or any site if the coordinator is silent. */
export function siteOfStep(step: WorkflowStep): string | null {
  if (step.kind === "release") return step.from;
  if (step.kind === "swap-epoch") return step.coordinator;
  if (step.kind === "promote") return null;
  return "site" in step ? step.site : null;
}

const urgencyOf = ({ reason }: WorkflowRecord) => (reason === AGENT_STOPPING ? "unavoidable" : "optional");

const STEP_MAX_MS = 15_000;
const CHECKPOINT_MAX_MS = 3_600_000;
const POLL_MS = 20;
/** A healthy checkpoint can delay commits for seconds. */
const CHECKPOINT_STALL_MS = 30_000;
const HANDOVER_POLL_MS = 500;

export function stepPerformers(context: StepContext): { readonly [K in WorkflowStepKind]: StepPerformer<K> } {
  const { site, member, metadataFile, decisions, workflowStore, clock, signal } = context;
  const proof = (what: string): StepProof => ({ what, by: site });
  const epochRecordOf = (state: FailoverState) => state.view?.epoch?.value ?? null;
  const notDone = "not done" as const;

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

  /** Waits for standbys that must restart first, so that clients do not wait for them afterwards. */
  async function awaitSwitchoverReady(): Promise<string | null> {
    return await pollUntil(
      () => context.switchoverDelayReason(),
      (obstacle) => obstacle === null,
      { clock, intervalMs: HANDOVER_POLL_MS, timeoutMs: STEP_MAX_MS, signal },
    );
  }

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

  /** Builds a performer for a step that the agents' state machines perform together, and that is only observed here. */
  const passiveStep = (describe: (workflow: WorkflowRecord, state: FailoverState) => string | null) => {
    const proofOf = (workflow: WorkflowRecord, state: FailoverState): StepProof | null => {
      const description = describe(workflow, state);
      return description === null ? null : proof(description);
    };
    return {
      isPassive: true as const,
      checkCompletion: (_step: unknown, workflow: WorkflowRecord) =>
        proofOf(workflow, decisions.state()) ?? notDone,
      perform: (_step: unknown, workflow: WorkflowRecord) => until((state) => proofOf(workflow, state)),
    };
  };
  const newerEpoch = (workflow: WorkflowRecord, state: FailoverState): number | null => {
    const epoch = epochRecordOf(state)?.epoch ?? 0;
    return epoch > epochOfWorkflowId(workflow.id) ? epoch : null;
  };
  const nothingToDo = (what: string) => ({
    checkCompletion: () => notDone,
    perform: async (): Promise<StepOutcome> => proof(what),
  });
  const epochSwapStep = passiveStep((workflow, state) => {
    const epoch = newerEpoch(workflow, state);
    return epoch === null ? null : `epoch ${epoch} has begun`;
  });

  const sealStep = passiveStep((workflow, state) => {
    const epochRecord = epochRecordOf(state);
    return newerEpoch(workflow, state) === null || epochRecord?.primary == null
      ? null
      : "enough sites have stopped replication and reported their final log position";
  });
  const failover = failoverStepPerformers(context);
  const lostSitesReason = lostSitesCheck(context);

  /** A failed restore ends the failover with its cause, which the operator has to fix. */
  function restoreOutcome(
    { id }: WorkflowRecord,
    { member: memberReport }: FailoverState,
  ): StepOutcome | null {
    const result = context.actions.restoreResultOf(id);
    if (result === null) {
      context.actions.offer({ do: "restore", flow: id });
      return null;
    }
    if ("failure" in result) {
      const { code, what, where, next } = result.failure;
      return { refused: `the restore on ${site} failed: ${code} ${what} (${where}); ${next}` };
    }
    const logEnd = memberReport.logHistory.at(-1)?.upTo;
    return logEnd === undefined ? null : proof(`${result.what}; recovered up to log position ${logEnd}`);
  }

  return {
    restore: {
      checkCompletion: () => notDone,
      perform: (_step, workflow) => until((state) => restoreOutcome(workflow, state)),
    },
    "judge-loss": {
      checkCompletion: () => notDone,
      perform: async (_step, workflow) => await failover.assess(workflow),
    },
    checkpoint: {
      checkCompletion: epochSwapStep.checkCompletion,
      perform: async (_step, workflow) => {
        const switchover = urgencyOf(workflow);
        const refusal = await awaitSwitchoverReady();
        if (refusal !== null) return { refused: refusal };
        // Clients are served meanwhile, so a long checkpoint does no harm. A failover must not wait for it, however.
        const outcome = await runUntilObsolete(
          hasPrimaryFailed,
          {
            clock,
            intervalMs: HANDOVER_POLL_MS,
            signal: AbortSignal.any([signal, abortAfter(CHECKPOINT_MAX_MS)]),
          },
          (cancelSignal) => member.perform({ kind: "checkpoint", switchover }, cancelSignal),
        );
        return outcome.kind === "done" ? proof(outcome.value.what) : { refused: outcome.failure.what };
      },
    },
    drain: {
      checkCompletion: epochSwapStep.checkCompletion,
      perform: (_step, workflow) => context.drain.begin(urgencyOf(workflow)),
    },
    release: {
      checkCompletion: (step, workflow) => releaseProof(step, workflow, decisions.state()) ?? notDone,
      perform: async (step, workflow) => {
        // This is the last point at which the switchover can be cancelled. Once the fence closes, the lease is
        // renewed only during a volume's handover, so waiting for the target then would let another site take over.
        const isHolding = () => decisions.state().holder.kind === "holding";
        const refusal = isHolding() ? await context.catchUpRefusal(step.to) : null;
        if (refusal !== null && isHolding()) return { refused: refusal };
        decisions.dispatch({ kind: "release", successor: step.to });
        return await until((state) => releaseProof(step, workflow, state));
      },
    },
    "shut-down": passiveStep((workflow, state) => {
      const epoch = newerEpoch(workflow, state);
      const isStillPrimary =
        state.member.promotedEpoch !== null && state.member.promotedEpoch === epochOfWorkflowId(workflow.id);
      return epoch === null || isStillPrimary ? null : "the old primary has been demoted";
    }),
    "swap-epoch": {
      checkCompletion: (step, workflow) =>
        failover.needsOwnSwap(workflow) ? notDone : epochSwapStep.checkCompletion(step, workflow),
      perform: async (step, workflow) =>
        workflow.request.kind === "failover"
          ? await failover.swap(workflow)
          : await epochSwapStep.perform(step, workflow),
    },
    seal: {
      checkCompletion: sealStep.checkCompletion,
      perform: async (step, workflow) => {
        const outcome = await sealStep.perform(step, workflow);
        if (outcome === "unknown" && (await context.isAnySiteReplaying())) return outcome;
        // The failover still continues if the seals arrive. End this workflow so that another can estimate the loss
        // from the remaining sites.
        if (outcome !== "unknown" || signal.aborted) return outcome;
        const refusal =
          workflow.request.kind === "failover"
            ? `the sites on which the data loss estimate was based did not report their final log position within ${STEP_MAX_MS} ms. The failover completes by itself if they do. Fix what 'outlast status' shows for them; if they are lost, run the command again`
            : await lostSitesReason(workflow);
        return refusal === null ? outcome : { refused: refusal };
      },
    },
    promote: passiveStep((workflow, state) => {
      const epochRecord = epochRecordOf(state);
      return newerEpoch(workflow, state) === null || epochRecord?.primary == null
        ? null
        : `${epochRecord.primary} was chosen for promotion${describeOtherTarget(workflow, epochRecord.primary)}`;
    }),
    protect: {
      ...passiveStep((workflow, state) => describeOpenedEpoch(workflow, state)),
      stuckReason: unprotectedReason,
    },
    open: passiveStep((workflow, state) => describeOpenedEpoch(workflow, state)),
    "switch-route": nothingToDo("load balancers reroute clients based on their health checks"),
    reattach: {
      stuckReason: detachedReason,
      ...passiveStep((workflow, state) => {
        const epochRecord = epochRecordOf(state);
        const { member: memberReport } = state;
        if (epochRecord === null || epochRecord.phase !== "opened") return null;
        if (epochRecord.primary === site) return `${site} is the primary`;
        if (memberReport.followedEpoch !== epochRecord.epoch) return null;
        // A failback waits until its target is a synchronous standby, which shows that it has caught up. If the plan
        // makes it an asynchronous one, the primary waits for it before the handover.
        const synchronousSet = state.view?.opened?.value;
        const hasCaughtUp =
          synchronousSet?.acknowledgements === 0 ||
          synchronousSet?.standbys.includes(site) === true ||
          sharesRegion(state.settings.regions, site, epochRecord.primary ?? "");
        if (workflow.request.kind === "failback" && workflow.at === 0 && !hasCaughtUp) return null;
        return `replicating from ${epochRecord.primary} in epoch ${epochRecord.epoch}${describeRejoin(metadataFile, epochRecord.epoch)}`;
      }),
    },
    "close-fence": {
      checkCompletion: (_step, workflow) =>
        metadataFile.current().fencedBecause === describeFencing(workflow)
          ? proof("the site is fenced")
          : notDone,
      perform: async (_step, workflow) => {
        await context.setFenced(describeFencing(workflow));
        return proof("the site is fenced until you run 'outlast unfence'");
      },
    },
    "show-epochs": {
      checkCompletion: () => notDone,
      perform: async () => proof(await context.describeEpochs()),
    },
    "allow-fence": {
      checkCompletion: () =>
        metadataFile.current().fencedBecause === null && decisions.state().distrustReason === null
          ? proof("the site is unfenced")
          : notDone,
      perform: async (_step, workflow) => {
        const result = await context.unfence(workflow.reason);
        return typeof result === "object" && "what" in result ? proof(result.what) : result;
      },
    },
    "set-paused": {
      checkCompletion: ({ paused }) =>
        (decisions.state().view?.control?.value.paused ?? false) === paused
          ? proof(paused ? "automatic failover is paused" : "automatic failover is not paused")
          : notDone,
      perform: async ({ paused }) => {
        const { view } = decisions.state();
        if (view === null) return "unknown";
        const isWritten = await workflowStore.pause(paused, view, signal);
        return isWritten ? proof(paused ? "paused" : "resumed") : "unknown";
      },
    },
    ...reinitialiseStepPerformers({ ...context, until, proof }),
  };

  async function unprotectedReason(): Promise<string | null> {
    const primary = epochRecordOf(decisions.state())?.primary ?? null;
    const { acknowledgements } = decisions.state().settings;
    if (primary === null) return null;
    const reason = await context.replicationObstacle(primary, acknowledgements);
    return reason === null
      ? null
      : `${primary} was promoted, but refuses clients until a synchronous standby replicates from it: ${reason}. Open that port, and ${primary} starts serving by itself; or run 'outlast fence --site ${primary}' to promote another site`;
  }

  async function detachedReason({ site: standby }: { readonly site: string }): Promise<string | null> {
    const primary = epochRecordOf(decisions.state())?.primary ?? null;
    const reason = primary === null ? null : await context.replicationObstacle(primary, standby);
    return reason === null
      ? null
      : `${primary} is the primary, but ${standby} cannot replicate from it: ${reason}. Open that port, and ${standby} rejoins by itself`;
  }

  function releaseProof(
    { to }: Extract<WorkflowStep, { kind: "release" }>,
    workflow: WorkflowRecord,
    state: FailoverState,
  ): StepProof | null {
    const hasNewerEpoch = newerEpoch(workflow, state) !== null;
    // An epoch waits for the previous lease only if that timed out instead of being handed over.
    const hasTimedOut = hasNewerEpoch && epochRecordOf(state)?.after != null;
    const isClean = !hasTimedOut && member.handOver?.wasClean(epochOfWorkflowId(workflow.id));
    const warning = member.handOver === undefined || isClean === true ? "" : UNCLEAN_HANDOVER;
    if (hasNewerEpoch) return proof(`another epoch has begun${warning}`);
    return state.view?.lease?.value.releasedTo === to
      ? proof(`the lease was handed over to ${to}, and the old primary is fenced${warning}`)
      : null;
  }

  function describeOpenedEpoch(workflow: WorkflowRecord, state: FailoverState): string | null {
    const epochRecord = epochRecordOf(state);
    const synchronousSet = state.view?.opened?.value;
    if (
      newerEpoch(workflow, state) === null ||
      epochRecord?.phase !== "opened" ||
      synchronousSet === undefined
    )
      return null;
    return `${synchronousSet.primary} is the primary of epoch ${epochRecord.epoch}; synchronous standbys: ${synchronousSet.standbys.join(", ") || "none"}`;
  }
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
