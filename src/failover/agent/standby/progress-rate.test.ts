import assert from "node:assert/strict";
import { test } from "node:test";
import { type ProgressRate, remainingMsAt, trackCatchUps, trackRate } from "./progress-rate.ts";

function rateAfter(samples: readonly (readonly [atMs: number, position: number, isBusy: boolean])[]) {
  let rate: ProgressRate | undefined;
  for (const [atMs, position, isBusy] of samples) rate = trackRate(rate, { position, isBusy }, atMs);
  return rate;
}

test("idle time does not lower the rate", () => {
  const rate = rateAfter([
    [0, 0, true],
    [1_000, 500, true],
    [60_000, 510, false],
    [61_000, 1_010, true],
  ]);
  assert.equal(remainingMsAt(rate, 5_000), 10_000);
});

test("the end of a stall does not lower the rate", () => {
  const rate = rateAfter([
    [0, 0, true],
    [1_000, 0, true],
    [1_900, 0, true],
    [2_000, 50, true],
    [2_900, 500, true],
  ]);
  assert.equal(remainingMsAt(rate, 5_000), 10_000);
});

test("the remaining time is unknown before the first window, and without progress", () => {
  assert.equal(
    remainingMsAt(
      rateAfter([
        [0, 0, true],
        [900, 500, true],
      ]),
      10,
    ),
    null,
  );
  assert.equal(
    remainingMsAt(
      rateAfter([
        [0, 7, true],
        [2_000, 7, true],
      ]),
      10,
    ),
    null,
  );
  assert.equal(remainingMsAt(undefined, 0), 0);
});

test("a standby catches up by what it gains on the primary", () => {
  const view = (flushed: number, standby: number) =>
    ({
      flushed,
      standbys: [{ name: "london", state: "catchup", flushed: standby }],
    }) as unknown as Parameters<typeof trackCatchUps>[1];
  const first = trackCatchUps(new Map(), view(10_000, 1_000), 0);
  assert.equal(remainingMsAt(trackCatchUps(first, view(12_000, 4_000), 1_000).get("london"), 8_000), 8_000);
  assert.equal(remainingMsAt(trackCatchUps(first, view(14_000, 4_000), 1_000).get("london"), 10_000), null);
});
