// Fails an S3 or an SFTP repository in the middle of an archive batch, a base backup, retention and a restore, and under
// a running scheduler. Each operation must end with an error that names the fault, and must work again afterwards.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { globSync } from "node:fs";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { type TestContext, test } from "node:test";
import { isHealthy } from "../../../src/core/problem.ts";
import { postgresqlBackupDriver as driver } from "../../../src/engines/postgresql/backup/driver.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { chooseBackup } from "../../../src/storage/backup/catalogue/catalogue.ts";
import { backupStatus } from "../../../src/storage/backup/catalogue/status.ts";
import { backupProblems, backupStatusReader } from "../../../src/storage/backup/output/plan-backup-status.ts";
import { provideRestic } from "../../../src/storage/backup/repository/restic-binary.ts";
import { openResticRepository } from "../../../src/storage/backup/repository/restic-repository.ts";
import { runRestoreTest } from "../../../src/storage/backup/restore/restore-test.ts";
import { runBackupScheduler } from "../../../src/storage/backup/scheduler/scheduler.ts";
import { progress, systemTool } from "../../support/provisioning.ts";
import { rerunInPrivateNamespaces } from "../../support/rerun-in-namespaces.ts";
import { until } from "../../support/until.ts";
import { type FaultyStorage, type StorageFault, startFaultyStorage } from "./faulty-storage.ts";
import { provideMinio } from "./minio-server.ts";

const signal = AbortSignal.timeout(1_800_000);
const STALL_MS = 8_000;
/** Far less than the 15 minutes for which restic retries. */
const LIMIT_MS = 150_000;
const FILE_BYTES = 3 * 2 ** 20;
const RULES = {
  schedule: { kind: "every", ms: 3_600_000 },
  recoveryPointMs: 20_000,
  keep: { last: 9, days: 0 },
  proof: null,
} as const;
const restic = await provideRestic({
  cacheDirectory: defaultCacheDirectory(),
  signal,
  progress,
  releases: "off",
});

async function openClient(storage: FaultyStorage) {
  const created = await storage.createRepository();
  const options = { restic, cacheDirectory: created.directory, env: process.env, stallMs: STALL_MS };
  const files = join(created.directory, "files");
  await mkdir(files);
  await writeFile(join(files, "data"), randomBytes(FILE_BYTES));
  return { ...created, files, repository: openResticRepository(created.spec, options) };
}

type Client = Awaited<ReturnType<typeof openClient>>;

/** Each prepares a repository, and returns an operation that transfers at least FILE_BYTES. */
const OPERATIONS: Record<string, (client: Client) => Promise<(limit: AbortSignal) => Promise<unknown>>> = {
  async archiving({ repository, files }) {
    return (limit) => repository.storeDirectory(files, { id: "batch" }, limit);
  },
  async "base backup"({ repository, files }) {
    const stored = { id: "base", file: "base.tar", member: null, partBytes: 2 ** 30 };
    return (limit) =>
      repository.storeArchive({ argv: ["tar", "-cC", files, "data"] }, stored, { signal: limit });
  },
  async retention({ repository, files }) {
    await writeFile(join(files, "expired"), randomBytes(FILE_BYTES / 2));
    await repository.storeDirectory(files, { id: "old" }, signal);
    await rm(join(files, "expired"));
    await repository.storeDirectory(files, { id: "new" }, signal);
    return (limit) => repository.drop(["old"], true, limit);
  },
  async restore({ repository, files, directory }) {
    const { snapshot } = await repository.storeDirectory(files, { id: "base" }, signal);
    const target = join(directory, "restored");
    return async (limit) => {
      await repository.stream(
        snapshot,
        "/files/data",
        { argv: ["dd", `of=${target}`, "bs=1M"] },
        { signal: limit, isDirect: true },
      );
      assert.ok((await readFile(target)).equals(await readFile(join(files, "data"))));
    };
  },
};

const outcomeOf = (run: (limit: AbortSignal) => Promise<unknown>): Promise<string> =>
  run(AbortSignal.timeout(LIMIT_MS)).then(() => "succeeded", String);

/** Starts each operation, and holds it in the middle of its transfer. */
async function startOperations(storage: FaultyStorage) {
  const prepared = [];
  for (const [name, prepare] of Object.entries(OPERATIONS)) {
    const client = await openClient(storage);
    prepared.push({ ...client, name, run: await prepare(client) });
  }
  return await Promise.all(
    prepared.map(async (operation) => {
      const held = operation.link.holdAfter(FILE_BYTES / 3);
      const outcome = outcomeOf(operation.run);
      assert.equal(await Promise.race([held, outcome]), undefined, operation.name);
      return { ...operation, outcome };
    }),
  );
}

