import assert from "node:assert/strict";
import { test } from "node:test";
import {
  divergentCountToRecord,
  isKnownReverted,
  isKnownShortened,
  isReverted,
  isShortened,
  nextFlushCounters,
} from "./reverted.ts";
import type { FailoverState, MemberReport } from "./site-state.ts";

const stateWith = (member: Partial<MemberReport>, publishedIn = 4, primary = "paris") =>
  ({
    site: "paris",
    member: { followedEpoch: null, logHistory: [{ branch: 4, upTo: 100 }], ...member },
    view: {
      seals: {},
      opened: { value: { epoch: 4, primary } },
      flushCounters: {
        epoch: publishedIn,
        counters: { paris: 7, london: 9 },
        degradedCounter: 3,
        positions: { paris: 100 },
      },
    },
  }) as unknown as FailoverState;

test("a member is reverted if its counter is below the one published for its site", () => {
  assert.deepEqual(
    [6, 7, 8].map((flushCounter) => isReverted(stateWith({ flushCounter }))),
    [true, false, false],
  );
});

test("neither the counters of an earlier epoch nor a member without a counter raise an alarm", () => {
  assert.equal(isReverted(stateWith({ flushCounter: 6 }, 3)), false);
  assert.equal(isReverted(stateWith({})), false);
});

test("an outdated report on a member that is replicating raises no alarm, but its source's finding does", () => {
  assert.equal(isKnownReverted(stateWith({ flushCounter: 6, followedEpoch: 4 })), false);
  assert.equal(isKnownReverted(stateWith({ flushCounter: 6 })), true);
  assert.equal(isKnownReverted(stateWith({ flushCounter: 7, followedEpoch: 4, revertedEpoch: 4 })), true);
});

test("the peer's finding counts until a later epoch has opened", () => {
  assert.deepEqual(
    [3, 4, 5].map((revertedEpoch) => isReverted(stateWith({ revertedEpoch }))),
    [false, true, true],
  );
});

test("the counter of degraded flushes is compared at the primary only", () => {
  assert.equal(isReverted(stateWith({ flushCounter: 7, degradedFlushCounter: 2 })), true);
  assert.equal(isReverted(stateWith({ flushCounter: 7, degradedFlushCounter: 3 })), false);
  assert.equal(isReverted(stateWith({ flushCounter: 7, degradedFlushCounter: 0 }, 4, "london")), false);
  assert.equal(
    isReverted(stateWith({ degradedFlushCounter: 0, logHistory: [{ branch: 5, upTo: 1 }] })),
    false,
  );
});

test("a log is shortened if it ends before its published position, on the opened epoch's branch", () => {
  const endingAt = (upTo: number) => [{ branch: 4, upTo }];
  assert.equal(isShortened(stateWith({ logHistory: endingAt(99) })), true);
  assert.equal(isShortened(stateWith({ logHistory: endingAt(100) })), false);
  assert.equal(isShortened(stateWith({ logHistory: endingAt(99) }, 3)), false);
  assert.equal(isShortened(stateWith({ logHistory: [...endingAt(90), { branch: 5, upTo: 95 }] })), false);
  assert.equal(isShortened(stateWith({ logHistory: [] })), false);
  const standby = { role: "standby", logHistory: endingAt(99) } as const;
  assert.equal(isKnownShortened(stateWith(standby)), true);
  assert.equal(isKnownShortened(stateWith({ ...standby, followedEpoch: 4 })), false);
});

const streaming = (name: string, replayed: number, synchronous = true) =>
  ({ name, state: "streaming", synchronous, flushed: replayed + 5, replayed }) as const;
const logAt = (flushed: number, ...standbys: ReturnType<typeof streaming>[]) => ({
  flushed,
  standbys,
  acknowledgement: { count: 1, members: ["london", "rome"] },
});
const first = nextFlushCounters(
  undefined,
  "paris",
  4,
  logAt(100, streaming("london", 80), streaming("rome", 60)),
);

test("published positions outlast a standby's connection, but not the epoch", () => {
  assert.deepEqual(first.positions, { paris: 80, london: 80, rome: 60 });
  const inEpoch = (epoch: number) =>
    nextFlushCounters(first, "paris", epoch, logAt(120, streaming("rome", 10)));
  assert.deepEqual(inEpoch(4).positions, first.positions);
  assert.deepEqual(inEpoch(5).positions, { paris: 10, rome: 10 });
});

test("a standby that is not synchronous raises the primary's position only if none is required", () => {
  const log = logAt(120, streaming("rome", 110, false));
  assert.deepEqual(nextFlushCounters(first, "paris", 4, log).positions, { paris: 80, london: 80, rome: 110 });
  const asynchronous = { ...log, acknowledgement: { count: 0, members: [] } };
  assert.equal(nextFlushCounters(first, "paris", 4, asynchronous).positions?.["paris"], 110);
});

test("a primary that commits alone publishes its durable position, and one that waits only what a standby has", () => {
  const positionsAfter = (log: Parameters<typeof nextFlushCounters>[3]) =>
    nextFlushCounters(first, "paris", 4, log).positions;
  const alone = { ...logAt(150), acknowledgement: { count: 0, members: [] } };
  assert.deepEqual(positionsAfter({ ...alone, durable: 140 }), { paris: 140, london: 80, rome: 60 });
  assert.deepEqual(positionsAfter(alone), first.positions);
  assert.deepEqual(positionsAfter({ ...logAt(150), durable: 140 }), first.positions);
  const bypass = { count: 1, isOngoing: false };
  assert.equal(positionsAfter({ ...logAt(150), durable: 140, bypass })?.["paris"], 140);

  const lagging = { ...streaming("rome", 60), flushed: 130 };
  const log = { ...logAt(150, lagging), durable: 140 };
  assert.deepEqual(positionsAfter(log), { paris: 130, london: 80, rome: 60 });
  assert.equal(positionsAfter({ ...log, standbys: [{ ...lagging, durable: 130 }] })?.["rome"], 130);
});

test("after the primary's log has gone back, no site counts until it has passed the old end", () => {
  const reset = nextFlushCounters(first, "paris", 4, logAt(5, streaming("rome", 5)));
  const never = Number.MAX_SAFE_INTEGER;
  assert.deepEqual(reset.positions, { paris: 80, london: never, rome: never });
  const repaired = nextFlushCounters(reset, "paris", 4, logAt(101, streaming("rome", 101)));
  assert.deepEqual(repaired.positions, { paris: 101, london: 101, rome: 101 });
});

test("after an accepted loss, a site that was rolled back cannot count what was lost", () => {
  const countWith = (seal: object, acceptedLoss: object | null) =>
    divergentCountToRecord(
      {
        site: "paris",
        view: {
          epoch: { value: { epoch: 5, acceptedLoss } },
          seals: { paris: { value: { epoch: 5, ...seal } } },
        },
      } as unknown as FailoverState,
      { epoch: 5, divergent: 0 },
    );
  const accepted = { by: "root", reason: "snapshot restored" };
  assert.equal(countWith({ doubts: ["shortened"] }, accepted), null);
  assert.equal(countWith({ doubts: ["reverted"] }, accepted), null);
  assert.equal(countWith({}, accepted), 0);
  assert.equal(countWith({ doubts: ["shortened"] }, null), 0, "another site had every write");
  assert.equal(
    countWith({ doubts: ["shortened"], epoch: 4 }, accepted),
    0,
    "the seal is of an earlier failover",
  );
});
