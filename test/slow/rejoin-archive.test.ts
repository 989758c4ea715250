// In a plan with backups, a standby that needs removed WAL catches up from the WAL archive.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Rejoined } from "../recovery-agent/rejoin-rig.ts";
import { runRig } from "../recovery-agent/run-recovery-rig.ts";

test("it catches up without a clone, and is reseeded only if the archive has a gap", async () => {
  const [covered, gap] = await runRig<Rejoined>("rejoin-rig.ts", ["archive"], 390_000);
  assert.deepEqual(
    [covered?.problems, covered?.isCloned, covered?.missingRows],
    [["CATCHING_UP_FROM_ARCHIVE"], false, 0],
  );
  assert.deepEqual(
    [gap?.problems, gap?.isCloned, gap?.missingRows],
    [["CATCHING_UP_FROM_ARCHIVE", "RESEEDING"], true, 0],
  );
});
