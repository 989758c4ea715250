import assert from "node:assert/strict";
import { test } from "node:test";
import { storeContactTracker } from "./store-contact.ts";

/** Takes one poll per second, and returns the seconds at which there is a problem. */
function reportedAt(...polls: (boolean | null)[]): number[] {
  const track = storeContactTracker();
  return polls.flatMap((hasQuorum, second) => track(hasQuorum, second * 1_000).map(() => second));
}

test("a store member is reported after 3 s without contact, but not while it starts or during an election", () => {
  assert.deepEqual(reportedAt(null, null, false, false, false, true), []);
  assert.deepEqual(reportedAt(true, false, false, true, null, null, true), []);
  assert.deepEqual(reportedAt(true, null, null, null, false, true), [3, 4]);
});

test("one failed poll after a pause of the agent is no outage", () => {
  const track = storeContactTracker();
  assert.deepEqual([track(true, 0), track(null, 60_000), track(true, 60_300)], [[], [], []]);
});

test("a member that already hung when the agent started is reported", () => {
  const track = storeContactTracker();
  assert.deepEqual(
    [0, 2_000, 4_000].map((nowMs) => track(null, nowMs, true).length),
    [0, 0, 1],
  );
});
