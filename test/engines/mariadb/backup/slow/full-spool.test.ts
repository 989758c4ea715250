// Tests that a lack of space in the work directory neither loses received binlog nor blocks the archiver for good.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { rm, statfs, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { OutlastError } from "../../../../../src/core/outcome.ts";
import type { BackupRepository } from "../../../../../src/engines/backup/repository-contract.ts";
import { mariadbBackupDriver as driver } from "../../../../../src/engines/mariadb/backup/driver.ts";
import { systemClock as clock } from "../../../../../src/platform/runtime/clock.ts";
import { runCommandOk } from "../../../../../src/platform/runtime/process.ts";
import type { BackupScheduleRules } from "../../../../../src/storage/backup/scheduler/due-work.ts";
import { runBackupScheduler } from "../../../../../src/storage/backup/scheduler/scheduler.ts";
import { mountSmallDisk } from "../../../../storage/backup/small-disk.ts";
import { systemTool } from "../../../../support/provisioning.ts";
import { rerunInPrivateNamespaces } from "../../../../support/rerun-in-namespaces.ts";
import { until } from "../../../../support/until.ts";
import { provisionTestMariadb } from "../../../targets/servers/mysql-server.ts";
import { failsWith } from "../model/rig.ts";

const MEGABYTES = 16;
const blob = (megabytes: number) => `INSERT INTO shop.blobs VALUES (REPEAT('x', ${megabytes * 2 ** 20}))`;
const locked = () =>
  Promise.reject(
    new OutlastError({
      code: "REPOSITORY_LOCKED",
      definite: true,
      what: "locked",
      where: "test",
      next: "wait",
    }),
  );

const provide = () => Promise.all([systemTool("restic"), provisionTestMariadb()]);

