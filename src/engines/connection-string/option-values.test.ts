import assert from "node:assert/strict";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { readUserText } from "../../platform/runtime/files/files.ts";
import { readOptionFile } from "./option-values.ts";

test("a PEM file may have a Latin-1 comment, but other files must be UTF-8", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-pem-"));
  const path = join(directory.path, "ca.pem");
  await assert.rejects(readOptionFile(path, "the CA file", "target"), /TARGET_FILE/);
  const pem = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  await writeFile(path, `# Zürich\n${pem}`, "latin1");
  assert.ok((await readOptionFile(path, "the CA file", "target")).endsWith(pem));
  await assert.rejects(readOptionFile(path, "the token file", "target", readUserText), /TARGET_FILE/);
});
