// Tests that a spool which cannot be archived is kept for as long as it may be the only copy of some binlog, and no longer.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { appendFile, readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { mariadbBackupDriver as driver } from "../../../../src/engines/mariadb/backup/driver.ts";
import type { MysqlServer } from "../../targets/servers/mysql-server.ts";
import {
  leaveSpool,
  order,
  purgeBinlog,
  restoredOrders,
  rig,
  spoolsIn,
  startNextArchiver,
  startServer,
  untilReceived,
} from "./spool-rig.ts";

const isWarnedOf = (path: string) =>
  rig.messages.some((line) => line.startsWith(`warning: ${dirname(path)} `));

async function leaveEarlierSpool(server: MysqlServer, workload: string) {
  const left = await leaveSpool(server, workload, () => server.sql(order(2)));
  await rm(join(left.path, "../spool.json"));
  return left;
}

test("an upgrade removes the spool of an earlier release without a warning, also beside an active archiver", async () => {
  await using server = await startServer();
  const { task, path } = await leaveEarlierSpool(server, "upgraded");
  await using _active = await rig.follow(server, "upgraded");
  assert.equal(await driver.startArchiver(task), "taken");
  assert.deepEqual([await spoolsIn(task.directory), await driver.archiveSpool(task)], [[], true]);
  assert.equal(isWarnedOf(path), false);
});

test("without a server, the spool of an earlier release is kept until the repository has its binlog", async () => {
  await using server = await startServer();
  const { task, path } = await leaveEarlierSpool(server, "earlier");
  assert.deepEqual([await driver.archiveSpool(task), isWarnedOf(path)], [false, true]);
  await using other = await rig.follow(server, "earlier");
  await other.archiveBatch();
  assert.deepEqual([await driver.archiveSpool(task), await spoolsIn(task.directory)], [true, []]);
});

test("the spool of an earlier release is kept if the server no longer has its binlog", async () => {
  await using server = await startServer();
  const { task, path } = await leaveEarlierSpool(server, "purged");
  await purgeBinlog(server);
  await using _archiver = await startNextArchiver(task);
  assert.ok((await readFile(path)).includes(order(2)));
  assert.ok(isWarnedOf(path));
});

test("a damaged spool is replaced only if the server's file is at least as long", async () => {
  await using server = await startServer();
  const { task, path } = await leaveSpool(server, "longer", () => server.sql(order(2)));
  await appendFile(path, Buffer.alloc(100));
  await (await startNextArchiver(task))[Symbol.asyncDispose]();
  assert.equal(await driver.archiveSpool(task), false);
  await server.sql(order(3));
  await using _archiver = await startNextArchiver(task);
  await assert.rejects(readFile(path), /ENOENT/);
});

/** A batch finds that the server's ID has become `id`, after an order of that number. Returns the last file in the spool. */
async function changeServer(server: MysqlServer, task: Parameters<typeof startNextArchiver>[0], id: number) {
  await using archiver = await startNextArchiver(task);
  await archiver.archiveBatch();
  await server.sql(order(id), `SET GLOBAL server_id = ${id}`);
  const path = await untilReceived(server, task.directory);
  assert.equal(await archiver.archiveBatch(), "not-contiguous");
  return path;
}

async function backedUp(server: MysqlServer, workload: string) {
  await rig.take(server, workload);
  return { ...rig.task(server, workload), directory: await rig.newDirectory() };
}

test("the spool of a server that has changed is kept until a newer base backup contains its transactions", async () => {
  await using server = await startServer();
  const task = await backedUp(server, "changed");
  const path = await changeServer(server, task, 20);
  assert.deepEqual([await driver.archiveSpool(task), isWarnedOf(path)], [false, true]);
  {
    await server.sql("FLUSH BINARY LOGS");
    await using archiver = await startNextArchiver(task);
    await archiver.archiveBatch();
    assert.ok((await readFile(path)).includes(order(20)));
    await rig.take(server, "changed");
    await archiver.archiveBatch();
  }
  assert.deepEqual([await driver.archiveSpool(task), await spoolsIn(task.directory)], [true, []]);
  assert.deepEqual(await restoredOrders("changed"), [1, 20]);
});

test("a server that keeps changing leaves three spools, besides those whose binlog it has purged", async () => {
  await using server = await startServer();
  const task = await backedUp(server, "changing");
  const paths = [await changeServer(server, task, 20)];
  await purgeBinlog(server);
  for (const id of [21, 22, 23, 24]) paths.push(await changeServer(server, task, id));
  await using archiver = await startNextArchiver(task);
  assert.deepEqual(paths.map(existsSync), [true, false, true, true, true]);
  await rig.take(server, "changing");
  await archiver.archiveBatch();
  assert.deepEqual(paths.map(existsSync), [true, false, false, false, false]);
});
