// Tests that a MariaDB clone keeps the data of a former primary exactly if the promoted site may lack some of its values.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { mariadbBinary } from "../../../../src/engines/mariadb/launch.ts";
import { readCheckpoint } from "../../../../src/engines/mariadb/generated-columns/search-checkpoint.ts";
import { commandsFor } from "../../../docs/operations-guides.ts";
import { NET } from "../../../support/loopback.ts";
import {
  expectDone,
  startTestCluster,
  type TestCluster,
  type TestMember,
  waitUntilResponding,
} from "../../cluster.ts";
import { loadLocalEngine } from "../../local-engine.ts";
import { waitForRow } from "../../targets/servers/mysql-server.ts";
import { NO_STANDBY, socketOf, sql, startMemberPair, waitForReplica } from "../rigs/member-pair.ts";

const WITHIN_MS = 60_000;
const engine = await loadLocalEngine("mariadb");
const dataFile = ({ spec }: TestMember, name: string) => join(spec.memberDirectory, "data", name);
const hasSearchedAsPrimary = async (member: TestMember) =>
  (await readCheckpoint(dataFile(member, "")))?.isPrimary || null;
const dismiss = ({ spec }: TestMember) =>
  rm(`${spec.memberDirectory}-unreviewed-tables.txt`, { force: true });

async function readAsTheGuideSays(aside: string, query: string): Promise<string> {
  const installed = expectDone(await engine.provision(null, AbortSignal.timeout(WITHIN_MS)));
  const script = [
    `mariadbd() { exec ${mariadbBinary(installed, "mariadbd")} "$@"; }`,
    `mariadb() { ${mariadbBinary(installed, "mariadb")} "$@" --execute='${query}'; }`,
    ...commandsFor("test/engines/mariadb/slow/unique-values.test.ts").map(({ line }) =>
      line.replace("DIR/member-before-TIME", aside),
    ),
    'kill $!; wait $!; rm -r "$old"',
  ];
  return (await promisify(execFile)("sh", ["-c", script.join("\n")], { timeout: WITHIN_MS })).stdout;
}

