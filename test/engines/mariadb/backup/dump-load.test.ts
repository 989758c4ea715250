// Loads dumps, also with an interruption, and compares what the load computes again with the source.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { BackupRecord } from "../../../../src/core/backup.ts";
import type { BackupRepository } from "../../../../src/engines/backup/repository-contract.ts";
import { mariadbBackupDriver as driver } from "../../../../src/engines/mariadb/backup/driver.ts";
import { dumpLines } from "../../../../src/engines/mariadb/backup/restore/dump-lines.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { generatedWriteProblems } from "../../../../src/storage/backup/catalogue/problems.ts";
import { restoreAndVerify } from "../../../../src/storage/backup/restore/restore-test.ts";
import { withRestoreSteps } from "../../../../src/storage/backup/restore/progress.ts";
import type { MysqlServer } from "../../targets/servers/mysql-server.ts";
import { failsWith } from "./model/rig.ts";
import { rig, startServer } from "./spool-rig.ts";

type Queryable = Pick<MysqlServer, "sql">;
const create = (table: string, column: string, options = "") => [
  `CREATE TABLE \`${table}\` (n int, v char(60) AS (n / 7) VIRTUAL, x ${column} STORED) ${options}`,
  `INSERT INTO \`${table}\` (n) VALUES (1), (NULL), (100)`,
];
const choiceOf = (backup: BackupRecord) => ({ backup, logs: [], to: null });

test("a stored column that depends on the time zone through a virtual one is reported if the load changes it", async () => {
  await using server = await startServer();
  const dated = (table: string, zone: string) => [
    `CREATE TABLE ${table} (t timestamp NULL, v datetime AS (t) VIRTUAL, x date AS (date(v)) STORED)`,
    `SET time_zone = '${zone}'`,
    `INSERT INTO ${table} (t) VALUES ('2027-01-01 00:30')`,
  ];
  await server.sql("USE shop", ...dated("london", "+00:00"), ...dated("tokyo", "+09:00"));
  const { problems = [] } = await rig.restore(choiceOf(await rig.take(server, "indirect")));
  assert.deepEqual(
    problems.map(({ code, what }) => [code, /`shop`\S+/.exec(what)?.[0]]),
    [["GENERATED_VALUES_DIFFER", "`shop`.`tokyo`.`x`"]],
  );
  assert.match(generatedWriteProblems(await rig.records("indirect"))[0]?.what ?? "", /shop\.london\.x/);
  await rig.take(server, "indirect", ["column shop.london.x"]);
  assert.match(generatedWriteProblems(await rig.records("indirect"))[0]?.what ?? "", /shop\.tokyo\.x/);
  await server.sql("DROP TABLE shop.tokyo");
  await rig.take(server, "indirect", ["column shop.london.x"]);
  assert.deepEqual(generatedWriteProblems(await rig.records("indirect")), []);
});

test("exactly the stored divisions that a load changes are reported", async () => {
  await using server = await startServer(["div-precision-increment=6"]);
  const types = [
    "char(60)",
    "double",
    "float",
    "decimal(40, 30)",
    "decimal(9, 2)",
    "int",
    "double(9, 3)",
    "text",
    "time(6)",
  ];
  await server.sql(
    "USE shop",
    ...types.flatMap((type) => create(`global ${type}`, `${type} AS (n / 7)`)),
    ...create("global point", "point AS (point(n / 7, 0))"),
    "SET div_precision_increment = 12",
    ...types.flatMap((type) => create(`session ${type}`, `${type} AS (n / 7)`)),
    ...create("größe", "char(60) AS (v)"),
    ...create("history", "char(60) AS (n / 7)", "WITH SYSTEM VERSIONING"),
    "DELETE FROM history",
    ...create("empty", "char(60) AS (n / 7)").slice(0, 1),
    ...create("sum", "int AS (n + 7)"),
  );
  const backup = await rig.take(server, "divisions");
  assert.equal(backup.file, "copy.sql");
  const { problems = [], run } = await rig.restore(choiceOf(backup));
  await using copy = await run();
  const different: string[] = [];
  for (const { Tables_in_shop: name } of await server.sql("SHOW TABLES FROM shop")) {
    if (name === "orders") continue;
    const text = `SELECT HEX(CONCAT(x)) FROM shop.\`${String(name)}\` ${name === "history" ? "FOR SYSTEM_TIME ALL" : ""}`;
    const rowsOf = async ({ sql }: Queryable) => JSON.stringify(await sql(text));
    if ((await rowsOf(server)) !== (await rowsOf(copy))) different.push(String(name));
  }
  for (const name of ["größe", "history", "session char(60)"]) assert.ok(different.includes(name), name);
  for (const name of ["global char(60)", "session decimal(9, 2)"]) assert.ok(!different.includes(name), name);
  assert.deepEqual(
    problems
      .map(
        ({ code, severity = "failing", what }) => `${/`shop`\.`(.+?)`/.exec(what)?.[1]} ${code} ${severity}`,
      )
      .sort(),
    different.map((name) => `${name} GENERATED_VALUES_DIFFER failing`).sort(),
  );
  const task = { ...rig.task(server, "divisions"), driver, clock, choice: choiceOf(backup), queries: [] };
  await assert.rejects(
    restoreAndVerify({ ...task, directory: await rig.newDirectory(), isRestoreTest: true }),
    failsWith("GENERATED_VALUES_DIFFER"),
  );
});

