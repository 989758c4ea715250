// Switchovers to a site whose firewall drops new replication connections. The agents run in a hostile environment.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type EngineKind, VOLUME_PORT } from "../../../src/core/plan/plan.ts";
import { MARIADB_PORTS } from "../../../src/engines/mariadb/ports.ts";
import { POSTGRESQL_PORTS } from "../../../src/engines/postgresql/ports.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../src/platform/provisioning/system-tools.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { loadVolumeMode } from "../../../src/storage/volumes/member/modes.ts";
import { volumeMountObstacle } from "../../../src/storage/volumes/mount.ts";
import { runRig } from "../../support/rig/run-rig.ts";
import type { BlockedReplicationResult } from "../rigs/blocked-replication-rig.ts";

/** Checks that the switchover is refused while the port is blocked, and succeeds afterwards. */
async function runRefusal(
  engine: EngineKind,
  example: string,
  port: number,
): Promise<BlockedReplicationResult> {
  const rig = "test/failover/rigs/blocked-replication-rig.ts";
  const isUnprivileged = port !== VOLUME_PORT;
  const [result] = await runRig<BlockedReplicationResult>(
    rig,
    [example, String(port)],
    380_000,
    engine,
    isUnprivileged,
  );
  assert.ok(result !== undefined);
  const { refused, before, target } = result;
  assert.equal(refused.code, 4, refused.output);
  assert.match(refused.output, new RegExp(`${before.primary} cannot connect to port ${port} of ${target}`));
  assert.equal(result.epochAfterRefusal, before.epoch);
  assert.equal(result.moved.primary, target);
  return result;
}

test("PostgreSQL: the switchover is refused, or ends with a clear result if the block comes after the check", async () => {
  const { late, before, target } = await runRefusal(
    "postgresql",
    "postgresql-synchronous",
    POSTGRESQL_PORTS.replication,
  );
  assert.ok(late !== null);
  assert.equal(late.switchover.code, 1, late.switchover.output);
  assert.match(late.switchover.output, /SWITCHOVER_INCOMPLETE.*refuses clients until/);
  assert.ok(late.waiting <= 1, `${late.waiting} of the agent's commits are waiting`);
  assert.equal(late.afterOpening, before.primary);
  assert.equal(late.fenceCode, 0);
  assert.match(late.interrupted.output, /SWITCHOVER_INCOMPLETE .* asked to fence/);
  assert.notEqual(late.afterFencing, target);
});

test("MariaDB: the switchover is refused", async () => {
  await runRefusal("mariadb", "mariadb-synchronous", MARIADB_PORTS.replication);
});

test("a volume: the switchover is refused", {
  skip: (await volumeMountObstacle())?.message ?? false,
}, async () => {
  const { tools } = await loadVolumeMode(false);
  orThrow(await provideSystemTools(tools, defaultCacheDirectory(), AbortSignal.timeout(120_000)));
  await runRefusal("postgresql", "volume", VOLUME_PORT);
});
