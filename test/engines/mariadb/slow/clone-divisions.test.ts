// Tests that a MariaDB clone reports exactly those stored divisions that it has computed with another result.
import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { after, before, describe, test } from "node:test";
import { systemClock } from "../../../../src/platform/runtime/clock.ts";
import type { ReplicatedMemberSpec } from "../../../../src/engines/contracts/engine.ts";
import { attachReplicatedMariadb } from "../../../../src/engines/mariadb/replicated-member.ts";
import { expectDone, type TestCluster, type TestMember } from "../../cluster.ts";
import { loadLocalEngine } from "../../local-engine.ts";
import { sql, startMemberPair, waitForReplica } from "../rigs/member-pair.ts";

const QUOTIENT = "x CHAR(60) AS (n / 7) STORED";
const TABLES = {
  plain: `(n INT, ${QUOTIENT})`,
  locked: `(n INT, ${QUOTIENT}) ENGINE = MyISAM`,
  history: `(n INT, ${QUOTIENT}) WITH SYSTEM VERSIONING`,
  audited: `(n INT, ${QUOTIENT}, s BIGINT UNSIGNED AS ROW START, e BIGINT UNSIGNED AS ROW END,
    PERIOD FOR SYSTEM_TIME (s, e)) WITH SYSTEM VERSIONING`,
  zoned: "(n INT, at TIMESTAMP DEFAULT '2024-03-02 01:00:00', x CHAR(60) AS ((HOUR(at) + n) / 7) STORED)",
};
const NAMES = Object.keys(TABLES);
const fill = (prefix: string) =>
  Object.entries(TABLES).flatMap(([name, definition]) => [
    `CREATE TABLE app.${prefix}_${name} ${definition}`,
    `INSERT INTO app.${prefix}_${name} (n) VALUES (1), (2)`,
    `DELETE FROM app.${prefix}_${name} WHERE n = 2`,
  ]);
const valuesOf = (member: TestMember, prefix: string) =>
  Promise.all(NAMES.map((name) => sql(member, `SELECT x FROM app.${prefix}_${name} ORDER BY n`)));

describe("a MariaDB clone with stored divisions", () => {
  let cluster: TestCluster;
  let primary: TestMember;
  let replica: TestMember;
  before(async () => void ([cluster, primary, replica] = await startMemberPair(["column app.*"])));
  after(() => cluster?.[Symbol.asyncDispose]());

  /** Returns the columns that the result names. */
  async function clone(): Promise<string[]> {
    await replica.stop();
    const { what } = expectDone(await replica.perform({ kind: "reseed", source: primary.spec }, 240_000));
    await replica.start("existing");
    await waitForReplica(cluster, primary, replica);
    return (what.match(/app\.\w+\.x/g) ?? []).toSorted();
  }
  /** Observes the replica as a restarted agent does, before it has compared any rows. */
  async function reportedProblems() {
    const engine = await loadLocalEngine("mariadb");
    const installed = expectDone(await engine.provision(null, AbortSignal.timeout(60_000)));
    const spec = { installed, member: replica.spec } as ReplicatedMemberSpec; // MariaDB does not use the plan
    await using member = attachReplicatedMariadb(spec, systemClock);
    const { problems = [] } = await cluster.until("the replica responds", 20_000, async () => {
      const reading = await member.observe(AbortSignal.timeout(5_000));
      return reading.kind === "known" ? reading.value : null;
    });
    return problems.filter(({ code }) => code === "GENERATED_VALUES_DIFFER");
  }

  test("is exact if they were written under the source's global setting, also with a prepared XA transaction", async () => {
    // A quotient is computed in groups of nine digits, so a value below 10 gives the same result as the default.
    await sql(primary, "SET GLOBAL div_precision_increment = 12");
    await sql(primary, ...fill("global"));
    await sql(
      primary,
      "SET div_precision_increment = 24", // these rows come from the binlog, with their values
      "XA START 'open'",
      "INSERT INTO app.global_plain (n) VALUES (3)",
      "UPDATE app.global_plain SET n = 4 WHERE n = 1",
      "XA END 'open'",
      "XA PREPARE 'open'",
    );
    const named = await clone();
    await sql(primary, "XA COMMIT 'open'");
    await waitForReplica(cluster, primary, replica);
    assert.deepEqual(await valuesOf(replica, "global"), await valuesOf(primary, "global"));
    assert.deepEqual([named, await reportedProblems()], [[], []]);
  });

  test("names those that differ, and the replica reports them until it is cloned exactly", async () => {
    await sql(primary, "SET div_precision_increment = 24", ...fill("session"));
    const original = await valuesOf(primary, "session");
    assert.deepEqual(await clone(), NAMES.map((name) => `app.session_${name}.x`).toSorted());
    for (const [index, rows] of (await valuesOf(replica, "session")).entries())
      assert.notDeepEqual(rows, original[index]);
    const [problem] = await reportedProblems();
    assert.match(problem?.what ?? "", /app\.session_\w+\.x.* and 2 more/);
    assert.deepEqual([problem?.severity, problem?.promotion], ["unknown", undefined]);

    await sql(
      primary,
      "SET system_versioning_alter_history = KEEP",
      ...NAMES.map((name) => `ALTER TABLE app.session_${name} MODIFY x CHAR(60)`),
    );
    await waitForReplica(cluster, primary, replica);
    assert.equal((await reportedProblems()).length, 1);
    assert.deepEqual([await clone(), await reportedProblems()], [[], []]);
    assert.deepEqual(await valuesOf(replica, "session"), original);
  });

  test("names one that differs by its time zone, until the operator removes the list", async () => {
    await sql(primary, "SET time_zone = '+09:00'", "INSERT INTO app.global_zoned (n) VALUES (5)");
    assert.deepEqual(await clone(), ["app.global_zoned.x"]);
    const [problem] = await reportedProblems();
    await rm(/remove (\S+)$/.exec(problem?.next ?? "")?.[1] ?? assert.fail("the remedy names no file"));
    assert.deepEqual(await reportedProblems(), []);
  });
});
