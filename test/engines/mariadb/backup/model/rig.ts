// A repository and the MariaDB driver for tests, and servers that are started with the command that a restore prints.
import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { newBackupId } from "../../../../../src/engines/backup/backup-id.ts";
import type { RestoreChoice } from "../../../../../src/engines/backup/restore-choice.ts";
import type { RestoreDelivery } from "../../../../../src/engines/backup/contract.ts";
import { mariadbBackupDriver as driver } from "../../../../../src/engines/mariadb/backup/driver.ts";
import { openResticRepository } from "../../../../../src/storage/backup/repository/restic-repository.ts";
import { defaultCacheDirectory } from "../../../../../src/platform/runtime/directories.ts";
import { orThrow, OutlastError } from "../../../../../src/core/outcome.ts";
import { parseTargetUrl } from "../../../../../src/engines/connection-string/target-url.ts";
import {
  toolDirectories,
  provideSystemTools,
} from "../../../../../src/platform/provisioning/system-tools.ts";
import { systemClock as clock } from "../../../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../../../src/platform/runtime/files/files.ts";
import { startProcess } from "../../../../../src/platform/runtime/process.ts";
import { queryAsRoot, type MysqlServer, waitForMysql } from "../../../targets/servers/mysql-server.ts";
import { createQuickRepository } from "../../../../storage/backup/quick-repository.ts";
import { contentsOf } from "./contents.ts";

export type Reachable = Pick<MysqlServer, "host" | "port" | "sql">;
export type MariadbBackupRig = Awaited<ReturnType<typeof openMariadbBackupRig>>;

export const BINLOG = ["log-bin=binlog", "server-id=7", "binlog-format=ROW"];
/** The grants documented in docs/how-to/backup.md#mariadb. */
export const BACKUP_ACCOUNT = [
  "CREATE USER backup@'%' IDENTIFIED BY 'pw'",
  "GRANT SELECT, SHOW VIEW, TRIGGER, EVENT, BINLOG MONITOR, REPLICATION SLAVE, SLAVE MONITOR ON *.* TO backup@'%'",
];

/** Puts mariadb-backup on PATH and grants what it needs, so that base backups are taken with it. */
export async function allowPhysical(server: Reachable): Promise<void> {
  const tools = orThrow(
    await provideSystemTools(
      ["mariadb-backup", "mbstream"],
      defaultCacheDirectory(),
      AbortSignal.timeout(240_000),
    ),
  );
  process.env["PATH"] = [
    ...new Set([...(process.env["PATH"] ?? "").split(":"), ...toolDirectories(tools)]),
  ].join(":");
  await server.sql("GRANT RELOAD, PROCESS, LOCK TABLES ON *.* TO backup@'%'");
}

export async function openMariadbBackupRig(signal: AbortSignal) {
  const root = await mkdtemp(join(tmpdir(), "outlast-mariadb-"));
  const messages: string[] = [];
  const progress = (line: string) => void messages.push(line);
  const { paths } = orThrow(await provideSystemTools(["restic"], defaultCacheDirectory(), signal, progress));
  const [path, passwordFile] = [join(root, "repository"), join(root, "password")];
  await writeFile(passwordFile, "a password\n", { mode: 0o600 });
  await createQuickRepository(path, passwordFile);
  const repository = openResticRepository(
    { storage: { kind: "folder", path }, passwordFile },
    { restic: paths["restic"] ?? "", cacheDirectory: join(root, "cache") },
  );
  const surroundings = {
    repository,
    cacheDirectory: defaultCacheDirectory(),
    env: {},
    home: root,
    signal,
    progress,
  };
  const task = ({ host, port }: Reachable, workload: string) => ({
    ...surroundings,
    url: parseTargetUrl(`mysql://backup:pw@${host}:${port}`),
    workload,
  });
  const newDirectory = () => mkdtemp(join(root, "d-"));

  async function restore(choice: RestoreChoice, delivery: RestoreDelivery = { role: "copy", settings: {} }) {
    const directory = await newDirectory();
    const restored = await driver.restore({ ...surroundings, choice, directory, queries: [], delivery });
    return {
      ...restored,
      directory,
      async run(options: readonly string[] = ["--skip-networking"]) {
        // Servers that share a tmpdir delete each other's temporary tables when they start.
        const server = await startProcess(
          ["sh", "-c", `exec ${restored.start} --tmpdir=. "$@"`, "sh", ...options],
          {
            stdio: "ignore",
          },
        );
        const socketFile = join(directory, "mariadbd.sock");
        await waitForMysql(socketFile).catch(async (cause: unknown) => {
          await server.stop();
          throw cause;
        });
        const sql: Reachable["sql"] = (...texts) => queryAsRoot(socketFile, texts);
        return { socketFile, sql, [Symbol.asyncDispose]: () => server.stop(30_000) };
      },
    };
  }

  return {
    messages,
    path,
    passwordFile,
    repository,
    task,
    newDirectory,
    restore,
    records: (workload: string) => repository.records(workload, signal),
    take: (server: Reachable, workload: string, expendable: readonly string[] = []) =>
      driver.takeBackup({ ...task(server, workload), expendable, id: newBackupId(clock.wall()), name: null }),
    async follow(server: Reachable, workload: string, expendable: readonly string[] = []) {
      // The lock of the previous archiver goes when the server notices that its connection has closed.
      await server.sql("DO GET_LOCK('outlast_backup', 10)", "DO RELEASE_LOCK('outlast_backup')");
      const following = await driver.startArchiver({
        ...task(server, workload),
        expendable,
        directory: await newDirectory(),
      });
      if (following === "taken") throw new Error("another archiver is running");
      return { ...following, archiveBatch: () => following.archiveBatch(newBackupId(clock.wall()), 0) };
    },
    /** Also returns the GTID position. */
    async restoredContents(choice: RestoreChoice) {
      const restored = await restore(choice);
      await using _removed = { [Symbol.asyncDispose]: () => removeTree(restored.directory) };
      await using server = await restored.run();
      const [row] = await server.sql("SELECT @@gtid_slave_pos AS gtid");
      return { contents: await contentsOf(server.socketFile), gtid: String(row?.["gtid"]) };
    },
    [Symbol.asyncDispose]: () => removeTree(root),
  };
}

/** Returns the contents and the GTID position of a live server. */
export async function liveContents(server: Pick<MysqlServer, "sql" | "socketFile">) {
  const [row] = await server.sql("SELECT @@gtid_current_pos AS gtid");
  return { contents: await contentsOf(server.socketFile), gtid: String(row?.["gtid"]) };
}

export const failsWith =
  (code: string, what = /./) =>
  (cause: unknown) => {
    assert.ok(cause instanceof OutlastError, String(cause));
    assert.equal(cause.failure.code, code, cause.failure.what);
    assert.match(cause.failure.what, what);
    return true;
  };
