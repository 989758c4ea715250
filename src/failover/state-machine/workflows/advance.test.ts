import assert from "node:assert/strict";
import { test } from "node:test";
import {
  advanceWorkflow,
  admitWorkflow,
  newWorkflow,
  resumeWorkflow,
  type WorkflowAction,
  type WorkflowRecord,
} from "./advance.ts";
import { type WorkflowStep, workflowSteps, type WorkflowKind, type WorkflowRequest } from "./steps.ts";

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
const request = (kind: WorkflowKind): WorkflowRequest => ({
  kind,
  from: "paris",
  to: "london",
  coordinator: "london",
});

interface World {
  stored: WorkflowRecord;
  readonly performed: WorkflowStep[];
  readonly done: Set<string>;
}
const nameOf = (step: WorkflowStep) => JSON.stringify(step);
const newWorld = (kind: WorkflowKind): World => ({
  stored: newWorkflow("one", request(kind), "ada", null),
  performed: [],
  done: new Set(),
});

/**
 * Runs the workflow for a number of actions, then crashes. Persisting is a compare-and-swap; a performed step reports
 * that it is done.
 */
function carryOn(world: World, agent: string, actions: number): void {
  let record = world.stored;
  let action: WorkflowAction = resumeWorkflow(record);
  for (let count = 0; count < actions; count += 1) {
    switch (action.do) {
      case "check": {
        const completion = world.done.has(nameOf(action.step)) ? { what: "seen", by: agent } : "not done";
        action = advanceWorkflow(record, { kind: "checked", completion }, agent);
        break;
      }
      case "persist": {
        world.stored = action.record;
        record = action.record;
        if (action.next === "nothing") return;
        const found = resumeWorkflow(record);
        assert.ok(found.do === "check");
        action = action.next === "perform" ? { do: "perform", step: found.step } : found;
        break;
      }
      case "perform": {
        assert.deepEqual(world.stored.acting, { by: agent }, "persisted before it acts");
        world.performed.push(action.step);
        world.done.add(nameOf(action.step));
        action = advanceWorkflow(record, { kind: "performed", result: { what: "done", by: agent } }, agent);
        break;
      }
      case "wait":
        return;
    }
  }
}

for (const kind of KINDS)
  test(`${kind}: if an agent dies after any action, another finishes, and no step is done twice`, () => {
    const steps = workflowSteps(request(kind));
    for (let first = 0; first < 5 * steps.length; first += 1) {
      const world = newWorld(kind);
      carryOn(world, "paris", first);
      carryOn(world, "frankfurt", 3);
      carryOn(world, "london", 1_000);
      assert.equal(world.stored.ended, "done");
      assert.deepEqual(world.performed, steps, "each step once, in order");
      assert.equal(world.stored.proofs.length, steps.length, "each with its proof");
    }
  });

test("a step with an unknown outcome waits", () => {
  const record = newWorkflow("one", request("failover"), "ada", null);
  assert.equal(advanceWorkflow(record, { kind: "performed", result: "unknown" }, "paris").do, "wait");
});

test("a refused step ends the workflow with its reason", () => {
  const record = newWorkflow("one", request("failover"), "ada", null);
  const action = advanceWorkflow(
    record,
    { kind: "performed", result: { refused: "3 s would be lost" } },
    "paris",
  );
  assert.equal(action.do === "persist" && action.record.ended, "refused");
  assert.equal(action.do === "persist" && action.record.endedBecause, "3 s would be lost");
});

test("an identical request joins the running workflow, another is refused, and an ended one blocks nothing", () => {
  const running = newWorkflow("one", request("switchover"), "ada", null);
  const same = newWorkflow("two", request("switchover"), "bob", null);
  const other = newWorkflow("three", request("failover"), "bob", null);
  assert.equal(admitWorkflow(null, same), "start");
  assert.equal(admitWorkflow(running, same), "join");
  assert.equal(admitWorkflow(running, other), "refuse");
  const fence = newWorkflow("four", { ...request("fence"), to: null }, "ada", null);
  const elsewhere = { ...fence, request: { ...fence.request, from: "rome" } };
  assert.equal(admitWorkflow(fence, elsewhere), "refuse", "another site's fence is another workflow");
  assert.equal(admitWorkflow({ ...running, ended: "done" }, other), "start");
});
