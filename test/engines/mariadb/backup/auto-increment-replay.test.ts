// Gives AUTO_INCREMENT to columns that already have a key, restores the binlog, and compares the rows with the source.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createConnection } from "mysql2/promise";
import { chooseBackup } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import type { MysqlServer } from "../../targets/servers/mysql-server.ts";
import { rig, startServer } from "./spool-rig.ts";

const KEYED = "(id int, n int, KEY (id))";
const MODIFY = "MODIFY `id` bigint AUTO_INCREMENT NOT NULL";
const CASES = [
  { table: "Nulls", columns: KEYED, ids: ["NULL", "NULL"], change: MODIFY },
  { table: "shop.`ze``ro`", columns: KEYED, ids: [0, 5], change: "CHANGE COLUMN id x int AUTO_INCREMENT" },
  { table: "filled", columns: KEYED, ids: [7, 5], change: MODIFY },
  {
    table: "shop.ordered",
    columns: "(id int, n int PRIMARY KEY, KEY (id))",
    ids: ["NULL", 0],
    change: MODIFY,
  },
  { table: "Django", columns: "(id int AUTO_INCREMENT PRIMARY KEY, n int)", ids: [0, 5], change: MODIFY },
  { table: "widened", columns: "(id int AUTO_INCREMENT, n int, KEY (id))", ids: [0, 5], change: MODIFY },
];

test("AUTO_INCREMENT on a keyed column is reported if it numbers rows that have no defined order", async () => {
  await using server = await startServer();
  await using archiver = await rig.follow(server, "shop");
  await archiver.archiveBatch();
  const session = ["USE shop", "SET sql_mode = NO_AUTO_VALUE_ON_ZERO"];
  await server.sql("USE shop", "CREATE TABLE first (id int PRIMARY KEY)");
  await rig.take(server, "shop");
  // The replay has to pause where it starts, and at the start of a file.
  await server.sql(`ALTER TABLE shop.first ${MODIFY}`);
  await server.sql(...session, ...CASES.map(({ table, columns }) => `CREATE TABLE ${table} ${columns}`));
  // The rows commit in the opposite order of their insertion, so a replay stores them in another order.
  const inserts = (n: number) =>
    CASES.map(({ table, ids }) => `INSERT INTO ${table} VALUES (${ids[n]}, ${n})`);
  const slow = await createConnection({ socketPath: server.socketFile, user: "root" });
  using _closed = { [Symbol.dispose]: () => slow.destroy() };
  for (const text of [...session, "BEGIN", ...inserts(0)]) await slow.query(text);
  await server.sql(...session, ...inserts(1));
  await slow.query("COMMIT");
  await server.sql(
    "USE shop",
    "ALTER TABLE filled MODIFY IF EXISTS absent int AUTO_INCREMENT",
    "FLUSH BINARY LOGS",
    "SET binlog_alter_two_phase = ON", // The binlog then has each statement twice.
    ...CASES.map(({ table, change }) => `ALTER TABLE ${table} ${change}`),
  );
  // The restore would report this table if it could not read its name.
  await server.sql("SET NAMES latin2", `CREATE TABLE shop.č ${KEYED}`, `ALTER TABLE shop.č ${MODIFY}`);
  await archiver.archiveBatch();
  const choice = chooseBackup(await rig.records("shop"), { kind: "latest" });
  assert.ok("backup" in choice);
  const { problems = [], run } = await rig.restore(choice);
  await using copy = await run();

  const different: string[] = [];
  for (const { table } of CASES) {
    const rowsOf = async ({ sql }: Pick<MysqlServer, "sql">) =>
      JSON.stringify(await sql("USE shop", `SELECT * FROM ${table} ORDER BY n`));
    if ((await rowsOf(server)) !== (await rowsOf(copy))) different.push(table);
  }
  assert.deepEqual(different, ["Nulls", "shop.`ze``ro`"]);
  assert.deepEqual(
    problems.map(({ code, severity = "failing", what }) => [code, severity, /`shop`\.(\S+)/.exec(what)?.[1]]),
    ["`Nulls`", "`ze``ro`"].map((table) => ["BINLOG_HAS_STATEMENTS", "unknown", table]),
  );
});
