// Tests that a restored MariaDB reports the libraries and the address that this host lacks.
import assert from "node:assert/strict";
import { test } from "node:test";
import { restoredMariadbProblems } from "../../../../../src/engines/mariadb/backup/restore/host-problems.ts";
import { NET } from "../../../../support/loopback.ts";
import { startMysqlServer } from "../../../targets/servers/mysql-server.ts";
import { allowPhysical, BACKUP_ACCOUNT, BINLOG, openMariadbBackupRig } from "../model/rig.ts";

test("a replacement names the libraries of plugins and functions that are missing", async () => {
  await using rig = await openMariadbBackupRig(AbortSignal.timeout(280_000));
  await using server = await startMysqlServer(`127.${NET}.8.71`, BINLOG);
  await server.sql(
    ...BACKUP_ACCOUNT,
    "INSERT INTO mysql.plugin VALUES ('vendor', 'absent_plugin.so')",
    "INSERT INTO mysql.func VALUES ('vendor', 0, 'absent_function.so', 'function')",
  );
  await allowPhysical(server);
  const choice = { backup: await rig.take(server, "shop"), logs: [], to: null };
  const { problems = [] } = await rig.restore(choice, { role: "replacement", settings: {} });
  assert.deepEqual(
    problems.map(({ severity = "failing", what }) => `${severity} ${/absent_\w+/.exec(what)?.[0]}`),
    ["failing absent_plugin", "failing absent_function"],
  );
});

test("the address of another host stops a replacement, but not a copy", async () => {
  const settings = { bind_address: "127.0.0.1,192.0.2.1" };
  const [problem, ...others] = await restoredMariadbProblems("", settings, "replacement");
  assert.deepEqual([problem?.code, others], ["RESTORED_CANNOT_START", []]);
  assert.deepEqual(await restoredMariadbProblems("", settings, "copy"), []);
});
