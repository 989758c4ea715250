// Tests that the commands which build on a restore do not drop its problems.
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import { order, rig, signal, startServer } from "./spool-rig.ts";

const CODE = "BINLOG_HAS_STATEMENTS";
const RECORD = "outlast-restore-problems.json";

const outlast = (...args: string[]) =>
  runCommand(outlastCommand(...args), { signal, timeoutMs: 120_000, env: { MYSQL_PWD: "pw" } });

const restore = (workload: string, to: string, ...flags: string[]) =>
  outlast(
    "restore",
    "--repository",
    rig.path,
    "--password-file",
    rig.passwordFile,
    "--workload",
    workload,
    "--to",
    to,
    ...flags,
  );

const codesIn = (json: string) =>
  (JSON.parse(json) as { problems: { code: string }[] }).problems.map(({ code }) => code);

test("restore-rows reports the problems of the restore, and still copies the rows", async () => {
  await using server = await startServer();
  await server.sql("CREATE USER repair@'%' IDENTIFIED BY 'pw'", "GRANT ALL ON *.* TO repair@'%'");
  await using archiver = await rig.follow(server, "rows");
  await archiver.archiveBatch();
  await rig.take(server, "rows");
  await server.sql("SET binlog_format = STATEMENT", order(2));
  await archiver.archiveBatch();
  await server.sql("DELETE FROM shop.orders WHERE id = 2");
  const root = await rig.newDirectory();
  const [copy, unproven] = [join(root, "copy"), join(root, "unproven")];
  const into = `mysql://repair@${server.host}:${server.port}/shop`;
  const restoreRows = (from: string, ...flags: string[]) =>
    outlast("restore-rows", "--from", from, "--into", into, ...flags);

  assert.match((await restore("rows", unproven, "--query", "shop: select 0")).stderr, /BACKUP_NOT_PROVEN/);
  const dryRun = await restoreRows(unproven, "--dry-run", "-o", "json");
  assert.equal(dryRun.code, 5, dryRun.stderr);
  assert.deepEqual(codesIn(dryRun.stdout), [CODE]);
  await writeFile(join(unproven, RECORD), (await readFile(join(unproven, RECORD))).subarray(0, 40));
  assert.match((await restoreRows(unproven, "--yes")).stderr, /RECORD_DAMAGED/);

  assert.equal((await restore("rows", copy)).code, 5);
  assert.match((await restoreRows(copy)).stderr, /BINLOG_HAS_STATEMENTS.*confirmation is required/s);
  assert.deepEqual(await server.sql("SELECT id FROM shop.orders WHERE id = 2"), []);
  const copied = await restoreRows(copy, "--yes");
  assert.equal(copied.code, 5, copied.stderr);
  assert.match(copied.stderr, /BINLOG_HAS_STATEMENTS.*the rows were committed/s);
  assert.equal((await server.sql("SELECT id FROM shop.orders WHERE id = 2")).length, 1);
});

test("--target-query reports the problems after the point that it finds", async () => {
  await using server = await startServer();
  await using archiver = await rig.follow(server, "search");
  await archiver.archiveBatch();
  await rig.take(server, "search");
  for (const statements of [
    [order(2), "CREATE TABLE shop.notes (id INT, KEY (id))", "INSERT INTO shop.notes VALUES (NULL)"],
    ["DELETE FROM shop.orders WHERE id = 2"],
    ["ALTER TABLE shop.notes MODIFY id INT AUTO_INCREMENT"], // The check pauses at a stop of the search.
    ["SET binlog_format = STATEMENT", order(3)],
  ]) {
    await server.sql("DO SLEEP(1.1)", ...statements); // The search has at most one stop in a second.
    await archiver.archiveBatch();
  }
  const root = await rig.newDirectory();
  const search = (name: string, query: string, ...flags: string[]) =>
    restore("search", join(root, name), "--target-query", `shop: ${query}`, ...flags);
  const query = "select count(*) from orders where id = 2";

  const found = await search("found", query, "-o", "json");
  assert.equal(found.code, 5, found.stderr);
  assert.deepEqual(codesIn(found.stdout), ["TARGET_UNVERIFIED"]);
  assert.match(found.stdout, /1 change in statement format.*and 1 other problem/);
  assert.deepEqual(codesIn(await readFile(join(root, "found", RECORD), "utf8")), ["TARGET_UNVERIFIED"]);
  const planned = await search("planned", query, "--dry-run");
  assert.deepEqual([planned.code, planned.stderr.includes("TARGET_UNVERIFIED")], [5, true], planned.stderr);
  assert.match((await search("never", "select 0")).stderr, /NEVER_GOOD .*BINLOG_HAS_STATEMENTS/);
});
