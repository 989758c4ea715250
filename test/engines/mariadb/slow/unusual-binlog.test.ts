// Changes roles after statements that make MariaDB's positions and thread states misleading.
import assert from "node:assert/strict";
import { appendFile, rm } from "node:fs/promises";
import { test } from "node:test";
import { setMariadbDataAside } from "../../../../src/engines/mariadb/data/discard.ts";
import { userOptionFile } from "../../../../src/engines/mariadb/config/user-config.ts";
import { mariadbLayout } from "../../../../src/engines/mariadb/layout.ts";
import { NET } from "../../../support/loopback.ts";
import {
  expectDone,
  promoteAndWait,
  startTestCluster,
  type TestCluster,
  type TestMember,
  waitUntilResponding,
} from "../../cluster.ts";
import { loadLocalEngine } from "../../local-engine.ts";
import { administer, connectAsRoot } from "../administer.ts";
import { waitForReplica } from "../rigs/member-pair.ts";

const ASYNCHRONOUS = { count: 0, members: [] };
const NOTES = "SELECT * FROM shop.notes ORDER BY n";

async function startShop(subnet: number, sites = [1, 2]) {
  const engine = await loadLocalEngine("mariadb");
  const installed = expectDone(await engine.provision(null, AbortSignal.timeout(120_000)));
  const addresses = sites.map((last) => `127.${NET}.${subnet}.${last}`);
  const cluster = await startTestCluster(engine, installed, addresses, { hasUserDatabases: true });
  const [first, second] = cluster.members as [TestMember, TestMember];
  await administer(first, "CREATE DATABASE shop", "CREATE TABLE shop.notes (n int)");
  return { cluster, first, second };
}

const causesAt = async (member: TestMember) =>
  ((await waitUntilResponding(member)).problems ?? []).map(({ what }) => what).join();

test("a primary's position includes transactions that carry another server's ID", async (t) => {
  const { cluster, first, second } = await startShop(107);
  await using _cluster = cluster;
  // The output of mariadb-binlog sets these variables.
  const imported = (member: TestMember, n: number) =>
    administer(member, "SET gtid_domain_id = 3, server_id = 99", `INSERT INTO shop.notes VALUES (${n})`);
  const positionOf = async (member: TestMember) => (await waitUntilResponding(member)).position;
  const before = await positionOf(first);
  await imported(first, 1);
  await t.test("the position advances", async () => assert.equal(await positionOf(first), before + 1));

  await t.test("the former primary replicates after a switchover", async () => {
    expectDone(await first.perform({ kind: "stop" }));
    await promoteAndWait(second, ASYNCHRONOUS);
    expectDone(await first.perform({ kind: "follow", source: second.spec }));
    await first.start("existing");
    await administer(second, "INSERT INTO shop.notes VALUES (2)");
    const position = await positionOf(second);
    await cluster.until(
      "it has caught up",
      20_000,
      async () => (await positionOf(first)) === position || null,
    );
    assert.deepEqual(await administer(first, NOTES), [{ n: 1 }, { n: 2 }]);
  });

  await t.test("a rewind does not keep one that the new primary lacks", async () => {
    expectDone(await first.perform({ kind: "follow", source: null }));
    await imported(second, 3);
    await second.stop();
    await promoteAndWait(first, ASYNCHRONOUS);
    const divergentFile = `${second.spec.memberDirectory}.divergent.txt`;
    const proof = expectDone(await second.perform({ kind: "rewind", source: first.spec, divergentFile }));
    assert.equal(proof.divergentTransactionCount, 1);
    await second.start("existing");
    await waitUntilResponding(second);
    assert.deepEqual(await administer(second, NOTES), await administer(first, NOTES));
  });

  await t.test("on a replica, it is a write of the replica's own, which a rewind saves", async () => {
    assert.equal((await waitUntilResponding(second)).replication?.diverged, undefined);
    await imported(second, 4);
    for (const n of [5, 6]) await administer(first, `INSERT INTO shop.notes VALUES (${n})`);
    const { problems = [], replication } = await waitUntilResponding(second);
    assert.match(problems.map(({ what }) => what).join(), /transactions of its own .*3-99-2/);
    assert.equal(replication?.diverged, true);
    await second.stop();
    const divergentFile = `${second.spec.memberDirectory}.imported.txt`;
    const { memberDirectory } = second.spec;
    const setAside = () => setMariadbDataAside(memberDirectory, `${memberDirectory}-old`).then(() => "moved");
    const proof = expectDone(
      await second.perform({ kind: "rewind", source: first.spec, divergentFile, setAside }),
    );
    assert.equal(proof.divergentTransactionCount, 1);
    assert.match(proof.what, /was reseeded.*; moved$/s);
    await second.start("existing");
    await waitUntilResponding(second);
    assert.deepEqual(await administer(second, NOTES), await administer(first, NOTES));
  });
});

