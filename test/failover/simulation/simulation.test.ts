// Runs the production agents in the deterministic simulation on fixed seeds. bench/simulation.ts runs many more.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { usePlainAbortSignals } from "./fakes/abort.ts";
import { describeViolation, simulate } from "./simulate.ts";

const firstSeeds = (count: number): number[] => Array.from({ length: count }, (_, index) => index + 1);
/** These found a bug in a long run. */
const KEPT_SEEDS = [1998, 2700, 3092, 3716, 4996, 5250, 5306, 5594, 6079, 7708, 7796, 8602, 9934];

for (const seed of [...firstSeeds(30), ...KEPT_SEEDS])
  test(`random seed ${seed} violates neither safety nor liveness`, async () => {
    const result = await simulate(seed);
    assert.equal(result.violation, null, describeViolation(result));
  });

test("a seed gives the same trace every time, and another seed a different one", async () => {
  const traceOf = async (seed: number) => (await simulate(seed)).trace.join("\n");
  const first = await traceOf(3);
  assert.match(first, / fault /);
  assert.notEqual(await traceOf(4), first);
  assert.equal(await traceOf(3), first);
  using _signals = usePlainAbortSignals();
  assert.equal(await traceOf(3), first, "the abort signals of long runs must not change a trace");
});

test("the agent and its clients use no real timer, which would make a seed's trace vary", () => {
  const notSimulated = /\.test\.ts$|\/(health|hooks)\/|\/secure-workload\.ts$/;
  const files = globSync("src/failover/{agent,client}/**/*.ts").filter((file) => !notSimulated.test(file));
  assert.ok(files.length > 0);
  assert.deepEqual(
    files.filter((file) =>
      /AbortSignal\.timeout|setTimeout|setInterval|systemClock/.test(readFileSync(file, "utf8")),
    ),
    [],
  );
});
