// Tests the paper's backup and restore strategy end to end: one site with data, its backups, and a cold site.
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../../src/platform/provisioning/system-tools.ts";
import { runRig } from "../../../support/rig/run-rig.ts";

interface RigReport {
  readonly before: { readonly status: string; readonly empty: string };
  readonly code: number;
  readonly said: string;
  readonly acknowledged: number;
  readonly lost: number;
  readonly lostMs: number;
  /** From the latest restorable point to the failure. */
  readonly notArchivedMs: number | null;
  readonly workMem: string;
  readonly during: string;
  readonly after: string;
  readonly back: {
    readonly emptyAgain: string;
    readonly codes: readonly number[];
    readonly written: number;
    readonly missing: number;
  };
  readonly servedMs: number;
}

describe("a cold site", () => {
  let report: RigReport;
  before(async () => {
    orThrow(
      await provideSystemTools(
        ["restic"],
        defaultCacheDirectory(),
        AbortSignal.timeout(120_000),
        () => undefined,
      ),
    );
    const [line] = await runRig<RigReport>(
      "test/strategies/backup-restore/rigs/cold-site-rig.ts",
      [],
      400_000,
    );
    assert.ok(line !== undefined);
    report = line;
    const { acknowledged, lost, lostMs, notArchivedMs, servedMs } = report;
    process.stderr.write(`${JSON.stringify({ acknowledged, lost, lostMs, notArchivedMs, servedMs })}\n`);
  });

  test("runs no database, and the plan's objectives are still met", () => {
    assert.equal(report.before.empty, "empty");
    assert.match(report.before.status, /^shop: .*, healthy/);
  });

  test("the other site is lost with its disks: the backup is restored, and the data loss is within the RPO", () => {
    assert.equal(report.code, 0, report.said);
    assert.equal(report.workMem, "7MB", "with the settings that it had");
    assert.ok(report.acknowledged > 100);
    assert.ok(report.lostMs <= 10_000, String(report.lostMs));
  });

  test("every write from before the latest restorable point is restored", () => {
    const { lostMs, notArchivedMs } = report;
    assert.ok(notArchivedMs !== null);
    // The two times come from different clocks, each rounded to a millisecond.
    assert.ok(
      lostMs <= Math.max(0, notArchivedMs) + 10,
      `lost ${lostMs} ms, of which ${notArchivedMs} ms were not archived`,
    );
  });

  test("during the outage, the status shows the remedy and the expected data loss", () => {
    assert.match(
      report.during,
      /^ {2}data loss in a failover now: .*'outlast failover --to london' restores that backup/m,
    );
    assert.match(report.during, /^ {2}london: cold, /m);
    assert.match(report.said, /up to \d+ ms of acknowledged writes would be lost/);
    assert.match(report.after, /^shop: serving, primary london, epoch 2/);
  });

  test("the lost site returns empty, is reseeded on request, and takes the database back without loss", () => {
    const { emptyAgain, codes, written, missing } = report.back;
    assert.deepEqual([emptyAgain, codes, missing], ["empty", [0, 0], 0]);
    assert.ok(written > 20, String(written));
  });
});

test("a cold site that is the only survivor is recovered by force, from the backup", async () => {
  const [report] = await runRig<RigReport>(
    "test/strategies/backup-restore/rigs/cold-site-rig.ts",
    ["majority"],
    400_000,
  );
  assert.equal(report?.code, 0, report?.said);
  assert.ok(report.acknowledged > 100 && report.lostMs <= 10_000, String(report.lostMs));
  assert.match(report.after, /^shop: serving, primary london, epoch 10100\d\d/);
  assert.deepEqual([report.back.codes, report.back.missing], [[0, 0], 0]);
});
