import assert from "node:assert/strict";
import { test } from "node:test";
import { synchronousPlan } from "../../../test/plan/analysis/plans.ts";
import { parsePlan } from "../parse.ts";

test("clientNamespaces is refused without a tunnel, where it would restrict nothing", () => {
  const { findings } = parsePlan(synchronousPlan({ kubernetes: { clientNamespaces: ["app"] } }), "plan.yaml");
  assert.match(findings.map(({ message }) => message).join("\n"), /no connection would be refused/);
});
