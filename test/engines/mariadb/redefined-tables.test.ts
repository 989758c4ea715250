// Tests the search of a real binlog for stored generated columns that were made ordinary ones between two lists.
import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { serverIdOf } from "../../../src/engines/mariadb/config/server-id.ts";
import {
  findRedefinedTables,
  readStoredTableList,
} from "../../../src/engines/mariadb/status/redefined-tables.ts";
import { waitForRow } from "../targets/servers/mysql-server.ts";
import { BINLOG_VARIANTS, signal, startServer } from "./backup/spool-rig.ts";

const ADDRESS = "127.0.0.9";
const create = (table: string) =>
  `CREATE TABLE ${table} (a INT, s DECIMAL(30, 12) AS (a / 7) STORED) ENGINE = Aria`;
const makeOrdinary = (table: string) => `ALTER TABLE ${table} MODIFY s DECIMAL(30, 12)`;
/** More events than one page of SHOW BINLOG EVENTS has. */
const writes = (table: string) => Array.from({ length: 200 }, () => `INSERT INTO ${table} (a) VALUES (1)`);

for (const [variant, settings] of Object.entries(BINLOG_VARIANTS))
  test(`a short-lived stored column is found once, with ${variant}`, async () => {
    await using server = await startServer(["log-bin=binlog", ...(await settings())]);
    const member = { address: ADDRESS, memberDirectory: dirname(server.socketFile) };
    const query = (text: string) => server.sql(text);
    await server.sql("CREATE DATABASE `my app`", "CREATE TABLE `my app`.plain (a INT) ENGINE = Aria");

    async function foundAfter(...statements: string[]): Promise<string> {
      await server.sql("USE `my app`", ...statements);
      const list = await readStoredTableList(query);
      const tables = (await server.sql("SHOW TABLES FROM `my app`")).map((row) => ({
        database: "my app",
        table: String(Object.values(row)[0]),
      }));
      let found = "";
      await findRedefinedTables(member, { list, tables, query, signal }, async (redefined) => {
        found = redefined.map(({ table }) => table).join();
      });
      return found;
    }

    assert.equal(await foundAfter(create("brief"), ...writes("brief"), makeOrdinary("brief")), "brief");
    assert.equal(
      await foundAfter("ALTER TABLE plain MODIFY a BIGINT", "ALTER TABLE brief MODIFY a BIGINT"),
      "",
    );
    assert.equal(await foundAfter(create("listed")), "");
    assert.equal(
      await foundAfter(
        "FLUSH BINARY LOGS",
        makeOrdinary("listed"),
        "FLUSH BINARY LOGS",
        "RENAME TABLE listed TO moved",
      ),
      "moved",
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
    await foundAfter(create("slow"));
    const holder = server.sql("LOCK TABLES `my app`.slow READ", "DO SLEEP(60)");
    await waitForRow(
      server.socketFile,
      "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'",
      "1",
    );
    const altered = server.sql(makeOrdinary("`my app`.slow"));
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

    // The server may pair a new file's name with the previous file's offset.
    const list = await readStoredTableList(query);
    const before = { ...list.before, position: list.before.position + 1e9 };
    await findRedefinedTables(
      member,
      { list: { ...list, before }, tables: [], query, signal },
      async () => {},
    );
    assert.match(
      await foundAfter(create("rotated"), makeOrdinary("rotated"), "FLUSH BINARY LOGS"),
      /rotated/,
    );

    const asPrimary = `SET server_id = ${serverIdOf(ADDRESS)}`;
    assert.equal(await foundAfter(asPrimary, create("own"), makeOrdinary("own")), "");
    assert.equal(await foundAfter("RESET MASTER", create("reset"), makeOrdinary("reset")), "reset");

    // A purged file matters only if it may have held an ALTER TABLE.
    await server.sql("FLUSH BINARY LOGS");
    await rm(join(member.memberDirectory, "data", "binlog.000001"));
    assert.equal(await foundAfter(), "");
    await server.sql("ALTER TABLE `my app`.plain MODIFY a INT", "FLUSH BINARY LOGS");
    await rm(join(member.memberDirectory, "data", "binlog.000002"));
    await assert.rejects(foundAfter(), /binlog\.000002/);
  });
