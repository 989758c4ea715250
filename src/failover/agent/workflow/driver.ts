// Supplies the running workflow's steps to the step driver (../steps/driver.ts). Each step runs on the site that it
// concerns. Other steps run on the coordinator, or on any site if the coordinator is silent. In
// src/failover/state-machine/workflows/, advance.ts chooses each action, and orphaned-step.ts finishes a silent site's step.
import { isServing } from "../../state-machine/next-swap.ts";
import {
  advanceWorkflow,
  currentWorkflowStep,
  epochOfWorkflowId,
  type WorkflowAction,
  type WorkflowEvent,
  type WorkflowRecord,
  resumeWorkflow,
} from "../../state-machine/workflows/advance.ts";
import { decideAtOldPrimary, decideOrphanedStep } from "../../state-machine/workflows/orphaned-step.ts";
import { siteOfStep, type WorkflowStep } from "../../state-machine/workflows/steps.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { VersionedWorkflow } from "../../state-machine/cluster-view.ts";
import { type StepPerformer, stepPerformers, type StepContext } from "./step-performers.ts";
import { type CurrentStep, driveSteps } from "../steps/driver.ts";
import { lostSitesCheck } from "./lost-sites.ts";
import { diskRefusal } from "../readiness/write-failures.ts";

/** The poll interval for the local view, which needs no store request. */
const POLL_MS = 10;
const IDLE_POLL_MS = 300;
/** If the record is unchanged for this long, the coordinator is considered silent. */
const SILENT_MS = 3_000;
/** A suspended agent can only refuse to estimate a loss, so it lets every other agent finish that step first. */
const SUSPENDED_DELAY_MS = 30_000;
const AGENT_DOWN_MS = 10_000;
const DOWN_PROBE_EVERY_MS = 1_000;
/** How long a step is observed before it is checked for an obstacle, and the interval of further checks. */
const STUCK_CHECK_MS = 15_000;

