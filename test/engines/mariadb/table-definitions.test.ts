// Compares the stored columns that are read from table definition files with those that a real server lists.
import assert from "node:assert/strict";
import { readFile, symlink } from "node:fs/promises";
import { join } from "node:path";
import { after, test } from "node:test";
import { createConnection } from "mysql2/promise";
import { listStoredTables } from "../../../src/engines/mariadb/backup/base/stored-tables.ts";
import {
  readStoredDefinitions,
  readDefinitionFiles,
  tableKeyOfFile,
  storedColumnsOf,
} from "../../../src/engines/mariadb/data/table-definitions.ts";
import { tableKeyOf } from "../../../src/engines/mariadb/backup/findings/watched-tables.ts";
import { withoutTimeLimit } from "../../../src/engines/mariadb/status/table-listing.ts";
import { seededRandom } from "../../../src/platform/runtime/random.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import { startMysqlServer } from "../targets/servers/mysql-server.ts";

const server = await startMysqlServer(`127.${NET}.8.47`, []);
after(() => server[Symbol.asyncDispose]());
const query = (text: string) => server.sql(text);
const datadir = String((await query("SELECT @@datadir AS path"))[0]?.["path"]);
const random = seededRandom(53);

const NAMES = ["t", "größe", "a b.c", "表", "x@y-", "$"];
const COLUMNS = [
  "INT AS (a / 7) STORED",
  "CHAR(40) AS (concat(a, 'é')) PERSISTENT COMMENT 'stored'",
  "INT AS (a + 1) VIRTUAL",
  "INT DEFAULT (a * 2) CHECK (a > 0)",
  "ENUM('x', 'ÿ') COMMENT 'choice'",
  "SET('p', 'q', 'r')",
  "JSON",
  "POINT",
  "INET6 INVISIBLE",
];
const OPTIONS = [
  "",
  "ENGINE = Aria",
  "ENGINE = MyISAM",
  "WITH SYSTEM VERSIONING",
  `COMMENT '${"long ".repeat(90)}'`,
];
const describeAll = (tables: Awaited<ReturnType<typeof readStoredDefinitions>>) =>
  tables.map(({ database, table, columns }) => JSON.stringify([database, table, columns])).sort();

test("the files of generated tables have the stored columns that the server lists", async () => {
  await server.sql(
    "CREATE DATABASE `dä b`",
    "CREATE VIEW shop.v AS SELECT 1",
    "CREATE SEQUENCE shop.q",
    "CREATE TABLE shop.aux (a INT, b TEXT UNIQUE, s INT AS (a) STORED, CHECK (a < 9)) ",
    "CREATE TABLE shop.parts (a INT, s INT AS (a) STORED) PARTITION BY HASH (a) PARTITIONS 2",
  );
  for (let index = 0; index < 60; index += 1) {
    const columns = Array.from(
      { length: 1 + random.below(6) },
      (_, n) => `\`${random.pick(NAMES)}${n}\` ${random.pick(COLUMNS)}`,
    );
    const name = `\`${random.pick(["shop", "dä b"])}\`.\`${random.pick(NAMES)}${index}\``;
    await query(`CREATE TABLE ${name} (a INT PRIMARY KEY, ${columns.join()}) ${random.pick(OPTIONS)}`);
  }
  const listed = describeAll(await listStoredTables(query));
  assert.ok(listed.length > 20 && listed.length < 60, String(listed.length));
  assert.deepEqual(describeAll(await readStoredDefinitions(datadir, query)), listed);
  assert.deepEqual(
    (await readDefinitionFiles(datadir)).map(tableKeyOfFile).sort(),
    (await listStoredTables(query)).map(tableKeyOf).sort(),
  );
});

test("a truncated file never hides a stored column, and no damage makes the parser throw", async () => {
  const file = await readFile(join(datadir, "shop", "parts.frm"));
  for (let length = 0; length < file.length; length += 1)
    assert.deepEqual(storedColumnsOf(file.subarray(0, length)) ?? ["s"], ["s"], `${length} bytes`);
  for (let run = 0; run < 5_000; run += 1) {
    const damaged = Buffer.from(file);
    for (let count = 0; count < 8; count += 1) damaged[random.below(file.length)] = random.below(256);
    assert.doesNotThrow(() => storedColumnsOf(damaged), `run ${run}`);
  }
});

test("a listing waits for a table that DDL has locked, although its session does not", async (t) => {
  const connect = () => createConnection({ socketPath: server.socketFile, user: "root" });
  const [reader, renamer] = [await connect(), await connect()];
  t.after(() => Promise.all([reader.end(), renamer.end()]));
  const waiting = (count: number) =>
    until(
      `${count} wait for a lock`,
      20_000,
      async () =>
        (await query("SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock'"))
          .length === count,
    );
  await query("CREATE TABLE shop.zz (a INT)");
  await reader.query("BEGIN");
  await reader.query("SELECT * FROM shop.zz");
  // Locks are taken in the order of the names.
  const renamed = renamer.query(
    "RENAME TABLE shop.parts TO shop.spare, shop.spare TO shop.parts, shop.zz TO shop.zy",
  );
  await waiting(1);
  const hasTable = async (wrap: (text: string) => string) =>
    (await listStoredTables((text) => server.sql("SET lock_wait_timeout = 0", wrap(text)))).some(
      ({ table }) => table === "parts",
    );
  assert.equal(await hasTable((text) => text), false);
  const patient = hasTable(withoutTimeLimit);
  await waiting(2);
  await reader.query("COMMIT");
  await renamed;
  assert.equal(await patient, true);
});

test("a file that cannot be read may have stored columns", async () => {
  await symlink("missing", join(datadir, "shop", "lost.frm"));
  const lost = (await readStoredDefinitions(datadir, query)).find(({ table }) => table === "lost");
  assert.deepEqual(lost, { database: "shop", table: "lost", columns: null });
});