describe("cloning a former MariaDB primary", () => {
  let cluster: TestCluster;
  let primary: TestMember;
  let replica: TestMember;
  before(async () => void ([cluster, primary, replica] = await startMemberPair()));
  after(() => cluster?.[Symbol.asyncDispose]());

  const problemOf = async (member: TestMember, code: string) =>
    (await waitUntilResponding(member)).problems?.find((problem) => problem.code === code) ?? null;
  /** The remedy names every column. */
  const reports = async (column: string) =>
    (await problemOf(replica, "GENERATED_VALUES_DIFFER"))?.next.includes(`"column ${column}"`) || null;
  const uniqueValues = (expendable: readonly string[] = []) =>
    engine.replication?.findUniqueValues?.(
      { ...replica.spec, expendable },
      primary.spec,
      AbortSignal.timeout(WITHIN_MS),
    );
  const published = (name: string, text: string) =>
    waitForRow(
      socketOf(primary),
      `SELECT IFNULL(MAX(text), '') = '${text}' FROM outlast.kept WHERE name = '${name}'`,
      "1",
    );

  /** Leaves the former primary stopped. */
  async function failOver(): Promise<void> {
    await waitForReplica(cluster, primary, replica);
    await primary.stop();
    [primary, replica] = [replica, primary];
    expectDone(await primary.perform({ kind: "follow", source: null }));
    expectDone(await primary.perform({ kind: "promote", acknowledgement: NO_STANDBY }));
    await cluster.until("the promoted site has searched its binlog", WITHIN_MS, async () => {
      await waitUntilResponding(primary);
      return await hasSearchedAsPrimary(primary);
    });
    const unsearched =
      "SELECT COUNT(*) FROM outlast.kept WHERE name = 'formerly generated' AND text LIKE '%*.*%'";
    await waitForRow(socketOf(primary), unsearched, "0");
  }
  async function startReplica(): Promise<void> {
    await replica.start("existing");
    await waitForReplica(cluster, primary, replica);
  }
  /** Returns the directory to which the old data was moved, and the notice, which it then dismisses. */
  async function clone(): Promise<{ aside: string | undefined; notice: string | undefined }> {
    await replica.stop();
    const { what } = expectDone(await replica.perform({ kind: "reseed", source: primary.spec }, 120_000));
    await startReplica();
    const notice = (await problemOf(replica, "DIVERGENT_WRITES_UNREVIEWED"))?.what;
    await dismiss(replica);
    return { aside: /moved to (\S+):/.exec(what)?.[1], notice };
  }
  const NOTHING_KEPT = { aside: undefined, notice: undefined };

  test("keeps nothing if no column can differ", async () => {
    await sql(primary, "CREATE TABLE app.harmless (a INT PRIMARY KEY, s INT AS (a + 1) STORED)");
    await failOver();
    assert.equal(await uniqueValues(), null);
    assert.deepEqual(await clone(), NOTHING_KEPT);
  });

  test("a rewind searches a former primary of release 0.1.0, which has no checkpoint", async () => {
    await failOver();
    await rm(dataFile(replica, "outlast.examined"));
    await sql(primary, "CREATE TABLE app.brief (a INT PRIMARY KEY)", "DROP TABLE app.brief");
    const divergentFile = `${replica.spec.memberDirectory}-divergent.txt`;
    expectDone(await replica.perform({ kind: "rewind", source: primary.spec, divergentFile }, 120_000));
    assert.equal((await readCheckpoint(dataFile(replica, "")))?.isPrimary, false);
    assert.equal(await uniqueValues(), null);
    await startReplica();
    await cluster.until("the replica has searched its binlog", WITHIN_MS, async () => {
      await waitUntilResponding(replica);
      return (await readCheckpoint(dataFile(replica, "")))?.ddlCount ?? null;
    });
    assert.equal(await problemOf(replica, "GENERATED_VALUES_DIFFER"), null);
  });

  test("keeps the data of a member that was never searched", async () => {
    await failOver();
    await rm(dataFile(replica, "outlast.examined"));
    assert.match((await clone()).notice ?? "", /never searched/);
  });

  test("keeps rows that the promoted site was known to lack, and that site reports them until they are dismissed", async () => {
    await sql(
      primary,
      "CREATE TABLE app.flags (a VARCHAR(20) PRIMARY KEY)",
      "SET sql_log_bin = 0",
      "INSERT INTO app.flags VALUES ('only here')",
    );
    await cluster.until("the replica differs", WITHIN_MS, () => problemOf(replica, "REPLICA_DIVERGED"));
    await failOver();
    const problem = await problemOf(primary, "DIVERGENT_WRITES_UNREVIEWED");
    assert.deepEqual([problem?.severity, problem?.promotion], ["unknown", undefined]);
    assert.match(problem?.what ?? "", /app\.flags$/);
    const { aside = "", notice = "" } = await clone();
    assert.ok((await readFile(join(aside, "data", "app", "flags.ibd"))).includes("only here"));
    assert.match(notice, /app\.flags/);

    await dismiss(primary);
    assert.equal(await problemOf(primary, "DIVERGENT_WRITES_UNREVIEWED"), null);
    await published("differing tables", "");
  });

  test("keeps generated values that differ, although no comparison has found that yet", async () => {
    await sql(
      primary,
      "CREATE TABLE app.shares (a INT PRIMARY KEY, s CHAR(40) AS (a / 7) STORED)",
      "INSERT INTO app.shares (a) VALUES (1)",
      "SET div_precision_increment = 12",
      "ALTER TABLE app.shares FORCE, ALGORITHM = COPY",
    );
    const quotientOf = async (member: TestMember) =>
      String((await sql(member, "SELECT s FROM app.shares"))[0]?.["s"]);
    const original = await quotientOf(primary);
    await failOver();
    assert.notEqual(await quotientOf(primary), original);
    // The comparison may have been quick.
    await dismiss(primary);
    await waitUntilResponding(primary);
    await published("differing tables", "");

    assert.match((await uniqueValues())?.what ?? "", /app\.shares\b/);
    const { aside = "" } = await clone();
    assert.ok((await readFile(join(aside, "data", "app", "shares.ibd"))).includes(original));
    assert.equal(await readAsTheGuideSays(aside, "SELECT s FROM app.shares"), `s\n${original}\n`);
  });

  test("keeps nothing of a clone of the current primary", async () => {
    assert.deepEqual(await clone(), NOTHING_KEPT);
  });

  test("keeps nothing once the plan accepts the column", async () => {
    await failOver();
    assert.notEqual(await uniqueValues(), null);
    const divergentFile = join(replica.spec.memberDirectory, "divergent.txt");
    expectDone(await replica.perform({ kind: "rewind", source: primary.spec, divergentFile }, 120_000));
    assert.notEqual(await uniqueValues(), null);
    await startReplica();
    assert.equal(await uniqueValues(["column app.shares.s"]), null);
    assert.notEqual(await uniqueValues(["column app.other.s"]), null);
  });

  test("keeps generated values that the promoted site has since made ordinary ones", async () => {
    await sql(primary, "SET div_precision_increment = 12", "ALTER TABLE app.shares FORCE, ALGORITHM = COPY");
    const [{ s: original } = {}] = await sql(primary, "SELECT s FROM app.shares");
    await failOver();
    await dismiss(primary);
    await published("differing tables", "");
    await sql(primary, "ALTER TABLE app.shares MODIFY s CHAR(40)");
    const { aside = "" } = await clone();
    assert.ok((await readFile(join(aside, "data", "app", "shares.ibd"))).includes(String(original)));
  });

  test("a clone finds columns that are made ordinary before it has listed its tables", async () => {
    await sql(primary, "CREATE TABLE app.early (a INT, s CHAR(40) AS (a / 7) STORED) ENGINE = Aria");
    await replica.stop();
    expectDone(await replica.perform({ kind: "reseed", source: primary.spec }, 120_000));
    await sql(primary, "ALTER TABLE app.early MODIFY s CHAR(40)");
    await startReplica();
    await cluster.until("it reports the table", WITHIN_MS, () => reports("app.early.s"));
    await sql(primary, "DROP TABLE app.early");
    await clone();
  });

  test("keeps generated values whose columns a former primary has made ordinary ones while catching up", async () => {
    await sql(
      primary,
      "CREATE TABLE app.late (a INT, s CHAR(40) AS (a / 7) STORED) ENGINE = Aria",
      "INSERT INTO app.late (a) VALUES (1)",
    );
    await failOver();
    await sql(primary, "ALTER TABLE app.late MODIFY s CHAR(40)");
    const divergentFile = join(replica.spec.memberDirectory, "divergent-late.txt");
    expectDone(await replica.perform({ kind: "rewind", source: primary.spec, divergentFile }, 120_000));
    await startReplica();
    await cluster.until("it reports the table", WITHIN_MS, () => reports("app.late.s"));
    assert.match((await clone()).notice ?? "", /app\.late/);
    await sql(primary, "DROP TABLE app.late");
    await clone();
  });

  test("keeps generated values that only the rewind has found on a former primary of release 0.1.0", async () => {
    await sql(primary, "CREATE TABLE app.unseen (a INT, s CHAR(40) AS (a / 7) STORED) ENGINE = Aria");
    await failOver();
    for (const name of ["outlast.examined", "outlast.uncompared"])
      await rm(dataFile(replica, name), { force: true });
    await sql(primary, "DROP TABLE app.unseen");
    const divergentFile = join(replica.spec.memberDirectory, "divergent-unseen.txt");
    expectDone(await replica.perform({ kind: "rewind", source: primary.spec, divergentFile }, 120_000));
    assert.match(await readFile(dataFile(replica, "outlast.uncompared"), "utf8"), /app\.unseen\.s/);
    const { aside = "" } = await clone();
    assert.ok((await readFile(join(aside, "data", "app", "unseen.frm"))).length > 0);
  });

  test("a former primary reports a table that a migration has rebuilt before it could be compared", async () => {
    await sql(
      primary,
      "CREATE TABLE app.rebuilt (a INT PRIMARY KEY, s CHAR(40) AS (a / 7) STORED)",
      "CREATE TABLE app.compared LIKE app.rebuilt",
    );
    await failOver();
    await sql(primary, "ALTER TABLE app.rebuilt MODIFY a BIGINT", "ALTER TABLE app.harmless MODIFY a BIGINT");
    const divergentFile = join(replica.spec.memberDirectory, "divergent-rebuilt.txt");
    expectDone(await replica.perform({ kind: "rewind", source: primary.spec, divergentFile }, 120_000));
    await startReplica();
    await cluster.until("it reports the table", WITHIN_MS, () => reports("app.rebuilt.s"));
    await sql(primary, "DROP TABLE app.rebuilt, app.compared");
    await clone();
    await published("differing tables", "");
  });

  test("a known difference stays reported while its table is altered", async () => {
    await sql(replica, "SET sql_log_bin = 0", "INSERT INTO app.flags VALUES ('stray')");
    await cluster.until("the replica differs", WITHIN_MS, () => problemOf(replica, "REPLICA_DIVERGED"));
    // The table is locked for much of the time, during which information_schema does not list it.
    const records = new Set<string>();
    const rebuilds = Array<string>(10).fill("ALTER TABLE app.flags FORCE, ALGORITHM = COPY");
    let columnCount = 0;
    await cluster.until("the record has followed three changes", WITHIN_MS, async () => {
      await sql(primary, `ALTER TABLE app.flags ADD note${columnCount++} TINYINT`, ...rebuilds);
      assert.notEqual(await problemOf(replica, "REPLICA_DIVERGED"), null);
      return records.add(await readFile(dataFile(replica, "outlast.different"), "utf8")).size > 3 || null;
    });
  });
});

