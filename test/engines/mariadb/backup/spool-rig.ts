// Real MariaDB servers whose archivers leave a spool behind.
import assert from "node:assert/strict";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after } from "node:test";
import { newBackupId } from "../../../../src/engines/backup/backup-id.ts";
import { mariadbBackupDriver as driver } from "../../../../src/engines/mariadb/backup/driver.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { fileSize } from "../../../../src/platform/runtime/files/files.ts";
import { chooseBackup, type RequestedTarget } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import { NET } from "../../../support/loopback.ts";
import { until } from "../../../support/until.ts";
import { type MysqlServer, startMysqlServer } from "../../targets/servers/mysql-server.ts";
import { providePlugins } from "./model/plugins.ts";
import { BACKUP_ACCOUNT, BINLOG, openMariadbBackupRig } from "./model/rig.ts";

export const signal = AbortSignal.timeout(280_000);
export const rig = await openMariadbBackupRig(signal);
after(() => rig[Symbol.asyncDispose]());

export async function startServer(settings: readonly string[] = [], port = 3306): Promise<MysqlServer> {
  const server = await startMysqlServer(`127.${NET}.8.41`, [...BINLOG, ...settings], port);
  await server.sql(...BACKUP_ACCOUNT);
  return server;
}

/** The server settings that change how a binlog is written. */
export const BINLOG_VARIANTS = {
  "default settings": async () => [],
  "compression and no checksums": async () => [
    "binlog-checksum=NONE",
    "log-bin-compress",
    "log-bin-compress-min-len=10",
  ],
  async encryption() {
    const keyFile = join(await rig.newDirectory(), "key");
    await writeFile(keyFile, `1;${"ab".repeat(32)}\n`);
    return [
      `plugin-dir=${await providePlugins(signal)}`,
      "plugin-load-add=file_key_management",
      `file-key-management-filename=${keyFile}`,
      "encrypt-binlog",
    ];
  },
};

export const spoolsIn = async (directory: string) =>
  (await readdir(directory)).filter((name) => name.startsWith("received-"));

/** Waits until a spool in `directory` has every commit of the server. Returns the last file in that spool. */
export async function untilReceived(server: MysqlServer, directory: string): Promise<string> {
  const [status] = await server.sql("SHOW MASTER STATUS");
  return await until("the spool has every commit", 60_000, async () => {
    for (const spool of await spoolsIn(directory)) {
      const path = join(directory, spool, String(status?.["File"]));
      if (((await fileSize(path)) ?? 0) >= Number(status?.["Position"])) return path;
    }
    return null;
  });
}

/** Archives one batch, and then only receives what `write` commits. Returns the last file in the spool. */
export async function leaveSpool(server: MysqlServer, workload: string, write: () => Promise<unknown>) {
  const task = { ...rig.task(server, workload), directory: await rig.newDirectory() };
  const stop = new AbortController();
  const archiver = await driver.startArchiver({ ...task, signal: AbortSignal.any([signal, stop.signal]) });
  assert.ok(archiver !== "taken");
  await using _disposed = archiver;
  await archiver.archiveBatch(newBackupId(clock.wall()), 0);
  await rig.take(server, workload);
  await write();
  const path = await untilReceived(server, task.directory);
  await driver.archiveSpool(task);
  assert.ok((await fileSize(path)) !== null, "the spool of a running archiver was touched");
  stop.abort();
  return { task, path };
}

/** Waits until the server has released the lock of the previous archiver. */
export async function startNextArchiver(task: Parameters<typeof driver.startArchiver>[0]) {
  const archiver = await until("the archiver starts", 60_000, async () => {
    const started = await driver.startArchiver(task);
    return started === "taken" ? null : started;
  });
  return { ...archiver, archiveBatch: () => archiver.archiveBatch(newBackupId(clock.wall()), 0) };
}

export async function purgeBinlog(server: MysqlServer): Promise<void> {
  const [status] = await server.sql("FLUSH BINARY LOGS", "SHOW MASTER STATUS");
  const purge = [`PURGE BINARY LOGS TO '${String(status?.["File"])}'`, "SHOW BINARY LOGS"];
  await until("the binlog is purged", 60_000, async () => (await server.sql(...purge)).length === 1);
}

export async function restoredOrders(workload: string, target: RequestedTarget = { kind: "latest" }) {
  const choice = chooseBackup(await rig.records(workload), target);
  assert.ok("backup" in choice, JSON.stringify(choice));
  await using server = await (await rig.restore(choice)).run();
  return (await server.sql("SELECT id FROM shop.orders ORDER BY id")).map(({ id }) => id);
}

export const order = (id: number) => `INSERT INTO shop.orders VALUES (${id})`;
