// Rehearses PostgreSQL from each kind of backup, beside the live server that the backups came from.
import assert from "node:assert/strict";
import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { globSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../engines/targets/servers/postgresql-server.ts";
import { startPgbackrestRig } from "../../storage/backup/pgbackrest/rig.ts";
import { NET } from "../../support/loopback.ts";
import { checkOutcomes, createRehearsalRig, type RehearsalRig } from "./rig.ts";
import { zeroSector } from "../../../src/platform/runtime/files/zero-sector.ts";

let rig: RehearsalRig;
let live: PostgresqlServer;
let socketDirectory: string;

const psql = (connection: string, statement: string) => [
  join(live.programs, "psql"),
  "-XAtw",
  connection,
  "-c",
  statement,
];
const shell = (script: string) =>
  runCommandOk(["sh", "-ec", script], {
    cwd: rig.root,
    env: {
      PATH: `${live.programs}:${process.env["PATH"]}`,
      PGHOST: live.host,
      PGUSER: "admin",
      PGPASSWORD: POSTGRESQL_PASSWORD,
    },
  });

before(async () => {
  rig = await createRehearsalRig();
  live = await startPostgresqlServer(`127.${NET}.0.1`, 5432, ["log_connections=on", "wal_level=logical"], {
    "postgresql.auto.conf": "shared_preload_libraries = 'pg_stat_statements'\n",
  });
  socketDirectory = join(live.data, "..", "s");
  await live.sql(`CREATE ROLE "Read, ""only""" LOGIN; ALTER DATABASE shop SET work_mem = '7MB'`);
  await live.sql(
    `CREATE EXTENSION dblink; CREATE EXTENSION pg_stat_statements; ALTER TABLE orders OWNER TO app; INSERT INTO orders VALUES (2), (3);
     CREATE TABLE customers AS SELECT 'private-' || n AS name, now() - interval '3 hours' AS created FROM generate_series(1, 2000) n;
     GRANT SELECT ON customers TO "Read, ""only"""`,
    "shop",
  );
  await rig.backUp(
    `postgres://admin:${encodeURIComponent(POSTGRESQL_PASSWORD)}@${live.host}/postgres?sslmode=disable`,
    "shop",
  );
});
after(async () => {
  await live[Symbol.asyncDispose]();
  await rig[Symbol.asyncDispose]();
});

test("with only a repository, every table is read", async () => {
  const { code, all, status } = await rig.run([rig.repository, "--password-file", rig.passwordFile]);
  assert.equal(code, 0, all);
  assert.deepEqual(
    status.checks.map(({ output }) => output),
    ["2 003 rows in 2 tables"],
  );
  assert.ok(status.phasesMs.fetch > 0 && status.phasesMs.replay > 0 && status.rpoMs !== null);
});

test("the application's unchanged URL leads to the copy, and nothing reaches the live server", async () => {
  const liveLog = () => readFile(join(live.data, "..", "log"), "utf8");
  const logBefore = await liveLog();
  const login = `user=admin password='${POSTGRESQL_PASSWORD}' dbname=shop`;
  const liveAt = { tcp: `host=${live.host} ${login}`, socket: `host=${socketDirectory} ${login}` };
  const url = (password: string) =>
    `postgres://app:${encodeURIComponent(password)}@db.example.com/shop?sslmode=verify-full&sslrootcert=/run/outlast/ca.crt`;
  const { code, all, status, page } = await rig.rehearse({
    databases: [{ name: "shop", from: rig.repository, hosts: ["db.example.com", "10.20.0.5"] }],
    paths: [socketDirectory],
    replaceablePaths: [socketDirectory],
    services: [
      {
        name: "migrate",
        once: true,
        command: psql(url(POSTGRESQL_PASSWORD), "DELETE FROM orders WHERE id = 1"),
      },
    ],
    checks: [
      { name: "deleted", sql: "shop: select count(*) = 2 from orders" },
      { name: "address", command: psql(`host=10.20.0.5 ${login}`, "select 1") },
      { name: "default socket", command: psql("user=app dbname=shop", "select 1") },
      { name: "preloaded", sql: "shop: select count(*) from pg_stat_statements" },
      { name: "wrong password", command: psql(url("outdated"), "select 1") },
      { name: "zero", sql: "shop: select 0.00" },
      { name: "row in an error", sql: "shop: select name::int from customers" },
      { name: "dblink", sql: `shop: select dblink_exec($$${liveAt.tcp}$$, 'DELETE FROM orders')` },
      {
        name: "dblink by socket",
        sql: `shop: select dblink_exec($$${liveAt.socket}$$, 'DELETE FROM orders')`,
      },
      { name: "subscription", sql: `shop: CREATE SUBSCRIPTION s CONNECTION $$${liveAt.tcp}$$ PUBLICATION p` },
      { name: "client", command: psql(liveAt.tcp, "DELETE FROM orders") },
    ],
  });
  assert.equal(code, 1, all);
  const { subscription, ...outcomes } = checkOutcomes(status);
  assert.deepEqual(
    outcomes,
    {
      "every table of shop is readable": true,
      deleted: true,
      address: true,
      "default socket": true,
      preloaded: true,
      "wrong password": "the command exited with code 2",
      zero: 'the query returned "0.00"',
      "row in an error": "the query failed with error 22P02",
      dblink: "the query failed with error 08001",
      "dblink by socket": "the query failed with error 08001",
      client: "the command exited with code 2",
    },
    all,
  );
  assert.match(String(subscription), /error 08006/);
  assert.doesNotMatch(page, /private-1/);
  assert.doesNotMatch((await liveLog()).slice(logBefore.length), /connection received/);
  assert.deepEqual(await live.sql("SELECT count(*)::int FROM orders", "shop"), [{ count: 3 }]);
  assert.match((await liveLog()).slice(logBefore.length), /connection received/);
});

for (const [title, script, hasSettings] of [
  ["a custom archive", "pg_dump -Fc shop >dump", true],
  ["a compressed tar archive", "pg_dump -Ft shop | gzip >dump", true],
  ["a directory", "pg_dump -Fd shop -f dump", true],
  ["a script that first drops everything", "pg_dump --clean shop >dump", false],
  ["a script of the schema public", "pg_dump -n public -e dblink -e pg_stat_statements shop >dump", false],
  [
    "an archive of the schema public",
    "pg_dump -Fc -n public -e dblink -e pg_stat_statements shop >dump",
    true,
  ],
  ["a compressed script", "pg_dump shop | gzip >dump", false],
  [
    "a script of pg_dumpall",
    "psql -c 'CREATE ROLE postgres SUPERUSER LOGIN' postgres; pg_dumpall --clean >dump",
    true,
  ],
] as const)
  test(`${title} is loaded with its owners and grants`, async () => {
    await rm(join(rig.root, "dump"), { recursive: true, force: true });
    await shell(script);
    const timeQuery = "shop: select extract(epoch from max(created)) from customers";
    const { code, all, status } = await rig.rehearse({
      databases: [{ name: "shop", from: "dump", hosts: ["db.example.com"], dump: { timeQuery } }],
      checks: [
        {
          name: "owner",
          command: psql(
            `host=db.example.com user=app password='${POSTGRESQL_PASSWORD}' dbname=shop sslmode=require`,
            "DELETE FROM orders",
          ),
        },
        {
          name: "grant",
          sql: `shop: select has_table_privilege('Read, "only"', 'customers', 'select') and not has_table_privilege('app', 'customers', 'select')`,
        },
        { name: "settings", sql: `shop: select (current_setting('work_mem') = '7MB') = ${hasSettings}` },
      ],
      objectives: { rpo: "4h" },
    });
    assert.equal(code, 0, all);
    assert.equal(Math.floor((status.rpoMs ?? 0) / 3_600_000), 3);
  });

test("the application's role has access to a dump without owners", async () => {
  await shell("rm -rf dump; pg_dump --no-owner shop >dump");
  const user = 'Read, "only"';
  const { code, all } = await rig.rehearse({
    databases: [{ name: "shop", from: "dump", dump: { user } }],
    checks: [{ name: "write", command: psql(`user='${user}' dbname=shop`, "DELETE FROM orders") }],
  });
  assert.equal(code, 0, all);
});

test("an RPO objective is not met by a dump of unknown age", async () => {
  await shell("rm -rf dump; pg_dump -Fc shop >dump");
  const { code, all, status } = await rig.rehearse({
    databases: [{ name: "shop", from: "dump" }],
    objectives: { rpo: "1d" },
  });
  assert.equal(code, 5, all);
  assert.deepEqual(
    status.problems.map((problem) => problem.code),
    ["DATA_AGE_UNKNOWN"],
  );
});

for (const [title, script, cause] of [
  ["ends inside a table's rows", "pg_dump shop | sed '/^private-1000/q' >dump", /truncated/],
  [
    "is a truncated archive",
    "pg_dump -Fc shop >whole; head -c -2000 whole >dump",
    /failed to load: could not (?:read|find block)/,
  ],
  ["is truncated after compression", "pg_dump shop | gzip | head -c -20 >dump", /unexpected end of file/],
  ["has a wrong checksum", "pg_dump -Ft shop | gzip | head -c -8 >dump; printf 12345678 >>dump", /crc error/],
  [
    "has a row that does not load",
    "pg_dump shop | sed 's/^private-7\\t.*/a\\tdoes not exist/' >dump",
    /only to standard error/,
  ],
  ["has only the schema", "pg_dump -s shop >dump", /leaves out the rows of .*customers/],
  ["is empty", ": >dump", /empty/],
  ["was saved by Windows PowerShell", "pg_dump shop | iconv -f UTF-8 -t UTF-16 >dump", /UTF-16/],
  ["has CR as its line end", "pg_dump shop | tr '\\n' '\\r' >dump", /carriage returns/],
] as const)
  test(`a dump that ${title} fails with that cause`, async () => {
    await shell(`rm -rf dump; ${script}`);
    const { code, all, status } = await rig.run(["dump"]);
    assert.equal(code, 1, all);
    assert.match(status.problems[0]?.cause ?? "", cause);
  });

test("a dump that needs a missing extension cannot be tested on this host", async () => {
  await shell("rm -rf dump; pg_dump shop | sed 's/EXISTS dblink/EXISTS absent/' >dump");
  const { code, all, status } = await rig.run(["dump"]);
  assert.equal(code, 3, all);
  assert.match(status.problems[0]?.cause ?? "", /extension "absent" is not available|absent\.control/);
  assert.match(status.problems[0]?.remedy ?? "", /^install the extension/);
});

test("a pgBackRest repository is replayed to its end and left unchanged, and fails without the WAL of its backup", async (t) => {
  await using source = await startPgbackrestRig(t.signal, () => "");
  await source.sql("create table orders as select 1 as id");
  await source.pgbackrest("backup");
  await source.sql("insert into orders values (2)");
  await source.archive();
  await source.stop();
  const digestBefore = await source.digest("repo1");
  const spec = {
    databases: [{ name: "orders", from: "pgbackrest:shop" }],
    checks: [{ name: "rows", sql: "postgres: select count(*) = 2 from orders" }],
  };
  const complete = await rig.rehearse(spec, source.env);
  assert.equal(complete.code, 0, complete.all);
  assert.equal(await source.digest("repo1"), digestBefore);

  const [backup] = JSON.parse((await source.pgbackrest("info", "--output=json")).stdout)[0].backup;
  for (const file of globSync(join(source.root, `repo1/archive/**/${backup.archive.start}-*`)))
    await rm(file);
  const damaged = await rig.rehearse(spec, source.env);
  assert.equal(damaged.code, 1, damaged.all);
  assert.match(damaged.status.problems.map(({ cause }) => cause).join(), new RegExp(backup.archive.start));
});

test("a corrupt index page fails the rehearsal, although every row can be counted", async (t) => {
  await using source = await startPgbackrestRig(t.signal, () => "");
  await source.sql(
    "create table orders (id int primary key); insert into orders select generate_series(1, 1000)",
  );
  await source.sql("checkpoint");
  const index = await source.sql(
    "select current_setting('data_directory') || '/' || pg_relation_filepath('orders_pkey') as file",
  );
  await zeroSector(index, 2 * 8_192 - 512);
  await source.pgbackrest("backup", "--no-checksum-page");
  await source.archive();
  await source.stop();
  const { code, all, status } = await rig.run(["pgbackrest:shop"], source.env);
  assert.equal(code, 1, all);
  assert.deepEqual(
    status.problems.map((problem) => problem.code),
    ["BACKUP_PAGE_DAMAGED"],
  );
});

test("a backup without the server's settings passes with a warning", async () => {
  await rename(join(live.data, "postgresql.conf"), join(rig.root, "postgresql.conf"));
  await rig.backUp(
    `postgres://admin:${encodeURIComponent(POSTGRESQL_PASSWORD)}@${live.host}/postgres?sslmode=disable`,
    "shop",
  );
  await rename(join(rig.root, "postgresql.conf"), join(live.data, "postgresql.conf"));
  const { code, all, status } = await rig.run([rig.repository, "--password-file", rig.passwordFile]);
  assert.equal(code, 0, all);
  assert.deepEqual(
    status.problems.map((problem) => problem.code),
    ["SETTINGS_NOT_BACKED_UP"],
  );
});

test("a physical backup with a library that this host lacks is not tested, and its warnings are shown", async () => {
  await rm(join(live.data, "pg_hba.conf"));
  await writeFile(join(live.data, "postgresql.auto.conf"), "shared_preload_libraries = 'absent'\n");
  await rig.backUp(
    `postgres://admin:${encodeURIComponent(POSTGRESQL_PASSWORD)}@${live.host}/postgres?sslmode=disable`,
    "shop",
  );
  const { code, all, status } = await rig.run([rig.repository, "--password-file", rig.passwordFile]);
  assert.equal(code, 3, all);
  assert.match(status.problems[0]?.cause ?? "", /could not access file "absent"/);
  assert.match(all, /pg_hba\.conf is not completely in the backup/);
  assert.doesNotMatch(all, /connect with/);
});
