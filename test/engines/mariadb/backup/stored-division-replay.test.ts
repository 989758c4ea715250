// Rebuilds tables under another div_precision_increment, restores the binlog, and compares the rows with the source.
import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseBackup } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import type { MysqlServer } from "../../targets/servers/mysql-server.ts";
import { rig, startServer } from "./spool-rig.ts";

const DIVIDING = "(n int, x char(60) AS (n / 7) STORED, KEY k (n))";
/** InnoDB cannot rebuild this table in place. */
const SPATIAL = DIVIDING.replace(
  "KEY k (n)",
  "g point NOT NULL DEFAULT point(0, 0), SPATIAL KEY (g), t text, FULLTEXT (t), FULLTEXT (x)",
);
/** The row is written with the default precision, because MariaDB 11.8 would otherwise replay the INSERT with another result too. */
const create = (table: string, definition = DIVIDING) => [
  "SET @precision = @@div_precision_increment, div_precision_increment = DEFAULT",
  `CREATE TABLE ${table} ${definition}`,
  `INSERT INTO ${table} (n) VALUES (1)`,
  "SET div_precision_increment = @precision",
];
const rebuild = (table: string) => `ALTER TABLE ${table} FORCE, ALGORITHM = COPY`;

/** `steps` run after the base backup, each in its own session. */
async function restoreAfter(workload: string, base: readonly string[], steps: readonly string[][]) {
  await using server = await startServer();
  await using archiver = await rig.follow(server, workload);
  await archiver.archiveBatch();
  await server.sql("USE shop", ...base);
  await rig.take(server, workload);
  for (const step of steps) await server.sql("USE shop", "SET div_precision_increment = 12", ...step);
  await archiver.archiveBatch();
  const choice = chooseBackup(await rig.records(workload), { kind: "latest" });
  assert.ok("backup" in choice);
  const { problems = [], run } = await rig.restore(choice);
  await using copy = await run();
  const different: string[] = [];
  for (const { Tables_in_shop: table } of await server.sql("SHOW TABLES FROM shop")) {
    const rowsOf = async ({ sql }: Pick<MysqlServer, "sql">) =>
      JSON.stringify(await sql(`SELECT * FROM shop.\`${String(table)}\``));
    if ((await rowsOf(server)) !== (await rowsOf(copy))) different.push(String(table));
  }
  for (const { code, severity } of problems)
    assert.deepEqual([code, severity], ["GENERATED_VALUES_DIFFER", "unknown"]);
  const reported = problems.map(({ what }) => /shop\.(.+?)\.x /.exec(what)?.[1] ?? what);
  return { different: different.sort(), reported: reported.sort() };
}

test("every table whose stored division a statement recomputes is reported", async () => {
  const { different, reported } = await restoreAfter(
    "dividing",
    ["altered", "old", "untouched"].flatMap((table) => create(table)),
    [
      ["SET binlog_alter_two_phase = ON", rebuild("shop.`altered`"), rebuild("altered")],
      ["RENAME TABLE old TO renamed", rebuild("renamed")],
      [...create("copied", "LIKE untouched"), rebuild("copied")],
      [
        ...create("indexed", `${DIVIDING} ENGINE = MyISAM`),
        "create unique index u using btree on indexed (n)",
      ],
      [...create("unindexed", `${DIVIDING} ENGINE = MyISAM`), "DROP INDEX k ON shop.unindexed"],
      [...create("optimized", SPATIAL), "OPTIMIZE TABLE orders, optimized"],
      [...create("repaired"), "REPAIR TABLE repaired"],
      ["SET NAMES latin2", ...create("č"), rebuild("č")],
    ],
  );
  const recomputed = "altered copied indexed optimized renamed repaired unindexed č".split(" ");
  // A table that was renamed or copied is reported under both names.
  assert.deepEqual(reported, [...recomputed, "old", "untouched"].toSorted());
  // REPAIR TABLE rebuilds this intact table on MariaDB 11.8, but not on 10.11.
  const isRebuilt = (table: string) => table !== "repaired";
  assert.deepEqual(different.filter(isRebuilt), recomputed.filter(isRebuilt));
});

test("a stored column that takes its quotient from a virtual one is reported", async () => {
  const result = await restoreAfter(
    "indirect",
    create("indirect", "(n int, v char(60) AS (n / 7) VIRTUAL, x char(60) AS (V) STORED)"),
    [[rebuild("indirect")]],
  );
  assert.deepEqual(result, { different: ["indirect"], reported: ["indirect"] });
});

test("tables without a stored division are not reported, whatever their name", async () => {
  const others = {
    Ratio: "(n int, x int AS (n + 1) STORED)",
    übung: "(n int)",
    path: "(n int, x char(9) AS (concat('\\'/', n)) STORED)",
    computed: "(n int, x char(60) AS (n / 7) VIRTUAL)",
    filled: "(n int, x char(60) DEFAULT (n / 7))",
    reused: "(n int)",
  };
  const result = await restoreAfter(
    "plain",
    ["ratio", "größe", "reused"].flatMap((table) => create(table)),
    [
      ["CREATE DATABASE other", "CREATE TABLE other.ratio (n int)", rebuild("other.ratio")],
      ["INSERT INTO ratio (n) VALUES (2)", "ANALYZE TABLE ratio", "DROP TABLE reused"],
      ...Object.entries(others).map(([table, columns]) => [...create(table, columns), rebuild(table)]),
      ["FLUSH LOCAL TABLES"],
    ],
  );
  assert.deepEqual(result, { different: [], reported: ["größe", "ratio", "reused"] });
});
