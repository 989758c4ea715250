// Surveys a real PostgreSQL primary and its standby, as a superuser and as a role without privileges.
import assert from "node:assert/strict";
import { appendFile, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { orThrow } from "../../../src/core/outcome.ts";
import { parseTargetUrl } from "../../../src/engines/connection-string/target-url.ts";
import { surveyPostgresql } from "../../../src/engines/postgresql/target/survey.ts";
import { asUnprivilegedUser } from "../../../src/platform/linux/unprivileged-user.ts";
import { type Clock, systemClock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import {
  outlastCommand,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../src/platform/runtime/process.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "./servers/postgresql-server.ts";

const HOST = `127.${NET}.84.1`;
const STANDBY_PORT = 5433;
const ENCODED_PASSWORD = encodeURIComponent(POSTGRESQL_PASSWORD);
const urlOf = (user: string, port = 5432): string =>
  `postgres://${user}:${ENCODED_PASSWORD}@${HOST}:${port}/shop`;

const NO_AVERAGE = "the average write rate: the statistics were reset less than an hour ago";

const resources = new AsyncDisposableStack();
let server: PostgresqlServer;
let directory: string;

/** The sample lasts one second on this clock, during which `meanwhile` runs. */
function survey(
  url: string,
  meanwhile: () => Promise<unknown> = async () => undefined,
  signal = AbortSignal.timeout(60_000),
) {
  let nowMs = 0;
  const clock: Clock = {
    ...systemClock,
    nowMs: () => nowMs,
    async sleep(ms) {
      await meanwhile();
      nowMs += ms;
    },
  };
  return surveyPostgresql(
    { url: parseTargetUrl(url), env: {}, home: directory, sampleMs: 1_000, clock },
    signal,
  );
}

const isTrue = async (condition: string): Promise<boolean> =>
  (await server.sql(`SELECT ${condition} AS holds`))[0]?.["holds"] === true;
const writeMegabyte = () => server.sql("SELECT pg_logical_emit_message(true, 'test', repeat('x', 1000000))");

before(async () => {
  directory = await mkdtemp(join(tmpdir(), "outlast-survey-"));
  resources.defer(() => removeTree(directory));
  server = resources.use(await startPostgresqlServer(HOST, 5432, ["autovacuum=off"]));
  await server.sql("SELECT pg_stat_reset_shared('wal')");
  const data = join(directory, "standby");
  const source = `${urlOf("admin")}?application_name=london`;
  await runCommandOk(
    asUnprivilegedUser([
      join(server.programs, "pg_basebackup"),
      "-d",
      source,
      "-D",
      data,
      "-R",
      "-N",
      "-c",
      "fast",
    ]),
  );
  const settings = `listen_addresses = '${HOST}'\nport = ${STANDBY_PORT}\nunix_socket_directories = ''\nfsync = off\ncluster_name = london\n`;
  await appendFile(join(data, "postgresql.conf"), settings);
  const standby = await startProcess(asUnprivilegedUser([join(server.programs, "postgres"), "-D", data]), {
    stdio: ["ignore", "ignore", "ignore"],
  });
  resources.defer(() => standby.stop(10_000, "SIGINT"));
  // The base backup's WAL sender may still be listed, and the standby's has no position until its first reply.
  await until("the standby streams", 60_000, () =>
    isTrue("EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming' AND replay_lsn IS NOT NULL)"),
  );
  await until(
    "the standby accepts connections",
    60_000,
    async () => (await survey(urlOf("app", STANDBY_PORT))).kind === "done",
  );
});
after(() => resources.disposeAsync());

const assertNear = (actual: number | null, expected: number): void =>
  assert.ok(
    actual !== null && Math.abs(actual - expected) < expected / 10,
    `${actual} is not near ${expected}`,
  );

test("a superuser reads everything", async () => {
  const found = orThrow(await survey(urlOf("admin"), writeMegabyte));
  const [expected] = await server.sql(
    "SELECT (pg_database_size('shop') + pg_database_size('postgres'))::float8 AS bytes, current_setting('server_version') AS version",
  );
  assert.equal(found.series, String(expected?.["version"]).split(".")[0]);
  assertNear(found.dataBytes, Number(expected?.["bytes"]));
  assertNear(found.sampledBytesPerSecond, 1e6);
  assert.deepEqual(
    [found.role, found.replicas, found.missing],
    ["primary", [{ name: "london", isSynchronous: false }], [NO_AVERAGE]],
  );
});

test("no transaction is open during the sample, and none gets a transaction id", async () => {
  const nextId = () => server.sql("SELECT pg_snapshot_xmax(pg_current_snapshot())::text");
  const first = await nextId();
  let sessions: unknown;
  const poll = async () => {
    sessions = await server.sql(
      "SELECT state FROM pg_stat_activity WHERE application_name = 'outlast init' AND usename = 'admin'",
    );
  };
  orThrow(await survey(urlOf("admin"), poll));
  assert.deepEqual([sessions, await nextId()], [[{ state: "idle" }], first]);
});

test("a role without privileges is told what it cannot see, and a partial size is not reported", async (t) => {
  const found = orThrow(await survey(urlOf("app"), writeMegabyte));
  assertNear(found.sampledBytesPerSecond, 1e6);
  assert.notEqual(found.dataBytes, null);
  assert.deepEqual(found.replicas, [{ name: "london", isSynchronous: null }]);
  assert.deepEqual(found.missing, [NO_AVERAGE, "which replicas are synchronous: grant the role pg_monitor"]);

  await server.sql(
    "REVOKE CONNECT ON DATABASE postgres FROM PUBLIC; REVOKE SELECT ON pg_stat_replication FROM PUBLIC",
    "shop",
  );
  t.after(() =>
    server.sql(
      "GRANT CONNECT ON DATABASE postgres TO PUBLIC; GRANT SELECT ON pg_stat_replication TO PUBLIC",
      "shop",
    ),
  );
  const { dataBytes, replicas, missing } = orThrow(await survey(urlOf("app")));
  assert.deepEqual([dataBytes, replicas], [null, null]);
  assert.match(missing.join(), /data size: .*1 of the databases.*the replicas: permission denied/);
});

test("a provider's own database and an invalid one do not hide the size, and a user's template counts", async (t) => {
  const size = async () => orThrow(await survey(urlOf("app"))).dataBytes ?? assert.fail("no size");
  const without = await size();
  for (const name of ["rdsadmin", "dropped", "golden"]) {
    await server.sql(`CREATE DATABASE ${name}`);
    t.after(async () => {
      await server.sql(`UPDATE pg_database SET datistemplate = false WHERE datname = '${name}'`);
      await server.sql(`DROP DATABASE ${name}`);
    });
  }
  await server.sql(`REVOKE CONNECT ON DATABASE rdsadmin, dropped FROM PUBLIC; ALTER DATABASE golden IS_TEMPLATE true;
    UPDATE pg_database SET datconnlimit = -2 WHERE datname = 'dropped'`);
  const [golden] = await server.sql("SELECT pg_database_size('golden')::float8 AS bytes");
  assertNear((await size()) - without, Number(golden?.["bytes"]));
});

test("a server that refuses its WAL functions, as Aurora does, still reports its size", async (t) => {
  const functions = "FUNCTION pg_stat_get_wal, pg_current_wal_insert_lsn";
  await server.sql(`REVOKE EXECUTE ON ${functions} FROM PUBLIC`, "shop");
  t.after(() => server.sql(`GRANT EXECUTE ON ${functions} TO PUBLIC`, "shop"));
  const { dataBytes, sampledBytesPerSecond, missing } = orThrow(await survey(urlOf("app")));
  assert.deepEqual([dataBytes !== null, sampledBytesPerSecond], [true, null]);
  assert.match(
    missing.join(),
    /^the write rate: permission denied.*the average write rate: permission denied/,
  );
});

test("a standby reports the WAL that it replays", async () => {
  const replayed = async () => {
    await writeMegabyte();
    await until("replay", 60_000, () =>
      isTrue("(SELECT replay_lsn >= pg_current_wal_flush_lsn() FROM pg_stat_replication)"),
    );
  };
  await replayed();
  const found = orThrow(await survey(urlOf("app", STANDBY_PORT), replayed));
  assertNear(found.sampledBytesPerSecond, 1e6);
  assert.deepEqual([found.role, found.replicas], ["standby", null]);
  assert.match(found.missing.join(), /only the primary lists them/);
});

test("a standby whose replay is paused or delayed does not make the primary seem idle", async () => {
  const onStandby = (sql: string) =>
    runCommandOk([join(server.programs, "psql"), "-X", "-d", urlOf("admin", STANDBY_PORT), "-c", sql]);
  await onStandby("SELECT pg_wal_replay_pause()");
  await using paused = new AsyncDisposableStack();
  paused.defer(async () => void (await onStandby("SELECT pg_wal_replay_resume()")));
  const received = async () => {
    await writeMegabyte();
    await until("the standby has the WAL", 60_000, () =>
      isTrue("(SELECT flush_lsn >= pg_current_wal_flush_lsn() FROM pg_stat_replication)"),
    );
  };
  await received();
  assertNear(orThrow(await survey(urlOf("app", STANDBY_PORT), received)).sampledBytesPerSecond, 1e6);
});

test("a standby that loses its primary during the sample reports no rate", async () => {
  const onStandby = (...statements: string[]) =>
    runCommandOk([
      join(server.programs, "psql"),
      "-X",
      "-d",
      urlOf("admin", STANDBY_PORT),
      ...statements.flatMap((sql) => ["-c", sql]),
    ]);
  const streams = (count: number) =>
    until(`${count} standbys stream`, 60_000, () =>
      isTrue(`(SELECT count(*) = ${count} FROM pg_stat_replication WHERE replay_lsn IS NOT NULL)`),
    );
  const file = join(directory, "standby", "postgresql.auto.conf");
  const settings = await readFile(file, "utf8");
  await using detached = new AsyncDisposableStack();
  detached.defer(async () => {
    await writeFile(file, settings);
    await onStandby("SELECT pg_reload_conf()");
    await streams(1);
  });
  const detach = async () => {
    await onStandby("ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()");
    await until("the WAL receiver has stopped", 60_000, async () =>
      /\(0 rows\)/.test((await onStandby("SELECT pid FROM pg_stat_wal_receiver")).stdout),
    );
  };
  const { sampledBytesPerSecond, missing } = orThrow(await survey(urlOf("app", STANDBY_PORT), detach));
  assert.equal(sampledBytesPerSecond, null);
  assert.match(missing.join(), /not streaming/);
});

test("a WAL archiver is not a replica", async () => {
  const archive = await mkdtemp(join(directory, "archive-"));
  const archiver = await startProcess(
    [join(server.programs, "pg_receivewal"), "-d", urlOf("admin"), "-D", archive, "--no-sync"],
    { stdio: ["ignore", "ignore", "ignore"] },
  );
  await using running = new AsyncDisposableStack();
  running.defer(async () => {
    await archiver.stop(10_000, "SIGINT");
    await until("the archiver has left", 60_000, () =>
      isTrue("(SELECT count(*) = 1 FROM pg_stat_replication)"),
    );
  });
  await until("the archiver streams", 60_000, () =>
    isTrue("(SELECT count(*) = 2 FROM pg_stat_replication WHERE state = 'streaming')"),
  );
  assert.deepEqual(orThrow(await survey(urlOf("admin"))).replicas, [
    { name: "london", isSynchronous: false },
  ]);
});

test("a lost connection and an interruption end the survey without a result", async () => {
  const terminate = () =>
    server.sql(
      "SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE application_name = 'outlast init'",
    );
  assert.equal((await survey(urlOf("app"), terminate)).kind, "failed");
  const interrupt = new AbortController();
  assert.equal((await survey(urlOf("app"), async () => interrupt.abort(), interrupt.signal)).kind, "failed");
});

test("outlast init --from fills in the plan, and never shows the password", async () => {
  await writeFile(join(directory, "plan.yaml"), "");
  const options = "--sites a,b,c --distance 5ms --rto 1m --rpo 0 --sample 1 --force".split(" ");
  const init = (url: string) =>
    runCommand(outlastCommand("init", ...options, "--from", url), { cwd: directory, timeoutMs: 60_000 });
  const { code, stdout, stderr } = await init(urlOf("app"));
  assert.equal(code, 0, stderr);
  const plan = await readFile(join(directory, "plan.yaml"), "utf8");
  assert.match(
    plan,
    /replicas: "london".*engine: postgresql\n +version: "1\d"\n +databases: yours[^\n]*\n +dataSize: \d+MiB/s,
  );
  const refused = await init(urlOf("app").replace("correct", "wrong"));
  assert.match(refused.stderr, /outlast: WRONG_PASSWORD /);
  assert.doesNotMatch([stdout, stderr, plan, refused.stdout, refused.stderr].join(), /horse|staple/);
});
