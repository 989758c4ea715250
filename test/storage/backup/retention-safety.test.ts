// Deletion and verification on a real restic repository that is damaged, or in use by others.
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { existsSync, globSync, statSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { fileBackupDriver } from "../../../src/engines/files/backup/driver.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../support/example-backup-record.ts";
import { openResticRepository } from "../../../src/storage/backup/repository/restic-repository.ts";
import { seal } from "../../../src/storage/backup/repository/quick-key.ts";
import { runBackupScheduler } from "../../../src/storage/backup/scheduler/scheduler.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import type { BackupRecord } from "../../../src/core/backup.ts";
import { orThrow, OutlastError } from "../../../src/core/outcome.ts";
import { parseTargetUrl } from "../../../src/engines/connection-string/target-url.ts";
import { provideSystemTools } from "../../../src/platform/provisioning/system-tools.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import { until } from "../../support/until.ts";
import { createQuickRepository } from "./quick-repository.ts";

const signal = AbortSignal.timeout(280_000);
const program =
  orThrow(await provideSystemTools(["restic"], defaultCacheDirectory(), signal)).paths["restic"] ?? "restic";

const failsWith =
  (code: string, text = "") =>
  (cause: unknown) =>
    cause instanceof OutlastError && cause.failure.code === code && cause.failure.what.includes(text);

async function setUp(t: TestContext) {
  const root = await mkdtemp(join(tmpdir(), "outlast-retention-"));
  t.after(() => removeTree(root));
  const [path, passwordFile] = [join(root, "repository"), join(root, "password")];
  await writeFile(passwordFile, "a password\n");
  await createQuickRepository(path, passwordFile);
  let caches = 0;
  /** With a cold cache, as after a failover. */
  const open = (restic = program) =>
    openResticRepository(
      { storage: { kind: "folder", path }, passwordFile },
      { restic, cacheDirectory: join(root, `cache-${caches++}`) },
    );
  const files = async () => (await readdir(join(path, "snapshots"))).sort();
  const restic = (...args: string[]) =>
    runCommandOk([program, "--no-cache", "-r", path, "-p", passwordFile, ...args], {
      input: args.join(),
      signal,
    });
  /** Returns the id of the snapshot that `adding` creates. */
  const added = async (adding: () => Promise<unknown>) => {
    const before = await files();
    await adding();
    return (await files()).find((id) => !before.includes(id)) ?? "";
  };
  const oldData = (id: string) =>
    added(() => restic("backup", "--stdin", "--tag", `data-of=${id}`, "--time", "2020-01-01 00:00:00"));
  const record = (fields: Partial<BackupRecord>) =>
    added(() => open().storeRecord({ ...EXAMPLE_BACKUP_RECORD, ...fields }, signal));
  return { root, path, open, files, restic, added, oldData, record };
}

test("deleting batches merges the index once it has thousands of files", async (t) => {
  const { path, open, restic, oldData, record } = await setUp(t);
  for (const id of ["a", "b", "c"]) await record({ kind: "log", id, snapshot: await oldData(id) });
  const indexFiles = async () => (await readdir(join(path, "index"))).length;
  await open().drop(["a"], false, signal);
  assert.equal(await indexFiles(), 6);
  const { encrypt, mac } = JSON.parse((await restic("cat", "masterkey", "--quiet")).stdout);
  const key = Buffer.concat([encrypt, mac.k, mac.r].map((part) => Buffer.from(part, "base64")));
  for (let count = 0; count < 2_000; count += 1) {
    const file = seal(key, '{"packs":[]}');
    await writeFile(join(path, "index", createHash("sha256").update(file).digest("hex")), file);
  }
  await open().drop(["b"], false, signal);
  assert.equal(await indexFiles(), 1);
  await open().check("100%", signal);
});

test("an unreadable record is reported, nothing is deleted, and new backups go on", async (t) => {
  const { path, open, files, oldData, record } = await setUp(t);
  const damaged = await record({ id: "a", snapshot: await oldData("a") });
  await record({ id: "b", snapshot: await oldData("b") });
  const file = join(path, "snapshots", damaged);
  const content = await readFile(file);
  await rm(file);
  await writeFile(file, content.subarray(0, 100));
  const before = await files();
  const unreadable = failsWith("BACKUP_RECORD_UNREADABLE", damaged);
  await assert.rejects(open().drop(["b"], true, signal), unreadable);
  assert.deepEqual(await files(), before);
  await assert.rejects(open().records("shop", signal), unreadable);
  await assert.rejects(open().check("100%", signal), unreadable);

  await record({
    id: "c",
    workload: "other",
    snapshot: (await open().storeText("c", { id: "c", file: "c" }, signal)).snapshot,
  });
  const warnings: string[] = [];
  const rest = await open().records("shop", signal, ({ code }) => warnings.push(code));
  assert.deepEqual([rest.map(({ id }) => id), warnings], [["b"], ["BACKUP_RECORD_UNREADABLE"]]);

  await writeFile(file, content);
  await open().drop(["b"], true, signal);
  await open().check("100%", signal);
  assert.deepEqual(
    (await open().records("shop", signal)).map(({ id }) => id),
    ["a"],
  );
});

test("the scheduler takes backups while a record is unreadable, and expires none", async (t) => {
  const { root, path, open } = await setUp(t);
  await writeFile(join(path, "snapshots", "ab".repeat(32)), "damaged".repeat(20));
  await mkdir(join(root, "files"));
  await writeFile(join(root, "files", "a"), "a");
  const stop = new AbortController();
  const state = { isRefused: false };
  const repository = open();
  const backups = async () => (await repository.records("shop", signal, () => undefined)).length;
  const running = runBackupScheduler({
    repository,
    driver: fileBackupDriver,
    url: parseTargetUrl(`file://${root}/files`),
    workload: "shop",
    rules: {
      schedule: { kind: "every", ms: 4_000 },
      recoveryPointMs: 60_000,
      keep: { last: 1, days: 0 },
      proof: null,
    },
    cacheDirectory: root,
    directory: root,
    home: root,
    env: {},
    clock,
    signal: AbortSignal.any([signal, stop.signal]),
    progress: (line) =>
      void (state.isRefused ||= line.startsWith("BACKUP_RECORD_UNREADABLE nothing was deleted")),
  });
  try {
    while (!state.isRefused || (await backups()) < 3) {
      signal.throwIfAborted();
      await clock.sleep(500, signal);
    }
  } finally {
    stop.abort();
    await running;
  }
  assert.ok((await backups()) >= 3);
});

test("a record in a newer format protects its data", async (t) => {
  const { open, files, restic, added, oldData } = await setUp(t);
  await oldData("new");
  const newer = await added(() =>
    restic("backup", "--stdin", "--tag", "outlast-backup=3,id=new,workload=shop"),
  );
  const unreadable = failsWith("BACKUP_RECORD_UNREADABLE", newer.slice(0, 8));
  await assert.rejects(open().drop([], false, signal), unreadable);
  await assert.rejects(open().records("shop", signal), unreadable);
  assert.deepEqual(await open().records("other", signal), []);
  assert.equal((await files()).length, 2);
});

test("data stays while any record names it, and verify misses none of it", async (t) => {
  const { open, files, restic, oldData, record } = await setUp(t);
  const [snapshot, manifest, config] = [await oldData("a"), await oldData("a"), await oldData("gone")];
  await oldData("abandoned");
  await record({ id: "a", snapshot, manifest });
  const b = await record({ id: "b", snapshot, manifest, config: config.slice(0, 8) });
  const proof = await record({ id: "p", kind: "proof", of: "b", snapshot });
  await open().drop(["a"], false, signal);
  assert.deepEqual(await files(), [snapshot, manifest, config, b, proof].sort());
  await open().check("100%", signal);
  await restic("forget", config);
  await assert.rejects(open().check("100%", signal), failsWith("BACKUP_DATA_MISSING", "the data of b"));
  await open().drop(["b"], false, signal);
  assert.deepEqual(await files(), [proof]);
});

test("verify without a lock still finds a damaged pack and a missing one", async (t) => {
  const { path, open } = await setUp(t);
  await open().storeText(randomBytes(50_000).toString("hex"), { id: "a", file: "a" }, signal);
  const packs = globSync(join(path, "data", "*", "*"));
  const largest = packs.toSorted((a, b) => statSync(b).size - statSync(a).size)[0] ?? "";
  const content = await readFile(largest);
  await rm(largest);
  await assert.rejects(open().check("100%", signal), failsWith("REPOSITORY_DAMAGED"));
  await writeFile(largest, content.fill(0, 100, 200));
  await assert.rejects(open().check("100%", signal), failsWith("REPOSITORY_DAMAGED"));
});

test("verify takes no lock and raises no alarm while archiving and retention run", async (t) => {
  const { root, open, oldData, record } = await setUp(t);
  await record({ id: "base", snapshot: await oldData("base") });
  const logging = join(root, "restic");
  await writeFile(logging, `#!/bin/sh\necho "$*" >> ${root}/calls\nexec ${program} "$@"\n`, { mode: 0o755 });
  const [writer, reader] = [open(), open(logging)];
  const state = { isWriting: true };
  const write = async () => {
    for (let batch = 1; batch <= 8; batch += 1) {
      const id = `log-${batch}`;
      const { snapshot } = await writer.storeText(id, { id, file: "wal" }, signal);
      await writer.storeRecord({ ...EXAMPLE_BACKUP_RECORD, kind: "log", id, snapshot }, signal);
      await writer.drop([`log-${batch - 1}`], batch % 3 === 0, signal);
    }
  };
  const verify = async () => {
    while (state.isWriting) {
      await reader.check("100%", signal);
      assert.ok((await reader.records("shop", signal)).some(({ id }) => id === "base"));
    }
  };
  await Promise.all([write().finally(() => (state.isWriting = false)), verify()]);
  const calls = (await readFile(join(root, "calls"), "utf8")).trim().split("\n");
  assert.ok(calls.some((call) => call.includes("--read-data-subset")));
  assert.deepEqual(
    calls.filter((call) => !call.includes("--no-lock")),
    [],
  );
});

test("a lock that another process releases between restic's listing and its read does not delay a backup", async (t) => {
  const { root, path, open, files } = await setUp(t);
  const [wrapper, released] = [join(root, "restic"), join(path, "locks", "ab".repeat(32))];
  // A dangling link is listed but cannot be read. It appears between restic's two checks, so restic has a lock of its own by then.
  const script = `#!/bin/sh
rm -f ${released}
if mkdir ${root}/first 2>/dev/null; then
  timeout 20 sh -c 'until ls ${path}/locks | grep -q .; do :; done; ln -s missing ${released}' >/dev/null 2>&1 &
fi
exec ${program} "$@"
`;
  await writeFile(wrapper, script, { mode: 0o755 });
  // restic 0.14 would retry for over 40 s.
  await open(wrapper).storeRecord(EXAMPLE_BACKUP_RECORD, AbortSignal.timeout(30_000));
  assert.equal((await files()).length, 1);
  await rm(released, { force: true });
  assert.deepEqual(await readdir(join(path, "locks")), []);
});

const needsRoot = { skip: process.getuid?.() !== 0 && "needs root" };
/** It may read every file, but cannot signal root's processes. */
const AS_OTHER_USER = [
  "setpriv",
  "--reuid=65534",
  "--inh-caps=+dac_override",
  "--ambient-caps=+dac_override",
];

test("retention waits for the lock of another user's running backup", needsRoot, async (t) => {
  const { root, path } = await setUp(t);
  const [restic, passwordFile] = [join(root, "restic"), join(root, "password")];
  const locks = async () => (await readdir(join(path, "locks"))).filter((name) => /^\w{64}$/.test(name));
  const argv = [program, "--no-cache", "-r", path, "-p", passwordFile, "backup", "--stdin"];
  await using backup = await startProcess(argv, { stdio: ["pipe", "ignore", "ignore"] });
  const held = await until("the backup has its lock", 60_000, async () => (await locks())[0] ?? null);
  // The second attempt follows the first removal of stale locks.
  const wrapper = `#!/bin/sh
if [ "$1" = prune ] && ! mkdir ${root}/first 2>/dev/null; then touch ${root}/second; fi
exec ${program} "$@"
`;
  await writeFile(restic, wrapper, { mode: 0o755 });
  const module = import.meta.resolve("../../../src/storage/backup/repository/restic-repository.ts");
  const parameters = [
    { storage: { kind: "folder", path }, passwordFile },
    { restic, cacheDirectory: root },
  ];
  const script = `const { openResticRepository } = await import(${JSON.stringify(module)});
await openResticRepository(...${JSON.stringify(parameters)}).drop([], true, AbortSignal.timeout(60_000));`;
  const pruning = runCommandOk([...AS_OTHER_USER, process.execPath, "--input-type=module", "-e", script]);
  await until("the prune is attempted again", 60_000, () => existsSync(join(root, "second")));
  assert.ok((await locks()).includes(held));
  backup.process.kill("SIGKILL");
  await pruning;
  assert.deepEqual(await locks(), []);
});
