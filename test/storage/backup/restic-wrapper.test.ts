// The restic on PATH may be a script that runs the binary as its child.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runCommand } from "../../../src/platform/runtime/process.ts";
import { withResticWatchdog } from "../../../src/storage/backup/repository/restic-watchdog.ts";

test("the watchdog does not take a waiting wrapper script for an idle restic", async () => {
  const fail = (message: string) => new Error(message);
  const options = { limitMs: 100, fail, onIdle: () => Promise.reject(fail("idle")) };
  const { code } = await withResticWatchdog(options, AbortSignal.timeout(60_000), (signal, onSpawn) =>
    runCommand(["sh", "-c", "sleep 1; exit 0"], { signal, onSpawn }),
  );
  assert.equal(code, 0);
});
