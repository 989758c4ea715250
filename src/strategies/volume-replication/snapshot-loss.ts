// Predicts the data loss (RPO) of snapshot-based volume replication, and compares the reported lag with it.
import { leaseWaitMs } from "../../core/failover/lease-timings.ts";
import { longestRoundTripMs, type Plan, type VolumeReplication } from "../../core/plan/plan.ts";
import { POSITION_AGE_MS } from "../shared/failover-notes.ts";
import type { WorkloadStatus } from "../../failover/status/workload-status.ts";
import { planLeaseTimings } from "../../core/failover/link-timings.ts";

/** The time to take a snapshot and to read and write the changes since the previous one, on an ordinary disk. */
const TRANSFER_MS = 500;

/**
 * The worst-case loss while replication keeps up: the snapshot interval, one transfer, and the time for which the lease
 * lets a failed primary acknowledge writes. Returns 0 if the plan ships no snapshots.
 */
export function worstSnapshotLossMs(plan: Plan<VolumeReplication>): number {
  const { strategy } = plan;
  const { everyMs } = strategy.volume;
  if (everyMs === undefined) return 0;
  return (
    everyMs +
    TRANSFER_MS +
    4 * longestRoundTripMs(plan) +
    leaseWaitMs(planLeaseTimings(plan)) +
    POSITION_AGE_MS
  );
}

/** Positions count snapshots rather than bytes, so only the age of the lag is meaningful. */
export function withSnapshotLag(plan: Plan<VolumeReplication>, status: WorkloadStatus): WorkloadStatus {
  const { everyMs } = plan.strategy.volume;
  if (everyMs === undefined) return status;
  const { lag, sites } = status;
  const isLate = lag === null || lag.ms === null ? null : lag.ms > worstSnapshotLossMs(plan);
  return {
    ...status,
    lag: lag === null ? null : { ...lag, bytes: null, copies: { everyMs, late: isLate } },
    sites: sites.map((site) => ({ ...site, lagBytes: null })),
  };
}
