// Tests `readOnlyWithoutQuorum` on real agents, databases and fences in network namespaces.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runRig } from "../../support/rig/run-rig.ts";

const STALENESS_MS = 25_000;

interface Report {
  readonly primary: string;
  readonly primaryReadsForMs: number;
  readonly isPrimaryClosed: boolean;
  readonly writeErrors: readonly (string | null)[];
  readonly statusText: string;
  readonly readsAfterFreezeMs: number;
  readonly standbyReadsForMs: number;
  readonly isClosedAfterwards: boolean;
}

test("standbys without a quorum", async (t) => {
  const [report] = await runRig<Report>(
    "test/failover/rigs/read-only-rig.ts",
    [String(STALENESS_MS)],
    300_000,
  );
  assert.ok(report?.primary === "paris");
  t.diagnostic(JSON.stringify(report));

  await t.test("keep their readers' connections until the stated staleness, and no longer", () => {
    assert.ok(report.standbyReadsForMs > STALENESS_MS - 5_000 && report.standbyReadsForMs < STALENESS_MS);
    assert.ok(report.isClosedAfterwards);
  });
  await t.test("refuse a superuser's writes", () => {
    assert.deepEqual(report.writeErrors, ["25006", "0A000", "0A000"]);
  });
  await t.test("close within one admission if the agent is frozen", () => {
    assert.ok(report.readsAfterFreezeMs > -1_000 && report.readsAfterFreezeMs < 2_000);
  });
  await t.test("do not include the former primary", () => {
    assert.ok(report.isPrimaryClosed && report.primaryReadsForMs < 1_100);
  });
  await t.test("are shown by status", () => {
    assert.match(
      report.statusText,
      /london: standby.*read-only without a primary: its data is up to [\d.]+ s old/,
    );
    assert.doesNotMatch(report.statusText, /paris: .*read-only/);
  });
});
