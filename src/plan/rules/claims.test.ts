import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { formatPlan } from "../format.ts";
import { parsePlan } from "../parse.ts";

const EXAMPLE = readFileSync("examples/replicated-claims/plan.yaml", "utf8");
const CLAIMS = "claims: [data-redis-0]";

test("a plan with claims survives formatting", () => {
  const parsed = parsePlan(EXAMPLE, "plan.yaml");
  assert.ok("plan" in parsed);
  const again = parsePlan(formatPlan(parsed.plan), "plan.yaml");
  assert.deepEqual("plan" in again && again.plan, parsed.plan);
});

test("claims exclude commands, need a tunnel, and have distinct names that are no paths", () => {
  for (const [from, to, message] of [
    [CLAIMS, `${CLAIMS}\n      command: [sh]`, /Kubernetes starts/],
    [CLAIMS, `${CLAIMS}\n      probe: { command: [sh] }`, /readiness probe/],
    [CLAIMS, "claims: [a, a]", /listed twice/],
    [CLAIMS, "claims: [../a]", /the name of a claim/],
    [CLAIMS, "claims: []", /1 to 32/],
    [CLAIMS, "probe: { tcp: {} }", /add the command/],
    [CLAIMS, "command: [sh]", /add a probe/],
    [/ {2}eastWest.*/, "", /add spec.eastWest/],
  ] as const) {
    const parsed = parsePlan(EXAMPLE.replace(from, to), "plan.yaml");
    assert.ok(!("plan" in parsed), to);
    assert.match(JSON.stringify(parsed), message);
  }
});
