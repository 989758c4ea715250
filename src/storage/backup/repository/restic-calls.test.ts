import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { OutlastError } from "../../../core/outcome.ts";
import { requirePasswordFile } from "./restic-calls.ts";

const NOBODY = 65_534;

test("an unreadable password file is reported with the reason, and without the advice to overwrite it", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-password-"));
  t.after(() => rm(directory, { recursive: true }));
  const file = join(directory, "password");
  await writeFile(file, "a password\n", { mode: 0 });
  const failsWith = (reason: string) => (error: unknown) =>
    error instanceof OutlastError &&
    error.failure.code === "BACKUP_PASSWORD_MISSING" &&
    error.failure.what.includes(reason) &&
    !error.failure.next.includes("openssl");
  await assert.rejects(requirePasswordFile(directory, "the repository"), failsWith("EISDIR"));
  const isRoot = process.geteuid?.() === 0; // Root can read any file.
  if (isRoot) process.seteuid?.(NOBODY);
  try {
    await assert.rejects(requirePasswordFile(file, "the repository"), failsWith("EACCES"));
  } finally {
    if (isRoot) process.seteuid?.(0);
  }
});
