// Initialises repositories with the real restic, which is also the judge of the key file that Outlast writes.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempDisposable, readdir, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connectRepository } from "../../../src/storage/backup/repository/connect.ts";
import { looksRandom, replaceFirstKey } from "../../../src/storage/backup/repository/quick-key.ts";
import { repositoryFiles } from "../../../src/storage/backup/repository/repository-files.ts";
import { provideRestic } from "../../../src/storage/backup/repository/restic-binary.ts";
import { resticCalls } from "../../../src/storage/backup/repository/restic-calls.ts";
import { defaultCacheDirectory, resticReleases } from "../../../src/platform/runtime/directories.ts";
import { progress } from "../../support/provisioning.ts";
import { createQuickRepository } from "./quick-repository.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../support/example-backup-record.ts";

const signal = AbortSignal.timeout(600_000);

/** Returns the scrypt cost of each key of a new repository, after checking that only this password opens it. */
async function keyCostsFor(passwordText: string): Promise<number[]> {
  await using root = await mkdtempDisposable(join(tmpdir(), "outlast-key-"));
  const [path, passwordFile] = [join(root.path, "repository"), join(root.path, "password")];
  await writeFile(passwordFile, passwordText);
  const repository = await connectRepository({ storage: { kind: "folder", path }, passwordFile }, signal);
  await repository.initialise(signal);
  await repository.storeRecord(EXAMPLE_BACKUP_RECORD, signal);
  assert.equal((await repository.records(null, signal)).length, 1);
  await writeFile(passwordFile, `x${passwordText}`);
  await assert.rejects(repository.records(null, signal), /password/);
  const names = await readdir(join(path, "keys"));
  const keys = await Promise.all(names.map((name) => readFile(join(path, "keys", name), "utf8")));
  return keys.map((text) => JSON.parse(text) as { N: number; p: number }).map(({ N, p }) => N * p);
}

test("a random password gets only a quick key, however its file was saved", async () => {
  assert.deepEqual(await keyCostsFor(`\ufeff${randomBytes(30).toString("base64")} \r\n`), [4_096]);
});

test("a password that could be guessed keeps restic's own key", async () => {
  const costs = await keyCostsFor("correct horse battery staple, and a few words more\n");
  assert.ok(costs.length === 1 && costs.every((cost) => cost >= 16_384), String(costs));
});

test("no key is removed from a repository that has more than its first", async () => {
  await using root = await mkdtempDisposable(join(tmpdir(), "outlast-key-"));
  const [path, passwordFile] = [join(root.path, "repository"), join(root.path, "password")];
  await writeFile(passwordFile, "a password");
  await createQuickRepository(path, passwordFile);
  const cacheDirectory = defaultCacheDirectory();
  const restic = await provideRestic({ cacheDirectory, signal, progress, releases: resticReleases() });
  const storage = { kind: "folder", path } as const;
  const calls = resticCalls({ storage, passwordFile }, { restic, cacheDirectory });
  await calls.call(["key", "add", `--new-password-file=${passwordFile}`], signal);
  await replaceFirstKey(calls, repositoryFiles(storage, {}, calls), "a password", signal);
  assert.equal((await readdir(join(path, "keys"))).length, 3);
});

test("generated passwords look random, and short or repetitive ones do not", () => {
  for (let count = 0; count < 1_000; count += 1)
    for (const password of [randomBytes(30).toString("base64"), randomBytes(32).toString("hex")])
      assert.ok(looksRandom(password), password);
  for (const password of [
    "secret",
    "Tr0ub4dor3Tr0ub4dor",
    "correct_horse_battery_staple_and_a_few_words",
    "password".repeat(8),
    "1234567890".repeat(4),
  ])
    assert.ok(!looksRandom(password), password);
});
