// Two data sites and a witness, with real agents, engines, store and fences in network namespaces, under a client's writes.
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { runRig } from "../../support/rig/run-rig.ts";

interface RigReport {
  readonly primary: string;
  readonly other: string;
  readonly epoch: number;
  readonly witness: {
    readonly role: string;
    readonly data: string;
    readonly files: readonly string[];
    readonly refuses: readonly boolean[];
    readonly asked: number | null;
  };
  readonly witnessLost: { readonly gapMs: number; readonly primary: string; readonly epoch: number };
  readonly primaryLost: {
    readonly recoveryMs: number;
    readonly overlapMs: number;
    readonly acknowledgements: number;
  };
  readonly afterReturn: { readonly primary: string; readonly missing: number };
  readonly standbyLost: { readonly gapMs: number };
  readonly kept: {
    readonly primary: string;
    readonly epoch: number;
    readonly loss: { readonly within: boolean } | null;
  };
  readonly atEnd: { readonly epoch: number; readonly missing: number };
  readonly acknowledged: number;
}

describe("two data sites and a witness", () => {
  let report: RigReport;
  before(async () => {
    const [line] = await runRig<RigReport>("test/failover/rigs/witness-rig.ts", [], 240_000);
    assert.ok(line !== undefined);
    report = line;
    process.stdout.write(`${JSON.stringify(report)}\n`);
  });

  test("the witness runs a store member, and has no data and no client port", () => {
    const { role, data, files, refuses, asked } = report.witness;
    assert.deepEqual([role, data, refuses], ["witness", "empty", [true, true, true]]);
    assert.ok(files.includes("store") && !files.includes("member"), files.join(" "));
    assert.equal(asked, 4, "it decides nothing for anybody");
  });

  test("the witness fails: clients are unaffected", () => {
    assert.deepEqual([report.witnessLost.primary, report.witnessLost.epoch], [report.primary, report.epoch]);
    assert.ok(report.witnessLost.gapMs < 800, `${report.witnessLost.gapMs} ms without a write`);
  });

  test("the primary's site fails: the other site takes over with the witness's vote, and continues alone", () => {
    assert.equal(report.primaryLost.overlapMs, 0);
    assert.equal(report.primaryLost.acknowledgements, 0);
    assert.ok(report.primaryLost.recoveryMs < 8_000, `${report.primaryLost.recoveryMs} ms`);
    assert.deepEqual(report.afterReturn, { primary: report.other, missing: 0 });
  });

  test("the standby fails: writes wait until it is no longer synchronous, then continue", () => {
    assert.ok(report.standbyLost.gapMs < 8_000, `${report.standbyLost.gapMs} ms without a write`);
  });

  test("a standby that lacks writes which the primary acknowledged alone is not promoted, and reports the possible loss", () => {
    assert.equal(report.kept.primary, report.other);
    assert.equal(report.kept.loss?.within, false);
  });

  test("when that primary returns, service resumes automatically and no site lacks an acknowledged write", () => {
    // Either the old primary serves, or the other site if it has received all the WAL meanwhile.
    assert.deepEqual([report.atEnd.epoch, report.atEnd.missing], [report.kept.epoch + 1, 0]);
    assert.ok(report.acknowledged > 500);
  });
});