/** Kills the first member between the two phases of an ALTER, which the next two have received, and promotes the second. */
async function failOverDuringAlter(cluster: TestCluster) {
  const [first, second, third] = cluster.members as [TestMember, TestMember, TestMember];
  const [reader, altering] = [await connectAsRoot(first), await connectAsRoot(first)];
  for (const statement of ["BEGIN", NOTES]) await reader.query(statement);
  await altering.query("SET binlog_alter_two_phase = ON");
  const before = (await waitUntilResponding(first)).position;
  const interrupted = assert.rejects(altering.query("ALTER TABLE shop.notes ADD m int, ALGORITHM = COPY"));
  await cluster.until(
    "the replica has begun the ALTER",
    20_000,
    async () => (await waitUntilResponding(second)).position > before || null,
  );
  await administer(first, "CREATE TABLE shop.later (n int)", "INSERT INTO shop.later VALUES (1)");
  // Either replica may have acknowledged those writes.
  for (const replica of [second, third]) await waitForReplica(cluster, first, replica, "flushed");
  reader.on("error", () => undefined);
  await first.kill();
  await interrupted;
  expectDone(await second.perform({ kind: "follow", source: null }));
  await cluster.until(
    "the replica has applied its relay log",
    15_000,
    async () => (await waitUntilResponding(second)).replication?.replaying === false || null,
  );
  await promoteAndWait(second, ASYNCHRONOUS);
}

test("the replicas continue although their primary failed during a two-phase ALTER", async (t) => {
  const { cluster, first, second } = await startShop(108, [1, 2, 3, 4, 5]);
  await using _cluster = cluster;
  const [current, lagging, sealed] = cluster.members.slice(2) as [TestMember, TestMember, TestMember];
  for (const replica of [lagging, sealed]) {
    await waitForReplica(cluster, first, replica);
    expectDone(await replica.perform({ kind: "follow", source: null }));
  }
  await failOverDuringAlter(cluster);
  const follow = async (replica: TestMember) =>
    expectDone(await replica.perform({ kind: "follow", source: second.spec }));
  async function assertCatchesUp(replica: TestMember) {
    await waitForReplica(cluster, second, replica);
    assert.deepEqual(await administer(replica, NOTES), [{ n: 1 }, { n: 2 }]);
    await cluster.until("it has no problem", 5_000, async () => (await causesAt(replica)) === "" || null);
  }

  await t.test("the promoted replica rolls the ALTER back", async () => {
    for (const n of [1, 2]) await administer(second, `INSERT INTO shop.notes VALUES (${n})`);
    assert.deepEqual(await administer(second, NOTES), [{ n: 1 }, { n: 2 }]);
    assert.deepEqual(await administer(second, "SELECT n FROM shop.later"), [{ n: 1 }]);
  });

  await t.test("so does a replica that had begun it", async () => {
    await follow(current);
    await assertCatchesUp(current);
  });

  await t.test("so does a replica that receives it from the new primary", async () => {
    await follow(lagging);
    await assertCatchesUp(lagging);
  });

  await t.test("a blocked replica without a source keeps its relay log, and names a remedy", async () => {
    await follow(sealed);
    const blocked = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock'";
    await cluster.until(
      "it is blocked",
      20_000,
      async () => ((await administer(sealed, blocked)) as unknown[])[0] ?? null,
    );
    await administer(sealed, "STOP SLAVE IO_THREAD");
    expectDone(await sealed.perform({ kind: "follow", source: null }));
    await cluster.until("it is reported", 20_000, async () => /two-phase/.exec(await causesAt(sealed)));
    const { flushed = 0, replayed = 0 } = (await waitUntilResponding(sealed)).replication ?? {};
    assert.ok(flushed > replayed);
    await administer(sealed, "SHUTDOWN");
    await sealed.stop();
    await sealed.start("existing");
    await waitUntilResponding(sealed);
    await follow(sealed);
    await assertCatchesUp(sealed);
  });
});

