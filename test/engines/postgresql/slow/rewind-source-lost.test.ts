// A rewound member needs the WAL that its source wrote during the rewind. It accepts no connection until it has replayed that.
import assert from "node:assert/strict";
import { test } from "node:test";
import { NET } from "../../../support/loopback.ts";
import { expectDone, promoteAndWait, startTestCluster, type TestMember } from "../../cluster.ts";
import { loadLocalEngine } from "../../local-engine.ts";
import { soon, sql, startAndReplay } from "../member-steps.ts";

/** pg_rewind calls this function once it has copied the files, and makes the result its minimum recovery point. */
const writesAfterCopy = (bytes: number) =>
  `CREATE OR REPLACE FUNCTION pg_catalog.pg_current_wal_insert_lsn() RETURNS pg_lsn LANGUAGE sql AS $$
     SELECT pg_logical_emit_message(false, 'test', ''), pg_switch_wal() FROM generate_series(1, 2);
     SELECT pg_logical_emit_message(false, 'test', repeat('x', ${bytes})) WHERE ${bytes} > 0;
     SELECT original()
   $$`;

// With 0 bytes, the minimum recovery point follows a page header, and is not the end of a record.
for (const bytes of [1_500_000, 0])
  test(`a rewind whose source writes two more segments and ${bytes} bytes`, async (t) => {
    const engine = await loadLocalEngine("postgresql");
    const installed = expectDone(await engine.provision(null, soon()));
    const addresses = [1, 2, 3].map((last) => `127.${NET}.187.${last}`);
    await using cluster = await startTestCluster(engine, installed, addresses, { hasUserDatabases: true });
    const [old, source, standby] = cluster.members as [TestMember, TestMember, TestMember];
    const rewind = (member: TestMember) =>
      member.perform({
        kind: "rewind",
        source: source.spec,
        divergentFile: `${member.spec.memberDirectory}.divergent.txt`,
      });
    expectDone(await source.perform({ kind: "follow", source: null }));
    await sql(old, "CREATE TABLE divergent ()");
    await old.kill();
    await standby.stop();
    await promoteAndWait(source, { count: 0, members: [] });
    await sql(source, "CREATE TABLE kept AS SELECT 7 AS n");
    await sql(source, "ALTER FUNCTION pg_current_wal_insert_lsn() RENAME TO original");
    await sql(source, writesAfterCopy(bytes));
    expectDone(await rewind(old));

    await t.test("asks for a reseed if the source has removed that WAL", async () => {
      const remove = "COPY (SELECT WHERE false) TO PROGRAM 'rm pg_wal/????????????????????????'";
      await sql(
        source,
        writesAfterCopy(bytes).replace(";", () => `; ${remove};`),
      );
      const refused = await rewind(standby);
      assert.ok(refused.kind === "failed" && refused.failure.code === "WAL_REMOVED", JSON.stringify(refused));
      assert.equal(await engine.hasData(standby.spec.memberDirectory), false);
    });

    await t.test("leaves a member that starts without the source", async () => {
      await source.kill();
      await startAndReplay(old);
      assert.deepEqual(await sql(old, "SELECT n, to_regclass('divergent') FROM kept"), [
        { n: 7, to_regclass: null },
      ]);
    });
  });
