// Base backups with mariadb-backup: when they are chosen, and that they restore what a dump cannot.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { chooseBackup } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import { decodeBinlogPosition } from "../../../../src/engines/mariadb/backup/binlog/position.ts";
import type { BackupRecord } from "../../../../src/core/backup.ts";
import { seededRandom } from "../../../../src/platform/runtime/random.ts";
import { NET } from "../../../support/loopback.ts";
import { type MysqlServer, startMysqlServer } from "../../targets/servers/mysql-server.ts";
import { CHANGES, SCHEMA } from "./model/changes.ts";
import { LENIENT } from "./model/column-types.ts";
import {
  allowPhysical,
  BACKUP_ACCOUNT,
  BINLOG,
  liveContents,
  openMariadbBackupRig,
  type MariadbBackupRig,
} from "./model/rig.ts";

let rig: MariadbBackupRig;
let server: MysqlServer;
let backup: BackupRecord;

before(async () => {
  rig = await openMariadbBackupRig(AbortSignal.timeout(280_000));
  server = await startMysqlServer(`127.${NET}.8.24`, [...BINLOG, "lower-case-table-names=1"]);
  await server.sql(...BACKUP_ACCOUNT, LENIENT, ...SCHEMA);
  await allowPhysical(server);
});
after(async () => {
  await server?.[Symbol.asyncDispose]();
  await rig?.[Symbol.asyncDispose]();
});

test("MyISAM and Aria tables and a prepared XA transaction are backed up, and the binlog replays over them", async () => {
  await server.sql(
    "CREATE TABLE shop.m ENGINE=MyISAM SELECT 1 AS n",
    "CREATE TABLE shop.a ENGINE=Aria SELECT 1 AS n",
  );
  await server.sql(
    "XA START 'pay'",
    "INSERT INTO shop.orders VALUES (5)",
    "XA END 'pay'",
    "XA PREPARE 'pay'",
  );
  await using archiver = await rig.follow(server, "shop");
  backup = await rig.take(server, "shop");
  assert.equal(backup.file, "copy.xbstream.zst", rig.messages.join("\n"));
  await server.sql("XA COMMIT 'pay'", "INSERT INTO shop.m VALUES (2)", "INSERT INTO shop.a VALUES (2)");
  for (const [at, change] of Object.values(CHANGES).entries())
    await server.sql(LENIENT, ...change(at, seededRandom(at)));
  await archiver.archiveBatch();
  const choice = chooseBackup(await rig.records("shop"), { kind: "latest" });
  assert.ok("backup" in choice);
  assert.deepEqual(await rig.restoredContents(choice), await liveContents(server));
});

test("the backup alone has its GTID position, reports the prepared transaction, and is not taken for the original data", async () => {
  const restored = await rig.restore({ backup, logs: [], to: null }, { role: "replacement", settings: {} });
  assert.deepEqual(
    restored.disabled?.map(({ enable }) => enable),
    ["XA COMMIT 'pay', or XA ROLLBACK 'pay'"],
  );
  const host = `127.${NET}.8.25`;
  await using replacement = await restored.run([`--bind-address=${host}`]);
  const [row] = await replacement.sql("SELECT @@gtid_slave_pos AS gtid");
  const [original] = await server.sql(
    `SELECT BINLOG_GTID_POS('binlog.000001', ${decodeBinlogPosition(backup.to).offset}) AS gtid`,
  );
  assert.deepEqual(row, original);
  assert.notEqual((await rig.take({ ...replacement, host, port: 3306 }, "other")).mark, backup.mark);
});

test("a tablespace outside the data directory makes it a dump, with the reason", async () => {
  await server.sql(
    "DROP TABLE shop.m, shop.a",
    `CREATE TABLE shop.far (n int) DATA DIRECTORY = '${await rig.newDirectory()}'`,
  );
  assert.equal((await rig.take(server, "shop")).file, "copy.sql");
  assert.match(rig.messages.join("\n"), /far\.isl/);
});

test("a backup of a server that has logged no transaction is restored", async () => {
  await server.stop();
  await using quiet = await startMysqlServer(`127.${NET}.8.24`, BINLOG);
  await quiet.sql(...BACKUP_ACCOUNT);
  await allowPhysical(quiet);
  await quiet.sql("RESET MASTER");
  const first = await rig.take(quiet, "quiet");
  assert.equal(first.file, "copy.xbstream.zst");
  assert.deepEqual(
    await rig.restoredContents({ backup: first, logs: [], to: null }),
    await liveContents(quiet),
  );
});
