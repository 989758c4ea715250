// Tests the search of a real server and its binlog for stored generated columns that may depend on a session setting.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { test } from "node:test";
import {
  checkpointFileOf,
  markCheckpointAsReplica,
} from "../../../src/engines/mariadb/generated-columns/search-checkpoint.ts";
import {
  inheritedColumnsOf,
  readSeenColumns,
  recordSeenColumns,
  seenColumnProblems,
} from "../../../src/engines/mariadb/generated-columns/seen-columns.ts";
import { searchSite } from "../../../src/engines/mariadb/generated-columns/site-search.ts";
import { readBinlogEnd } from "../../../src/engines/mariadb/status/logged-statements.ts";
import { waitForRow } from "../targets/servers/mysql-server.ts";
import { BINLOG_VARIANTS, purgeBinlog, signal, startServer } from "./backup/spool-rig.ts";

const create = (table: string) =>
  `CREATE TABLE ${table} (a INT, s DECIMAL(30, 12) AS (a / 7) STORED) ENGINE = Aria`;
const makeOrdinary = (table: string) => `ALTER TABLE ${table} MODIFY s DECIMAL(30, 12)`;
/** More events than one page of SHOW BINLOG EVENTS has. */
const writes = (table: string) => Array.from({ length: 200 }, () => `INSERT INTO ${table} (a) VALUES (1)`);

