import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { serveSocketRpc } from "../../../platform/protocols/rpc/socket-rpc.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { podDrain } from "./drain.ts";
import { type ExportMethods, siteFiles } from "./site-directory.ts";

test("one flush spans the agent's attempts, and its error or its time limit refuses the switchover", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-drain-"));
  t.after(() => removeTree(directory));
  await using _exporter = await serveSocketRpc<Pick<ExportMethods, "status">>(
    siteFiles(directory).exportSocket,
    {
      status: async () => ({ id: "first", epoch: 1, claims: [], unlisted: [] }),
    },
  );
  let skippedMs = 0;
  const clock = { ...systemClock, nowMs: () => systemClock.nowMs() + skippedMs };
  for (const ending of ["flushed", "I/O error", "not flushed within"]) {
    const [started, flushed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const flush = t.mock.fn(() => {
      started.resolve();
      return flushed.promise;
    });
    const drain = podDrain(directory, flush, clock);
    assert.equal((await drain.begin(0, AbortSignal.abort())).kind, "unknown");
    await started.promise;
    if (ending === "flushed") flushed.resolve();
    else if (ending === "I/O error") flushed.reject(new Error(ending));
    else skippedMs += 120_000;
    const outcome = await drain.begin(0, t.signal);
    assert.deepEqual([outcome.kind, flush.mock.callCount()], [ending === "flushed" ? "done" : "failed", 1]);
    assert.match(JSON.stringify(outcome), new RegExp(ending));
  }
});
