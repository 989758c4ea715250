// MariaDB-specific tests on real members: false acknowledgements, weakened settings, writes that cannot be rolled back,
// data of another cluster, and provisioning of the binaries.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { appendFile, chmod, mkdir, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { startMariadbAgentPool } from "../../../src/engines/mariadb/connection/agent-pool.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import type { EngineClient, MemberObservation } from "../../../src/engines/contracts/engine.ts";
import type { MariadbPool } from "../../../src/engines/mariadb/connection/pool.ts";
import { listBinlogFiles } from "../../../src/engines/mariadb/data/identity.ts";
import { mariadbLayout } from "../../../src/engines/mariadb/layout.ts";
import { mariadbEngine } from "../../../src/engines/mariadb/engine.ts";
import { provisionMariadb } from "../../../src/engines/mariadb/provision.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { until } from "../../support/until.ts";
import {
  waitUntilResponding,
  anyOtherStandby,
  expectDone,
  startTestCluster,
  type TestCluster,
  type TestMember,
} from "../cluster.ts";
import { NET } from "../../support/loopback.ts";

const within = (ms: number) => AbortSignal.timeout(ms);
const engine = mariadbEngine({
  cacheDirectory: defaultCacheDirectory(),
  progress: (line) => process.stderr.write(`${line}\n`),
});

