import assert from "node:assert/strict";
import { chmod, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { createConnection } from "mysql2/promise";
import { mariadbLayout } from "../../../src/engines/mariadb/layout.ts";
import { mariadbDatabaseChecks } from "../../../src/engines/mariadb/status/damaged-tables.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { socketOf, sql, startMemberPair } from "./rigs/member-pair.ts";

test("the check of a MariaDB site's tables", async (context) => {
  const [cluster, primary] = await startMemberPair();
  await using _ = cluster;
  const { datadir } = mariadbLayout(primary.spec.memberDirectory);
  const checks = mariadbDatabaseChecks(primary.spec, systemClock);
  await checks.examine("process", context.signal);
  const codes = async () => (await checks.examineNamed([], context.signal)).map(({ code }) => code);

  await context.test("finds no damage in locks, discarded tablespaces or DDL", async () => {
    const session = await createConnection({ socketPath: socketOf(primary), user: "root", database: "app" });
    try {
      for (const statement of [
        "CREATE TABLE discarded (n INT PRIMARY KEY)",
        "ALTER TABLE discarded DISCARD TABLESPACE",
        "LOCK TABLES notes WRITE",
      ])
        await session.query(statement);
      let isChanging = true;
      const changes = (async () => {
        for (let round = 0; round < 15; round++)
          await sql(
            primary,
            "CREATE DATABASE `é-1`",
            "CREATE TABLE `é-1`.a (n INT PRIMARY KEY) PARTITION BY HASH (n) PARTITIONS 2",
            "RENAME TABLE `é-1`.a TO `é-1`.b",
            "ALTER TABLE `é-1`.b FORCE",
            "TRUNCATE `é-1`.b",
            "DROP DATABASE `é-1`",
          );
      })().finally(() => (isChanging = false));
      const found: string[] = [];
      do found.push(...(await codes()));
      while (isChanging);
      await changes;
      assert.deepEqual(found, []);
    } finally {
      await session.end();
    }
  });

  for (const path of [".", "app"])
    await context.test(
      `reports an unreadable ${path} as damage without a loss, until it is repaired`,
      async () => {
        await chmod(join(datadir, path), 0);
        try {
          // The flush follows the damage, so that nothing can open the table again in between.
          await assert.rejects(sql(primary, "FLUSH LOCAL TABLES", "SELECT * FROM app.notes"));
          assert.deepEqual(await codes(), ["STORAGE_DAMAGED"]);
          assert.equal(checks.damage("process")?.isConfirmed, false);
          await codes();
          const { isConfirmed, lostIds } = checks.damage("process") ?? {};
          assert.deepEqual([isConfirmed, lostIds], [true, []]);
        } finally {
          await chmod(join(datadir, path), 0o700);
        }
        assert.deepEqual(await codes(), []);
      },
    );

  await context.test("reports a removed directory as a loss, until the database is dropped", async () => {
    await rm(join(datadir, "app"), { recursive: true });
    assert.deepEqual(await codes(), ["STORAGE_DAMAGED"]);
    const [id = ""] = checks.damage("process")?.lostIds ?? [];
    assert.equal(checks.listedIds()?.includes(id), true);
    await sql(primary, "CREATE DATABASE IF NOT EXISTS app", "DROP DATABASE app");
    assert.deepEqual(await codes(), []);
    assert.equal(checks.listedIds()?.includes(id), false);
  });
});
