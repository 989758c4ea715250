// Builds the agent's status and readiness report from its observations.
import { siteProblemJson } from "../../../core/api/site-problem.ts";
import { generationOfEpoch } from "../../../core/failover/epoch-generations.ts";
import type { ReadGate } from "../lease/read-gate.ts";
import { type ProgressRate, remainingMsAt } from "../standby/progress-rate.ts";
import type { ReplayEstimate } from "../standby/replay-backlog.ts";
import type { ForcedRecovery } from "../../../core/api/agent-workflows.ts";
import { eligibleVoters, neighboursOf } from "../../state-machine/regions.ts";
import { knownLogTrust } from "../../state-machine/own-log-trust.ts";
import { toStatusFlags } from "../log-trust-flags.ts";
import { type AgentStatus, ENGINE_METADATA_FORMAT } from "../../../core/api/agent.ts";
import type { SiteHealthReport } from "../../../core/routing/health.ts";
import type { Reading } from "../../../core/outcome.ts";
import type { Problem } from "../../../core/problem.ts";
import type { EngineInstallation, MemberObservation } from "../../../engines/contracts/engine.ts";
import { describeLoss } from "../../state-machine/data-loss/failover-loss.ts";
import { leaseDurationMs } from "../../../core/failover/lease-timings.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import type { ConsensusMemberStatus } from "../member/consensus-member.ts";
import type { CloneProgress } from "../standby/transfer-tracker.ts";
import type { AgentMetadata } from "../member/metadata.ts";
import { type LagHistory, standbyLags } from "../standby/lag.ts";
import type { TrackedWorkflows } from "../workflow/tracker.ts";
import type { LossAssessment } from "../../state-machine/data-loss/loss-budget.ts";

export interface AgentObservations {
  readonly site: string;
  readonly installed: EngineInstallation;
  readonly state: FailoverState;
  readonly observed: Reading<MemberObservation>;
  readonly pid: number | null;
  readonly hasData: boolean;
  readonly metadata: AgentMetadata;
  readonly storeMember: Pick<ConsensusMemberStatus, "data" | "because" | "observed" | "asksPerson">;
  readonly storeVersion: string;
  readonly storeReadAtMs: number | null;
  readonly storeProblem: string | null;
  readonly runningAction: string | null;
  readonly cloneProgress: CloneProgress | null;
  readonly problem: string | null;
  /** When the kernel last accepted a confirmation. */
  readonly lastConfirmation: { readonly epoch: number; readonly atMs: number } | null;
  readonly fenceLeavesOpen: readonly string[];
  readonly fenceMs: number;
  /** Whether this standby admits read-only clients, or null if it has no read-only port. */
  readonly acceptsReaders: boolean | null;
  readonly lags: LagHistory;
  readonly workflows: TrackedWorkflows;
  readonly loss: LossAssessment | null;
  readonly problems: readonly Problem[];
  /** The time of the oldest current readiness result, once every check has one. */
  readonly verifiedAtMs: number | null;
  readonly leaseLapses: number;
  readonly passwordRevision: number | null;
  /** Why the engine cannot serve new clients although it responds to the agent. */
  readonly outageReason: string | null;
  readonly hasFailedAsPrimary: boolean;
  /** The site's own probe cannot get through the read-only port. */
  readonly isReadPortBlocked: boolean;
  /** The operator decision that this site is waiting for, or null if there is none. */
  readonly operatorAction: string | null;
  readonly readsWithoutPrimary: ReturnType<ReadGate["readsWithoutPrimary"]>;
  readonly catchUps: ReadonlyMap<string, ProgressRate>;
  readonly replay: ReplayEstimate | null;
  readonly forcedRecovery: ForcedRecovery | null;
  readonly frontend: { readonly pid: number | null; readonly report: SiteHealthReport | null } | null;
  readonly nowMs: number;
}

/**
 * An agent reads the store at least once a second, even while its watch delivers updates. After this long without a
 * successful read, the store's voting member is considered unreachable.
 */
const STORE_FRESH_MS = 3_000;

export const ageSinceMs = (nowMs: number, atMs: number | null): number | null =>
  atMs === null ? null : Math.round(nowMs - atMs);

/** Describes required objects that a user has removed from a running primary, or returns null if there are none. */
export function describeMissingObjects(observed: Reading<MemberObservation>): string | null {
  const missing = observed.kind === "known" ? (observed.value.missing ?? []) : [];
  return missing.length === 0 ? null : `missing from the database: ${missing.join(", ")}`;
}

