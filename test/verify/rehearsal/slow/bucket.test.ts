// Runs one command, night after night, on a bucket in which a job puts dated, compressed and encrypted dumps of two databases.
import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { makeDirectory } from "../../../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { MINIO_KEYS, startMinio } from "../../../storage/backup/minio-server.ts";
import { NET } from "../../../support/loopback.ts";
import { systemTool } from "../../../support/provisioning.ts";
import { startMongodbSource } from "../damage/mongodb.ts";
import { startMariadbSource, startMysqlSource } from "../damage/mysql.ts";
import { startPostgresqlSource } from "../damage/postgresql.ts";
import type { SourceDatabase } from "../damage/source.ts";
import { startSqliteSource } from "../damage/sqlite.ts";
import { createRehearsalRig, type RehearsalRig } from "../rig.ts";

interface EngineCase {
  /** The server has the database shop. */
  readonly start: (host: string, directory: string) => Promise<SourceDatabase>;
  /** A shell script that adds the database crm. */
  readonly addCrm: string;
  /** A shell command that writes the dump of the database $1. */
  readonly dump: string;
}

const POSTGRESQL = '--host="$HOST" --port="$PORT" --username=admin';
const MYSQL = '--no-defaults --socket="$SOCKET" --user=root';
const MONGODB = '--quiet --uri="mongodb://$HOST:$PORT/?directConnection=true" --archive';
const CRM =
  "CREATE DATABASE crm; CREATE TABLE crm.leads (id int PRIMARY KEY); INSERT INTO crm.leads VALUES (1)";
const ENGINES: Readonly<Record<string, EngineCase>> = {
  postgresql: {
    start: startPostgresqlSource,
    addCrm: `psql ${POSTGRESQL} -c 'CREATE DATABASE crm' postgres; psql ${POSTGRESQL} -c 'CREATE TABLE leads AS SELECT 1 id' crm`,
    dump: `pg_dump ${POSTGRESQL} "$1"`,
  },
  mariadb: {
    start: startMariadbSource,
    addCrm: `"\${DUMP%-dump}" ${MYSQL} -e '${CRM}'`,
    dump: `"$DUMP" ${MYSQL} "$1"`,
  },
  mysql: {
    start: startMysqlSource,
    addCrm: `"\${DUMP%dump}" ${MYSQL} -e '${CRM}'`,
    dump: `"$DUMP" ${MYSQL} "$1"`,
  },
  mongodb: {
    start: startMongodbSource,
    addCrm: `mongodump ${MONGODB} --db=shop | mongorestore ${MONGODB} --nsFrom='shop.*' --nsTo='crm.*'`,
    dump: `mongodump ${MONGODB} --db="$1"`,
  },
  sqlite: { start: startSqliteSource, addCrm: ":", dump: 'sqlite3 -readonly "$SOURCE" .dump' },
};

const ENDPOINT = `http://127.${NET}.0.1:9000`;
const AWS = { ...MINIO_KEYS, AWS_ENDPOINT_URL: ENDPOINT, AWS_EC2_METADATA_DISABLED: "true" };
const dateOf = (daysAgo: number) =>
  new Date(Date.parse(clock.wall()) - daysAgo * 86_400_000).toISOString().slice(0, 10);

let rig: RehearsalRig;
let minio: Awaited<ReturnType<typeof startMinio>>;
let ageDirectory: string;
before(async () => {
  rig = await createRehearsalRig({ keepsBaselines: true });
  minio = await startMinio(new URL(ENDPOINT).host, rig.root, AbortSignal.timeout(1_800_000));
  ageDirectory = dirname(await systemTool("age"));
  await runCommandOk([join(ageDirectory, "age-keygen"), "-o", join(rig.root, "key")]);
});
after(async () => {
  await minio[Symbol.asyncDispose]();
  await rig[Symbol.asyncDispose]();
});

