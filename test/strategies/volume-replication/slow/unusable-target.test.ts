import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../../src/platform/provisioning/system-tools.ts";
import { volumeMountObstacle } from "../../../../src/storage/volumes/mount.ts";
import { loadVolumeMode } from "../../../../src/storage/volumes/member/modes.ts";
import { runRig } from "../../../support/rig/run-rig.ts";

test("a switchover to a site that cannot mount the volume is refused or undone", {
  skip: (await volumeMountObstacle())?.message ?? false,
}, async () => {
  orThrow(
    await provideSystemTools(
      (await loadVolumeMode(false)).tools,
      defaultCacheDirectory(),
      AbortSignal.timeout(120_000),
    ),
  );
  const found = await runRig("test/storage/volumes/unusable-target-rig.ts", [], 400_000, undefined, false);
  assert.deepEqual(found, [{ isRepaired: true }]);
});
