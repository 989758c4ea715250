import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { done } from "../../core/outcome.ts";
import { startConnectionPool } from "./connection-pool.ts";

test("a pool that grows slowly opens one connection per pause, up to its limit", async ({ mock }) => {
  mock.timers.enable({ apis: ["setTimeout"] });
  let dials = 0;
  const dial = async () => (dials += 1);
  await using pool = startConnectionPool({ where: "test", connectionsMax: 4, growsSlowlyFrom: 2, dial });
  const responses = Promise.withResolvers<null>();
  const calls = [];
  for (let call = 0; call < 6; call += 1) {
    calls.push(pool.use(async () => done(await responses.promise), new AbortController().signal));
    await setImmediate();
  }
  for (const expected of [2, 3, 4, 4]) {
    assert.equal(dials, expected);
    mock.timers.tick(1_000);
    await setImmediate();
  }
  responses.resolve(null);
  assert.ok((await Promise.all(calls)).every(({ kind }) => kind === "done"));
});
