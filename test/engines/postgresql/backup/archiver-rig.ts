// Small real PostgreSQL servers that can be cloned, promoted, killed and rolled back, and a repository to archive them into.
import assert from "node:assert/strict";
import { appendFile, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import pg from "pg";
import { newBackupId } from "../../../../src/engines/backup/backup-id.ts";
import { formatBranch } from "../../../../src/engines/backup/timeline-branch.ts";
import type { LogArchiver } from "../../../../src/engines/backup/contract.ts";
import { timestampToMicros } from "../../../../src/engines/backup/timestamp.ts";
import { postgresqlBackupDriver as driver } from "../../../../src/engines/postgresql/backup/driver.ts";
import { fetchWalBatch } from "../../../../src/engines/postgresql/backup/restore/fetch-wal.ts";
import { scanWal } from "../../../../src/engines/postgresql/backup/wal/records.ts";
import { openResticRepository } from "../../../../src/storage/backup/repository/restic-repository.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import type { BackupRecord } from "../../../../src/core/backup.ts";
import { orThrow } from "../../../../src/core/outcome.ts";
import { lsnToBytes } from "../../../../src/engines/postgresql/data/control-data.ts";
import { provisionPostgresql } from "../../../../src/engines/postgresql/provision/provision.ts";
import { parseTargetUrl, type TargetUrl } from "../../../../src/engines/connection-string/target-url.ts";
import { asUnprivilegedUser } from "../../../../src/platform/linux/unprivileged-user.ts";
import { provideSystemTools } from "../../../../src/platform/provisioning/system-tools.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { openProcessLog, removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { type ManagedProcess, runCommandOk, startProcess } from "../../../../src/platform/runtime/process.ts";
import { NET } from "../../../support/loopback.ts";
import { createCluster } from "../../../support/postgresql-template.ts";
import { createQuickRepository } from "../../../storage/backup/quick-repository.ts";
import { until } from "../../../support/until.ts";

export const SEGMENT_BYTES = 2 ** 20;
const PORT = 6200;
const CLUSTER_OPTIONS = ["-U", "admin", "-A", "trust", "--data-checksums", "--wal-segsize=1"];

export type ArchiverRig = Awaited<ReturnType<typeof startArchiverRig>>;
export type ArchiverRigServer = Awaited<ReturnType<ArchiverRig["primary"]>>;

export const branchNameOf = ({ branch }: BackupRecord): string => formatBranch(branch ?? []);

/** `subnet` keeps the addresses of test files apart. */
export async function startArchiverRig(subnet: number) {
  const signal = AbortSignal.timeout(280_000);
  const messages: string[] = [];
  const progress = (line: string) => void messages.push(line);
  const root = await mkdtemp(join(tmpdir(), "outlast-archiver-"));
  const options = { cacheDirectory: defaultCacheDirectory(), progress };
  const { programs } = orThrow(await provisionPostgresql(null, signal, options));
  const restic =
    orThrow(await provideSystemTools(["restic"], defaultCacheDirectory(), signal, progress)).paths[
      "restic"
    ] ?? "";
  const program = (name: string, ...args: string[]) => asUnprivilegedUser([programs[name] ?? name, ...args]);
  const passwordFile = join(root, "password");
  await writeFile(passwordFile, "a password\n", { mode: 0o600 });
  const template = join(root, "template");
  const initdb = async (data: string) => {
    await createCluster(programs["initdb"] ?? "initdb", data, CLUSTER_OPTIONS);
    const settings = [
      "fsync=off",
      `port=${PORT}`,
      "unix_socket_directories=''",
      "shared_buffers=8MB",
      "autovacuum=off",
    ];
    await appendFile(join(data, "postgresql.conf"), `${settings.join("\n")}\nmin_wal_size=2MB\n`);
    await writeFile(
      join(data, "pg_hba.conf"),
      "host all all 127.0.0.0/8 trust\nhost replication all 127.0.0.0/8 trust\n",
    );
  };
  await initdb(template);
  const running = new Set<ManagedProcess>();
  let count = 0;

  async function serverIn(fill: (data: string) => Promise<unknown>) {
    count += 1;
    const host = `127.${NET}.${subnet}.${count}`;
    const data = join(root, `data-${count}`);
    await fill(data);
    let child: ManagedProcess;
    const connect = async () => {
      const client = new pg.Client({ host, port: PORT, user: "admin", database: "postgres" });
      client.on("error", () => undefined); // The server may be stopped while the client is connected.
      await client.connect();
      return client;
    };
    /** The first value of the last statement's first row. */
    const sql = async (...statements: string[]): Promise<string> => {
      const client = await connect();
      try {
        let value = "";
        for (const text of statements)
          value = String((await client.query({ text, rowMode: "array" })).rows[0]?.[0]);
        return value;
      } finally {
        await client.end();
      }
    };
    const server = {
      host,
      port: PORT,
      data,
      connect,
      sql,
      url: parseTargetUrl(`postgres://backup@${host}:${PORT}/postgres?sslmode=disable`),
      nowUs: async () => Number(await sql("select (extract(epoch from clock_timestamp()) * 1e6)::bigint")),
      position: async () => lsnToBytes(await sql("select pg_current_wal_flush_lsn()")),
      /** Commits a row and returns its transaction id. */
      write: async () => Number(await sql("insert into rows values (1) returning xmin")),
      async set(name: string, value: string) {
        await sql(`alter system set ${name} = '${value}'`, "select pg_reload_conf()");
        await until(`${name} is set`, 60_000, async () => (await sql(`show ${name}`)) === value);
      },
      async start() {
        await using log = await openProcessLog(`${data}.log`, 1e7);
        const argv = program("postgres", "-D", data, "-c", `listen_addresses=${host}`);
        child = await startProcess(argv, { stdio: ["ignore", log.fd, log.fd] });
        running.add(child);
        await until("the server accepts connections", 60_000, () =>
          sql("select 1").then(Boolean, () => false),
        );
      },
      stop: () => child.stop(30_000, "SIGINT").then(() => child.exited),
      async crash() {
        child.process.kill("SIGQUIT");
        await child.exited;
      },
    };
    await server.start();
    return server;
  }

  const copyOf = (from: string) => (data: string) => runCommandOk(["cp", "-a", from, data]);

  /** Runs a test with its own repository. Servers that it started end with it. */
  async function archive() {
    const directory = await mkdtemp(join(root, "archive-"));
    const path = join(directory, "repository");
    await createQuickRepository(path, passwordFile);
    const repository = openResticRepository(
      { storage: { kind: "folder", path }, passwordFile },
      { restic, cacheDirectory: join(directory, "cache") },
    );
    const task = {
      ...options,
      repository,
      env: {},
      home: root,
      signal,
      workload: "shop",
      directory: join(directory, "spool"),
    };
    const records = async () => await repository.records("shop", signal);
    messages.length = 0;
    return {
      task,
      path,
      passwordFile,
      records,
      take: ({ url }: { readonly url: TargetUrl }) =>
        driver.takeBackup({ ...task, url, id: newBackupId(clock.wall()), name: null }),
      async follow({ url }: { readonly url: TargetUrl }) {
        const following = await driver.startArchiver({ ...task, url });
        assert.ok(following !== "taken");
        return { ...following, archiveBatch: () => ship(following) };
      },
      /** The archive batch that reaches furthest on a branch. */
      async lastOn(name: string) {
        const logs = (await records()).filter(
          (record) => record.kind === "log" && branchNameOf(record) === name,
        );
        const last = logs
          .toSorted((a, b) => a.to - b.to || timestampToMicros(a.at) - timestampToMicros(b.at))
          .at(-1);
        assert.ok(last !== undefined, `no batch on ${name}`);
        return last;
      },
      /** The commit times by transaction id, read from the repository. Asserts that the WAL is whole up to the record's end. */
      async commitsIn(log: BackupRecord) {
        const { branch, from, to } = log;
        const into = await mkdtemp(join(directory, "batch-"));
        await fetchWalBatch({ repository, signal }, log, log, into, directory);
        const commits = new Map<number, number>();
        const wal = { directory: join(into, "log"), branch: branch ?? [], segmentBytes: SEGMENT_BYTES };
        const end = await scanWal(wal, { from, untilLsn: to, signal }, (event) => {
          if (event.kind === "transaction") commits.set(event.xid, event.atUs);
          return undefined;
        });
        assert.equal(end, to);
        return commits;
      },
      [Symbol.asyncDispose]: stopServers,
    };
  }

  async function stopServers(): Promise<void> {
    for (const child of running) child.process.kill("SIGQUIT");
    await Promise.all([...running].map(({ exited }) => exited));
    running.clear();
  }

  async function prepared(fill: (data: string) => Promise<unknown>) {
    const server = await serverIn(fill);
    await server.sql("create role backup login replication", "create table rows (id int)");
    return server;
  }

  return {
    messages,
    programs,
    archive,
    primary: () => prepared(copyOf(template)),
    otherCluster: () => prepared(initdb),
    /** The source server must be stopped. */
    clone: ({ data }: { readonly data: string }) => serverIn(copyOf(data)),
    standby: ({ host }: { readonly host: string }) =>
      serverIn(async (data) => {
        const from = `host=${host} port=${PORT} user=admin`;
        await runCommandOk(program("pg_basebackup", "-d", from, "-D", data, "-R", "-N", "-c", "fast"));
        await rm(join(data, "backup_manifest"));
      }),
    async [Symbol.asyncDispose]() {
      await stopServers();
      await removeTree(root);
    },
  };
}

async function ship(following: LogArchiver): Promise<BackupRecord> {
  const record = await following.archiveBatch(newBackupId(clock.wall()), 0);
  assert.ok(record !== "not-contiguous");
  return record;
}

export async function waitUntilReplayed(
  standby: ArchiverRigServer,
  primary: ArchiverRigServer,
): Promise<void> {
  const position = await primary.position();
  await until(
    "the standby has caught up",
    60_000,
    async () => lsnToBytes(await standby.sql("select pg_last_wal_replay_lsn()")) >= position,
  );
}

/** Fills segments, and lets the server remove those that nothing retains. */
export async function recycleSegments(server: ArchiverRigServer, segments: number): Promise<void> {
  for (let at = 0; at < segments; at += 1)
    await server.sql("insert into rows values (0)", "select pg_switch_wal()", "checkpoint");
}
