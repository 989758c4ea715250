// Validates plans with volume replication.
import { dataSites, type Plan, type VolumeReplication } from "../../core/plan/plan.ts";
import { type PlanRemark, type RuleViolation, ruleError, ruleWarning } from "../../core/plan/violation.ts";
import { formatDataSize, formatDurationMs as show, formatSize } from "../../core/text/units.ts";
import type { RuleInputs } from "../contract.ts";
import { failoverRules } from "../shared/failover-rules.ts";
import { standbyRules, witnessRules } from "../shared/site-rules.ts";
import { worstSnapshotLossMs } from "./snapshot-loss.ts";

/** btrfs has a minimum size, and an engine's initial data needs space in addition to its snapshots. */
const ASYNCHRONOUS_MIN_BYTES = 256 * 2 ** 20;

export const volumeReplicationRules = (
  plan: Plan<VolumeReplication>,
  inputs: RuleInputs,
): RuleViolation[] => [
  ...witnessRules(plan, plan.strategy.candidates),
  ...standbyRules(plan, false),
  ...failoverRules(plan, inputs, { settings: volumeRules(plan, inputs) }),
];

function volumeRules(plan: Plan<VolumeReplication>, { rawSpec }: RuleInputs): RuleViolation[] {
  const { volume, whenBehind } = plan.strategy;
  const violations = intervalRules(plan, rawSpec.strategy.interval);
  if (whenBehind === "throttle")
    violations.push(
      ruleError(
        ["spec", "strategy", "whenBehind"],
        "commits cannot be throttled on an asynchronous volume: use block, or remove this key",
      ),
    );
  const dataSiteCount = dataSites(plan).length;
  if (dataSiteCount !== 2 && volume.everyMs === undefined)
    violations.push(
      ruleError(
        ["spec", "sites"],
        `a synchronous volume needs exactly two data sites, but the plan has ${dataSiteCount}: ${dataSiteCount > 2 ? "make the others witnesses (witness: true)" : "add one"}`,
      ),
    );
  return violations;
}

/** Validates the interval between snapshots. */
function intervalRules(plan: Plan<VolumeReplication>, interval: string | undefined): RuleViolation[] {
  const path = ["spec", "strategy", "interval"];
  const { whenBehind, volume } = plan.strategy;
  const { everyMs, bytes } = volume;
  if (everyMs === undefined)
    return interval === undefined
      ? []
      : [
          ruleError(
            path,
            "a synchronous volume replicates every flush and takes no snapshots: remove this key, or set mode: asynchronous",
          ),
        ];
  const violations = plan.objectives.flatMap(({ survive, recoveryPointMs }): RuleViolation[] => {
    if (recoveryPointMs === 0) return []; // Rejected for any interval (../shared/failover-rules.ts).
    const worstMs = worstSnapshotLossMs(plan);
    const intervalText = `a snapshot is replicated every ${show(everyMs)}`;
    if (everyMs >= recoveryPointMs)
      return [
        ruleError(
          path,
          `${intervalText}, so a ${survive} failure can lose more data than the RPO of ${show(recoveryPointMs)} allows: shorten the interval`,
        ),
      ];
    if (worstMs <= recoveryPointMs) return [];
    return whenBehind === "block"
      ? [
          ruleError(
            path,
            `${intervalText}, so writes would be blocked repeatedly to meet the RPO of ${show(recoveryPointMs)}: shorten the interval, or raise rpo to ${show(worstMs)}`,
          ),
        ]
      : [
          ruleWarning(
            "snapshot-loss-exceeds-rpo",
            path,
            `${intervalText}, so a ${survive} failure can lose up to ${show(worstMs)} of data, including commits that an isolated primary still acknowledges: if the loss could exceed the RPO of ${show(recoveryPointMs)}, a failover waits for an operator`,
          ),
        ];
  });
  if (bytes < ASYNCHRONOUS_MIN_BYTES)
    violations.push(
      ruleError(["spec", "strategy", "size"], "an asynchronous volume must be at least 256MiB"),
    );
  return violations;
}

export function volumeRemarks(plan: Plan<VolumeReplication>): PlanRemark[] {
  const { bytes } = plan.strategy.volume;
  const { dataBytes = 0 } = plan.workload;
  const lossMs = worstSnapshotLossMs(plan);
  const remarks: PlanRemark[] = [];
  if (dataBytes >= bytes)
    remarks.push({
      rule: "volume-too-small",
      path: ["spec", "strategy", "size"],
      message: `a volume of ${formatSize(bytes)} cannot hold a file system with ${formatDataSize(dataBytes)} of data`,
    });
  if (lossMs > 0)
    remarks.push({
      rule: "snapshot-loss",
      path: ["spec", "strategy", "interval"],
      message: `while snapshot replication keeps up, a failure of the primary site loses at most the last ${(lossMs / 1_000).toFixed(1)} s of writes (estimated)`,
    });
  return remarks;
}
