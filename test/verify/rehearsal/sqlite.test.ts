// Rehearses SQLite from a database file and from a script.
import assert from "node:assert/strict";
import { readFile, stat, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { startWebhookReceiver } from "../../support/webhook-receiver.ts";
import { provisionEngine } from "./damage/source.ts";
import { checkOutcomes, createRehearsalRig, type RehearsalRig } from "./rig.ts";

const SHOP = `CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT);
  INSERT INTO customers SELECT value, 'private-' || value FROM generate_series(1, 500);
  CREATE INDEX names ON customers (name);
  CREATE TABLE "all ""orders""" (customer REFERENCES customers); INSERT INTO "all ""orders""" VALUES (1);
  CREATE VIEW listing AS SELECT * FROM customers;`;
const KEEP_WAL = "PRAGMA journal_mode=WAL;\n.dbconfig no_ckpt_on_close on";

let rig: RehearsalRig;
let sqlite3: string;

const pathOf = (name: string) => join(rig.root, name);
const sqlite = async (name: string, ...lines: readonly string[]) =>
  (await runCommandOk([sqlite3, "-bail", pathOf(name)], { input: lines.join("\n") })).stdout;

async function assertFails(name: string, cause: RegExp): Promise<void> {
  const { code, all, json, status } = await rig.run([name]);
  assert.equal(code, 1, all);
  assert.match(status.problems.map((problem) => problem.cause).join("\n"), cause);
  assert.doesNotMatch(json, /private-/);
}

before(async () => {
  rig = await createRehearsalRig();
  ({ server: sqlite3 } = await provisionEngine("sqlite"));
});
after(() => rig[Symbol.asyncDispose]());

test("the copy includes the WAL, the application finds it at its path, and the live file is unchanged", async () => {
  await sqlite("wal.db", SHOP, KEEP_WAL, "INSERT INTO customers VALUES (501, 'last');");
  await runCommandOk(["mkdir", pathOf("app")]);
  await sqlite("app/live.db", KEEP_WAL, "CREATE TABLE live (id);");
  const liveBefore = await rig.digest(pathOf("app"));
  const { all, status } = await rig.rehearse({
    databases: [{ name: "shop", from: "wal.db", path: "app/live.db" }],
    paths: ["app"],
    replaceablePaths: ["/usr/**"],
    checks: [
      {
        name: "application",
        command: [sqlite3, pathOf("app/live.db"), "DELETE FROM customers WHERE id <= 500"],
      },
      { name: "same copy", sql: "shop: select count(*) = 1 and min(name) = 'last' from customers" },
      { name: "last statement", sql: "shop: create temp table t (a); select 0; select 2, 0 -- a comment" },
      { name: "no rows", sql: "shop: select 1; select 1 where false" },
      { name: "error", sql: "shop: select 1; select * from absent" },
      { name: "slow", sql: "shop: select count(*) from generate_series(1, 1e11)", timeout: "300ms" },
    ],
  });
  assert.deepEqual(
    checkOutcomes(status),
    {
      application: true,
      "same copy": true,
      "last statement": true,
      "no rows": "the query returned NULL or no rows",
      error: "the query failed with error SQLITE_ERROR",
      slow: "there was no result within 0.3 s",
      "every table of shop is readable": true,
    },
    all,
  );
  assert.equal(status.checks.at(-1)?.output, "502 rows in 2 tables");
  assert.deepEqual([...new Set(status.problems.map(({ code }) => code))], ["REHEARSAL_CHECK_FAILED"]);
  assert.equal(await rig.digest(pathOf("app")), liveBefore);
});

test("a WAL passes with frames from before its reset, and fails if SQLite would discard a commit", async () => {
  await sqlite(
    "reset.db",
    KEEP_WAL,
    SHOP,
    "PRAGMA wal_checkpoint(RESTART);",
    "DELETE FROM customers WHERE id = 9;",
  );
  const intact = await rig.run(["reset.db"]);
  assert.equal(intact.code, 0, intact.all);
  await writeFile(pathOf("reset.db-wal"), (await readFile(pathOf("reset.db-wal"))).fill(7, 1_000, 1_004));
  await assertFails("reset.db", /write-ahead log is truncated or damaged/);
});

test("a file that ends within a page fails, and so does an index that disagrees with its table", async () => {
  await sqlite("cut.db", SHOP, "INSERT INTO customers VALUES (501, hex(randomblob(9000)));");
  await truncate(pathOf("cut.db"), (await stat(pathOf("cut.db"))).size - 10);
  await assertFails("cut.db", /truncated/);
  await sqlite("index.db", SHOP);
  const bytes = await readFile(pathOf("index.db"));
  await writeFile(
    pathOf("index.db"),
    bytes.fill("X", bytes.indexOf("private-77"), bytes.indexOf("private-77") + 1),
  );
  await assertFails("index.db", /integrity_check failed: .*index names/);
});

test("a script passes with a virtual table, and fails if it is cut or lacks a table that is needed", async () => {
  await sqlite(
    "script.db",
    SHOP,
    "CREATE VIRTUAL TABLE search USING fts5(text); INSERT INTO search VALUES ('a');",
  );
  const script = await sqlite("script.db", ".dump");
  await writeFile(pathOf("whole.sql"), script);
  const whole = await rig.run(["whole.sql"]);
  assert.equal(whole.code, 0, whole.all);
  await writeFile(pathOf("cut.sql"), script.replace(/COMMIT;\n$/, ""));
  await assertFails("cut.sql", /truncated/);
  await writeFile(pathOf("part.sql"), await sqlite("script.db", ".dump all% listing"));
  await assertFails(
    "part.sql",
    /foreign key of all "orders" refers to the table customers.*\nthe view listing/,
  );
});

test("a foreign key without its table is only a warning in a database file", async () => {
  await sqlite("dangling.db", SHOP, "CREATE TABLE notes (author REFERENCES dropped);");
  const { code, all, status } = await rig.run(["dangling.db"]);
  assert.equal(code, 0, all);
  assert.deepEqual(
    status.problems.map(({ code, severity }) => [code, severity]),
    [["DEPENDENCY_MISSING", "warning"]],
  );
});

test("a collation that only the application has is no failure of the backup", async () => {
  const rename =
    "UPDATE sqlite_master SET sql = replace(sql, '(name)', '(name COLLATE french)') WHERE name = 'names';";
  await sqlite("collation.db", SHOP, ".dbconfig defensive off", "PRAGMA writable_schema=ON;", rename);
  const { code, all } = await rig.run(["collation.db"]);
  assert.equal(code, 3, all);
  assert.match(all, /no such collation sequence: french/);
});

test("a rehearsal that fails is told once, without its rows, and so is its next pass", async () => {
  await using receiver = await startWebhookReceiver(rig.root);
  await sqlite("told.db", SHOP);
  const rehearse = (sql: string) =>
    rig.rehearse({
      databases: [{ name: "shop", from: "told.db" }],
      checks: [{ name: "check", sql }],
      notify: receiver.spec,
    });
  const failing = "shop: select json(name) from customers";
  for (const sql of ["shop: select 1", failing, failing, "shop: select 1"]) await rehearse(sql);
  assert.deepEqual(
    [receiver.messages().map(({ title }) => title.split(": ")[1]), receiver.heartbeats],
    [["PROOF_FAILED began", "PROOF_FAILED ended"], 2],
  );
  assert.doesNotMatch(receiver.bodies.join(), /private-|unknown old/);
  assert.match(receiver.messages()[0].began[0].remedy, /report\.html on /);
});
