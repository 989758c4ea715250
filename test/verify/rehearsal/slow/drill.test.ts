// Drills a plan whose sites start from the backup of a live server, with an application beside the measuring clients.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { appendFile, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { DrillResult } from "../../../../src/core/results/drill-result.ts";
import { packageFile } from "../../../../src/platform/runtime/package-file.ts";
import {
  outlastCommand,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../../src/platform/runtime/process.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../../engines/targets/servers/postgresql-server.ts";
import { editedExample } from "../../../plan/analysis/plans.ts";
import { readProofs } from "../../../../src/storage/proof/store.ts";
import { NET } from "../../../support/loopback.ts";
import { until } from "../../../support/until.ts";
import { createRehearsalRig, type RehearsalRig } from "../rig.ts";

const PRIVATE_ROW = "private-row-7";
const PARIS = "192.0.2.10";
/** Serves the number of customers. With "once", it keeps its first connection for ever. Only with "timeout" do its queries time out. */
const APPLICATION = `import { createServer } from "node:http";
import { createRequire } from "node:module";
const pg = createRequire(${JSON.stringify(packageFile("package.json"))})("pg");
const [port, host, mode] = process.argv.slice(2);
const options = { host, user: "admin", password: process.env.PGPASSWORD, database: "shop", max: 1, connectionTimeoutMillis: 500,
  query_timeout: mode === "timeout" ? 1000 : 0 };
const database = mode === "once" ? new pg.Client(options) : new pg.Pool(options);
database.on("error", (error) => console.error(error.message));
if (mode === "once") await database.connect();
createServer((request, response) => {
  if (request.url === "/static") return response.end("static");
  database.query("UPDATE visits SET count = count + 1 RETURNING (SELECT count(*) FROM customers) AS customers").then(
    ({ rows }) => response.end(rows[0].customers + " customers"),
    (error) => response.writeHead(500).end(error.message),
  );
}).listen(port);`;

let rig: RehearsalRig;
let live: PostgresqlServer;

before(async () => {
  rig = await createRehearsalRig();
  live = await startPostgresqlServer(`127.${NET}.0.1`, 5432, ["log_connections=on"], {
    "postgresql.auto.conf": "shared_preload_libraries = 'pg_stat_statements'\nwork_mem = '7MB'\n",
  });
  await live.sql(
    `CREATE EXTENSION dblink; CREATE EXTENSION pg_stat_statements; CREATE TABLE visits AS SELECT 0 AS count;
     CREATE TABLE customers AS SELECT 'private-row-' || n AS name FROM generate_series(1, 2000) n`,
    "shop",
  );
  await live.sql(
    `CREATE FUNCTION is_unreachable(host text) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
       PERFORM dblink_connect(format('host=%s user=admin dbname=shop connect_timeout=1', host)); RETURN false;
     EXCEPTION WHEN sqlclient_unable_to_establish_sqlconnection THEN
       DECLARE detail text; BEGIN GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL; RETURN detail !~ 'password|FATAL'; END;
     END $$`,
    "shop",
  );
  await live.sql(
    `CREATE FUNCTION crash() RETURNS void LANGUAGE sql
     AS $$ COPY (SELECT) TO PROGRAM 'kill -QUIT $(head -n 1 postmaster.pid)'; SELECT pg_sleep(10) $$`,
    "shop",
  );
  const tablespace = join(live.data, "..", "tablespace");
  await live.sql(`COPY (SELECT) TO PROGRAM 'mkdir ${tablespace}'`);
  await live.sql(`CREATE TABLESPACE fast LOCATION '${tablespace}'`);
  await live.sql("ALTER TABLE visits SET TABLESPACE fast", "shop");
  // As in Debian's default configuration, these name files and directories that the lab does not have.
  await appendFile(
    join(live.data, "postgresql.conf"),
    "ssl_key_file = '/etc/ssl/private/absent.key'\nexternal_pid_file = '/var/run/postgresql/main.pid'\n",
  );
  const url = `postgres://admin:${encodeURIComponent(POSTGRESQL_PASSWORD)}@${live.host}`;
  await rig.backUp(`${url}/postgres?sslmode=disable`, "shop");
  await runCommandOk([
    join(live.programs, "pg_dump"),
    "-Fc",
    "-f",
    join(rig.root, "shop.dump"),
    `${url}/shop`,
  ]);
  await writeFile(join(rig.root, "application.mjs"), APPLICATION);
  await writeFile(
    join(rig.root, "plan.yaml"),
    editedExample("postgresql-yours", { "sites.0.address": PARIS, "objectives.0.rto": "20s" }),
  );
});
after(async () => {
  await live[Symbol.asyncDispose]();
  await rig[Symbol.asyncDispose]();
});

const service = (name: string, port: number, ...args: string[]) => ({
  name,
  command: [process.execPath, join(rig.root, "application.mjs"), port, ...args],
  ready: { http: `http://localhost:${port}/static` },
});
const customersAt = (name: string, port: number) => ({
  name,
  http: `http://localhost:${port}/`,
  contains: "2000 customers",
});

async function drillCommand(scenario: string, from: string, spec: object, args: readonly string[]) {
  const file = await rig.writeRehearsal({
    databases: [{ name: "shop", from, hosts: ["db.example.com"] }],
    paths: [join(rig.root, "application.mjs"), packageFile("node_modules")],
    replaceablePaths: [join(rig.root, "application.mjs"), packageFile("node_modules")],
    environment: { PGPASSWORD: POSTGRESQL_PASSWORD },
    ...spec,
  });
  const options = ["--directory", rig.copies, "--before", "2", "--after", "2", "--rate", "10", "-o", "json"];
  return outlastCommand(
    "drill",
    "run",
    scenario,
    "-f",
    "plan.yaml",
    "--from-backup",
    file,
    ...options,
    ...args,
  );
}

async function drill(...parameters: Parameters<typeof drillCommand>) {
  const { code, stdout, stderr } = await runCommand(await drillCommand(...parameters), {
    cwd: rig.root,
    env: { PRODUCTION_SECRET: "in the caller's environment" },
    timeoutMs: 400_000,
  });
  assert.deepEqual(rig.leftovers(), { copies: [], processes: [] }, stderr);
  const parsed = stdout === "" ? null : JSON.parse(stdout);
  return { code, stderr, result: (parsed?.items?.[0] ?? parsed) as DrillResult };
}

test("the application recovers on the restored data, with its settings, and nothing reaches the live server", async () => {
  const liveConnections = async () =>
    (await readFile(join(live.data, "..", "log"), "utf8")).split("connection received").length - 1;
  const socketDirectory = join(live.data, "..", "s");
  const connectionsBefore = await liveConnections();
  assert.ok(connectionsBefore > 0);
  const { code, stderr, result } = await drill(
    "lose-site-with-disks",
    rig.repository,
    {
      services: [
        service("by-address", 8001, "db.example.com"),
        service("by-dns", 8002, "shop.example.test", "timeout"),
      ],
      checks: [
        customersAt("through the virtual IP", 8001),
        customersAt("through DNS", 8002),
        {
          name: "settings and extensions",
          sql: "shop: select current_setting('work_mem') = '7MB' and exists (select from pg_stat_statements)",
        },
        {
          name: "isolation",
          sql: `shop: select is_unreachable('${live.host}') and is_unreachable('${socketDirectory}')
            and pg_stat_file('${rig.passwordFile}', true) is null
            and position('PRODUCTION_SECRET' in pg_read_binary_file('/proc/self/environ')) = 0`,
        },
      ],
    },
    [],
  );
  const { application, objectives, lostAcknowledgedWrites, environment, reasons } = result?.status ?? {};
  assert.equal(code, 0, `${stderr}${reasons?.join()}\n${JSON.stringify(application)}`);
  assert.equal(lostAcknowledgedWrites, 0);
  assert.notEqual(result.status.timeToFullRedundancyMs, null, stderr);
  assert.deepEqual(
    application?.checks.map(({ wasAffected, wasFailingAtHeal }) => [wasAffected, wasFailingAtHeal]),
    Array(4).fill([true, false]),
  );
  assert.equal(objectives.find(({ name }) => name === "application's outage")?.met, true);
  assert.match(environment?.disks[0] ?? "", /directory on this machine's disk/);
  assert.match(result.spec.userData?.limitations?.[0] ?? "", /^Not from a backup: .*application\.mjs/);
  assert.match(result.spec.userData?.sources[0]?.backup ?? "", /^\d{8}-/);
  assert.equal(await liveConnections(), connectionsBefore);

  const evidence = join(rig.root, "evidence", result.metadata.id);
  assert.match(readFileSync(join(evidence, "report.html"), "utf8"), /checks passed again after/);
  for (const entry of globSync("**", { cwd: evidence, withFileTypes: true }).filter((each) =>
    each.isFile(),
  )) {
    const text = readFileSync(join(entry.parentPath, entry.name), "utf8");
    assert.ok(!text.includes(PRIVATE_ROW) && !text.includes(POSTGRESQL_PASSWORD), entry.name);
  }
});

test("an application that keeps its connection, or is tied to the lost site, never reconnects", async () => {
  const { code, stderr, result } = await drill(
    "lose-site",
    rig.repository,
    {
      services: [service("once", 8001, "db.example.com", "once"), service("tied", 8002, PARIS, "timeout")],
      checks: [customersAt("once", 8001), customersAt("tied", 8002)],
    },
    ["--hold", "6"],
  );
  assert.equal(code, 1, stderr);
  const { application, objectives } = result.status;
  assert.deepEqual(
    application?.checks.map(({ passedAfterMs }) => passedAfterMs),
    [null, null],
  );
  assert.deepEqual(
    objectives.filter(({ met }) => met === false).map(({ name, measured }) => [name, measured]),
    [["application", "never reconnected"]],
    result.status.reasons.join("\n"),
  );
  assert.match(stderr, /the log of once/);
  assert.notEqual(result.status.timeToFullRedundancyMs, null, "the adopted site did not rejoin");
});

test("a check that fails before the fault ends the drill", async () => {
  const checks = [{ name: "there are refunds", sql: "shop: select count(*) from customers where name = ''" }];
  const { code, stderr } = await drill("lose-site", "shop.dump", { checks }, []);
  assert.equal(code, 1, stderr);
  assert.match(stderr, /REHEARSAL_CHECK_FAILED[^]*there are refunds/);
  assert.doesNotMatch(stderr, /Paris lost/);
});

test("a check that fails in an outage before the fault is not blamed on the backup", async () => {
  const checks = [{ name: "the primary crashes", sql: "shop: select crash()" }];
  const { code, stderr } = await drill("lose-site", "shop.dump", { checks }, []);
  assert.equal(code, 3, stderr);
  assert.match(stderr, /LAB_NOT_SERVING the lab had an outage before the fault/);
});

test("a database that commits asynchronously leaves an RPO of zero unproven", async () => {
  await live.sql("ALTER DATABASE shop SET synchronous_commit = off");
  const url = `postgres://admin:${encodeURIComponent(POSTGRESQL_PASSWORD)}@${live.host}/shop`;
  await runCommandOk([join(live.programs, "pg_dump"), "-Fc", "-f", join(rig.root, "weak.dump"), url]);
  const { code, stderr, result } = await drill("kill-agent", "weak.dump", {}, ["--hold", "2"]);
  assert.equal(code, 5, stderr);
  assert.match(result.status.reasons.join(), /the database shop overrides synchronous_commit/);
});

test("Ctrl-C leaves nothing, and the next run removes what kill -9 left", async () => {
  for (const signal of ["SIGKILL", "SIGINT"] as const) {
    const child = await startProcess(await drillCommand("lose-site", "shop.dump", {}, []), {
      cwd: rig.root,
      stdio: ["ignore", "ignore", "pipe"],
    });
    let stderr = "";
    child.process.stderr?.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
    await until("the clients", 200_000, () => {
      assert.equal(child.process.exitCode, null, stderr);
      return stderr.includes("starting clients");
    });
    child.process.kill(signal);
    const { code } = await child.exited;
    await until("the end of all processes", 30_000, () => rig.leftovers().processes.length === 0);
    assert.deepEqual(
      { code, copies: rig.leftovers().copies.length },
      signal === "SIGINT" ? { code: 130, copies: 0 } : { code: null, copies: 1 },
      stderr,
    );
  }
});

test("a scheduled drill does not pass on a stale backup or beside live files", async () => {
  const [records, uploads] = [join(rig.root, "records"), join(rig.root, "uploads")];
  for (const directory of [records, uploads]) await mkdir(directory);
  await writeFile(join(uploads, "contract.pdf"), "in no backup");
  const proof = { records, schedule: { cron: "0 3 * * *", fromBackup: join(rig.root, "rehearsal.yaml") } };
  await writeFile(
    join(rig.root, "scheduled.yaml"),
    editedExample("postgresql-yours", { proof, "objectives.0.rto": "60s" }),
  );
  const spec = { paths: [uploads], checks: [{ name: "files", command: "true" }], objectives: { rpo: "1s" } };
  const { code, stderr, result } = await drill("lose-site", rig.repository, spec, ["-f", "scheduled.yaml"]);
  assert.equal(code, 5, stderr);
  assert.match(result.status.reasons.join(), /LIVE_DATA_EXPOSED.*REHEARSAL_BACKUP_STALE/);
  const stored = await readProofs({ kind: "folder", path: records }, AbortSignal.timeout(60_000));
  assert.deepEqual(
    [
      stored.records[0]?.result.outcome,
      stored.records[0]?.scope.data,
      stored.schedules[0]?.schedule?.needsUserData,
    ],
    ["inconclusive", "user", true],
  );
});
