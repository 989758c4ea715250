import assert from "node:assert/strict";
import { test } from "node:test";
import {
  exampleEtcdPlan,
  examplePostgresPlan,
  silentResponse,
  EXAMPLE_SITES,
} from "../../../test/failover/status/example-responses.ts";
import { buildPlanResourceStatus, type PlanResourceStatusOptions } from "./plan-status.ts";
import { aggregateStatus } from "../../strategies/status.ts";

const NOW = "2026-01-01T10:00:00.123Z";
const runs = { status: "True", reason: "Runs", message: "it does" } as const;
const of = (more: Partial<PlanResourceStatusOptions>): PlanResourceStatusOptions => ({
  generation: 2,
  site: "paris",
  version: "0.1.0",
  localConditions: {},
  applied: runs,
  workload: aggregateStatus(examplePostgresPlan(), EXAMPLE_SITES.map(silentResponse), { wall: NOW }),
  previousConditions: [],
  now: NOW,
  ...more,
});

test("if no agent responds, each condition of 'outlast status' is Unknown", () => {
  for (const plan of [examplePostgresPlan(), exampleEtcdPlan()]) {
    const { conditions, serving, asPromised } = buildPlanResourceStatus(
      of({ workload: aggregateStatus(plan, EXAMPLE_SITES.map(silentResponse), { wall: NOW }) }),
    );
    assert.deepEqual(
      conditions.map(({ type, status }) => [type, status]),
      [
        ["Applied", "True"],
        ...["Ready", "Available", "Protected", "PeerReady"].map((type) => [type, "Unknown"]),
        ["Observed", "True"],
      ],
    );
    assert.equal(serving, "unknown");
    assert.equal(asPromised, undefined);
  }
});

test("a condition keeps its time until its status changes", () => {
  const first = buildPlanResourceStatus(of({})).conditions;
  const later = buildPlanResourceStatus(
    of({
      previousConditions: first,
      now: "2026-01-01T11:00:00Z",
      applied: { status: "False", reason: "ImageNotHad", message: "no" },
    }),
  ).conditions;
  assert.deepEqual(
    later.map(({ lastTransitionTime }) => lastTransitionTime.slice(11)),
    ["11:00:00Z", "11:00:00Z", "10:00:00Z", "10:00:00Z", "10:00:00Z", "11:00:00Z"], // Applied, Ready, …, the heartbeat.
  );
});

test("if the agents cannot be queried, every condition is Unknown and gives the reason", () => {
  const { conditions } = buildPlanResourceStatus(
    of({ workload: { status: "Unknown", reason: "CertificateMissing", message: "there is none" } }),
  );
  assert.deepEqual(
    new Set(conditions.slice(1, -1).map(({ reason }) => reason)),
    new Set(["CertificateMissing"]),
  );
});
