// Tests the settings that must be at least as high on a standby as on its primary. The values that sites request are
// reported, applied at the next start, and lowered when a switchover starts with lower ones. Uses three real members of
// each version.
import assert from "node:assert/strict";
import { appendFile, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import type { SiteSettings } from "../../../src/engines/contracts/engine.ts";
import { startDatabasePool } from "../../../src/engines/postgresql/connection/agent-pool.ts";
import { postmasterPid } from "../../../src/engines/postgresql/data/control-data.ts";
import { readUserConfigPaths } from "../../../src/engines/postgresql/config/user-config.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import {
  waitUntilResponding,
  anyOtherStandby,
  expectDone,
  promoteAndWait,
  startTestCluster,
  type TestCluster,
  type TestMember,
} from "../cluster.ts";
import { loadLocalEngine } from "../local-engine.ts";
import { engineWithFetched, newerVersionsUnavailable } from "./newer-versions.ts";
import { LOCAL_SERIES } from "./local-series.ts";

const within = (ms: number) => AbortSignal.timeout(ms);
const BYTE_ORDER_MARK = "\uFEFF";

const VERSIONS = [
  { version: LOCAL_SERIES, engine: () => loadLocalEngine("postgresql"), skip: false },
  { version: "18", engine: async () => engineWithFetched(18), skip: newerVersionsUnavailable },
] as const;

