// Runs workflows on agents that crash, stall and restart in seeded random order, using the production functions of
// advance.ts on one record in the store. An agent does one thing at a time (read, ask, persist, perform) and may crash
// or fall behind between any two. A step may take effect after its agent has crashed, results are sometimes unknown,
// and an operator starts new workflows.
import {
  advanceWorkflow,
  admitWorkflow,
  currentWorkflowStep,
  newWorkflow,
  resumeWorkflow,
  type StepProof,
  type WorkflowAction,
  type WorkflowRecord,
} from "../../../src/failover/state-machine/workflows/advance.ts";
import type { WorkflowStep, WorkflowKind } from "../../../src/failover/state-machine/workflows/steps.ts";
import { seededRandom } from "../../../src/platform/runtime/random.ts";

export interface WorkflowRules {
  readonly advance: typeof advanceWorkflow;
  readonly begin: typeof admitWorkflow;
  /** Whether persisting a record is a compare-and-swap against the revision that was read. */
  readonly compares: boolean;
}

export const WORKFLOW_RULES: WorkflowRules = {
  advance: advanceWorkflow,
  begin: admitWorkflow,
  compares: true,
};

export interface WorkflowWalkResult {
  readonly steps: number;
  readonly ended: number;
  readonly violation: string | null;
  readonly seed: number | null;
  readonly trace: readonly string[];
}

interface Agent {
  readonly name: string;
  /** The record as the agent read it at `revision`, or null if it has read none. */
  readonly record: WorkflowRecord | null;
  readonly revision: number;
  readonly next: WorkflowAction | null;
}

/** A step in progress. It may take effect at any later time, even if its agent has crashed. */
interface RunningStep {
  readonly workflow: string;
  readonly at: number;
}

const KINDS: readonly WorkflowKind[] = [
  "failover",
  "switchover",
  "failback",
  "fence",
  "unfence",
  "pause",
  "resume",
  "reinitialise",
];
const AGENTS = ["paris", "london", "frankfurt"];
const CALM_STEPS = 4_000;

