// Tests the commit check on PostgreSQL: alone, and behind DNS servers with a primary and a streaming standby.
import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { SESSION_MAX_AGE_MS } from "../../../../../src/network/balancer/health/commit/database-probe.ts";
import { asUnprivilegedUser } from "../../../../../src/platform/linux/unprivileged-user.ts";
import { systemClock } from "../../../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../../../src/platform/runtime/files/files.ts";
import { runCommandOk, startProcess } from "../../../../../src/platform/runtime/process.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../../../engines/targets/servers/postgresql-server.ts";
import { NET } from "../../../../support/loopback.ts";
import { until } from "../../../../support/until.ts";
import { startBalancers } from "../balancers-rig.ts";
import { IMPATIENT, RECORD, startProbe, statementsOf, WRONG_PASSWORD } from "../probe-rig.ts";

const [PRIMARY, STANDBY] = [`127.${NET}.1.20`, `127.${NET}.2.20`];
const urlOf = (host: string) => `postgres://app@${host}/shop`;
const GRANT = "GRANT SELECT, INSERT, UPDATE ON outlast_health TO app";
const SET_UP = `CREATE TABLE outlast_health (name text PRIMARY KEY, checked_at text NOT NULL); ${GRANT}`;
const CHECK_SESSIONS = "FROM pg_stat_activity WHERE application_name = 'outlast health check'";

async function configure(server: PostgresqlServer, name: string, value: string): Promise<void> {
  await server.sql(`ALTER SYSTEM SET ${name} = '${value}'`);
  await server.sql("SELECT pg_reload_conf()");
}