describe("a difference that only a replica other than the promoted one has found", () => {
  let cluster: TestCluster;
  after(() => cluster?.[Symbol.asyncDispose]());

  test("stays reported without impairing that replica, and the former primary's clone keeps the rows", async () => {
    const installed = expectDone(await engine.provision(null, AbortSignal.timeout(250_000)));
    const addresses = [31, 32, 33].map((last) => `127.${NET}.8.${last}`);
    cluster = await startTestCluster(engine, installed, addresses, { hasUserDatabases: true });
    const [former, promoted, finder] = cluster.members as [TestMember, TestMember, TestMember];
    const codesOf = async (member: TestMember) =>
      ((await waitUntilResponding(member)).problems ?? []).map(({ code }) => code).join();
    const reports = (member: TestMember, codes: string) =>
      cluster.until(`it reports ${codes}`, WITHIN_MS, async () => (await codesOf(member)) === codes || null);

    expectDone(await promoted.perform({ kind: "follow", source: former.spec }));
    await sql(former, "CREATE DATABASE app", "CREATE TABLE app.flags (a VARCHAR(20) PRIMARY KEY)");
    await waitForReplica(cluster, former, promoted);
    // A member without a source compares nothing.
    expectDone(await promoted.perform({ kind: "follow", source: null }));
    await waitUntilResponding(promoted);
    await sql(former, "SET sql_log_bin = 0", "INSERT INTO app.flags VALUES ('only here')");
    await reports(finder, "REPLICA_DIVERGED");

    await former.stop();
    expectDone(await promoted.perform({ kind: "promote", acknowledgement: NO_STANDBY }));
    expectDone(await finder.perform({ kind: "follow", source: promoted.spec }));
    await reports(promoted, "");
    await reports(finder, "DIVERGENT_WRITES_UNREVIEWED");

    const unique = await engine.replication?.findUniqueValues?.(
      former.spec,
      promoted.spec,
      AbortSignal.timeout(WITHIN_MS),
    );
    await unique?.report();
    assert.equal(
      await readFile(`${former.spec.memberDirectory}-unreviewed-tables.txt`, "utf8"),
      "app.flags\n",
    );
    const { what } = expectDone(await former.perform({ kind: "reseed", source: promoted.spec }, 120_000));
    const [, aside = ""] = /moved to (\S+):.* of app\.flags/.exec(what) ?? assert.fail(what);
    assert.ok((await readFile(join(aside, "data", "app", "flags.ibd"))).includes("only here"));
  });
});