test("a primary shuts down cleanly after its status counters were reset during a commit", async () => {
  const { cluster, first, second } = await startShop(109);
  await using _cluster = cluster;
  expectDone(await second.perform({ kind: "follow", source: null }));
  const committed = administer(first, "INSERT INTO shop.notes VALUES (1)");
  const waiting = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for semi-sync%'";
  await cluster.until(
    "the commit waits",
    20_000,
    async () => ((await administer(first, waiting)) as unknown[])[0] ?? null,
  );
  await administer(first, "FLUSH LOCAL /*M!110500 GLOBAL */ STATUS");
  expectDone(await second.perform({ kind: "follow", source: first.spec }));
  await committed;
  expectDone(await first.perform({ kind: "stop" }));
});

test("an administrator's changes to replication are noticed, however brief", async (t) => {
  const { cluster, first, second } = await startShop(119);
  await using _cluster = cluster;

  await t.test("semi-synchronous replication was switched off", async () => {
    const suspensions = async () =>
      (await waitUntilResponding(first)).replication?.bypass?.suspensions ?? assert.fail();
    const before = await suspensions();
    await administer(
      first,
      ...["OFF", "ON"].map((value) => `SET GLOBAL rpl_semi_sync_master_enabled = ${value}`),
    );
    assert.ok((await suspensions()) > before);
  });

  await t.test("statements are logged instead of rows", async () => {
    await administer(first, "SET GLOBAL binlog_format = MIXED");
    assert.match(await causesAt(first), /binlog_format has been changed to MIXED/);
    await administer(first, "SET GLOBAL binlog_format = ROW");
    assert.equal(await causesAt(first), "");
  });

  await t.test("a transaction was skipped", async () => {
    expectDone(await first.perform({ kind: "acknowledge", acknowledgement: ASYNCHRONOUS }));
    assert.equal(await causesAt(second), "");
    await administer(second, "STOP SLAVE");
    await administer(first, "INSERT INTO shop.notes VALUES (1)", "INSERT INTO shop.notes VALUES (2)");
    await administer(second, "SET GLOBAL sql_slave_skip_counter = 1", "START SLAVE");
    await cluster.until(
      "it has caught up",
      20_000,
      async () => JSON.stringify(await administer(second, NOTES)).includes("2") || null,
    );
    assert.deepEqual(await administer(second, NOTES), [{ n: 2 }]);
    for (const _again of [false, true])
      assert.match(await causesAt(second), /has replicated with sql_slave_skip_counter/);
  });
});

