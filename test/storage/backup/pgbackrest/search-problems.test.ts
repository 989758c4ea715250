// Tests that a search checks the tablespaces of a backup without a list of its files. pgBackRest stands in for Barman, which needs S3.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import type { BackupRecord } from "../../../../src/core/backup.ts";
import { readBackupCatalogue } from "../../../../src/engines/backup/read-catalogue.ts";
import { backupDriverForEngine } from "../../../../src/storage/backup/drivers.ts";
import { driverEnvironment } from "../../../../src/platform/runtime/directories.ts";
import { openExternalRepository } from "../../../../src/storage/backup/external/repository.ts";
import { pgbackrestArchive } from "../../../../src/storage/backup/pgbackrest/archive.ts";
import { providePgbackrest } from "../../../../src/storage/backup/pgbackrest/command.ts";
import { findLastGoodPoint } from "../../../../src/storage/backup/restore/last-good-point.ts";
import { startPgbackrestRig } from "./rig.ts";

test("a search reports a file that its backup has lost, and nothing if the backup is complete", async () => {
  const signal = AbortSignal.timeout(280_000);
  await using rig = await startPgbackrestRig(signal, () => "");
  await mkdir(join(rig.root, "space"));
  await rig.sql(
    `create tablespace far location '${rig.root}/space'`,
    "create table orders tablespace far as select 1 as id",
    "create table notes tablespace far as select 1 as id",
  );
  const notesFile = await rig.sql("select pg_relation_filepath('notes')");
  await rig.pgbackrest("backup", "--type=full");
  await rig.sql("insert into orders values (2)", "select pg_sleep(0.1)", "delete from orders");
  await rig.sql("insert into notes values (2)");
  await rig.sql("begin", "create table unfinished tablespace far as select 1", "rollback");
  await rig.archive();

  const environment = driverEnvironment();
  const context = {
    ...environment,
    env: { ...environment.env, ...rig.env },
    signal,
    progress: () => undefined,
  };
  const stanza = { ...context, ...(await providePgbackrest(context)), stanza: "shop" };
  const intact = openExternalRepository(pgbackrestArchive(stanza, join(rig.root, "state")));
  async function problemsWithout(lostFiles: readonly string[]) {
    const files = intact.postgresql;
    assert.ok(files !== undefined);
    const postgresql = {
      ...files,
      confirmComplete: async () => undefined,
      async fetchBackup(backup: BackupRecord, directory: string) {
        await files.fetchBackup(backup, directory, signal);
        for (const file of lostFiles) await rm(join(directory, file));
      },
    };
    const task = { ...context, repository: { ...intact, postgresql } };
    const { trialProblems } = await findLastGoodPoint({
      ...task,
      driver: await backupDriverForEngine("postgresql"),
      records: await readBackupCatalogue(task, null),
      query: { database: "postgres", text: "select count(*) from orders" },
      directory: await mkdtemp(join(rig.root, "search-")),
    });
    return trialProblems.map(({ code }) => code);
  }
  assert.deepEqual(await problemsWithout([]), []);
  assert.deepEqual(await problemsWithout([notesFile]), ["BACKUP_DATA_MISSING"]);
});