describe("a former MariaDB primary that was down during two promotions", () => {
  let cluster: TestCluster;
  after(() => cluster?.[Symbol.asyncDispose]());

  test("keeps generated values that were made ordinary ones between them", async () => {
    const installed = expectDone(await engine.provision(null, AbortSignal.timeout(250_000)));
    const addresses = [34, 35, 36].map((last) => `127.${NET}.8.${last}`);
    cluster = await startTestCluster(engine, installed, addresses, { hasUserDatabases: true });
    const [first, second, third] = cluster.members as [TestMember, TestMember, TestMember];
    await sql(
      first,
      "CREATE DATABASE app",
      "CREATE TABLE app.shares (a INT PRIMARY KEY, s CHAR(40) AS (a / 7) STORED)",
      "INSERT INTO app.shares (a) VALUES (1)",
      "SET div_precision_increment = 12",
      "ALTER TABLE app.shares FORCE, ALGORITHM = COPY",
    );
    for (const replica of [second, third]) await waitForReplica(cluster, first, replica);
    await first.stop();
    for (const replica of [second, third])
      expectDone(await replica.perform({ kind: "follow", source: null }));
    expectDone(await second.perform({ kind: "promote", acknowledgement: NO_STANDBY }));
    await sql(second, "ALTER TABLE app.shares MODIFY s CHAR(40)");
    await third.stop();
    expectDone(await third.perform({ kind: "reseed", source: second.spec }, 120_000));
    await third.start("existing");
    await waitForReplica(cluster, second, third);
    await second.stop();
    expectDone(await third.perform({ kind: "follow", source: null }));
    expectDone(await third.perform({ kind: "promote", acknowledgement: NO_STANDBY }));
    await cluster.until("the search has ended", WITHIN_MS, async () => {
      await waitUntilResponding(third);
      return await hasSearchedAsPrimary(third);
    });
    // The comparison may have been quick.
    await dismiss(third);
    await sql(third, "SET sql_log_bin = 0", "DELETE FROM outlast.kept WHERE name = 'differing tables'");

    const { what } = expectDone(await first.perform({ kind: "reseed", source: third.spec }, 120_000));
    const [, aside = ""] = /moved to (\S+):.* of app\.shares/.exec(what) ?? assert.fail(what);
    assert.ok((await readFile(join(aside, "data", "app", "shares.ibd"))).includes("0.142857142857"));
  });
});
