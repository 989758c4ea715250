import assert from "node:assert/strict";
import { test } from "node:test";
import type { LeaseTimings } from "./epoch-records.ts";
import {
  fenceHoldMs,
  BASE_LEASE_TIMINGS,
  leaseTimingsOf,
  SHORTEST_LEASE_TIMINGS,
  silenceTimeoutMs,
  leaseTimingProblems,
} from "./lease-timings.ts";

test("the default timings are valid on a shared disk, and the shortest only on a dedicated one", () => {
  assert.deepEqual(leaseTimingProblems(BASE_LEASE_TIMINGS, false), []);
  assert.deepEqual(leaseTimingProblems(SHORTEST_LEASE_TIMINGS, true), []);
  assert.notDeepEqual(leaseTimingProblems(SHORTEST_LEASE_TIMINGS, false), []);
  for (const name of ["ticketMs", "fenceMs", "renewalMs", "silenceMs"] as const)
    assert.notDeepEqual(
      leaseTimingProblems({ ...SHORTEST_LEASE_TIMINGS, [name]: SHORTEST_LEASE_TIMINGS[name] - 1 }, true),
      [],
      name,
    );
});

test("unsafe or unstable timings are reported", () => {
  const named = (wrong: Partial<LeaseTimings>) =>
    leaseTimingProblems({ ...BASE_LEASE_TIMINGS, ...wrong }, true).join();
  assert.match(named({ ticketMs: 150 }), /ticket is 150/);
  assert.match(named({ fenceMs: 200 }), /fence is 200/);
  assert.match(named({ marginMs: 5 }), /margin is 5 ms, but must be at least 21/);
  assert.match(named({ renewalMs: 90 }), /renewal is 90 ms/);
  assert.match(named({ renewalMs: 550 }), /single lost renewal would fence the primary/);
  assert.match(named({ silenceMs: 400 }), /too short for three renewals/);
});

test("a tolerance lengthens the silence and the hold, and never the lease", () => {
  assert.deepEqual(leaseTimingsOf({}), BASE_LEASE_TIMINGS);
  assert.deepEqual(leaseTimingsOf({ toleranceMs: 500 }), BASE_LEASE_TIMINGS);
  for (const toleranceMs of [501, 1_000, 5_000, 60_000]) {
    const timings = leaseTimingsOf({ toleranceMs });
    assert.deepEqual(timings, {
      ...BASE_LEASE_TIMINGS,
      silenceMs: toleranceMs + BASE_LEASE_TIMINGS.renewalMs,
    });
    assert.deepEqual(leaseTimingProblems(timings, false), []);
    assert.ok(fenceHoldMs(timings) > timings.silenceMs);
  }
});

test("a long silence is accepted, and a failover's leader has time for three renewals", () => {
  const lease = {
    ...BASE_LEASE_TIMINGS,
    ticketMs: 4_000,
    fenceMs: 6_000,
    renewalMs: 1_500,
    silenceMs: 5_000,
  };
  assert.deepEqual(leaseTimingProblems(leaseTimingsOf({ lease }), false), []);
  assert.equal(leaseTimingsOf({ lease }).stuckMs, 4_560);
});

test("false alarms double a short silence, and add at most 30 s to a long one", () => {
  const waits = (silenceMs: number) =>
    [0, 1, 2, 4, 9].map((alarms) => silenceTimeoutMs({ silenceMs }, alarms));
  assert.deepEqual(waits(700), [700, 1_400, 2_800, 11_200, 11_200]);
  assert.deepEqual(waits(60_000), [60_000, 62_000, 66_000, 90_000, 90_000]);
});
