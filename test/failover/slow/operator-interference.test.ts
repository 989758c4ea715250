// Tests operator interference with recovery under a client's writes, with real agents, engines, store and fences in
// network namespaces.
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { runRig } from "../../support/rig/run-rig.ts";

interface Serving {
  readonly primary: string;
  readonly epoch: number;
  readonly missing: number;
}

interface RigReport {
  readonly first: { readonly epoch: number };
  readonly blackStart: Serving;
  readonly promoted: Serving & { readonly standby: string; readonly warned: readonly string[] };
  readonly restored: Serving & { readonly served: number; readonly codes: readonly (number | null)[] };
  readonly acknowledged: number;
}

describe("operator interference", () => {
  let report: RigReport;
  before(async () => {
    const [line] = await runRig<RigReport>("test/failover/rigs/operator-interference-rig.ts", [], 300_000);
    assert.ok(line !== undefined);
    report = line;
    process.stdout.write(`${JSON.stringify(report)}\n`);
  });

  test("all sites are power-cycled: a primary serves again automatically, and no write is lost", () => {
    assert.ok(report.blackStart.epoch > report.first.epoch);
    assert.equal(report.blackStart.missing, 0);
    assert.ok(report.acknowledged > 50);
  });

  test("a standby that is promoted without the agent serves no client, and becomes a standby again", () => {
    const { primary, epoch, missing, standby, warned } = report.promoted;
    assert.deepEqual(warned, [standby]);
    assert.deepEqual([primary, epoch, missing], [report.blackStart.primary, report.blackStart.epoch, 0]);
    assert.notEqual(standby, primary);
  });

  test("a store restored from an old backup is not trusted until an operator confirms it, and the epoch keeps rising", () => {
    const { served, codes, epoch, missing } = report.restored;
    assert.equal(served, 0);
    assert.deepEqual(codes, [0, 0, 0]);
    assert.ok(epoch > report.promoted.epoch);
    assert.equal(missing, 0);
  });
});