for (const [engine, { start, addCrm, dump }] of Object.entries(ENGINES))
  test(`a bucket of ${engine} dumps passes, and then an empty dump, a missing database and a stale backup fail`, async () => {
    const cwd = await makeDirectory(join(rig.root, engine));
    await using source = await start(`127.${NET}.0.2`, await makeDirectory(join(cwd, "server")));
    const {
      host = "",
      port = 0,
      path = "",
    } = { host: undefined, port: undefined, path: undefined, ...source.address };
    const env = { ...source.env, HOST: host, PORT: String(port), SOCKET: path };
    const script = `${addCrm}; dump() { ${dump}; }; store() { gzip | ${ageDirectory}/age -e -i ../key >$1; }
      dump shop | store shop; dump crm | store crm; : | store empty; echo done >log`;
    await runCommandOk(["bash", "-eo", "pipefail", "-c", script], { cwd, env });
    const objectOf = (name: string, daysAgo: number) =>
      `m/backups/${engine}/${name}-${dateOf(daysAgo)}.dump.gz.age`;
    const put = (name: string, daysAgo: number, file = name) =>
      minio.mc("cp", join(cwd, file), objectOf(name, daysAgo));
    async function rehearse(expectedCode: number) {
      const { code, all, status } = await rig.run([`s3://backups/${engine}`, "--key-file", "key"], AWS);
      assert.equal(code, expectedCode, all);
      assert.doesNotMatch(all, /AGE-SECRET|backup-secret/);
      return {
        status,
        failures: status.problems
          .flatMap((each) => (each.severity === "failing" ? `${each.code} ${each.cause}` : []))
          .join("\n"),
      };
    }

    for (const daysAgo of [6, 5, 1]) for (const name of ["shop", "crm"]) await put(name, daysAgo);
    await minio.mc("cp", join(cwd, "log"), `m/backups/${engine}/shop-${dateOf(0)}.log`);
    const { status } = await rehearse(0);
    const [restored] = status.sources;
    assert.equal(restored?.engine, engine);
    assert.match(restored.identity?.name ?? "", new RegExp(`crm-${dateOf(1)}.*shop-${dateOf(1)}`));
    assert.deepEqual(
      restored.inventory?.databases.filter((name) => ["crm", "shop"].includes(name)).toSorted(),
      ["crm", "shop"],
    );
    assert.ok(status.phasesMs.fetch > 0 && status.rpoMs === null);

    await put("shop", 0);
    await put("crm", 0, "empty");
    assert.match((await rehearse(1)).failures, /^DUMP_UNREADABLE .*crm-.* is empty$/);

    await minio.mc("rm", objectOf("crm", 0));
    assert.match((await rehearse(1)).failures, /^INVENTORY_SHRANK .*crm/);

    await minio.mc("rm", objectOf("shop", 0), objectOf("shop", 1), objectOf("crm", 1));
    assert.match((await rehearse(1)).failures, /^REHEARSAL_BACKUP_STALE /);
  });

test("the records and the last passing inventory are kept on S3", async () => {
  const records = ["--name", "shop", "--records", `s3:${ENDPOINT}/backups/records`];
  async function rehearse(...tables: string[]) {
    const statements = tables.map((table) => `CREATE TABLE ${table} AS SELECT 1 AS id;\n`).join("");
    const marker = "-- PostgreSQL database dump";
    await writeFile(join(rig.root, "shop.sql"), `--\n${marker}\n--\n${statements}${marker} complete\n`);
    // Each run has a state directory of its own, as on a new CI runner.
    const state = await mkdtemp(join(rig.root, "state-"));
    return await rig.run(["shop.sql", ...records], { ...AWS, OUTLAST_STATE: state });
  }
  const first = await rehearse("orders", "notes");
  assert.deepEqual([first.code, first.status.problems], [0, []], first.all);
  const second = await rehearse("orders");
  assert.equal(second.code, 1, second.all);
  assert.match(second.status.problems[0]?.cause ?? "", /notes has vanished$/);
  const { stdout } = await minio.mc("ls", "--recursive", "m/backups/records");
  assert.match(stdout, /\.inventory$/m);
  assert.match(stdout, /\.json$/m);
});