async function startStandby({ programs, host }: PostgresqlServer) {
  const stack = new AsyncDisposableStack();
  const root = stack.adopt(await mkdtemp(join(tmpdir(), "outlast-standby-")), removeTree);
  const data = join(root, "data");
  const command = (name: string, ...args: string[]) =>
    asUnprivilegedUser([join(programs, name), "-D", data, ...args]);
  await runCommandOk(command("pg_basebackup", "-h", host, "-U", "admin", "-R", "-c", "fast", "-N"), {
    env: { PGPASSWORD: POSTGRESQL_PASSWORD },
  });
  const server = await startProcess(command("postgres", "-h", STANDBY, "-k", root, "-F"), {
    stdio: "ignore",
  });
  stack.defer(() => server.stop(10_000, "SIGINT"));
  return {
    psql: (text: string) =>
      runCommandOk([join(programs, "psql"), "-h", STANDBY, "-U", "admin", "-c", text, "postgres"], {
        env: { PGPASSWORD: POSTGRESQL_PASSWORD },
      }),
    promote: () => runCommandOk(command("pg_ctl", "promote")),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

test("the remedy's statements make the check pass, with one row and one session", async () => {
  await using server = await startPostgresqlServer(PRIMARY);
  let skippedMs = 0;
  const clock = { ...systemClock, nowMs: () => skippedMs };
  await using probe = await startProbe(urlOf(PRIMARY), POSTGRESQL_PASSWORD, { clock });
  const denied = await probe.failsWith("COMMIT_CHECK_WRITE_DENIED", /does not exist/);
  for (const statement of statementsOf(denied)) await server.sql(statement, "shop");
  await probe.passes();
  const newestSession = async () =>
    (await server.sql(`SELECT pid ${CHECK_SESSIONS} ORDER BY backend_start DESC`))[0];
  const session = await newestSession();
  await probe.passes(20);
  assert.deepEqual(await server.sql("SELECT name FROM outlast_health", "shop"), [{ name: RECORD }]);
  assert.deepEqual(await newestSession(), session);

  // Only a new session sees this setting.
  await server.sql("ALTER DATABASE shop SET default_transaction_read_only = on");
  skippedMs += SESSION_MAX_AGE_MS;
  await probe.failsWith("COMMIT_CHECK_READ_ONLY");
  await probe.setPassword(WRONG_PASSWORD);
  await probe.failsWith("COMMIT_CHECK_LOGIN_REFUSED");
});

test("a primary without its synchronous standby fails, and only one backend keeps waiting", async () => {
  await using server = await startPostgresqlServer(PRIMARY);
  await server.sql(`${SET_UP}; ALTER ROLE app SET synchronous_commit = local`, "shop");
  await using probe = await startProbe(urlOf(PRIMARY), POSTGRESQL_PASSWORD, IMPATIENT);
  await probe.eventuallyPasses();
  await configure(server, "synchronous_standby_names", "absent");
  for (let count = 0; count < 4; count += 1)
    await probe.eventuallyFailsWith("COMMIT_CHECK_NOT_ACKNOWLEDGED", /synchronous standby/);
  await until("one backend", 30_000, async () => (await server.sql(`SELECT ${CHECK_SESSIONS}`)).length === 1);
  await configure(server, "synchronous_standby_names", "");
  await probe.eventuallyPasses();
});

test("a table that is defined differently is a configuration error", async () => {
  await using server = await startPostgresqlServer(PRIMARY);
  await using probe = await startProbe(urlOf(PRIMARY), POSTGRESQL_PASSWORD);
  for (const setUp of [
    SET_UP.replace("TABLE", "UNLOGGED TABLE"),
    SET_UP.replace("PRIMARY KEY", ""),
    SET_UP.replace("name text", "name varchar(5)"),
    SET_UP.replace("checked_at text", "checked_at bigint"),
    SET_UP.replace("NOT NULL", ", id int NOT NULL"),
    `${SET_UP.replace("PRIMARY KEY", "UNIQUE")}; CREATE PUBLICATION everything FOR ALL TABLES`,
  ]) {
    await server.sql(`DROP TABLE IF EXISTS outlast_health; ${setUp}`, "shop");
    await probe.failsWith("COMMIT_CHECK_TABLE_UNUSABLE");
  }
});

test("with remote_apply, a primary fails while its standby's replay is paused", async () => {
  await using primary = await startPostgresqlServer(PRIMARY, 5432, ["synchronous_commit=remote_apply"]);
  await primary.sql(SET_UP, "shop");
  await using standby = await startStandby(primary);
  await configure(primary, "synchronous_standby_names", "*");
  await using probe = await startProbe(urlOf(PRIMARY), POSTGRESQL_PASSWORD, IMPATIENT);
  await probe.eventuallyPasses();
  await standby.psql("SELECT pg_wal_replay_pause()");
  await probe.eventuallyFailsWith("COMMIT_CHECK_NOT_ACKNOWLEDGED", /synchronous standby/);
  await standby.psql("SELECT pg_wal_replay_resume()");
  await probe.eventuallyPasses();
});

test("DNS follows the primary, keeps its route through a common mistake, and withdraws it without a primary", async () => {
  await using primary = await startPostgresqlServer(PRIMARY);
  await primary.sql(SET_UP, "shop");
  await using standby = await startStandby(primary);
  await using balancers = await startBalancers({ paris: urlOf(PRIMARY), frankfurt: urlOf(STANDBY) });
  const { settles, passwordFile, failingFrontEnds } = balancers;
  await writeFile(passwordFile, POSTGRESQL_PASSWORD);
  const healthy = await settles("paris", []);
  assert.deepEqual([healthy.healthy, ...healthy.sites.map(({ state }) => state)], [true, "up", "read-only"]);
  assert.match(healthy.sites[0]?.because ?? "", /commits without waiting for a replica/);

  await writeFile(passwordFile, WRONG_PASSWORD);
  const held = await settles("paris", [
    "paris COMMIT_CHECK_LOGIN_REFUSED",
    "frankfurt COMMIT_CHECK_LOGIN_REFUSED",
  ]);
  assert.match(held.problems[0]?.what ?? "", /password authentication failed for user "app"/);
  // Any DNS client can read a route's reason.
  assert.doesNotMatch(JSON.stringify(held.routes), /"app|authentication/);
  await writeFile(passwordFile, POSTGRESQL_PASSWORD);
  await primary.sql("REVOKE ALL ON outlast_health FROM app", "shop");
  await settles("paris", ["paris COMMIT_CHECK_WRITE_DENIED", "frankfurt COMMIT_CHECK_READ_ONLY"]);
  await primary.sql(GRANT, "shop");
  await settles("paris", []);

  failingFrontEnds.add("frankfurt");
  await settles("paris", ["frankfurt TARGET_DOWN"]);
  failingFrontEnds.clear();
  assert.deepEqual(
    (await primary.sql("SELECT name FROM outlast_health ORDER BY name", "shop")).map(({ name }) => name),
    ["shop/frankfurt/paris", "shop/gateway/eu/paris", "shop/paris/paris"],
  );

  await primary.stop();
  await settles(null, ["paris COMMIT_CHECK_UNREACHABLE", "frankfurt COMMIT_CHECK_READ_ONLY"]);
  await standby.promote();
  await settles("frankfurt", ["paris COMMIT_CHECK_UNREACHABLE"]);
  for (const secret of [POSTGRESQL_PASSWORD, encodeURIComponent(POSTGRESQL_PASSWORD), WRONG_PASSWORD])
    assert.ok(!balancers.output.join().includes(secret));
});

test("with singlePrimary, a standby that is promoted beside its primary fails the status", async () => {
  await using primary = await startPostgresqlServer(PRIMARY);
  await primary.sql(SET_UP, "shop");
  await using standby = await startStandby(primary);
  await using balancers = await startBalancers({ paris: urlOf(PRIMARY), frankfurt: urlOf(STANDBY) }, true);
  await writeFile(balancers.passwordFile, POSTGRESQL_PASSWORD);
  await balancers.settles("paris", []);
  await standby.promote();
  const split = await balancers.settles("paris", [
    "frankfurt COMMIT_CHECK_SPLIT_BRAIN",
    "paris COMMIT_CHECK_SPLIT_BRAIN",
  ]);
  assert.equal(split.healthy, false);
  await configure(primary, "default_transaction_read_only", "on");
  await balancers.settles("frankfurt", []);
});
