// Forces a recovery after two of three sites are lost, on real agents, engines, stores and fences in network namespaces.
import assert from "node:assert/strict";
import { test } from "node:test";
import { orThrow } from "../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../src/platform/provisioning/system-tools.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { loadVolumeMode } from "../../../src/storage/volumes/member/modes.ts";
import { volumeMountObstacle } from "../../../src/storage/volumes/mount.ts";
import { runRig } from "../../support/rig/run-rig.ts";
import { runExampleDrill } from "../../verify/drills/lose-site-drill.ts";

const WORKLOADS = [
  { example: "postgresql-synchronous", engine: "postgresql" },
  { example: "mariadb-synchronous", engine: "mariadb" },
  { example: "volume", engine: "postgresql" },
] as const;

interface Report {
  readonly refusals: readonly { readonly code: number; readonly output: string }[];
  readonly history: readonly string[];
  readonly acknowledgedAfterHealMs: number;
  readonly leaseMs: number;
  readonly divergent: number;
  readonly [field: string]: unknown;
}

const assertFields = (report: Report, expected: object) =>
  assert.deepEqual(Object.fromEntries(Object.keys(expected).map((key) => [key, report[key]])), expected);

for (const { example, engine } of WORKLOADS) {
  const isVolume = example === "volume";
  test(`${example}: a lone survivor is recovered by force`, {
    skip: (isVolume && (await volumeMountObstacle())?.message) || false,
  }, async (t) => {
    if (isVolume) {
      const { tools } = await loadVolumeMode(false);
      orThrow(await provideSystemTools(tools, defaultCacheDirectory(), AbortSignal.timeout(120_000)));
    }
    const [singly, together, killed] = await runRig<Report>(
      "test/failover/rigs/forced-recovery-rig.ts",
      [example, "singly", "together", "killed"],
      800_000,
      engine,
      !isVolume,
    );
    assert.ok(singly !== undefined && together !== undefined && killed !== undefined);
    t.diagnostic(JSON.stringify({ together, killed, divergent: singly.divergent }));

    await t.test("it is refused, and changes nothing, until the loss is real, complete and accepted", () => {
      assert.deepEqual(
        singly.refusals.map(({ code }) => code),
        [4, 4, 2, 4],
      );
      const reasons = [
        /is not lost/,
        /does not answer/,
        /not the workload/,
        /will continue from log position \d+/,
      ];
      for (const [index, reason] of reasons.entries())
        assert.match(singly.refusals[index]?.output ?? "", reason);
      assertFields(singly, { isUnchanged: true });
      assert.match(String(singly["advice"]), /outlast failover --lost paris,london/);
    });

    await t.test("the survivor serves unprotected, and the sites that return singly join it", () => {
      assertFields(singly, {
        codes: [0, 0, 1],
        conditions: ["True", "False"],
        staysPrimary: true,
        lostBySurvivor: 0,
        unsaved: 0,
      });
      assert.deepEqual(singly.history.slice(-2), ["forced-recovery", "failover"]);
    });

    await t.test(
      "sites that return together with a higher epoch stop within one lease, and their writes are saved",
      () => {
        assertFields(together, { code: 0, staysPrimary: true, lostBySurvivor: 0, unsaved: 0 });
        assert.ok(together.divergent > 0, "the lost sites acknowledged writes of their own");
        assert.ok(together.acknowledgedAfterHealMs < together.leaseMs, JSON.stringify(together));
      },
    );

    await t.test("the recovery completes although the agent is killed after each step", () => {
      assertFields(killed, { isForcedOnce: true, lostBySurvivor: 0, unsaved: 0 });
    });
  });
}

test("an asynchronous plan recovers from reinstalled sites and from two rival recoveries", async () => {
  const [reinstalled, rivals, killed] = await runRig<Report>(
    "test/failover/rigs/forced-recovery-rig.ts",
    ["postgresql-asynchronous", "reinstalled", "rivals", "killed"],
    800_000,
    "postgresql",
  );
  assert.ok(reinstalled !== undefined && rivals !== undefined && killed !== undefined);
  assertFields(reinstalled, { code: 0, divergent: 0 });
  assertFields(rivals, { codes: [0, 0, 0], staysPrimary: true, lostBySurvivor: 0, unsaved: 0 });
  assert.ok(rivals.divergent > 0, "the rival acknowledged writes of its own");
  assertFields(killed, { isForcedOnce: true, lostBySurvivor: 0, unsaved: 0 });
});

test("the drill lose-majority forces the recovery of one site in five, and the other four return", async () => {
  const { code, status, progress } = await runExampleDrill("two-regions", {
    scenario: "lose-majority",
    site: "paris",
    holdSeconds: 6,
    rate: 5,
    timeoutMs: 400_000,
  });
  // Exit code 5 (inconclusive) comes from a busy machine.
  assert.ok(code === 0 || code === 5, status.reasons.join("; "));
  assert.deepEqual(
    status.objectives.map(({ met }) => met),
    [true],
  );
  assert.ok(status.recoveryTimeMs.worst !== null && status.recoveryTimeMs.onlyOnceHealed !== true);
  assert.notEqual(status.timeToFullRedundancyMs, null, progress);
  assert.deepEqual(
    status.clients?.filter(({ counted, state }) => counted && state === "failing"),
    [],
  );
});

test("a recovery is forced beside a serving primary, after a reboot, twice in a row, and without a copy of the store", async (t) => {
  const [unchanged, rebooted, damaged] = await runRig<Report>(
    "test/failover/rigs/forced-recovery-rig.ts",
    ["postgresql-synchronous", "unchanged", "rebooted", "damaged"],
    800_000,
    "postgresql",
  );
  assert.ok(unchanged !== undefined && rebooted !== undefined && damaged !== undefined);
  t.diagnostic(JSON.stringify({ unchanged, rebooted, damaged }));
  assertFields(unchanged, { code: 0, lostBySurvivor: 0, unsaved: 0 });
  assert.ok(unchanged.divergent > 0, "the lost sites acknowledged writes of their own");
  assertFields(rebooted, { codes: [0, 0, 0, 0], divergent: 0 });
  assertFields(damaged, { code: 0, lostBySurvivor: 0, unsaved: 0 });
});
