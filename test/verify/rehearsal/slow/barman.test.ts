// Rehearses a repository that Barman Cloud has written to MinIO, with credentials that can only read it.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { cp, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync, gzipSync } from "node:zlib";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provisionPostgresql } from "../../../../src/engines/postgresql/provision/provision.ts";
import { asUnprivilegedUser } from "../../../../src/platform/linux/unprivileged-user.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { MINIO_KEYS, startMinio } from "../../../storage/backup/minio-server.ts";
import { NET } from "../../../support/loopback.ts";
import { progress } from "../../../support/provisioning.ts";
import { pythonPackages } from "../../../support/python-packages.ts";
import { until } from "../../../support/until.ts";
import { createRehearsalRig } from "../rig.ts";

/** Barman requires psycopg2, which would have to be compiled. The first call of pip provides `bin`. */
const BARMAN = [
  ["--no-deps", "barman==3.19.1"],
  ["boto3", "psycopg2-binary", "python-dateutil"],
];
/** Debian 12's version, which has no --no-partial. */
const OLD_BARMAN = [["--no-deps", "barman==3.4.0"]];
const READER = { AWS_ACCESS_KEY_ID: "reader", AWS_SECRET_ACCESS_KEY: "reader-secret" };
const READ_ONLY = {
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Action: ["s3:ListBucket", "s3:GetObject"], Resource: ["arn:aws:s3:::*"] }],
};

