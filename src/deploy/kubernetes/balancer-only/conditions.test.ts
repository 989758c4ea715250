import assert from "node:assert/strict";
import { test } from "node:test";
import { exampleBalancerPlan } from "../../../network/balancer/plan-example.ts";
import { balancerProblem } from "../../../network/balancer/status/balancer-problem.ts";
import { sitePlacement } from "../teams/placement.ts";
import { balancerConditions } from "./conditions.ts";

test("split brain is the reason even while another site is down", () => {
  const resource = { apiVersion: "outlast.dev/v1alpha1", kind: "RecoveryPlan", metadata: { name: "shop" } };
  const conditions = balancerConditions(exampleBalancerPlan(), sitePlacement(resource, "outlast-sites"), {
    name: "shop",
    healthy: false,
    sites: [{ site: "london", state: "down", targets: [], because: "" }],
    balancers: [],
    routes: [],
    problems: [
      balancerProblem(true)("COMMIT_CHECK_SPLIT_BRAIN", "paris", "", ""),
      balancerProblem(true)("COMMIT_CHECK_UNREACHABLE", "london", "", ""),
    ],
  });
  assert.equal(conditions["Healthy"]?.reason, "CommitCheckSplitBrain");
});
