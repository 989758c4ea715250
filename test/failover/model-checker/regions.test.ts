// The model checker with enforced regions: a and b are in one region, and c in another.
import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { type FaultBudget, modelOf, NO_FAULTS, type PlantedBug } from "./model.ts";
import { search } from "./search.ts";
import { STEPS_PER_WALK, WALK_BOUNDS, walk, walkingModel } from "./walk.ts";

const LIMITS = { states: 1e9, ms: 240_000, bytes: 3 * 2 ** 30, settleEvery: 20 };
const regions = { a: "west", b: "west", c: "central", d: "central" };
const explored = (faults: Partial<FaultBudget>, planted: PlantedBug = {}) =>
  search(modelOf({ ...NO_FAULTS, writes: 1, ...faults }, { regions, ...planted }), LIMITS, systemClock.nowMs);

for (const faults of [{ cuts: 1 }, { releases: 1 }])
  test(`${JSON.stringify(faults)}: every acknowledged write is in another region, and no deadlock`, () => {
    const found = explored(faults);
    assert.equal(found.violation, null, found.trace.join("\n"));
    assert.ok(found.complete && found.states > 1_000, `${found.states} states`);
  });

test("seeded walks through many faults with two sites in each region: no violation", () => {
  // The walks would request any set of voters. regions.test.ts in src/ covers the agent's choice.
  const { model } = walkingModel({ regions }, { ...WALK_BOUNDS, sites: 4, changes: 0 });
  let failovers = 0;
  for (let seed = 1; seed <= 40; seed += 1) {
    const { violation, trace, takeovers } = walk(model, seed, STEPS_PER_WALK);
    assert.equal(violation, null, `seed ${seed}\n${trace.join("\n")}`);
    failovers += takeovers;
  }
  assert.ok(failovers > 20, `${failovers} failovers`);
});

test("planted: a new primary opens with any standby: found", () => {
  const { violation } = explored(
    { cuts: 1 },
    { rules: { eligibleVoters: (_regions, primary, sites) => sites.filter((site) => site !== primary) } },
  );
  assert.match(violation ?? "nothing", /exists in one region only/);
});
