import assert from "node:assert/strict";
import { test } from "node:test";
import { BASE_LEASE_TIMINGS, SHORTEST_LEASE_TIMINGS } from "../../../core/failover/lease-timings.ts";
import type { Strategy } from "../../../core/plan/plan.ts";
import { storeTimings } from "../../../core/failover/link-timings.ts";

const timings = (roundTripMs: number, jitterMs = 0, strategy: Partial<Strategy> = { toleranceMs: 500 }) => {
  const between = ["one", "two"] as const;
  const link = { between, roundTripMs, jitterMs, lossRatio: 0, bandwidthBitsPerSecond: null };
  const { heartbeatMs, electionTimeoutMs } = storeTimings({
    links: [link],
    strategy: strategy as Strategy,
    objectives: [{ survive: "site", recoveryTimeMs: 30_000, recoveryPointMs: 0 }],
  });
  return [heartbeatMs, electionTimeoutMs];
};

test("the store's election timeout is at least 150 ms, or five round trips between distant sites", () => {
  assert.deepEqual(timings(0), [25, 150]);
  assert.deepEqual(timings(30), [25, 150]);
  assert.deepEqual(timings(60), [50, 300]);
  assert.deepEqual(timings(50, 5), [50, 300]);
  assert.deepEqual(timings(61), [51, 306]);
});

test("a longer lease relaxes the store's timings, but the heartbeat stays within the shortest election timeout", () => {
  const withLease = (fenceMs: number, renewalMs: number) =>
    timings(10, 0, { lease: { ...BASE_LEASE_TIMINGS, fenceMs, renewalMs }, toleranceMs: 5_000 });
  assert.deepEqual(withLease(600, 200), [25, 150]);
  assert.deepEqual(withLease(1_000, 200), [50, 300]);
  assert.deepEqual(withLease(4_000, 1_000), [100, 1_100]);
  assert.deepEqual(timings(10, 0, {}), [100, 1_300]);
  assert.deepEqual(timings(10, 0, { lease: { ...BASE_LEASE_TIMINGS, fenceMs: 4_000 } }), [32, 192]);
  assert.deepEqual(timings(10, 0, { lease: SHORTEST_LEASE_TIMINGS }), [25, 150]);
});
