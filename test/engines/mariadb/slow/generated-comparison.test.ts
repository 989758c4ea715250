// Tests that a MariaDB replica reports stored generated values that differ from its primary's, apart from other differences.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { recordChangedColumns } from "../../../../src/engines/mariadb/data/changed-columns.ts";
import { readCheckpoint } from "../../../../src/engines/mariadb/generated-columns/search-checkpoint.ts";
import { recordSeenColumns } from "../../../../src/engines/mariadb/generated-columns/seen-columns.ts";
import { mariadbLayout } from "../../../../src/engines/mariadb/layout.ts";
import { expectDone, type TestCluster, type TestMember, waitUntilResponding } from "../../cluster.ts";
import { waitForRow } from "../../targets/servers/mysql-server.ts";
import { NO_STANDBY, socketOf, sql, startMemberPair, waitForReplica } from "../rigs/member-pair.ts";

const WITHIN_MS = 60_000;
const QUOTIENT = "DECIMAL(30, 12) AS (a / 7)";
const PRECISE = "SET div_precision_increment = 12";
const rebuild = (table: string) => `ALTER TABLE app.${table} FORCE, ALGORITHM = COPY`;
/** A list also has the expendable columns. */
const readUnaccepted = async (file: string) =>
  (await readFile(file, "utf8")).replace(/^former app\.(?:equal_stored|key).*\n/gm, "");

