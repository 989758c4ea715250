import assert from "node:assert/strict";
import { test } from "node:test";
import { runRig } from "../../../support/rig/run-rig.ts";
import { systemTool } from "../../../support/provisioning.ts";

test("a plan that names only a repository is backed up and tested across a failover, and its token restores it", async () => {
  await Promise.all([systemTool("restic"), systemTool("bwrap")]);
  assert.deepEqual(await runRig("test/storage/backup/default-backups-rig.ts", [], 420_000), [
    {
      codes: [0, 0, 0],
      refusals: ["BACKUP_PASSWORD_MISSING", "REPOSITORY_MISSING"],
      initialisations: 1,
    },
  ]);
});
