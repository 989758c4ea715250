// An end-to-end drill of snapshot-based volume replication. The primary site is killed under load, the other site
// resumes from the latest snapshot, and the data loss is within the prediction. As a positive control, the same drill
// must fail if snapshots are held back.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { DrillResult, DrillResultList } from "../../../../src/core/results/drill-result.ts";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import { btrfsDiskObstacle } from "../../../../src/storage/volumes/asynchronous/disk.ts";

const skip = (await btrfsDiskObstacle())?.message ?? false;
const LOAD = "--site paris --rate 15 --after 2 --seed 7 --profiles virtual-ip -o json".split(" ");

async function drill(...options: string[]) {
  const evidence = mkdtempSync(join(tmpdir(), "outlast-copied-drill-"));
  try {
    const plan = ["-f", "examples/volume-asynchronous.yaml", "--evidence", evidence];
    const argv = outlastCommand("drill", "run", "lose-site", ...plan, ...LOAD, ...options);
    const { code, stdout, stderr } = await runCommand(argv, { timeoutMs: 280_000 });
    assert.notEqual(stdout, "", stderr.slice(-2_000));
    const [result] = (JSON.parse(stdout) as DrillResultList).items;
    assert.ok(result !== undefined);
    assert.equal(result.status.phase, "complete");
    return { code, status: result.status };
  } finally {
    rmSync(evidence, { recursive: true, force: true });
  }
}

const loss = ({ objectives }: DrillResult["status"], output: string) => {
  const found = objectives.find(({ name }) => name.startsWith(`loss as ${output}`));
  assert.ok(found !== undefined, `nothing was ${output}`);
  return found;
};

test("the primary's site fails: the data loss is within the prediction, and the site rejoins as a secondary", {
  skip,
}, async (t) => {
  const { code, status } = await drill("--before", "2", "--hold", "8");
  // Exit code 5 (inconclusive) comes from a busy machine. Exit code 1 would be a missed objective.
  assert.ok(code === 0 || code === 5, `exit ${code}: ${status.reasons.join("; ")}`);
  const [predicted, judged] = [loss(status, "predicted"), loss(status, "judged")];
  assert.deepEqual([predicted.met, judged.met], [true, true]);
  assert.ok((status.lostAcknowledgedWrites ?? 0) > 0, "nothing was lost: this shows nothing of the bound");
  const replicaEvents = status.events.filter((event) => event.event === "replicas-changed");
  assert.deepEqual([replicaEvents.at(-1)?.primary, replicaEvents.at(-1)?.behind], ["frankfurt", []]);
  t.diagnostic(
    `${status.lostAcknowledgedWrites} of ${status.acknowledgedWrites} writes lost, of ${predicted.measured} ms; said: ${judged.asked} and ${predicted.asked} ms`,
  );
});

test("positive control: with snapshots held back, the same drill misses its objective", {
  skip,
}, async () => {
  const { code, status } = await drill("--before", "6", "--hold", "8", "--unsafe-hold-copies");
  assert.equal(loss(status, "predicted").met, false, status.reasons.join("; "));
  assert.notEqual(code, 0); // a busy machine gives 5 instead of 1
});
