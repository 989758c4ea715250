// Tests that a MariaDB replica reports rows that differ from its primary's, and nothing else.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { createConnection } from "mysql2/promise";
import { startRowComparison } from "../../../src/engines/mariadb/status/row-comparison.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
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

const engine = await loadLocalEngine("mariadb");
const WITHIN_MS = 150_000;

const socketOf = ({ spec }: TestMember) => join(spec.memberDirectory, "socket", "mariadb.sock");
const sql = (member: TestMember, ...statements: string[]) =>
  queryAsRoot(socketOf(member), ["USE shop", ...statements]);
const unlogged = (member: TestMember, ...statements: string[]) =>
  sql(member, "SET sql_log_bin = 0", ...statements);

describe("comparing a MariaDB replica's rows with the primary's", () => {
  let cluster: TestCluster;
  let primary: TestMember;
  let replica: TestMember;

  /** Fails as soon as any other table is reported. */
  const reported = (tables: readonly string[], allowed = tables) =>
    cluster.until(`the replica reports [${tables.join()}]`, WITHIN_MS, async () => {
      const { problems = [] } = await waitUntilResponding(replica);
      for (const { code, promotion, what } of problems)
        assert.deepEqual([code, promotion], ["REPLICA_DIVERGED", "last-resort"], what);
      const named = problems.flatMap(({ what }) => what.match(/(?<=shop\.)\w+/g) ?? []);
      assert.deepEqual(
        named.filter((name) => !allowed.includes(name)),
        [],
      );
      return named.length === tables.length ? true : null;
    });

  before(async () => {
    const installed = expectDone(await engine.provision(null, AbortSignal.timeout(250_000)));
    const addresses = [1, 2].map((last) => `127.${NET}.8.${last + 20}`);
    cluster = await startTestCluster(engine, installed, addresses, { hasUserDatabases: true });
    [primary, replica] = cluster.members as [TestMember, TestMember];
    await queryAsRoot(socketOf(primary), ["CREATE DATABASE shop"]);
    await sql(
      primary,
      "CREATE TABLE flag (id INT PRIMARY KEY, isSet BOOL) SELECT 1 AS id, 0 AS isSet",
      "CREATE TABLE keyless (a TEXT, b TEXT, g POINT) SELECT 'x' AS a, NULL AS b, POINT(1, 2) AS g",
      `CREATE TABLE large (region VARCHAR(9) CHARACTER SET latin1, day TIMESTAMP, n BIGINT UNSIGNED, f FLOAT, PRIMARY KEY (region, day, n))
        SELECT ELT(1 + seq % 3, 'ä''', 'B', 'c') AS region, FROM_UNIXTIME(86400 * (1 + seq % 2)) AS day, ~seq AS n, 1234567 AS f FROM seq_1_to_18000`,
      "CREATE TABLE versioned (id INT PRIMARY KEY) WITH SYSTEM VERSIONING",
    );
    await cluster.until("the replica has the tables", WITHIN_MS, () =>
      sql(replica, "SELECT 1 FROM versioned").catch(() => null),
    );
  });
  after(() => cluster?.[Symbol.asyncDispose]());

  test("unlogged writes on either server are reported until they are undone, and replicated writes are not", async () => {
    const writer = await createConnection({ socketPath: socketOf(primary), user: "root" });
    const over = new AbortController();
    const toggling = (async () => {
      while (!over.signal.aborted) {
        for (let count = 0; count < 200; count += 1)
          await writer.query("UPDATE shop.flag SET isSet = NOT isSet");
        // Nothing is compared while the replica lags, and this writer can outrun it.
        const [{ position } = {}] = await sql(primary, "SELECT @@gtid_binlog_pos AS position");
        await sql(replica, `SELECT MASTER_GTID_WAIT('${String(position)}', 60)`);
      }
    })();
    const lastRange = "WHERE region = 'c' AND n = ~17999";
    const tables = ["keyless", "large", "versioned"];
    try {
      await unlogged(
        replica,
        `UPDATE large SET f = 1234568 ${lastRange}`,
        "INSERT INTO versioned VALUES (1)",
      );
      await unlogged(primary, "UPDATE keyless SET a = NULL, b = 'x'");
      await reported(tables);
    } finally {
      over.abort();
      await toggling.finally(() => writer.destroy());
    }
    // A restarted agent reports them at its first observation, before it has compared anything.
    const { memberDirectory } = replica.spec;
    await cluster.until("the last difference has been recorded", 10_000, async () => {
      await using restarted = startRowComparison(replica.spec, systemClock);
      const [problem] = await restarted.problems(null);
      return /shop\.keyless.*shop\.large.*shop\.versioned/.exec(problem?.what ?? "");
    });
    assert.equal(await engine.hasOtherRows?.(memberDirectory), true);

    await unlogged(replica, `UPDATE large SET f = 1234567 ${lastRange}`);
    await unlogged(primary, "UPDATE keyless SET a = 'x', b = NULL");
    await sql(primary, "DROP TABLE versioned");
    await reported([], tables);
    await cluster.until("the record has been removed", WITHIN_MS, async () =>
      (await engine.hasOtherRows?.(memberDirectory)) ? null : true,
    );
  });

  test("a restarted agent keeps a recorded difference while it compares, and forgets it with the file", async () => {
    const source = primary.spec.name;
    const file = join(replica.spec.memberDirectory, "data", "outlast.different");
    await unlogged(replica, "INSERT INTO flag VALUES (2, 0)");
    await reported(["flag"]);
    await cluster.until("it has been recorded", 10_000, async () => existsSync(file) || null);
    // The comparison pauses between its queries, which is when a forgotten difference would show.
    const causes: string[] = [];
    const sleep = async (_ms: number, signal?: AbortSignal) => {
      causes.push((await restarted.problems(source))[0]?.what ?? "none");
      if (causes.length >= 3) await systemClock.sleep(WITHIN_MS, signal);
    };
    await using restarted = startRowComparison(replica.spec, { ...systemClock, sleep });
    await restarted.problems(source);
    await cluster.until("it has paused three times", 10_000, async () => causes.length >= 3 || null);
    for (const cause of causes) assert.match(cause, /shop\.flag$/);

    await unlogged(replica, "DELETE FROM flag WHERE id = 2");
    await cluster.until("the record has been removed", WITHIN_MS, async () => !existsSync(file) || null);
    assert.deepEqual(await restarted.problems(source), []);
  });

  test("a damaged record is reported until it is removed, and counts as a difference", async () => {
    const { memberDirectory } = replica.spec;
    const file = join(memberDirectory, "data", "outlast.different");
    await writeFile(file, "[{");
    await using restarted = startRowComparison(replica.spec, systemClock);
    assert.match((await restarted.problems(null))[0]?.what ?? "", /outlast\.different: it is damaged/);
    assert.equal(await engine.hasOtherRows?.(memberDirectory), true);
    await rm(file);
    assert.deepEqual(await restarted.problems(null), []);
  });
});