async function interruptOperations(t: TestContext, storage: FaultyStorage, fault: StorageFault) {
  const operations = await startOperations(storage);
  await fault.apply?.();
  for (const { link } of operations) fault.onLink(link);
  for (const { name, outcome } of operations) t.diagnostic(`${name}: ${await outcome}`);
  await fault.heal?.();
  for (const { name, outcome, link, run, repository } of operations) {
    if (fault.allowsReads) assert.match(await outcome, name === "restore" ? /^succeeded/ : fault.error);
    // A client that loses its connection may never learn why.
    else assert.match(await outcome, new RegExp(`${fault.error.source}|REPOSITORY_UNREACHABLE`));
    await link.reopen();
    assert.equal(await outcomeOf(run), "succeeded", name);
    await repository.check("100%", signal);
  }
}

async function interruptScheduler(t: TestContext, storage: FaultyStorage) {
  // The rig reserves a loopback address when it is imported.
  const { startArchiverRig } = await import("../../engines/postgresql/backup/archiver-rig.ts");
  await using rig = await startArchiverRig(1);
  const primary = await rig.primary();
  const { repository, link, spec, directory } = await openClient(storage);
  const stop = new AbortController();
  const task = { ...(await rig.archive()).task, repository, driver, clock, signal: stop.signal };
  const running = runBackupScheduler({ ...task, url: primary.url, rules: RULES });
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(async () => {
    stop.abort();
    await running;
    for (const line of rig.messages) t.diagnostic(line);
  });
  const status = backupStatusReader(
    spec,
    { workload: "shop", assess: (records, nowMs) => backupStatus(records, RULES, nowMs) },
    { catalogueMs: STALL_MS, inspectionMs: LIMIT_MS },
    clock,
    stop.signal,
  );
  async function archivedUntilNow() {
    const nowMs = Date.now();
    const isArchived = async () => {
      const seen = await status();
      return "latest" in seen && Date.parse(seen.latest ?? "") > nowMs && seen.problems.length === 0;
    };
    await until("status is green", LIMIT_MS, isArchived, 2_000);
  }
  await archivedUntilNow();
  for (const [name, fault] of Object.entries(storage.faults)) {
    const logged = rig.messages.length;
    await link.holdAfter(8_000);
    await fault.apply?.();
    fault.onLink(link);
    await primary.write();
    await clock.sleep(RULES.recoveryPointMs, signal);
    assert.notEqual(isHealthy(backupProblems(await status())), true, `${name}: status after one RPO`);
    await until(`${name}: the log names the fault`, LIMIT_MS, () =>
      fault.error.test(rig.messages.slice(logged).join()),
    );
    await fault.heal?.();
    await link.reopen();
    await archivedUntilNow();
  }
  const choice = chooseBackup(await repository.records("shop", signal), { kind: "latest" });
  assert.ok(!("refused" in choice));
  const restoreDirectory = join(directory, "restored");
  await mkdir(restoreDirectory, 0o700);
  const { rows } = await runRestoreTest({ ...task, choice, directory: restoreDirectory, queries: [] });
  assert.equal(rows, Object.keys(storage.faults).length);
}

async function truncateSnapshot(storage: FaultyStorage) {
  const { repository, files, directory, truncate } = await openClient(storage);
  await repository.storeDirectory(files, { id: "batch" }, signal);
  assert.equal(await repository.findTruncatedMetadata?.(signal), null);
  const [cached = ""] = globSync(join(directory, "restic/*/snapshots/*/*"));
  await truncate(`snapshots/${basename(cached)}`);
  assert.match((await repository.findTruncatedMetadata?.(signal))?.what ?? "", /is truncated to 0 of/);
}

export async function testRepositoryFaults(testFileUrl: string, kind: "sftp" | "s3"): Promise<void> {
  const provide = () =>
    Promise.all([kind === "s3" ? provideMinio(signal) : null, systemTool("sshd"), systemTool("restic")]);
  if (!(await rerunInPrivateNamespaces(testFileUrl, provide))) return;
  await runCommandOk(["ip", "link", "set", "lo", "up"]);
  test(kind, async (t) => {
    await using storage = await startFaultyStorage(kind, signal);
    for (const [name, fault] of Object.entries(storage.faults))
      await t.test(`${name}: operations fail and can be repeated`, (t) =>
        interruptOperations(t, storage, fault),
      );
    await t.test("a truncated file is found despite the cache", () => truncateSnapshot(storage));
    await t.test("status fails within the RPO, and archiving resumes without loss", (t) =>
      interruptScheduler(t, storage),
    );
  });
}
