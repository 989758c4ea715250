// Runs each incident of the deterministic simulation on the unchanged source.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type IncidentName, INCIDENTS } from "../incidents.ts";
import { describeViolation, simulate } from "../simulate.ts";

for (const [name, { seedCount }] of Object.entries(INCIDENTS))
  for (let seed = 1; seed <= seedCount; seed += 1)
    test(`${name} seed ${seed} violates neither safety nor liveness`, async () => {
      const result = await simulate(seed, name as IncidentName);
      assert.equal(result.violation, null, describeViolation(result));
    });