describe("a MariaDB primary with one standby", () => {
  let cluster: TestCluster;
  let primary: TestMember;
  let standby: TestMember;
  let client: EngineClient;
  let agent: MariadbPool;
  const sql = async (text: string) => expectDone(await agent.query({ text }, within(5_000)));
  const seen = (holds: (value: MemberObservation) => boolean) =>
    until("it is seen", 10_000, async () => {
      const reading = await primary.view.observe(within(1_000));
      return reading.kind === "known" && holds(reading.value) ? reading.value : null;
    });
  /** Omits the alarm about commits whose wait was aborted, which persists until the next restart. */
  const alarms = (value: MemberObservation) =>
    value.alarms.filter((alarm) => !alarm.startsWith("COMMITTED_UNACKNOWLEDGED"));
  const divergentFile = () => `${primary.spec.memberDirectory}.divergent.txt`;

  before(async () => {
    const installed = expectDone(await engine.provision(null, within(250_000)));
    cluster = await startTestCluster(engine, installed, [`127.${NET}.9.1`, `127.${NET}.9.2`]);
    [primary, standby] = cluster.members as [TestMember, TestMember];
    client = primary.client;
    agent = startMariadbAgentPool(primary.spec);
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
      const [row] = await sql(
        "SELECT ID AS id FROM information_schema.PROCESSLIST WHERE USER = 'ledger' AND STATE LIKE '%semi-sync%'",
      );
      return row === undefined ? null : Number(row["id"]);
    });

  test("a session that is killed while its commit waits has an unknown outcome", () =>
    sealed(async () => {
      const pending = client.write("killed", "1", within(5_000));
      await sql(`KILL ${await waiting()}`);
      assert.equal((await pending).kind, "unknown");
    }));

  test("a wait that another session ends is never reported as acknowledged", () =>
    sealed(async () => {
      const pending = client.write("ended", "1", within(5_000));
      await sql(`KILL QUERY ${await waiting()}`);
      assert.equal((await pending).kind, "unknown");
      const read = client.read("ended", "linearizable", within(5_000));
      await sql(`KILL QUERY ${await waiting()}`);
      assert.equal((await read).kind, "failed");
      const swapped = client.compareAndSet([{ key: "ended too", from: null, to: "1" }], within(5_000));
      await sql(`KILL QUERY ${await waiting()}`);
      assert.equal((await swapped).kind, "unknown");
      await seen((value) => value.alarms.some((alarm) => alarm.startsWith("COMMITTED_UNACKNOWLEDGED")));
    }));

  test("the agent's test commits do not pile up while no standby acknowledges them", async () => {
    const commit = { kind: "commit", acknowledged: "as configured" } as const;
    await sealed(async () => {
      for (let sent = 0; sent < 8; sent += 1)
        assert.notEqual((await primary.perform(commit, 300)).kind, "done");
      const threads = await sql(
        "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'INSERT INTO outlast.confirm%'",
      );
      assert.ok(threads.length >= 1 && threads.length <= 3, `${threads.length} test commits are waiting`);
    });
    await until(
      "test commits succeed again",
      15_000,
      async () => (await primary.perform(commit, 2_000)).kind === "done" || null,
    );
  });

  test("a write of an unchanged value also waits for a standby", async () => {
    assert.equal((await client.write("same", "1", within(2_000))).kind, "done");
    await sealed(async () => {
      assert.equal((await client.write("same", "1", within(300))).kind, "unknown");
    });
  });

  test("a statement timeout raises an alarm and does not end the ledger's waits", async () => {
    await sql("SET GLOBAL max_statement_time = 0.2");
    const limited = await seen((value) => alarms(value).length > 0);
    assert.deepEqual(alarms(limited), ["SYNCHRONOUS_WAIT_BOUNDED max_statement_time"]);
    await sealed(async () => {
      await using fresh = engine.client(primary.spec);
      const outcome = await fresh.write("bounded", "1", within(700));
      assert.ok(outcome.kind === "unknown" && outcome.failure.code === "DEADLINE");
    });
    await sql("SET GLOBAL max_statement_time = 0");
    await seen((value) => alarms(value).length === 0);
  });

  test("a semi-synchronous wait with a user-set timeout does not count as synchronous", async () => {
    await sql("SET GLOBAL rpl_semi_sync_master_timeout = 10000");
    const bounded = await seen((value) => !value.quorum);
    assert.equal(bounded.replication?.acknowledgement, null);
    assert.deepEqual(alarms(bounded), ["ACKNOWLEDGEMENT_FOREIGN semi-synchronous settings"]);
    await sql("SET GLOBAL rpl_semi_sync_master_timeout = 3153600000000");
    await seen((value) => alarms(value).length === 0 && value.quorum);
  });

  test("an unlisted standby stops acknowledging but still catches up, and a count of two is refused", async () => {
    const nobody = { count: 1, members: [primary.spec.name] };
    expectDone(await primary.perform({ kind: "acknowledge", acknowledgement: nobody }));
    assert.equal((await seen(() => true)).replication?.standbys.length, 0);
    const follow = { kind: "follow", source: primary.spec } as const;
    assert.match(expectDone(await standby.perform(follow)).what, /not a synchronous standby yet/);
    const joined = await seen((value) => value.replication?.standbys.length === 1);
    assert.deepEqual([joined.replication?.standbys[0]?.synchronous, joined.quorum], [false, false]);
    // The standby has received but not acknowledged two transactions, so no third one is written to the binlog.
    for (const key of ["joined/1", "joined/2"])
      assert.equal((await client.write(key, "1", within(300))).kind, "unknown");
    const acknowledgement = anyOtherStandby(primary, cluster.members);
    expectDone(await primary.perform({ kind: "acknowledge", acknowledgement }));
    await until("it is known to stream no more", 5_000, async () => {
      const reading = await standby.view.observe(within(1_000));
      return reading.kind === "known" && !reading.value.quorum ? true : null;
    });
    assert.doesNotMatch(expectDone(await standby.perform(follow)).what, /not a synchronous standby/);
    await seen((value) => value.quorum);
    expectDone(await primary.perform({ kind: "commit", acknowledged: "as configured" }, 5_000));
    assert.equal((await client.write("joined/3", "1", within(2_000))).kind, "done");
    const two = await primary.perform({
      kind: "acknowledge",
      acknowledgement: { count: 2, members: cluster.members.map(({ spec }) => spec.name) },
    });
    assert.ok(two.kind === "failed" && two.failure.code === "ACKNOWLEDGEMENT_NOT_POSSIBLE");
  });

  test("exactly one of many concurrent compare-and-sets succeeds, over a bounded number of connections", async () => {
    assert.equal((await client.write("race", "0", within(2_000))).kind, "done");
    const outcomes = await Promise.all(
      Array.from({ length: 100 }, (_, at) =>
        client.compareAndSet([{ key: "race", from: "0", to: String(at + 1) }], within(20_000)),
      ),
    );
    const won = outcomes.filter((outcome) => outcome.kind === "done" && outcome.value.value);
    assert.equal(won.length, 1);
    assert.deepEqual(
      outcomes.filter(({ kind }) => kind !== "done"),
      [],
    );
    const [row] = await sql("SELECT COUNT(*) AS n FROM information_schema.PROCESSLIST WHERE USER = 'ledger'");
    assert.ok(Number(row?.["n"]) <= 48);
  });

  test("dropped databases are recreated: Outlast's immediately, and the ledger's once it stays empty", async () => {
    const { term, role } = await seen(() => true);
    await sql("DROP DATABASE outlast");
    await seen((value) => value.role === role && value.replication?.epochs.length === 0);
    expectDone(await primary.perform({ kind: "record-epoch", epoch: term }));
    await seen((value) => value.term === term);
    assert.equal((await client.write("after", "1", within(5_000))).kind, "done");
    await sql("DROP DATABASE ledger");
    assert.match(expectDone(await primary.perform({ kind: "keep" })).what, /nothing/);
    await sql("CREATE DATABASE ledger");
    await until("its tables are made again", 20_000, async () =>
      expectDone(await primary.perform({ kind: "keep" })).what.includes("recreated") ? true : null,
    );
    expectDone(await client.write("after", "2", within(5_000)));
    const reading = await until("the standby has it all", 10_000, async () => {
      const reading = await standby.view.observe(within(1_000));
      return reading.kind === "known" && reading.value.term === term ? reading.value : null;
    });
    assert.equal(reading.replication?.system, (await seen(() => true)).replication?.system);
  });

  test("keys and values round-trip: spaces, quotes, case and other alphabets", async () => {
    for (const key of ["blank ", "blank", "Case", "case", "quo'te\"\\", "é→漢", "emoji 🙂"]) {
      const value = `${key} is its own`;
      assert.equal((await client.write(key, value, within(2_000))).kind, "done");
    }
    for (const key of ["blank ", "blank", "Case", "case", "quo'te\"\\", "é→漢", "emoji 🙂"]) {
      const read = await client.read(key, "linearizable", within(2_000));
      assert.ok(read.kind === "done" && read.value.value === `${key} is its own`, key);
      const set = [{ key, from: `${key} is its own`, to: key }];
      const swapped = await client.compareAndSet(set, within(2_000));
      assert.ok(swapped.kind === "done" && swapped.value.value, key);
    }
    const long = await client.write("k".repeat(701), "1", within(2_000));
    assert.ok(long.kind === "failed" && long.failure.code === "TOO_LARGE");
  });

  test("a standby that is made writable serves no epoch and reports it", async () => {
    await using standbyPool = startMariadbAgentPool(standby.spec);
    expectDone(await standbyPool.query({ text: "SET GLOBAL read_only = OFF" }, within(5_000)));
    const outcome = await standby.client.write("by hand", "1", within(2_000));
    assert.ok(
      outcome.kind === "failed" && outcome.failure.code === "EPOCH_NOT_RECORDED",
      JSON.stringify(outcome),
    );
    assert.equal(expectDone((await standby.client.role?.(within(2_000))) ?? assert.fail()).primary, false);
    const reading = await standby.view.observe(within(2_000));
    assert.deepEqual(reading.kind === "known" && reading.value.alarms, ["STANDBY_WRITABLE read_only"]);
    expectDone(await standbyPool.query({ text: "SET GLOBAL read_only = ON" }, within(5_000)));
  });

  test("writes that crash recovery commits are reported, and then removed by a reseed", async () => {
    expectDone(await standby.perform({ kind: "follow", source: null }));
    assert.equal((await client.write("only here", "lost", within(300))).kind, "unknown");
    await primary.kill();
    // A power loss or a full disk can leave a torn event at the end of a binlog file.
    const binlogs = await listBinlogFiles(mariadbLayout(primary.spec.memberDirectory).datadir);
    await appendFile(binlogs.at(-1) ?? assert.fail(), Buffer.alloc(4_096));
    await primary.start("existing");
    await waitUntilResponding(primary);
    const own = await client.read("only here", "replica", within(2_000));
    assert.ok(own.kind === "done" && own.value.value === "lost", "the recorded primary has all it ever had");
    const acknowledgement = { count: 0, members: [] };
    expectDone(await standby.perform({ kind: "promote", acknowledgement }));
    const followed = await primary.perform({ kind: "follow", source: standby.spec }, 10_000);
    assert.ok(
      followed.kind === "failed" && followed.failure.code === "REPLICATION_STOPPED",
      JSON.stringify(followed),
    );
    await primary.stop();
    const proof = expectDone(
      await primary.perform({ kind: "rewind", source: standby.spec, divergentFile: divergentFile() }),
    );
    assert.equal(proof.divergentTransactionCount, 1);
    assert.match(proof.what, /cannot be rolled back, so the member was reseeded: cloned from site2/);
    assert.match(await readFile(divergentFile(), "utf8"), /INSERT: key='only here' value='lost'/);
    await primary.start("existing");
    await waitUntilResponding(primary);
    const discardedRead = await client.read("only here", "replica", within(2_000));
    assert.ok(discardedRead.kind === "done" && discardedRead.value.value === null);
  });

  test("an interrupted rewind leaves no usable data, and another cluster's data is never rewound", async () => {
    await primary.stop();
    await writeFile(join(primary.spec.memberDirectory, "rewinding"), "");
    assert.equal(await engine.hasData(primary.spec.memberDirectory), false);
    const rewind = { kind: "rewind", source: standby.spec, divergentFile: divergentFile() } as const;
    const again = await primary.perform(rewind);
    assert.ok(again.kind === "failed" && again.failure.code === "NO_DATA");
    await primary.empty();
    expectDone(await primary.perform({ kind: "found" }));
    assert.equal((await primary.perform({ kind: "found" })).kind, "failed");
    const other = await primary.perform(rewind);
    assert.ok(other.kind === "failed" && other.failure.code === "OTHER_CLUSTER", JSON.stringify(other));
  });
});

