// Restores backups as a cold site's agent does, and checks what the failover's step and the status get to show.
import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { orThrow } from "../../../../src/core/outcome.ts";
import type { Plan } from "../../../../src/core/plan/plan.ts";
import { unreviewedRestoreProblems } from "../../../../src/failover/agent/standby/unreviewed-writes.ts";
import { systemClock } from "../../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../../src/platform/runtime/log.ts";
import { latestBackupRestorer } from "../../../../src/strategies/wiring/backup-restorer.ts";
import { order, rig, signal, startServer } from "./spool-rig.ts";

test("a cold site restores a binlog with statements, and reports them until they are reviewed", async () => {
  await using server = await startServer();
  await using archiver = await rig.follow(server, "shop");
  await archiver.archiveBatch();
  await rig.take(server, "shop");
  const backup = { storage: { kind: "folder", path: rig.path }, passwordFile: rig.passwordFile };
  const plan = { name: "shop", workload: { engine: "mariadb" }, backup } as Plan;
  const dataDirectory = await rig.newDirectory();
  const logged: string[] = [];
  const log = startLog("agent", "london", systemClock, (line) => void logged.push(line));
  const restoreInto = latestBackupRestorer(plan, { dataDirectory, log });
  assert.ok(restoreInto !== null);
  const restoreAfter = async (...statements: string[]) => {
    await server.sql(...statements);
    await archiver.archiveBatch();
    const directory = await rig.newDirectory();
    return orThrow(await restoreInto({ directory, progressFile: `${directory}.steps` }, signal));
  };

  assert.doesNotMatch(await restoreAfter(order(101)), /warning/);
  assert.deepEqual(await unreviewedRestoreProblems(dataDirectory), []);

  assert.match(await restoreAfter("SET binlog_format = STATEMENT", order(102)), /BINLOG_HAS_STATEMENTS/);
  assert.ok(logged.some((line) => line.includes("BINLOG_HAS_STATEMENTS")));
  const [problem] = await unreviewedRestoreProblems(dataDirectory);
  assert.deepEqual([problem?.code, problem?.severity], ["RESTORE_UNREVIEWED", "unknown"]);
  assert.match(problem?.what ?? "", /BINLOG_HAS_STATEMENTS/);
  await rm(join(dataDirectory, "unreviewed-restore.txt"));
  assert.deepEqual(await unreviewedRestoreProblems(dataDirectory), []);
});
