// Drives the running workflow together with the other agents. Each step runs on the site that it concerns. Other steps
// run on the coordinator, or on any site if the coordinator is silent. src/failover/state-machine/workflows/orphaned-step.ts finishes the steps of a
// silent site, and src/failover/state-machine/workflows/advance.ts chooses each action.
import {
  advanceWorkflow,
  currentWorkflowStep,
  type WorkflowAction,
  type WorkflowEvent,
  resumeWorkflow,
} from "../../state-machine/workflows/advance.ts";
import { decideOrphanedStep } from "../../state-machine/workflows/orphaned-step.ts";
import type { WorkflowStep } from "../../state-machine/workflows/steps.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { VersionedWorkflow } from "../../state-machine/cluster-view.ts";
import { epochOfWorkflowId } from "./store.ts";
import { type StepPerformer, siteOfStep, stepPerformers, type StepContext } from "./step-performers.ts";
import { diskRefusal } from "../readiness/write-failures.ts";

/** The poll interval for the local view, which needs no store request. */
const POLL_MS = 10;
const IDLE_POLL_MS = 300;
/** If the record is unchanged for this long, the coordinator is considered silent. */
const SILENT_MS = 3_000;
/** How long a site's agent must be unresponsive before another finishes its step. This allows for a restart. */
const AGENT_DOWN_MS = 10_000;
const DOWN_PROBE_EVERY_MS = 1_000;
/** How long a step is observed before it is checked for an obstacle, and the interval of further checks. */
const STUCK_CHECK_MS = 15_000;

