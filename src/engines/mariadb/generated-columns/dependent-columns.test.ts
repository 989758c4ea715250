import assert from "node:assert/strict";
import { test } from "node:test";
import { columnsInStatement, noColumnNames } from "./dependent-columns.ts";
import { unacceptedColumns } from "./setting-free.ts";

function found(...statements: string[]): string {
  const names = noColumnNames();
  return statements.flatMap((text) => columnsInStatement({ database: "app", text }, names).dependent).join();
}
const BASE =
  "CREATE TABLE t (a int, s text, d date, ts timestamp NULL, v int AS (a / 2) VIRTUAL, KEY time (a))";

test("an expression is dependent unless everything in it is listed", () => {
  const added = (expression: string) => found(BASE, `alter table t add x text as (${expression}) persistent`);
  for (const expression of [
    "a * 1.19",
    "concat(lower(`s`), '/', a div 2)",
    "json_value(s, '$.date')",
    "if(ts is null, s, null)",
    "cast(a as decimal(9, 2))",
  ])
    assert.equal(added(expression), "", expression);
  for (const expression of [
    "a / 7",
    "s regexp 'a'",
    "password(s)",
    "concat(TS)",
    'concat("ts")',
    "d + 0",
    "v + 1",
    "year(s)",
    "cast(s as date)",
    "s + interval 1 day",
    "s > {d '2027-01-01'}",
  ])
    assert.equal(added(expression), "app.t.x", expression);
});

test("a definition is found in every form of CREATE and ALTER TABLE", () => {
  const column = "x int AS (a / 7) STORED";
  for (const text of [
    `CREATE OR REPLACE TABLE app.t (a int, ${column}) ENGINE = Aria`,
    "create table if not exists `t` (a int, `x` timestamp generated always as (a) stored)",
    `ALTER IGNORE TABLE t NOWAIT ADD COLUMN IF NOT EXISTS ${column}`,
    `ALTER TABLE t ADD INDEX (a), ADD (b int, ${column})`,
    `SET STATEMENT lock_wait_timeout = 1 FOR ALTER TABLE t MODIFY t.${column}`,
    `/* migration */ ALTER TABLE t CHANGE COLUMN old ${column}`,
  ])
    assert.equal(found(text), "app.t.x", text);
});

test("a change of the columns from which a stored one is computed is found, also after a renaming", () => {
  const harmless = "ALTER TABLE t ADD x text AS (concat(s)) STORED";
  assert.equal(found(BASE, harmless, "ALTER TABLE t MODIFY s timestamp"), "app.t.s");
  assert.equal(found(BASE, harmless, "ALTER TABLE t CHANGE s r datetime"), "app.t.r");
  assert.equal(
    found(BASE, harmless, "ALTER TABLE t RENAME COLUMN s TO r", "ALTER TABLE t MODIFY r time"),
    "app.t.r",
  );
  assert.equal(
    found(BASE, "ALTER TABLE t RENAME COLUMN ts TO r", "ALTER TABLE t ADD x text AS (r) STORED"),
    "app.t.x",
  );
});

test("ordinary migrations are not reported", () => {
  assert.equal(
    found(
      BASE,
      "CREATE TABLE u (d int, total int AS (d * 2) STORED, live int AS (gone IS NULL) STORED, gone datetime)",
      "ALTER TABLE t ADD total int AS (a * 3) STORED, ADD created datetime",
      "ALTER TABLE t MODIFY a bigint, MODIFY total int",
      "ALTER TABLE u MODIFY gone timestamp NULL",
      "ALTER TABLE t ANALYZE PARTITION p",
      "CREATE TABLE w LIKE u",
    ),
    "",
  );
});

test("only a column entry of the plan accepts a column", () => {
  const names = ["app.t.x", "app.t.y", "app.u.x"];
  assert.deepEqual(unacceptedColumns(names, ["column app.t.x", "table app.*"]), ["app.t.y", "app.u.x"]);
  assert.deepEqual(unacceptedColumns(names, ["column app.t.*"]), ["app.u.x"]);
});
