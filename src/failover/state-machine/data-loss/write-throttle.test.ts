import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { WhenBehind } from "../../../core/plan/plan.ts";
import { BASE_LEASE_TIMINGS, leaseWaitMs } from "../../../core/failover/lease-timings.ts";
import { type WriteThrottle, decideWriteThrottle } from "./write-throttle.ts";

const leaseMs = leaseWaitMs(BASE_LEASE_TIMINGS);
const now = (
  when: WhenBehind | null,
  bestStandbyLagMs: number,
  previousThrottle: WriteThrottle = "free",
  rpoObjectiveMs = 5_000,
) =>
  decideWriteThrottle(when, { bestStandbyLagMs, rpoObjectiveMs, leaseDurationMs: leaseMs, previousThrottle });

test("throttle: starts at half of the RPO objective and ends at a tenth", () => {
  assert.deepEqual(
    [2_500, 2_501].map((behind) => now("throttle", behind)),
    ["free", "slowed"],
  );
  assert.deepEqual(
    [501, 500].map((behind) => now("throttle", behind, "slowed")),
    ["slowed", "free"],
  );
});

test("block: starts one lease before the RPO objective and ends at half of that", () => {
  assert.deepEqual(
    [3_950, 3_951].map((behind) => now("block", behind)),
    ["free", "stopped"],
  );
  assert.deepEqual(
    [1_976, 1_975].map((behind) => now("block", behind, "stopped")),
    ["stopped", "free"],
  );
});

test("without whenBehind writers are free, and a short RPO objective releases them at the smallest measurable lag", () => {
  assert.equal(now(null, 9e9), "free");
  assert.equal(now("throttle", 300, "slowed", 2_000), "free");
  assert.equal(now("throttle", 301, "slowed", 2_000), "slowed");
});

test("block: no write is acknowledged more than the RPO objective after the standby's last position", () => {
  const renewals = fc.array(
    fc.record({ waitMs: fc.integer({ min: 60, max: 600 }), standbyMs: fc.nat(4_000) }),
  );
  fc.assert(
    fc.property(renewals, fc.integer({ min: 2_000, max: 20_000 }), (all, rpoObjectiveMs) => {
      let [nowMs, hasUpToMs, closesAtMs] = [0, 0, leaseMs];
      let previousThrottle: WriteThrottle = "free";
      for (const { waitMs: pause, standbyMs } of all) {
        nowMs += pause;
        // The standby's position never decreases and never passes the primary's.
        hasUpToMs = Math.max(hasUpToMs, nowMs - standbyMs);
        previousThrottle = decideWriteThrottle("block", {
          bestStandbyLagMs: nowMs - hasUpToMs,
          rpoObjectiveMs,
          leaseDurationMs: leaseMs,
          previousThrottle,
        });
        if (previousThrottle === "free") closesAtMs = nowMs + leaseMs;
        assert.ok(Math.min(closesAtMs, nowMs + leaseMs) - hasUpToMs <= Math.max(rpoObjectiveMs, 2_000));
      }
    }),
  );
});
