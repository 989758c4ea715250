// Runs ALTER TABLE statements on a real server, restores its binlog, and compares the rows: every difference must be reported.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createConnection } from "mysql2/promise";
import { isStatementChange } from "../../../../src/engines/mariadb/backup/binlog/statement-changes.ts";
import { chooseBackup } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import type { MysqlServer } from "../../targets/servers/mysql-server.ts";
import { rig, startServer } from "./spool-rig.ts";

/** A statement on the table `t`, after any that prepare its session or its table. */
type Case = string | readonly string[];

const withDefault = (value: string) => `ALTER TABLE t ADD x varchar(200) DEFAULT ${value}`;

const DIFFERENT: readonly Case[] = [
  ...[
    "rand()",
    "(1 + `rand`())",
    "{fn rand()}",
    "CASE WHEN id THEN rand() END",
    "(concat('a', /*!50000 uuid() */))",
    "sysdate(6)",
    "nextval(s)",
    "NEXT VALUE FOR s",
    "user()",
    "CURRENT_USER",
    "@@socket",
  ].map(withDefault),
  ["SET @v = 5", withDefault("@v")],
  ["SET sql_mode = ORACLE", withDefault("s.nextval")],
  ["SET sql_mode = ORACLE", withDefault('"s".nextval')],
  ["SET sql_mode = ORACLE", withDefault("sysdate")],
  ["SET default_week_format = 3", withDefault("week('2021-01-03')")],
  ["SET div_precision_increment = 10", "ALTER TABLE t ADD x char(80) AS (id / 7) STORED"],
  ["SET sql_mode = NO_BACKSLASH_ESCAPES", `${withDefault("'\\'")}, ADD y double DEFAULT rand() COMMENT '\\'`],
  ["SET sql_mode = ANSI_QUOTES", 'ALTER TABLE t ADD "x\\" double DEFAULT rand()'],
  "ALTER TABLE t ADD (x int, y double DEFAULT rand())",
  "ALTER TABLE t ADD x double, ALTER x SET DEFAULT rand()",
  "ALTER TABLE t ADD x double, MODIFY x double DEFAULT rand()",
  `ALTER TABLE t /* ${"x".repeat(70_000)} */ ADD x uuid DEFAULT uuid()`,
  "ALTER TABLE t ADD x int AUTO_INCREMENT PRIMARY KEY",
  "ALTER TABLE t ADD x serial",
  "ALTER TABLE t MODIFY n int SERIAL DEFAULT VALUE",
  "ALTER TABLE t CHANGE n x int AUTO_INCREMENT, ADD PRIMARY KEY (x)",
  "ALTER IGNORE TABLE t ADD UNIQUE (name)",
  `ALTER TABLE t ADD x bigint unsigned AS ROW START, ADD y bigint unsigned AS ROW END,
    ADD PERIOD FOR SYSTEM_TIME (x, y), ADD SYSTEM VERSIONING`,
];

