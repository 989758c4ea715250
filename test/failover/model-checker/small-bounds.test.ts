// Model-checks the production decision functions of src/failover/state-machine within bounds that take seconds: every interleaving of
// one fault, and seeded walks through many. The larger bounds are in test/failover/slow/model-checker.test.ts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Bounds, modelOf, NO_FAULTS, type PlantedBug, TOLERANT } from "./model.ts";
import { MUTATIONS } from "./mutations.ts";
import { findPlantedBug } from "./find-planted-bug.ts";
import { type SearchResult, search } from "./search.ts";
import { STEPS_PER_WALK, WALK_BOUNDS, walk, walkingModel, walks } from "./walk.ts";
import { WORKFLOW_RULES, workflowWalks } from "./workflow-walk.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";

function sound(bounds: Bounds, planted: PlantedBug = {}): SearchResult {
  const limits = { states: 1e9, ms: 240_000, bytes: 3 * 2 ** 30, settleEvery: 20 };
  const found = search(modelOf(bounds, planted), limits, systemClock.nowMs);
  assert.equal(found.violation, null, found.trace.join("\n"));
  assert.ok(found.complete, `${found.states} states, stopped by ${found.stoppedBy}`);
  return found;
}

test("without faults only renewals and writes happen, and the state space is exhausted", () => {
  assert.equal(sound({ ...NO_FAULTS, writes: 2 }).states, 171);
});

for (const [name, fault] of [
  ["a site cut off from the store", { cuts: 1 }],
  ["an agent frozen between any two of its actions", { thaws: 1 }],
  ["a switchover", { releases: 1 }],
  ["a change of the voters", { changes: 1, writes: 2 }],
] as const)
  test(`${name}, in every order: no two epochs at once, nothing lost, no deadlock`, () => {
    assert.ok(sound({ ...NO_FAULTS, writes: 1, ...fault }).states > 5_000);
  });

test("with a tolerance that outlasts the lease, no interleaving of a partition acknowledges a write late", () => {
  assert.ok(sound({ ...NO_FAULTS, writes: 1, cuts: 1 }, { timings: TOLERANT }).states > 5_000);
});

test("a walk is determined by its seed", () => {
  const model = modelOf({ ...NO_FAULTS, takeovers: 4, cuts: 2, delays: 9, writes: 2 });
  assert.deepEqual(walk(model, 7, 120), walk(model, 7, 120));
  assert.notEqual(walk(model, 7, 120).ticks, walk(model, 11, 120).ticks);
});

test("seeded walks through many faults: no violation in 40 walks", () => {
  const walked = walks({}, { seed: 1, steps: 40 * STEPS_PER_WALK, until: () => false });
  assert.equal(walked.violation, null, `seed ${walked.seed}\n${walked.trace.join("\n")}`);
  assert.ok(walked.takeovers > 50, "takeovers happened");
});

test("seeded walks through many faults and grants: no violation in 40 walks", () => {
  const model = walkingModel({}, { ...WALK_BOUNDS, grants: 60 }).model;
  for (let seed = 1; seed <= 40; seed += 1) {
    const walked = walk(model, seed);
    assert.equal(walked.violation, null, `seed ${seed}\n${walked.trace.join("\n")}`);
  }
});

test("seeded walks of workflows with crashing agents: no violation in 100 000 steps", () => {
  const walked = workflowWalks(WORKFLOW_RULES, 1, 100_000);
  assert.equal(walked.violation, null, `seed ${walked.seed}\n${walked.trace.join("\n")}`);
  assert.ok(walked.ended > 300, `${walked.ended} ended`);
});

/** These bugs are found within a few seconds. The others are left to the slow tests. */
for (const mutation of MUTATIONS.filter(({ quick }) => quick))
  test(`planted: ${mutation.name}: found`, () => {
    const { found, violation, seed, trace } = findPlantedBug(
      mutation,
      { seed: 1, ms: 120_000, bytes: 4 * 2 ** 30 },
      systemClock.nowMs,
    );
    assert.ok(found, violation ?? "nothing");
    if (seed === null) return;
    // The seed reproduces the trace.
    const again = walks(mutation.planted, { seed, steps: 1, until: () => false }, mutation.bounds);
    assert.deepEqual(again.trace, trace);
  });
