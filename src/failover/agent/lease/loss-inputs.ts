// Builds the inputs of a data loss estimate from the local member, the other sites' statuses and the store's records. Pure.
import type { AgentStatus } from "../../../core/api/agent.ts";
import type { Reading } from "../../../core/outcome.ts";
import type { MemberObservation, ReplicationView } from "../../../engines/contracts/engine.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import type { FailoverLossInputs, ReportedLog } from "../../state-machine/data-loss/failover-loss.ts";
import { knownLogTrust } from "../../state-machine/own-log-trust.ts";
import { promotableSites } from "../../state-machine/promotable.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import { fromStatusFlags } from "../log-trust-flags.ts";
import type { FailoverPlan } from "../loop/options.ts";

/**
 * Returns where the log forked from its last epoch's timeline, or Infinity if it is still on it. A restored backup has
 * forked, and the WAL written after the fork does not show how many of the old primary's commits it contains.
 */
function epochEnd(view: Pick<ReplicationView, "epochs" | "ancestors"> | undefined): number {
  const servedTimeline = view?.epochs.at(-1)?.serves;
  return (
    view?.ancestors.find(({ timeline }) => timeline === servedTimeline)?.until ?? Number.POSITIVE_INFINITY
  );
}

export function ownReportedLog(state: FailoverState, observed: Reading<MemberObservation>): ReportedLog {
  const lastBranch = state.member.logHistory.at(-1);
  const forkPosition = epochEnd(observed.kind === "known" ? observed.value.replication : undefined);
  return {
    site: state.site,
    role: state.member.role,
    lastEpoch: lastBranch?.branch ?? null,
    position: lastBranch === undefined ? null : Math.min(lastBranch.upTo, forkPosition),
    ...knownLogTrust(state),
  };
}

/** `status` is an error message if the site has not responded. Returns null if the site has no log that counts. */
export function peerReportedLog(status: Pick<AgentStatus, "site" | "recovery"> | string): ReportedLog | null {
  if (typeof status === "string" || status.recovery === undefined) return null;
  const { role, logEpoch: lastEpoch, position, distrust } = status.recovery;
  // A site that distrusts the store does not seal.
  if (distrust !== null || role === "witness") return null;
  return { site: status.site, role, lastEpoch, position, ...fromStatusFlags(status.recovery) };
}

/** Sorts the logs in the order of `candidates`, and marks those that cannot be promoted. */
export function rankLogs(
  logs: readonly ReportedLog[],
  candidates: readonly string[],
  view: Pick<ClusterView, "seals"> | null,
): ReportedLog[] {
  const promotable = promotableSites(candidates, view);
  return logs
    .map((log) => ({ ...log, unpromotable: !promotable.includes(log.site) }))
    .toSorted((a, b) => candidates.indexOf(a.site) - candidates.indexOf(b.site));
}

export interface LossFindings extends Pick<FailoverLossInputs, "logs" | "publishedPositions" | "hasGranted"> {
  /** Read from the store after the logs, together with `publishedPositions`. */
  readonly records: Pick<ClusterView, "lease" | "epoch" | "opened">;
}

/** Returns null if no site has served yet. */
export function failoverLossInputs(
  plan: Pick<FailoverPlan, "hasStandbys" | "candidates">,
  { leaseSighting, view, settings }: FailoverState,
  { records: { lease, epoch, opened }, ...findings }: LossFindings,
  nowMs: number,
): FailoverLossInputs | null {
  if (lease === null || epoch === null || opened === null) return null;
  return {
    synchronousSet: opened.value,
    leaseRevision: epoch.value.phase === "opened" ? lease.revision : null,
    ...findings,
    leaseSeenAtMs: leaseSighting?.leaseRevision === lease.revision ? leaseSighting.firstSeenAtMs : nowMs,
    expectedSites: plan.hasStandbys ? promotableSites(plan.candidates, view) : [],
    restartedPrimaryCheck: settings.restartedPrimaryCheck,
  };
}
