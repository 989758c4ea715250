import assert from "node:assert/strict";
import { test } from "node:test";
import { BASE_LEASE_TIMINGS, leaseDurationMs } from "../../../core/failover/lease-timings.ts";
import { testClusterView } from "../../state-machine/test-records.ts";
import { firstEpochRecords } from "../member/bootstrap-decision.ts";
import { isPrimaryServing } from "./serving-primary.ts";
import { virtualClock } from "../../../../test/support/virtual-time.ts";

const { lease, epoch } = firstEpochRecords("paris", 1, BASE_LEASE_TIMINGS);
assert.ok(lease !== undefined && epoch !== undefined);
const LEASE_MS = leaseDurationMs(lease);

/** The last renewal was seen at time 0. Returns the result and how long it took. */
const probe = async (startMs: number, renewalAtMs: number, phase: "named" | "opened" = "opened") => {
  const clock = virtualClock(startMs);
  const state = () => ({
    view: testClusterView(9, {
      epoch: { value: { ...epoch, phase }, revision: 1 },
      lease: { value: { ...lease, nonce: 5 }, revision: clock.nowMs() < renewalAtMs ? 7 : 8 },
    }),
    leaseSighting: { leaseRevision: 7, firstSeenAtMs: 0, silentSinceMs: 0 },
  });
  return [await isPrimaryServing(state, clock, new AbortController().signal), clock.nowMs() - startMs];
};

test("a primary is serving if it renews its lease before the lease expires", async () => {
  assert.deepEqual(await probe(0, 100), [true, 100]);
  assert.deepEqual(await probe(0, LEASE_MS - 100), [true, LEASE_MS - 100]);
});

test("a primary that has just failed is not serving, and one that failed earlier causes no wait", async () => {
  assert.deepEqual(await probe(0, Number.POSITIVE_INFINITY), [false, LEASE_MS]);
  assert.deepEqual(await probe(LEASE_MS, Number.POSITIVE_INFINITY), [false, 0]);
});

test("a site that is being promoted is not serving, so a stuck failover can be continued", async () => {
  assert.deepEqual(await probe(0, 100, "named"), [false, 0]);
});