export function walkWorkflows(rules: WorkflowRules, seed: number, stepsMax: number): WorkflowWalkResult {
  const random = seededRandom(seed);
  const trace: string[] = [];
  let record: WorkflowRecord | null = null;
  let revision = 0;
  let ended = 0;
  let wrong: string | null = null;
  let performing: RunningStep[] = [];
  /** The steps that have taken effect, as "WORKFLOW STEP". */
  const done = new Set<string>();
  let agents = AGENTS.map((name): Agent => ({ name, record: null, revision: 0, next: null }));

  const violated = (why: string) => (wrong ??= why);
  const set = (index: number, to: Partial<Agent>) => {
    agents = agents.map((agent, nth) => (nth === index ? { ...agent, ...to } : agent));
  };

  function persist(next: WorkflowRecord, over: number): boolean {
    if (rules.compares && over !== revision) return false;
    if (record?.id === next.id) {
      if (record.ended !== null) violated(`${next.id} has ended and was changed`);
      if (next.at !== record.at && next.at !== record.at + 1)
        violated(`${next.id} leaps from ${record.at} to ${next.at}`);
      if (next.at > record.at && !done.has(`${next.id} ${record.at}`))
        violated(`${next.id}: step ${record.at} is recorded as done and is not`);
      if (next.proofs.length !== next.at) violated(`${next.id}: a step has no proof`);
    } else if (record !== null && record.ended === null)
      violated(`${next.id} replaces ${record.id}, which runs`);
    record = next;
    revision += 1;
    if (next.ended !== null) ended += 1;
    return true;
  }

  function perform(ownRecord: WorkflowRecord): void {
    const { id, at } = ownRecord;
    for (let before = 0; before < at; before += 1)
      if (!done.has(`${id} ${before}`))
        violated(`${id}: step ${at} is performed before step ${before} is done`);
    if (record?.id === id && record.at <= at && record.acting === null)
      violated(`${id}: step ${at} is performed before the store says that it will`);
    performing = [...performing, { workflow: id, at }];
  }

  /** Executes an agent's next action. If `calm` is set, no result is unknown. */
  function act(index: number, calm: boolean): string {
    const agent = agents[index] as Agent;
    const { name, record: ownRecord, next } = agent;
    if (ownRecord === null || next === null) {
      set(index, { record, revision, next: record === null ? null : resumeWorkflow(record) });
      return `${name} reads`;
    }
    switch (next.do) {
      case "check": {
        const completion: StepProof | "not done" = done.has(`${ownRecord.id} ${ownRecord.at}`)
          ? { what: "seen", by: name }
          : "not done";
        set(index, { next: rules.advance(ownRecord, { kind: "checked", completion }, name) });
        return `${name} asks whether ${currentWorkflowStep(ownRecord)?.kind ?? "nothing"} is done: ${typeof completion === "string" ? completion : "yes"}`;
      }
      case "persist": {
        if (!persist(next.record, agent.revision)) {
          set(index, { record: null, next: null });
          return `${name} is refused and reads again`;
        }
        const again = resumeWorkflow(next.record);
        const step = currentWorkflowStep(next.record);
        set(index, {
          record: next.record,
          revision,
          next:
            next.next === "nothing" || step === null
              ? null
              : next.next === "perform"
                ? { do: "perform", step }
                : again,
        });
        return `${name} persists ${next.record.ended ?? `step ${next.record.at}`}`;
      }
      case "perform":
        perform(ownRecord);
        // The agent finds out whether the step took effect by checking again.
        if (calm || random.next() < 0.8) set(index, { record: null, next: null });
        else set(index, { next: rules.advance(ownRecord, { kind: "performed", result: "unknown" }, name) });
        return `${name} performs ${(next.step satisfies WorkflowStep).kind}`;
      case "wait":
        set(index, { record: null, next: null });
        return `${name} waits`;
    }
  }

  function takeEffect(): string {
    const [one, ...others] = performing;
    if (one === undefined) return "nothing is under way";
    performing = others;
    done.add(`${one.workflow} ${one.at}`);
    return `step ${one.at} of ${one.workflow} takes effect`;
  }

  function human(): string {
    const request = { kind: random.pick(KINDS), from: "paris", to: "london", coordinator: "london" };
    const wanted = newWorkflow(`${request.kind} ${revision}`, request, "ada", null);
    const answer = rules.begin(record, wanted);
    if (answer === "start") persist(wanted, revision);
    return `ada asks for ${request.kind}: ${answer}`;
  }

  function oneStep(): string {
    const chance = random.next();
    const index = random.below(AGENTS.length);
    if (chance < 0.03) return human();
    if (chance < 0.08) {
      set(index, { record: null, next: null });
      return `${AGENTS[index] ?? ""} dies`;
    }
    if (chance < 0.1) {
      performing = performing.slice(1); // its agent crashed before it took effect
      return "what was performed is lost";
    }
    return chance < 0.3 ? takeEffect() : act(index, false);
  }

  let steps = 0;
  const over = (): WorkflowWalkResult => ({
    steps,
    ended,
    violation: wrong,
    seed: wrong === null ? null : seed,
    trace: wrong === null ? [] : trace,
  });
  for (; steps < stepsMax; steps += 1) {
    trace.push(oneStep());
    if (wrong !== null) return over();
  }
  // All faults have ended, so one remaining agent must finish the running workflow.
  for (let calm = 0; calm < CALM_STEPS && running(record); calm += 1) {
    trace.push(calm % 2 === 0 ? act(0, true) : takeEffect());
    steps += 1;
    if (wrong !== null) return over();
  }
  if (running(record)) violated("a workflow does not end although all faults are over");
  return over();
}

const running = (record: WorkflowRecord | null): boolean => record !== null && record.ended === null;

/** Walks with seed, seed + 1, … until the step limit is reached or a violation is found. */
export function workflowWalks(rules: WorkflowRules, seed: number, stepsMax: number): WorkflowWalkResult {
  const sum = { steps: 0, ended: 0 };
  for (let walk = 0; sum.steps < stepsMax; walk += 1) {
    const one = walkWorkflows(rules, (seed + walk) >>> 0, 600);
    sum.steps += one.steps;
    sum.ended += one.ended;
    if (one.violation !== null) return { ...one, ...sum };
  }
  return { ...sum, violation: null, seed: null, trace: [] };
}
