import assert from "node:assert/strict";
import { test } from "node:test";
import { isStatementChange } from "./statement-changes.ts";

test("a change is recognised behind comments and prefixes", () => {
  for (const text of [
    "insert into t values (uuid())",
    "/* app:42 */ -- note\n UPDATE t SET a = 'CREATE'",
    "/*!40000 REPLACE INTO t VALUES (1) */",
    "SET STATEMENT max_statement_time=1 FOR DELETE FROM t LIMIT 1",
    "ANALYZE FORMAT=JSON UPDATE t SET a = 1",
    "SELECT `shop`.`next_id`()",
    "CREATE OR REPLACE TABLE t (a int) AS SELECT rand()",
    "CREATE TABLE t AS VALUES (uuid())",
    "ALTER TABLE t ADD id char(36) DEFAULT UUID()",
    "--\nDELETE FROM `shop`.`orders`",
    "SET STATEMENT a=1 FOR SET STATEMENT b=1 FOR INSERT INTO t VALUES (1)",
    `/* ${"x".repeat(70_000)} */ INSERT INTO t VALUES (1)`,
    `INSERT INTO t VALUES ('${'{\\"a\\":\\"b\\"},'.repeat(10_000)}')`,
    `INSERT INTO t VALUES ('${"x".repeat(5_000_000)}')`,
  ])
    assert.equal(isStatementChange(text), true, text.slice(0, 80));
});

test("what a server logs as text in row format is no change", () => {
  for (const text of [
    "BEGIN",
    "ROLLBACK TO `insert`",
    "XA END X'78',X'',1",
    "/* insert */ ALTER TABLE t ADD b int",
    "CREATE TABLE `select` (a int COMMENT 'it\\'s a select')",
    "CREATE VIEW v AS SELECT 1",
    "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW INSERT INTO u SELECT 1",
    "GRANT SELECT, INSERT ON *.* TO app",
    "ANALYZE TABLE t",
    "CREATE TABLE shop.select (préselect int, a$select int, id uuid DEFAULT uuid())",
    "CREATE TABLE t (a int) PARTITION BY LIST (a) (PARTITION p VALUES IN (1))",
    "ALTER TABLE t ADD id uuid, ADD at datetime DEFAULT now()",
    "ALTER TABLE t ALTER id SET DEFAULT uuid()",
  ])
    assert.equal(isStatementChange(text), false, text);
});
