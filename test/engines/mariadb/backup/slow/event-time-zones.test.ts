// Tests that a logical backup restores events with a named time zone, in databases that sort before and after `mysql`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { NET } from "../../../../support/loopback.ts";
import { startMysqlServer } from "../../../targets/servers/mysql-server.ts";
import { BACKUP_ACCOUNT, BINLOG, openMariadbBackupRig } from "../model/rig.ts";

test("events keep their named time zone and their start", async () => {
  await using rig = await openMariadbBackupRig(AbortSignal.timeout(280_000));
  await using server = await startMysqlServer(`127.${NET}.8.72`, BINLOG);
  await server.sql(
    ...BACKUP_ACCOUNT,
    "INSERT INTO mysql.time_zone VALUES (1, 'N')",
    "INSERT INTO mysql.time_zone_name VALUES ('Asia/Tokyo', 1)",
    "INSERT INTO mysql.time_zone_transition_type VALUES (1, 0, 32400, 0, 'JST')",
    "SET time_zone = 'Asia/Tokyo'",
    "CREATE DATABASE app",
    ...["app", "shop"].map(
      (name) => `CREATE EVENT ${name}.daily ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01 09:00' DO SET @a = 1`,
    ),
  );
  const backup = await rig.take(server, "shop");
  assert.equal(backup.file, "copy.sql");
  await using restored = await (await rig.restore({ backup, logs: [], to: null })).run();
  const events = "SELECT db, time_zone, starts FROM mysql.event ORDER BY db";
  assert.deepEqual(await restored.sql(events), await server.sql(events));
});