async function startSite(settings: readonly string[] = []) {
  const server = await startServer(["log-bin=binlog", ...settings]);
  const member = { name: "b", memberDirectory: dirname(server.socketFile) };
  const datadir = join(member.memberDirectory, "data");
  let listed: readonly string[] | null = null;
  /** Returns what has been seen, and then dismisses that as an operator does. */
  async function search(isPrimary: boolean, statements: readonly string[]): Promise<string> {
    await server.sql("USE `my app`", ...statements);
    listed = await searchSite(member, { isPrimary, listed }, (text) => server.sql(text), signal);
    const seen = await readSeenColumns(datadir);
    await rm(join(datadir, "outlast.uncompared"), { force: true });
    return seen.map((name) => name.replace(/^my app\.|\.s$/g, "")).join();
  }
  await server.sql(
    "CREATE DATABASE `my app`",
    "CREATE TABLE `my app`.plain (a INT, at TIMESTAMP) ENGINE = Aria",
  );
  return {
    server,
    member,
    datadir,
    foundAfter: (...statements: string[]) => search(false, statements),
    foundAsPrimary: (...statements: string[]) => search(true, statements),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

for (const [variant, settings] of Object.entries(BINLOG_VARIANTS))
  test(`a short-lived stored column is found once, with ${variant}`, async () => {
    await using site = await startSite(await settings());
    const { server, member, foundAfter } = site;
    assert.equal(await foundAfter(), "");
    assert.equal(await foundAfter(create("brief"), ...writes("brief"), makeOrdinary("brief")), "brief");
    assert.equal(
      await foundAfter("ALTER TABLE plain MODIFY a BIGINT", "ALTER TABLE brief MODIFY a BIGINT"),
      "",
    );
    assert.equal(await foundAfter(create("listed")), "listed");
    assert.equal(await foundAfter(), "listed");
    assert.equal(
      await foundAfter(
        "DROP TABLE listed",
        "FLUSH BINARY LOGS",
        create("gone"),
        "FLUSH BINARY LOGS",
        "DROP TABLE gone",
      ),
      "gone",
    );
    assert.equal(
      await foundAfter(
        "ALTER TABLE plain ADD s TEXT AS (at) STORED",
        "ALTER TABLE plain MODIFY s TEXT, DROP at",
      ),
      "plain",
    );
    assert.equal(
      await foundAfter(
        "SET foreign_key_checks = 0, unique_checks = 0",
        create("unchecked"),
        makeOrdinary("unchecked"),
      ),
      "unchecked",
    );

    // This statement is counted before a list, and logged after it.
    await foundAfter("CREATE TABLE slow (a INT) ENGINE = Aria");
    const holder = server.sql("LOCK TABLES `my app`.slow READ", "DO SLEEP(60)");
    await waitForRow(
      server.socketFile,
      "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'",
      "1",
    );
    const altered = server.sql("ALTER TABLE `my app`.slow ADD s DECIMAL(30, 12) AS (a / 7) STORED");
    await waitForRow(
      server.socketFile,
      "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock'",
      "1",
    );
    assert.equal(await foundAfter(), "");
    const [{ ID } = {}] = await server.sql(
      "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'",
    );
    await Promise.all([assert.rejects(holder), server.sql(`KILL ${Number(ID)}`), altered]);
    assert.equal(await foundAfter(), "slow");

    await server.sql("DROP TABLE `my app`.slow");

    // The server may pair a new file's name with the previous file's offset.
    const withLargeOffset = async (text: string) =>
      (await server.sql(text)).map((row) =>
        row["Variable_name"] === "Binlog_snapshot_position" ? { ...row, Value: 1e9 } : row,
      );
    await server.sql("FLUSH BINARY LOGS");
    await searchSite(member, { isPrimary: false, listed: null }, withLargeOffset, signal);
    assert.equal(
      await foundAfter(create("rotated"), makeOrdinary("rotated"), "FLUSH BINARY LOGS"),
      "rotated",
    );

    await foundAfter("FLUSH BINARY LOGS");
    assert.equal(await foundAfter("RESET MASTER", create("reset"), makeOrdinary("reset")), "reset");

    // A purged file matters only if it may have held an ALTER TABLE.
    await server.sql("FLUSH BINARY LOGS");
    await rm(join(member.memberDirectory, "data", "binlog.000001"));
    assert.equal(await foundAfter(), "");
    await server.sql("ALTER TABLE `my app`.plain MODIFY a INT", "FLUSH BINARY LOGS");
    await rm(join(member.memberDirectory, "data", "binlog.000002"));
    await assert.rejects(foundAfter(), /binlog\.000002/);
  });

test("a promoted site searches what it applied as a replica, and afterwards only lists", async () => {
  await using site = await startSite();
  await site.foundAfter();
  assert.equal(await site.foundAsPrimary(create("late"), makeOrdinary("late")), "late");
  assert.equal(await site.foundAsPrimary(create("own"), makeOrdinary("own"), create("kept")), "kept");
  // Once it is a replica again, it does not miss the files that it has purged as the primary.
  await purgeBinlog(site.server);
  assert.equal(await site.foundAfter(create("next"), makeOrdinary("next")), "kept,next");
  // The cached list does not outlive a table.
  assert.equal(await site.foundAfter("DROP TABLE kept"), "");
  assert.equal(await site.foundAsPrimary("FLUSH BINARY LOGS"), "");
  await purgeBinlog(site.server);

  // It replicates, and is promoted again before its next search.
  await markCheckpointAsReplica(site.datadir);
  assert.equal(await site.foundAsPrimary(create("again"), makeOrdinary("again")), "again");

  // The names of the server's own DATETIME columns do not count.
  assert.equal(
    await site.foundAfter(
      "CREATE TABLE spans (starts INT, ends INT)",
      "ALTER TABLE spans ADD len INT AS (ends - starts) STORED",
    ),
    "",
  );

  // Without a checkpoint, nothing shows what a dropped table had.
  await rm(checkpointFileOf(site.datadir));
  assert.equal(await site.foundAfter("FLUSH BINARY LOGS", "DROP TABLE spans"), "*.*");

  // That doubt does not spread to copies of a definition.
  await recordSeenColumns(site.datadir, ["*.*"]);
  assert.equal(await site.foundAfter("CREATE TABLE copied LIKE plain"), "*.*");

  assert.equal(await site.foundAsPrimary(create("mysql.mine")), "mysql.mine");
});

test("what release 0.1.0 has reported or had yet to search stays reported", async () => {
  await using site = await startSite();
  const { server, member, datadir, foundAfter } = site;
  const leaveCheckpoint = async (tables: string) =>
    await writeFile(
      checkpointFileOf(datadir),
      `${await readBinlogEnd((text) => server.sql(text))} 1/0 ${tables}\n`,
    );
  await leaveCheckpoint("");
  assert.equal(await foundAfter("ALTER TABLE plain MODIFY a BIGINT"), "");

  await leaveCheckpoint("");
  await writeFile(join(datadir, "outlast.uncompared"), "generated my app.busy\nformer my app.old\n");
  const original = { database: "shop", table: "orders", columns: ["s"], checksum: "0" };
  await writeFile(join(datadir, "outlast.original"), JSON.stringify([original]));
  const [problem] = seenColumnProblems(member, await readSeenColumns(datadir));
  assert.deepEqual([problem?.code, problem?.severity], ["GENERATED_VALUES_DIFFER", "unknown"]);
  assert.equal(await foundAfter(create("brief"), makeOrdinary("brief")), "brief,busy,old,shop.orders");
  assert.ok(!existsSync(join(datadir, "outlast.original")));

  // A table had such a column at the checkpoint, and a former primary had no checkpoint.
  await leaveCheckpoint("1x2y3z");
  assert.equal(await foundAfter(), "*.*");
  await rm(checkpointFileOf(datadir));
  assert.equal(await foundAfter("FLUSH BINARY LOGS", "ALTER TABLE plain MODIFY a INT"), "*.*");
});

test("a clone inherits *.* unless its source's search is known to have ended", () => {
  const texts = (text: string) => new Map([["formerly generated", text]]);
  assert.deepEqual(inheritedColumnsOf(texts("*.*"), texts("")), []);
  assert.deepEqual(inheritedColumnsOf(texts("app.a.s\n*.*"), texts("app.b.s")), ["app.a.s", "app.b.s"]);
  assert.deepEqual(inheritedColumnsOf(texts("*.*"), texts("*.*")), ["*.*"]);
  assert.deepEqual(inheritedColumnsOf(texts("*.*"), null), ["*.*"]);
});