/** Returns the epoch according to the store, or null if the store has not responded or no site has served yet. */
export function epochStatusOf(view: ClusterView | null): NonNullable<AgentStatus["recovery"]>["primaryship"] {
  const epochRecord = view?.epoch?.value;
  if (epochRecord === undefined) return null;
  const synchronousSet = view?.opened?.value;
  return {
    epoch: epochRecord.epoch,
    phase: epochRecord.phase,
    coordinator: epochRecord.coordinator,
    primary: epochRecord.primary,
    holder: view?.lease?.value.holder ?? null,
    standbys: [...(synchronousSet?.standbys ?? [])],
    acknowledgements: synchronousSet?.acknowledgements ?? 0,
    ...(synchronousSet?.unprotected === undefined ? {} : { unprotected: synchronousSet.unprotected }),
    paused: view?.control?.value.paused ?? false,
  };
}

/** Returns the epoch for which the fence is open as far as this agent knows, or null if it is closed. */
export const openFenceEpoch = ({
  lastConfirmation,
  fenceMs,
  nowMs,
}: Pick<AgentObservations, "lastConfirmation" | "fenceMs" | "nowMs">): number | null =>
  lastConfirmation !== null && nowMs - lastConfirmation.atMs < fenceMs ? lastConfirmation.epoch : null;

const observationJson = ({ alarms, problems, ...rest }: MemberObservation) => ({
  ...rest,
  alarms: [...alarms],
  ...(problems === undefined ? {} : { problems: problems.map(siteProblemJson) }),
});

export function failoverAgentStatus(observations: AgentObservations): AgentStatus {
  const { site, installed, state, observed, pid, hasData, metadata, frontend, nowMs } = observations;
  const {
    kind,
    replication,
    version = installed.version,
  } = { kind: observed.kind, ...(observed.kind === "known" ? observed.value : {}) };
  return {
    site,
    engine: { kind: installed.engine, version, source: installed.source },
    formats: { engine: ENGINE_METADATA_FORMAT },
    member: {
      state: pid === null ? "stopped" : "running",
      because: observed.kind === "unknown" ? observed.reason : (observations.problem ?? "responding"),
      pid,
      attached: false,
      data: hasData ? "present" : "empty",
      observed:
        observed.kind === "known" ? { ...observed, value: observationJson(observed.value) } : observed,
    },
    recovery: {
      primaryship: epochStatusOf(state.view),
      leaseAgeMs: ageSinceMs(nowMs, state.leaseSighting?.firstSeenAtMs ?? null),
      leaseLifeMs: leaseDurationMs(state.settings.timings),
      fenceOpenFor: openFenceEpoch(observations),
      fenceLeavesOpen: [...observations.fenceLeavesOpen],
      leaseLapses: observations.leaseLapses,
      readiness: {
        ageMs: ageSinceMs(nowMs, observations.verifiedAtMs),
        problems: observations.problems.map(siteProblemJson),
        passwordRevision: observations.passwordRevision,
        ...(observations.hasFailedAsPrimary ? { hasFailedAsPrimary: true } : {}),
      },
      role: state.member.role,
      sealedEpoch: metadata.sealedEpoch,
      logEpoch: state.member.logHistory.at(-1)?.branch ?? null,
      ...(state.member.promotionLimit === "unpromotable" ? { unpromotable: true } : {}),
      ...(state.view?.seals[state.site]?.value.unpromotable === true ? { markedUnpromotable: true } : {}),
      ...toStatusFlags(knownLogTrust(state)),
      position: kind === "known" ? (replication?.flushed ?? null) : null,
      standbys: (replication?.standbys ?? []).map(({ name, state: senderState, flushed }) => {
        const lagBytes = Math.max(0, (replication?.flushed ?? 0) - flushed);
        const rate = observations.catchUps.get(name);
        return {
          site: name,
          state: senderState,
          lagBytes,
          ...(rate === undefined ? {} : { catchUpMs: remainingMsAt(rate, lagBytes) }),
        };
      }),
      ...(replication?.delay === undefined ? {} : { applyDelayMs: replication.delay.ms }),
      spareStandbys: spareStandbyCount(state),
      ...(state.settings.regions === undefined
        ? {}
        : { neighbours: neighboursOf(state.settings.regions, state.site, state.settings.candidateSites) }),
      lags: standbyLags(observations.lags, nowMs),
      workflows: observations.workflows,
      loss: observations.loss === null ? null : lossStatus(observations.loss),
      system: replication?.system ?? null,
      doing: observations.runningAction,
      readsWithoutPrimary: observations.readsWithoutPrimary ?? undefined,
      replay: observations.replay ?? undefined,
      copy: observations.cloneProgress,
      leavesBehind: observed.kind === "known" ? [...(observed.value.leavesBehind ?? [])] : [],
      complaint: observations.problem,
      distrust: state.distrustReason,
      store: {
        ...storeMemberStatus(observations.storeMember, observations.storeVersion),
        inContact: inContact(observations),
        id: metadata.store?.id ?? null,
        generation: metadata.store?.generation ?? 1,
        forcedRecovery: observations.forcedRecovery ?? undefined,
        readAgeMs: ageSinceMs(nowMs, observations.storeReadAtMs),
        complaint: observations.storeProblem,
      },
    },
    frontend: frontend ?? { pid: null, report: null },
  };
}

