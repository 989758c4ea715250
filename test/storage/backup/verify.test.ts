// Damage that a verification finds stays visible in status until it is repaired.
import assert from "node:assert/strict";
import { mkdtemp, readdir, rename, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { EXAMPLE_BACKUP_RECORD } from "../../support/example-backup-record.ts";
import { openResticRepository } from "../../../src/storage/backup/repository/restic-repository.ts";
import { outdatedRecords } from "../../../src/storage/backup/catalogue/retention.ts";
import { backupStatus, backupStatusJson } from "../../../src/storage/backup/catalogue/status.ts";
import { verifyRepository } from "../../../src/storage/backup/repository/verify.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { orThrow, OutlastError } from "../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../src/platform/provisioning/system-tools.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { createQuickRepository } from "./quick-repository.ts";

/** Less than restic spends on retrying a missing file. */
const PROMPTLY_MS = 40_000;

test("status fails from a verification that finds a pack file missing until one passes", async (t) => {
  const signal = AbortSignal.timeout(240_000);
  const progress = (line: string) => t.diagnostic(line);
  const root = await mkdtemp(join(tmpdir(), "outlast-verify-"));
  t.after(() => removeTree(root));
  const [path, passwordFile, aside] = [join(root, "repository"), join(root, "password"), join(root, "pack")];
  await writeFile(passwordFile, "a password\n", { mode: 0o600 });
  await createQuickRepository(path, passwordFile);
  const { paths } = orThrow(await provideSystemTools(["restic"], defaultCacheDirectory(), signal, progress));
  const repository = openResticRepository(
    { storage: { kind: "folder", path }, passwordFile },
    { restic: paths["restic"] ?? "", cacheDirectory: root },
  );
  const { snapshot } = await repository.storeText(
    "rows",
    { id: EXAMPLE_BACKUP_RECORD.id, file: "copy" },
    signal,
  );
  const files = await readdir(join(path, "data"), { recursive: true });
  const packs = files.filter((name) => name.includes("/")).map((name) => join(path, "data", name));
  assert.equal(packs.length, 2, "one holds the data, the other the directory listing");
  await repository.storeRecord({ ...EXAMPLE_BACKUP_RECORD, snapshot }, signal);
  const problemMessages = async () => {
    const records = await repository.records(null, signal);
    const nowMs = Date.parse(EXAMPLE_BACKUP_RECORD.at);
    assert.deepEqual(outdatedRecords(records, { last: 1, days: 0 }, nowMs), []);
    const status = backupStatus(
      records,
      { schedule: { kind: "every", ms: 86_400_000 }, recoveryPointMs: 60_000, proof: null },
      nowMs,
    );
    return backupStatusJson(status).amiss;
  };

  for (const pack of packs) {
    await rename(pack, aside);
    await assert.rejects(
      verifyRepository(repository, "100%", AbortSignal.timeout(PROMPTLY_MS), progress),
      (cause) => cause instanceof OutlastError && cause.failure.code === "REPOSITORY_DAMAGED",
    );
    assert.match((await problemMessages()).join(), /^the repository was found damaged/);
    await rename(aside, pack);
    await verifyRepository(repository, "100%", signal, progress);
    assert.deepEqual(await problemMessages(), []);
  }
});
