// Switches over a volume whose application writes a file only while it shuts down.
import assert from "node:assert/strict";
import { test } from "node:test";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../../src/platform/provisioning/system-tools.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { btrfsDiskObstacle } from "../../../../src/storage/volumes/asynchronous/disk.ts";
import { runRig } from "../../../support/rig/run-rig.ts";

const skip = (await btrfsDiskObstacle())?.message ?? false;
const SCENARIOS = ["saves", "hangs", "target-isolated", "agent-killed"];
const MOVED = { code: 0, hasMoved: true, savedShutdowns: 1 };

/** Each result counts the shutdowns whose file the primary has by then. */
async function results(example: string, scenarios: readonly string[]) {
  const tools = ["btrfs", "mkfs.btrfs", "nbdfuse"] as const;
  orThrow(await provideSystemTools(tools, defaultCacheDirectory(), AbortSignal.timeout(120_000)));
  const rig = "test/storage/volumes/switchover-rig.ts";
  const [printed = []] = await runRig<Record<string, unknown>[]>(
    rig,
    [example, ...scenarios],
    400_000,
    undefined,
    false,
  );
  return printed;
}

test("an asynchronous volume sends what is saved at shutdown, stays where it is, or warns", {
  skip,
}, async () => {
  const [saves, hangs, targetIsolated, agentKilled] = await results("volume-asynchronous", SCENARIOS);
  assert.deepEqual(saves, { ...MOVED, isWarned: false, preserved: "", lost: 0 });
  assert.deepEqual(hangs, {
    ...MOVED,
    code: 5,
    isWarned: true,
    preserved: "only-here-before-epoch-3",
    lost: "unknown",
  });
  assert.partialDeepStrictEqual(targetIsolated, { code: 1, hasMoved: false, savedShutdowns: 2 });
  // Either site may serve afterwards, depending on how soon the agent is back.
  assert.equal(agentKilled?.["savedShutdowns"], 3);
});

test("a synchronous volume sends what is saved at shutdown, or warns", { skip }, async () => {
  const [saves, hangs, targetIsolated, agentKilled] = await results("volume", SCENARIOS);
  assert.partialDeepStrictEqual(saves, { ...MOVED, isWarned: false, lost: 0 });
  assert.partialDeepStrictEqual(hangs, { ...MOVED, code: 5, isWarned: true, lost: "unknown" });
  // Either site may serve afterwards, depending on how soon the failed one is back.
  assert.deepEqual([targetIsolated?.["isWarned"], agentKilled?.["isWarned"]], [true, true]);
});

test("an asynchronous volume whose application failed to start twice can be switched back", {
  skip,
}, async () => {
  const [, back] = await results("volume-asynchronous", ["fails-to-start", "saves"]);
  assert.deepEqual(back, { ...MOVED, savedShutdowns: 2, isWarned: false, preserved: "", lost: 0 });
});

test("a switchover that would leave a nested mount behind is refused", { skip }, async () => {
  assert.deepEqual(await results("volume", ["nested-mount"]), [{ code: 4, isNamed: true, hasMoved: false }]);
});

test("a stopping agent hands the volume over despite a nested mount", { skip }, async () => {
  assert.deepEqual(await results("volume-asynchronous", ["stopped-with-nested-mount"]), [
    { savedShutdowns: 1, isWarned: true },
  ]);
});

test("an agent that stops does not leave its application running", { skip }, async () => {
  assert.deepEqual(await results("volume", ["agent-stopped"]), [{ wasRunning: true, isRunning: false }]);
});