const PARTITIONED = "ALTER TABLE t PARTITION BY LIST (id) (PARTITION p VALUES IN (1, 2))";
const ORDINARY: readonly Case[] = [
  ...[
    "0",
    "-1.5e-3",
    ".5",
    "NULL",
    "TRUE",
    "''",
    '"uuid()"',
    "'the \\'default\\' rand()'",
    "b'1'",
    "0x41",
    "_utf8mb4'x' COLLATE utf8mb4_bin",
    "DATE '2020-01-01'",
    "(json_object())",
    "(json_array(1, 'a'))",
    "('{}')",
    "curdate()",
    "utc_timestamp(6)",
    "(unix_timestamp() * 1000)",
    "(now(6) + INTERVAL 1 DAY)",
  ].map(withDefault),
  "ALTER TABLE `t` ADD COLUMN `x` datetime(6) DEFAULT CURRENT_TIMESTAMP(6) NOT NULL",
  "alter table `t` add `x` timestamp not null default CURRENT_TIMESTAMP on update CURRENT_TIMESTAMP after `id`",
  ["SET time_zone = '+05:00'", "ALTER TABLE t ADD x datetime(6) DEFAULT now(6), ALGORITHM = COPY"],
  "ALTER TABLE t ADD x enum('a', 'b') NOT NULL DEFAULT 'a' COMMENT 'it\\'s a default', ADD y decimal(9, 2) DEFAULT 0.00",
  "ALTER TABLE t ADD serial varchar(255), ADD user int AFTER serial, ADD uuid uuid, ADD INDEX version (serial(10))",
  "ALTER TABLE t ADD x int DEFAULT 1 CHECK (x / 2 > 0), DEFAULT CHARSET = utf8mb4, AUTO_INCREMENT = 5",
  "ALTER TABLE t ADD x varchar(80) GENERATED ALWAYS AS (concat(lower(`name`), id * 2)) STORED",
  "ALTER TABLE t ADD x int AS (id / 7) VIRTUAL",
  "ALTER TABLE t ADD CONSTRAINT f FOREIGN KEY (n) REFERENCES shop.orders (id) ON DELETE SET NULL",
  "ALTER TABLE t ADD CONSTRAINT c CHECK (char_length(name) > 0), ADD UNIQUE KEY u (id)",
  ["ALTER TABLE t ADD PRIMARY KEY (id)", "ALTER TABLE `t` MODIFY `id` bigint AUTO_INCREMENT NOT NULL"],
  ["SET sql_mode = ''", "ALTER TABLE t MODIFY n double NOT NULL DEFAULT rand()"],
  ["SET sql_mode = ''", "ALTER TABLE t CHANGE n x char(36) NOT NULL DEFAULT uuid(), ADD INDEX (id)"],
  "ALTER TABLE t ALTER n SET DEFAULT (rand() * 1000)",
  "ALTER TABLE t ADD x int DEFAULT 0, ALTER COLUMN n DROP DEFAULT",
  "ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_ci",
  "/*!40000 ALTER TABLE `t` DISABLE KEYS */",
  [PARTITIONED, "ALTER TABLE t ADD PARTITION (PARTITION q DEFAULT ENGINE = InnoDB)"],
  `ALTER TABLE t ADD x timestamp(6) AS ROW START, ADD y timestamp(6) AS ROW END,
    ADD PERIOD FOR SYSTEM_TIME (x, y), ADD SYSTEM VERSIONING`,
  `ALTER TABLE t /* ${"x".repeat(70_000)} */ ADD x int DEFAULT 0`,
];

const CASES = [...DIFFERENT, ...ORDINARY].map((each, index) => {
  const statements = [each].flat();
  return { database: `case${index}`, statements, text: statements.at(-1) ?? "" };
});

/** The tables have no primary key, and their rows commit in the opposite order of their insertion, so a replay stores them in another order. */
async function createTables(server: MysqlServer): Promise<void> {
  for (const { database } of CASES)
    await server.sql(
      `CREATE DATABASE ${database}`,
      `CREATE SEQUENCE ${database}.s`,
      `DO nextval(${database}.s)`,
      `CREATE TABLE ${database}.t (id int, name varchar(9) DEFAULT 'a', n int)`,
    );
  const inserts = (id: number) =>
    CASES.map(({ database }) => `INSERT INTO ${database}.t (id) VALUES (${id})`);
  const slow = await createConnection({ socketPath: server.socketFile, user: "root" });
  using _closed = { [Symbol.dispose]: () => slow.destroy() };
  for (const text of ["BEGIN", ...inserts(1)]) await slow.query(text);
  await server.sql(...inserts(2));
  await slow.query("COMMIT");
}

/** As text, because a Date would lose the microseconds. */
async function rowsOf({ socketFile }: Pick<MysqlServer, "socketFile">): Promise<string[]> {
  const connection = await createConnection({ socketPath: socketFile, user: "root", dateStrings: true });
  using _closed = { [Symbol.dispose]: () => connection.destroy() };
  const tables: string[] = [];
  for (const { database } of CASES)
    tables.push(JSON.stringify((await connection.query(`SELECT * FROM ${database}.t ORDER BY id`))[0]));
  return tables;
}

test("an ALTER TABLE whose replay gives different rows is reported, and an ordinary migration is not", async () => {
  await using server = await startServer();
  await using archiver = await rig.follow(server, "shop");
  await archiver.archiveBatch();
  await rig.take(server, "shop");
  await createTables(server);
  for (const { database, statements } of CASES) await server.sql(`USE ${database}`, ...statements);
  await archiver.archiveBatch();
  const choice = chooseBackup(await rig.records("shop"), { kind: "latest" });
  assert.ok("backup" in choice);
  const restored = await rig.restore(choice);
  await using copy = await restored.run();

  const [original, replayed] = [await rowsOf(server), await rowsOf(copy)];
  const wrong = CASES.flatMap(({ text }, index) => {
    const [isDifferent, isReported] = [original[index] !== replayed[index], isStatementChange(text)];
    return isDifferent === isReported ? [] : [{ text: text.slice(0, 120), isDifferent, isReported }];
  });
  assert.deepEqual(wrong, []);
  const [problem] = restored.problems ?? [];
  assert.equal(problem?.code, "BINLOG_HAS_STATEMENTS");
  assert.match(problem.what, new RegExp(` ${DIFFERENT.length} changes`));
});
