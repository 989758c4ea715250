// Stores workflows. `state/control` names the running one, whose record is watched, and ended ones are kept elsewhere.
// Starting a workflow swaps both keys at once, so two cannot start concurrently. Every later change compares the
// record's own revision.
import type { ControlRecord } from "../../../core/failover/epoch-records.ts";
import { admitWorkflow, endedByFence, type WorkflowRecord } from "../../state-machine/workflows/advance.ts";
import type { VersionedWorkflow, ClusterView } from "../../state-machine/cluster-view.ts";
import { openRecordStore } from "../steps/record-store.ts";
import type { StoreClient } from "../store/client.ts";
import { parseWorkflowRecord } from "./record.ts";
import { ENDED_WORKFLOWS_PREFIX, RUNNING_WORKFLOW_KEY, STATE_PREFIX } from "../store/state-records.ts";
import { currentHost } from "../../host.ts";

const CONTROL_KEY = `${STATE_PREFIX}control`;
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

const compareControl = (view: ClusterView) => ({ key: CONTROL_KEY, revision: view.control?.revision ?? 0 });
const controlWrite = (view: ClusterView, change: Partial<ControlRecord>) => ({
  key: CONTROL_KEY,
  value: JSON.stringify({ ...(view.control?.value ?? { paused: false, workflow: null }), ...change }),
});

export function openWorkflowStore(
  storeClient: StoreClient,
  author: string,
  wall: () => string,
): WorkflowStore {
  const records = openRecordStore(storeClient, author, {
    pendingKeys: [RUNNING_WORKFLOW_KEY],
    endedPrefix: ENDED_WORKFLOWS_PREFIX,
    parse: parseWorkflowRecord,
  });

  return {
    read: records.find,
    all: records.all,
    async begin(requested, view, signal) {
      const entries = await records.read(signal);
      if (entries === null) return null;
      const running = entries.find(({ key }) => key === RUNNING_WORKFLOW_KEY);
      const runningRecord = running === undefined ? null : parseWorkflowRecord(running.value);
      if (running !== undefined && runningRecord === null) return null; // written by a later version
      const { phase, primary = null } = view.epoch?.value ?? {};
      const replaced =
        runningRecord && endedByFence(runningRecord, requested, phase === "named" ? primary : null);
      const admission = admitWorkflow(replaced ?? runningRecord, requested);
      if (admission !== "start") return admission === "join" ? runningRecord : null;
      const started: WorkflowRecord = { ...requested, askedAt: wall() };
      const compare = [
        compareControl(view),
        { key: RUNNING_WORKFLOW_KEY, revision: replaced === null ? 0 : (running?.revision ?? 0) },
        ...(replaced === null ? [] : [{ key: `${STATE_PREFIX}epoch`, revision: view.epoch?.revision ?? 0 }]),
      ];
      const write = [
        controlWrite(view, { workflow: requested.id }),
        { key: RUNNING_WORKFLOW_KEY, value: JSON.stringify(started) },
        ...(replaced === null ? [] : [records.endedWrite({ ...replaced, endedAt: wall() })]),
        ...records.pruningWrites(entries),
      ];
      const outcome = await records.swap({ compare, write }, signal);
      if (outcome.kind === "unknown") return "unknown";
      return outcome.kind === "swapped" ? started : null;
    },
    async write({ revision }, record, view, signal) {
      const hasEnded = record.ended !== null;
      const next: WorkflowRecord = hasEnded ? { ...record, endedAt: wall() } : record;
      const compare = [{ key: RUNNING_WORKFLOW_KEY, revision }, ...(hasEnded ? [compareControl(view)] : [])];
      const write = [
        { key: RUNNING_WORKFLOW_KEY, value: hasEnded ? null : JSON.stringify(next) },
        ...(hasEnded ? [records.endedWrite(next), controlWrite(view, { workflow: null })] : []),
      ];
      const outcome = await records.swap({ compare, write }, signal);
      return outcome.kind === "swapped" ? { value: next, revision: outcome.revision } : null;
    },
    async writeAlongside(record, signal) {
      const write = [records.endedWrite({ ...(record.ended !== null && { endedAt: wall() }), ...record })];
      // Concurrent swaps of one author can conflict. The refused one was certainly not applied, so it can be retried.
      for (let tries = 0; tries < ALONGSIDE_TRIES && !signal.aborted; tries += 1)
        if ((await records.swap({ compare: [], write }, signal)).kind === "swapped") return true;
      return false;
    },
    async pause(paused, view, signal) {
      const swap = { compare: [compareControl(view)], write: [controlWrite(view, { paused })] };
      return (await records.swap(swap, signal)).kind === "swapped";
    },
  };
}
