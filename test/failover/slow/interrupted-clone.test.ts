// Interrupts the clone of an empty site, on real agents and databases in network namespaces.
import assert from "node:assert/strict";
import { test } from "node:test";
import { TRANSFER_SILENCE_MAX_MS } from "../../../src/engines/postgresql/config/managed-settings.ts";
import { runRig } from "../../support/rig/run-rig.ts";

test("a clone outlasts a brief network outage, but does not wait for a source that has been replaced", async (t) => {
  const [report] = await runRig<{ readonly isSameClone: boolean; readonly turnedAfterMs: number }>(
    "test/failover/rigs/interrupted-clone-rig.ts",
    [],
    500_000,
  );
  t.diagnostic(JSON.stringify(report));
  assert.ok(report?.isSameClone);
  assert.ok(report.turnedAfterMs < TRANSFER_SILENCE_MAX_MS / 2);
});
