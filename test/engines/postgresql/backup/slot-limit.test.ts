// A real PostgreSQL whose WAL is on a small disk, with the replication slots of a backup scheduler that has stopped.
import assert from "node:assert/strict";
import { mkdir, rename } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { postgresqlChecks } from "../../../../src/engines/postgresql/checks/checks.ts";
import { startAgentRolePool } from "../../../../src/engines/postgresql/connection/agent-pool.ts";
import { postgresqlEngine } from "../../../../src/engines/postgresql/engine.ts";
import { postgresqlLayout } from "../../../../src/engines/postgresql/layout.ts";
import { isRealRoot } from "../../../../src/platform/linux/real-root.ts";
import { systemClock } from "../../../../src/platform/runtime/clock.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { NET } from "../../../support/loopback.ts";
import {
  expectDone,
  promoteAndWait,
  startTestCluster,
  type TestMember,
  waitUntilResponding,
} from "../../cluster.ts";

const [DISK_SEGMENTS, SEGMENT_MB] = [16, 4];
const soon = () => AbortSignal.timeout(30_000);

test("the slots of a stopped backup scheduler are released before the disk is full, and no other slot is", {
  skip: !isRealRoot() && "mounting a small disk needs root",
}, async () => {
  const engine = postgresqlEngine({ cacheDirectory: defaultCacheDirectory(), progress: () => undefined });
  const installed = expectDone(await engine.provision(null, AbortSignal.timeout(280_000)));
  const addresses = [1, 2].map((last) => `127.${NET}.188.${last}`);
  await using cluster = await startTestCluster(engine, installed, addresses, { hasUserDatabases: true });
  const [primary, standby] = cluster.members as [TestMember, TestMember];
  const sql = async (text: string) => {
    await using agent = startAgentRolePool(primary.spec, 1);
    return expectDone(await agent.query({ text }, soon()));
  };
  await standby.stop();
  for (const setting of ["wal_keep_size = 0", "wal_recycle = off"]) await sql(`ALTER SYSTEM SET ${setting}`);
  await primary.stop();
  const wal = join(postgresqlLayout(primary.spec.memberDirectory).data, "pg_wal");
  await rename(wal, `${wal}.old`);
  await mkdir(wal);
  await runCommandOk(["mount", "-t", "tmpfs", "-o", `size=${DISK_SEGMENTS * SEGMENT_MB}m`, "tmpfs", wal]);
  await using _unmounts = {
    [Symbol.asyncDispose]: async () => void (await runCommandOk(["umount", "-l", wal])),
  };
  await runCommandOk(["cp", "-a", `${wal}.old/.`, wal]);
  await primary.start("existing");
  await waitUntilResponding(primary);
  await promoteAndWait(primary, { count: 0, members: [] });

  const checks = postgresqlChecks({ installed, member: primary.spec }, systemClock);
  async function isReleaseReported(): Promise<boolean> {
    const examined = await checks.examine(true, soon());
    assert.ok(examined.kind === "examined", JSON.stringify(examined));
    return examined.problems.some(({ code }) => code === "BACKUP_SLOT_RELEASED");
  }
  async function writeSegments(count: number): Promise<void> {
    for (let segment = 0; segment < count; segment += 1) {
      await sql("SELECT pg_logical_emit_message(false, 'test', ''), pg_switch_wal()");
      await sql("CHECKPOINT");
      await checks.examine(true, soon());
    }
  }
  const retaining = async () =>
    (await sql("SELECT slot_name FROM pg_replication_slots WHERE restart_lsn IS NOT NULL ORDER BY 1")).map(
      (row) => row["slot_name"],
    );

  await using baseBackup = startAgentRolePool(primary.spec, 1);
  const temporary = "SELECT pg_create_physical_replication_slot('outlast_base_backup_1', true, true)";
  expectDone(await baseBackup.query({ text: temporary }, soon()));
  for (const name of ["outlast_backup", "outlast_backup_mine"])
    await sql(`SELECT pg_create_physical_replication_slot('${name}', true)`);
  await writeSegments(3);
  assert.deepEqual(await retaining(), ["outlast_backup", "outlast_backup_mine", "outlast_base_backup_1"]);
  assert.equal(await isReleaseReported(), false);

  await writeSegments(DISK_SEGMENTS / 2 - 1);
  assert.deepEqual(await retaining(), ["outlast_backup_mine"]);
  await sql("SELECT pg_drop_replication_slot('outlast_backup_mine')");
  await writeSegments(DISK_SEGMENTS);
  assert.equal(await isReleaseReported(), true);
});