/** Returns the local store member's part of the store status. */
export function storeMemberStatus(
  { data, because, asksPerson: operatorAction, observed }: AgentObservations["storeMember"],
  version: string,
) {
  const { alarms, database } = observed.kind === "known" ? observed.value : {};
  return {
    version,
    data,
    because,
    asksPerson: operatorAction,
    ...(alarms === undefined ? {} : { alarms: [...alarms] }),
    ...(database === undefined ? {} : { database }),
  };
}

/**
 * Whether the local store member is in contact with a quorum, or null if it does not respond. A learner keeps reporting
 * a leader that has failed, so for a learner only a successful read counts.
 */
function inContact({ storeMember: { observed }, storeReadAtMs, nowMs }: AgentObservations): boolean | null {
  if (observed.kind === "unknown") return null;
  const hasRecentRead = storeReadAtMs !== null && nowMs - storeReadAtMs < STORE_FRESH_MS;
  return observed.value.role === "learner" ? hasRecentRead : observed.value.quorum;
}

const lossStatus = (assessment: LossAssessment) => ({
  ms: assessment.estimate.ms,
  bytes: assessment.estimate.bytes,
  lastKnown: assessment.estimate.lastKnown,
  allowedMs: assessment.allowedMs,
  within: assessment.within,
  words: describeLoss(assessment),
});

/** Reports whether this site can commit: its fence is open, and the front-end, if there is one, agrees. */
export function failoverSiteReport(observations: AgentObservations): SiteHealthReport {
  const { site, state, observed, frontend } = observations;
  const latestEpoch = state.view?.epoch?.value.epoch ?? null;
  const generation = generationOfEpoch(latestEpoch ?? 0);
  const isStreaming =
    observed.kind === "known" && observed.value.role === "follower" && observed.value.quorum;
  const report = (ableToCommit: boolean, because: string): SiteHealthReport => ({
    site,
    ableToCommit,
    because,
    // If balancers check the agent directly, only a serving site reports an epoch, so they can tell the new primary
    // from the old.
    epoch: frontend !== null || ableToCommit ? latestEpoch : null,
    ...(observations.readsWithoutPrimary === null ? {} : { isStale: true }),
    ...(generation === 1 ? {} : { generation }),
    ...(frontend === null
      ? {
          ableToRead:
            !observations.isReadPortBlocked &&
            (ableToCommit ||
              (observations.outageReason === null && (observations.acceptsReaders ?? isStreaming))),
        }
      : {}),
  });
  if (state.distrustReason !== null)
    return report(false, `cluster actions are suspended: ${state.distrustReason}`);
  const openEpoch = openFenceEpoch(observations);
  if (openEpoch === null && observations.operatorAction !== null)
    return report(false, observations.operatorAction);
  if (openEpoch === null) {
    const primary = state.view?.epoch?.value.primary ?? null;
    return report(
      false,
      primary === site ? "the fence is closed" : `the primary is ${primary ?? "not chosen yet"}`,
    );
  }
  if (observations.outageReason !== null) return report(false, observations.outageReason);
  if (observed.kind === "unknown") return report(false, `database: ${observed.reason}`);
  if (observed.value.alarms.length > 0)
    return report(false, `database: alarm ${observed.value.alarms.join(", ")}`);
  if (!observed.value.quorum) return report(false, "database: too few synchronous standbys to commit");
  if (frontend === null) return report(true, `primary of epoch ${openEpoch}`);
  if (frontend.report === null) return report(false, "front-end: does not answer");
  return report(frontend.report.ableToCommit, `front-end: ${frontend.report.because}`);
}

/** The standbys that the plan has beyond those that each commit needs. */
function spareStandbyCount({ site, view, settings }: FailoverState): number {
  const { candidateSites, acknowledgements, regions } = settings;
  const primary = view?.opened?.value.primary ?? site;
  const standbyCount =
    regions === undefined
      ? candidateSites.length - 1
      : eligibleVoters(regions, primary, candidateSites).length;
  return standbyCount - acknowledgements;
}
