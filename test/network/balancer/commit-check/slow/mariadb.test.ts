// Tests the commit check on MariaDB: alone, with semi-synchronous replication, and in a Galera cluster.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startGalera } from "../../../../engines/targets/servers/galera.ts";
import { MYSQL_PASSWORD, startMysqlServer } from "../../../../engines/targets/servers/mysql-server.ts";
import { NET } from "../../../../support/loopback.ts";
import { until } from "../../../../support/until.ts";
import { IMPATIENT, RECORD, startProbe, statementsOf, WRONG_PASSWORD } from "../probe-rig.ts";

const HOST = `127.${NET}.1.20`;
const DATABASE_URL = `mysql://app@${HOST}/shop`;

async function applyRemedy(url: string, sql: (...texts: string[]) => Promise<unknown>): Promise<void> {
  await using probe = await startProbe(url, MYSQL_PASSWORD);
  await sql("USE shop", ...statementsOf(await probe.failsWith("COMMIT_CHECK_WRITE_DENIED")));
  await probe.passes(20);
}

test("the check keeps one row, and never writes to a read-only server, even with the privilege to", async () => {
  await using server = await startMysqlServer(HOST);
  await applyRemedy(DATABASE_URL, server.sql);
  assert.deepEqual(await server.sql("SELECT name FROM shop.outlast_health"), [{ name: RECORD }]);
  await server.sql("GRANT READ_ONLY ADMIN ON *.* TO app", "SET GLOBAL read_only = 1");
  const rows = await server.sql("SELECT * FROM shop.outlast_health");
  await using probe = await startProbe(DATABASE_URL, MYSQL_PASSWORD);
  await probe.failsWith("COMMIT_CHECK_READ_ONLY");
  assert.deepEqual(await server.sql("SELECT * FROM shop.outlast_health"), rows);
  await server.sql("SET GLOBAL read_only = 0");
  await probe.passes();
  await probe.setPassword(WRONG_PASSWORD);
  await probe.failsWith("COMMIT_CHECK_LOGIN_REFUSED");
});

test("a primary without its semi-synchronous replica fails, and only one thread keeps waiting", async () => {
  await using server = await startMysqlServer(HOST, [
    "log-bin=binlog",
    "rpl-semi-sync-master-timeout=600000",
  ]);
  await applyRemedy(DATABASE_URL, server.sql);
  await using probe = await startProbe(DATABASE_URL, MYSQL_PASSWORD, IMPATIENT);
  await server.sql("SET GLOBAL rpl_semi_sync_master_enabled = 1");
  for (let count = 0; count < 4; count += 1)
    await probe.eventuallyFailsWith("COMMIT_CHECK_NOT_ACKNOWLEDGED", /still waiting/);
  const threads = () => server.sql("SELECT id FROM information_schema.processlist WHERE user = 'app'");
  await until("one thread", 30_000, async () => (await threads()).length === 1);
  await server.sql("SET GLOBAL rpl_semi_sync_master_enabled = 0");
  await probe.eventuallyPasses();
});

test("a table that is defined differently is a configuration error", async () => {
  await using server = await startMysqlServer(HOST);
  await server.sql("GRANT INSERT, UPDATE ON shop.* TO app");
  await using probe = await startProbe(DATABASE_URL, MYSQL_PASSWORD);
  for (const definition of [
    "(name varchar(99), checked_at text)",
    "(name varchar(99), checked_at varchar(64), PRIMARY KEY (name, checked_at))",
    "(name varchar(99) PRIMARY KEY, checked_at text) ENGINE=MyISAM",
    "(name varchar(99) PRIMARY KEY, checked_at datetime)",
    "(name varchar(99) PRIMARY KEY, checked_at bigint)",
    "(name varchar(99) PRIMARY KEY, checked_at text, id int NOT NULL)",
    "(name varchar(5) PRIMARY KEY, checked_at text)",
  ]) {
    await server.sql(`CREATE OR REPLACE TABLE shop.outlast_health ${definition}`);
    await probe.failsWith("COMMIT_CHECK_TABLE_UNUSABLE");
  }
});

test("an account's hourly limit and an expired password are configuration errors", async () => {
  await using server = await startMysqlServer(HOST);
  await applyRemedy(DATABASE_URL, server.sql);
  await using probe = await startProbe(DATABASE_URL, MYSQL_PASSWORD);
  await server.sql("ALTER USER app WITH MAX_UPDATES_PER_HOUR 1");
  await probe.eventuallyFailsWith("COMMIT_CHECK_LOGIN_REFUSED", /error 1226/);
  await server.sql("ALTER USER app PASSWORD EXPIRE");
  await probe.failsWith("COMMIT_CHECK_LOGIN_REFUSED", /error 1820/);
});

test("after semi-synchronous replication has timed out, the check reports that commits are local", async () => {
  await using server = await startMysqlServer(HOST, ["log-bin=binlog", "rpl-semi-sync-master-timeout=1"]);
  await server.sql("SET GLOBAL rpl_semi_sync_master_enabled = 1");
  await applyRemedy(DATABASE_URL, server.sql);
  await using probe = await startProbe(DATABASE_URL, MYSQL_PASSWORD);
  await probe.acknowledges({ isLocalOnly: true });
});

test("a Galera node fails while it has no quorum or does not replicate, and the others pass", async () => {
  await using galera = await startGalera();
  await applyRemedy(galera.urlBeside(1), (...texts) => galera.sql(1, ...texts));
  await using isolated = await startProbe(galera.urlBeside(1), MYSQL_PASSWORD, IMPATIENT);
  await using other = await startProbe(galera.url([2]), MYSQL_PASSWORD);
  await galera.cut(1);
  await isolated.eventuallyFailsWith("COMMIT_CHECK_NOT_ACKNOWLEDGED", /error 1047/);
  await other.eventuallyPasses();
  await galera.heal(1);
  await isolated.eventuallyPasses();
  await galera.sql(2, "SET GLOBAL wsrep_on = OFF");
  await other.failsWith("COMMIT_CHECK_NOT_ACKNOWLEDGED", /wsrep_on is OFF/);
  await galera.sql(2, "SET GLOBAL wsrep_on = ON");
  await other.eventuallyPasses();
});
