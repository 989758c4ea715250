// Tests file backups on a real repository: what is restored, and what is reported about files that change during the
// backup.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { link, lutimes, mkdir, mkdtemp, readdir, rm, stat, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { newBackupId } from "../../../../src/engines/backup/backup-id.ts";
import { findLastGoodPoint } from "../../../../src/storage/backup/restore/last-good-point.ts";
import { fileBackupDriver as driver } from "../../../../src/engines/files/backup/driver.ts";
import { openResticRepository } from "../../../../src/storage/backup/repository/restic-repository.ts";
import type { BackupRepository } from "../../../../src/engines/backup/repository-contract.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import type { BackupRecord } from "../../../../src/core/backup.ts";
import { orThrow, OutlastError } from "../../../../src/core/outcome.ts";
import { parseTargetUrl } from "../../../../src/engines/connection-string/target-url.ts";
import { provideSystemTools } from "../../../../src/platform/provisioning/system-tools.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { createQuickRepository } from "../../../storage/backup/quick-repository.ts";

const signal = AbortSignal.timeout(120_000);
let messages: string[] = [];
let root: string;
let directory: string;
let repository: BackupRepository;

const surroundings = () => ({
  repository,
  cacheDirectory: defaultCacheDirectory(),
  env: {},
  home: root,
  signal,
  progress: (line: string) => void messages.push(line),
});
const source = (path: string) => ({
  url: parseTargetUrl(`file://${path.replaceAll(" ", "%20")}`),
  workload: "uploads",
});
const take = (path = directory) =>
  driver.takeBackup({ ...surroundings(), ...source(path), id: newBackupId(clock.wall()), name: null });
const refusedWith = (code: string) => (cause: unknown) => {
  assert.ok(cause instanceof OutlastError, String(cause));
  assert.equal(cause.failure.code, code, cause.failure.what);
  return true;
};

async function restored(backup: BackupRecord, ...patterns: string[]) {
  const into = await mkdtemp(join(root, "back-"));
  const queries = patterns.map((text) => ({ database: "files", text }));
  const choice = { backup, logs: [], to: null };
  return { into, ...(await driver.restore({ ...surroundings(), choice, directory: into, queries })) };
}

/** Lists names, types, permissions, owners, times, links and contents for a bytewise comparison. */
async function everything(path: string): Promise<string> {
  const facts = "%P %y %m %U %G %T@ %l";
  const listed = await runCommandOk(
    [
      "sh",
      "-c",
      `find . -mindepth 1 -type d -printf '${facts}\\0' -o -printf '${facts} %n %s\\0' | LC_ALL=C sort -z | base64`,
    ],
    { cwd: path },
  );
  const read = await runCommandOk(
    ["sh", "-c", "find . -type f -print0 | LC_ALL=C sort -z | xargs -0 cat | sha256sum"],
    {
      cwd: path,
    },
  );
  return listed.stdout + read.stdout;
}

before(async () => {
  root = await mkdtemp(join(tmpdir(), "outlast-backup-"));
  const { paths } = orThrow(await provideSystemTools(["restic"], defaultCacheDirectory(), signal));
  await writeFile(join(root, "password"), "a password\n", { mode: 0o600 });
  repository = openResticRepository(
    { storage: { kind: "folder", path: join(root, "repository") }, passwordFile: join(root, "password") },
    { restic: paths["restic"] ?? "", cacheDirectory: join(root, "cache") },
  );
  await createQuickRepository(repository.location, join(root, "password"));
  directory = join(root, "- up, loads");
  await mkdir(join(directory, "2026", "empty"), { recursive: true });
  await writeFile(join(directory, "2026", "cat.jpg"), "cat", { mode: 0o640 });
  await writeFile(join(directory, ".dog.jpg"), "dog");
});
after(() => removeTree(root));

test("owners, links, timestamps and unusual names are restored", async () => {
  await writeFile(
    Buffer.concat([Buffer.from(`${directory}/`), Buffer.from([0xff, 0x0a, 0x20, 0x2c])]),
    "odd",
  );
  await link(join(directory, ".dog.jpg"), join(directory, "2026", "same dog"));
  await symlink("/nowhere", join(directory, "broken"));
  await lutimes(join(directory, "broken"), 1_000, 2_000);
  if (process.getuid?.() === 0)
    await runCommandOk(["chown", "-h", "12345:54321", join(directory, "2026"), join(directory, "broken")]);
  await symlink(directory, join(root, "by another name"));
  const record = await take(join(root, "by another name"));
  const { into, answers, holds } = await restored(record, "**/*.jpg", "2026/*", "*.png");
  assert.equal(await everything(into), await everything(directory));
  const [was, is] = [await stat(directory), await stat(into)];
  assert.deepEqual([is.mode, is.uid, is.gid], [was.mode, was.uid, was.gid]);
  assert.ok(Math.abs(is.mtimeMs - was.mtimeMs) < 1);
  assert.deepEqual(answers, ["2", "2", "0"]);
  assert.equal(holds, "5 files");
  assert.match(messages.join("\n"), process.getuid?.() === 0 ? /^$/ : /^warning: without root.*$/);
});

