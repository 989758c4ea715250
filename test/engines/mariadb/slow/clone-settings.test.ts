// Tests that a MariaDB clone is exact, and replicates, with the settings and plugins that a user may have.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { INITIAL_USER_OPTIONS, userOptionFile } from "../../../../src/engines/mariadb/config/user-config.ts";
import { expectDone, type TestCluster, type TestMember, waitUntilResponding } from "../../cluster.ts";
import { sql, startMemberPair, waitForReplica } from "../rigs/member-pair.ts";

const ENGINES =
  "SELECT TABLE_NAME, ENGINE FROM information_schema.TABLES WHERE TABLE_SCHEMA IN ('app', 'mysql') ORDER BY 1";

describe("a MariaDB clone", () => {
  let cluster: TestCluster;
  let primary: TestMember;
  let replica: TestMember;
  before(async () => void ([cluster, primary, replica] = await startMemberPair()));
  after(() => cluster?.[Symbol.asyncDispose]());

  async function cloneWith(...settings: string[]) {
    await replica.stop();
    await writeFile(
      userOptionFile(replica.spec.memberDirectory),
      `${INITIAL_USER_OPTIONS}${settings.join("\n")}\n`,
    );
    return await replica.perform({ kind: "reseed", source: primary.spec }, 240_000);
  }
  async function assertCloned(query: string, ...settings: string[]): Promise<void> {
    expectDone(await cloneWith(...settings));
    await replica.start("existing");
    await waitForReplica(cluster, primary, replica);
    assert.deepEqual(await sql(replica, "SET sql_big_selects = 1", query), await sql(primary, query));
  }

  test("keeps each table's engine, also one from a plugin", async () => {
    const [{ directory } = {}] = await sql(primary, "SELECT @@plugin_dir AS directory");
    const settings = ["enforce_storage_engine = InnoDB"];
    await sql(primary, "CREATE TABLE app.old (n INT) ENGINE = MyISAM");
    // The server that is unpacked into the cache has no plugins; debian-13.test.ts runs this with them.
    if (existsSync(join(String(directory), "ha_archive.so"))) {
      await sql(
        primary,
        "INSTALL SONAME 'ha_archive'",
        "INSTALL SONAME 'ha_blackhole'",
        "INSTALL SONAME 'server_audit'",
        "CREATE TABLE app.packed ENGINE = ARCHIVE SELECT 1 AS n",
        "CREATE TABLE app.sink (n INT) ENGINE = BLACKHOLE",
      );
      await assertCloned(ENGINES);
      assert.match(JSON.stringify(await cloneWith("loose_archive = OFF")), /storage engine: app.packed/);
      settings.push("plugin_load_add = ha_archive", "server_audit_events = CONNECT");
    }
    await assertCloned(ENGINES, ...settings);
  });

  test("works with a named time zone, as the default and in an event", async (context) => {
    await sql(
      primary,
      "INSERT INTO mysql.time_zone VALUES (1, 'N')",
      "INSERT INTO mysql.time_zone_name VALUES ('Asia/Tokyo', 1)",
      "INSERT INTO mysql.time_zone_transition_type VALUES (1, 0, 32400, 0, 'JST')",
      "SET time_zone = 'Asia/Tokyo'",
      "CREATE EVENT app.daily ON SCHEDULE EVERY 1 DAY DO SET @a = 1",
    );
    context.after(() => sql(primary, "DROP EVENT app.daily"));
    await assertCloned("SELECT time_zone, starts FROM mysql.event", "default_time_zone = Asia/Tokyo");
  });

  test("works with session defaults that reject the agent's statements", async (context) => {
    await sql(primary, "SET GLOBAL sql_safe_updates = 1");
    context.after(() => sql(primary, "SET GLOBAL sql_safe_updates = 0"));
    expectDone(await primary.perform({ kind: "commit", acknowledged: "here" }));
    await assertCloned(
      ENGINES,
      "sql_mode = ORACLE",
      "autocommit = 0",
      "sql_safe_updates = 1",
      "max_join_size = 10",
    );
  });

  test("stores a table with a DATA DIRECTORY in its own data directory, and the primary warns of that", async (context) => {
    await replica.stop();
    await sql(
      primary,
      `CREATE TABLE app.apart DATA DIRECTORY = '${primary.spec.memberDirectory}/apart' SELECT 7 AS n`,
    );
    context.after(() => sql(primary, "DROP TABLE app.apart"));
    await assertCloned("SELECT n FROM app.apart");
    expectDone(await primary.perform({ kind: "keep" }));
    assert.match(JSON.stringify((await waitUntilResponding(primary)).problems), /DATA DIRECTORY.*app.apart/);
  });

  test("does not overwrite the old data's redo log outside the data directory", async () => {
    await replica.stop();
    const directory = join(replica.spec.memberDirectory, "redo");
    const file = join(directory, "ib_logfile0");
    await mkdir(directory);
    await rename(join(replica.spec.memberDirectory, "data", "ib_logfile0"), file);
    const redo = await readFile(file);
    const setting = `innodb_log_group_home_dir = ${directory}`;
    const refused = JSON.stringify(await cloneWith(setting));
    assert.ok(redo.equals(await readFile(file)), refused);
    assert.match(refused, /innodb_log_group_home_dir/);
    await assertCloned(ENGINES);
  });
});
