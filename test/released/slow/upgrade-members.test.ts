// Upgrades a consensus-based cluster from the last release to this one and downgrades one site, while a client writes
// to every member.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runRig } from "../../support/rig/run-rig.ts";
import { earlierRelease, LAST_RELEASE } from "../earlier-release.ts";

interface Line {
  readonly step?: string;
  readonly site: string;
  readonly acknowledged?: number;
  readonly missing?: number;
}

test("etcd stays a cluster with agents of both releases, and loses no acknowledged write", async () => {
  const lines = await runRig<Line>(
    "test/released/rigs/upgrade-members-rig.ts",
    [await earlierRelease(LAST_RELEASE)],
    290_000,
  );
  const steps = lines.flatMap(({ step, site }) => (step === undefined ? [] : [`${step} ${site}`]));
  assert.deepEqual(steps, [
    "upgrade frankfurt",
    "lost paris",
    "lost frankfurt",
    "upgrade london",
    "upgrade paris",
    "downgrade london",
  ]);
  const sites = lines.filter(({ step }) => step === undefined);
  assert.equal(sites.length, 3);
  for (const { acknowledged = 0, missing } of sites) {
    assert.ok(acknowledged > 0);
    assert.equal(missing, 0);
  }
});