/** The client gets the statements up to the first line that matches, and the restore then fails. */
const interruptedAfter = (lastLine: RegExp): BackupRepository => ({
  ...rig.repository,
  async stream(snapshot, path, command, options) {
    const { transform } = options;
    if (transform === undefined) return await rig.repository.stream(snapshot, path, command, options);
    await rig.repository.stream(snapshot, path, command, {
      ...options,
      async *transform(dump) {
        let isCut = false;
        for await (const { bytes, line } of dumpLines(transform(dump) as AsyncIterable<Buffer>, () => true)) {
          if (!isCut) yield bytes;
          isCut ||= lastLine.test(line);
        }
      },
    });
    throw new Error("interrupted");
  },
});

test("an interrupted load keeps the events' times and still reports a changed division", async (t) => {
  const zone = process.env["TZ"];
  t.after(() => (zone === undefined ? delete process.env["TZ"] : Object.assign(process.env, { TZ: zone })));
  process.env["TZ"] = "Europe/Berlin";
  await using server = await startServer();
  await server.sql(
    "CREATE DATABASE app",
    "USE app",
    "SET div_precision_increment = 12",
    ...create("ratio", "char(60) AS (n / 7)"),
    "CREATE TABLE app.totals (n int)",
    ...["app", "mysql", "shop"].map(
      (name) => `CREATE EVENT ${name}.once ON SCHEDULE AT '2037-07-01 10:00' DO SET @a = 1`,
    ),
  );
  const choice = choiceOf(await rig.take(server, "resumed"));
  process.env["TZ"] = "UTC";
  const directory = await rig.newDirectory();
  const task = { ...rig.task(server, "resumed"), choice, directory, progressFile: `${directory}.steps` };
  const restore = (repository: BackupRepository, queries = [{ database: "shop", text: "SELECT 1" }]) =>
    withRestoreSteps(task, (resumableSteps) =>
      driver.restore({ ...task, repository, resumableSteps, queries }),
    );
  const events = "SELECT GROUP_CONCAT(db, status, execute_at ORDER BY db) AS value FROM mysql.event";
  const leftovers = "SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_NAME LIKE 'outlast%events'";
  const queries = [events, leftovers].map((text) => ({ database: "shop", text }));

  for (const lastLine of [
    /^CREATE TABLE mysql.outlast_dumped_events/,
    /^-- Dumping routines for database 'shop'/,
    /^RENAME TABLE mysql.event/,
  ])
    await assert.rejects(restore(interruptedAfter(lastLine)), /interrupted/);
  await assert.rejects(restore(rig.repository, [{ database: "shop", text: "selct" }]), /QUERY_REFUSED/);
  const { value, wasResumed } = await restore(rig.repository, queries);
  assert.ok(wasResumed);
  assert.deepEqual(value.answers, [(await server.sql(events))[0]?.["value"], "0"]);
  assert.deepEqual(
    value.problems?.map(({ code }) => code),
    ["GENERATED_VALUES_DIFFER"],
  );
});
