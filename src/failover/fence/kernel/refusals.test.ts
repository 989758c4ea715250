import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { newRefusalReader } from "./refusals.ts";

/** A stand-in for nft prints the listing, and counts its runs. */
async function startReader(t: TestContext, exitCode = 0) {
  const directory = await mkdtemp(join(tmpdir(), "refusals-"));
  t.after(() => rm(directory, { recursive: true }));
  const nft = join(directory, "nft");
  const listing = "elements = { 10.0.0.11 timeout 5s expires 4s, 10.0.0.2 timeout 5s expires 1s }";
  await writeFile(nft, `#!/bin/sh\nprintf x >>"$0.runs"\necho '${listing}'\nexit ${exitCode}\n`, {
    mode: 0o755,
  });
  const time = { nowMs: 0 };
  const hasRefused = newRefusalReader({ nft }, "table", { ...systemClock, nowMs: () => time.nowMs });
  return { hasRefused, time, runs: async () => (await readFile(`${nft}.runs`, "utf8")).length };
}

test("a listed address is trusted for a while, and an absent one is always looked up again", async (t) => {
  const { hasRefused, time, runs } = await startReader(t);
  assert.deepEqual(
    [await hasRefused("10.0.0.11"), await hasRefused("10.0.0.2"), await runs()],
    [true, true, 1],
  );
  assert.deepEqual([await hasRefused("10.0.0.1"), await runs()], [false, 2]);
  time.nowMs += 10_000;
  assert.deepEqual([await hasRefused("10.0.0.2"), await runs()], [true, 3]);
});

test("after a slow listing, the answer is unknown for a while, and nft is not run", async (t) => {
  const { hasRefused, time, runs } = await startReader(t);
  const slow = hasRefused("10.0.0.1");
  time.nowMs += 2_000;
  await slow;
  assert.deepEqual([await hasRefused("10.0.0.1"), await runs()], [null, 1]);
  time.nowMs += 30_000;
  assert.deepEqual([await hasRefused("10.0.0.1"), await runs()], [false, 2]);
});

test("if nft fails, its error reaches the caller, also during the back-off", async (t) => {
  const { hasRefused, time, runs } = await startReader(t, 1);
  const slow = hasRefused("10.0.0.2");
  time.nowMs += 2_000;
  await assert.rejects(slow, /exited with code 1/);
  await assert.rejects(hasRefused("10.0.0.2"), /exited with code 1/);
  assert.equal(await runs(), 1);
});