export async function driveWorkflows(
  context: StepContext & {
    readonly sites: readonly string[];
    /** Whether another site's agent responds. */
    readonly isResponding: (site: string) => Promise<boolean>;
  },
): Promise<void> {
  const { site, sites, decisions, workflowStore, clock, signal, log } = context;
  const performers = stepPerformers(context);
  let lastChange = { key: "", sinceMs: clock.nowMs() };
  /** This agent's last write, which the store's watch delivers a little later. */
  let lastWrite: { readonly storeId: string; readonly workflow: VersionedWorkflow } | null = null;
  /** The workflow taken over from a silent coordinator. Its remaining steps run without waiting. */
  let adoptedWorkflowId = "";
  const lostSitesReason = lostSitesCheck(context);
  let stuckCheckedAtMs = Number.NEGATIVE_INFINITY;

  /** Returns a refusal if an observed step has been waiting for long and cannot finish. */
  async function stuckOutcome(performer: StepPerformer, step: WorkflowStep, record: WorkflowRecord) {
    if (clock.nowMs() - Math.max(lastChange.sinceMs, stuckCheckedAtMs) < STUCK_CHECK_MS) return null;
    const refusal = (await lostSitesReason(record)) ?? (await performer.stuckReason?.(step)) ?? null;
    stuckCheckedAtMs = clock.nowMs();
    return refusal === null ? null : { refused: refusal };
  }

  function runningWorkflow(): VersionedWorkflow | null {
    const { view } = decisions.state();
    const ownWrite = lastWrite?.storeId === view?.storeId ? lastWrite?.workflow : undefined;
    if (ownWrite !== undefined && view !== null && ownWrite.revision > view.revision) return ownWrite;
    return view?.runningWorkflow ?? null;
  }

  const isAnyResponding = async (others: readonly string[]): Promise<boolean> =>
    (await Promise.all(others.map(context.isResponding))).includes(true);

  /** Returns the action for a step whose site is silent. */
  async function orphanedStepAction(
    { value: record }: VersionedWorkflow,
    stepSite: string,
    step: WorkflowStep,
  ): Promise<WorkflowAction> {
    const epoch = decisions.state().view?.epoch?.value.epoch ?? 0;
    const anySiteDecision = decideOrphanedStep(
      record,
      stepSite,
      epoch > epochOfWorkflowId(record.id) ? epoch : null,
      context.member.handOver !== undefined,
    );
    const decision =
      anySiteDecision === "any-site" && site === record.request.from
        ? decideAtOldPrimary(record, stepSite, {
            hasThirdSite: await isAnyResponding(
              sites.filter((other) => other !== site && other !== stepSite),
            ),
            isServing: isServing(decisions.state()),
          })
        : anySiteDecision;
    if (decision === "wait") return { do: "wait", reason: "the step belongs to another site" };
    if (decision === "any-site") return { do: "check", step };
    const event: WorkflowEvent =
      "done" in decision
        ? { kind: "checked", completion: { what: decision.done, by: site } }
        : { kind: "performed", result: decision };
    return advanceWorkflow(record, event, site);
  }

  function shouldRunStep(workflow: VersionedWorkflow, step: WorkflowStep): boolean {
    const { value: record, revision } = workflow;
    const key = `${record.id} ${revision}`;
    if (lastChange.key !== key) lastChange = { key, sinceMs: clock.nowMs() };
    const stepSite = siteOfStep(step);
    if (stepSite !== null && sites.includes(stepSite)) return stepSite === site;
    if (record.request.coordinator === site || adoptedWorkflowId === record.id) return true;
    const wouldRefuse = step.kind === "judge-loss" && decisions.state().distrustReason !== null;
    const waitMs = SILENT_MS * (1 + sites.indexOf(site)) + (wouldRefuse ? SUSPENDED_DELAY_MS : 0);
    const isCoordinatorSilent = clock.nowMs() - lastChange.sinceMs > waitMs;
    if (isCoordinatorSilent) adoptedWorkflowId = record.id;
    return isCoordinatorSilent;
  }

  /**
   * Another agent takes over a slow step of no site or of a silent one, which changes the record's revision. If that discarded the
   * first agent's result, each would interrupt the other for ever.
   */
  function afterTakeover(workflow: VersionedWorkflow, step: WorkflowStep): VersionedWorkflow {
    const latest = runningWorkflow();
    const isSameStep = latest?.value.id === workflow.value.id && latest.value.at === workflow.value.at;
    return isSameStep && siteOfStep(step) !== site ? latest : workflow;
  }

  /** Returns whether the workflow advanced. The next step then follows at once, because clients are refused during a handover. */
  async function runStep(
    initialWorkflow: VersionedWorkflow,
    step: WorkflowStep,
    firstAction: WorkflowAction,
  ): Promise<boolean> {
    const performer: StepPerformer = performers[step.kind];
    let workflow = initialWorkflow;
    let action = firstAction;
    const checkCompletion = () => performer.proofOfCompletion?.(workflow.value, step) ?? "not done";
    while (!signal.aborted) {
      const { view } = decisions.state();
      if (view === null) return false;
      if (action.do === "check") {
        const completion = checkCompletion();
        if (completion === "not done" && performer.isPassive) {
          const result = await stuckOutcome(performer, step, workflow.value);
          if (result === null || checkCompletion() !== "not done") return false;
          action = advanceWorkflow(workflow.value, { kind: "performed", result }, site);
        } else action = advanceWorkflow(workflow.value, { kind: "checked", completion }, site);
      } else if (action.do === "perform") {
        const result = await performer.perform(workflow.value, step).catch(diskRefusal);
        workflow = afterTakeover(workflow, step);
        action = advanceWorkflow(workflow.value, { kind: "performed", result }, site);
      } else if (action.do === "persist") {
        const stored = await workflowStore.write(workflow, action.record, view, signal);
        if (stored === null) return false; // another agent wrote first, or the view is stale
        lastWrite = { storeId: view.storeId, workflow: stored };
        const { record, next } = action;
        const lastProof = record.proofs.at(-1);
        if (lastProof !== undefined && record.at !== workflow.value.at)
          log.emit({
            event: "workflow-step",
            workflow: record.request.kind,
            step: step.kind,
            what: lastProof.what,
          });
        if (record.ended !== null)
          log.info(
            `${record.request.kind}: ${record.ended}${record.endedBecause === null ? "" : `: ${record.endedBecause}`}`,
          );
        if (next !== "perform") return next === "check";
        workflow = stored;
        action = { do: "perform", step };
      } else return false;
    }
    return false;
  }

  function current(): CurrentStep | "idle" | "wait" {
    const workflow = runningWorkflow();
    if (workflow === null) return "idle";
    const step = currentWorkflowStep(workflow.value);
    const stepSite = step && (shouldRunStep(workflow, step) ? site : siteOfStep(step));
    if (step === null || stepSite === null) return "wait";
    return {
      site: stepSite,
      silenceKey: stepSite,
      isAlive: () => context.isResponding(stepSite),
      perform: () => runStep(workflow, step, resumeWorkflow(workflow.value)),
      takeOver: async () => await runStep(workflow, step, await orphanedStepAction(workflow, stepSite, step)),
    };
  }

  await driveSteps(context, {
    current,
    pause: (isIdle) => (isIdle ? coalescedSleep(clock, IDLE_POLL_MS, signal) : clock.sleep(POLL_MS, signal)),
    probeEveryMs: DOWN_PROBE_EVERY_MS,
    silentMs: AGENT_DOWN_MS,
    probeAgeMaxMs: AGENT_DOWN_MS,
  });
}