export async function driveWorkflows(
  around: StepContext & {
    readonly sites: readonly string[];
    /** Whether another site's agent responds. */
    readonly answers: (site: string) => Promise<boolean>;
    readonly log: Log;
  },
): Promise<void> {
  const { site, sites, decisions, flows, clock, signal, log } = around;
  const performers = stepPerformers(around) as Readonly<Record<string, StepPerformer<WorkflowStep["kind"]>>>;
  let seen = { key: "", sinceMs: clock.nowMs() };
  /** This agent's last write, which the store's watch delivers a little later. */
  let written: { readonly storeId: string; readonly flow: VersionedWorkflow } | null = null;
  /** The workflow taken over from a silent coordinator. Its remaining steps run without waiting. */
  let led = "";
  /** Tracks the silence of the site that the current step concerns. */
  let silence = { site: "", sinceMs: 0, askedAtMs: 0 };

  let stuckCheckedAtMs = Number.NEGATIVE_INFINITY;

  /** Returns a refusal if an observed step has been waiting for long and cannot finish. */
  async function stuckOutcome(performer: StepPerformer<WorkflowStep["kind"]>, step: WorkflowStep) {
    if (clock.nowMs() - Math.max(seen.sinceMs, stuckCheckedAtMs) < STUCK_CHECK_MS) return null;
    const refused = (await performer.whyStuck?.(step)) ?? null;
    stuckCheckedAtMs = clock.nowMs();
    return refused === null ? null : { refused };
  }

  function running(): VersionedWorkflow | null {
    const { view } = decisions.state();
    const own = written?.storeId === view?.storeId ? written?.flow : undefined;
    if (own !== undefined && view !== null && own.revision > view.revision) return own;
    return view?.flow ?? null;
  }

  async function isGone(own: string): Promise<boolean> {
    const nowMs = clock.nowMs();
    const sinceAskedMs = nowMs - silence.askedAtMs;
    if (silence.site !== own || sinceAskedMs > AGENT_DOWN_MS)
      silence = { site: own, sinceMs: nowMs, askedAtMs: nowMs };
    else if (sinceAskedMs > DOWN_PROBE_EVERY_MS) {
      const answers = await around.answers(own);
      silence = { site: own, sinceMs: answers ? nowMs : silence.sinceMs, askedAtMs: nowMs };
    } else return false;
    return nowMs - silence.sinceMs > AGENT_DOWN_MS;
  }

  /** Returns the action for a step whose site is silent. */
  function inItsPlace({ value: record }: VersionedWorkflow, own: string, step: WorkflowStep): WorkflowAction {
    const epoch = decisions.state().view?.epoch?.value.epoch ?? 0;
    const stood = decideOrphanedStep(record, own, epoch > epochOfWorkflowId(record.id) ? epoch : null);
    if (stood === "anybody's")
      // The old primary never performs a step in another site's place.
      return site === record.request.from
        ? { do: "wait", because: "the step belongs to another site" }
        : { do: "ask", step };
    const event: WorkflowEvent =
      "done" in stood
        ? { kind: "asked", isDone: { what: stood.done, by: site } }
        : { kind: "performed", result: stood };
    return advanceWorkflow(record, event, site);
  }

  function concerns(flow: VersionedWorkflow, step: WorkflowStep): boolean {
    const { value: record, revision } = flow;
    const key = `${record.id} ${revision}`;
    if (seen.key !== key) seen = { key, sinceMs: clock.nowMs() };
    const own = siteOfStep(step);
    if (own !== null && sites.includes(own)) return own === site;
    if (record.request.coordinator === site || led === record.id) return true;
    const silent = clock.nowMs() - seen.sinceMs > SILENT_MS * (1 + sites.indexOf(site));
    if (silent) led = record.id;
    return silent;
  }

  /** Returns whether the workflow advanced, in which case the next step may also belong to this site. */
  async function follow(
    first: VersionedWorkflow,
    step: WorkflowStep,
    begin: WorkflowAction,
  ): Promise<boolean> {
    const performer = performers[step.kind];
    if (performer === undefined) throw new RangeError(`no handler for step ${step.kind}`);
    let flow = first;
    let action = begin;
    while (!signal.aborted) {
      const { view } = decisions.state();
      if (view === null) return false;
      if (action.do === "ask") {
        const isDone = performer.isDone(step, flow.value);
        if (isDone === "not done" && performer.watches) {
          const result = await stuckOutcome(performer, step);
          if (result === null || performer.isDone(step, flow.value) !== "not done") return false;
          action = advanceWorkflow(flow.value, { kind: "performed", result }, site);
        } else action = advanceWorkflow(flow.value, { kind: "asked", isDone }, site);
      } else if (action.do === "perform") {
        const result = await performer.perform(step, flow.value).catch(diskRefusal);
        action = advanceWorkflow(flow.value, { kind: "performed", result }, site);
      } else if (action.do === "persist") {
        const held = await flows.write(flow, action.record, view, signal);
        if (held === null) return false; // another agent wrote first, or the view is stale
        written = { storeId: view.storeId, flow: held };
        const { record, next } = action;
        const last = record.proofs.at(-1);
        if (last !== undefined && record.at !== flow.value.at)
          log.emit({
            event: "workflow-step",
            workflow: record.request.kind,
            step: step.kind,
            what: last.what,
          });
        if (record.ended !== null)
          log.info(
            `${record.request.kind}: ${record.ended}${record.endedBecause === null ? "" : `: ${record.endedBecause}`}`,
          );
        if (next !== "perform") return next === "ask";
        flow = held;
        action = { do: "perform", step };
      } else return false;
    }
    return false;
  }

  while (!signal.aborted) {
    const flow = running();
    const step = flow === null ? null : currentWorkflowStep(flow.value);
    if (flow !== null && step !== null) {
      const own = siteOfStep(step);
      // Continue without sleeping, because clients are refused between the drain and the handover.
      if (concerns(flow, step)) {
        if (await follow(flow, step, resumeWorkflow(flow.value))) continue;
      } else if (own !== null && own !== site && (await isGone(own))) {
        if (await follow(flow, step, inItsPlace(flow, own, step))) continue;
      }
    }
    await (flow === null ? coalescedSleep(clock, IDLE_POLL_MS, signal) : clock.sleep(POLL_MS, signal));
  }
}