for (const [index, { version, engine, skip }] of VERSIONS.entries())
  describe(`standby limits in PostgreSQL ${version}`, { skip }, () => {
    let cluster: TestCluster;
    let primary: TestMember;
    let next: TestMember;
    let third: TestMember;

    const sql = async ({ spec }: TestMember, text: string) => {
      await using database = startDatabasePool(spec, "postgres");
      return expectDone(await database.query({ name: null, text }, within(10_000)));
    };
    const connections = async (member: TestMember) =>
      Number((await sql(member, "SHOW max_connections"))[0]?.["max_connections"]);
    const fileOf = async ({ spec }: TestMember) => (await readUserConfigPaths(spec.memberDirectory)).settings;
    const settings = (member: TestMember, what: string, holds: (reported: SiteSettings) => boolean) =>
      cluster.until(what, 10_000, async () => {
        const reported = (await waitUntilResponding(member)).settings;
        return reported !== undefined && holds(reported) ? reported : null;
      });
    const restart = async (member: TestMember) => {
      await member.stop();
      await member.start("existing");
      await waitUntilResponding(member);
    };
    const ask = async (member: TestMember, least: number) =>
      await (member.replicated?.raiseLimits ?? assert.fail())({ max_connections: least }, within(1_000));
    const streams = async (member: TestMember, to: TestMember) =>
      (await waitUntilResponding(to)).replication?.standbys.some(
        ({ name, state }) => name === member.spec.name && state === "streaming",
      ) === true;
    const streaming = (member: TestMember, to: TestMember) =>
      cluster.until(`${member.spec.name} streams`, 10_000, async () => {
        await waitUntilResponding(member); // as its agent polls it continuously
        return (await streams(member, to)) ? true : null;
      });

    /** A standby's startup values come from its control file, which is updated by replaying the primary's WAL. */
    const replayed = async (member: TestMember, from: TestMember) => {
      const written = String((await sql(from, "SELECT pg_current_wal_lsn() AS lsn"))[0]?.["lsn"]);
      await cluster.until(`${member.spec.name} has replayed ${written}`, 10_000, async () => {
        const so = await sql(member, `SELECT pg_last_wal_replay_lsn() >= '${written}' AS so`);
        return so[0]?.["so"] === true ? true : null;
      });
    };

    before(async () => {
      const driver = await engine();
      const installed = expectDone(await driver.provision(version, within(280_000)));
      const addresses = [1, 2, 3].map((last) => `127.${NET}.${40 + index}.${last}`);
      cluster = await startTestCluster(driver, installed, addresses, { hasUserDatabases: true });
      [primary, next, third] = cluster.members as [TestMember, TestMember, TestMember];
    });
    after(() => cluster[Symbol.asyncDispose]());

    test("user settings are reported as PostgreSQL parses them, including those that would prevent a start", async () => {
      const file = await fileOf(next);
      const more =
        "max_connections = '0x82'  \r\nwork_mem = 8192kB\r\narchive_command = 'copy --key=secret'\r\n";
      await appendFile(file, more);
      await sql(next, "SELECT pg_reload_conf()");
      const reported = await settings(next, "it is told", ({ set }) => set["work_mem"] !== undefined);
      assert.deepEqual(reported.room["max_connections"], { has: 100, wants: 130 });
      assert.equal(reported.set["work_mem"], "8MB");
      assert.equal(reported.set["archive_command"], undefined, "it may hold a secret");
      assert.equal(reported.broken, null);

      const original = await readFile(file, "utf8");
      const included = join(dirname(file), "more.conf");
      for (const [text, what] of [
        [`${BYTE_ORDER_MARK}work_mem = 5MB\n`, /more\.conf line 1: .*unrecognized configuration parameter/],
        ["include 'more.conf'\n", /configuration file recursion|nesting depth exceeded/],
        ["work_mem = lots\n", /line 1: work_mem: setting could not be applied/],
      ] as const) {
        await writeFile(included, text);
        await writeFile(file, `${original}include 'more.conf'\n`);
        const { broken } = await settings(next, String(what), (each) => what.test(each.broken ?? ""));
        assert.match(broken ?? "", what);
      }
      await writeFile(file, `${original}max_connections = many\n`);
      await settings(next, "no number", ({ broken }) => broken === "max_connections = many");
      await writeFile(file, original);
      await settings(next, "it is well again", ({ broken }) => broken === null);
    });

    test("requested limits apply from a standby's next start, whatever its own file says", async () => {
      for (const member of [next, third]) {
        expectDone(await ask(member, 130));
        await restart(member);
        assert.equal(await connections(member), 130);
        await streaming(member, primary);
      }
      await restart(next);
      assert.equal(await connections(next), 130, "and from every later one");
    });

    test("a standby that cannot start with the requested limits falls back to its previous ones and reports it", async () => {
      expectDone(await ask(third, 262_144));
      await third.stop();
      const last = await postmasterPid(third.spec);
      await third.start("existing");
      await until("it has ended", 10_000, async () => {
        const log = await readFile(`${third.spec.memberDirectory}.log`, "utf8");
        return log.includes("262144 is outside the valid range") ? true : null;
      });
      assert.equal(last, null);
      await third.start("existing");
      await waitUntilResponding(third);
      const refused = await ask(third, 262_144);
      assert.ok(refused.kind === "failed" && refused.failure.code === "ROOM_NOT_GIVEN");
      expectDone(await ask(third, 130));
      await restart(third);
      assert.equal(await connections(third), 130);
    });

    test("a failed start is not blamed on requested limits that it did not raise", async () => {
      const file = await fileOf(next);
      const valid = await readFile(file, "utf8");
      await next.stop();
      await appendFile(file, "shared_preload_libraries = 'absent_library'\n");
      await next.start("existing");
      await until("the start has failed", 10_000, async () =>
        (await readFile(`${next.spec.memberDirectory}.log`, "utf8")).includes('"absent_library"'),
      );
      await writeFile(file, valid);
      await restart(next);
      expectDone(await ask(next, 130));
    });

    test("a standby with paused replay keeps streaming, whether a user or low limits paused it", async () => {
      async function flushesWhilePaused(member: typeof third): Promise<void> {
        await cluster.until("it is paused", 10_000, async () =>
          (await waitUntilResponding(member)).alarms.includes("REPLAY_PAUSED") ? true : null,
        );
        const before = (await waitUntilResponding(primary)).replication?.flushed ?? Infinity;
        await sql(primary, "SELECT pg_logical_emit_message(true, 'test', '')");
        await cluster.until("it has flushed a later commit", 10_000, async () =>
          ((await waitUntilResponding(member)).replication?.flushed ?? 0) > before ? true : null,
        );
      }
      await sql(third, "SELECT pg_wal_replay_pause()");
      await flushesWhilePaused(third);
      await sql(third, "SELECT pg_wal_replay_resume()");

      expectDone(await ask(primary, 140));
      await primary.stop();
      await primary.start("existing");
      await waitUntilResponding(primary);
      await promoteAndWait(primary, anyOtherStandby(primary, cluster.members));
      assert.equal(await connections(primary), 140);
      // As an agent does for every new primary. src/engines/postgresql/replication/follow.ts explains why it matters.
      for (const member of [next, third]) await sql(member, "SELECT pg_reload_conf()");
      for (const member of [next, third]) {
        await flushesWhilePaused(member);
        assert.match(
          (await member.replicated?.limitRestartReason?.(within(5_000))) ?? "",
          /max_connections is 130 on this standby but 140 on the primary/,
        );
        await restart(member);
        await streaming(member, primary);
        assert.equal(await connections(member), 140);
      }
    });

    test("a planned promotion lowers the limits, and the standbys follow", async () => {
      for (const member of cluster.members) expectDone(await ask(member, 100));
      await primary.stop();
      for (const member of [next, third]) expectDone(await member.perform({ kind: "follow", source: null }));
      const before = await postmasterPid(next.spec);
      const acknowledgement = anyOtherStandby(next, [next, third]);
      const pending = next.perform({ kind: "promote", acknowledgement, planned: true });
      await until("it has ended", 10_000, async () =>
        (await postmasterPid(next.spec)) === before ? null : true,
      );
      await next.start("existing"); // as its agent does
      expectDone(await pending);
      expectDone(await next.perform({ kind: "record-epoch", epoch: 9 }));
      assert.equal(await connections(next), 100);
      expectDone(await third.perform({ kind: "follow", source: next.spec }));
      await streaming(third, next);
      await primary.start("existing");
      await waitUntilResponding(primary);
      expectDone(await primary.perform({ kind: "follow", source: next.spec }));
      for (const member of [primary, third]) {
        await streaming(member, next);
        await replayed(member, next);
        await restart(member);
        assert.equal(await connections(member), 100);
        await streaming(member, next);
      }
    });

    test("an unplanned promotion keeps the current limits", async () => {
      for (const member of cluster.members) expectDone(await ask(member, 60));
      for (const member of cluster.members) await appendFile(await fileOf(member), "max_connections = 60\n");
      await next.kill();
      for (const member of [primary, third])
        expectDone(await member.perform({ kind: "follow", source: null }));
      const before = await postmasterPid(third.spec);
      expectDone(
        await third.perform({ kind: "promote", acknowledgement: anyOtherStandby(third, [primary, third]) }),
      );
      assert.equal(await postmasterPid(third.spec), before);
      assert.equal(await connections(third), 100);
    });
  });
