// Runs drills under live clients on sites that are Kubernetes clusters, and checks what every such drill must show.
import assert from "node:assert/strict";
import { globSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, type TestContext } from "node:test";
import type { DrillStatus } from "../../../src/core/results/drill-result.ts";
import { type LabFault } from "../../../src/verify/sites/lab/faults/fault.ts";
import { withSharedLab, type DrillOverrides } from "./shared-lab.ts";

const WITHIN_MS = 600_000;
const PHASES_MS = { before: 2_000, hold: 10_000, after: 2_000 };
const SLOWER_HOLD_MS = 20_000;

const evidenceRoot = mkdtempSync(join(tmpdir(), "outlast-clusters-"));
after(() => rmSync(evidenceRoot, { recursive: true, force: true }));

type Drill = (fault: LabFault, otherwise?: DrillOverrides) => Promise<DrillStatus>;

export async function drillOnClusters(
  example: string,
  t: TestContext,
  drills: (drill: Drill) => Promise<void>,
) {
  const slowerTimings = example === "east-west";
  const lab = {
    example,
    onClusters: true,
    slowerTimings,
    phasesMs: slowerTimings ? { ...PHASES_MS, hold: SLOWER_HOLD_MS } : PHASES_MS,
    evidenceRoot,
    signal: AbortSignal.timeout(WITHIN_MS),
    progress: (line: string) => t.diagnostic(line),
  };
  await withSharedLab(lab, async (drill) =>
    drills(async (fault, otherwise) => {
      const { status } = await drill(fault, otherwise);
      t.diagnostic(
        `${fault.kind}: recovery time ${status.recoveryTimeMs.worst} ms, write gap ${status.writeGapMs?.worst} ms, redundancy restored after ${status.timeToFullRedundancyMs} ms`,
      );
      assert.equal(status.phase, "complete");
      assert.ok((status.acknowledgedWrites ?? 0) > 50, `${status.acknowledgedWrites} acknowledged`);
      assert.equal(status.lostAcknowledgedWrites, 0);
      for (const { model, verdict, reason } of status.verdicts)
        assert.equal(verdict, "valid", `${model}: ${reason}`);
      assert.ok(status.timeToFullRedundancyMs !== null, "as many sites as before have all data");
      return status;
    }),
  );
}

/** Checks that the other sites restored service while the cluster was still down. */
export function assertServedByOthers(
  { recoveryTimeMs: { worst, onlyOnceHealed } }: DrillStatus,
  withinMs = PHASES_MS.hold,
): void {
  assert.ok(worst !== null && worst < withinMs && onlyOnceHealed !== true, `recovered after ${worst} ms`);
}

/** When the program that injected this fault logged the message (RFC 3339). The fault must have been drilled once. */
export function faultLogTime({ kind }: LabFault, message: RegExp): string {
  const [file = ""] = globSync(join(evidenceRoot, "*", "logs", `*-fault-*-${kind}-*.jsonl`));
  const line = readFileSync(file, "utf8")
    .split("\n")
    .find((each) => message.test(each));
  assert.ok(line !== undefined, `${file} lacks ${message}`);
  return (JSON.parse(line) as { readonly wall: string }).wall;
}
