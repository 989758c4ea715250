import assert from "node:assert/strict";
import { test } from "node:test";
import type { OutlastEvent } from "../../../core/event.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { applyLabEvent, EMPTY_LAB_VIEW } from "./lab-view.ts";
import { postponeFault } from "./postpone-fault.ts";

const WINDOW_MS = 500;
const DUE_AT_MS = 5_000;

/** The fault is due after 5 s of load, of which half the requests fail until `failsUntilMs`. */
async function postponementWith(failsUntilMs: number) {
  let nowMs = 0;
  let view = EMPTY_LAB_VIEW;
  function advance() {
    nowMs += WINDOW_MS;
    const profiles = [{ profile: "dns", ok: 5, fail: nowMs <= failsUntilMs ? 5 : 0, unknown: 0 }];
    const report = {
      event: "load-progress",
      at: String(nowMs * 1e6),
      region: "west",
      windowMs: WINDOW_MS,
      profiles,
    };
    view = applyLabEvent(view, report as unknown as OutlastEvent);
  }
  while (nowMs < DUE_AT_MS) advance();
  const postponement = await postponeFault(
    {
      async until(condition, withinMs) {
        for (let leftMs = withinMs; leftMs > 0 && !condition(view); leftMs -= WINDOW_MS) advance();
        return condition(view);
      },
    },
    {
      clock: { ...systemClock, nowMs: () => nowMs, nowNs: () => BigInt(nowMs * 1e6) },
      onProgress: () => undefined,
    },
  );
  return { ...postponement, postponedMs: nowMs - DUE_AT_MS };
}

test("failures that ended two seconds ago do not postpone the fault", async () => {
  assert.deepEqual(await postponementWith(3_000), { notes: [], doubts: [], postponedMs: 0 });
});

test("the fault waits until the clients have been served for two seconds, and the result says so", async () => {
  const { notes, doubts, postponedMs, servedSinceNs } = await postponementWith(9_000);
  assert.deepEqual([doubts, postponedMs, servedSinceNs], [[], 6_000, 9_000_000_000n]);
  assert.match(notes.join(), /postponed by 6(\.0)? s/);
});

test("clients that are still failing after 30 s make the run inconclusive", async () => {
  const { doubts, postponedMs } = await postponementWith(60_000);
  assert.equal(postponedMs, 30_000);
  assert.match(doubts.join(), /still failing after the fault had been postponed by 30(\.0)? s/);
});
