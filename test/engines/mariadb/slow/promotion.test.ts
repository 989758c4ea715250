// Tests that a replica's readers cannot block its promotion, and that a promotion alters no event or routine grant.
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, test } from "node:test";
import { createConnection } from "mysql2/promise";
import {
  expectDone,
  promoteAndWait,
  type TestCluster,
  type TestMember,
  waitUntilResponding,
} from "../../cluster.ts";
import { NO_STANDBY, socketOf, sql, startMemberPair, waitForReplica } from "../rigs/member-pair.ts";

const keep = async (member: TestMember) => expectDone(await member.perform({ kind: "keep", alone: false }));
const createRoutine = (name: string) => `CREATE DEFINER = owner PROCEDURE app.${name}() SELECT 1`;

describe("the promotion of a MariaDB replica", () => {
  let cluster: TestCluster;
  let primary: TestMember;
  let replica: TestMember;
  beforeEach(async () => {
    [cluster, primary, replica] = await startMemberPair();
    await waitForReplica(cluster, primary, replica);
  });
  afterEach(() => cluster?.[Symbol.asyncDispose]());

  /** Observes the replica meanwhile, as its agent does. */
  async function failOver(): Promise<void> {
    await waitForReplica(cluster, primary, replica, "flushed");
    await primary.kill();
    await Promise.all([
      promoteAndWait(replica, NO_STANDBY),
      cluster.until("the replica is promoted", 30_000, async () =>
        (await waitUntilResponding(replica)).role === "leader" ? true : null,
      ),
    ]);
  }

  for (const [lock, change] of [
    ["SELECT * FROM app.notes", "ALTER TABLE app.notes ADD m INT"],
    ["SELECT * FROM app.notes LOCK IN SHARE MODE", "INSERT INTO app.notes VALUES (1)"],
    ["FLUSH TABLES WITH READ LOCK", "DO 0"],
  ] as const)
    test(`ends a session that blocks it after ${lock}`, async (context) => {
      const reader = await createConnection({ socketPath: socketOf(replica), user: "root" });
      reader.on("error", () => reader.destroy());
      context.after(() => reader.destroy());
      await reader.query("BEGIN");
      await reader.query(lock);
      await sql(primary, change);
      await failOver();
    });

  test("keeps the character set and collation of events", async () => {
    const events =
      "SELECT name, status, definer, sql_mode, body, character_set_client, collation_connection FROM mysql.event ORDER BY 1";
    const schedule = "ON SCHEDULE EVERY 1 DAY DO SET @same = 'ä' = 'Ä'";
    await sql(
      primary,
      `CREATE EVENT app.plain ${schedule}`,
      "SET NAMES latin1",
      `CREATE EVENT app.täglich ${schedule}`,
    );
    const expected = await sql(primary, events);
    await failOver();
    await keep(replica);
    assert.deepEqual(await sql(replica, events), expected);
  });

  test("does not repeat a completed one-time event on a clone", async () => {
    await sql(
      primary,
      "CREATE EVENT app.once ON SCHEDULE AT NOW() + INTERVAL 2 SECOND ON COMPLETION PRESERVE DO INSERT INTO app.notes VALUES (@@server_id % 256)",
    );
    await replica.stop();
    expectDone(await replica.perform({ kind: "reseed", source: primary.spec }, 240_000));
    await replica.start("existing");
    const runScheduler = async (member: TestMember) => {
      await sql(member, "SET GLOBAL event_scheduler = ON");
      await cluster.until(
        "the event is complete",
        20_000,
        async () =>
          (await sql(member, "SELECT 1 FROM mysql.event, app.notes WHERE status = 'DISABLED'"))[0] ?? null,
      );
    };
    await runScheduler(primary);
    await keep(primary);
    await failOver();
    await keep(replica);
    await runScheduler(replica);
    assert.deepEqual(await sql(replica, "SELECT last_executed FROM mysql.event"), [{ last_executed: null }]);
  });

  test("revokes the automatic grants that the primary did not have, and reports those that are unknown", async () => {
    const granted = async () =>
      (await sql(replica, "SELECT Routine_name AS name FROM mysql.procs_priv ORDER BY 1")).map(
        ({ name }) => name,
      );
    await sql(primary, "CREATE USER owner", createRoutine("planned"));
    await waitForReplica(cluster, primary, replica);
    await cluster.until("the first step of a switchover corrects the replica", 20_000, async () => {
      expectDone(await primary.perform({ kind: "checkpoint" }));
      return (await granted()).length === 0 ? true : null;
    });
    await sql(replica, "STOP SLAVE SQL_THREAD");
    await sql(primary, createRoutine("lagging"));
    await keep(primary);
    await sql(primary, createRoutine("recent"), "GRANT EXECUTE ON PROCEDURE app.planned TO owner");
    await failOver();
    await keep(replica);
    assert.deepEqual(await granted(), ["planned", "recent"]);
    await keep(replica);
    const [problem] = (await waitUntilResponding(replica)).problems ?? [];
    assert.match(problem?.cause ?? "", /: PROCEDURE `app`.`recent` for `owner`@`%`$/);
    await sql(replica, /DELETE .*/.exec(problem?.remedy ?? "")?.[0] ?? "");
    await keep(replica);
    assert.deepEqual((await waitUntilResponding(replica)).problems, []);
  });
});
