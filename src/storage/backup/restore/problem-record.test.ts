import assert from "node:assert/strict";
import { mkdtemp, readdir, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { unverified, warning } from "../../../core/problem.ts";
import type { AnyBackupDriver } from "../../../engines/backup/contract.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { PROBLEM_RECORD_FILE, readRestoreProblems, recordRestoreProblems } from "./problem-record.ts";

const DATABASE = { findLastGood: () => undefined } as unknown as AnyBackupDriver;
const FILES = {} as AnyBackupDriver;
const doubt = unverified("BINLOG_HAS_STATEMENTS", "the rows may differ", "check them");
const hostWarning = warning("DATABASE_UNUSABLE", "a library is missing", "install it");

async function directoryWithRecord(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "outlast-problems-"));
  t.after(() => removeTree(directory));
  await recordRestoreProblems(directory, DATABASE, "copy", [hostWarning, doubt]);
  return directory;
}

test("a copy keeps the problems of its restore, without the warnings", async (t) => {
  assert.deepEqual(await readRestoreProblems(await directoryWithRecord(t)), [doubt]);
});

test("a record that came with the backup is removed, except from a file backup", async (t) => {
  for (const [driver, role, problems, expected] of [
    [DATABASE, "copy", [hostWarning], []],
    [DATABASE, "replacement", [doubt], []],
    [FILES, "copy", [], [PROBLEM_RECORD_FILE]],
  ] as const) {
    const directory = await directoryWithRecord(t);
    await recordRestoreProblems(directory, driver, role, problems);
    assert.deepEqual(await readdir(directory), expected);
  }
});

test("a damaged record is an error", async (t) => {
  const directory = await directoryWithRecord(t);
  for (const text of ["", "{", "null", '{"format":"outlast-restore-problems=1","problems":[]}']) {
    await writeFile(join(directory, PROBLEM_RECORD_FILE), text);
    await assert.rejects(readRestoreProblems(directory), { exitCode: 3, message: /^RECORD_DAMAGED/ });
  }
});
