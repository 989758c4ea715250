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

/** Takes the progress in each second, or null for an idle one. Returns the rate per second. */
function rateAfterSeconds(steps: readonly (number | null)[]): number {
  let position = 0;
  const samples = [null, ...steps].map((step, second) => {
    position += step ?? 0;
    return [second * 1_000, position, step !== null] as const;
  });
  return Math.round((rateAfter(samples)?.perMs ?? 0) * 1_000);
}

test("a slow second counts the same whether it is the first or the last", () => {
  assert.equal(rateAfterSeconds([50, 50, 50, 50, 50, 50, 10, 10]), 40);
  assert.equal(rateAfterSeconds([10, 10, 50, 50, 50, 50, 50, 50]), 40);
});

test("the beginning of a stall does not lower the rate", () => {
  assert.equal(rateAfterSeconds([1, 0, 0, 50, 50]), 50);
  assert.equal(rateAfterSeconds([30, 1, 0, 0, 50, 50, 50]), 45);
});

test("the rate of an earlier backlog counts only until the present one has been measured", () => {
  assert.equal(rateAfterSeconds([5, 5, null]), 5);
  assert.equal(rateAfterSeconds([5, 5, null, 50]), 50);
});

test("a lasting change of the rate shows fully after half a minute", () => {
  assert.equal(rateAfterSeconds([...Array(100).fill(500), ...Array(30).fill(10)]), 10);
});
