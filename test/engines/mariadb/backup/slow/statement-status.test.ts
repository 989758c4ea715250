// Tests that the status reports the DDL for which a restore exits with 5 on any host, and no ordinary migration.
import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { test } from "node:test";
import type { BackupRecord } from "../../../../../src/core/backup.ts";
import { lastAffectedStatement } from "../../../../../src/engines/mariadb/backup/findings/altered-tables.ts";
import { mariadbBackupDriver as driver } from "../../../../../src/engines/mariadb/backup/driver.ts";
import { chooseBackup } from "../../../../../src/storage/backup/catalogue/catalogue.ts";
import {
  generatedWriteProblems,
  statementChangeProblems,
} from "../../../../../src/storage/backup/catalogue/problems.ts";
import type { MysqlServer } from "../../../targets/servers/mysql-server.ts";
import { allowPhysical } from "../model/rig.ts";
import {
  leaveSpool,
  order,
  rig,
  signal,
  startNextArchiver,
  startServer,
  untilReceived,
} from "../spool-rig.ts";

const DIVIDING = "(n int PRIMARY KEY, x char(60) AS (n / 7) STORED)";
const USING_ZONE = "ALTER TABLE shop.orders ADD placed datetime DEFAULT now()";

const isReported = (records: readonly BackupRecord[], code = "BINLOG_HAS_STATEMENTS") =>
  [...statementChangeProblems(records), ...generatedWriteProblems(records)].some(
    (problem) => problem.code === code,
  );

async function assertStatusAndRestore(workload: string, isExpected: boolean, code = "BINLOG_HAS_STATEMENTS") {
  const records = await rig.records(workload);
  const choice = chooseBackup(records, { kind: "latest" });
  assert.ok("backup" in choice);
  const { problems = [] } = await rig.restore(choice);
  assert.deepEqual(
    { status: isReported(records, code), restore: problems.some((problem) => problem.code === code) },
    { status: isExpected, restore: isExpected },
  );
}

/** Runs a new archiver for one batch. */
async function archiveOnce(server: MysqlServer, workload: string) {
  await using archiver = await rig.follow(server, workload);
  await archiver.archiveBatch();
}

/** Servers inherit TZ, which then is their system time zone. */
async function restartIn(zone: string, server: MysqlServer) {
  process.env["TZ"] = zone;
  await server.restart();
}

async function startBackedUpServer(workload: string) {
  process.env["TZ"] = "UTC";
  const server = await startServer();
  await archiveOnce(server, workload);
  await rig.take(server, workload);
  return server;
}

const AFFECTED = {
  "AUTO_INCREMENT in a table without a primary key": [
    "CREATE TABLE t (id int, KEY (id))",
    "INSERT INTO t VALUES (NULL)",
    "ALTER TABLE t MODIFY id int AUTO_INCREMENT",
  ],
  "a rebuilt stored division": [
    `CREATE TABLE t ${DIVIDING}`,
    "CREATE INDEX i ON t (x)",
    "RENAME TABLE t TO u",
    "CREATE TABLE t (n int)",
  ],
  "DDL that hides a renumbering": [
    "CREATE TABLE t (id int, KEY (id))",
    "INSERT INTO t VALUES (NULL)",
    "ALTER TABLE t MODIFY id int AUTO_INCREMENT",
    "ALTER TABLE t ADD PRIMARY KEY (id)",
  ],
  "DDL that hides a rebuilt stored division": [
    `CREATE TABLE t ${DIVIDING}`,
    "ALTER TABLE t ADD y int AS (n + 1) STORED",
    "ALTER TABLE t MODIFY x char(60)",
  ],
};

for (const [index, [name, statements]] of Object.entries(AFFECTED).entries())
  test(`the status reports ${name} until a base backup follows`, async () => {
    const workload = `affected-${index}`;
    const code = name.includes("division") ? "GENERATED_VALUES_DIFFER" : "BINLOG_HAS_STATEMENTS";
    await using server = await startBackedUpServer(workload);
    await server.sql("USE shop", ...statements);
    await archiveOnce(server, workload);
    await assertStatusAndRestore(workload, true, code);
    // The next batch supersedes that one, and its archiver finds a harmless table.
    await server.sql("USE shop", "CREATE OR REPLACE TABLE t (id int PRIMARY KEY)", "DROP TABLE IF EXISTS u");
    await archiveOnce(server, workload);
    const records = await rig.records(workload);
    const end = Math.max(...records.map(({ to }) => to));
    assert.ok(
      isReported(
        records.filter(({ kind, to }) => kind === "whole" || to === end),
        code,
      ),
    );
    await rig.take(server, workload);
    assert.ok(!isReported(await rig.records(workload), code));
  });

