// Stores workflows. `state/control` names the running one, whose record is watched, and ended ones are kept elsewhere.
// Starting a workflow swaps both keys at once, so two cannot start concurrently. Every later change compares the
// record's own revision.
import type { ControlRecord } from "../../../core/failover/epoch-records.ts";
import { admitWorkflow, endedByFence, type WorkflowRecord } from "../../state-machine/workflows/advance.ts";
import type { VersionedWorkflow, ClusterView } from "../../state-machine/cluster-view.ts";
import type { StoreEntry } from "../../store/contract.ts";
import { entriesToPrune } from "../store/history.ts";
import type { StoreClient } from "../store/client.ts";
import { parseWorkflowRecord } from "./record.ts";
import { ENDED_WORKFLOWS_PREFIX, RUNNING_WORKFLOW_KEY, STATE_PREFIX } from "../store/state-records.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { abortAfter } from "../../../platform/runtime/clock.ts";
import { currentHost } from "../../host.ts";

const CONTROL_KEY = `${STATE_PREFIX}control`;
const TIMEOUT_MS = 2_000;
const ALONGSIDE_TRIES = 5;

/** An ID begins with the epoch of the request, which shows whether a new epoch has begun since. */
export const newWorkflowId = (epoch: number): string => `${epoch}-${currentHost().newId().slice(0, 8)}`;

export interface WorkflowStore {
  /** Returns null if there is no such workflow, or if the store did not respond. */
  read(id: string, signal: AbortSignal): Promise<WorkflowRecord | null>;
  /** Returns every stored workflow that can be parsed, or null if the store did not respond. */
  all(signal: AbortSignal): Promise<readonly VersionedWorkflow[] | null>;
  /**
   * Returns the new workflow, or an identical running one. Returns null if it has certainly not started, because
   * another is running or the store did not respond.
   */
  begin(
    requested: WorkflowRecord,
    view: ClusterView,
    signal: AbortSignal,
  ): Promise<WorkflowRecord | "unknown" | null>;
  /**
   * Returns the stored record, or null if the write was not confirmed. An ended workflow frees the slot for the next.
   */
  write(
    workflow: VersionedWorkflow,
    next: WorkflowRecord,
    view: ClusterView,
    signal: AbortSignal,
  ): Promise<VersionedWorkflow | null>;
  pause(paused: boolean, view: ClusterView, signal: AbortSignal): Promise<boolean>;
  /**
   * Records a workflow that runs alongside the current one, and that no other agent resumes. Returns whether it was
   * written.
   */
  writeAlongside(record: WorkflowRecord, signal: AbortSignal): Promise<boolean>;
}

/** The number of ended workflows that are kept. */
const ENDED_WORKFLOWS_MAX = 128;

