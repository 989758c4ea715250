// End-to-end drills that restore from a backup, run from the command line with real sites, backup scheduler,
// repository, clients and checkers. No speed is asserted, because the restore time depends on the machine.
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { DrillResult, DrillResultList } from "../../../../src/core/results/drill-result.ts";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";

const TIMEOUT_MS = 560_000;
/** A light load, because the restore being measured already keeps the machine busy. */
const LOAD = "--rate 10 --profiles virtual-ip --before 1 --hold 4 --after 2 --seed 7 -o json".split(" ");

async function drillOf(scenario: string, example = "backup-restore"): Promise<DrillResult["status"]> {
  const evidence = mkdtempSync(join(tmpdir(), `outlast-${scenario}-`));
  try {
    const plan = ["-f", `examples/${example}.yaml`, "--evidence", evidence];
    const argv = outlastCommand("drill", "run", scenario, ...plan, ...LOAD);
    const { code, stdout, stderr } = await runCommand(argv, { timeoutMs: TIMEOUT_MS });
    assert.notEqual(stdout, "", stderr.slice(-2_000));
    const [result] = (JSON.parse(stdout) as DrillResultList).items;
    assert.ok(result !== undefined);
    const { status, metadata } = result;
    // Exit code 5 (inconclusive) comes from a busy machine. Exit code 1 would be a missed objective.
    assert.ok(code === 0 || code === 5, `exit ${code}: ${status.reasons.join("; ")}`);
    const logs = readdirSync(join(evidence, metadata.id, "logs"));
    assert.ok(logs.includes("paris-backup.log"), "what the runner of the backups said is kept");
    assert.match(readFileSync(join(evidence, metadata.id, "report.html"), "utf8"), /Operator delay/);
    return status;
  } finally {
    rmSync(evidence, { recursive: true, force: true });
  }
}

function holds(status: DrillResult["status"]): void {
  const { predicted, restoredStateAgeMs, recoveryPointMs, verdicts } = status;
  assert.equal(status.phase, "complete");
  assert.ok((status.acknowledgedWrites ?? 0) > 50, `${status.acknowledgedWrites} acknowledged`);
  assert.notEqual(status.lostAcknowledgedWrites, null, "everything was read back");
  const promisedMs = predicted?.recoveryPointMs ?? Number.NaN;
  assert.equal(promisedMs, 30_000, "as the plan has it, written before the fault");
  assert.ok(restoredStateAgeMs !== null && restoredStateAgeMs <= promisedMs, String(restoredStateAgeMs));
  assert.ok(recoveryPointMs !== null && recoveryPointMs <= promisedMs + 5_000, String(recoveryPointMs));
  assert.ok((status.askedAfterMs ?? 0) >= 2_000, "somebody has to look first");
  for (const { model, verdict, reason } of verdicts) assert.equal(verdict, "valid", `${model}: ${reason}`);
}

for (const example of ["backup-restore", "backup-restore-mariadb", "backup-restore-etcd"])
  test(`${example}: the only data site is lost with its disks, and the latest backup is restored at the cold site`, async () => {
    const status = await drillOf("lose-site-with-disks", example);
    holds(status);
    assert.notEqual(status.recoveryTimeMs.worst, null);
    assert.notEqual(status.recoveryTimeMs.onlyOnceHealed, true, "the lost site had no part in it");
    const opened = status.events.flatMap((event) =>
      event.event === "epoch-changed" && event.phase === "opened" ? [event.primary] : [],
    );
    assert.equal(opened.at(-1), "london");
  });

test("all sites are lost with their disks: one is rebuilt from the repository alone", async () => {
  const status = await drillOf("lose-everything");
  holds(status);
  assert.notEqual(status.recoveryTimeMs.worst, null);
});
