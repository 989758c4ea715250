// Rolls a volume's primary back to an earlier state of its files while both sites are down.
import assert from "node:assert/strict";
import { test } from "node:test";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../../src/platform/provisioning/system-tools.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { volumeMountObstacle } from "../../../../src/storage/volumes/mount.ts";
import { runRig } from "../../../support/rig/run-rig.ts";

test("a primary that was rolled back does not overwrite the writes that its secondary has", {
  skip: (await volumeMountObstacle())?.message ?? false,
}, async () => {
  orThrow(await provideSystemTools(["nbdfuse"], defaultCacheDirectory(), AbortSignal.timeout(120_000)));
  const found = await runRig("test/storage/volumes/reverted-site-rig.ts", [], 300_000, undefined, false);
  assert.deepEqual(found, [{ missing: 0, disksAreEqual: true }]);
});
