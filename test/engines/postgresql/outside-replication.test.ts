// A user's own logical replication beside Outlast's, and the isolated start of a former primary that subscribes.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { postgresqlChecks } from "../../../src/engines/postgresql/checks/checks.ts";
import { decodingGap, readWalDivergence } from "../../../src/engines/postgresql/replication/divergence.ts";
import { memberServerLog } from "../../../src/engines/shared/temporary-server.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { NET } from "../../support/loopback.ts";
import { expectDone, startTestCluster, type TestMember, waitUntilResponding } from "../cluster.ts";
import { loadLocalEngine } from "../local-engine.ts";
import { soon, sql } from "./member-steps.ts";

test("whatever weakens or acknowledges commits is named, and an isolated start does not subscribe", async () => {
  const engine = await loadLocalEngine("postgresql");
  const installed = expectDone(await engine.provision(null, soon()));
  const addresses = [1, 2].map((last) => `127.${NET}.89.${last}`);
  await using cluster = await startTestCluster(engine, installed, addresses, { hasUserDatabases: true });
  const [primary] = cluster.members as [TestMember];
  const checks = postgresqlChecks({ installed, member: primary.spec }, systemClock);
  await sql(
    primary,
    `CREATE ROLE reports LOGIN REPLICATION PASSWORD 'secret'; CREATE PUBLICATION nothing;
    ALTER ROLE reports SET synchronous_commit = 'OFF'`,
  );
  await sql(primary, "SELECT pg_create_logical_replication_slot('site2', 'pgoutput')");
  // The server subscribes to itself, under the name of its standby.
  await sql(
    primary,
    `CREATE SUBSCRIPTION site2 CONNECTION 'host=${primary.spec.address} port=5432 dbname=postgres user=reports password=secret'
    PUBLICATION nothing WITH (create_slot = false)`,
  );
  await cluster.until("the subscriber counts as a standby", 20_000, async () => {
    const seen = await checks.examine(false, soon());
    const found = seen.kind === "examined" ? seen.problems.map(({ code }) => code) : [];
    return found.includes("ACKNOWLEDGEMENT_FOREIGN") ? found : null;
  });
  await cluster.until("both are reported as unprotected", 20_000, async () =>
    String((await waitUntilResponding(primary)).unprotected) === "role reports,subscription site2"
      ? true
      : null,
  );
  const seen = await waitUntilResponding(primary);
  assert.deepEqual(
    [seen.unwaiting, seen.replication?.standbys.length],
    [["reports", "subscription site2"], 1],
  );
  await sql(primary, "ALTER SUBSCRIPTION site2 SET (synchronous_commit = 'ON')");
  assert.deepEqual((await waitUntilResponding(primary)).unwaiting, ["reports"]);

  await primary.kill();
  // Crash recovery takes longer than the limit for decoding, and so does decoding.
  const [decoded = assert.fail()] = expectDone(
    await readWalDivergence(installed, primary.spec, systemClock, soon(), 0),
  );
  assert.ok(decoded.error !== undefined);
  assert.match(decodingGap(decoded, 0) ?? "", /in database postgres cannot be listed/);
  assert.doesNotMatch(await readFile(memberServerLog(primary.spec), "utf8"), /logical replication/);
});
