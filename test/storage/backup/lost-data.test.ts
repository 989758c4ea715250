// The commands on a repository that has lost files.
import assert from "node:assert/strict";
import { globSync, statSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { createQuickRepository } from "./quick-repository.ts";

async function backedUp(t: TestContext) {
  const root = await mkdtemp(join(tmpdir(), "outlast-lost-"));
  t.after(() => removeTree(root));
  const [path, password, source] = [join(root, "repository"), join(root, "password"), join(root, "files")];
  await writeFile(password, "a password\n", { mode: 0o600 });
  await createQuickRepository(path, password);
  await mkdir(source);
  await writeFile(join(source, "invoice"), "paid");
  async function outlast(code: number, ...args: string[]) {
    const argv = outlastCommand(...args, "--repository", path, "--password-file", password);
    const ended = await runCommand(argv, { timeoutMs: 120_000 });
    assert.equal(ended.code, code, ended.stdout + ended.stderr);
    return ended;
  }
  const backUp = () => outlast(0, "backup", "now", `file://${source}`);
  const status = async (code: number) =>
    (await outlast(code, "backup", "status", "--rpo", "1h", "--restore-test-every", "never")).stdout;
  const [id = ""] = (await backUp()).stdout.split(" ");
  const files = (pattern: string) => globSync(join(path, pattern));
  return { id, path, target: join(root, "back"), outlast, backUp, status, files };
}

test("status reports lost pack files, and the next backup stores their data again", async (t) => {
  const { target, outlast, backUp, status, files } = await backedUp(t);
  await status(0);
  for (const pack of files("data/*/*")) await rm(pack);
  assert.match(await status(1), /data is missing from the repository \(pack \w+: does not exist/);
  assert.match((await backUp()).stderr, /BACKUP_DATA_MISSING/);
  await outlast(0, "restore", "--to", target);
  assert.equal(await readFile(join(target, "invoice"), "utf8"), "paid");
  assert.match(await status(1), /found damaged/);
});

test("status reports a deleted snapshot", async (t) => {
  const { status, files } = await backedUp(t);
  const [data = ""] = files("snapshots/*").toSorted((a, b) => statSync(a).mtimeMs - statSync(b).mtimeMs);
  await rm(data);
  assert.match(await status(1), /the data of .* was deleted/);
});

test("status reports an emptied index file, whether or not this host has a copy in its cache", async (t) => {
  const { outlast, backUp, status, files } = await backedUp(t);
  const [index = ""] = files("index/*");
  await rm(index);
  await writeFile(index, "");
  const [, cached = ""] = /is truncated to 0 [^]*this host's copy, (\S+),/.exec(await status(1)) ?? [];
  await rm(cached);
  assert.match(await status(1), /error loading index/);
  await backUp();
  assert.match((await outlast(1, "backup", "list")).stderr, /may not be restorable/);
  await outlast(0, "backup", "verify");
});

test("a restore from an incomplete catalogue names the backups that it can use, and a dry run prints JSON", async (t) => {
  const { id, path, target, outlast } = await backedUp(t);
  await writeFile(join(path, "snapshots", "a".repeat(64)), "not a snapshot".repeat(10));
  const { stderr } = await outlast(3, "restore", "--to", target);
  assert.match(stderr, new RegExp(`BACKUP_RECORD_UNREADABLE[^]*add --backup ${id} `));
  const { stdout } = await outlast(0, "restore", "--to", target, "--backup", id, "--dry-run", "-o", "json");
  assert.partialDeepStrictEqual(JSON.parse(stdout), { dryRun: true, backup: id, folder: target });
});
