// Tests incremental backups, which need WAL summaries and PostgreSQL 17.12, 18.7 or later. The servers may be older, so
// they report a version that the test sets.
import assert from "node:assert/strict";
import { mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { newBackupId } from "../../../../src/engines/backup/backup-id.ts";
import { chooseBackup, backupReaches } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import { outdatedRecords } from "../../../../src/storage/backup/catalogue/retention.ts";
import { postgresqlBackupDriver as driver } from "../../../../src/engines/postgresql/backup/driver.ts";
import { openResticRepository } from "../../../../src/storage/backup/repository/restic-repository.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { orThrow, OutlastError } from "../../../../src/core/outcome.ts";
import { parseTargetUrl } from "../../../../src/engines/connection-string/target-url.ts";
import { provideSystemTools } from "../../../../src/platform/provisioning/system-tools.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { makeDirectory, removeTree } from "../../../../src/platform/runtime/files/files.ts";
import {
  NEWER_VERSIONS_CACHE,
  engineWithFetched,
  type FetchedSeries,
  newerVersionsUnavailable,
} from "../newer-versions.ts";
import { NET } from "../../../support/loopback.ts";
import { POSTGRESQL_PASSWORD, startPostgresqlServer } from "../../targets/servers/postgresql-server.ts";
import { createQuickRepository } from "../../../storage/backup/quick-repository.ts";

const QUERIES = [{ database: "shop", text: "select count(*) || ':' || max(id) from orders" }];
const FIRST_RELIABLE = { 17: 12, 18: 7 };

for (const series of [17, 18] as const satisfies readonly FetchedSeries[])
  test(`PostgreSQL ${series}: an incremental backup is restored together with its full backup`, {
    skip: newerVersionsUnavailable,
  }, async (t) => {
    const signal = AbortSignal.timeout(240_000);
    const root = await mkdtemp(join(tmpdir(), "outlast-changes-"));
    t.after(() => removeTree(root));
    const messages: string[] = [];
    const tools = orThrow(await provideSystemTools(["restic"], defaultCacheDirectory(), signal));
    await writeFile(join(root, "password"), "a password\n", { mode: 0o600 });
    const repository = openResticRepository(
      { storage: { kind: "folder", path: join(root, "repository") }, passwordFile: join(root, "password") },
      { restic: tools.paths["restic"] ?? "", cacheDirectory: join(root, "cache") },
    );
    await createQuickRepository(repository.location, join(root, "password"));
    const installed = orThrow(await engineWithFetched(series).provision(String(series), signal));
    const host = `127.${NET}.${series}.1`;
    await using server = await startPostgresqlServer(
      host,
      5432,
      ["summarize_wal=on", "wal_keep_size=1GB"],
      {},
      installed,
    );
    await server.sql(`create role backup login replication password '${POSTGRESQL_PASSWORD}'`);
    // Every backup includes some WAL. In a small database that share is so large that a full backup would be taken.
    await server.sql(
      "create table ballast as select g, repeat(md5(g::text), 8) from generate_series(1, 400000) g",
      "shop",
    );
    const secret = encodeURIComponent(POSTGRESQL_PASSWORD);
    const surroundings = {
      repository,
      cacheDirectory: NEWER_VERSIONS_CACHE,
      env: {},
      home: root,
      signal,
      progress: (line: string) => void messages.push(line),
    };
    await server.sql("alter role backup set search_path = public, pg_catalog");
    const reportMinorVersion = (minor: number) =>
      server.sql(
        `create or replace function public.current_setting(name text) returns text language sql return
        case name when 'server_version_num' then '${series * 10_000 + minor}' else pg_catalog.current_setting(name) end`,
        "postgres",
      );
    const url = parseTargetUrl(`postgres://backup:${secret}@${host}:5432/postgres?sslmode=disable`);
    const take = () =>
      driver.takeBackup({
        ...surroundings,
        url,
        workload: "shop",
        id: newBackupId(clock.wall()),
        name: null,
      });
    const restored = async (id: string) => {
      const choice = chooseBackup(await repository.records("shop", signal), { kind: "named", name: id });
      assert.ok("backup" in choice, JSON.stringify(choice));
      const directory = await makeDirectory(await mkdtemp(join(root, "back-")));
      const { answers } = await driver.restore({ ...surroundings, choice, directory, queries: QUERIES });
      await removeTree(directory);
      return answers;
    };

    await reportMinorVersion(FIRST_RELIABLE[series] - 1);
    const beforeUpdate = await take();
    assert.equal(beforeUpdate.manifest ?? null, null, "no backup can be based on it");
    assert.match(messages.join("\n"), /taking a full backup, because incremental backups/);
    await reportMinorVersion(FIRST_RELIABLE[series]);
    const complete = await take();
    await repository.drop([beforeUpdate.id], false, signal);
    await server.sql("insert into orders select generate_series(2, 5000)", "shop");
    await server.sql("create table more as select generate_series(1, 1000) as id", "shop");
    const changes = await take();
    await server.sql("delete from orders where id > 10", "shop");
    const later = await take();
    assert.deepEqual([complete.on ?? null, changes.on, later.on], [null, complete.id, complete.id]);
    assert.ok((changes.brought ?? 0) < complete.bytes / 2, `${changes.brought} of ${complete.bytes}`);
    assert.ok(changes.bytes > complete.bytes / 2, "its size is that of the database");
    assert.deepEqual(await restored(changes.id), ["5000:5000"]);
    assert.deepEqual(await restored(later.id), ["10:10"]);

    const retention = { last: 1, days: 0 };
    const records = await repository.records("shop", signal);
    const outdated = outdatedRecords(records, retention, Date.parse(clock.wall()) + 1_000).map(
      ({ id }) => id,
    );
    assert.deepEqual(outdated, [changes.id], "what the last one stands on stays");
    await repository.drop(outdated, true, signal);
    await repository.check("100%", signal);
    assert.deepEqual(await restored(later.id), ["10:10"]);

    // As Outlast 0.1.0 recorded the incremental backups of an older release.
    const storeRecord: typeof repository.storeRecord = (record) =>
      repository.storeRecord({ ...record, version: `${series}.1` }, signal);
    const restoreNamed = async (name: string) => {
      const choice = chooseBackup(await repository.records("shop", signal), { kind: "named", name });
      assert.ok("backup" in choice, JSON.stringify(choice));
      const directory = await makeDirectory(await mkdtemp(join(root, "back-")));
      const { answers, problems = [] } = await driver.restore({
        ...surroundings,
        choice,
        directory,
        queries: QUERIES,
      });
      await removeTree(directory);
      return [
        choice.backup.id,
        ...answers,
        ...problems.map(({ code, severity = "failing" }) => `${code} ${severity}`),
      ];
    };
    if (series === 18) {
      const task = { ...surroundings, url, workload: "shop", directory: join(root, "spool") };
      await server.sql("delete from orders where id > 7", "shop");
      const old = { repository: { ...repository, storeRecord }, id: newBackupId(clock.wall()), name: "old" };
      const untrusted = await driver.takeBackup({ ...task, ...old });
      assert.equal(untrusted.on, complete.id);
      await server.sql("delete from orders where id > 3", "shop");
      assert.deepEqual(await restoreNamed("old"), [untrusted.id, "7:7", "BACKUP_UNTRUSTED unknown"]);
      const archiver = await driver.startArchiver(task);
      assert.ok(archiver !== "taken");
      await using _archiver = archiver;
      await archiver.archiveBatch(newBackupId(clock.wall()), 0);
      assert.deepEqual(await restoreNamed("old"), [later.id, "7:7"], "the newest trusted backup and WAL");
    }

    const summaries = join(server.data, "pg_wal", "summaries");
    for (const name of await readdir(summaries)) await rm(join(summaries, name));
    const again = await take();
    assert.equal(again.on ?? null, null, "what PostgreSQL has forgotten it can't tell: all is copied");

    await repository.drop([complete.id], false, signal);
    await assert.rejects(
      repository.check("100%", signal),
      (cause) => cause instanceof OutlastError && cause.failure.code === "BACKUP_DATA_MISSING",
    );
    const left = backupReaches(await repository.records("shop", signal)).map(({ backup }) => backup.id);
    assert.deepEqual(left, [again.id], "what stands on nothing is none");
  });
