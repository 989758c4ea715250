// Gives the MariaDB rehearsal driver real dumps, sound and damaged, without the isolated environment.
import assert from "node:assert/strict";
import { mkdtemp, readFile, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import { after, before, test } from "node:test";
import { createConnection, type RowDataPacket } from "mysql2/promise";
import type { OutlastError } from "../../../src/core/outcome.ts";
import {
  queryError,
  queryMariadbScalar,
  startIsolatedMariadb,
} from "../../../src/engines/mariadb/backup/isolated-server.ts";
import { judgeCompleteness } from "../../../src/engines/mariadb/backup/rehearsal/completeness.ts";
import { findDefects } from "../../../src/engines/mariadb/backup/rehearsal/defects.ts";
import { mariadbRehearsalDriver as driver } from "../../../src/engines/mariadb/backup/rehearsal/driver.ts";
import { readInventory } from "../../../src/engines/mariadb/backup/rehearsal/inventory.ts";
import { MARIADB_PRODUCT } from "../../../src/engines/mariadb/backup/rehearsal/products.ts";
import { filterScript, newScriptFacts } from "../../../src/engines/mariadb/backup/rehearsal/script-filter.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { runCommand } from "../../../src/platform/runtime/process.ts";
import {
  type MysqlServer,
  provisionTestMariadb,
  startMysqlServer,
} from "../../engines/targets/servers/mysql-server.ts";
import { NET } from "../../support/loopback.ts";

const signal = AbortSignal.timeout(600_000);
let root: string;
let live: MysqlServer;
let programs: Readonly<Record<string, string>>;

const dump = async (options: string): Promise<string> =>
  (
    await runCommand([
      programs["mariadb-dump"] ?? "",
      "--no-defaults",
      "-S",
      live.socketFile,
      "-uroot",
      ...options.split(" "),
    ])
  ).stdout;

async function judge(script: string) {
  const facts = newScriptFacts();
  await finished(Readable.from(filterScript([script], "store", facts)).resume());
  return judgeCompleteness(facts.evidenceLines);
}

async function load(script: string, isDurable = false) {
  const [dataDirectory, logDirectory] = [await mkdtemp(join(root, "data")), await mkdtemp(join(root, "log"))];
  const file = { path: join(logDirectory, "dump.sql"), decompressor: null };
  await writeFile(file.path, script);
  const header = driver.recogniseDump(Buffer.from(script));
  assert.ok(header);
  const task = {
    programs,
    dataDirectory,
    logDirectory,
    file,
    header,
    database: header.database ?? "store",
    user: null,
  };
  const loaded = await driver.loadDump({ ...task, isDurable }, signal);
  assert.ok(loaded);
  return {
    ...loaded,
    start: () => startIsolatedMariadb({ directory: dataDirectory, programs, settings: {}, signal }),
  };
}

const liveFile = async (name: string) =>
  join(String((await live.sql("SELECT @@datadir AS path"))[0]?.["path"]), name);

before(async () => {
  root = await mkdtemp(join(tmpdir(), "outlast-dumps-"));
  ({ programs } = await provisionTestMariadb());
  live = await startMysqlServer(`127.${NET}.0.1`);
  await live.sql(
    // The server ignores accounts with a host name, and --system=users fails on them.
    "DELETE FROM mysql.global_priv WHERE Host = @@hostname AND Host <> 'localhost'",
    "CREATE DATABASE crm CHARACTER SET latin1",
    "CREATE TABLE crm.items ENGINE=Aria AS SELECT seq AS id FROM crm.seq_1_to_7",
    "CREATE DATABASE store",
    "CREATE USER author@'%'",
    "GRANT ALL ON store.* TO author@'%'",
    "USE store",
    "CREATE TABLE items (id int, note text, flag bit(1), KEY (id)) AS SELECT seq AS id, '\nUNLOCK TABLES;\n' AS note, 0 AS flag FROM seq_1_to_3",
    "CREATE TABLE log (id int)",
    "CREATE SEQUENCE numbers",
    "CREATE DEFINER=author@'%' FUNCTION twice(n int) RETURNS int DETERMINISTIC RETURN 2 * n",
    "CREATE DEFINER=author@'%' VIEW a AS SELECT twice(id) AS id FROM items",
    "CREATE DEFINER=author@'%' VIEW b AS SELECT * FROM a",
    "CREATE PROCEDURE record(n int) BEGIN\nSTART TRANSACTION;\nINSERT INTO log VALUES (n);\nCOMMIT;\nEND",
    "CREATE TRIGGER logs AFTER INSERT ON items FOR EACH ROW INSERT INTO log VALUES (NEW.id)",
    "CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DISABLE DO CALL record(1)",
  );
});
after(async () => {
  await live[Symbol.asyncDispose]();
  await removeTree(root);
});

test("a sound dump is complete with any options, and a filtered one is not", async () => {
  for (const options of [
    "-R -E store",
    "-A --system=all",
    "-A --skip-comments",
    "--skip-opt store",
    "--skip-add-locks -A",
    "--no-autocommit -d store",
    "--where=1 store",
  ])
    assert.equal((await judge(await dump(options))).kind, "complete", options);
  assert.equal((await judge((await dump("--skip-opt crm")) + (await dump("store")))).kind, "complete");
  assert.deepEqual(await judge(await dump("--where=id<2 crm")), { kind: "filtered", object: "`items`" });
});

test("no dump is complete if it is cut before its closing lines, whatever precedes or follows it", async () => {
  for (const options of ["-R store", "--skip-comments -R store"]) {
    const whole = await dump(options);
    const [start, end] = [whole.indexOf("OLD_UNIQUE_CHECKS"), whole.lastIndexOf("OLD_UNIQUE_CHECKS")];
    for (const { index } of whole.matchAll(/\n/g)) {
      if (index < start || index > end) continue;
      const cut = whole.slice(0, index + 1);
      for (const script of [cut, cut + whole, whole + cut])
        assert.equal((await judge(script)).kind, "truncated", cut);
    }
  }
});

test("joined dumps go into their own databases, with their definers, and a durable server has no open account", async () => {
  const { additions, problems, start } = await load((await dump("-R -E store")) + (await dump("crm")), true);
  assert.deepEqual(problems, []);
  assert.match(
    additions.join("\n"),
    /^the database store.*\nthe database crm.*\nthe locked account 'author'@'%'.* view store\.\w and 2 more$/,
  );
  await using server = await start();
  const { databases, tables } = await readInventory(server.query, true);
  assert.deepEqual(databases, ["crm", "store"]);
  assert.deepEqual(
    tables.map(({ database, table, rows }) => `${database}.${table} ${rows}`),
    ["crm.items 7", "store.items 3", "store.log 0"],
  );
  assert.deepEqual(await findDefects(server.query, MARIADB_PRODUCT, true), []);
  assert.equal(await server.queryScalar({ database: "store", text: "SELECT SUM(id) FROM b" }), "12");
  const open = `SELECT User FROM mysql.global_priv WHERE User <> 'outlast_restore'
    AND Priv NOT LIKE '%unix_socket%' AND Priv NOT LIKE '%"account_locked":true%'`;
  assert.deepEqual(await server.query(open), []);
});

test("a dump with accounts keeps them as they are, also if a view needs one before it is loaded", async () => {
  for (const options of ["-A", "-R -A", "-R --system=users --databases store"]) {
    const { additions, start } = await load(await dump(options));
    assert.doesNotMatch(additions.join(), /author/);
    await using server = await start();
    const grants = "SHOW GRANTS FOR author@'%'";
    assert.deepEqual(await server.query(grants), await live.sql(grants));
    assert.deepEqual(await findDefects(server.query, MARIADB_PRODUCT, false), []);
  }
});

test("a compact dump loads, with a view that names no definer, and its completeness is unknown", async () => {
  const { problems, start } = await load(
    `${await dump("--compact crm")}CREATE VIEW v AS SELECT * FROM items;\n`,
    true,
  );
  await using server = await start();
  assert.equal(await server.queryScalar({ database: "store", text: "SELECT COUNT(*) FROM v" }), "7");
  assert.deepEqual(
    problems?.map(({ code, severity = "failing" }) => [code, severity]),
    [["DUMP_END_UNKNOWN", "unknown"]],
  );
});

test("tables without their rows are listed, and so is innodb_strict_mode if the load needs it off", async () => {
  await live.sql(
    "CREATE DATABASE odd",
    "USE odd",
    "CREATE TABLE skipped ENGINE=MyISAM AS SELECT 1 AS id",
    "CREATE TABLE merged (id int NOT NULL) ENGINE=MERGE UNION=(skipped)",
    "CREATE SEQUENCE numbers",
    "CREATE VIEW listing AS SELECT * FROM skipped",
    "SET SESSION innodb_strict_mode = OFF",
    `CREATE TABLE wide (${Array.from({ length: 40 }, (_, n) => `c${n} char(255)`).join()}) CHARSET latin1`,
  );
  const { omittedTables, additions } = await load(await dump("--ignore-table-data=odd.skipped -R -A"));
  await live.sql("DROP DATABASE odd");
  assert.deepEqual(omittedTables, ["odd.skipped"]);
  assert.match(additions.join("\n"), /^innodb_strict_mode = OFF/m);
});

test("a load error blames the dump only on the version that wrote it, and quotes no row", async () => {
  const script = (await dump("crm")).replace("(7)", "(7 secret)");
  const line = script.slice(0, script.indexOf("INSERT")).split("\n").length;
  for (const [text, code] of [
    [script, "BACKUP_NOT_LOADED"],
    [script.replace(/(?<=Server version\t)[\d.]+/, "10.3.39"), "HOST_CANNOT_TEST"],
  ] as const)
    await assert.rejects(load(text), ({ failure }: OutlastError) => {
      assert.equal(failure.code, code);
      assert.match(failure.what, new RegExp(`error 1064 at line ${line};(?!.*secret)`));
      return true;
    });
});

test("a query returns the first value of its last result set, and a BIT value as a number", async () => {
  for (const [text, expected] of [
    ["SET @n = 2; SELECT 0; SELECT @n, 5; DO 1", "2"],
    ["SELECT 1; SELECT 1 FROM log", null],
    ["DO 1", null],
    ["DO 1; DO 2", null],
    ["SELECT flag FROM items", "0"],
    ["SELECT MAX(flag) FROM items", "0"],
    ["SELECT COALESCE(flag, flag) FROM items", "0"],
    ["SELECT (SELECT flag FROM items LIMIT 1)", "0"],
    ["SELECT flag FROM items UNION SELECT flag FROM items", "0"],
    ["SELECT * FROM (SELECT MAX(flag) FROM items) t", "0"],
    ["CREATE TEMPORARY TABLE t (b bit(16)) AS SELECT 304 AS b; SELECT b FROM t", "304"],
  ] as const)
    assert.equal(
      await queryMariadbScalar(
        { socketPath: live.socketFile, user: "root" },
        { database: "store", text },
        "",
      ),
      expected,
      text,
    );
});

test("a stale index, and objects without their definer, table or procedure, are found", async () => {
  await live.sql(
    "CREATE TABLE crm.visits (id int, KEY (id)) ENGINE=MyISAM AS SELECT 1 AS id",
    "FLUSH TABLES",
  );
  const data = await liveFile("crm/visits.MYD");
  await writeFile(data, (await readFile(data)).fill(9, 1, 2));
  await live.sql(
    "USE store",
    "DROP USER author@'%'",
    "CREATE VIEW c AS SELECT * FROM log",
    "DROP TABLE log",
    "DROP PROCEDURE record",
  );
  const connection = await createConnection({ socketPath: live.socketFile, user: "root" });
  const query = (text: string) =>
    connection.query<RowDataPacket[]>(text).then(
      ([rows]) => rows,
      (cause: unknown) => Promise.reject(queryError(cause, { database: "", text }, "")),
    );
  const problems = await findDefects(query, MARIADB_PRODUCT, true).finally(() => connection.destroy());
  assert.deepEqual(
    problems.map(({ severity = "failing", what }) => [
      severity,
      ...(what.match(/'author'@'%'|\b(?:crm|store)\.\w\w+|store\.c/g) ?? []),
    ]),
    [
      ["failing", "crm.visits"],
      ["failing", "'author'@'%'"],
      ["failing", "store.c"],
      ["failing", "store.logs", "store.log"],
      ["warning", "store.nightly", "store.record"],
    ],
  );
});

test("a dump that --force carried past a crashed table is refused", async () => {
  await live.sql(
    "CREATE TABLE crm.clicks ENGINE=MyISAM AS SELECT seq AS id FROM crm.seq_1_to_5000",
    "FLUSH TABLES",
  );
  await truncate(await liveFile("crm/clicks.MYD"), 1_000);
  const force = (options: string) => dump(`--force --skip-lock-tables ${options}crm clicks items`);
  const script = await force("");
  assert.match(script, /-- Dump completed/);
  await assert.rejects(load(script), /broke off in the table `clicks`/);
  // The server has now marked the table as crashed.
  assert.notEqual((await judge(await force(""))).kind, "complete");
});