test("a Barman Cloud repository", async (t) => {
  const { signal } = t;
  await using rig = await createRehearsalRig();
  const { root } = rig;
  const endpoint = `http://127.${NET}.0.1:9000`;
  await using minio = await startMinio(new URL(endpoint).host, root, signal);
  await writeFile(join(root, "read-only.json"), JSON.stringify(READ_ONLY));
  await minio.mc("admin", "policy", "create", "m", "reading", join(root, "read-only.json"));
  await minio.mc("admin", "user", "add", "m", ...Object.values(READER));
  await minio.mc("admin", "policy", "attach", "m", "reading", "--user", READER.AWS_ACCESS_KEY_ID);
  const python = await pythonPackages("barman", BARMAN, signal);
  const { programs } = orThrow(
    await provisionPostgresql(null, signal, { cacheDirectory: defaultCacheDirectory(), progress }),
  );
  const tools = {
    PATH: [join(python, "bin"), join(programs["postgres"] ?? "", ".."), process.env["PATH"]].join(":"),
    PYTHONPATH: python,
    AWS_DEFAULT_REGION: "eu-west-1",
    AWS_EC2_METADATA_DISABLED: "true",
  };
  const env = { ...tools, ...READER, OUTLAST_STATE: join(root, "state") };
  const options = {
    signal,
    timeoutMs: 120_000,
    env: {
      ...tools,
      ...MINIO_KEYS,
      PGDATA: join(root, "data"),
      PGHOST: root,
      PGUSER: "admin",
      PGDATABASE: "postgres",
    },
  };
  const run = (...argv: string[]) => runCommandOk(asUnprivilegedUser(argv), options);
  const sql = async (text: string) => (await run("psql", "-XAtc", text)).stdout.trim();
  const destination = [`--endpoint-url=${endpoint}`, "s3://backups/prod", "shop"];
  async function archive(): Promise<void> {
    const name = await sql("select pg_walfile_name(pg_switch_wal())");
    await until(
      `${name} is archived`,
      120_000,
      () => !existsSync(join(root, "data/pg_wal/archive_status", `${name}.ready`)),
    );
  }

  await run("initdb", "-U", "admin", "-A", "trust", "--no-sync");
  await writeFile(
    join(root, "data/postgresql.auto.conf"),
    `listen_addresses=''\nunix_socket_directories='${root}'\nfsync=off\nautovacuum=off\narchive_mode=on\narchive_command='barman-cloud-wal-archive --gzip ${destination.join(" ")} %p'\n`,
  );
  await run("pg_ctl", "-l", join(root, "server.log"), "start");
  await using _server = {
    [Symbol.asyncDispose]: async () => void (await run("pg_ctl", "-m", "immediate", "stop")),
  };
  await mkdir(join(root, "tablespace"));
  await sql(`create tablespace fast location '${root}/tablespace'`);
  await sql("create table orders tablespace fast as select 1 as id");
  // Each of these tables fills a part of the tablespace's tar.
  for (const name of ["a", "b", "c"])
    await sql(`create table ${name} tablespace fast as select md5(n::text) from generate_series(1, 80000) n`);
  const takeBackup = () =>
    run("barman-cloud-backup", "--gzip", "--immediate-checkpoint", "--max-archive-size=1MB", ...destination);
  await takeBackup();
  await sql("insert into orders values (2)");
  await archive();
  // A failover: the archive continues on timeline 2.
  await run("pg_ctl", "stop");
  await writeFile(join(root, "data/standby.signal"), "");
  await run("pg_ctl", "-l", join(root, "server.log"), "start");
  await run("pg_ctl", "promote");
  await sql("insert into orders values (3)");
  await archive();

  const location = `barman:${endpoint}/backups/prod/shop`;
  const spec = {
    databases: [{ name: "shop", from: location }],
    checks: [{ name: "rows", sql: "postgres: select sum(id) = 6 from orders" }],
    objectives: { rpo: "10m" },
  };
  const objects = async (path: string) =>
    (await minio.mc("find", `m/backups/prod/shop/${path}`)).stdout.trim().split("\n");
  /** The state of a host that has never restored the backup. */
  const otherHost = { ...env, OUTLAST_STATE: join(root, "other-state") };
  const backup = (args: readonly string[], variables = env) =>
    runCommand(outlastCommand("backup", ...args, "--repository", location), {
      env: variables,
      timeoutMs: 120_000,
    });
  async function assertStatus(variables: typeof env, expected: number, pattern: RegExp): Promise<void> {
    const { code, stdout, stderr } = await backup(["status", "--rpo", "1h"], variables);
    assert.equal(code, expected, stdout + stderr);
    assert.match(stdout, pattern);
  }
  async function assertRehearsalFails(variables: typeof env, cause: RegExp): Promise<void> {
    const { code, all, status } = await rig.rehearse(spec, variables);
    assert.equal(code, 1, all);
    assert.match(status.problems[0]?.cause ?? "", cause);
  }
  /** Removes the objects until the result is disposed of. */
  async function without(...removed: readonly string[]): Promise<AsyncDisposable> {
    const putBack = new AsyncDisposableStack();
    for (const [index, object] of removed.entries()) {
      const file = join(root, `object-${index}`);
      await minio.mc("cp", object, file);
      await minio.mc("rm", object);
      putBack.defer(async () => {
        await minio.mc("cp", file, object);
        await rm(file);
      });
    }
    return putBack;
  }
  const laterParts = async (pattern: RegExp) =>
    (await objects("base")).filter((object) => pattern.test(object)).toSorted();

  await t.test("is replayed across a failover, with its tablespace inside the copy", async () => {
    const before = await rig.digest(join(root, "tablespace"));
    const { code, all } = await rig.rehearse(spec, env);
    assert.equal(code, 0, all);
    assert.equal(await rig.digest(join(root, "tablespace")), before);
  });

  await t.test("has a status, and cannot be verified or written to", async () => {
    await assertStatus(env, 0, /latest restorable point/);
    assert.match((await backup(["verify"])).stderr, /no checksums/);
    assert.match((await backup(["now", "postgres://localhost/postgres"])).stderr, /REPOSITORY_READ_ONLY/);
  });

  await t.test("fails without the WAL that makes its backup consistent", async () => {
    const label = (await objects("wals")).find((object) => object.includes(".backup")) ?? "";
    await using _removed = await without(label.replace(/\.\w{8}\.backup/, ""));
    await assertRehearsalFails(env, /WAL segment \w{24}, which makes it consistent, is missing/);
  });

  await t.test("is never healthy without the last part of its backup", async () => {
    await using _removed = await without((await laterParts(/data_\d+\.tar/)).at(-1) ?? "");
    await assertStatus(env, 1, /data_\d+\.tar\.gz is missing/);
    await assertRehearsalFails(otherHost, /backup_label|barman-cloud-restore failed/);
    await assertStatus(otherHost, 5, /BACKUP_COMPLETENESS_UNKNOWN/);
  });

  await t.test("fails without the last parts of a tablespace that no check reads", async () => {
    await using _removed = await without(...(await laterParts(/\/\d+_\d+\.tar/)));
    // The order of the files in the parts is the file system's, so `orders`, which replay creates again, may be among them.
    await assertRehearsalFails(otherHost, /lacks files of .*\b[abc]\b|WAL replay created/);
    await assertStatus(otherHost, 5, /BACKUP_COMPLETENESS_UNKNOWN/);
  });

  await t.test("does not take another cluster's WAL for its own", async () => {
    const newest =
      (await objects("wals"))
        .filter((object) => /\/\w{24}\.gz$/.test(object))
        .toSorted()
        .at(-1) ?? "";
    await using _removed = await without(newest);
    const segment = gunzipSync(await readFile(join(root, "object-0")));
    segment.writeBigUInt64LE(42n, 24);
    await writeFile(join(root, "foreign"), gzipSync(segment));
    await minio.mc("cp", join(root, "foreign"), newest);
    await assertStatus(env, 1, /belongs to the cluster 42/);
  });

  await t.test("is replayed to its end by a Barman that prefers a partial segment", async () => {
    await sql("insert into orders values (-1)");
    const offset = Number(await sql("select file_offset from pg_walfile_name_offset(pg_current_wal_lsn())"));
    const name = await sql("select pg_walfile_name(pg_current_wal_lsn())");
    await sql("insert into orders values (1)");
    await archive();
    const object = `m/backups/prod/shop/wals/${name.slice(0, 16)}/${name}`;
    await using _removed = await without(`${object}.gz`);
    const segment = gunzipSync(await readFile(join(root, "object-0")));
    await writeFile(join(root, "whole"), segment);
    await writeFile(join(root, "partial"), segment.fill(0, offset));
    await minio.mc("cp", join(root, "whole"), object);
    await minio.mc("cp", join(root, "partial"), `${object}.partial`);
    const old = await pythonPackages("barman", OLD_BARMAN, signal);
    // The old version cannot read a newer backup.info, so it only fetches the WAL.
    const bin = join(root, "mixed");
    await cp(join(python, "bin"), bin, { recursive: true });
    await writeFile(
      join(bin, "barman-cloud-wal-restore"),
      `#!/bin/sh\nPYTHONPATH=${old}:${python} exec ${old}/bin/barman-cloud-wal-restore "$@"\n`,
    );
    const { code, all } = await rig.rehearse(spec, { ...env, PATH: `${bin}:${env.PATH}` });
    await minio.mc("rm", object, `${object}.partial`);
    assert.equal(code, 0, all);
  });

  await t.test("is not blamed for a Barman that is too old to read it", async () => {
    const old = await pythonPackages("barman", OLD_BARMAN, signal);
    const oldFirst = { PATH: `${old}/bin:${env.PATH}`, PYTHONPATH: `${old}:${python}` };
    const { code, all, status } = await rig.rehearse(spec, { ...env, ...oldFirst });
    assert.deepEqual([code, status.problems.map((problem) => problem.code)], [3, ["TOOL_TOO_OLD"]], all);
    assert.match(status.problems[0]?.cause ?? "", /has no attribute/);
    assert.doesNotMatch(all, /expire/);
  });

  /** The parts of the newest backup that hold `file` of a tablespace, and those after them. */
  async function partsFrom(file: string): Promise<string[]> {
    const [, oid = "", ...path] = file.split("/");
    const newest = (await laterParts(/backup\.info$/)).at(-1)?.replace("backup.info", "") ?? "";
    const parts = await laterParts(new RegExp(`^${newest}${oid}(_\\d+)?\\.tar`));
    for (const [index, part] of parts.entries()) {
      await minio.mc("cp", part, join(root, "part"));
      const { stdout } = await run("tar", "-tzf", join(root, "part"));
      if (stdout.split("\n").includes(path.join("/"))) return parts.slice(index);
    }
    assert.fail(`${file} is in no part`);
  }
  const fileOf = (table: string) => sql(`select pg_relation_filepath('${table}')`);

  await t.test("fails without a tablespace's last part whose files WAL replay creates again", async () => {
    await mkdir(join(root, "plain"));
    await sql(`create tablespace plain location '${root}/plain'`);
    for (const name of ["d", "e"])
      await sql(
        `create table ${name} tablespace plain as select gen_random_uuid() from generate_series(1, 90000)`,
      );
    await takeBackup();
    for (const name of ["d", "e"]) await sql(`delete from ${name} where ctid = '(0,1)'`);
    // Files that are rightly absent from the backup.
    await sql("create table f tablespace plain as select 'new' as text");
    await sql("create unlogged table g (id serial) tablespace plain");
    for (const strategy of ["wal_log", "file_copy"]) {
      const hasStrategies = Number(await sql("show server_version_num")) >= 150_000;
      await sql(
        `create database ${strategy} tablespace plain ${hasStrategies ? `strategy ${strategy}` : ""}`,
      );
    }
    await archive();
    const intact = await rig.rehearse(spec, otherHost);
    assert.equal(intact.code, 0, intact.all);

    const [first, second] = [await partsFrom(await fileOf("d")), await partsFrom(await fileOf("e"))];
    await using _removed = await without(...(first.length < second.length ? first : second));
    await assertRehearsalFails(env, /WAL replay created .* again/);
    await assertStatus(env, 5, /BACKUP_COMPLETENESS_UNKNOWN/);
  });

  await t.test(
    "tells a relation that has grown into its next file from one that may have lost it",
    async () => {
      await sql("drop table d, e");
      // With one row in each page, these fill the first file exactly.
      await sql("create table big (filler char(500)) with (fillfactor = 10) tablespace plain");
      await sql("insert into big select '' from generate_series(1, 131072)");
      await takeBackup();
      await archive();
      const doubtful = await rig.rehearse(spec, env);
      assert.equal(doubtful.code, 5, doubtful.all);
      assert.match(doubtful.status.problems[0]?.cause ?? "", /it lacks [\d/]+\.1 /);
      await assertStatus(env, 5, /BACKUP_COMPLETENESS_UNKNOWN/);

      await sql("insert into big values ('')");
      await archive();
      const grown = await rig.rehearse(spec, env);
      assert.equal(grown.code, 0, grown.all);
    },
  );
});
