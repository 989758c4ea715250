// Tests the search of a real binlog for stored generated columns that were made ordinary ones between two lists.
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { test } from "node:test";
import { serverIdOf } from "../../../src/engines/mariadb/config/server-id.ts";
import {
  findRedefinedTables,
  readStoredTableList,
} from "../../../src/engines/mariadb/status/redefined-tables.ts";
import { BINLOG_VARIANTS, signal, startServer } from "./backup/spool-rig.ts";

const ADDRESS = "127.0.0.9";
const create = (table: string) =>
  `CREATE TABLE ${table} (a INT, s DECIMAL(30, 12) AS (a / 7) STORED) ENGINE = Aria`;
const makeOrdinary = (table: string) => `ALTER TABLE ${table} MODIFY s DECIMAL(30, 12)`;
/** More events than one page of SHOW BINLOG EVENTS has. */
const writes = (table: string) => Array.from({ length: 60 }, () => `INSERT INTO ${table} (a) VALUES (1)`);

for (const [variant, settings] of Object.entries(BINLOG_VARIANTS))
  test(`a short-lived stored column is found once, with ${variant}`, async () => {
    await using server = await startServer(["log-bin=binlog", ...(await settings())]);
    const member = { address: ADDRESS, memberDirectory: dirname(server.socketFile) };
    const query = (text: string) => server.sql(text);
    await server.sql("CREATE DATABASE `my app`", "CREATE TABLE `my app`.plain (a INT) ENGINE = Aria");

    async function foundAfter(...statements: string[]): Promise<string> {
      await server.sql("USE `my app`", ...statements);
      const list = await readStoredTableList(query);
      const candidates = (await server.sql("SHOW TABLES FROM `my app`")).map((row) => ({
        database: "my app",
        table: String(Object.values(row)[0]),
      }));
      let found = "";
      await findRedefinedTables(member, { list, candidates, query, signal }, async (tables) => {
        found = tables.map(({ table }) => table).join();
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
    const asPrimary = `SET server_id = ${serverIdOf(ADDRESS)}`;
    assert.equal(await foundAfter(asPrimary, create("own"), makeOrdinary("own")), "");
    assert.equal(await foundAfter("RESET MASTER", create("reset"), makeOrdinary("reset")), "reset");
  });
