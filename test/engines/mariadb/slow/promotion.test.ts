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

const keep = async (member: TestMember) => expectDone(await member.perform({ kind: "keep" }));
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

  const eventStatuses = async (member: TestMember) =>
    Object.fromEntries(
      (await sql(member, "SELECT name, status FROM mysql.event")).map(({ name, status }) => [name, status]),
    );
  const createEvent = (name: string, status = "") =>
    `CREATE EVENT app.${name} ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' ${status} DO DO 0`;
  const causes = async () => ((await waitUntilResponding(replica)).problems ?? []).map(({ what }) => what);

  async function clearWarning(): Promise<void> {
    const [problem] = (await waitUntilResponding(replica)).problems ?? [];
    await sql(replica, /DELETE .*/.exec(problem?.next ?? "")?.[0] ?? "");
    await keep(replica);
    assert.deepEqual(await causes(), []);
  }

  test("keeps the status of every event, whether or not the primary had recorded it", async () => {
    await sql(
      primary,
      ...["running", "stopped", "commented", "moved"].map((name) => createEvent(name)),
      ...["paused", "resumed"].map((name) => createEvent(name, "DISABLE")),
      createEvent("parked", "DISABLE ON SLAVE"),
    );
    await keep(primary);
    await sql(primary, "ALTER EVENT app.stopped DISABLE", "ALTER EVENT app.moved RENAME TO app.renamed");
    await sql(replica, "FLUSH LOCAL BINARY LOGS");
    await sql(
      primary,
      "SET gtid_domain_id = 1",
      "ALTER EVENT app.resumed ENABLE",
      ...["commented", "paused"].map((name) => `ALTER EVENT app.${name} COMMENT 'disable'`),
      createEvent("new_running"),
      createEvent("new_paused", "DISABLE"),
      createEvent("new_parked", "DISABLE ON SLAVE"),
    );
    const expected = await eventStatuses(primary);
    await failOver();
    assert.deepEqual(await eventStatuses(replica), expected);
    await sql(replica, "ALTER EVENT app.running DISABLE ON SLAVE");
    await keep(replica);
    assert.deepEqual(await eventStatuses(replica), { ...expected, running: "SLAVESIDE_DISABLED" });
    assert.deepEqual(await causes(), []);
  });

  test("keeps the status of events after a primary of an earlier release", async () => {
    await sql(primary, createEvent("running"), createEvent("paused", "DISABLE"));
    await keep(primary);
    await sql(primary, "DELETE FROM outlast.kept WHERE name = 'handover'", createEvent("recent", "DISABLE"));
    const expected = await eventStatuses(primary);
    await failOver();
    assert.deepEqual(await eventStatuses(replica), expected);
    assert.deepEqual(await causes(), []);
  });

  test("names an event whose last change is no longer in the binlog", async () => {
    await sql(
      primary,
      "SET timestamp = UNIX_TIMESTAMP() - 60",
      createEvent("running"),
      createEvent("stopped"),
    );
    await keep(primary);
    await sql(primary, "ALTER EVENT app.stopped DISABLE");
    await waitForReplica(cluster, primary, replica);
    await sql(replica, "FLUSH LOCAL BINARY LOGS");
    await cluster.until("the binlog is purged", 20_000, async () => {
      const files = await sql(replica, "PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY", "SHOW BINARY LOGS");
      return files.length === 1 ? true : null;
    });
    await failOver();
    assert.deepEqual(await eventStatuses(replica), { running: "ENABLED", stopped: "SLAVESIDE_DISABLED" });
    assert.match((await causes()).join(), /disabled: `app`.`stopped` \(its status is unknown[^`]*$/);
  });

  test("names a one-time event that may just have run, and runs one that became due during the outage", async () => {
    const once = (name: string, seconds: number) =>
      `CREATE EVENT app.${name} ON SCHEDULE AT NOW() + INTERVAL ${seconds} SECOND ON COMPLETION PRESERVE DO INSERT INTO app.runs VALUES ('${name}')`;
    const runs = async (member: TestMember) =>
      (await sql(member, "SELECT name FROM app.runs ORDER BY 1")).map(({ name }) => name);
    const waitForRun = (member: TestMember, name: string) =>
      cluster.until(`${name} has run`, 20_000, async () =>
        (await runs(member)).includes(name) ? true : null,
      );
    await sql(primary, "CREATE TABLE app.runs (name VARCHAR(9))", once("early", 2));
    await keep(primary);
    await sql(primary, "SET GLOBAL event_scheduler = ON");
    await waitForRun(primary, "early");
    await sql(primary, "SET GLOBAL event_scheduler = OFF", once("late", 2));
    await cluster.until(
      "the second event is overdue",
      20_000,
      async () =>
        (await sql(primary, "SELECT 1 FROM mysql.event HAVING MAX(execute_at) < UTC_TIMESTAMP()"))[0] ?? null,
    );
    await failOver();
    await keep(replica);
    await sql(replica, "SET GLOBAL event_scheduler = ON");
    await waitForRun(replica, "late");
    assert.deepEqual(await sql(replica, "SELECT last_executed FROM mysql.event WHERE name = 'early'"), [
      { last_executed: null },
    ]);
    assert.deepEqual(await runs(replica), ["early", "late"]);
    assert.match((await causes()).join(), /disabled: `app`.`early` \(it may already have run\)$/);
    await clearWarning();
  });

  const grants = async (member: TestMember) =>
    (
      await sql(
        member,
        "SELECT CONCAT_WS(' ', Routine_name, User, Proc_priv) AS line FROM mysql.procs_priv ORDER BY 1",
      )
    ).map(({ line }) => line);
  const AUTHOR = [
    "CREATE USER owner, author@localhost",
    "CREATE ROLE deployer",
    "GRANT CREATE ROUTINE ON app.* TO deployer",
    "GRANT SET USER ON *.* TO deployer",
    "GRANT deployer TO author@localhost",
    "SET DEFAULT ROLE deployer FOR author@localhost",
  ];

  async function asAuthor(statement: string): Promise<void> {
    const author = await createConnection({ socketPath: socketOf(primary), user: "author" });
    await author.query(statement).finally(() => author.destroy());
  }

  test("revokes a replica's automatic grants to a definer that cannot be the creator", async () => {
    await sql(primary, "CREATE USER owner", createRoutine("planned"));
    await waitForReplica(cluster, primary, replica);
    await cluster.until("the first step of a switchover corrects the replica", 20_000, async () => {
      expectDone(await primary.perform({ kind: "checkpoint" }));
      return (await grants(replica)).length === 0 ? true : null;
    });
    await sql(replica, "STOP SLAVE SQL_THREAD");
    await sql(primary, createRoutine("lagging"));
    await keep(primary);
    await sql(primary, createRoutine("recent"), "GRANT EXECUTE ON PROCEDURE app.planned TO owner");
    await failOver();
    assert.deepEqual(await grants(replica), ["planned owner Execute"]);
    await keep(replica);
    assert.deepEqual(await causes(), []);
  });

  test("restores a creator's recorded grant", async () => {
    await sql(primary, ...AUTHOR);
    await sql(replica, "STOP SLAVE SQL_THREAD");
    await asAuthor(createRoutine("lagging"));
    await keep(primary);
    await failOver();
    await keep(replica);
    assert.deepEqual(await grants(replica), ["lagging author Execute,Alter Routine"]);
    assert.deepEqual(await causes(), []);
  });

  test("names the possible creator of an unrecorded routine, even if its definer needed no grant", async () => {
    await sql(primary, ...AUTHOR, "GRANT EXECUTE, ALTER ROUTINE ON app.* TO owner");
    await keep(primary);
    await asAuthor(createRoutine("recent"));
    await failOver();
    await keep(replica);
    assert.match((await causes()).join(), /: PROCEDURE `app`.`recent` for `author`@`localhost`$/);
    await clearWarning();
  });
});