test("extended attributes, ACLs, special modes and special files are restored, also for the top directory", async () => {
  const { paths: env } = orThrow(
    await provideSystemTools(["getfattr", "setfattr", "setfacl"], defaultCacheDirectory(), signal),
  );
  const shell = async (cwd: string, script: string) =>
    (await runCommandOk(["sh", "-ec", script], { cwd, env })).stdout;
  const [original, into] = [await mkdtemp(join(root, "attributes-")), await mkdtemp(join(root, "back-"))];
  await shell(
    original,
    `mkdir shared read-only; echo a > plain; echo b > setuid; echo c > read-only/file; mkfifo fifo; ln plain shared/link
    if [ $(id -u) = 0 ]; then
      chown 12345:54321 . setuid; mknod device c 1 3; "$setfattr" -n trusted.note -v root .
      "$setfattr" -n security.capability -v 0x0100000200200000000000000000000000000000 setuid
    fi
    "$setfattr" -n user.note -v 0x00ff0a . setuid shared
    "$setfacl" -m u:4242:r-x . shared setuid; "$setfacl" -d -m g:4343:rwx . shared
    chmod 6755 setuid; chmod 3775 shared; chmod 555 read-only; chmod 2755 .
    if [ $(id -u) = 0 ]; then chmod u-w .; fi
    touch -m -d @1000000000.123456789 . plain shared; touch -a -d @1100000000.987654321 plain`,
  );
  await shell(into, '"$setfacl" -d -m u:999:rwx .');
  const attributes = (path: string) =>
    shell(
      path,
      `stat -c %x plain; find . | LC_ALL=C sort | while read -r name; do
        stat -c '%n %F %a %u %g %h %t:%T %y' "$name"; "$getfattr" -h -d -m - -e hex "$name" | LC_ALL=C sort
      done`,
    );
  const expected = await attributes(original);
  assert.match(expected, /posix_acl_default/);
  const choice = { backup: await take(original), logs: [], to: null };
  await driver.restore({ ...surroundings(), choice, directory: into, queries: [] });
  const found = await attributes(into);
  await runCommandOk(["chmod", "-R", "u+w", original, into]);
  assert.equal(found, expected);
});

test("an empty or missing directory is not backed up", async () => {
  const earlier = await repository.records(null, signal);
  await assert.rejects(take(join(directory, "2026", "empty")), refusedWith("BACKUP_SOURCE_EMPTY"));
  await assert.rejects(take(join(directory, "nowhere")), refusedWith("BACKUP_SOURCE_MISSING"));
  await assert.rejects(take(join(directory, ".dog.jpg")), refusedWith("BACKUP_SOURCE_MISSING"));
  await assert.rejects(take(root), refusedWith("BACKUP_INTO_ITSELF"));
  assert.deepEqual(await repository.records(null, signal), earlier);
});

test("a file that vanishes during the backup is left out, and one that changes is named", async () => {
  const busy = join(root, "busy");
  await mkdir(busy);
  // restic reads two files at a time, so these delay the files after them.
  for (const name of ["a", "b", "c", "d"]) await writeFile(join(busy, name), randomBytes(24e6));
  await writeFile(join(busy, "y"), "");
  await writeFile(join(busy, "z"), "");
  messages = [];
  const packs = async () => (await readdir(join(root, "repository", "data"), { recursive: true })).length;
  const earlier = await packs();
  const taking = take(busy);
  while ((await packs()) === earlier) await clock.sleep(5, signal);
  await rm(join(busy, "z"));
  await writeFile(join(busy, "a"), "new");
  const record = await taking;
  // Newer versions of restic skip a vanished file without a warning (restic pull request 5145).
  assert.match(messages.join("\n"), /^(.*\/z\) vanished.*\n)?1 file \(a\) changed.*$/);
  assert.equal((await restored(record)).holds, "5 files");
});

test("one scheduler backs up a directory, and the last backup before a user error is found by its files", async () => {
  const held = await driver.holdSchedulerLock({ ...surroundings(), ...source(directory) });
  assert.ok(held !== "taken");
  assert.equal(await driver.holdSchedulerLock({ ...surroundings(), ...source(directory) }), "taken");
  await held[Symbol.asyncDispose]();
  const good = await take();
  await rm(join(directory, "2026", "cat.jpg"));
  const bad = await take();
  const found = await findLastGoodPoint({
    ...surroundings(),
    driver,
    records: [good, bad],
    query: { database: "files", text: "2026/cat.jpg" },
    directory: await mkdtemp(join(root, "search-")),
  });
  assert.deepEqual(found, { at: good.at, badAt: bad.at, trialProblems: [] });
});
