import assert from "node:assert/strict";
import { test } from "node:test";
import { siteProblemJson } from "../../../src/core/api/site-problem.ts";
import { siteResponse } from "./example-responses.ts";
import { failing } from "../../../src/core/problem.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { applicationDoubt } from "../../../src/failover/status/client-path.ts";

test("a plan with claims is available only after a recent probe of its application", async () => {
  const plan = await loadPlan("examples/replicated-claims/plan.yaml");
  for (const [ageMs, codes, status] of [
    [0, [], undefined],
    [0, ["CLAIMS_NOT_READY"], undefined],
    [0, ["CLAIMS_NOT_SERVED"], "False"],
    [0, ["CHECK_FAILED"], "Unknown"],
    [null, [], "Unknown"],
  ] as const) {
    const readiness = { ageMs, problems: codes.map((code) => siteProblemJson(failing(code, "", ""))) };
    assert.equal(applicationDoubt(plan, [siteResponse("paris", { readiness })], "paris")?.status, status);
  }
});