describe("comparing a MariaDB replica's stored generated columns with the primary's", () => {
  let cluster: TestCluster;
  let primary: TestMember;
  let replica: TestMember;

  /** Takes each problem as its code followed by the names in its cause. Fails as soon as a table named equal_* is reported. */
  const reported = (...expected: string[]) =>
    cluster.until(`the replica reports [${expected.join("; ")}]`, WITHIN_MS, async () => {
      const { problems = [] } = await waitUntilResponding(replica);
      const actual = problems.map(({ code, what }) =>
        [code, ...(what.match(/(?<=app\.)[\w.]+/g) ?? [])].join(" "),
      );
      assert.doesNotMatch(actual.join(), /equal_/);
      return actual.join() === expected.join() ? problems : null;
    });

  before(async () => {
    [cluster, primary, replica] = await startMemberPair(["column app.equal_stored.*", "column app.key*"]);
    await sql(
      primary,
      `CREATE TABLE app.equal_stored (a INT PRIMARY KEY, s ${QUOTIENT} STORED, f FLOAT AS (a / 3) STORED, n INT AS (NULLIF(a, 1)) STORED,
        rs BIGINT UNSIGNED AS ROW START, re BIGINT UNSIGNED AS ROW END, PERIOD FOR SYSTEM_TIME (rs, re)) WITH SYSTEM VERSIONING`,
      "INSERT INTO app.equal_stored (a) VALUES (1), (2)",
      "CREATE TABLE app.equal_virtual (a INT PRIMARY KEY, v BIGINT AS (CONNECTION_ID()) VIRTUAL)",
      "INSERT INTO app.equal_virtual (a) VALUES (1)",
      `CREATE TABLE app.keyed (id INT PRIMARY KEY, a INT, note INT, s ${QUOTIENT} STORED)`,
      `CREATE TABLE app.keyless (a INT, s ${QUOTIENT} STORED INVISIBLE)`,
      PRECISE,
      "INSERT INTO app.keyed (id, a) SELECT seq, IF(seq = 1, 1, 7) FROM app.seq_1_to_6000",
      "INSERT INTO app.keyless (a) VALUES (1)",
    );
    // MariaDB 11.8 computes the values again when it applies row events. 10.11 does so only when it rebuilds the table.
    const [{ version } = {}] = await sql(primary, "SELECT @@version AS version");
    if (!String(version).startsWith("11.8."))
      await sql(primary, PRECISE, rebuild("keyed"), rebuild("keyless"));
    await waitForReplica(cluster, primary, replica);
    const quotients = "SELECT s FROM app.keyed WHERE id = 1";
    assert.notDeepEqual(await sql(replica, quotients), await sql(primary, quotients));
  });
  after(() => cluster?.[Symbol.asyncDispose]());

  test("a difference is an unverified warning that does not restrict a promotion", async () => {
    const [problem] = await reported("GENERATED_VALUES_DIFFER keyed keyless");
    assert.deepEqual([problem?.severity, problem?.promotion], ["unknown", undefined]);
  });

  test("a clone's list joins the same problem, and removing the list does not dismiss the difference", async () => {
    const { datadir } = mariadbLayout(replica.spec.memberDirectory);
    await recordChangedColumns(datadir, ["app.keyed.s"]);
    await reported("GENERATED_VALUES_DIFFER keyed.s keyless");
    await rm(join(datadir, "outlast.inexact"));
    await reported("GENERATED_VALUES_DIFFER keyed keyless");
  });

  test("it does not hide a difference in an ordinary column of a later range", async () => {
    await sql(replica, "SET sql_log_bin = 0", "UPDATE app.keyed SET note = 1 WHERE id = 6000");
    await reported("REPLICA_DIVERGED keyed", "GENERATED_VALUES_DIFFER keyless");
    await sql(replica, "SET sql_log_bin = 0", "UPDATE app.keyed SET note = NULL WHERE id = 6000");
    await reported("GENERATED_VALUES_DIFFER keyed keyless");
  });

  test("it clears once the values agree", async () => {
    await sql(primary, rebuild("keyed"), rebuild("keyless"));
    await reported();
  });

  test("a column that may use a setting and is not expendable is reported, even after it is gone, until the operator removes the list", async () => {
    await sql(
      primary,
      `CREATE TABLE app.aria (a INT PRIMARY KEY, s ${QUOTIENT} STORED) ENGINE = Aria`,
      "CREATE TABLE app.equal_aria (a INT, s INT AS (a + 1) STORED) ENGINE = Aria",
    );
    const [problem] = await reported("GENERATED_VALUES_DIFFER aria.s");
    assert.deepEqual([problem?.severity, problem?.promotion], ["unknown", undefined]);
    await sql(
      primary,
      "ALTER TABLE app.aria MODIFY s DECIMAL(30, 12)",
      // No listing sees this column.
      `CREATE TABLE app.brief (a INT PRIMARY KEY, s ${QUOTIENT} STORED) ENGINE = Aria`,
      "ALTER TABLE app.brief MODIFY s DECIMAL(30, 12)",
    );
    const [former] = await reported("GENERATED_VALUES_DIFFER aria.s brief.s");
    assert.match(former?.next ?? "", /expendable: .*"column app\.brief\.s"/);
    await rm(/remove (\S+),/.exec(former?.next ?? "")?.[1] ?? assert.fail("the remedy names no file"));
    await reported();
  });

  test("a promoted member reports a column that was changed just before, and passes it on to clones", async () => {
    await sql(
      primary,
      `CREATE TABLE app.late (a INT, s ${QUOTIENT} STORED) ENGINE = Aria`,
      "ALTER TABLE app.late MODIFY s DECIMAL(30, 12)",
    );
    await waitForReplica(cluster, primary, replica);
    expectDone(await replica.perform({ kind: "follow", source: null }));
    expectDone(await replica.perform({ kind: "promote", acknowledgement: NO_STANDBY }));
    const { memberDirectory } = replica.spec;
    await cluster.until("the binlog has been searched", WITHIN_MS, async () => {
      await waitUntilResponding(replica);
      return (await readCheckpoint(mariadbLayout(memberDirectory).datadir))?.isPrimary || null;
    });
    await reported("GENERATED_VALUES_DIFFER late.s");
    await waitForRow(
      socketOf(replica),
      "SELECT COUNT(*) FROM outlast.kept WHERE name = 'formerly generated' AND text LIKE '%app.late.s'",
      "1",
    );
    await primary.stop();
    const reseed = async () =>
      expectDone(await primary.perform({ kind: "reseed", source: replica.spec }, 120_000)).what;
    // Only the former primary has the original values. Its clone does not.
    const [, aside = ""] = /moved to (\S+):/.exec(await reseed()) ?? [];
    assert.ok(existsSync(join(aside, "data", "app", "late.MAD")), aside);
    assert.doesNotMatch(await reseed(), /moved to/);
    const inherited = join(mariadbLayout(primary.spec.memberDirectory).datadir, "outlast.uncompared");
    assert.equal(await readUnaccepted(inherited), "former app.late.s\n");
  });

  test("equal rows do not clear a table on a clone while its source reports that table", async () => {
    const clone = primary;
    await clone.start("existing");
    await waitUntilResponding(clone);
    expectDone(await clone.perform({ kind: "follow", source: replica.spec }));
    await sql(
      replica,
      "ALTER TABLE app.late ENGINE = InnoDB",
      "CREATE TABLE app.later (a INT PRIMARY KEY)",
      "SET sql_log_bin = 0",
      "INSERT INTO app.later VALUES (1)",
    );
    // Tables are compared in the order of their names, so this difference is found after app.late has been compared.
    const problems = await cluster.until("app.later has been compared", WITHIN_MS, async () => {
      const { problems: found = [] } = await waitUntilResponding(clone);
      return found.some(({ code }) => code === "REPLICA_DIVERGED") ? found : null;
    });
    assert.match(
      problems.find(({ code }) => code === "GENERATED_VALUES_DIFFER")?.what ?? "",
      /app\.late\.s$/,
    );
    await clone.stop();
    await rm(join(mariadbLayout(replica.spec.memberDirectory).datadir, "outlast.uncompared"));
    await reported();
  });

  test("a clone inherits the tables that its source finds after the snapshot", async () => {
    const row = "outlast.kept WHERE name = 'formerly generated'";
    await waitForRow(socketOf(replica), `SELECT COUNT(*) FROM ${row} AND text NOT LIKE '%app.late.s'`, "1");
    const { datadir } = mariadbLayout(primary.spec.memberDirectory);
    const cloned = primary.perform({ kind: "reseed", source: replica.spec }, 120_000);
    await cluster.until("the dump has ended", WITHIN_MS, async () => existsSync(`${datadir}.new`) || null);
    await recordSeenColumns(mariadbLayout(replica.spec.memberDirectory).datadir, ["app.slow"]);
    await sql(
      replica,
      "SET sql_log_bin = 0",
      "REPLACE outlast.kept VALUES ('formerly generated', 'app.slow')",
    );
    expectDone(await cloned);
    assert.equal(await readUnaccepted(join(datadir, "outlast.uncompared")), "former app.slow\n");
  });
});