export function openWorkflowStore(
  storeClient: StoreClient,
  author: string,
  wall: () => string,
): WorkflowStore {
  const withDeadline = (signal: AbortSignal) =>
    AbortSignal.any([signal, abortAfter(linkTimeoutMs(TIMEOUT_MS, "storeRequest", storeClient))]);
  const controlOf = (view: ClusterView): ControlRecord =>
    view.control?.value ?? { paused: false, workflow: null };
  const compareControl = (view: ClusterView) => ({ key: CONTROL_KEY, revision: view.control?.revision ?? 0 });

  const workflowsIn = (entries: readonly StoreEntry[]): VersionedWorkflow[] =>
    entries.flatMap(({ key, value, revision }) => {
      const record =
        key === RUNNING_WORKFLOW_KEY || key.startsWith(ENDED_WORKFLOWS_PREFIX)
          ? parseWorkflowRecord(value)
          : null;
      return record === null ? [] : [{ value: record, revision }];
    });

  return {
    async read(id, signal) {
      const readOutcome = await storeClient.readKeys(
        { keys: [RUNNING_WORKFLOW_KEY, ENDED_WORKFLOWS_PREFIX + id] },
        withDeadline(signal),
      );
      if (readOutcome.kind !== "done") return null;
      return workflowsIn(readOutcome.value.entries).find(({ value }) => value.id === id)?.value ?? null;
    },
    async all(signal) {
      const readOutcome = await storeClient.readKeys(
        { keys: [RUNNING_WORKFLOW_KEY], prefixes: [ENDED_WORKFLOWS_PREFIX] },
        withDeadline(signal),
      );
      return readOutcome.kind === "done" ? workflowsIn(readOutcome.value.entries) : null;
    },
    async begin(requested, view, signal) {
      const readOutcome = await storeClient.readKeys(
        { keys: [RUNNING_WORKFLOW_KEY], prefixes: [ENDED_WORKFLOWS_PREFIX] },
        withDeadline(signal),
      );
      if (readOutcome.kind !== "done") return null;
      const { entries } = readOutcome.value;
      const running = entries.find(({ key }) => key === RUNNING_WORKFLOW_KEY);
      const runningRecord = running === undefined ? null : parseWorkflowRecord(running.value);
      if (running !== undefined && runningRecord === null) return null; // written by a later version
      const { phase, primary = null } = view.epoch?.value ?? {};
      const replaced =
        runningRecord && endedByFence(runningRecord, requested, phase === "named" ? primary : null);
      const admission = admitWorkflow(replaced ?? runningRecord, requested);
      if (admission !== "start") return admission === "join" ? runningRecord : null;
      const control: ControlRecord = { ...controlOf(view), workflow: requested.id };
      const started: WorkflowRecord = { ...requested, askedAt: wall() };
      const endedEntries = entries.filter(({ key }) => key.startsWith(ENDED_WORKFLOWS_PREFIX));
      const swapOutcome = await storeClient.swap(
        author,
        currentHost().newId(),
        {
          compare: [
            compareControl(view),
            { key: RUNNING_WORKFLOW_KEY, revision: replaced === null ? 0 : (running?.revision ?? 0) },
            ...(replaced === null
              ? []
              : [{ key: `${STATE_PREFIX}epoch`, revision: view.epoch?.revision ?? 0 }]),
          ],
          write: [
            { key: CONTROL_KEY, value: JSON.stringify(control) },
            { key: RUNNING_WORKFLOW_KEY, value: JSON.stringify(started) },
            ...(replaced === null
              ? []
              : [
                  {
                    key: ENDED_WORKFLOWS_PREFIX + replaced.id,
                    value: JSON.stringify({ ...replaced, endedAt: wall() }),
                  },
                ]),
            ...entriesToPrune(endedEntries, ENDED_WORKFLOWS_MAX - 1).map(({ key }) => ({ key, value: null })),
          ],
        },
        withDeadline(signal),
      );
      if (swapOutcome.kind === "unknown") return "unknown";
      return swapOutcome.kind === "swapped" ? started : null;
    },
    async write(workflow, record, view, signal) {
      const hasEnded = record.ended !== null;
      const next: WorkflowRecord = hasEnded ? { ...record, endedAt: wall() } : record;
      const control: ControlRecord = { ...controlOf(view), workflow: null };
      const text = JSON.stringify(next);
      const swapOutcome = await storeClient.swap(
        author,
        currentHost().newId(),
        {
          compare: [
            { key: RUNNING_WORKFLOW_KEY, revision: workflow.revision },
            ...(hasEnded ? [compareControl(view)] : []),
          ],
          write: hasEnded
            ? [
                { key: RUNNING_WORKFLOW_KEY, value: null },
                { key: ENDED_WORKFLOWS_PREFIX + next.id, value: text },
                { key: CONTROL_KEY, value: JSON.stringify(control) },
              ]
            : [{ key: RUNNING_WORKFLOW_KEY, value: text }],
        },
        withDeadline(signal),
      );
      return swapOutcome.kind === "swapped" ? { value: next, revision: swapOutcome.revision } : null;
    },
    async writeAlongside(record, signal) {
      const endStamp = record.ended === null ? {} : { endedAt: wall() };
      const write = [
        { key: ENDED_WORKFLOWS_PREFIX + record.id, value: JSON.stringify({ ...endStamp, ...record }) },
      ];
      // Concurrent swaps of one author can conflict. The refused one was certainly not applied, so it can be retried.
      for (let tries = 0; tries < ALONGSIDE_TRIES && !signal.aborted; tries += 1) {
        const swapOutcome = await storeClient.swap(
          author,
          currentHost().newId(),
          { compare: [], write },
          withDeadline(signal),
        );
        if (swapOutcome.kind === "swapped") return true;
      }
      return false;
    },
    async pause(paused, view, signal) {
      const control: ControlRecord = { ...controlOf(view), paused };
      const swapOutcome = await storeClient.swap(
        author,
        currentHost().newId(),
        { compare: [compareControl(view)], write: [{ key: CONTROL_KEY, value: JSON.stringify(control) }] },
        withDeadline(signal),
      );
      return swapOutcome.kind === "swapped";
    },
  };
}
