// The model checker with standbys whose restart discards commits that they have acknowledged: no failover loses one.
// Every interleaving of two crashes is explored in test/failover/slow/model-checker.test.ts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { SAFETY_RULES } from "../../../src/failover/state-machine/safety-rules.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { modelOf, NO_FAULTS, type PlantedBug } from "./model.ts";
import { search } from "./search.ts";
import { STEPS_PER_WALK, walks } from "./walk.ts";

const LIMITS = { states: 1e9, ms: 240_000, bytes: 3 * 2 ** 30, settleEvery: 20 };
const explored = (crashes: number, planted: PlantedBug) =>
  search(
    modelOf({ ...NO_FAULTS, writes: 1, crashes }, { discardsUnappliedLog: true, ...planted }),
    LIMITS,
    systemClock.nowMs,
  );

test("one crash: nothing is lost, and no deadlock", () => {
  const found = explored(1, {});
  assert.equal(found.violation, null, found.trace.join("\n"));
  assert.ok(found.complete && found.states > 1_000, `${found.states} states`);
});

test("seeded walks through many faults: no violation", () => {
  const walked = walks(
    { discardsUnappliedLog: true },
    { seed: 1, steps: 40 * STEPS_PER_WALK, until: () => false },
  );
  assert.equal(walked.violation, null, `seed ${walked.seed}\n${walked.trace.join("\n")}`);
  assert.ok(walked.takeovers > 20, `${walked.takeovers} failovers`);
});

test("planted: a restarted standby's seal counts in full: found", () => {
  const hasEnoughSeals: typeof SAFETY_RULES.hasEnoughSeals = (opened, sealed) =>
    SAFETY_RULES.hasEnoughSeals(
      opened,
      sealed.map(({ doubts: _ignored, ...seal }) => seal),
    );
  assert.match(
    explored(2, { rules: { hasEnoughSeals } }).violation ?? "nothing",
    /acknowledged write is lost/,
  );
});
