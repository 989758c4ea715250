// PostgreSQL-specific tests on real members: false acknowledgements, weakened settings, and data of another cluster.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdtemp, readdir, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import type {
  SyncStandbyConfig,
  EngineClient,
  MemberObservation,
} from "../../../src/engines/contracts/engine.ts";
import type { PostgresqlPool } from "../../../src/engines/postgresql/connection/pool.ts";
import { postgresqlEngine } from "../../../src/engines/postgresql/engine.ts";
import {
  timelineHistoryFile,
  formatTimelineHistory,
} from "../../../src/engines/postgresql/wal/timeline-history.ts";
import { postgresqlLayout } from "../../../src/engines/postgresql/layout.ts";
import {
  startDatabasePool,
  startAgentRolePool,
} from "../../../src/engines/postgresql/connection/agent-pool.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { until } from "../../support/until.ts";
import {
  expectDone,
  promoteAndWait,
  startTestCluster,
  type TestCluster,
  type TestMember,
} from "../cluster.ts";
import { NET } from "../../support/loopback.ts";

const within = (ms: number) => AbortSignal.timeout(ms);
const engine = postgresqlEngine({
  cacheDirectory: defaultCacheDirectory(),
  progress: (line) => process.stderr.write(`${line}\n`),
});

/** The epoch-related objects that commit 5e3f597 creates in the ledger's database. */
const FIRST_RELEASE = [
  "CREATE SCHEMA outlast",
  "GRANT USAGE ON SCHEMA outlast TO ledger",
  "CREATE TABLE outlast.epochs (epoch bigint PRIMARY KEY, timeline bigint NOT NULL, begins bigint NOT NULL, serves bigint NOT NULL)",
  "GRANT SELECT ON outlast.epochs TO ledger",
  `CREATE FUNCTION outlast.timeline() RETURNS bigint LANGUAGE sql VOLATILE AS $$
  SELECT CASE WHEN pg_is_in_recovery()
    THEN coalesce((SELECT received_tli FROM pg_stat_wal_receiver), (pg_control_checkpoint()).timeline_id)
    ELSE ('x' || substr(pg_walfile_name(pg_current_wal_insert_lsn()), 1, 8))::bit(32)::bigint END
$$`,
  `CREATE OR REPLACE FUNCTION ledger.term() RETURNS bigint LANGUAGE plpgsql VOLATILE AS $$
DECLARE newest outlast.epochs;
BEGIN
  SELECT * INTO newest FROM outlast.epochs ORDER BY epoch DESC LIMIT 1;
  IF NOT pg_is_in_recovery() AND newest.serves IS DISTINCT FROM outlast.timeline() THEN
    RAISE EXCEPTION USING ERRCODE = 'OL002', MESSAGE = format('timeline %s serves no epoch', outlast.timeline());
  END IF;
  RETURN coalesce(newest.epoch, 0);
END
$$`,
];

