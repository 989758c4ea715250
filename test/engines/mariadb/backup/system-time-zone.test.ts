// Restores DDL that used the source's system time zone under other zones, and compares the result with the source.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { BackupRecord } from "../../../../src/core/backup.ts";
import { mariadbBackupDriver as driver } from "../../../../src/engines/mariadb/backup/driver.ts";
import { readSystemTimeZone, zoneChecksum } from "../../../../src/engines/mariadb/backup/system-time-zone.ts";
import { chooseBackup } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import type { MysqlServer } from "../../targets/servers/mysql-server.ts";
import { leaveSpool, rig, startServer } from "./spool-rig.ts";

/** Servers inherit TZ, which then is their system time zone. */
function useZone(zone: string): void {
  process.env["TZ"] = zone;
}

const TABLES = ["a", "b", "c", "d"].flatMap((name) => [
  `CREATE TABLE shop.${name} (ts timestamp NULL, dt datetime)`,
  `INSERT INTO shop.${name} VALUES ('2020-07-01 10:00', '2020-07-01 10:00'), ('1975-07-01', '1975-07-01')`,
]);
const USING_SYSTEM_ZONE = [
  "ALTER TABLE shop.a ADD x datetime DEFAULT now()",
  "ALTER TABLE shop.b MODIFY ts datetime",
  "ALTER TABLE shop.c MODIFY dt timestamp NULL",
  "CREATE TABLE shop.e (ts timestamp DEFAULT '2020-07-01')",
  `CREATE TABLE shop.f (ts timestamp NOT NULL) PARTITION BY RANGE (unix_timestamp(ts))
    (PARTITION p VALUES LESS THAN (unix_timestamp('2020-07-01')))`,
];
const NOT_USING_SYSTEM_ZONE = [
  "ALTER TABLE shop.a ADD x timestamp DEFAULT now(), ADD INDEX (ts)",
  "CREATE TABLE shop.e (ts timestamp DEFAULT now(), dt datetime DEFAULT now()) ENGINE = MyISAM",
  "INSERT INTO shop.e (dt) VALUES (now())", // The COMMIT of this engine is a statement that names the zone.
  "analyze table shop.a persistent for all", // The server marks this too.
  "CREATE TABLE shop.f (ts timestamp NULL, local datetime AS (ts) STORED)",
  "SET time_zone = '+05:00'",
  "ALTER TABLE shop.b MODIFY ts datetime COMMENT 'SYSTEM'",
];

async function contentsOf({ sql }: Pick<MysqlServer, "sql">): Promise<string> {
  const texts = ["a", "b", "c", "d", "e", "f"].flatMap((name) => [
    `CHECKSUM TABLE shop.${name}`,
    `SHOW CREATE TABLE shop.${name}`,
  ]);
  const results = [];
  for (const text of texts) results.push(await sql("SET time_zone = '+00:00'", text));
  return JSON.stringify(results);
}

async function restoreIn(zone: string, records: readonly BackupRecord[], source: MysqlServer) {
  useZone(zone);
  const choice = chooseBackup(records, { kind: "latest" });
  assert.ok("backup" in choice);
  const { problems = [], run } = await rig.restore(choice);
  await using copy = await run();
  for (const { code, severity } of problems)
    assert.deepEqual([code, severity], ["BINLOG_HAS_STATEMENTS", "unknown"]);
  const isExact = (await contentsOf(copy)) === (await contentsOf(source));
  return { isExact, causes: problems.map(({ what }) => what).join("\n") };
}

async function archive(server: MysqlServer, workload: string, statements: readonly string[]) {
  await using archiver = await rig.follow(server, workload);
  await archiver.archiveBatch();
  await rig.take(server, workload, ["column shop.f.local"]);
  await server.sql(...TABLES, ...statements);
  await archiver.archiveBatch();
  return await rig.records(workload);
}

const asEarlierRelease = (records: readonly BackupRecord[]) =>
  records.map((record) => {
    const { systemTimeZone: _, ...rest } = record;
    return rest;
  });
const EXACT = { isExact: true, causes: "" };

test("DDL that used the system time zone is reported unless the restore has a zone with the same rules", async () => {
  useZone("Europe/Berlin");
  await using server = await startServer();
  const records = await archive(server, "local", USING_SYSTEM_ZONE);
  // In winter, Lagos has the offset of Berlin. Rome has had it all year since 1980.
  for (const zone of ["UTC", "Africa/Lagos", "Europe/Rome"]) {
    const { isExact, causes } = await restoreIn(zone, records, server);
    assert.equal(isExact, false, zone);
    assert.match(causes, /5 statements .*\(CES?T\)/, zone);
  }
  assert.deepEqual(await restoreIn("Europe/Berlin", records, server), EXACT);
  assert.match((await restoreIn("Europe/Berlin", asEarlierRelease(records), server)).causes, /not recorded/);
  const moved = records.map((each) => (each.kind === "log" ? { ...each, systemTimeZone: "JST:1" } : each));
  assert.match((await restoreIn("Europe/Berlin", moved, server)).causes, /changed/);
});

test("other DDL is not reported in any zone, also if none was recorded", async () => {
  useZone("Europe/Berlin");
  await using server = await startServer();
  // Later versions compute this row's stored column again, in the restore's zone (generated-value-replay.test.ts).
  const [{ version } = {}] = await server.sql("SELECT @@version AS version");
  const generating = String(version).startsWith("10.11.")
    ? ["SET time_zone = SYSTEM", "INSERT INTO shop.f (ts) VALUES (now())"]
    : [];
  const records = await archive(server, "neutral", [...NOT_USING_SYSTEM_ZONE, ...generating]);
  for (const each of [records, asEarlierRelease(records)])
    assert.deepEqual(await restoreIn("Asia/Tokyo", each, server), EXACT);
});

test("a spool that is archived later keeps the zone, whose name does not matter", async () => {
  useZone("UTC");
  await using server = await startServer();
  const { task } = await leaveSpool(server, "utc", () => server.sql(...TABLES, ...USING_SYSTEM_ZONE));
  await driver.archiveSpool(task);
  assert.deepEqual(await restoreIn("Etc/GMT", await rig.records("utc"), server), EXACT);
});

test("zones that differ only in the hour at which daylight saving time starts have different checksums", async () => {
  const checksums = new Set<string>();
  for (const hour of [2, 3]) {
    useZone(`CET-1CEST,M3.5.0/${hour},M10.5.0/3`);
    await using server = await startServer(["default-time-zone=+05:00"]);
    checksums.add(zoneChecksum(await readSystemTimeZone(server.sql)));
  }
  assert.equal(checksums.size, 2);
});

test("the events of a dump keep their instants in another zone, wherever their database sorts", async () => {
  useZone("Europe/Berlin");
  await using server = await startServer();
  await server.sql(
    "CREATE DATABASE app",
    ...["app", "mysql", "shop"].flatMap((name) => [
      `CREATE EVENT ${name}.once ON SCHEDULE AT '2037-07-01 10:00' DO SET @a = 1`,
      `CREATE EVENT ${name}.daily ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' ENDS '2037-07-01' DO SET @a = 1`,
    ]),
  );
  const backup = await rig.take(server, "events");
  assert.equal(backup.file, "copy.sql");
  useZone("UTC");
  const { problems, run } = await rig.restore({ backup, logs: [], to: null });
  await using copy = await run();
  // These columns are in UTC.
  const events = "SELECT db, name, status, execute_at, starts, ends FROM mysql.event ORDER BY db, name";
  assert.deepEqual(await copy.sql(events), await server.sql(events));
  assert.deepEqual(problems, []);
});