test("a replica whose applier skips or alters changes is not promotable", async (t) => {
  const { cluster, first, second } = await startShop(121);
  await using _cluster = cluster;
  const { alteredMarker } = mariadbLayout(second.spec.memberDirectory);

  for (const [name, value] of Object.entries({
    slave_exec_mode: "IDEMPOTENT",
    gtid_strict_mode: "OFF",
    slave_run_triggers_for_rbr: "ENFORCE",
    replicate_events_marked_for_skip: "FILTER_ON_SLAVE",
  }))
    await t.test(`${name}=${value} is reported, also after it was undone`, async () => {
      const [{ before }] = (await administer(second, `SELECT @@global.${name} AS \`before\``)) as [
        { before: string | number },
      ];
      const set = (to: string | number) =>
        administer(second, "STOP SLAVE", `SET GLOBAL ${name} = ${to}`, "START SLAVE");
      await set(value);
      const whileSet = await causesAt(second);
      await set(before);
      const afterwards = await causesAt(second);
      await rm(alteredMarker, { force: true });
      for (const causes of [whileSet, afterwards])
        assert.match(causes, new RegExp(`has replicated with ${name}=${value}`));
      assert.equal(await causesAt(second), "");
    });

  await t.test("lossy type conversions are reported for as long as they are allowed", async () => {
    await administer(second, "SET GLOBAL slave_type_conversions = 'ALL_NON_LOSSY,ALL_LOSSY'");
    const whileSet = await causesAt(second);
    await administer(second, "SET GLOBAL slave_type_conversions = 'ALL_NON_LOSSY'");
    assert.match(whileSet, /slave_type_conversions/);
    assert.equal(await causesAt(second), "");
  });

  for (const name of ["sync_relay_log", "sync_binlog", "innodb_flush_log_at_trx_commit"])
    await t.test(`a replica is reported for as long as it has ${name} = 0`, async () => {
      await administer(second, `SET GLOBAL ${name} = 0`);
      const whileSet = await causesAt(second);
      await administer(second, `SET GLOBAL ${name} = 1`);
      assert.match(whileSet, new RegExp(name));
      assert.equal(await causesAt(second), "");
    });

  await t.test("the user's settings have no effect on the applier, nor has a primary's", async () => {
    await administer(first, "SET GLOBAL slave_exec_mode = IDEMPOTENT, slave_type_conversions = ALL_LOSSY");
    assert.equal(await causesAt(first), "");
    await second.stop();
    await appendFile(
      userOptionFile(second.spec.memberDirectory),
      "slave_exec_mode=IDEMPOTENT\nslave_run_triggers_for_rbr=ENFORCE\nslave_type_conversions=ALL_LOSSY\n",
    );
    await second.start("existing");
    assert.equal(await causesAt(second), "");
    const settings = "@@slave_exec_mode, @@slave_run_triggers_for_rbr, @@slave_type_conversions";
    assert.deepEqual(await administer(second, `SELECT CONCAT_WS(' ', ${settings}) AS settings`), [
      { settings: "STRICT NO " },
    ]);
  });
});

test("a replica that acknowledges commits before it is synchronous is reported", async () => {
  const { cluster, first, second } = await startShop(122, [1, 2, 3]);
  await using _cluster = cluster;
  const third = cluster.members[2] as TestMember;
  const acknowledgement = { count: 1, members: [second.spec.name] };
  expectDone(await first.perform({ kind: "acknowledge", acknowledgement }));
  for (const source of [null, first.spec]) expectDone(await third.perform({ kind: "follow", source }));
  assert.equal(await causesAt(first), "");

  const reconnect = ["STOP SLAVE IO_THREAD", "START SLAVE IO_THREAD"];
  await administer(third, "SET GLOBAL rpl_semi_sync_slave_enabled = ON", ...reconnect);
  // The primary's count of acknowledging replicas does not show this exchange.
  await administer(second, "SET GLOBAL rpl_semi_sync_slave_enabled = OFF", ...reconnect);
  await cluster.until(
    "the standby reports it",
    20_000,
    async () => /acknowledges no commit/.test(await causesAt(second)) || null,
  );
  await administer(second, "SET GLOBAL rpl_semi_sync_slave_enabled = ON", ...reconnect);
  assert.equal(await causesAt(second), "");
  expectDone(await second.perform({ kind: "follow", source: null }));
  await administer(first, "INSERT INTO shop.notes VALUES (1)");
  assert.deepEqual(await administer(second, NOTES), [], "the only synchronous standby lacks the commit");
  const { problems = [], replication } = await waitUntilResponding(first);
  assert.equal(replication?.bypass?.isOngoing, true);
  assert.deepEqual(
    problems.map(({ code }) => code),
    ["ACKNOWLEDGEMENT_FOREIGN"],
  );
  assert.match(await causesAt(first), /site3/);

  await administer(third, "SET GLOBAL rpl_semi_sync_slave_enabled = OFF", ...reconnect);
  await cluster.until("the remedy has worked", 20_000, async () => (await causesAt(first)) === "" || null);
});

