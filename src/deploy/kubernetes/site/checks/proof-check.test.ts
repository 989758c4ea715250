import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  EXAMPLE_SITES,
  examplePostgresPlan,
  silentResponse,
} from "../../../../../test/failover/status/example-responses.ts";
import { type Problem, warning } from "../../../../core/problem.ts";
import { aggregateStatus } from "../../../../strategies/status.ts";
import { parsePlan } from "../../../../plan/parse.ts";
import { buildPlanResourceStatus } from "../../plan-status.ts";
import { proofCheck } from "./proof-check.ts";

const PROOF = '  proof: { records: "s3:https://s3.example.test/audit/a", credentialsFile: /etc/keys }\n';
const TEXT = readFileSync("test/verify/kubernetes/east-west-backups.yaml", "utf8") + PROOF;

function planOf(text: string) {
  const parsed = parsePlan(text, "plan.yaml");
  assert.ok("plan" in parsed, JSON.stringify(parsed));
  return parsed.plan;
}

/** The pod's plan has `earlier` where the resource has `current`. */
const tested = (code: number, current: string, earlier: string) =>
  proofCheck(planOf(TEXT), planOf(TEXT.replace(current, earlier))).condition(code, "");

test("a pass under the pod's earlier plan does not count for changed tests, but a failure still shows", () => {
  for (const [current, earlier] of [
    ["select true", "select 1"],
    ["every: 7d", "every: 30d"],
    ["audit/a", "audit/b"],
    [":/shop", ":/other"],
  ] as const)
    assert.deepEqual(
      [0, 1, 5].map((code) => tested(code, current, earlier).reason),
      ["RunsAsBefore", "TestProblem", "CheckFailed"],
    );
  assert.equal(tested(0, "ttl: 1s", "ttl: 2s").status, "True");
  assert.equal(tested(0, "/etc/keys", "/etc/outlast/secrets/backup/keys").status, "True");
});

test("a plan stays ready while added records only wait for the restart", () => {
  const ready = (Tested: ReturnType<typeof tested>) =>
    buildPlanResourceStatus({
      generation: 2,
      site: "paris",
      version: "0.1.0",
      applied: { status: "False", reason: "RunsAsBefore", message: "" },
      localConditions: { Tested },
      workload: { status: "True", reason: "AsPromised", message: "" },
      previousConditions: [],
      now: "2026-01-01T10:00:00Z",
    }).conditions.find(({ type }) => type === "Ready")?.status;
  assert.equal(ready(tested(2, PROOF, "")), "True");
  assert.equal(ready(tested(5, "select true", "select 1")), "Unknown");
});

test("Tested is unknown while a failover may be missing from the records, and a plan without tests can be ready", () => {
  const now = "2026-01-01T10:00:00Z";
  const silent = aggregateStatus(examplePostgresPlan(), EXAMPLE_SITES.map(silentResponse), { wall: now });
  const healthy = (...problems: Problem[]) => ({
    ...silent,
    asPromised: true,
    conditions: [],
    survives: [],
    sites: silent.sites.map((site) => ({ ...site, problems })),
  });
  const states = (Tested: ReturnType<typeof tested>, workload: typeof silent) => {
    const { conditions } = buildPlanResourceStatus({
      generation: 2,
      site: "paris",
      version: "0.1.0",
      applied: { status: "True", reason: "Runs", message: "" },
      localConditions: { Tested },
      workload,
      previousConditions: [],
      now,
    });
    const ofType = (wanted: string) => conditions.find(({ type }) => type === wanted);
    return [ofType("Tested")?.reason, ofType("Ready")?.status];
  };
  const unstored = healthy(warning("RECORD_NOT_STORED", "", ""));
  const noTests = { status: "Unknown", reason: "NoTests", message: "" } as const;
  assert.deepEqual(states(tested(0, "", ""), healthy()), ["Tested", "True"]);
  assert.deepEqual(states(tested(0, "", ""), unstored), ["RecordNotStored", "Unknown"]);
  assert.deepEqual(states(tested(0, "", ""), silent), ["NotChecked", "Unknown"]);
  assert.deepEqual(states(tested(1, "", ""), unstored), ["TestProblem", "False"]);
  assert.deepEqual(states(noTests, healthy()), ["NoTests", "True"]);
  assert.deepEqual(states(noTests, unstored), ["RecordNotStored", "Unknown"]);
});
