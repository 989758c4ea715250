import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { readStoreCopy, storeCopyFile } from "../../../src/failover/agent/store-rebuild/local-copy.ts";

test("a damaged copy of the store counts as none, and its content is not logged", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-store-copy-"));
  t.after(() => rm(directory, { recursive: true }));
  const file = storeCopyFile(directory);
  const entries = [{ key: "engine/password", value: "secret" }];
  const whole = JSON.stringify(entries);
  const warnings: string[] = [];
  const log = { warning: (text: string) => void warnings.push(text) };
  for (const text of ["", whole.slice(0, -2), '{"key":"secret"}']) {
    await writeFile(file, text);
    assert.equal(await readStoreCopy(file, null, log), null);
    assert.deepEqual(warnings.splice(0), [`${file} is damaged, and is ignored`]);
  }
  await writeFile(file, whole);
  assert.deepEqual(await readStoreCopy(file, null, log), entries);
});