for (const [index, activity] of ["idle", "busy", "newly promoted"].entries())
  test(`after RESET MASTER on an asynchronous primary that is ${activity}, a replica that was down does not resume`, async () => {
    const { cluster, first, second } = await startShop(125 + index);
    await using _cluster = cluster;
    expectDone(await first.perform({ kind: "stop" }));
    await promoteAndWait(second, ASYNCHRONOUS);
    expectDone(await first.perform({ kind: "follow", source: second.spec }));
    if (activity !== "newly promoted") {
      await first.start("existing");
      await waitForReplica(cluster, second, first);
      await first.stop();
    }
    assert.equal(await causesAt(second), "");
    const { position } = await waitUntilResponding(second);

    await administer(
      second,
      "RESET MASTER",
      ...(activity === "busy" ? ["INSERT INTO shop.notes VALUES (0)"] : []),
    );
    const { problems: [problem] = [], replication } = await waitUntilResponding(second);
    assert.deepEqual([problem?.code, replication?.bypass?.isOngoing], ["BINLOG_RESET", true]);
    await cluster.until("the GTIDs are skipped", 20_000, async () => (await causesAt(second)) === "" || null);
    const notes = Array.from({ length: position }, (_, n) => `INSERT INTO shop.notes VALUES (${n + 1})`);
    await administer(second, ...notes);

    await first.start("existing");
    assert.match(
      await cluster.until("it is reported", 20_000, async () => (await causesAt(first)) || null),
      activity === "newly promoted" ? /not in the primary's history/ : /RESET MASTER on the primary/,
    );
    assert.deepEqual(await administer(first, NOTES), []);
    await first.stop();
    expectDone(await first.perform({ kind: "reseed", source: second.spec }));
    await first.start("existing");
    await waitForReplica(cluster, second, first);
    assert.deepEqual([await causesAt(first), await causesAt(second)], ["", ""]);
    assert.deepEqual(await administer(first, NOTES), await administer(second, NOTES));
  });

test("after RESET MASTER on a synchronous primary, a replica's position is rejected, and the printed remedy works", async () => {
  const { cluster, first, second } = await startShop(124);
  await using _cluster = cluster;
  await administer(first, ...[1, 2, 3].map((n) => `INSERT INTO shop.notes VALUES (${n})`));
  await waitForReplica(cluster, first, second);
  await waitUntilResponding(first);
  await administer(second, "STOP SLAVE");

  await administer(first, "RESET MASTER");
  const { problems: [problem] = [] } = await waitUntilResponding(first);
  assert.equal(problem?.code, "BINLOG_RESET");
  // The primary checks a position only once its binlog has a transaction.
  const waitingCommit = administer(first, "INSERT INTO shop.notes VALUES (4)");
  await administer(second, "START SLAVE");
  assert.match(
    await cluster.until("it is reported", 20_000, async () => (await causesAt(second)) || null),
    /RESET MASTER on the primary/,
  );
  const remedy = problem.next.replace(/^.*: /, "").split("; ");
  await administer(first, "SET GLOBAL rpl_semi_sync_master_enabled = OFF", ...remedy);
  await waitingCommit;
  assert.equal(await causesAt(first), "");
});