if (await rerunInPrivateNamespaces(import.meta.url, provide)) {
  await runCommandOk(["ip", "link", "set", "lo", "up"]);
  // The rig reserves a loopback address when it is imported.
  const { order, purgeBinlog, restoredOrders, rig, spoolsIn, startNextArchiver, startServer, untilReceived } =
    await import("../spool-rig.ts");

  /** A server with a base backup, and a task whose work directory is small and whose repository can be changed. */
  async function setUp(workload: string) {
    const cleanup = new AsyncDisposableStack();
    const disk = cleanup.use(await mountSmallDisk(MEGABYTES));
    const server = cleanup.use(await startServer());
    await server.sql("CREATE TABLE shop.blobs (b longblob)");
    await rig.take(server, workload);
    const repository: BackupRepository = { ...rig.repository };
    const task = { ...rig.task(server, workload), repository, directory: disk.path };
    return { disk, server, task, [Symbol.asyncDispose]: () => cleanup.disposeAsync() };
  }

  /** Receives order 2 and 8 MB, and then leaves 1 MB free, so that the receiver is stopped between two events. */
  async function reachLimit({ server, task }: Awaited<ReturnType<typeof setUp>>, ended: AbortSignal) {
    await server.sql(blob(4), "FLUSH BINARY LOGS", order(2), blob(4));
    await untilReceived(server, task.directory);
    const { bavail, bsize } = await statfs(task.directory);
    await writeFile(join(task.directory, "other"), Buffer.alloc(bavail * bsize - 2 ** 20));
    await until("the receiver is stopped", 30_000, () => ended.aborted);
  }

  test("a full spool outlasts a repository outage and the server", async () => {
    await using set = await setUp("outage");
    const { server, task } = set;
    {
      await using archiver = await startNextArchiver(task);
      await archiver.archiveBatch();
      Object.assign(task.repository, { records: locked, storeDirectory: locked });
      await reachLimit(set, archiver.streamEnded());
      await assert.rejects(archiver.archiveBatch(), failsWith("REPOSITORY_LOCKED"));
      await server.stop();
    }
    assert.equal(await driver.archiveSpool({ ...task, repository: rig.repository }), true);
    assert.deepEqual(await restoredOrders("outage"), [1, 2]);
  });

  test("a full spool is neither trimmed nor discarded if the server has purged its binlog", async () => {
    await using set = await setUp("purged");
    const { server, task } = set;
    {
      await using archiver = await startNextArchiver(task);
      await archiver.archiveBatch();
      await reachLimit(set, archiver.streamEnded());
      await purgeBinlog(server);
      await assert.rejects(archiver.archiveBatch(), failsWith("BACKUP_SPOOL_FAILED"));
    }
    assert.equal(await driver.archiveSpool(task), true);
    assert.deepEqual(await restoredOrders("purged"), [1, 2]);
  });

  test("a spool that leaves no space is discarded during an outage, and received again", async () => {
    await using set = await setUp("filled");
    const { disk, task } = set;
    {
      await using archiver = await startNextArchiver(task);
      await archiver.archiveBatch();
      Object.assign(task.repository, { records: locked, storeDirectory: locked });
      await reachLimit(set, archiver.streamEnded());
      await disk.fill();
      await assert.rejects(archiver.archiveBatch(), failsWith("REPOSITORY_LOCKED"));
      assert.deepEqual(await spoolsIn(task.directory), []);
    }
    await rm(join(task.directory, "other"));
    await using archiver = await startNextArchiver({ ...task, repository: rig.repository });
    await archiver.archiveBatch();
    assert.deepEqual(await restoredOrders("filled"), [1, 2]);
  });

  test("the kept spool of a changed server makes way for the next one", async () => {
    await using set = await setUp("crowded");
    const { server, task } = set;
    let path = "";
    {
      await using archiver = await startNextArchiver(task);
      await archiver.archiveBatch();
      await server.sql(blob(9), "SET GLOBAL server_id = 20");
      path = await untilReceived(server, task.directory);
      assert.equal(await archiver.archiveBatch(), "not-contiguous");
    }
    {
      await using archiver = await startNextArchiver(task);
      assert.ok(existsSync(path));
      await assert.rejects(archiver.archiveBatch(), failsWith("BACKUP_SPOOL_FAILED"));
    }
    await using archiver = await startNextArchiver(task);
    assert.notEqual(await archiver.archiveBatch(), "not-contiguous");
  });

  test("a stop that cannot record a change of the server reports that, fails and does not archive the spool", async () => {
    await using set = await setUp("unrecorded");
    const { server, task } = set;
    const limitInodes = (count: number) =>
      runCommandOk(["mount", "-o", `remount,nr_inodes=${count}`, task.directory]);
    const stop = new AbortController();
    task.repository.records = async (...args) => {
      if (stop.signal.aborted) await limitInodes(1_000); // The last batch would find space.
      return await rig.repository.records(...args);
    };
    const rules: BackupScheduleRules = {
      schedule: { kind: "every", ms: 3_600_000 },
      recoveryPointMs: 3_600_000,
      keep: { last: 9, days: 0 },
      proof: null,
    };
    const signal = AbortSignal.any([task.signal, stop.signal]);
    const running = runBackupScheduler({ ...task, driver, rules, clock, signal });
    await until("a batch is stored", 60_000, async () => (await rig.records("unrecorded")).length === 2);
    await server.sql("SET GLOBAL binlog_format = STATEMENT");
    await server.sql(order(2));
    const path = await untilReceived(server, task.directory);
    const { files, ffree } = await statfs(task.directory);
    await limitInodes(files - ffree);
    rig.messages.length = 0;
    stop.abort();
    assert.equal(await running, false);
    assert.ok(rig.messages.some((line) => line.startsWith("BACKUP_SPOOL_FAILED ")));
    await server.stop();
    assert.deepEqual([await driver.archiveSpool(task), existsSync(path)], [false, true]);
    assert.deepEqual(await restoredOrders("unrecorded"), [1]);
  });
}
