// Estimates the loss of the primary's site with volume replication, and holds the paper's column for this strategy.
import type { Plan, VolumeReplication } from "../../core/plan/plan.ts";
import type { EngineFacts } from "../contract.ts";
import type { EstimateOptions, RecoveryEstimate, RpoEstimate, StrategySummary } from "../estimate.ts";
import { bandwidthsOf, unboundedLagRpo, primaryOf } from "../shared/estimate.ts";
import { estimateFailover } from "../shared/failover-estimate.ts";
import type { StartupTerms } from "../shared/failover-prediction.ts";
import { term } from "../shared/prediction.ts";
import { worstSnapshotLossMs } from "./snapshot-loss.ts";

export const VOLUME_REPLICATION_SUMMARY: StrategySummary = {
  title: "Volume Replication",
  style: "Active/Passive",
  trigger: "Human",
  rto: "minutes",
  rpo: "zero for synchronous replication, unbounded for asynchronous replication",
  owner: "Infrastructure team, particularly storage team",
  capabilities: ["Storage: volume synchronizing", "Networking: global load balancer"],
  standby: "agent and a replica of the volume; no database process",
};

/**
 * The time to mount the volume and for crash recovery with little to replay. It is the median and the worst downtime of
 * examples/volume.yaml (0.34 s and 1.78 s, bench/results/volume-drills.json) minus the other terms, rounded.
 */
const MOUNT_MS = { expected: 200, worst: 1_600 } as const;

/** The plan says nothing about the pod. In the lab's clusters, a small PostgreSQL starts within this range. */
const POD_START_MS = { expected: 10_000, worst: 30_000 } as const;

export const mountTerms =
  ({ workload }: Pick<Plan, "workload">): StartupTerms =>
  (predictionCase) => [
    term(
      "mount",
      MOUNT_MS[predictionCase],
      "the standby mounts the volume, and the engine performs crash recovery",
    ),
    ...(workload.program?.claims === undefined
      ? []
      : [
          term(
            "pod",
            POD_START_MS[predictionCase],
            "assumed: the pod is scheduled and becomes ready, and its image is on the node",
          ),
        ]),
  ];

export function estimateVolumeFailover(
  plan: Plan<VolumeReplication>,
  engine: EngineFacts,
  options?: EstimateOptions,
): RecoveryEstimate {
  const common = estimateFailover(plan, engine, options, mountTerms(plan));
  const { everyMs } = plan.strategy.volume;
  if (everyMs !== undefined) return { ...common, rpo: snapshotRpo(plan, everyMs) };
  // In bench/results/volume.json, a PostgreSQL commit takes 1.08 remote flushes, and an append on ext4 takes 2.28.
  const reason = `${common.commitLatency.because}, per flush; a commit that appends to a file flushes twice`;
  return { ...common, commitLatency: { ...common.commitLatency, because: reason } };
}

function snapshotRpo(plan: Plan<VolumeReplication>, everyMs: number): RpoEstimate {
  const { links } = primaryOf(plan);
  return (
    unboundedLagRpo(plan, bandwidthsOf(links)) ?? {
      expectedMs: everyMs / 2 + (links[0]?.roundTripMs ?? 0),
      worstMs: worstSnapshotLossMs(plan),
      because: `the writes since the last complete snapshot (every ${everyMs} ms) are lost`,
    }
  );
}
