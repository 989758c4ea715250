// Rehearses dumps that mysqldump took of servers with GTIDs, in each series.
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { queryAsRoot } from "../../../engines/targets/servers/mysql-server.ts";
import { checkOutcomes, createRehearsalRig } from "../rig.ts";
import { startSourceMysql } from "../source-mysql.ts";

for (const series of ["5.7", "8.0", "8.4", "9.6"])
  test(`MySQL ${series} loads its own dumps, and the application logs in`, async () => {
    await using rig = await createRehearsalRig();
    await using live = await startSourceMysql(series, join(rig.root, "live"));
    await queryAsRoot(live.socketFile, [
      "CREATE DATABASE crm",
      "CREATE TABLE crm.items (id int, flag bit(1)) ENGINE=MyISAM",
      "INSERT INTO crm.items VALUES (1, 1)",
      "CREATE DATABASE shop",
      "USE shop",
      "CREATE USER clerk@'%' IDENTIFIED BY 'secret'",
      "GRANT ALL ON shop.* TO clerk@'%'",
      "CREATE USER author@localhost",
      "GRANT ALL ON shop.* TO author@localhost",
      "CREATE TABLE items (id int PRIMARY KEY, details json)",
      "CREATE TABLE log (id int)",
      "INSERT INTO items VALUES (1, '{}'), (2, '[]')",
      "CREATE DEFINER=author@localhost VIEW base AS SELECT * FROM items",
      "CREATE DEFINER=author@localhost VIEW listing AS SELECT * FROM base",
      "CREATE DEFINER=author@localhost TRIGGER logs AFTER INSERT ON items FOR EACH ROW INSERT INTO log VALUES (NEW.id)",
      "CREATE PROCEDURE purge_log() DELETE FROM log",
      "CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DO CALL purge_log()",
    ]);
    const login = ["--no-defaults", "--host=db.example.com", "--user=clerk", "--password=secret", "shop"];
    const rehearse = async (script: string) => {
      await writeFile(join(rig.root, "dump"), script);
      return await rig.rehearse({
        databases: [
          {
            name: "shop",
            from: "dump",
            hosts: ["db.example.com"],
            dump: { user: "clerk", password: "secret" },
          },
        ],
        checks: [
          { name: "login", command: [live.client, ...login, "-e", "INSERT INTO listing VALUES (3, NULL)"] },
          { name: "data", sql: "shop: set @n = 3; select flag from crm.items join log where log.id = @n" },
        ],
      });
    };
    const shop = await live.dump("--routines", "--events", "shop");
    assert.match(shop, /^SET @@GLOBAL.GTID_PURGED=/m);
    const joined = shop + (await live.dump("crm"));
    for (const script of [joined, await live.dump("--all-databases", "--routines", "--events")]) {
      const { code, all, status } = await rehearse(script);
      assert.equal(code, 0, all);
      assert.deepEqual(status.problems, []);
      assert.equal(checkOutcomes(status)["login"], true);
      assert.equal(status.sources[0]?.engine, "mysql");
      assert.ok(status.sources[0].version?.startsWith(`${series}.`), all);
    }
    const brokenOff = await rehearse(joined.replace(/^.*`log` ENABLE KEYS.*\nUNLOCK TABLES;\n/m, ""));
    assert.equal(brokenOff.code, 1, brokenOff.all);
    assert.match(brokenOff.status.problems[0]?.cause ?? "", /broke off in the table `log`/);
  });
