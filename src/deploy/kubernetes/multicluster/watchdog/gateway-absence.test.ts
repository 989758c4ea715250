import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterSetObject } from "../cluster-set.ts";
import { type GatewaySigns, observeGateway } from "./gateway-absence.ts";

type Observation = readonly [seconds: number, heartbeat: string, hasReadyPod: boolean | null];

/** Returns the reason that each observation would write, while the Ready condition has `reason`. */
function verdicts(reason: string, ...observations: readonly Observation[]) {
  let signs: GatewaySigns | null = null;
  return observations
    .map(([seconds, lastHeartbeatTime, hasReadyPod]) => {
      const status = { lastHeartbeatTime, conditions: [{ type: "Ready", reason }] };
      const result = observeGateway(
        signs,
        { status } as unknown as ClusterSetObject,
        hasReadyPod,
        seconds * 1_000,
      );
      ({ signs } = result);
      return result.absence?.reason ?? "-";
    })
    .join(" ");
}

test("a gateway is silent only if its heartbeat stays the same, whatever time it shows", () => {
  assert.equal(
    verdicts("Ready", [0, "a", true], [179, "a", true], [180, "b", true], [359, "b", true], [360, "b", true]),
    "- - - - GatewaySilent",
  );
});

test("a gateway is down only if no pod has been ready throughout the grace period", () => {
  assert.equal(
    verdicts("Ready", [0, "a", false], [9, "a", true], [10, "a", false], [20, "a", false]),
    "- - - GatewayDown",
  );
});

test("if the pods cannot be listed, only the heartbeat counts", () => {
  assert.equal(verdicts("Ready", [0, "a", null], [60, "a", null], [180, "a", null]), "- - GatewaySilent");
});

test("a second observer neither repeats nor weakens a report", () => {
  assert.equal(verdicts("GatewayDown", [0, "a", null], [600, "a", null]), "- -");
  assert.equal(verdicts("GatewaySilent", [0, "a", true], [600, "a", true]), "- -");
});
