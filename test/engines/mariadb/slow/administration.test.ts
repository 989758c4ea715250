// Checks that locks, failed clones, writes on a replica and cancelled commits neither lose data nor cause a needless failover.
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { runRig } from "../../../support/rig/run-rig.ts";

interface Attempt {
  readonly code: number;
  readonly output: string;
  readonly hasOldData: boolean;
}
interface Results {
  readonly globalLock: { readonly before: unknown; readonly after: unknown };
  readonly reinitialise: { readonly failed: Attempt; readonly repeated: Attempt };
  readonly ownWrites: { readonly other: string; readonly next: string; readonly rows: readonly string[] };
  readonly stoppedReplicas: {
    readonly alone: Attempt;
    readonly failover: Attempt;
    readonly attempts: readonly Attempt[];
    readonly rows: readonly unknown[];
  };
  readonly cancelledCommit: { readonly waited: boolean; readonly forced: number; readonly output: string };
}

describe("administration of a MariaDB cluster", () => {
  let results: Results;
  before(async () => {
    const rig = "test/engines/mariadb/rigs/administration-rig.ts";
    results = Object.assign({}, ...(await runRig<Partial<Results>>(rig, [], 600_000, "mariadb"))) as Results;
  });

  test("a global read lock is reported, and causes no failover", () => {
    assert.deepEqual(results.globalLock.after, results.globalLock.before);
  });

  test("if the clone fails, reinitialise reports why and the standby returns to its old data", () => {
    const { code, output, hasOldData } = results.reinitialise.failed;
    assert.deepEqual([code === 0, hasOldData], [false, true], output);
    assert.match(output, /keeps its old data.*prepared XA/s);
  });

  test("once the cause is removed, reinitialise replaces the data", () => {
    const { code, output, hasOldData } = results.reinitialise.repeated;
    assert.deepEqual([code, hasOldData], [0, false], output);
    assert.match(output, /cloned from/);
  });

  test("a replica with writes of its own is not promoted, and is cloned again", () => {
    const { other, next, rows } = results.ownWrites;
    assert.deepEqual([next, rows], [other, ["1", "1", "1"]]);
  });

  test("if every replica has stopped replaying, each can be reinitialised, also after the primary has crashed", () => {
    assert.deepEqual(results.stoppedReplicas.rows.map(Number), [-150, -150, -150]);
    for (const { code, output } of results.stoppedReplicas.attempts) assert.equal(code, 0, output);
  });

  test("a failover does not stop a serving primary if no other site can be promoted", () => {
    const { code, output } = results.stoppedReplicas.failover;
    assert.equal(code, 4, output);
    assert.match(output, /no other site can be promoted/);
  });

  test("a reinitialise ends with the reason if no other replica confirms commits", () => {
    const { code, output } = results.stoppedReplicas.alone;
    assert.equal(code, 4, output);
    assert.match(output, /keeps its data|would be left/);
  });

  test("after a cancelled commit that no standby has confirmed, a failover needs --allow-data-loss", () => {
    const { waited, forced, output } = results.cancelledCommit;
    assert.deepEqual([waited, forced], [true, 0], output);
    assert.doesNotMatch(output, /no acknowledged writes would be lost/);
  });
});
