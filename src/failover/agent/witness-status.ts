// Builds a witness's status from its store member and from the workload's state in the store.
import type { AgentStatus } from "../../core/api/agent.ts";
import type { ForcedRecovery } from "../../core/api/agent-workflows.ts";
import type { SiteHealthReport } from "../../core/routing/health.ts";
import type { EngineInstallation } from "../../engines/contracts/engine.ts";
import { BASE_LEASE_TIMINGS, leaseDurationMs } from "../../core/failover/lease-timings.ts";
import type { ClusterView } from "../state-machine/cluster-view.ts";
import type { ConsensusMemberStatus } from "./member/consensus-member.ts";
import { ageSinceMs, epochStatusOf, storeMemberStatus } from "./loop/status.ts";

/** The last view of the store, and when its lease was last seen to change. */
export interface WitnessView {
  readonly view: ClusterView | null;
  readonly leaseSeenAtMs: number | null;
}
export const EMPTY_WITNESS_VIEW: WitnessView = { view: null, leaseSeenAtMs: null };

export interface WitnessObservations {
  readonly site: string;
  /** The store's installation, because a witness has no other engine. */
  readonly installed: EngineInstallation;
  readonly witnessView: WitnessView;
  readonly storeMember: Pick<ConsensusMemberStatus, "data" | "because" | "observed" | "asksPerson">;
  readonly storeReadAtMs: number | null;
  readonly storeProblem: string | null;
  readonly forcedRecovery: ForcedRecovery | null;
  readonly nowMs: number;
}

/** Ignores a view that is older than the one already known. */
export function updateWitnessView(previous: WitnessView, view: ClusterView, nowMs: number): WitnessView {
  const previousView = previous.view;
  if (previousView !== null && previousView.storeId === view.storeId && previousView.revision > view.revision)
    return previous;
  const isRenewed = view.lease !== null && view.lease.revision !== previousView?.lease?.revision;
  return { view, leaseSeenAtMs: isRenewed ? nowMs : previous.leaseSeenAtMs };
}

const ONLY_VOTES = "witness: holds no data and only votes in the consensus store";

export function witnessStatus(observations: WitnessObservations): AgentStatus {
  const { site, installed, witnessView, storeMember, nowMs } = observations;
  return {
    site,
    engine: { kind: installed.engine, version: installed.version, source: installed.source },
    member: {
      state: "stopped",
      because: ONLY_VOTES,
      pid: null,
      attached: false,
      data: "empty",
      observed: { kind: "unknown", reason: ONLY_VOTES, sinceMs: nowMs },
    },
    recovery: {
      primaryship: epochStatusOf(witnessView.view),
      leaseAgeMs: ageSinceMs(nowMs, witnessView.leaseSeenAtMs),
      leaseLifeMs: leaseDurationMs(witnessView.view?.lease?.value ?? BASE_LEASE_TIMINGS),
      fenceOpenFor: null,
      fenceLeavesOpen: [],
      role: "witness",
      sealedEpoch: 0,
      logEpoch: null,
      position: null,
      standbys: [],
      lags: [],
      doing: null,
      complaint: null,
      distrust: null,
      store: {
        ...storeMemberStatus(storeMember, installed.version),
        inContact: storeMember.observed.kind === "unknown" ? null : storeMember.observed.value.quorum,
        forcedRecovery: observations.forcedRecovery ?? undefined,
        readAgeMs: ageSinceMs(nowMs, observations.storeReadAtMs),
        complaint: observations.storeProblem,
      },
    },
    frontend: { pid: null, report: null },
  };
}

export const witnessReport = ({ site, witnessView }: WitnessObservations): SiteHealthReport => ({
  site,
  ableToCommit: false,
  because: ONLY_VOTES,
  epoch: witnessView.view?.epoch?.value.epoch ?? null,
});
