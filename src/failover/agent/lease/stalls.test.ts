import assert from "node:assert/strict";
import { test } from "node:test";
import { BASE_LEASE_TIMINGS, leaseTimingsOf, lengthenedLease } from "../../../core/failover/lease-timings.ts";
import { NO_STALLS, recordRenewal, stallProblems, recordLeaseEnd } from "./stalls.ts";

const HOUR_MS = 3_600_000;

/** Renews on time for `calmMs`, and then late by each of `stallsMs`. Returns the warning `laterMs` afterwards. */
function warningAfter(
  stallsMs: readonly number[],
  { calmMs = 60_000, laterMs = 0, timings = BASE_LEASE_TIMINGS } = {},
) {
  let nowMs = 0;
  let record = recordRenewal(NO_STALLS, timings, 1, nowMs);
  for (const stallMs of [...Array.from({ length: calmMs / timings.renewalMs }, () => 0), ...stallsMs])
    record = recordRenewal(record, timings, 1, (nowMs += timings.renewalMs + stallMs));
  return stallProblems(record, timings, nowMs + laterMs)
    .map(({ what, next }) => `${what}; ${next}`)
    .join();
}

test("stalls close to the tolerance give a warning, with a tolerance under which they would not", () => {
  assert.equal(warningAfter([100, 349]), "");
  assert.match(
    warningAfter([360, 100, 620]),
    /late 2 times .* by up to 620ms.* after 500ms; set spec.strategy.tolerance to 2s/,
  );
  assert.equal(warningAfter([360, 100, 620], { timings: leaseTimingsOf({ toleranceMs: 2_000 }) }), "");
});

test("the warning ends after a day", () => {
  assert.notEqual(warningAfter([400], { laterMs: 23 * HOUR_MS }), "");
  assert.equal(warningAfter([400], { laterMs: 24 * HOUR_MS }), "");
});

test("neither the start of an epoch nor an outage of the store counts", () => {
  assert.equal(warningAfter([400], { calmMs: 10_000 }), "");
  assert.equal(warningAfter([30_000]), "");
});

test("no tolerance above the largest one is suggested", () => {
  const warning = warningAfter([50_000], { timings: leaseTimingsOf({ toleranceMs: 60_000 }) });
  assert.match(warning, /; find what delays/);
});

test("a stall that cost the lease is recorded, but neither a handover nor a long partition", () => {
  const serving = { lastRenewal: { epoch: 1, atMs: 100_000, epochSinceMs: 90_000 }, stalls: [] };
  const recordedMs = (afterMs: number) =>
    recordLeaseEnd(serving, BASE_LEASE_TIMINGS, 100_000 + afterMs).stalls.map(({ lengthMs }) => lengthMs);
  assert.deepEqual([150, 1_700, 60_000].map(recordedMs), [[], [1_500], []]);
});

test("a series of renewals that approach the ticket gives a warning, but one pause does not", () => {
  const timings = leaseTimingsOf({ lease: lengthenedLease(4_500), toleranceMs: 5_000 });
  assert.equal(warningAfter([3_000, 0, 800, 800, 0, 800], { timings }), "");
  assert.match(
    warningAfter([800, 800, 800], { timings }),
    /1\.2s for several.*lease\.ticket and .*lease\.fence/,
  );
});