test("ordinary migrations are not reported, nor later when their tables are gone", async () => {
  await using server = await startBackedUpServer("ordinary");
  await server.sql(
    "USE shop",
    "CREATE TABLE a (id int PRIMARY KEY, v int AS (id / 2) VIRTUAL, s int AS (id + 1) STORED)",
    "CREATE INDEX i ON a (s)",
    "CREATE TABLE b (id int PRIMARY KEY, n int)",
    "ALTER TABLE b MODIFY id bigint AUTO_INCREMENT, RENAME COLUMN n TO m",
    "ALTER TABLE b RENAME TO `c c`",
    "RENAME TABLE a TO old, shop.`c c` TO shop.a",
    "CREATE TABLE keyless (n int)",
    "ALTER TABLE keyless ADD m int",
    "CREATE TABLE removed (id int PRIMARY KEY, n int, KEY i (n))",
    "ALTER TABLE removed DROP KEY i",
    "DROP TABLE removed",
    "CREATE DATABASE scratch",
    "CREATE TABLE scratch.t (n int)",
    "ALTER TABLE scratch.t ADD m int",
    "DROP DATABASE scratch",
    USING_ZONE,
  );
  await archiveOnce(server, "ordinary");
  await server.sql("DROP TABLE shop.a, shop.old");
  await archiveOnce(server, "ordinary");
  await assertStatusAndRestore("ordinary", false);
  await assertStatusAndRestore("ordinary", false, "GENERATED_VALUES_DIFFER");
});

test("a source that cannot be asked makes the status report the statement, and archiving continues", async () => {
  await using server = await startServer();
  const { task } = await leaveSpool(server, "left", () => server.sql("ALTER TABLE shop.orders FORCE"));
  await driver.archiveSpool(task);
  assert.ok(isReported(await rig.records("left")));

  await using archiver = await rig.follow(server, "refused");
  await archiver.archiveBatch();
  await rig.take(server, "refused");
  await server.sql(
    "ALTER TABLE shop.orders FORCE",
    "SET sql_log_bin = 0",
    "REVOKE SELECT, SHOW VIEW, TRIGGER ON *.* FROM backup",
  );
  await archiver.archiveBatch();
  await server.sql(order(2));
  assert.notEqual(await archiver.archiveBatch(), "not-contiguous");
  assert.ok(isReported(await rig.records("refused")));
});

test("a stored column that may use a setting is reported until it is gone or expendable and a base backup follows, also from a spool", async () => {
  await using server = await startServer();
  await server.sql("SET GLOBAL sql_quote_show_create = 0");
  await allowPhysical(server);
  const table = "shop.`größe, netto`";
  const forecast = async () => generatedWriteProblems(await rig.records("written"))[0]?.what ?? null;
  await server.sql(
    `CREATE TABLE ${table} (n int, x char(60) AS (n / 7) STORED)`,
    "CREATE TABLE shop.dated (d date, y int AS (year(d)) STORED)",
    "CREATE TABLE shop.items (n int, total int AS (n * 2) STORED)",
  );
  const { task } = await leaveSpool(server, "written", () =>
    server.sql(`INSERT INTO ${table} (n) VALUES (1)`),
  );
  await driver.archiveSpool(task);
  assert.match((await forecast()) ?? "", /shop\.dated\.y/);

  const expendable = ["column shop.dated.y"];
  await using archiver = await startNextArchiver({ ...task, expendable });
  const afterBatch = async (...statements: string[]) => {
    await server.sql(...statements);
    await archiver.archiveBatch();
    return await forecast();
  };
  assert.match((await afterBatch(`INSERT INTO ${table} (n) VALUES (4)`)) ?? "", /shop\.größe, netto\.x/);
  await rig.take(server, "written", expendable);
  assert.match((await afterBatch(order(3))) ?? "", /größe/);
  assert.ok(!isReported(await rig.records("written")), "a base backup cannot help, so none is scheduled");

  // The remedy works although the batch of the ALTER TABLE has a write after the base backup.
  await server.sql(`ALTER TABLE ${table} MODIFY x char(60)`);
  await rig.take(server, "written", expendable);
  assert.equal(await afterBatch(`INSERT INTO ${table} (n) VALUES (3)`), null);
  assert.equal(await afterBatch("INSERT INTO shop.dated (d) VALUES ('2028-02-29')"), null);
  assert.equal(
    await afterBatch("ALTER TABLE shop.items MODIFY n bigint, ADD more int AS (n + 1) STORED"),
    null,
  );
  await assertStatusAndRestore("written", false);
  await assertStatusAndRestore("written", false, "GENERATED_VALUES_DIFFER");

  // Records from before the first list are unknown only while they are the latest.
  const records = await rig.records("written");
  const end = Math.max(...records.map(({ to }) => to));
  const problemsIfUnlisted = (matches: (to: number) => boolean) =>
    generatedWriteProblems(
      records.map((each) => (matches(each.to) ? { ...each, storedTables: "unlisted" } : each)),
    );
  assert.match(problemsIfUnlisted((to) => to === end)[0]?.what ?? "", /not yet listed/);
  assert.deepEqual(
    problemsIfUnlisted((to) => to < end),
    [],
  );
});

