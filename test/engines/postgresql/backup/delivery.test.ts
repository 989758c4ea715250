// Tests the result of a restore: a copy cannot affect production, a replacement or standby has its settings, and the
// printed command starts it.
import assert from "node:assert/strict";
import {
  appendFile,
  chmod,
  mkdir,
  readdir,
  readFile,
  readlink,
  rename,
  stat,
  symlink,
  writeFile,
} from "node:fs/promises";
import { after, before, test } from "node:test";
import { swapDataDirectories } from "../../../../src/storage/backup/restore/replace-directory.ts";
import { postgresqlBackupDriver } from "../../../../src/engines/postgresql/backup/driver.ts";
import { deliverPostgresqlRestore } from "../../../../src/engines/postgresql/backup/delivery/deliver.ts";
import { withRestoredPostgresqlRows } from "../../../../src/engines/postgresql/backup/rows/restored.ts";
import type { OutlastError } from "../../../../src/core/outcome.ts";
import { inspectDataDirectory } from "../../../../src/engines/postgresql/adoption/inspect-server.ts";
import { removeRestoreOverrides } from "../../../../src/engines/postgresql/config/restore-overrides.ts";
import { INITIAL_USER_ACCESS } from "../../../../src/engines/postgresql/config/user-config.ts";
import { isRealRoot } from "../../../../src/platform/linux/real-root.ts";
import { runCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { HOST, type DeliveryRig, startDeliveryRig } from "./delivery-rig.ts";

const [PUBLISHER, LIVE, DEBIAN, STANDBY, MANAGED] = [6311, 6312, 6313, 6314, 6319];
let rig: DeliveryRig;

const startAsPrinted = ({ start }: { readonly start: string | null }) =>
  runCommandOk(["sh", "-c", start ?? "false"]);
const show = (name: string, setting: string) => rig.sql(name, `show ${setting}`);
const output = () => rig.messages.join("\n");

before(async () => {
  rig = await startDeliveryRig();
  await rig.create("publisher", PUBLISHER, "wal_level = logical");
  await rig.start("publisher");
  await rig.sql("publisher", "create table t (i int primary key)", "create publication p for table t");
  await mkdir(rig.path("archive"));
  await mkdir(rig.path("logs"));
  await rig.create(
    "live",
    LIVE,
    `data_directory = '${rig.path("live")}'
archive_mode = on
archive_command = 'cp %p ${rig.path("archive")}/%f'
external_pid_file = '${rig.path("live.pid")}'
logging_collector = on
log_directory = '${rig.path("logs")}'
shared_preload_libraries = 'pg_stat_statements, auto_explain'
recovery_target_time = '2001-01-01'`,
  );
  await rig.start("live");
  await rig.sql(
    "live",
    "create table t (i int primary key)",
    `create subscription orders connection 'host=${HOST} port=${PUBLISHER} user=admin dbname=postgres' publication p`,
    "alter system set work_mem = '7MB'",
    "alter system set recovery_min_apply_delay = '1h'",
  );
  await rig.until(
    "it has subscribed",
    async () => (await rig.sql("live", "select srsubstate from pg_subscription_rel")) === "r",
  );
  await rig.backUp("live", LIVE);
});
after(() => rig[Symbol.asyncDispose]());

test("a copy runs beside production without touching its archive, slot, port, logs or PID file", async () => {
  const pid = await readFile(rig.path("live.pid"), "utf8");
  const logs = await readdir(rig.path("logs"));
  const copy = await rig.restore("live", "the copy's");
  await startAsPrinted(copy);
  assert.equal(await show("the copy's", "data_directory"), rig.path("the copy's"));
  assert.equal(await show("the copy's", "work_mem"), "7MB");
  assert.equal(await show("the copy's", "archive_mode"), "off");
  const workers = "select count(*) from pg_stat_activity where backend_type ~ 'logical|archiver'";
  assert.equal(await rig.sql("the copy's", workers), "0");
  assert.equal(await readFile(rig.path("live.pid"), "utf8"), pid);
  assert.deepEqual(await readdir(rig.path("logs")), logs);
  assert.deepEqual(
    copy.disabled?.map(({ what }) => what),
    [
      "WAL archiving",
      "logical replication subscriptions (orders)",
      "preloaded libraries and their background workers",
      "log and PID files outside the data directory",
    ],
  );

  await rig.stop("live");
  for (const { enable } of copy.disabled ?? [])
    await rig.sql("the copy's", ...enable.split(/(?<=;) /).slice(0, -1));
  await rig.stop("the copy's");
  await rig.start("the copy's");
  assert.equal(await show("the copy's", "port"), String(LIVE));
  assert.equal(await show("the copy's", "archive_command"), `cp %p ${rig.path("archive")}/%f`);
  assert.equal(await show("the copy's", "shared_preload_libraries"), "pg_stat_statements, auto_explain");
  await rig.sql("publisher", "insert into t values (1)");
  await rig.until(
    "the subscription works",
    async () => (await rig.sql("the copy's", "select count(*) from t")) === "1",
  );
  await rig.stop("the copy's");
});

test("restore-rows leaves the settings of a copy unchanged, and refuses one that is running", async () => {
  const copy = await rig.restore("live", "rows");
  assert.doesNotMatch(copy.start ?? "", / -o /, "with production stopped, the copy keeps its address");
  const autoConf = () => readFile(rig.path("rows/postgresql.auto.conf"), "utf8");
  const delivered = await autoConf();
  const open = () =>
    withRestoredPostgresqlRows(rig.path("rows"), "postgres", rig.takeTask("live", LIVE), () =>
      rig.sql("rows", "show max_logical_replication_workers"),
    );
  assert.equal(await open(), "0");
  assert.equal(await autoConf(), delivered);
  await startAsPrinted(copy);
  await assert.rejects(open(), (cause: OutlastError) => cause.failure.code === "RESTORED_RUNS");
  await rig.stop("rows");
});

test("adoption removes the overrides of a copy and keeps what its user has changed since", async () => {
  await startAsPrinted(await rig.restore("live", "adopted"));
  await rig.sql("adopted", "alter system set archive_command = 'true'");
  await rig.stop("adopted");
  assert.doesNotMatch(
    (await inspectDataDirectory(rig.path("adopted")))?.autoConf ?? "",
    /primary_conninfo|port/,
  );
  await removeRestoreOverrides(rig.path("adopted"));
  await rig.start("adopted");
  const values = [];
  for (const name of ["archive_mode", "archive_command", "port", "max_logical_replication_workers"])
    values.push(await show("adopted", name));
  assert.deepEqual(values, ["on", "true", String(LIVE), "4"]);
  await rig.stop("adopted");
});

test("extra settings are quoted, and PostgreSQL's objections are an error", async () => {
  const name = "it's a \\ # name";
  await startAsPrinted(
    await rig.restore("live", "options", { delivery: { role: "copy", settings: { "Cluster-Name": name } } }),
  );
  assert.equal(await show("options", "cluster_name"), name);
  await rig.stop("options");
  const task = await rig.restoreTask("live", "options");
  for (const settings of [
    { no_such: "1" },
    { work_mem: "much" },
    { "a b": "1" },
    { work_mem: "1MB\nport=1" },
    { include: "x" },
    { recovery_target_xid: "700" },
  ])
    await assert.rejects(
      deliverPostgresqlRestore({ ...task, delivery: { role: "copy", settings } }, rig.programs),
      (cause: OutlastError) => cause.failure.code === "RECOVERY_OPTION_INVALID",
      JSON.stringify(settings),
    );
});

test("a replacement has the original settings in its new place, without stale recovery settings", async () => {
  const [dataPath, restoreDirectory] = [rig.path("live"), rig.path("live.restoring")];
  const { start, disabled } = await rig.restore("live", "live.restoring", {
    delivery: { role: "replacement", settings: {} },
    // Queries can fill segments, for example with hint bits.
    queries: ["pg_switch_wal()", "pg_create_restore_point('p'), pg_switch_wal()"].map((call) => ({
      database: "postgres",
      text: `select ${call}`,
    })),
  });
  await symlink(`${dataPath}/tablespaces/1`, `${dataPath}/pg_tblspc/1`);
  const previousPath = await swapDataDirectories(
    { dataDirectory: dataPath, restoreDirectory, lastWriteAt: "", walDirectory: null },
    "postgresql",
    "now",
  );
  assert.equal(
    await readlink(`${previousPath}/pg_tblspc/1`),
    `${previousPath}/tablespaces/1`,
    "the old data keeps its own tablespaces",
  );
  await startAsPrinted({ start: start?.replaceAll(restoreDirectory, dataPath) ?? null });
  const values = [];
  for (const name of ["archive_mode", "port", "recovery_target_time", "recovery_min_apply_delay"])
    values.push(await show("live", name));
  assert.deepEqual(values, ["on", String(LIVE), "", "0"]);
  assert.deepEqual(disabled, []);
  assert.match(output(), /resynchronize the subscriptions orders/);
  await rig.sql("live", "create table later ()", "select pg_switch_wal()");
  await rig.until("the new timeline's history is archived", async () =>
    (await readdir(rig.path("archive"))).includes("00000002.history"),
  );
  await rig.until(
    "the two segments completed during the restore are archived too",
    async () =>
      (await readdir(rig.path("archive"))).filter((name) => /^00000002[0-9A-F]{16}$/.test(name)).length >= 3,
  );
  await rig.stop("live");
});

test("a standby follows its primary with the limits of the primary", async () => {
  await rig.sql("publisher", "alter system set wal_keep_size = '64MB'", "select pg_reload_conf()");
  await rig.stop("publisher");
  await rig.tool(
    "pg_ctl",
    "publisher",
    "-l",
    rig.path("publisher.log"),
    "-o",
    "-c max_connections=120",
    "start",
  );
  await rig.backUp("publisher", PUBLISHER);
  const settings = { port: String(STANDBY), primary_conninfo: `host=${HOST} port=${PUBLISHER} user=admin` };
  await startAsPrinted(
    await rig.restore("publisher", "standby", { delivery: { role: "standby", settings } }),
  );
  await rig.sql("publisher", "insert into t values (2)");
  await rig.until("it has the new row", async () => (await rig.sql("standby", "select max(i) from t")) === 2);
  await rig.stop("standby");
});

test("a standby that keeps the backup's primary_conninfo is delivered with a warning, without the password", async () => {
  const conninfo = "host=old password=''x host=secret'' port=5";
  await rig.sql("publisher", `alter system set primary_conninfo = '${conninfo}'`);
  await rig.backUp("following", PUBLISHER);
  await rig.sql("publisher", "alter system reset primary_conninfo");
  await rig.restore("following", "follower", { delivery: { role: "standby", settings: {} } });
  assert.match(output(), /keeps the backup's primary_conninfo \(host=old port=5\)/);
});

test("configuration outside the data directory comes back with its includes, or is generated", async () => {
  await rig.create(
    "debian",
    DEBIAN,
    `data_directory = '${rig.path("debian")}'\ninclude_dir = 'conf.d'\nssl_cert_file = '/missing'`,
  );
  await mkdir(rig.path("etc/conf.d"), { recursive: true });
  for (const name of ["postgresql.conf", "pg_hba.conf", "pg_ident.conf"])
    await rename(rig.path(`debian/${name}`), rig.path(`etc/${name}`));
  await writeFile(rig.path("etc/conf.d/memory.conf"), "work_mem = 9MB\n");
  await writeFile(rig.path("etc/readers"), "ann # and\nbob\n");
  await appendFile(rig.path("etc/pg_hba.conf"), "host all @readers 10.0.0.0/8 reject\n");
  await rig.tool("pg_ctl", "etc", "-l", rig.path("debian.log"), "start");
  await rig.sql("debian", "create role backup login replication");
  await rig.backUp("by-sql", DEBIAN);
  await rig.backUp("by-files", DEBIAN, "backup");
  await rename(rig.path("etc"), rig.path("etc-gone"));
  rig.messages.length = 0;
  await rig.backUp("unreadable", DEBIAN);
  assert.match(output(), /not readable.*etc\/postgresql\.conf/);
  await rig.stop("debian");

  for (const workload of ["by-sql", "by-files"]) {
    await startAsPrinted(await rig.restore(workload, workload));
    assert.equal(await show(workload, "work_mem"), "9MB");
    assert.equal(await show(workload, "data_directory"), rig.path(workload));
    assert.equal(
      await rig.sql(workload, "select user_name::text from pg_hba_file_rules where auth_method = 'reject'"),
      "{ann,bob}",
    );
    await rig.stop(workload);
  }
  await startAsPrinted(await rig.restore("unreadable", "generated"));
  assert.match(
    output(),
    /postgresql\.conf is not in the backup[^]*pg_hba\.conf is not completely in the backup/,
  );
  const psql = /connect with: (.*)/.exec(output())?.[1] ?? "false";
  const { stdout } = await runCommandOk(["sh", "-c", `${psql} -XAtc 'select current_user'`], { cwd: "/" });
  assert.equal(stdout, "admin\n");
  await rig.stop("generated");
});

test("Outlast's passwordless rules do not open a copy to other local users, and the user's rules stay", async () => {
  const socketMode = async (name: string) => {
    const [, , , port, directory] = (await rig.pidFile(name)) ?? [];
    return (await stat(`${directory}/.s.PGSQL.${port}`)).mode & 0o777;
  };
  const trustedOverTcp =
    "select count(*)::int from pg_hba_file_rules where type = 'host' and auth_method = 'trust'";
  const rules = rig.path("yours/pg_hba.conf");
  const ownRule = "local all admin trust\n";
  await mkdir(rig.path("yours"));
  await rig.create("managed", MANAGED);
  const tcpRule = `host replication,postgres all 127.0.0.0/8 trust\n`;
  await writeFile(rules, ownRule + tcpRule + INITIAL_USER_ACCESS);
  const configCopy = { places: { settings: "", access: rules }, folders: [], found: [] };
  await writeFile(rig.path("managed/outlast-settings.json"), JSON.stringify(configCopy));
  await rig.tool("pg_ctl", "managed", "-l", rig.path("managed.log"), "-o", `--hba_file=${rules}`, "start");
  await rig.backUp("with-rules", MANAGED);
  await writeFile(rules, ownRule + tcpRule);
  await rig.backUp("own-rules", MANAGED);
  await rig.stop("managed");

  for (const [name, mode] of [
    ["with-rules", 0o700],
    ["own-rules", 0o777],
  ] as const) {
    await rig.restore(name, name);
    await rig.start(name);
    assert.equal(await socketMode(name), mode, name);
    assert.equal(await rig.sql(name, trustedOverTcp), 1);
    await rig.stop(name);
  }

  // A backup without the files outside the data directory has only the rules that initdb wrote.
  const { choice } = await rig.restoreTask("with-rules", "initdb-rules");
  const { config: _config, ...backup } = choice.backup;
  await rig.restore("with-rules", "initdb-rules", { choice: { ...choice, backup } });
  await rig.start("initdb-rules");
  assert.equal(await socketMode("initdb-rules"), 0o700);
  assert.equal(await rig.sql("initdb-rules", trustedOverTcp), 0);
  await rig.stop("initdb-rules");
});

test("root gives the copy to the user postgres if that user can reach it", async (t) => {
  const reachable =
    isRealRoot() &&
    (await runCommand(["runuser", "-u", "postgres", "--", "test", "-x", rig.programs["postgres"] ?? ""]))
      .code === 0;
  if (!reachable) return t.skip("as root, where there is a user postgres");
  await chmod(rig.path(""), 0o755);
  await startAsPrinted(await rig.restore("live", "owned"));
  const uid = Number((await runCommandOk(["id", "-u", "postgres"])).stdout);
  assert.equal((await stat(`/proc/${(await rig.pidFile("owned"))?.[0]}`)).uid, uid);
  assert.equal((await runCommandOk(["find", rig.path("owned"), "!", "-user", "postgres"])).stdout, "");
  await rig.stop("owned");
});

test("root restores into a directory of nobody, to whom NFS maps root, as that user", async (t) => {
  const reachable =
    isRealRoot() &&
    (await runCommand(["runuser", "-u", "nobody", "--", "test", "-x", rig.programs["postgres"] ?? ""]))
      .code === 0;
  if (!reachable) return t.skip("as root, where nobody can run PostgreSQL");
  await chmod(rig.path(""), 0o755);
  await runCommandOk(["install", "-d", "-m", "700", "-o", "nobody", rig.path("squashed")]);
  await startAsPrinted(await rig.restore("live", "squashed"));
  assert.equal((await runCommandOk(["find", rig.path("squashed"), "!", "-user", "nobody"])).stdout, "");
  await rig.stop("squashed");
});

test("a replacement names the library, the locale and the indexes that would fail on this host, and a copy only warns", async () => {
  await rig.create("foreign", 6319);
  await rig.start("foreign");
  await rig.sql("foreign", "update pg_database set encoding = pg_char_to_encoding('UTF8')"); // ICU needs it
  await rig.sql(
    "foreign",
    "create collation german (provider = icu, locale = 'de-DE')",
    "create table names (name text collate german primary key)",
    "create database legacy",
    // The catalog of a host with another ICU, and with a locale and a library that this one lacks.
    "update pg_collation set collversion = '58.0' where collname = 'german'",
    "update pg_database set datcollate = 'xx_XX.UTF-8' where datname = 'legacy'",
    "alter system set shared_preload_libraries = 'vendor_extension'",
  );
  await rig.backUp("foreign", 6319);
  await rig.stop("foreign");
  const restore = async (role: "copy" | "replacement") => {
    const task = await rig.restoreTask("foreign", `foreign ${role}`);
    const { problems = [] } = await postgresqlBackupDriver.restore({
      ...task,
      delivery: { role, settings: {} },
    });
    return problems.map(
      ({ severity = "failing", code, what }) =>
        `${severity} ${code} ${/vendor_extension|xx_XX|names_pkey/.exec(what)?.[0]}`,
    );
  };
  assert.deepEqual(await restore("replacement"), [
    "failing RESTORED_CANNOT_START vendor_extension",
    "failing DATABASE_UNUSABLE xx_XX",
    "failing COLLATION_VERSION_DIFFERS names_pkey",
  ]);
  assert.deepEqual(await restore("copy"), [
    "warning DATABASE_UNUSABLE xx_XX",
    "warning COLLATION_VERSION_DIFFERS names_pkey",
  ]);
});
