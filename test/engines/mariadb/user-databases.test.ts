// Tests user databases in MariaDB, on two real members with certificates: authentication, the precedence of settings,
// and what a new primary inherits from the old one.
import assert from "node:assert/strict";
import { appendFile, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { createConnection, type Connection, type RowDataPacket } from "mysql2/promise";
import { isFailing } from "../../../src/core/problem.ts";
import { issueCa, issueCertificate } from "../../../src/platform/certificates/issue.ts";
import { mariadbPasswordFile } from "../../../src/engines/mariadb/connection/credentials.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { setTlsIdentity } from "../../../src/platform/certificates/tls-identity.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import {
  waitUntilResponding,
  expectDone,
  promoteAndWait,
  startTestCluster,
  type TestCluster,
  type TestMember,
} from "../cluster.ts";
import { CHANGES, SCHEMA } from "./backup/model/changes.ts";
import { LENIENT } from "./backup/model/column-types.ts";
import { contentsOf } from "./backup/model/contents.ts";
import { loadLocalEngine } from "../local-engine.ts";

const engine = await loadLocalEngine("mariadb");
const ADDRESSES = [`127.${NET}.8.1`, `127.${NET}.8.2`] as const;
const PASSWORD = "it's 100% $ecret";
type Row = Readonly<Record<string, unknown>>;

async function rowsOf(connection: Connection, statements: readonly string[]): Promise<readonly Row[]> {
  let last: readonly Row[] = [];
  for (const text of statements) {
    const [rows] = await connection.query<RowDataPacket[]>(text);
    last = Array.isArray(rows) ? rows : [];
  }
  return last;
}

/** Runs statements as the local administrator. */
async function administer({ spec }: TestMember, ...statements: string[]): Promise<readonly Row[]> {
  const socketPath = join(spec.memberDirectory, "socket", "mariadb.sock");
  const connection = await createConnection({ socketPath, user: "root" });
  try {
    return await rowsOf(connection, statements);
  } finally {
    await connection.end();
  }
}

/** Tries to log in, and returns "welcome" or the error number. */
async function knock({ spec }: TestMember, user: string, password: string): Promise<string> {
  try {
    const connection = await createConnection({ host: spec.address, user, password });
    await connection.end();
    return "welcome";
  } catch (cause) {
    return String((cause as { errno?: number }).errno);
  }
}

describe("user databases in MariaDB", () => {
  let directory = "";
  let cluster: TestCluster;
  let first: TestMember;
  let second: TestMember;
  const userConfigFile = ({ spec }: TestMember) => join(spec.memberDirectory, "yours", "my.cnf");
  const ofSecond = async (text: string, holds: (row: Row | undefined) => boolean) =>
    await until(text, 15_000, async () => {
      const [row] = await administer(second, text).catch(() => []);
      return holds(row) ? true : null;
    });

  before(async () => {
    directory = await mkdtemp(join(tmpdir(), "outlast-yours-"));
    const term = { from: new Date(systemClock.wall()), days: 1 };
    const authority = await issueCa("test", term);
    const holder = { name: "both", directory: "both", addresses: ADDRESSES, dnsNames: [] };
    const { certificate, key } = await issueCertificate(holder, "test", authority, term);
    const files = { authority: "", certificate: "", key: "" };
    setTlsIdentity({ files, authority: authority.certificate, certificate, key, endsAt: "" });
    const passwordFile = join(directory, "engine.password");
    await writeFile(passwordFile, mariadbPasswordFile("0123456789abcdef"));
    const installed = expectDone(await engine.provision(null, AbortSignal.timeout(250_000)));
    cluster = await startTestCluster(engine, installed, ADDRESSES, { hasUserDatabases: true, passwordFile });
    [first, second] = cluster.members as [TestMember, TestMember];
  });
  after(async () => {
    await cluster?.[Symbol.asyncDispose]();
    await removeTree(directory);
  });

  test("only root on the local socket and applications with their passwords can log in", async () => {
    const password = PASSWORD.replaceAll("'", "''");
    await administer(
      first,
      "CREATE DATABASE shop",
      "CREATE TABLE shop.notes (id VARCHAR(40) PRIMARY KEY)",
      `CREATE USER app@'%' IDENTIFIED BY '${password}'`,
      "GRANT ALL ON shop.* TO app@'%'",
      "INSERT INTO shop.notes VALUES ('first')",
    );
    assert.equal(await knock(first, "app", PASSWORD), "welcome");
    assert.equal(await knock(first, "app", "geheim"), "1045");
    assert.equal(await knock(first, "root", ""), "1045");
    assert.equal(await knock(first, "outlast", ""), "1045");
    await ofSecond("SELECT COUNT(*) AS n FROM shop.notes", (row) => Number(row?.["n"]) === 1);
    assert.equal(await knock(second, "app", PASSWORD), "welcome");
    assert.deepEqual(
      (await administer(first, "SHOW DATABASES"))
        .map((row) => row["Database"])
        .filter((name) => name === "ledger"),
      [],
    );
  });

  test("replication between members with certificates is encrypted, and the password alone is not enough", async () => {
    const [follows] = await administer(second, "SHOW SLAVE STATUS");
    assert.deepEqual(
      ["Slave_IO_Running", "Master_SSL_Allowed", "Master_SSL_Verify_Server_Cert"].map(
        (name) => follows?.[name],
      ),
      ["Yes", "Yes", "Yes"],
    );
    assert.equal(await knock(first, "replica-site2", "0123456789abcdef"), "1045");
  });

  test("the site's settings apply, except those that Outlast's guarantees depend on", async () => {
    await appendFile(
      userConfigFile(second),
      "long_query_time = 3\nsync_binlog = 0\nmax_statement_time = 5\nevent_scheduler = ON\n",
    );
    await second.stop();
    await second.start("existing");
    await waitUntilResponding(second);
    const [row] = await administer(
      second,
      "SELECT @@long_query_time + 0 AS slow, @@sync_binlog AS synced, @@global.max_statement_time + 0 AS limited, @@event_scheduler AS events",
    );
    assert.deepEqual({ ...row }, { slow: 3, synced: 1, limited: 0, events: "OFF" });
  });

  test("dropped agent and standby accounts are recreated, and non-transactional tables are reported", async () => {
    // A standby that connected only after its account was dropped could not acknowledge the DROP USER.
    await until(
      "the restarted standby streams",
      15_000,
      async () => (await waitUntilResponding(first)).quorum,
    );
    await administer(
      first,
      "DROP USER 'replica-site2'@'127.0.0.1'",
      "CREATE TABLE shop.cart (a INT) ENGINE=MEMORY",
    );
    assert.match(
      expectDone(await first.perform({ kind: "keep" })).what,
      /recreated .*accounts: replica-site2/,
    );
    assert.match(expectDone(await first.perform({ kind: "keep" })).what, /nothing/);
    const seen = await waitUntilResponding(first);
    assert.deepEqual(seen.leavesBehind, [
      "possibly some rows of the non-transactional table shop.cart (MEMORY)",
    ]);
    assert.deepEqual(seen.unprotected, ["table shop.cart"]);
    assert.deepEqual(
      seen.problems?.map(({ code }) => code),
      ["TABLE_NOT_REPLICABLE"],
    );
    await administer(first, "DROP TABLE shop.cart");
  });

  test("a transaction in another GTID domain advances the position at every site", async () => {
    const before = (await waitUntilResponding(first)).position;
    await administer(first, "SET SESSION gtid_domain_id = 1", "CREATE TABLE shop.other (a INT)");
    assert.equal((await waitUntilResponding(first)).position, before + 1);
    await until(
      "the standby has it",
      10_000,
      async () => (await waitUntilResponding(second)).position === before + 1,
    );
  });

  test("a flush before a switchover restores the user's limits for dirty pages", async () => {
    await administer(
      first,
      "SET GLOBAL innodb_max_dirty_pages_pct = 60, GLOBAL innodb_max_dirty_pages_pct_lwm = 7",
    );
    expectDone(await first.perform({ kind: "checkpoint" }));
    const [row] = await administer(
      first,
      "SELECT @@innodb_max_dirty_pages_pct AS high, @@innodb_max_dirty_pages_pct_lwm AS low",
    );
    assert.deepEqual({ ...row }, { high: 60, low: 7 });
  });

  test("a cancelled wait for the standby is counted", async () => {
    expectDone(await second.perform({ kind: "follow", source: null }));
    const insert = administer(first, "INSERT INTO shop.other VALUES (1)");
    const waiting = "SELECT ID AS id FROM information_schema.PROCESSLIST WHERE STATE LIKE '%semi-sync ACK%'";
    const row = await until("it waits", 10_000, async () => (await administer(first, waiting))[0] ?? null);
    await administer(first, `KILL QUERY ${Number(row["id"])}`);
    await insert;
    assert.equal((await waitUntilResponding(first)).cancelledCommits?.count, 1);
    expectDone(await second.perform({ kind: "follow", source: first.spec }));
  });

  test("a drained primary rejects writes and commits of open transactions until the drain ends", async () => {
    assert.ok(first.drain !== null);
    const application = await createConnection({ host: first.spec.address, user: "app", password: PASSWORD });
    try {
      await rowsOf(application, ["BEGIN", "INSERT INTO shop.notes VALUES ('a thought')"]);
      expectDone(await first.drain.begin(300, AbortSignal.timeout(5_000)));
      assert.equal((await waitUntilResponding(first)).role, "leader");
      await assert.rejects(rowsOf(application, ["COMMIT"]), { errno: 1290 });
      await assert.rejects(rowsOf(application, ["INSERT INTO shop.notes VALUES ('another')"]), {
        errno: 1290,
      });
      expectDone(await first.drain.end(AbortSignal.timeout(5_000)));
      const idsQuery = "SELECT GROUP_CONCAT(id ORDER BY id) AS ids FROM shop.notes";
      const [row] = await rowsOf(application, ["INSERT INTO shop.notes VALUES ('third')", idsQuery]);
      assert.equal(row?.["ids"], "first,third");
      assert.match(expectDone(await first.drain.end(AbortSignal.timeout(5_000))).what, /not drained/);
    } finally {
      await application.end();
    }
  });

  test("the next primary has the prepared transactions, and runs exactly the events that ran before", async () => {
    await administer(
      first,
      "CREATE TABLE shop.ticks (at_second BIGINT)",
      "CREATE DEFINER = app@'%' EVENT shop.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.ticks VALUES (UNIX_TIMESTAMP())",
      "CREATE EVENT shop.rests ON SCHEDULE EVERY 1 SECOND DISABLE DO INSERT INTO shop.ticks VALUES (0)",
      "ALTER EVENT shop.rests COMMENT 'for later'",
      "XA START 'order 77'",
      "INSERT INTO shop.notes VALUES ('undecided')",
      "XA END 'order 77'",
      "XA PREPARE 'order 77'",
    );
    expectDone(await first.perform({ kind: "keep" })); // as its agent does every few seconds
    const { flushed = 0 } = (await waitUntilResponding(first)).replication ?? {};
    await until("the standby has it all", 10_000, async () =>
      ((await waitUntilResponding(second)).replication?.replayed ?? 0) >= flushed ? true : null,
    );
    await first.stop();
    await promoteAndWait(second, { count: 0, members: [] });
    expectDone(await second.perform({ kind: "keep" }));
    await ofSecond(
      "SELECT COUNT(*) AS n FROM shop.ticks WHERE at_second > 0",
      (row) => Number(row?.["n"]) > 1,
    );
    const [rests] = await administer(
      second,
      "SELECT STATUS AS status, DEFINER AS definer FROM information_schema.EVENTS WHERE EVENT_NAME = 'rests'",
    );
    assert.deepEqual({ ...rests }, { status: "DISABLED", definer: "root@localhost" });
    await administer(second, "XA COMMIT 'order 77'");
    await ofSecond(
      "SELECT COUNT(*) AS n FROM shop.notes WHERE id = 'undecided'",
      (row) => Number(row?.["n"]) === 1,
    );
  });

  test("a reseeded site keeps its own settings and gets exactly the source's data, objects and accounts", async () => {
    await administer(
      second,
      "DROP EVENT shop.tick",
      LENIENT,
      ...SCHEMA,
      ...CHANGES.accounts(1),
      "CREATE TABLE shop.big (b LONGBLOB)",
      "INSERT INTO shop.big VALUES (REPEAT(x'ff', 15000000))",
    );
    const before = await readFile(userConfigFile(first), "utf8");
    expectDone(await first.perform({ kind: "reseed", source: second.spec }));
    await first.start("existing");
    await waitUntilResponding(first);
    const contents = ({ spec }: TestMember) =>
      contentsOf(join(spec.memberDirectory, "socket", "mariadb.sock"));
    assert.deepEqual(await contents(first), await contents(second));
    assert.equal(await readFile(userConfigFile(first), "utf8"), before);
    assert.equal(await knock(first, "app", PASSWORD), "welcome");
    assert.equal(await knock(first, "root", ""), "1045");
  });

  async function reseedFirst(): Promise<string> {
    await first.stop();
    const { what } = expectDone(await first.perform({ kind: "reseed", source: second.spec }));
    await first.start("existing");
    await waitUntilResponding(first);
    return what;
  }
  const tableProblems = (count: number) =>
    until(`${count} tables are reported`, 60_000, async () => {
      await second.perform({ kind: "keep" });
      const { problems = [] } = await waitUntilResponding(second);
      const found = problems.filter(isFailing).map(({ what }) => what);
      return found.length === count ? found.join("\n") : null;
    });

  test("tables that no clone can reproduce are reported until the remedy is applied, and do not prevent a reseed", async () => {
    await administer(
      second,
      "DROP TABLE shop.big",
      `CREATE TABLE shop.audited (id INT PRIMARY KEY, v INT, s BIGINT UNSIGNED AS ROW START, e BIGINT UNSIGNED AS ROW END,
        PERIOD FOR SYSTEM_TIME (s, e)) WITH SYSTEM VERSIONING`,
      "INSERT INTO shop.audited (id, v) VALUES (1, 1)",
      "UPDATE shop.audited SET v = 2",
      "CREATE TABLE shop.visits (at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED)",
      "SET time_zone = '+09:00'",
      "INSERT INTO shop.visits (at) VALUES ('2024-03-02 01:00:00')",
    );
    assert.match(await tableProblems(2), /shop\.audited.*shop\.visits\.day/s);
    assert.match(await reseedFirst(), /except for the history of shop\.audited, .* shop\.visits\.day/);
    assert.deepEqual(await administer(first, "SELECT id, v FROM shop.audited"), [{ id: 1, v: 2 }]);
    await administer(
      second,
      "CREATE TABLE shop.plain AS SELECT id, v FROM shop.audited",
      "DROP TABLE shop.audited",
      "ALTER TABLE shop.visits MODIFY day DATE",
    );
    await tableProblems(0);
  });

  test("non-transactional tables that are written during a clone are cloned exactly", async () => {
    await administer(
      second,
      "CREATE TABLE shop.hits (n INT) ENGINE=MyISAM",
      "CREATE TABLE shop.all_hits (n INT) ENGINE=MERGE UNION=(shop.hits) INSERT_METHOD=LAST",
      "CREATE TABLE shop.misses (n INT) ENGINE=Aria",
    );
    const cloned = new AbortController();
    const writing = (async () => {
      while (!cloned.signal.aborted) {
        await administer(second, "INSERT INTO shop.hits VALUES (1)", "INSERT INTO shop.misses VALUES (1)");
        await systemClock.sleep(20);
      }
    })();
    const what = await reseedFirst().finally(() => cloned.abort());
    await writing;
    assert.doesNotMatch(what, /except/);
    const { position } = await waitUntilResponding(second);
    await until(
      "it has caught up",
      30_000,
      async () => (await waitUntilResponding(first)).position >= position,
    );
    const counts = `SELECT (SELECT COUNT(*) FROM shop.hits) AS hits, (SELECT COUNT(*) FROM shop.misses) AS misses,
      (SELECT CAST(day AS CHAR) FROM shop.visits) AS day`;
    assert.deepEqual(await administer(first, counts), await administer(second, counts));
  });

  const divergence = async (): Promise<string> => {
    const { problems = [] } = await waitUntilResponding(first);
    const found = problems.find(({ code }) => code === "REPLICA_DIVERGED");
    return found?.promotion === "never" ? found.what : "";
  };
  const restartFirst = async () => {
    await first.stop();
    await first.start("existing");
  };

  test("a replica's own writes do not advance its position, are reported after a restart too, and are saved by a rewind", async () => {
    assert.equal(await divergence(), "");
    await administer(
      first,
      "SET gtid_domain_id = 7, gtid_seq_no = 5000",
      "INSERT INTO shop.notes VALUES ('stray')",
      "CREATE TABLE shop.encodings (b blob, l text CHARSET latin1, u text CHARSET utf8mb4)",
      "INSERT INTO shop.encodings VALUES (x'ff00c3', x'e4', x'c3a4e280a8')",
    );
    await administer(second, "INSERT INTO shop.notes VALUES ('later')");
    assert.match(await divergence(), /site1 .* transactions of its own .*7-\d+-5002/);
    await restartFirst();
    assert.match(await divergence(), /transactions of its own/);
    const { position } = await waitUntilResponding(second);
    await until(
      "it still replicates",
      15_000,
      async () => (await waitUntilResponding(first)).position === position,
    );
    await first.stop();
    const divergentFile = join(directory, "divergent.txt");
    const rewind = () => first.perform({ kind: "rewind", source: second.spec, divergentFile });
    // A prepared transaction outside the binlog makes the clone fail, which must leave the old data usable for another attempt.
    await administer(
      second,
      "SET sql_log_bin = 0",
      "XA START 'x'",
      "INSERT INTO shop.notes VALUES ('x')",
      "XA END 'x'",
      "XA PREPARE 'x'",
    );
    assert.equal((await rewind()).kind, "failed");
    await administer(second, "SET sql_log_bin = 0", "XA ROLLBACK 'x'");
    expectDone(await rewind());
    const saved = await readFile(divergentFile, "utf8");
    assert.match(saved, /# 3 transactions.*'stray'/s);
    assert.ok(saved.includes("@1='\\xff\\x00\\xc3' @2='\\xe4' @3='ä\u2028'"), saved);
    assert.doesNotMatch(saved, /cannot be listed/);
    assert.doesNotMatch(saved, /none was acknowledged/);
    await first.start("existing");
    assert.equal(await divergence(), "");
  });

  test("a GTID position that the primary does not know is reported", async () => {
    const [row] = await administer(first, "STOP SLAVE", "SELECT @@gtid_slave_pos AS position");
    const real = String(row?.["position"]);
    for (const wrong of [`${real},9-9-999`, real.replace(/\b0-\d+-\d+/, "0-9-999999")]) {
      await administer(first, "STOP SLAVE", `SET GLOBAL gtid_slave_pos = '${wrong}'`, "START SLAVE");
      await until(wrong, 15_000, async () => /contains \d-9-999+, which is not in/.test(await divergence()));
    }
    await administer(first, "STOP SLAVE", `SET GLOBAL gtid_slave_pos = '${real}'`, "START SLAVE");
    await until("it is forgotten", 15_000, async () => (await divergence()) === "");
  });

  test("a named connection is reported, and a filter is remembered after a restart has removed it", async () => {
    await administer(second, "CHANGE MASTER 'crm' TO MASTER_HOST = '127.0.0.1', MASTER_PORT = 1");
    const { problems = [], role } = await waitUntilResponding(second);
    assert.equal(role, "leader");
    assert.ok(problems.some(({ code }) => code === "REPLICATION_SOURCE_FOREIGN"));
    await administer(first, "STOP SLAVE", "SET GLOBAL replicate_ignore_db = 'shop'", "START SLAVE");
    assert.match(await divergence(), /replicate_ignore_db=shop/);
    await restartFirst();
    assert.match(await divergence(), /replicate_ignore_db=shop/);
  });
});