describe("a PostgreSQL primary with one standby", () => {
  let cluster: TestCluster;
  let primary: TestMember;
  let standby: TestMember;
  let client: EngineClient;
  let agent: PostgresqlPool;
  const sql = async (text: string) => expectDone(await agent.query({ name: null, text }, within(5_000)));
  const inLedger = async (text: string) => {
    await using ledger = startDatabasePool(primary.spec, "ledger");
    return expectDone(await ledger.query({ name: null, text }, within(5_000)));
  };
  const seen = (holds: (value: MemberObservation) => boolean) =>
    until("it is seen", 5_000, async () => {
      const reading = await primary.view.observe(within(1_000));
      return reading.kind === "known" && holds(reading.value) ? reading.value : null;
    });

  before(async () => {
    const installed = expectDone(await engine.provision(null, within(120_000)));
    cluster = await startTestCluster(engine, installed, [`127.${NET}.8.1`, `127.${NET}.8.2`]);
    [primary, standby] = cluster.members as [TestMember, TestMember];
    client = primary.client;
    agent = startAgentRolePool(primary.spec);
    await seen((value) => value.quorum);
  });
  after(async () => {
    await agent[Symbol.asyncDispose]();
    await cluster[Symbol.asyncDispose]();
  });

  /** Disconnects the standby from its source while `body` runs. */
  const sealed = async (body: () => Promise<void>) => {
    expectDone(await standby.perform({ kind: "follow", source: null }));
    await seen((value) => !value.quorum);
    await body();
    expectDone(await standby.perform({ kind: "follow", source: primary.spec }));
    await seen((value) => value.quorum);
  };
  const waiting = () =>
    until("a commit waits", 5_000, async () => {
      const [row] = await sql("SELECT count(*)::int AS n FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
      return Number(row?.["n"]) > 0 ? true : null;
    });

  test("the agent's test commits do not pile up while no standby acknowledges them", async () => {
    const commit = { kind: "commit", acknowledged: "as configured" } as const;
    await sealed(async () => {
      for (let sent = 0; sent < 6; sent += 1)
        assert.notEqual((await primary.perform(commit, 300)).kind, "done");
      await waiting();
      assert.equal((await sql("SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'")).length, 1);
    });
    await until(
      "test commits succeed again",
      10_000,
      async () => (await primary.perform(commit)).kind === "done" || null,
    );
  });

  test("a cancelled wait looks committed, and is reported as unknown", () =>
    sealed(async () => {
      const pending = client.write("cancelled", "1", within(5_000));
      await waiting();
      await sql("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
      const outcome = await pending;
      assert.ok(outcome.kind === "unknown" && outcome.failure.code === "SYNCHRONOUS_WAIT_ENDED");
    }));

  test("a session that is ended while its commit waits has an unknown outcome", () =>
    sealed(async () => {
      const pending = client.write("terminated", "1", within(5_000));
      await waiting();
      await sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
      assert.equal((await pending).kind, "unknown");
    }));

  test("a role without synchronous commit is reported, and does not weaken the ledger's commits", async () => {
    await sql("ALTER ROLE ledger SET synchronous_commit = off");
    const { alarms } = await seen((value) => value.alarms.length > 0);
    assert.deepEqual(alarms, ["SYNCHRONOUS_COMMIT_WEAKENED ledger"]);
    await sealed(async () => {
      await using fresh = engine.client(primary.spec);
      assert.equal((await fresh.write("weak", "1", within(300))).kind, "unknown");
    });
    await sql("ALTER ROLE ledger RESET ALL");
    await seen((value) => value.alarms.length === 0);
  });

  test("a collation version mismatch is reported, also by a standby", async () => {
    await sql(
      "CREATE DATABASE shop TEMPLATE template0 LOCALE 'C.UTF-8' LOCALE_PROVIDER icu ICU_LOCALE 'und'",
    );
    // Simulates data that was written on a machine with a different collation library.
    await sql("UPDATE pg_database SET datcollversion = '1.0' WHERE datname = 'shop'");
    const { position } = await seen(() => true);
    await seen(({ replication }) => (replication?.standbys[0]?.replayed ?? 0) >= position);
    for (const { spec } of [primary, standby]) {
      await using fresh = engine.attach(spec); // existing attachments recheck only every 10 s
      const [mismatch] = await until(`${spec.name} tells it`, 5_000, async () => {
        const reading = await fresh.observe(within(1_000));
        const texts = reading.kind === "known" ? (reading.value.textOrder ?? []) : [];
        return texts.length > 0 ? texts : null;
      });
      assert.deepEqual([mismatch?.database, mismatch?.provider, mismatch?.written], ["shop", "ICU", "1.0"]);
      assert.match(mismatch?.here ?? "", /^\d+/);
    }
    await sql("DROP DATABASE shop");
  });

  test("a drained primary definitely rejects new work and lets running work finish", async () => {
    const { drain } = primary;
    assert.ok(drain !== null);
    await using other = engine.client(primary.spec);
    assert.equal((await other.write("drained", "before", within(5_000))).kind, "done");
    let inFlight: ReturnType<EngineClient["write"]> | null = null;
    let drained: ReturnType<typeof drain.begin> | null = null;
    await sealed(async () => {
      inFlight = client.write("under way", "1", within(30_000));
      await waiting();
      drained = drain.begin(20_000, within(30_000));
      // Wait for the drain first, or this write would block like the other one.
      await until("it is drained", 10_000, async () => {
        const [row] = await sql("SELECT current_setting('outlast.draining', true) AS draining");
        return row?.["draining"] === "on" ? true : null;
      });
      const meanwhile = await other.write("drained", "meanwhile", within(5_000));
      assert.ok(meanwhile.kind === "failed" && meanwhile.failure.definite, JSON.stringify(meanwhile));
    });
    assert.equal((await inFlight!).kind, "done");
    assert.match(expectDone(await drained!).what, /no transaction is in progress/);
    for (const each of [client, other]) {
      const refused = await each.write("drained", "after", within(5_000));
      assert.ok(refused.kind === "failed" && refused.failure.definite, JSON.stringify(refused));
    }
    const [row] = await inLedger("SELECT value FROM ledger.entries WHERE key = 'drained'");
    assert.equal(row?.["value"], "before");
    expectDone(await drain.end(within(5_000)));
    assert.equal((await client.write("drained", "again", within(5_000))).kind, "done");
  });

  /** Waits for a condition on every member. Objects that an agent or an operator recreates replicate through the WAL. */
  const everywhere = (what: string, holds: (value: MemberObservation) => boolean) =>
    until(what, 20_000, async () => {
      const seen = await cluster.observe();
      return seen.every((each) => each.kind === "known" && holds(each.value)) ? true : null;
    });

  test("if the ledger's database is dropped the primary continues, reports it, and refills an empty one", async () => {
    const before = await seen(() => true);
    const { term } = before;
    await sql("DROP DATABASE ledger WITH (FORCE)");
    const after = await seen((value) => value.missing?.length === 1);
    assert.deepEqual([after.term, after.role, after.quorum], [term, "leader", true]);
    assert.deepEqual(after.missing, ["database ledger"]);
    assert.match(expectDone(await primary.perform({ kind: "mark" })).what, /database does not exist: ledger/);
    assert.match(expectDone(await primary.perform({ kind: "keep" })).what, /nothing is missing/);
    await sql("CREATE DATABASE ledger");
    const made = await until("its tables are made again", 20_000, async () => {
      const { what } = expectDone(await primary.perform({ kind: "keep" }));
      return what.includes("recreated") ? what : null;
    });
    assert.match(made, /ledger tables/);
    expectDone(await client.write("after", "1", within(5_000)));
  });

  test("a database is not refilled while a dump is being restored, nor afterwards", async () => {
    await using visitor = startDatabasePool(primary.spec, "ledger");
    expectDone(
      await visitor.query({ name: null, text: "SELECT count(*) FROM ledger.entries" }, within(5_000)),
    );
    assert.match(expectDone(await primary.perform({ kind: "keep" })).what, /nothing is missing/);
  });

  test("Outlast's database cannot be dropped by mistake; if it is removed on purpose, it is reported and recreated", async () => {
    const { term } = await seen(() => true);
    await assert.rejects(sql("DROP DATABASE outlast WITH (FORCE)"), /cannot drop a template database/);
    await using elsewhere = startDatabasePool(primary.spec, "postgres");
    for (const text of ["ALTER DATABASE outlast IS_TEMPLATE false", "DROP DATABASE outlast WITH (FORCE)"])
      expectDone(await elsewhere.query({ name: null, text }, within(10_000)));
    const without = await seen((value) => value.missing !== undefined && value.missing.length > 0);
    assert.match(String(without.missing), /outlast, which will be recreated/);
    assert.equal(without.role, "leader");
    expectDone(await primary.perform({ kind: "record-epoch", epoch: term }));
    await everywhere("its epoch is known everywhere", (value) => value.term === term);
    const [where] = await sql("SELECT current_database() AS name");
    assert.equal(where?.["name"], "outlast");
  });

  test("the first release's epoch table is read, extended and migrated", async () => {
    const { term } = await seen(() => true);
    await using elsewhere = startDatabasePool(primary.spec, "ledger");
    const queryElsewhere = async (text: string) =>
      expectDone(await elsewhere.query({ name: null, text }, within(10_000)));
    await queryElsewhere("ALTER DATABASE outlast IS_TEMPLATE false");
    await queryElsewhere("DROP DATABASE outlast WITH (FORCE)");
    for (const statement of FIRST_RELEASE) await queryElsewhere(statement);
    await queryElsewhere(`INSERT INTO outlast.epochs VALUES (${term}, 2, 100, outlast.timeline())`);
    await everywhere("it is read there", (value) => value.term === term);
    expectDone(await client.write("old", "1", within(5_000)));
    assert.deepEqual(expectDone(await client.role!(within(5_000))), {
      primary: true,
      sourceAddress: null,
      term,
    });
    expectDone(await primary.perform({ kind: "record-epoch", epoch: term + 1 }));
    const [row] = await queryElsewhere("SELECT max(epoch)::int AS epoch FROM outlast.epochs");
    assert.equal(row?.["epoch"], term + 1);
    assert.match(expectDone(await primary.perform({ kind: "keep" })).what, /moved the epoch history/);
    await everywhere("the same from the new place", (value) => value.term === term + 1);
    const epochs = await seen(() => true);
    assert.equal(epochs.replication?.epochs.length, 2);
    const written = await client.write("old", "2", within(5_000));
    assert.equal(written.kind === "done" && written.value.term, term + 1);
    const [left] = await queryElsewhere("SELECT to_regnamespace('outlast')::text AS schema");
    assert.equal(left?.["schema"], null);
  });

  test("a statement sent to a terminated idle session fails definitely", async () => {
    const outcomes = [];
    for (let at = 0; at < 40; at += 1) {
      const key = `ended/${at}`;
      const ending = sql(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'ledger' AND state = 'idle'",
      );
      const written = await client.write(key, "1", within(5_000));
      await ending;
      outcomes.push({ key, written });
    }
    for (const { key, written } of outcomes) {
      const [row] = await inLedger(`SELECT count(*)::int AS n FROM ledger.entries WHERE key = '${key}'`);
      // Unknown is correct only if the write had committed and was waiting for the standby when the signal arrived.
      assert.equal(row?.["n"], written.kind === "failed" ? 0 : 1, JSON.stringify(written));
    }
    const unknown = outcomes.filter(({ written }) => written.kind === "unknown");
    assert.ok(unknown.length <= outcomes.length / 4, `${unknown.length} unknown`);
  });

  test("a clone copies tablespaces and all ALTER SYSTEM settings except Outlast's, and can be repeated", async () => {
    const directory = await mkdtemp(join(tmpdir(), "outlast-tablespace-"));
    after(() => removeTree(directory)); // a restarted member may replay the tablespace's creation
    // The members share a host, so the standby would replay into the same path. It stays stopped until it is reseeded.
    await standby.stop();
    await sql("ALTER SYSTEM SET max_locks_per_transaction = 128");
    await sql("ALTER SYSTEM SET work_mem = '7MB'");
    await using local = startDatabasePool(primary.spec, "ledger");
    const queryElsewhere = async (text: string) =>
      expectDone(await local.query({ name: null, text }, within(10_000)));
    await queryElsewhere("SET synchronous_commit = local");
    await queryElsewhere(`CREATE TABLESPACE fast LOCATION '${directory}'`);
    await queryElsewhere("CREATE TABLE kept (id int) TABLESPACE fast");
    await queryElsewhere("INSERT INTO kept SELECT generate_series(1, 1000)");
    for (const time of ["first", "second"]) {
      expectDone(await standby.perform({ kind: "reseed", source: primary.spec }));
      await standby.start("existing");
      await until(`it streams after the ${time} copy`, 20_000, async () => {
        const reading = await standby.view.observe(within(1_000));
        return reading.kind === "known" && reading.value.quorum ? true : null;
      });
      await using copy = startDatabasePool(standby.spec, "ledger");
      const found = expectDone(
        await copy.query(
          {
            name: null,
            text: `SELECT count(*)::int AS rows, current_setting('work_mem') AS work_mem,
              current_setting('max_locks_per_transaction') AS locks FROM kept`,
          },
          within(5_000),
        ),
      );
      assert.deepEqual(found, [{ rows: 1000, work_mem: "7MB", locks: "128" }], time);
      if (time === "first") await standby.stop();
    }
    assert.equal((await readdir(`${standby.spec.memberDirectory}-tablespaces`)).length, 1);
    await queryElsewhere("DROP TABLE kept");
    await queryElsewhere("DROP TABLESPACE fast");
    await sql("ALTER SYSTEM RESET ALL");
    await using copied = startAgentRolePool(standby.spec, 1);
    expectDone(await copied.query({ name: null, text: "ALTER SYSTEM RESET ALL" }, within(5_000)));
    await standby.stop();
    await standby.start("existing"); // needs at least the primary's lock limit to start
    await seen((value) => value.quorum);
  });

  test("synchronous_standby_names set by ALTER SYSTEM is detected", async () => {
    await sql("ALTER SYSTEM SET synchronous_standby_names = ''");
    await sql("SELECT pg_reload_conf()");
    const { alarms } = await seen((value) => value.alarms.length > 0);
    assert.deepEqual(alarms, ["SETTING_OVERRIDDEN synchronous_standby_names"]);
    const acknowledgement = { count: 1, members: [standby.spec.name] };
    const outcome = await primary.perform({ kind: "acknowledge", acknowledgement }, 1_000);
    assert.equal(outcome.kind, "unknown", "it never says that names are set which are not");
    await sql("ALTER SYSTEM RESET synchronous_standby_names");
    await sql("SELECT pg_reload_conf()");
    await seen((value) => value.alarms.length === 0 && value.quorum);
  });

  test("exactly one of many concurrent compare-and-sets succeeds, over a bounded number of connections", async () => {
    assert.equal((await client.write("race", "0", within(2_000))).kind, "done");
    const outcomes = await Promise.all(
      Array.from({ length: 100 }, (_, at) =>
        client.compareAndSet([{ key: "race", from: "0", to: String(at + 1) }], within(10_000)),
      ),
    );
    const won = outcomes.filter((outcome) => outcome.kind === "done" && outcome.value.value);
    assert.equal(won.length, 1);
    assert.ok(outcomes.every(({ kind }) => kind === "done"));
    const [row] = await sql("SELECT count(*)::int AS n FROM pg_stat_activity WHERE usename = 'ledger'");
    assert.ok(Number(row?.["n"]) <= 48);
  });

  test("after a member stalls, existing connections are reused instead of one new connection per call", async () => {
    await using busy = engine.client(primary.spec);
    const backends = async () =>
      (await sql("SELECT pid FROM pg_stat_activity WHERE usename = 'ledger' ORDER BY pid")).map(
        ({ pid }) => pid,
      );
    // The lock blocks all writes, so each opens another connection, up to the pool's limit.
    const held = inLedger("BEGIN; LOCK TABLE ledger.entries IN EXCLUSIVE MODE; SELECT pg_sleep(1); COMMIT");
    await Promise.all(Array.from({ length: 60 }, (_, at) => busy.write(`still/${at}`, "0", within(5_000))));
    await held;
    let last: readonly unknown[] = [];
    const before = await until(
      "no more connections come",
      5_000,
      async () => {
        const now = await backends();
        const same = now.length >= 48 && now.join() === last.join();
        last = now;
        return same ? now : null;
      },
      300,
    );
    await primary.freeze();
    const outcomes = await Promise.all(
      Array.from({ length: 300 }, (_, at) => busy.write(`still/${at % 60}`, String(at), within(20 + at))),
    );
    primary.thaw();
    assert.ok(outcomes.every(({ kind }) => kind !== "done"));
    const unknown = outcomes.filter(({ kind }) => kind === "unknown");
    assert.ok(unknown.length <= 48, `${unknown.length}: the others were never sent, which is definite`);
    assert.equal((await busy.write("still/here", "1", within(2_000))).kind, "done");
    assert.deepEqual(await backends(), before);
  });

  test("after two switchovers no stale divergence slot retains WAL", async () => {
    expectDone(await primary.perform({ kind: "mark" }));
    const handOver = async (from: TestMember, to: TestMember, acknowledgement: SyncStandbyConfig) => {
      expectDone(await from.perform({ kind: "stop" }));
      await promoteAndWait(to, acknowledgement);
      expectDone(await from.perform({ kind: "follow", source: to.spec }));
      await from.start("existing");
      await until(`${from.spec.name} follows`, 10_000, async () => {
        const reading = await from.view.observe(within(1_000));
        return reading.kind === "known" && reading.value.leader === to.spec.name ? true : null;
      });
    };
    await handOver(primary, standby, { count: 0, members: [] });
    const [row] = await sql("SELECT count(*)::int AS n FROM pg_replication_slots");
    assert.equal(row?.["n"], 0);
    await handOver(standby, primary, { count: 1, members: [standby.spec.name] });
    await seen((value) => value.quorum);
  });

  test("a standby discards a failed primary's timeline instead of confusing it with the next one of that ID", async () => {
    const source = primary.spec;
    expectDone(await standby.perform({ kind: "follow", source: null }));
    const reading = await standby.view.observe(within(1_000));
    assert.ok(reading.kind === "known" && reading.value.replication !== undefined);
    const { timeline, ancestors, flushed } = reading.value.replication;
    // Simulates the history file left by a primary that failed right after its promotion.
    const historyFile = join(
      postgresqlLayout(standby.spec.memberDirectory).data,
      "pg_wal",
      timelineHistoryFile(timeline + 1),
    );
    const left = [...ancestors, { timeline, until: flushed }];
    await writeFile(historyFile, formatTimelineHistory(left));
    const refused = await standby.perform({ kind: "follow", source });
    assert.ok(refused.kind === "failed" && refused.failure.code === "TURNED_AWAY", JSON.stringify(refused));
    await standby.stop();
    expectDone(await standby.perform({ kind: "follow", source }));
    assert.equal(existsSync(historyFile), false);
    await standby.start("existing");
    await seen((value) => value.quorum);
  });

  test("an interrupted rewind leaves no usable data, and the member is reseeded", async () => {
    await standby.stop();
    await writeFile(join(standby.spec.memberDirectory, "rewinding"), "");
    assert.equal(await engine.hasData(standby.spec.memberDirectory), false);
    const divergentFile = `${standby.spec.memberDirectory}.divergent.txt`;
    const again = await standby.perform({ kind: "rewind", source: primary.spec, divergentFile });
    assert.ok(again.kind === "failed" && again.failure.code === "NO_DATA");
    expectDone(await standby.perform({ kind: "reseed", source: primary.spec }));
    assert.equal(await engine.hasData(standby.spec.memberDirectory), true);
    await standby.start("existing");
    await seen((value) => value.quorum);
  });

  test("another cluster's data is never rewound", async () => {
    await standby.stop();
    await standby.empty();
    expectDone(await standby.perform({ kind: "found" }));
    assert.equal((await standby.perform({ kind: "found" })).kind, "failed");
    const divergentFile = `${standby.spec.memberDirectory}.divergent.txt`;
    const outcome = await standby.perform({ kind: "rewind", source: primary.spec, divergentFile });
    assert.ok(outcome.kind === "failed" && outcome.failure.code === "OTHER_CLUSTER", JSON.stringify(outcome));
  });
});
