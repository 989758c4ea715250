// Upgrades clusters of release 0.1.0 and moves them to TLS while an application writes, with real agents, stores,
// balancers and databases in network namespaces.
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { orThrow } from "../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../src/platform/provisioning/system-tools.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { volumeMountObstacle } from "../../../src/storage/volumes/mount.ts";
import { runRig } from "../../support/rig/run-rig.ts";
import { earlierRelease, LAST_RELEASE } from "../earlier-release.ts";
import type { SecureEtcdReport } from "../rigs/secure-etcd-rig.ts";
import type { SecureReport } from "../rigs/secure-rig.ts";

const STEPS_PER_SITE = 4;
const withoutVolumes = (await volumeMountObstacle())?.message ?? false;

for (const [example, sites, standbys, ...options] of [
  ["postgresql-yours", 3, 2, "with balancers"],
  ["postgresql-witness", 3, 1],
  ["postgresql-two-sites", 2, 1],
  ["mariadb-yours", 3, 2],
  ["volume", 3, 0],
] as const)
  describe(`${example} is upgraded and secured`, { skip: example === "volume" && withoutVolumes }, () => {
    let report: SecureReport;
    before(async () => {
      if (example === "volume")
        orThrow(await provideSystemTools(["nbdfuse"], defaultCacheDirectory(), AbortSignal.timeout(120_000)));
      const released = await earlierRelease(LAST_RELEASE);
      const [line] = await runRig<SecureReport>(
        "test/released/rigs/secure-rig.ts",
        [released, example, ...options],
        580_000,
        undefined,
        example !== "volume", // Mounting a volume needs the host's root.
      );
      assert.ok(line);
      report = line;
    });

    test("after the upgrade, the store admits only the sites, and status fails with the next step", () => {
      assert.deepEqual([report.storeBefore, report.storeAfterUpgrade], [true, false]);
      assert.match(report.statusBefore, /^1 .*TLS_NOT_ENABLED.*'outlast secure'/s);
    });

    test("the command is refused while a site lacks the token", () => {
      assert.match(report.withoutToken, /^4 .*SECURE_REFUSED.*has no join token/s);
    });

    test("the command is killed in every step, only MariaDB switches over, and no acknowledged write is lost", (t) => {
      t.diagnostic(`longest time without a write while securing: ${report.longestGapMs} ms`);
      assert.equal(report.kills, sites * STEPS_PER_SITE);
      assert.equal(report.epochsOpened, example === "mariadb-yours" ? 1 : 0);
      assert.ok(report.acknowledged > 0);
      assert.deepEqual(report.missing, Array(standbys + 1).fill(0));
    });

    test("clear text is refused, and the exposed secrets are replaced", () => {
      assert.deepEqual(report.clearTextPorts, []);
      assert.deepEqual(report.replicationIsEncrypted, Array(standbys).fill(true));
      assert.equal(report.sitesWithOldPassword, 0);
      assert.match(report.oldToken, /^2 .*TOKEN_UNKNOWN/s);
    });
  });

test("a distributed etcd is upgraded and secured, and no acknowledged write is lost", async (t) => {
  const released = await earlierRelease(LAST_RELEASE);
  const [report] = await runRig<SecureEtcdReport>(
    "test/released/rigs/secure-etcd-rig.ts",
    [released],
    580_000,
  );
  assert.ok(report !== undefined && report.acknowledged > 0);
  t.diagnostic(`longest time without a write while securing: ${report.longestGapMs} ms`);
  assert.deepEqual(
    [report.clearTextPortsBefore, report.kills, report.clearTextPorts, report.missing],
    [9, 3 * STEPS_PER_SITE, [], 0],
  );
});
