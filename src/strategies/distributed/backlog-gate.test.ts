import assert from "node:assert/strict";
import { test } from "node:test";
import { startLog } from "../../platform/runtime/log.ts";
import { type LacksWrites, backlogStateOf, waitForBacklog } from "./backlog-gate.ts";
import { virtualClock } from "../../../test/support/virtual-time.ts";

test("a site lacks writes if any peer reports so, and is alone if no peer can tell", () => {
  assert.equal(backlogStateOf([false, true]), "behind");
  assert.equal(backlogStateOf([null, true]), "behind");
  assert.equal(backlogStateOf([null, false]), "caught-up");
  assert.equal(backlogStateOf([null, null]), "alone");
});

/** Returns when clients are admitted, in ms. `reportsAt` gives the peers' reports at each time. */
async function letInAt(
  reportsAt: (atMs: number) => readonly LacksWrites[],
  servesFromMs = 0,
): Promise<number> {
  const clock = virtualClock();
  const log = startLog("agent", "test", clock, () => undefined);
  const acceptsWrites = () => clock.nowMs() >= servesFromMs;
  await waitForBacklog(
    { acceptsWrites, queryPeers: async () => reportsAt(clock.nowMs()), clock, log },
    new AbortController().signal,
  );
  return clock.nowMs();
}

test("clients are admitted once the backlog has been empty for a while, or no peer reports one", async () => {
  assert.equal(await letInAt((atMs) => [atMs < 12_000, false]), 15_000);
  assert.equal(await letInAt(() => [null, null]), 5_000);
  assert.equal(await letInAt(() => [false, false], 20_000), 23_000, "not before its own member serves");
  assert.equal(
    await letInAt((atMs) => [atMs > 1_000 && atMs < 9_000]),
    12_000,
    "what is kept late counts too",
  );
});
