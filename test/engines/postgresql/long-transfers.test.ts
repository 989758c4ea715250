// Tests what happens to a clone or a rewind that takes long: it is cancelled, idles, hangs, or runs out of disk space.
import assert from "node:assert/strict";
import { mkdir, open, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { postgresqlLayout } from "../../../src/engines/postgresql/layout.ts";
import { rewindPostgresql } from "../../../src/engines/postgresql/replication/rewind.ts";
import { type Clock, systemClock } from "../../../src/platform/runtime/clock.ts";
import { diskSpace } from "../../../src/platform/runtime/files/disk-space.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import { expectDone, promoteAndWait, startTestCluster, type TestMember } from "../cluster.ts";
import { loadLocalEngine } from "../local-engine.ts";
import { LOCAL_SERIES } from "./local-series.ts";
import { soon, sql } from "./member-steps.ts";
import { engineWithFetched, newerVersionsUnavailable } from "./newer-versions.ts";

const ASYNCHRONOUS = { count: 0, members: [] };
const CLONE_SENDERS = "SELECT pid FROM pg_stat_replication WHERE application_name LIKE 'clone%'";

const VERSIONS = [
  { version: LOCAL_SERIES, loadEngine: () => loadLocalEngine("postgresql"), skip: false },
  { version: "18", loadEngine: async () => engineWithFetched(18), skip: newerVersionsUnavailable },
] as const;

for (const { version, loadEngine, skip } of VERSIONS)
  test(`long transfers in PostgreSQL ${version}`, { skip }, async (t) => {
    const engine = await loadEngine();
    const installed = expectDone(await engine.provision(version, AbortSignal.timeout(600_000)));
    const addresses = [1, 2, 3].map((last) => `127.${NET}.154.${last}`);
    await using cluster = await startTestCluster(engine, installed, addresses, { hasUserDatabases: true });
    const [old, primary, standby] = cluster.members as [TestMember, TestMember, TestMember];
    const source = primary.spec;
    const rewindOf = ({ spec }: TestMember) =>
      ({ kind: "rewind", source, divergentFile: `${spec.memberDirectory}.divergent.txt` }) as const;
    expectDone(await primary.perform({ kind: "follow", source: null }));
    await sql(old, "CREATE TABLE added AS SELECT generate_series(1, 200000) AS n");
    await old.kill();
    await standby.stop();
    await promoteAndWait(primary, ASYNCHRONOUS);

    await t.test("a cancelled clone ends, together with its WAL stream", { timeout: 30_000 }, async () => {
      const cancel = new AbortController();
      const onProgress = () => cancel.abort();
      const outcome = await standby.replicated?.perform(
        { kind: "reseed", source, onProgress },
        cancel.signal,
      );
      assert.equal(outcome?.kind, "failed");
      await until(
        "the WAL senders exit",
        20_000,
        async () => (await sql(primary, CLONE_SENDERS)).length === 0,
      );
    });

    await t.test("a rewind outlasts idle_session_timeout while it reads the local WAL", async (subtest) => {
      await sql(primary, "ALTER DATABASE postgres SET idle_session_timeout = 1");
      subtest.after(() => sql(primary, "ALTER DATABASE postgres RESET idle_session_timeout"));
      expectDone(await old.perform(rewindOf(old)));
    });

    await t.test("a clone that does not fit beside a kept data directory is not begun", async () => {
      const { memberDirectory } = old.spec;
      const { data } = postgresqlLayout(memberDirectory);
      await rm(data, { recursive: true });
      await mkdir(`${memberDirectory}-before-2026-01-01`);
      // A sparse file counts towards the source's size. A clone skips it because of its name.
      await using file = await open(
        join(postgresqlLayout(source.memberDirectory).data, "base/pgsql_tmp1"),
        "w",
      );
      await file.truncate(2 * (await diskSpace(memberDirectory)).freeBytes);
      const outcome = await old.perform({ kind: "reseed", source });
      assert.ok(outcome.kind === "failed", JSON.stringify(outcome));
      assert.equal(outcome.failure.code, "NO_SPACE_FOR_CLONE");
      assert.match(outcome.failure.next, /-before-2026-01-01/);
    });

    await t.test("a rewind whose source hangs is ended, although its connection stays up", async () => {
      // pg_rewind reads the source's files with this function.
      await sql(
        primary,
        `ALTER FUNCTION pg_read_binary_file(text) RENAME TO original;
       CREATE FUNCTION pg_catalog.pg_read_binary_file(text) RETURNS bytea
       LANGUAGE sql AS 'SELECT NULL::bytea FROM pg_sleep(600)'`,
      );
      let skippedMs = 0;
      const clock: Clock = { ...systemClock, nowMs: () => systemClock.nowMs() + skippedMs };
      const rewinding = rewindPostgresql(installed, standby.spec, rewindOf(standby), clock, soon());
      const sleepers = "SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
      const waiting = until("pg_rewind waits", 50_000, async () => (await sql(primary, sleepers)).length > 0);
      await Promise.race([waiting, rewinding]);
      skippedMs = 2 * 3_600_000;
      assert.match(JSON.stringify(await rewinding), /the rewind made no progress for 60 minutes/);
    });
  });
