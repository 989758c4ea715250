import assert from "node:assert/strict";
import { test } from "node:test";
import { growingInterval, pollUntil, waitUntil } from "./poll.ts";
import { virtualClock } from "../../../test/support/virtual-time.ts";

test("polling returns the first result that is accepted", async () => {
  const clock = virtualClock();
  assert.equal(
    await pollUntil(clock.nowMs, (atMs) => atMs > 25, { clock, intervalMs: 10, timeoutMs: 99 }),
    30,
  );
});

test("the last probe runs at or after the deadline, and its result is returned", async () => {
  const clock = virtualClock();
  assert.equal(await pollUntil(clock.nowMs, () => false, { clock, intervalMs: 10, timeoutMs: 25 }), 30);
  assert.equal(await waitUntil(() => false, { clock, intervalMs: 10, timeoutMs: 25 }), false);
});

test("one probe runs even if there is no time or the signal has aborted", async () => {
  const clock = virtualClock();
  assert.equal(await waitUntil(() => true, { clock, intervalMs: 10, timeoutMs: 0 }), true);
  assert.equal(await waitUntil(() => false, { clock, intervalMs: 10, signal: AbortSignal.abort() }), false);
  assert.equal(clock.nowMs(), 0);
});

test("no probe starts after the signal has aborted during a pause", async () => {
  const stop = new AbortController();
  const clock = virtualClock();
  clock.setTimer(5, () => stop.abort());
  assert.equal(await pollUntil(clock.nowMs, () => false, { clock, intervalMs: 10, signal: stop.signal }), 0);
});

test("a growing interval stays within its bounds", async () => {
  const clock = virtualClock();
  const probesMs: number[] = [];
  await waitUntil(() => probesMs.push(clock.nowMs()) === 0, {
    clock,
    intervalMs: growingInterval(5, 100),
    timeoutMs: 5_000,
  });
  const pausesMs = probesMs.slice(1).map((atMs, index) => Math.round(atMs - (probesMs[index] ?? 0)));
  assert.deepEqual([Math.min(...pausesMs), Math.max(...pausesMs)], [5, 100]);
});
