import assert from "node:assert/strict";
import { test } from "node:test";
import { newWorkflow } from "./advance.ts";
import { decideAtOldPrimary, decideOrphanedStep } from "./orphaned-step.ts";
import { workflowSteps, type WorkflowKind } from "./steps.ts";

const of = (kind: WorkflowKind) => {
  const request = { kind, from: "paris", to: "london", coordinator: "london" };
  const record = newWorkflow("4-one", request, "ada", null);
  return workflowSteps(request).map((step, at) => ({ step, record: { ...record, at } }));
};

test("once another epoch has begun, a failed primary's switchover steps count as done", () => {
  for (const { step, record } of of("switchover")) {
    if (!("site" in step && step.site === "paris") && step.kind !== "release") continue;
    assert.ok("done" in (decideOrphanedStep(record, "paris", 5) as object), step.kind);
  }
});

test("before that they are refused, so that an operator can request a failover", () => {
  const [first] = of("switchover");
  assert.ok(first !== undefined && "refused" in (decideOrphanedStep(first.record, "paris", null) as object));
});

test("no site reports on another's behalf that its data was discarded or cloned, or its fence closed", () => {
  for (const kind of ["reinitialise", "fence", "unfence"] as const)
    for (const { step, record } of of(kind)) {
      const stood = decideOrphanedStep(record, "paris", 5);
      assert.ok(stood === "any-site" || "refused" in stood, step.kind);
    }
});

test("a failback whose target is silent is refused", () => {
  const [first] = of("failback");
  assert.ok(first?.step.kind === "reattach");
  assert.ok("refused" in (decideOrphanedStep(first.record, "london", null) as object));
});

test("any site may continue a failover whose coordinator is silent, but a switchover's target is not replaced", () => {
  const swap = (kind: WorkflowKind) => of(kind).find(({ step }) => step.kind === "swap-epoch");
  const [failover, switchover] = [swap("failover"), swap("switchover")];
  assert.ok(failover !== undefined && switchover !== undefined);
  assert.equal(decideOrphanedStep(failover.record, "london", null), "any-site");
  assert.ok("refused" in (decideOrphanedStep(switchover.record, "london", null) as object));
  assert.equal(
    decideOrphanedStep(switchover.record, "london", 5),
    "any-site",
    "it has happened: that is seen by all",
  );
});

test("the old primary continues a failover once it no longer serves, and refuses one that no other site can continue", () => {
  const decide = (kind: WorkflowKind, isServing: boolean, hasThirdSite: boolean) => {
    const swap = of(kind).find(({ step }) => step.kind === "swap-epoch");
    assert.ok(swap !== undefined);
    return decideAtOldPrimary(swap.record, "london", { isServing, hasThirdSite });
  };
  assert.equal(decide("failover", false, false), "any-site");
  assert.equal(decide("failover", true, true), "wait");
  assert.deepEqual(decide("failover", true, false), {
    refused: "the agent of london does not answer, and paris is still the primary",
  });
  for (const kind of ["switchover", "failback"] as const)
    for (const isServing of [false, true]) assert.equal(decide(kind, isServing, false), "any-site");
});

test("a release that a failed primary left unfinished has a warning if the application's shutdown matters", () => {
  const { record } = of("switchover").find(({ step }) => step.kind === "release") ?? assert.fail();
  const warns = (needsShutdown: boolean) =>
    JSON.stringify(decideOrphanedStep(record, "paris", 5, needsShutdown)).includes("warning");
  assert.deepEqual([warns(true), warns(false)], [true, false]);
});
