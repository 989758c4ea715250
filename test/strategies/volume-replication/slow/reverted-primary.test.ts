// Rolls a volume's primary back to an earlier state of its files while both sites are down.
import assert from "node:assert/strict";
import { test } from "node:test";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../../src/platform/provisioning/system-tools.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { volumeMountObstacle } from "../../../../src/storage/volumes/mount.ts";
import { runRig } from "../../../support/rig/run-rig.ts";

const skip = (await volumeMountObstacle())?.message ?? false;

async function revertPrimary(whenReplicaLost: "block" | "continue"): Promise<unknown[]> {
  orThrow(await provideSystemTools(["nbdfuse"], defaultCacheDirectory(), AbortSignal.timeout(120_000)));
  return await runRig(
    "test/storage/volumes/reverted-site-rig.ts",
    [whenReplicaLost],
    300_000,
    undefined,
    false,
  );
}

test("a primary that was rolled back does not overwrite the writes that its secondary has", {
  skip,
}, async () => {
  assert.deepEqual(await revertPrimary("block"), [{ missing: 0, disksAreEqual: true }]);
});

test("if it has served alone since, it is promoted again only when an operator accepts the loss", {
  skip,
}, async () => {
  assert.deepEqual(await revertPrimary("continue"), [{ exitCodes: [4, 0], disksAreEqual: true }]);
});
