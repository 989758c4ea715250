import assert from "node:assert/strict";
import { mkdir, mkdtempDisposable, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { inspectDumpDirectory } from "./dump-formats.ts";

/** Takes the minute at which each file was written. */
async function inspect(files: Readonly<Record<string, number>>) {
  await using root = await mkdtempDisposable(join(tmpdir(), "outlast-mongodump-"));
  for (const [name, minute] of Object.entries(files)) {
    const path = join(root.path, name);
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, "{}");
    await utimes(path, minute * 60, minute * 60);
  }
  return await inspectDumpDirectory(root.path);
}

const collection = (name: string, minute = 0) => ({
  [`${name}.metadata.json`]: minute,
  [`${name}.bson`]: minute,
});

test("the prelude of an earlier run does not show that a dump has finished", async () => {
  const crm = { ...collection("crm/a"), "crm/prelude.json": 0 };
  for (const [files, expected] of [
    [{ ...collection("shop/a", 1_440), "prelude.json": 0 }, false],
    [{ ...collection("shop/a", 5), "prelude.json": 0 }, true], // a copy
    [{ ...crm, ...collection("shop/a", 1_440), "shop/prelude.json": 1_440 }, true],
    [{ ...crm, ...collection("shop/a") }, false],
  ] as const)
    assert.equal((await inspect(files)).isFinished, expected, JSON.stringify(files));
});

test("a collection named oplog is not the dump's oplog", async () => {
  assert.equal((await inspect(collection("oplog"))).hasOplog, false);
  assert.equal((await inspect(collection("shop/oplog"))).hasOplog, false);
  assert.equal((await inspect({ ...collection("shop/oplog"), "oplog.bson": 0 })).hasOplog, true);
  await assert.rejects(
    inspect({ ...collection("shop/a"), "shop/oplog.bson": 0 }),
    /lacks shop\/oplog\.metadata/,
  );
});
