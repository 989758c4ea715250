// Tests two sites without a witness under a client's writes, with real agents, engines, store and fences in network
// namespaces.
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { runRig } from "../../support/rig/run-rig.ts";

interface RigReport {
  readonly began: { readonly primary: string };
  readonly notLost: number | null;
  readonly standbyLost: { readonly goesOnMs: number };
  readonly primaryLost: {
    readonly byItself: number;
    readonly isStoreKept: boolean;
    readonly codes: readonly (number | null)[];
    readonly primary: string;
    readonly missing: number;
  };
  readonly afterReturn: { readonly code: number | null; readonly goesOnMs: number };
  readonly cutOff: {
    readonly code: number | null;
    readonly primary: string;
    readonly missing: number;
    readonly elsewhere: number;
    readonly unsaved: number;
    readonly near: boolean;
  };
  readonly blackStart: {
    readonly waits: number | null;
    readonly code: number | null;
    readonly stderr: string;
    readonly serves: number | null;
    readonly primary: string;
  };
  readonly acknowledged: number;
}

describe("two sites without a witness", () => {
  let report: RigReport;
  before(async () => {
    const [line] = await runRig<RigReport>("test/failover/rigs/two-sites-rig.ts", [], 300_000);
    assert.ok(line !== undefined);
    report = line;
    process.stdout.write(`${JSON.stringify(report)}\n`);
  });

  test("the standby fails: the primary continues alone automatically", () => {
    assert.equal(report.began.primary, "paris");
    assert.ok(report.standbyLost.goesOnMs < 8_000, `${report.standbyLost.goesOnMs} ms without a write`);
  });

  test("a site that responds cannot be declared lost", () => {
    assert.equal(report.notLost, 4);
  });

  test("the primary fails: there is no failover until an operator confirms it and accepts the possible data loss", () => {
    assert.deepEqual([report.primaryLost.byItself, ...report.primaryLost.codes], [0, 4, 0]);
    assert.ok(report.primaryLost.isStoreKept, "a refusal leaves the store as it is");
  });

  test("the lost site returns and discards its store, and no acknowledged write is missing", () => {
    assert.deepEqual([report.primaryLost.primary, report.primaryLost.missing], ["frankfurt", 0]);
  });

  test("after a switchover the new primary has the store's vote, so the other site may fail", () => {
    assert.equal(report.afterReturn.code, 0);
    assert.ok(report.afterReturn.goesOnMs < 8_000, `${report.afterReturn.goesOnMs} ms without a write`);
  });

  test("a site that was only isolated steps down when it reconnects, and its divergent writes are saved", () => {
    const { code, primary, elsewhere, unsaved, near } = report.cutOff;
    assert.deepEqual([code, primary], [0, "frankfurt"]);
    assert.deepEqual(
      [elsewhere, unsaved, near],
      [0, 0, true],
      "only its own, and each of them is written out",
    );
    assert.ok(report.acknowledged > 500);
  });

  test("a primary that restarts alone serves once an operator confirms that the other site is down, and loses nothing", () => {
    const { waits, code, stderr, serves, primary } = report.blackStart;
    assert.equal(code, 0, stderr);
    assert.deepEqual([waits, primary], [null, "frankfurt"]);
    assert.notEqual(serves, null);
  });
});
