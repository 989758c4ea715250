// Runs a few cases of the generator of damaged backups. `npm run -s bench -- damaged-backups` runs hundreds.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { createDamageGenerator, type DamageGenerator, describeCase } from "../damage/generator.ts";

/** Two formats of each engine. */
const SEEDS = Array.from({ length: 10 }, (_, seed) => seed);

let generator: DamageGenerator;
before(async () => {
  generator = await createDamageGenerator();
});
after(() => generator[Symbol.asyncDispose]());

for (const seed of SEEDS)
  test(`the backup of seed ${seed} passes if it is intact, and never with other data than the source's`, async () => {
    const result = await generator.run(seed);
    assert.equal(result.violation, null, `${describeCase(result)}\n${result.output}`);
  });
