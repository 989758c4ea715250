// While no batch can be stored, an archiver must warn and stop receiving before its spool fills the file system.
import assert from "node:assert/strict";
import { readdir, statfs, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { newBackupId } from "../../../../src/engines/backup/backup-id.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { makeDirectory, removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { chooseBackup } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import { runRestoreTest } from "../../../../src/storage/backup/restore/restore-test.ts";
import { parseTargetUrl } from "../../../../src/engines/connection-string/target-url.ts";
import { mariadbBackupDriver } from "../../../../src/engines/mariadb/backup/driver.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { catalogueProblems } from "../../../../src/storage/backup/catalogue/problems.ts";
import { BACKUP_ACCOUNT, BINLOG } from "../../../engines/mariadb/backup/model/rig.ts";
import { provisionTestMariadb, startMysqlServer } from "../../../engines/targets/servers/mysql-server.ts";
import { systemTool } from "../../../support/provisioning.ts";
import { rerunInPrivateNamespaces } from "../../../support/rerun-in-namespaces.ts";
import { until } from "../../../support/until.ts";
import { mountSmallDisk } from "../small-disk.ts";

const MEGABYTES = 16;

async function freeShare(path: string): Promise<number> {
  const { bavail, blocks } = await statfs(path);
  return bavail / blocks;
}

const warned = (log: readonly string[]) =>
  until("the archiver warns", 30_000, () => log.find((line) => line.includes("BACKUP_SPOOL_FAILED")) ?? null);

const provide = () => Promise.all([systemTool("restic"), provisionTestMariadb()]);

if (await rerunInPrivateNamespaces(import.meta.url, provide)) {
  await runCommandOk(["ip", "link", "set", "lo", "up"]);
  // The rig reserves a loopback address when it is imported.
  const { recycleSegments, startArchiverRig } = await import(
    "../../../engines/postgresql/backup/archiver-rig.ts"
  );

  test("a WAL backlog larger than the spool's file system is archived without a gap", async () => {
    await using disk = await mountSmallDisk(MEGABYTES);
    await using rig = await startArchiverRig(1);
    await using archive = await rig.archive();
    archive.task.directory = disk.path;
    const primary = await rig.primary();
    {
      await using archiver = await archive.follow(primary);
      await archiver.archiveBatch();
      await recycleSegments(primary, MEGABYTES + 4);
      assert.match(await warned(rig.messages), /WAL accumulates on the server and can fill its disk/);
      assert.ok((await freeShare(disk.path)) > 0.3);
    }
    const xid = await primary.write();
    const last = await until("the archive catches up", 120_000, async () => {
      await using archiver = await archive.follow(primary);
      return await archiver.archiveBatch().catch((cause: unknown) => {
        assert.match(String(cause), /BACKUP_SPOOL_FAILED/);
        return null;
      });
    });
    assert.ok((await archive.commitsIn(last)).has(xid));
    assert.deepEqual(catalogueProblems(await archive.records()), []);
  });

  test("a binlog spool that reaches its limit is released", async () => {
    await using disk = await mountSmallDisk(MEGABYTES);
    await using rig = await startArchiverRig(2);
    await using server = await startMysqlServer("127.0.0.1", BINLOG);
    await server.sql(...BACKUP_ACCOUNT, "CREATE DATABASE spool", "CREATE TABLE spool.t (b longblob)");
    const url = parseTargetUrl(`mysql://backup:pw@${server.host}:${server.port}`);
    const started = await mariadbBackupDriver.startArchiver({
      ...(await rig.archive()).task,
      url,
      directory: disk.path,
    });
    assert.ok(started !== "taken");
    await using archiver = started;
    await server.sql(`INSERT INTO spool.t VALUES (REPEAT('x', ${(MEGABYTES - 2) * 2 ** 20}))`);
    await warned(rig.messages);
    await assert.rejects(archiver.archiveBatch("batch", 0), /BACKUP_SPOOL_FAILED/);
    assert.ok((await freeShare(disk.path)) > 0.9);
  });

  test("a leftover spool on a full file system does not keep the next archiver from starting", async () => {
    await using disk = await mountSmallDisk(MEGABYTES);
    await using rig = await startArchiverRig(4);
    await using server = await startMysqlServer("127.0.0.1", BINLOG);
    await server.sql(...BACKUP_ACCOUNT, "CREATE TABLE shop.t (b longblob)");
    const url = parseTargetUrl(`mysql://backup:pw@${server.host}:${server.port}`);
    const task = { ...(await rig.archive()).task, url, directory: disk.path };
    const start = () =>
      until("the archiver starts", 30_000, async () => {
        const started = await mariadbBackupDriver.startArchiver(task);
        return started === "taken" ? null : started;
      });
    {
      await using first = await start();
      await first.archiveBatch(newBackupId(clock.wall()), 0);
      await server.sql(`INSERT INTO shop.t VALUES (REPEAT('x', ${2 ** 22}))`, "FLUSH BINARY LOGS");
      await until("the spool has the row", 30_000, async () =>
        (await readdir(disk.path, { recursive: true })).some((name) => name.endsWith("binlog.000002")),
      );
    }
    await removeTree(join(disk.path, "batch"));
    await assert.rejects(writeFile(join(disk.path, "filler"), Buffer.alloc(MEGABYTES * 2 ** 20)), /ENOSPC/);
    await using _next = await start();
    assert.ok(rig.messages.some((line) => /an earlier spool.*ENOSPC/.test(line)));
  });

  test("a binlog backlog larger than the spool's file system is archived in parts, and restored to any time", async () => {
    await using disk = await mountSmallDisk(MEGABYTES);
    await using rig = await startArchiverRig(3);
    await using server = await startMysqlServer("127.0.0.1", BINLOG);
    await server.sql(
      ...BACKUP_ACCOUNT,
      "DROP DATABASE shop",
      "CREATE DATABASE spool",
      "CREATE TABLE spool.t (b longblob)",
    );
    const url = parseTargetUrl(`mysql://backup:pw@${server.host}:${server.port}`);
    const archive = await rig.archive();
    const task = { ...archive.task, url, driver: mariadbBackupDriver, clock };
    await task.driver.takeBackup({ ...task, id: newBackupId(clock.wall()), name: null });
    async function ship() {
      await using archiver = await until("the archiver starts", 30_000, async () => {
        const started = await task.driver.startArchiver({ ...task, directory: disk.path });
        return started === "taken" ? null : started;
      });
      await archiver.archiveBatch(newBackupId(clock.wall()), 0);
    }
    await ship();
    /** Returns a time between two writes. Without an archiver, only their timestamps, in seconds, tell them apart. */
    async function pause(seconds = 1): Promise<string> {
      const at = clock.wall();
      const untilMs = (Math.floor(Date.parse(at) / 1_000) + seconds) * 1_000;
      await until("the clock advances", 30_000, () => (Date.parse(clock.wall()) >= untilMs ? true : null));
      return at;
    }
    let rows = 0;
    async function write(count: number): Promise<{ at: string; rows: number }> {
      for (const last = rows + count; rows < last; rows += 1)
        await server.sql(`INSERT INTO spool.t VALUES (REPEAT('x', ${2 ** 20}))`, "FLUSH BINARY LOGS");
      return { at: await pause(), rows };
    }
    await pause(2);
    const beforeAll = await pause(2);
    await server.sql("SET timestamp = 1000000000", "INSERT INTO spool.t VALUES ('backdated')");
    rows += 1;
    const [inFirstPart, inSecondPart, inLastBatch] = [
      await write(4),
      await write(MEGABYTES),
      await write(12),
    ];
    await write(1);
    const choose = async (at?: string) =>
      chooseBackup(await archive.records(), at === undefined ? { kind: "latest" } : { kind: "moment", at });
    async function restoredRows(at?: string): Promise<number> {
      const choice = await choose(at);
      assert.ok(!("refused" in choice));
      const directory = await makeDirectory(join(task.directory, "restored"), 0o700);
      return (await runRestoreTest({ ...task, choice, directory, queries: [] })).rows ?? 0;
    }

    await assert.rejects(ship(), /BACKUP_SPOOL_FAILED/);
    assert.ok((await restoredRows()) > MEGABYTES / 2);
    const refused = await choose(inFirstPart.at);
    assert.ok("latest" in refused);
    assert.equal(await restoredRows(refused.latest), 0, "the part's writes are later than its recorded time");

    await assert.rejects(ship(), /BACKUP_SPOOL_FAILED/);
    await ship();
    assert.equal(await restoredRows(refused.latest), 0);
    await assert.rejects(restoredRows(beforeAll), /BINLOG_TIME_AMBIGUOUS/);
    for (const target of [inFirstPart, inSecondPart, inLastBatch])
      assert.equal(await restoredRows(target.at), target.rows);
    assert.equal(await restoredRows(), rows);
    assert.deepEqual(catalogueProblems(await archive.records()), []);
  });
}
