// Checks that logical replication, set up as in docs/how-to/operate.md, continues after a failover and a switchover with PostgreSQL 17 and 18.
import assert from "node:assert/strict";
import { appendFile } from "node:fs/promises";
import { after, before, describe, test } from "node:test";
import type { EngineInstallation } from "../../../../src/engines/contracts/engine.ts";
import { postgresqlChecks } from "../../../../src/engines/postgresql/checks/checks.ts";
import { systemClock } from "../../../../src/platform/runtime/clock.ts";
import {
  standbySlotName,
  IS_STANDBY_SLOT_SQL,
} from "../../../../src/engines/postgresql/replication/standby-slots.ts";
import { readUserConfigPaths } from "../../../../src/engines/postgresql/config/user-config.ts";
import {
  waitUntilResponding,
  expectDone,
  promoteAndWait,
  startTestCluster,
  type TestCluster,
  type TestMember,
} from "../../cluster.ts";
import { removeLeftovers, slotNames, sql, switchOver } from "../member-steps.ts";
import { engineWithFetched, newerVersionsUnavailable } from "../newer-versions.ts";
import { NET } from "../../../support/loopback.ts";

const within = (ms: number) => AbortSignal.timeout(ms);
const SLOT = "SELECT FROM pg_replication_slots WHERE slot_name = 'audit' AND synced AND NOT temporary";

for (const series of [17, 18] as const)
  describe(
    `a logical slot with failover = true on PostgreSQL ${series}`,
    { skip: newerVersionsUnavailable },
    () => failoverSlotTests(series),
  );

function failoverSlotTests(series: 17 | 18): void {
  const engine = engineWithFetched(series);
  let installed: EngineInstallation;
  let cluster: TestCluster;
  let primary: TestMember;
  let next: TestMember;
  let third: TestMember;
  const set = async (member: TestMember, ...settings: readonly string[]) => {
    const { settings: file } = await readUserConfigPaths(member.spec.memberDirectory);
    await appendFile(file, `${settings.join("\n")}\n`);
    await sql(member, "SELECT pg_reload_conf()");
  };
  /** Keeps the slot's consumer advancing, because an idle slot is not synchronised to the standby. */
  const copiedTo = (member: TestMember, from: TestMember, lsn = "0/0") =>
    cluster.until(`${member.spec.name} has the slot`, 60_000, async () => {
      await sql(from, "INSERT INTO shop VALUES ('before')");
      await sql(from, "SELECT pg_log_standby_snapshot()");
      await sql(from, "SELECT pg_logical_slot_get_changes('audit', NULL, NULL)");
      return (await sql(member, `${SLOT} AND confirmed_flush_lsn >= '${lsn}'`)).length > 0 ? true : null;
    });
  const reportsLostSlot = async (member: TestMember) =>
    (await waitUntilResponding(member)).leavesBehind?.includes("logical replication slot audit");
  const lacking = async (standby: TestMember, source: TestMember) => {
    const checks = postgresqlChecks({ installed, member: standby.spec }, systemClock);
    await checks.examine(false, within(60_000));
    const login = await checks.standbys?.logIn(source.spec, within(60_000));
    assert.ok(login?.kind === "answered");
    return login.problems.map(({ code, what }) => `${code} ${what}`).join("\n");
  };

  before(async () => {
    installed = expectDone(await engine.provision(`${series}`, within(280_000)));
    const addresses = [1, 2, 3].map((last) => `127.${NET}.30.${last}`);
    cluster = await startTestCluster(engine, installed, addresses, { hasUserDatabases: true });
    [primary, next, third] = cluster.members as [TestMember, TestMember, TestMember];
    await sql(primary, "CREATE TABLE shop (what text)");
    await sql(
      primary,
      "SELECT pg_create_logical_replication_slot('audit', 'test_decoding', failover => true)",
    );
  });
  after(() => cluster[Symbol.asyncDispose]());

  test("is not synchronised, which is reported, until the sites are configured for it", async () => {
    assert.equal(await reportsLostSlot(primary), true);
    await set(primary, "sync_replication_slots = on", "hot_standby_feedback = on");
    // A reload is asynchronous, and an agent repeats this action.
    await cluster.until("the standbys' slots exist", 30_000, async () => {
      expectDone(await primary.perform({ kind: "keep" }));
      const slots = await sql(primary, `SELECT FROM pg_replication_slots WHERE ${IS_STANDBY_SLOT_SQL}`);
      return slots.length === 2 ? true : null;
    });
    await cluster.until("the standby reports it", 30_000, async () =>
      /^SLOT_NOT_SYNCHRONISED .* slot audit: this standby is not configured/.test(
        await lacking(next, primary),
      )
        ? true
        : null,
    );
    for (const member of cluster.members) {
      const own = `primary_slot_name = '${standbySlotName(member.spec.name)}'`;
      await set(member, "sync_replication_slots = on", "hot_standby_feedback = on", own);
    }
    for (const member of [next, third]) await copiedTo(member, primary);
    assert.equal(await reportsLostSlot(primary), false);
    assert.equal(await lacking(next, primary), "");
  });

  test("is synchronised to the former primary after a switchover, and after a failback", async () => {
    await switchOver(primary, next, [third]);
    assert.match(await lacking(primary, next), /slot audit: this standby has a slot of its own/);
    await removeLeftovers(primary, 1);
    await copiedTo(primary, next);
    assert.deepEqual(await slotNames(primary), ["audit"]);
    assert.equal(await lacking(primary, next), "");

    await switchOver(next, primary, [third]);
    await removeLeftovers(next, 2);
    assert.deepEqual(await slotNames(next), ["audit"]);
    await sql(primary, "INSERT INTO shop VALUES ('after the failback')");
    const [{ lsn } = {}] = await sql(primary, "SELECT pg_current_wal_lsn()::text AS lsn");
    for (const member of [next, third]) await copiedTo(member, primary, String(lsn));
  });

  test("survives a failover with its pending changes, and reaches the old primary when that rejoins", async () => {
    await primary.kill();
    for (const member of [next, third]) expectDone(await member.perform({ kind: "follow", source: null }));
    await promoteAndWait(next, { count: 1, members: [third.spec.name] });
    expectDone(await third.perform({ kind: "follow", source: next.spec }));
    await sql(next, "INSERT INTO shop VALUES ('after the takeover')");
    const changes = await sql(next, "SELECT data FROM pg_logical_slot_peek_changes('audit', NULL, NULL)");
    assert.match(JSON.stringify(changes), /after the takeover/);
    const divergentFile = `${primary.spec.memberDirectory}.divergent.txt`;
    expectDone(await primary.perform({ kind: "rewind", source: next.spec, divergentFile }));
    await primary.start("existing");
    await waitUntilResponding(primary);
    for (const member of [primary, third]) await copiedTo(member, next);
  });
}
