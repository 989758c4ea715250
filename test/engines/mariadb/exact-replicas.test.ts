// Tests what a power loss, or an unusual object on the primary, does to a MariaDB replica and to its clone.
import assert from "node:assert/strict";
import { copyFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { createConnection } from "mysql2/promise";
import { NET } from "../../support/loopback.ts";
import {
  expectDone,
  startTestCluster,
  type TestCluster,
  type TestMember,
  waitUntilResponding,
} from "../cluster.ts";
import { loadLocalEngine } from "../local-engine.ts";
import { queryAsRoot } from "../targets/servers/mysql-server.ts";
import { contentsOf } from "./backup/model/contents.ts";

const engine = await loadLocalEngine("mariadb");
const WITHIN_MS = 20_000;

const socketOf = ({ spec }: TestMember) => join(spec.memberDirectory, "socket", "mariadb.sock");
const fileOf = ({ spec }: TestMember, name: string) => join(spec.memberDirectory, "data", name);
const sql = (member: TestMember, ...statements: string[]) => queryAsRoot(socketOf(member), statements);

describe("exact MariaDB replicas", () => {
  let cluster: TestCluster;
  let primary: TestMember;
  let replica: TestMember;

  async function caughtUp(): Promise<void> {
    const { position } = await waitUntilResponding(primary);
    await cluster.until("the replica has caught up", WITHIN_MS, async () => {
      const seen = await waitUntilResponding(replica);
      return seen.position >= position && seen.leader !== null ? true : null;
    });
  }
  async function crashReplica(damage: () => Promise<unknown>): Promise<void> {
    await replica.kill();
    await damage();
    await replica.start("existing");
    await waitUntilResponding(replica);
  }
  async function reseed(): Promise<void> {
    await replica.stop();
    const cloned = await replica.perform({ kind: "reseed", source: primary.spec }, 120_000);
    await replica.start("existing");
    await caughtUp();
    expectDone(cloned);
  }
  const assertEqualContents = async () =>
    assert.deepEqual(await contentsOf(socketOf(replica)), await contentsOf(socketOf(primary)));

  before(async () => {
    const installed = expectDone(await engine.provision(null, AbortSignal.timeout(250_000)));
    const addresses = [1, 2].map((last) => `127.${NET}.8.${last + 10}`);
    cluster = await startTestCluster(engine, installed, addresses, { hasUserDatabases: true });
    [primary, replica] = cluster.members as [TestMember, TestMember];
    await sql(primary, "CREATE DATABASE shop", "CREATE TABLE shop.notes (n INT PRIMARY KEY)");
  });
  after(() => cluster?.[Symbol.asyncDispose]());

  test("an empty partition or database definition is reported until the remedy is applied", async () => {
    const definition = "(n INT) PARTITION BY HASH (n) PARTITIONS 2";
    await sql(
      primary,
      "CREATE DATABASE parts COLLATE utf8mb4_bin",
      `CREATE TABLE parts.hashed ${definition}`,
      "INSERT INTO parts.hashed VALUES (1), (2)",
    );
    await caughtUp();
    const reported = (pattern: RegExp) =>
      cluster.until(`the problems match ${pattern}`, WITHIN_MS, async () => {
        const { problems = [] } = await waitUntilResponding(replica);
        const impairments = problems.filter(({ promotion }) => promotion === "last-resort");
        return pattern.test(impairments.map(({ what }) => what).join()) ? true : null;
      });
    await crashReplica(async () => {
      await writeFile(fileOf(replica, "parts/hashed.par"), "");
      await writeFile(fileOf(replica, "parts/db.opt"), Buffer.alloc(60));
    });
    await reported(/parts\/db\.opt, parts\/hashed\.par/);
    await sql(primary, "ALTER DATABASE parts COLLATE utf8mb4_bin", `CREATE TABLE parts.twin ${definition}`);
    await caughtUp();
    await copyFile(fileOf(replica, "parts/twin.par"), fileOf(replica, "parts/hashed.par"));
    await reported(/^$/);
    await assertEqualContents();
  });

  test("routine privileges that only one site has granted automatically become those of the primary", async () => {
    await sql(
      primary,
      "CREATE USER owner@'%', author@localhost",
      "GRANT CREATE ROUTINE ON shop.* TO author@localhost",
      "GRANT SET USER ON *.* TO author@localhost",
      "CREATE DEFINER = owner@'%' PROCEDURE shop.`by root`() SELECT 1",
      "CREATE DEFINER = owner@'%' FUNCTION shop.shared() RETURNS INT DETERMINISTIC RETURN 1",
      "GRANT EXECUTE ON FUNCTION shop.shared TO owner@'%' WITH GRANT OPTION",
    );
    const author = await createConnection({ socketPath: socketOf(primary), user: "author" });
    await author
      .query("CREATE DEFINER = owner@'%' PROCEDURE shop.authored() SELECT 1")
      .finally(() => author.destroy());
    await caughtUp();
    const expected = await contentsOf(socketOf(primary));
    assert.notDeepEqual(await contentsOf(socketOf(replica)), expected);
    await cluster.until("the privileges are corrected", WITHIN_MS, async () => {
      const { what } = expectDone(await primary.perform({ kind: "keep" }));
      return /routine privileges/.test(what) ? true : null;
    });
    const grants = (lines: readonly string[]) => lines.filter((line) => line.startsWith("GRANT"));
    assert.deepEqual(grants(await contentsOf(socketOf(primary))), grants(expected));
    assert.deepEqual(grants(await contentsOf(socketOf(replica))), grants(expected));
    await sql(primary, "REVOKE EXECUTE ON PROCEDURE shop.authored FROM author@localhost");
    await caughtUp();
    assert.deepEqual((await waitUntilResponding(replica)).problems, []);
  });

  test("a standby can catch up after an interrupted change has left both of its accounts locked", async () => {
    await caughtUp();
    const { name } = replica.spec;
    await sql(primary, "SET sql_log_bin = 0", `ALTER USER 'replica-${name}'@'127.0.0.1' ACCOUNT LOCK`);
    try {
      expectDone(await primary.perform({ kind: "keep" }));
      expectDone(await replica.perform({ kind: "follow", source: null }));
      assert.match(
        expectDone(await replica.perform({ kind: "follow", source: primary.spec })).what,
        /catching up/,
      );
    } finally {
      expectDone(
        await primary.perform({ kind: "acknowledge", acknowledgement: { count: 1, members: [name] } }),
      );
      expectDone(await replica.perform({ kind: "follow", source: null }));
      expectDone(await replica.perform({ kind: "follow", source: primary.spec }));
    }
  });

  test("invalid views are cloned, and work once their table is back", async () => {
    const create = "CREATE TABLE shop.gone (a INT, b TEXT)";
    const views = ["`v ä.'`", "con", "nested", "orphan"].map((name) => `shop.${name}`);
    await sql(
      primary,
      create,
      `CREATE ALGORITHM = MERGE SQL SECURITY INVOKER VIEW ${views[0]} AS
        SELECT a, 'x\\ny\\\\ä''' AS z, _binary'ab' AS y FROM shop.gone WHERE a > 0 WITH LOCAL CHECK OPTION`,
      "CREATE ALGORITHM = TEMPTABLE VIEW shop.con AS SELECT COUNT(*) AS n FROM shop.gone",
      "CREATE VIEW shop.nested AS SELECT n FROM shop.con",
      "CREATE DEFINER = nobody@'%' VIEW shop.orphan AS SELECT n FROM shop.notes",
      "DROP TABLE shop.gone",
    );
    await reseed();
    await sql(primary, create, "INSERT INTO shop.gone VALUES (1, '')");
    await caughtUp();
    for (const text of [
      ...views.map((view) => `SHOW CREATE VIEW ${view}`),
      `SELECT * FROM ${views[0]}, shop.nested`,
      "SELECT * FROM information_schema.VIEWS WHERE TABLE_SCHEMA = 'shop' ORDER BY TABLE_NAME",
    ])
      assert.deepEqual(await sql(replica, text), await sql(primary, text));
    await sql(primary, `DROP VIEW ${views.join()}`);
    await caughtUp();
  });

  test("a clone keeps the times of routines and events, by which a promotion recognises them", async () => {
    await sql(
      primary,
      "SET timestamp = 1700000000",
      "CREATE PROCEDURE shop.`dated ä'`() SELECT 1",
      "CREATE EVENT shop.dated ON SCHEDULE EVERY 1 DAY DISABLE DO SELECT 1",
      "SET timestamp = 1700000100",
      "CREATE FUNCTION shop.`dated ä'`() RETURNS INT DETERMINISTIC RETURN 1",
      "ALTER EVENT shop.dated COMMENT 'altered'",
    );
    await reseed();
    for (const table of ["proc", "event"]) {
      const text = `SELECT name, created, modified FROM mysql.${table} WHERE db = 'shop' ORDER BY 1, 2`;
      assert.deepEqual(await sql(replica, text), await sql(primary, text));
    }
    await sql(primary, "DROP EVENT shop.dated");
    await caughtUp();
  });

  test("a clone has the source's prepared XA transactions", async () => {
    const prepare = async (xid: string, n: number) => {
      const [session] = await sql(
        primary,
        `XA START ${xid}`,
        `INSERT INTO shop.notes VALUES (${n})`,
        `XA END ${xid}`,
        `XA PREPARE ${xid}`,
        "SELECT CONNECTION_ID() AS id",
      );
      // Another session can end the transaction only after the server has noticed the disconnection.
      const isListed = `SELECT 1 FROM information_schema.processlist WHERE id = ${Number(session?.["id"])}`;
      await cluster.until(
        "the session has ended",
        WITHIN_MS,
        async () => (await sql(primary, isListed)).length === 0 || null,
      );
    };
    await prepare("'kept'", 1);
    await sql(primary, "XA ROLLBACK 'kept'");
    await prepare("'kept'", 2);
    await sql(primary, "FLUSH LOCAL BINARY LOGS");
    await prepare("x'00ff', 'branch', 7", 3);
    await sql(primary, "INSERT INTO shop.notes VALUES (4)");
    try {
      await reseed();
      assert.equal((await sql(replica, "XA RECOVER")).length, 2);
    } finally {
      await sql(primary, "XA COMMIT 'kept'", "XA ROLLBACK x'00ff', 'branch', 7");
    }
    await caughtUp();
    assert.deepEqual(await sql(replica, "SELECT n FROM shop.notes"), [{ n: 2 }, { n: 4 }]);
    assert.deepEqual(await sql(replica, "XA RECOVER"), []);
    assert.deepEqual((await waitUntilResponding(replica)).problems, []);
  });

  test("a replica whose replication state files were lost in a crash replicates again, also if it was sealed", async () => {
    await crashReplica(() => writeFile(fileOf(replica, "master.info"), ""));
    await caughtUp();
    expectDone(await replica.perform({ kind: "follow", source: null }));
    await crashReplica(() => writeFile(fileOf(replica, "relay-log.info"), ""));
    expectDone(await replica.perform({ kind: "follow", source: primary.spec }));
    await caughtUp();
  });
});
