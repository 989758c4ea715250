// A real PostgreSQL primary that keeps no WAL of its own accord, and a standby that starts long after its clone or rewind.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { startAgentRolePool } from "../../../src/engines/postgresql/connection/agent-pool.ts";
import { postgresqlEngine } from "../../../src/engines/postgresql/engine.ts";
import { dropLargeCatchUpSlots } from "../../../src/engines/postgresql/replication/catch-up-slot.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { NET } from "../../support/loopback.ts";
import {
  expectDone,
  promoteAndWait,
  startTestCluster,
  type TestCluster,
  type TestMember,
  waitUntilResponding,
} from "../cluster.ts";

const engine = postgresqlEngine({ cacheDirectory: defaultCacheDirectory(), progress: () => undefined });
const ALONE = { count: 0, members: [] };
let cluster: TestCluster;
let primary: TestMember;
let standby: TestMember;

async function query(text: string) {
  await using agent = startAgentRolePool(primary.spec, 1);
  return await agent.query({ name: null, text }, AbortSignal.timeout(30_000));
}
const sql = async (text: string) => expectDone(await query(text));
const slots = () => sql("SELECT slot_name FROM pg_replication_slots WHERE temporary");
const untilNoSlot = () =>
  cluster.until("the slot is gone", 20_000, async () => (await slots()).length === 0 || null);

async function keepNoWal(): Promise<void> {
  await sql("ALTER SYSTEM SET wal_keep_size = 0");
  await sql("SELECT pg_reload_conf()");
}

async function writeSegments(): Promise<void> {
  for (let segment = 0; segment < 4; segment += 1) {
    await sql("SELECT pg_logical_emit_message(false, 'test', ''), pg_switch_wal()");
    await sql("CHECKPOINT");
  }
}

async function expectToCatchUp(): Promise<void> {
  await writeSegments();
  await standby.start("existing");
  await cluster.until("the standby streams", 30_000, async () => {
    const [sender] = await sql(
      `SELECT state FROM pg_stat_replication WHERE application_name = '${standby.spec.name}'`,
    );
    return sender?.["state"] === "streaming" || null;
  });
  await untilNoSlot();
}

before(async () => {
  const installed = expectDone(await engine.provision(null, AbortSignal.timeout(280_000)));
  const addresses = [1, 2].map((last) => `127.${NET}.187.${last}`);
  cluster = await startTestCluster(engine, installed, addresses, { hasUserDatabases: true });
  [primary, standby] = cluster.members as [TestMember, TestMember];
  await untilNoSlot();
  await standby.stop();
  await keepNoWal();
});
after(() => cluster[Symbol.asyncDispose]());

test("the primary keeps its WAL until a clone has caught up", async () => {
  expectDone(await standby.perform({ kind: "reseed", source: primary.spec }));
  await expectToCatchUp();
});

test("a rewind succeeds although the last common checkpoint is older than wal_keep_size at both sites", async () => {
  const nextSegment = () => sql("SELECT pg_logical_emit_message(false, 'test', ''), pg_switch_wal()");
  // The last common checkpoint is spread over several segments.
  await sql("CREATE TABLE dirty AS SELECT generate_series(1, 100000)");
  const checkpoint = sql("SELECT pg_backup_start('spread', false)");
  await cluster.until(
    "the checkpoint runs",
    20_000,
    async () =>
      (await sql("SELECT FROM pg_stat_activity WHERE wait_event = 'CheckpointWriteDelay'"))[0] ?? null,
  );
  for (let segment = 0; segment < 2; segment += 1) await nextSegment();
  await sql("ALTER SYSTEM SET checkpoint_completion_target = 0");
  await sql("SELECT pg_reload_conf()");
  await checkpoint;
  for (let segment = 0; segment < 4; segment += 1) await nextSegment();
  await sql("SELECT pg_logical_emit_message(true, 'test', 'replicated')"); // its commit waits for the standby
  expectDone(await primary.perform({ kind: "acknowledge", acknowledgement: ALONE }));
  await promoteAndWait(standby, ALONE);
  await sql("SELECT pg_logical_emit_message(true, 'test', 'divergent')");
  await primary.kill();
  [primary, standby] = [standby, primary];
  await keepNoWal();
  await sql("CHECKPOINT");
  const divergentFile = join(standby.spec.memberDirectory, "divergent.txt");
  expectDone(await standby.perform({ kind: "rewind", source: primary.spec, divergentFile }));
  await expectToCatchUp();
  await waitUntilResponding(standby);
});

test("the primary drops the slot when it retains more than the disk has free", async () => {
  await standby.stop();
  expectDone(await standby.perform({ kind: "reseed", source: primary.spec }));
  await writeSegments();
  expectDone(await primary.perform({ kind: "keep" }));
  assert.equal((await slots()).length, 1);
  const dropped = await dropLargeCatchUpSlots({ sql: query }, 1_000_000, AbortSignal.timeout(30_000));
  assert.match(expectDone(dropped) ?? "", /^dropped outlast_catch_up_\d+_site1,/);
  await untilNoSlot();
});

test("a clone that fails leaves no slot", async () => {
  await standby.start("existing");
  await waitUntilResponding(standby);
  assert.equal((await standby.perform({ kind: "reseed", source: primary.spec })).kind, "failed");
  await untilNoSlot();
});
