// Tests the repository with a fake restic, for states that the real one would take hours to reach.
import assert from "node:assert/strict";
import { chown, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { recordToLabels } from "../../../src/storage/backup/repository/labels.ts";
import { refuseRootInServiceRepository } from "../../../src/storage/backup/repository/service-owner.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../support/example-backup-record.ts";
import { openResticRepository } from "../../../src/storage/backup/repository/restic-repository.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";

test("a repository with a hundred thousand records is read whole", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "outlast-repository-"));
  t.after(() => removeTree(root));
  const all = Array.from({ length: 100_000 }, (_, at) => ({
    id: String(at),
    time: EXAMPLE_BACKUP_RECORD.at,
    tags: recordToLabels({ ...EXAMPLE_BACKUP_RECORD, id: String(at) }),
  }));
  await writeFile(join(root, "listing"), JSON.stringify(all));
  await writeFile(join(root, "restic"), `#!/bin/sh\nexec cat ${join(root, "listing")}\n`, { mode: 0o755 });
  await writeFile(join(root, "password"), "a password\n");
  const repository = openResticRepository(
    { storage: { kind: "folder", path: root }, passwordFile: join(root, "password") },
    { restic: join(root, "restic"), cacheDirectory: root },
  );
  const records = await repository.records(null, AbortSignal.timeout(60_000));
  assert.equal(records.length, all.length);
  assert.equal(records.at(-1)?.id, "99999");
});

test("root may not write to a repository of the service's user", {
  skip: process.getuid?.() !== 0 && "needs root",
}, async (t) => {
  const path = await mkdtemp(join(tmpdir(), "outlast-repository-"));
  t.after(() => removeTree(path));
  await writeFile(join(path, "config"), "");
  const check = (account: string) =>
    refuseRootInServiceRepository({ kind: "folder", path }, AbortSignal.timeout(10_000), account);
  await check("daemon");
  await chown(join(path, "config"), 1, 1);
  await assert.rejects(check("daemon"), /belongs to the user daemon/);
  await check("outlast");
});