test("a column that was changed while no archiver ran may hide one that used a setting", async () => {
  await using server = await startServer();
  await server.sql("CREATE TABLE shop.t (s varchar(20), x text AS (left(s, 10)) STORED)");
  await archiveOnce(server, "hidden");
  await rig.take(server, "hidden");
  await server.sql("ALTER TABLE shop.t MODIFY s timestamp NULL", "ALTER TABLE shop.t MODIFY x text");
  await archiveOnce(server, "hidden");
  assert.ok(isReported(await rig.records("hidden")));
});

test("a source that never answers delays a batch for a limited time", { timeout: 20_000 }, async () => {
  const tables = new Map([["`shop`.`orders`", { lastRebuild: 7, lastAutoIncrement: 0 }]]);
  const frozen = { displayName: "frozen", connect: () => Promise.withResolvers<never>().promise };
  assert.equal(await lastAffectedStatement(tables, frozen, signal), 7);
});

test("a system time zone that has changed or is unknown is reported once a statement has used it", async () => {
  await using server = await startBackedUpServer("moved");
  await restartIn("Asia/Tokyo", server);
  await server.sql(order(2));
  await archiveOnce(server, "moved");
  assert.ok(!isReported(await rig.records("moved")));
  await server.sql(USING_ZONE);
  await archiveOnce(server, "moved");
  await assertStatusAndRestore("moved", true);

  await rig.take(server, "moved");
  await server.sql("ALTER TABLE shop.orders ADD paid datetime DEFAULT now()");
  await archiveOnce(server, "moved");
  const records = await rig.records("moved");
  assert.ok(!isReported(records));
  const unrecorded = records.map((record) => {
    const { systemTimeZone: _, ...rest } = record;
    return rest;
  });
  assert.ok(isReported(unrecorded));
});

test("a statement is reported if nobody observed the zone of its server run", async () => {
  await using server = await startBackedUpServer("unobserved");
  await restartIn("Asia/Tokyo", server);
  await server.sql("FLUSH BINARY LOGS", USING_ZONE);
  await restartIn("UTC", server);
  await archiveOnce(server, "unobserved");
  // This archiver receives the first file of the present run again.
  await server.sql("INSERT INTO shop.orders (id) VALUES (2)");
  await archiveOnce(server, "unobserved");
  await assertStatusAndRestore("unobserved", true);
});

test("restarts are not reported if every statement ran in an observed server run", async () => {
  await using server = await startBackedUpServer("observed");
  const useZone = (column: string) => server.sql(USING_ZONE.replace("placed", column), "FLUSH BINARY LOGS");
  await useZone("a");
  await server.restart();
  await useZone("b");
  const task = { ...rig.task(server, "observed"), directory: await rig.newDirectory() };
  {
    // This archiver ends before its first batch, so only its spool describes this run.
    await using _archiver = await startNextArchiver(task);
    await untilReceived(server, task.directory);
  }
  await server.restart();
  await server.sql("INSERT INTO shop.orders (id) VALUES (2)");
  await server.restart();
  await useZone("c");
  await using archiver = await startNextArchiver(task);
  await archiver.archiveBatch();
  await assertStatusAndRestore("observed", false);
});

test("a spool that ends before the server run of its archiver does not vouch for the earlier run", async () => {
  await using server = await startBackedUpServer("backlog");
  await restartIn("Asia/Tokyo", server);
  // The start of a run is known to the second.
  await server.sql(USING_ZONE, "DO SLEEP(1)");
  await restartIn("UTC", server);
  const task = { ...rig.task(server, "backlog"), directory: await rig.newDirectory() };
  {
    await using _archiver = await startNextArchiver(task);
    await rm(await untilReceived(server, task.directory));
  }
  await driver.archiveSpool(task);
  await archiveOnce(server, "backlog");
  await assertStatusAndRestore("backlog", true);
});