describe("provisioning MariaDB", () => {
  let root = "";
  before(async () => {
    root = await mkdtemp(join(tmpdir(), "outlast-mariadb-"));
  });
  after(() => removeTree(root));
  const fake = async (directory: string, version: string, programs: readonly string[]) => {
    await mkdir(directory, { recursive: true });
    for (const name of programs) {
      const output = `${name}  Ver ${version}-MariaDB-0+deb12u1 for debian-linux-gnu on x86_64`;
      await writeFile(join(directory, name), `#!/bin/sh\necho "${output}"\n`);
      await chmod(join(directory, name), 0o755);
    }
  };
  const ALL_PROGRAMS = ["mariadbd", "mariadb", "mariadb-dump", "mariadb-binlog", "mariadb-install-db"];
  const provide = (version: string, directory: string) =>
    provisionMariadb(version, within(5_000), {
      cacheDirectory: join(root, "cache"),
      progress: () => undefined,
      findProgram: async () => null,
      installed: () => [join(root, directory)],
      allowsDownload: false,
    });

  test("an installed server is used if it has the right version and all tools", async () => {
    await fake(join(root, "whole"), "11.4.5", ALL_PROGRAMS);
    const series = await provide("11.4", "whole");
    assert.ok(series.kind === "done" && series.value.version === "11.4.5", JSON.stringify(series));
    assert.equal((await provide("11.4.5", "whole")).kind, "done");
    const other = await provide("11.4.4", "whole");
    assert.ok(other.kind === "failed" && other.failure.code === "ENGINE_NOT_AVAILABLE");
    await fake(join(root, "half"), "11.4.5", ALL_PROGRAMS.slice(0, 3));
    const half = await provide("11.4", "half");
    assert.ok(half.kind === "failed");
    assert.match(half.failure.what, /lacks mariadb-binlog, mariadb-install-db/);
  });

  test("a version that can lose acknowledged writes after a crash is refused, even if an earlier release cached it", async () => {
    for (const [series, version, least] of [
      ["10.11", "10.11.8", "10.11.9"],
      ["11.4", "11.4.2", "11.4.3"],
    ] as const) {
      await fake(join(root, version), version, ALL_PROGRAMS);
      const outcome = await provide(series, version);
      assert.ok(outcome.kind === "failed");
      assert.ok(
        outcome.failure.what.includes(
          `${version} is too old: the minimum is ${least} (older releases can lose`,
        ),
        outcome.failure.what,
      );
      await fake(join(root, least), least, ALL_PROGRAMS);
      assert.equal((await provide(series, least)).kind, "done");
      const cached = join(root, "cache", "engines", `mariadb-${series}`);
      await mkdir(cached, { recursive: true });
      await writeFile(join(cached, "stamp.json"), JSON.stringify({ version, source: "Debian packages" }));
      assert.equal((await provide(series, "none")).kind, "failed");
      assert.ok(!existsSync(cached));
    }
  });

  test("a version that is not supported is a clear error", async () => {
    for (const version of ["10.6", "12.0", "newest", "10"]) {
      const outcome = await provide(version, "none");
      assert.ok(outcome.kind === "failed" && outcome.failure.code === "ENGINE_VERSION_UNKNOWN", version);
    }
  });
});
