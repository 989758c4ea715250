import assert from "node:assert/strict";
import { test } from "node:test";
import type { OutlastEvent } from "../../../core/event.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { applyLabEvent, EMPTY_LAB_VIEW } from "./lab-view.ts";
import { postponeFault } from "./postpone-fault.ts";

const WINDOW_MS = 500;

/** Half the requests of one profile fail until `failsUntilMs`. The drill's only client profile is `dns`. */
async function postponementWith(
  failsUntilMs: number,
  { failsFromMs = 0, dueAtMs = 5_000, profile = "dns" } = {},
) {
  let nowMs = 0;
  let view = EMPTY_LAB_VIEW;
  function advance() {
    nowMs += WINDOW_MS;
    const fail = nowMs > failsFromMs && nowMs <= failsUntilMs ? 5 : 0;
    const profiles = [{ profile, ok: 5, fail, unknown: 0 }];
    const report = {
      event: "load-progress",
      at: String(nowMs * 1e6),
      region: "west",
      windowMs: WINDOW_MS,
      profiles,
    };
    view = applyLabEvent(view, report as unknown as OutlastEvent);
  }
  while (nowMs < dueAtMs) advance();
  const postponement = await postponeFault(
    {
      async until(condition, withinMs) {
        for (let leftMs = withinMs; leftMs > 0 && !condition(view); leftMs -= WINDOW_MS) advance();
        return condition(view);
      },
    },
    ["dns"],
    {
      clock: { ...systemClock, nowMs: () => nowMs, nowNs: () => BigInt(nowMs * 1e6) },
      onProgress: () => undefined,
    },
  );
  return { ...postponement, postponedMs: nowMs - dueAtMs };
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

test("an outage of clients that were already being served is no warm-up", async () => {
  const { notes, servedSinceNs } = await postponementWith(30_000, { failsFromMs: 6_000, dueAtMs: 20_000 });
  assert.equal(servedSinceNs, undefined);
  assert.match(notes.join(), /postponed by 12(\.0)? s$/);
  const shaky = await postponementWith(30_000, { failsFromMs: 3_000, dueAtMs: 20_000 });
  assert.equal(shaky.servedSinceNs, 30_000_000_000n);
});

test("requests of no client profile, which may be refused at any time, raise no doubt", async () => {
  const { doubts, postponedMs } = await postponementWith(60_000, { profile: "transfers" });
  assert.deepEqual([doubts, postponedMs], [[], 30_000]);
});
