import assert from "node:assert/strict";
import { test } from "node:test";
import { planReport } from "./plan-report.ts";
import { isClusterCommand } from "./plugin-arguments.ts";
import { whyAbandoned } from "./submit-request.ts";

test("commands with a plan file or a repository keep their meaning under the name kubectl outlast", () => {
  const argsOf = (line: string) => line.split(" ").filter((word) => word !== "");
  for (const line of [
    "status shop",
    "failover shop --lost paris",
    "backup shop",
    "backup rplan/now",
    "status -n team shop",
    "restore shop --yes",
    "--help",
    "",
  ])
    for (const hasSource of [false, true]) assert.ok(isClusterCommand(argsOf(line), hasSource), line);
  for (const line of [
    "status -f a.yaml",
    "status --file=a.yaml",
    "failover -f a.yaml --to paris",
    "backup list",
    "restore --repository /r --to /d",
    "check",
    "-V",
    "help drill",
  ])
    for (const hasSource of [false, true]) assert.ok(!isClusterCommand(argsOf(line), hasSource), line);
  assert.ok(!isClusterCommand(argsOf("switchover --to paris"), true));
  assert.ok(isClusterCommand(argsOf("switchover --to paris"), false));
});

test("the status is healthy only if it is current, and both the workload and this site are", () => {
  const NOW = "2026-01-01T12:00:00Z";
  const exitCode = (ready: string, applied: string, observedAt: string | null = NOW, generation = 2) => {
    const condition = (type: string, status: string, lastTransitionTime = NOW) => ({
      type,
      status,
      reason: "",
      message: "",
      lastTransitionTime,
    });
    const conditions = [
      condition("Ready", ready),
      condition("Applied", applied),
      ...(observedAt === null ? [] : [condition("Observed", "True", observedAt)]),
    ];
    const metadata = { name: "shop", namespace: "team", generation };
    return planReport(
      { apiVersion: "", kind: "", metadata, status: { observedGeneration: 2, conditions } },
      NOW,
    ).exitCode;
  };
  assert.equal(exitCode("True", "True"), 0);
  assert.equal(exitCode("False", "True"), 1);
  assert.equal(exitCode("Unknown", "False"), 1);
  assert.equal(exitCode("Unknown", "True"), 5);
  assert.equal(exitCode("True", "True", "2026-01-01T11:50:00Z"), 5);
  assert.equal(exitCode("True", "True", null), 5);
  assert.equal(exitCode("True", "True", NOW, 3), 5);
  assert.equal(planReport({ apiVersion: "", kind: "", metadata: { name: "shop" } }, NOW).exitCode, 5);
});

test("the wait for a request ends if the operator stops before it has finished", () => {
  const isAbandoned = (phase: "Pending" | "Running", minutes: number) =>
    whyAbandoned({ phase, reason: "", message: "" }, minutes * 60_000) !== null;
  assert.ok(!isAbandoned("Pending", 10) && isAbandoned("Pending", 12));
  assert.ok(!isAbandoned("Running", 72 * 60) && isAbandoned("Running", 76 * 60));
});
