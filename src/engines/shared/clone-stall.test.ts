import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { done } from "../../core/outcome.ts";
import { type Clock, systemClock } from "../../platform/runtime/clock.ts";
import { guardCloneStalls } from "./clone-stall.ts";
import { definiteFailure } from "./failures.ts";

const MINUTE_MS = 60_000;

/** Returns a function that runs a clone of so many minutes, which reports `bytesAt` each minute, and tells how it ended. */
function simulatedClones({ isSilenceExpected = false } = {}) {
  let nowMs = 0;
  const clock: Clock = { ...systemClock, nowMs: () => nowMs, sleep: () => setImmediate() };
  const guard = guardCloneStalls({ name: "paris", memberDirectory: "data" }, clock);
  return async (minutes: number, bytesAt: (minute: number) => number, ofBytes: number | null = null) => {
    const outcome = await guard(
      undefined,
      new AbortController().signal,
      async (arrives, signal, expectSilence) => {
        if (isSilenceExpected) expectSilence();
        for (let minute = 1; minute <= minutes && !signal.aborted; minute += 1) {
          nowMs += MINUTE_MS;
          arrives(bytesAt(minute), ofBytes);
          await setImmediate();
        }
        return signal.aborted ? definiteFailure("TOOL_FAILED", "killed", "", "") : done("complete");
      },
    );
    return outcome.kind === "done" ? outcome.value : outcome.failure.what;
  };
}

test("a slow clone may take days", async () => {
  assert.equal(await simulatedClones()(3 * 24 * 60, (minute) => Math.floor(minute / 4)), "complete");
});

test("a clone that repeats the same report is ended, and a silent phase gets more time at each attempt", async () => {
  const clone = simulatedClones();
  assert.match(await clone(15, () => 7), /no progress for 5 minutes, after 7 bytes/);
  assert.match(await clone(15, () => 7), /no progress for 10 minutes/);
  assert.equal(await clone(15, () => 7), "complete");
  assert.match(await clone(15, () => 7), /no progress for 5 minutes/);
});

test("a complete transfer has an hour to reach the disk", async () => {
  assert.equal(await simulatedClones()(50, () => 7, 7), "complete");
  assert.match(await simulatedClones()(70, () => 7, 7), /no progress for 60 minutes/);
});

test("a clone that announces silent phases has an hour for each", async () => {
  const clone = simulatedClones({ isSilenceExpected: true });
  assert.equal(await clone(150, (minute) => Math.floor(minute / 50)), "complete");
  assert.match(await clone(70, () => 7), /no progress for 60 minutes/);
});
