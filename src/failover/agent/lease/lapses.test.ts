import assert from "node:assert/strict";
import { test } from "node:test";
import type { EventBody } from "../../../core/event.ts";
import { trackLeaseLapses } from "./lapses.ts";

function tracked() {
  const warnings: string[] = [];
  const events: EventBody[] = [];
  const log = {
    warning: (line: string) => void warnings.push(line),
    emit: (event: EventBody) => void events.push(event),
  };
  return { lapses: trackLeaseLapses({ fenceMs: 600, holdMs: 5_550 }, log), warnings, events };
}

test("timely confirmations and the time after a close are not lapses", () => {
  const { lapses, warnings, events } = tracked();
  lapses.check(9_000);
  for (const atMs of [10_000, 10_200, 10_800]) lapses.recordConfirmation(1, atMs);
  lapses.recordEnd(11_000);
  lapses.recordConfirmation(2, 50_000);
  assert.deepEqual([lapses.count(), warnings, events], [0, [], []]);
});

test("each lapse is counted once and logged with its duration and its effect on connections", () => {
  const { lapses, warnings, events } = tracked();
  lapses.recordConfirmation(1, 0);
  lapses.recordConfirmation(1, 650); // nothing ran in between, as after SIGSTOP
  lapses.check(1_300);
  lapses.check(1_600);
  assert.equal(lapses.count(), 2, "counted while it lasts");
  assert.equal(lapses.isOverdue(0, Infinity), true);
  lapses.recordConfirmation(1, 7_000);
  assert.equal(lapses.isOverdue(0, Infinity), false);
  lapses.recordEnd(8_000);
  assert.deepEqual([lapses.count(), warnings.length], [3, 3]);
  assert.deepEqual(events, [
    { event: "lease-lapsed", epoch: 1, forMs: 50, renewed: true, connections: "kept" },
    { event: "lease-lapsed", epoch: 1, forMs: 5_750, renewed: true, connections: "reset" },
    { event: "lease-lapsed", epoch: 1, forMs: 400, renewed: false, connections: "reset" },
  ]);
});

test("a renewal can be overdue before the lease has lapsed", () => {
  const lapses = trackLeaseLapses({ fenceMs: 4_000, holdMs: 5_750 }, { warning() {}, emit() {} });
  lapses.recordConfirmation(1, 0);
  assert.deepEqual([lapses.isOverdue(1_200, 1_200), lapses.isOverdue(1_201, 1_200)], [false, true]);
});
