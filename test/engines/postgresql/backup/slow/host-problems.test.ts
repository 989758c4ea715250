// Tests that a replacement reports what this host lacks, with a real start of the server as the reference.
import assert from "node:assert/strict";
import { appendFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { RestoreTask } from "../../../../../src/engines/backup/contract.ts";
import { deliverPostgresqlRestore } from "../../../../../src/engines/postgresql/backup/delivery/deliver.ts";
import { postgresqlBackupDriver } from "../../../../../src/engines/postgresql/backup/driver.ts";
import { withRestoredPostgresqlRows } from "../../../../../src/engines/postgresql/backup/rows/restored.ts";
import { runCommand } from "../../../../../src/platform/runtime/process.ts";
import { type DeliveryRig, HOST, startDeliveryRig } from "../delivery-rig.ts";

const PORT = 6331;
const delivery = { role: "replacement", settings: {} } as const;
let rig: DeliveryRig;
let task: RestoreTask;

before(async () => {
  rig = await startDeliveryRig();
  await rig.create("source", PORT);
  await writeFile(rig.path("source/broken.pem"), "not a key", { mode: 0o600 });
  await rig.start("source");
  await rig.sql("source", "create extension citext", "create extension pg_stat_statements");
  await rig.backUp("sound", PORT);
  await writeFile(rig.path("foreign.so"), "built for another system");
  await rig.sql(
    "source",
    "create function own() returns int language c as 'citext', 'citext_hash'",
    `update pg_proc set probin = '${rig.path("foreign")}' where proname = 'own'`,
    "create text search dictionary words (template = simple)",
    "update pg_ts_dict set dictinitoption = 'stopwords = ''absent_words''' where dictname = 'words'",
    "create role app login",
    "alter role app set local_preload_libraries = absent_role_plugin",
    "update pg_extension set extname = 'absent_control' where extname = 'citext'",
    "alter role app set session_preload_libraries = auto_explain, 'Absent_Audit'",
  );
  await appendFile(rig.path("source/pg_hba.conf"), "host all all 127.0.0.1/32 sspi\n");
  await rig.backUp("foreign", PORT);
  await rig.stop("source");
  task = { ...(await rig.restoreTask("sound", "sound")), delivery };
  assert.deepEqual((await postgresqlBackupDriver.restore(task)).problems, []);
});
after(() => rig[Symbol.asyncDispose]());

const SETTINGS: readonly (readonly [Record<string, string>, RegExp | null])[] = [
  [{ listen_addresses: "192.0.2.1" }, /192\.0\.2\.1/],
  [{ listen_addresses: `192.0.2.1, ${HOST}`, logging_collector: "on" }, null],
  [{ logging_collector: "on", log_directory: "/absent/logs" }, /\/absent\/logs/],
  [{ unix_socket_group: "absent_group" }, /absent_group/],
  [{ huge_pages: "on", huge_page_size: "16GB" }, /shared memory/],
  [{ archive_mode: "off", archive_library: "absent_archiver" }, null],
  [{ wal_level: "minimal" }, /wal_level/],
  [{ ssl: "on", ssl_cert_file: "broken.pem", ssl_key_file: "broken.pem" }, /broken\.pem/],
];

for (const [settings, expected] of SETTINGS)
  test(`the restore predicts whether the server starts with ${JSON.stringify(settings)}`, async () => {
    const { problems = [], start } = await deliverPostgresqlRestore(
      { ...task, delivery: { ...delivery, settings } },
      rig.programs,
    );
    const { code } = await runCommand(["sh", "-c", start ?? "false"]);
    if (code === 0) await rig.stop("sound");
    assert.equal(code === 0, expected === null, await readFile(join(task.directory, "logfile"), "utf8"));
    assert.match(problems.map(({ what }) => what).join(), expected ?? /^$/);
  });

test("libraries, dictionaries and authentication methods that do not load here are named", async () => {
  const { problems = [] } = await postgresqlBackupDriver.restore({
    ...(await rig.restoreTask("foreign", "unusable")),
    delivery: {
      ...delivery,
      settings: {
        archive_mode: "on",
        archive_library: "absent_archiver",
        local_preload_libraries: "absent_plugin",
      },
    },
  });
  assert.deepEqual(
    problems
      .map(
        ({ severity = "failing", what }) => `${severity} ${/sspi|foreign\.so|absent_\w+/i.exec(what)?.[0]}`,
      )
      .sort(),
    [
      "Absent_Audit",
      "absent_archiver",
      "absent_plugin",
      "absent_role_plugin",
      "absent_words",
      "foreign.so",
      "sspi",
    ]
      .map((name) => `failing ${name}`)
      .concat("warning absent_control"),
  );
});

test("if this host lacks the locale of every database, the error names it", async () => {
  await rig.create("localized", PORT + 1);
  await rig.start("localized");
  await rig.sql("localized", "update pg_database set datcollate = 'xx_XX.UTF-8'");
  await rig.stop("localized");
  await assert.rejects(
    withRestoredPostgresqlRows(
      rig.path("localized"),
      "postgres",
      rig.takeTask("localized", PORT + 1),
      async () => {},
    ),
    /RESTORED_NO_LOGIN .*xx_XX/,
  );
});

test("a changed default collation names partial indexes and tables with text ranges", async () => {
  await rig.create("partial", PORT + 2);
  await rig.start("partial");
  await rig.sql(
    "partial",
    "create table names (id int primary key, name text)",
    "create index early_names on names (id) where name < 'm'",
    "create table ranges (name text) partition by range (name)",
    "create table lists (name text) partition by list (name)",
    "create table numbers (id int, name text) partition by range (id)",
  );
  const icuColumn = await rig.sql(
    "partial",
    "select attname from pg_attribute where attname in ('daticulocale', 'datlocale')",
  );
  await rig.sql(
    "partial",
    `update pg_database set encoding = pg_char_to_encoding('UTF8'), datlocprovider = 'i', ${String(icuColumn)} = 'de',
      datcollversion = '58.0' where datname = 'postgres'`,
  );
  await rig.backUp("partial", PORT + 2);
  await rig.stop("partial");
  const restore = { ...(await rig.restoreTask("partial", "resorted")), delivery };
  const { problems = [] } = await postgresqlBackupDriver.restore(restore);
  assert.match(problems[0]?.what ?? "", /rebuilt: early_names; .*wrong partition of these tables: ranges$/);
});
