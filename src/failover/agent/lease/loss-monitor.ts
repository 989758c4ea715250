// Estimates the data loss of a failover from the store and the responding sites, on request and continuously while
// there is no primary. It also starts automatic failovers under asynchronous replication, where a silence alone is not
// enough: the loss must be known and within the RPO objective.
import { silenceTimeoutMs } from "../../../core/failover/lease-timings.ts";
import type { Reading } from "../../../core/outcome.ts";
import type { Objective } from "../../../core/plan/plan.ts";
import type { MemberObservation, ReplicationView } from "../../../engines/contracts/engine.ts";
import { choosePrimary } from "../../state-machine/choose-primary.ts";
import {
  assessFailoverLoss,
  type ReportedLog,
  describeLoss,
} from "../../state-machine/data-loss/failover-loss.ts";
import { promotableSites } from "../../state-machine/promotable.ts";
import { knownLogTrust } from "../../state-machine/own-log-trust.ts";
import { fromStatusFlags } from "../log-trust-flags.ts";
import { SAFETY_RULES } from "../../state-machine/safety-rules.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import { currentSeals } from "../../state-machine/cluster-view.ts";
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import { LOG_POSITIONS_KEY, parseLogPositions } from "./log-publisher.ts";
import type { FailoverPlan } from "../loop/options.ts";
import { fetchPeerStatus } from "../loop/peer-status.ts";
import type { StoreClient } from "../store/client.ts";
import { parseClusterView, STATE_PREFIX } from "../store/state-records.ts";
import { allowedLossMs, type LossAssessment } from "../../state-machine/data-loss/loss-budget.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface LossMonitorOptions {
  readonly site: string;
  readonly plan: FailoverPlan;
  readonly objectives: readonly Objective[];
  readonly decisions: DecisionLoop;
  readonly observed: () => Reading<MemberObservation>;
  readonly storeClient: Pick<StoreClient, "readKeys">;
  /** Starts an automatic failover that this site coordinates. The workflow records the estimate. */
  readonly failOver: (assessment: LossAssessment) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface LossMonitor {
  /** Returns null if the store does not respond, or if no site has served yet. */
  assess(): Promise<LossAssessment | null>;
  /** The latest estimate, while there is no primary. */
  latest(): LossAssessment | null;
  run(): Promise<void>;
}

const POLL_MS = 100;
const IDLE_POLL_MS = 300;
const RETRY_MS = 1_000;
const READ_MAX_MS = 1_000;
/** A shorter timeout for the silent primary's agent, which responds either at once or not at all. */
const SILENT_MAX_MS = 250;
/** An older view of the store is no evidence of a silence. */
const FRESH_MS = 300;
/** A killed engine normally finishes crash recovery within this time. */
const ENGINE_STARTS_MS = 5_000;
/** Sealing takes a fraction of this time, so a site that has not sealed by then is considered missing. */
const SEALS_MISSING_MS = 5_000;

/**
 * Whether there is no primary and no failover is making progress. `sealingForMs` is the time since the epoch record
 * changed.
 */
export function isWithoutPrimary(state: FailoverState, sealingForMs: number, nowMs: number): boolean {
  const { view, leaseSighting, holder, settings, distrustReason, storeReadAtMs } = state;
  if (view?.epoch == null || view.opened === null || distrustReason !== null) return false;
  if (
    storeReadAtMs === null ||
    nowMs - storeReadAtMs > linkTimeoutMs(FRESH_MS, "storeRead", settings.timings)
  )
    return false;
  const epochRecord = view.epoch.value;
  const synchronousSet = view.opened.value;
  if (epochRecord.phase === "named") return false;
  if (epochRecord.phase === "sealing") {
    const choice = choosePrimary(
      SAFETY_RULES,
      epochRecord,
      synchronousSet,
      currentSeals(view),
      settings.candidateSites,
    );
    return (
      choice.kind === "wait" &&
      sealingForMs >= linkTimeoutMs(SEALS_MISSING_MS, "storeRequest", settings.timings)
    );
  }
  if (holder.kind !== "none" || leaseSighting === null || view.lease?.value.releasedTo !== null) return false;
  // The state machine handles a synchronous primary's silence at once. Operators are alerted only if that fails.
  const { timings } = settings;
  const silenceLimitMs = silenceTimeoutMs(timings, epochRecord.falseAlarms);
  const timeoutMs =
    synchronousSet.acknowledgements === 0 ? silenceLimitMs : Math.max(silenceLimitMs, timings.stuckMs);
  return nowMs - leaseSighting.silentSinceMs >= timeoutMs;
}

/** Whether to start an automatic failover now. `withoutPrimaryMs` is how long there has been no primary. */
export function shouldFailOverAutomatically(
  plan: Pick<FailoverPlan, "trigger">,
  { view }: Pick<FailoverState, "view">,
  assessment: LossAssessment,
  withoutPrimaryMs: number,
): boolean {
  const control = view?.control?.value ?? { paused: false, workflow: null };
  if (plan.trigger !== "automatic" || control.paused || control.workflow !== null) return false;
  // If the primary's engine restarts as a standby, nothing is lost.
  const awaitsEngineRestart =
    assessment.primaryAnswers && !assessment.complete && withoutPrimaryMs < ENGINE_STARTS_MS;
  return assessment.within && !awaitsEngineRestart;
}

/**
 * Returns where the log forked from its last epoch's timeline, or Infinity if it is still on it. A restored backup has
 * forked, and the WAL written after the fork does not show how many of the old primary's commits it contains.
 */
export function epochEnd(view: Pick<ReplicationView, "epochs" | "ancestors"> | undefined): number {
  const servedTimeline = view?.epochs.at(-1)?.serves;
  return (
    view?.ancestors.find(({ timeline }) => timeline === servedTimeline)?.until ?? Number.POSITIVE_INFINITY
  );
}

export function startLossMonitor(options: LossMonitorOptions): LossMonitor {
  const { site, plan, decisions, storeClient, failOver, clock, log, signal } = options;
  const rpoObjectiveMs = allowedLossMs(options.objectives);
  const peers = plan.members.filter(({ name }) => name !== site);
  let latest: { readonly assessment: LossAssessment; readonly atMs: number } | null = null;
  let lastMessage = "";

  async function collectLogs(): Promise<ReportedLog[]> {
    const { member, view } = decisions.state();
    const lastPrimary = view?.opened?.value.primary;
    const lastBranch = member.logHistory.at(-1);
    const observed = options.observed();
    const forkPosition = epochEnd(observed.kind === "known" ? observed.value.replication : undefined);
    const ownLog: ReportedLog = {
      site,
      role: member.role,
      lastEpoch: lastBranch?.branch ?? null,
      position: lastBranch === undefined ? null : Math.min(lastBranch.upTo, forkPosition),
      ...knownLogTrust(decisions.state()),
    };
    const peerLogs = await Promise.all(
      peers.map(async (peer): Promise<ReportedLog[]> => {
        const status = await fetchPeerStatus(
          peer,
          signal,
          peer.name === lastPrimary ? SILENT_MAX_MS : undefined,
        );
        const peerRecovery = typeof status === "string" ? undefined : status.recovery;
        // A site that distrusts the store does not seal, so its log does not count.
        if (peerRecovery === undefined || peerRecovery.distrust !== null || peerRecovery.role === "witness")
          return [];
        const { role, logEpoch: lastEpoch, position } = peerRecovery;
        return [{ site: peer.name, role, lastEpoch, position, ...fromStatusFlags(peerRecovery) }];
      }),
    );
    const promotable = promotableSites(plan.candidates, view);
    const allLogs = [ownLog, ...peerLogs.flat()].map((log) => ({
      ...log,
      unpromotable: !promotable.includes(log.site),
    }));
    const rank = (name: string) => plan.candidates.indexOf(name);
    return allLogs.toSorted((a, b) => rank(a.site) - rank(b.site));
  }

  async function assess(): Promise<LossAssessment | null> {
    const reportedLogs = await collectLogs();
    // The read has its own time, because a silent standby uses up all of that for the logs.
    const timeoutSignal = AbortSignal.any([
      signal,
      abortAfter(linkTimeoutMs(READ_MAX_MS, "storeRead", plan.timings)),
    ]);
    const keys = [...["lease", "epoch", "opened"].map((name) => STATE_PREFIX + name), LOG_POSITIONS_KEY];
    const readOutcome = await storeClient.readKeys({ keys }, timeoutSignal);
    if (readOutcome.kind !== "done") return null;
    const { lease, epoch, opened } = parseClusterView(readOutcome.value);
    if (lease === null || epoch === null || opened === null) return null;
    const { leaseSighting, view, settings } = decisions.state();
    const nowMs = clock.nowMs();
    return assessFailoverLoss(
      {
        synchronousSet: opened.value,
        leaseRevision: epoch.value.phase === "opened" ? lease.revision : null,
        publishedPositions: parseLogPositions(
          readOutcome.value.entries.find(({ key }) => key === LOG_POSITIONS_KEY)?.value,
        ),
        leaseSeenAtMs: leaseSighting?.leaseRevision === lease.revision ? leaseSighting.firstSeenAtMs : nowMs,
        logs: reportedLogs,
        expectedSites: plan.hasStandbys ? promotableSites(plan.candidates, view) : [],
        restartedPrimaryCheck: settings.restartedPrimaryCheck,
      },
      rpoObjectiveMs,
      nowMs,
    );
  }

  function logAssessment(assessment: LossAssessment): void {
    const message = describeLoss({ ...assessment, estimate: { ...assessment.estimate, lastKnown: null } });
    if (message === lastMessage) return;
    lastMessage = message;
    if (!assessment.within)
      log.warning(
        `no primary is available: ${describeLoss(assessment)}; to accept the data loss, run 'outlast failover --allow-data-loss --reason TEXT'`,
      );
  }

  return {
    assess,
    latest: () => latest?.assessment ?? null,
    async run() {
      let epochRevision = 0;
      let withoutPrimarySinceMs: number | null = null;
      let changedAtMs = clock.nowMs();
      while (!signal.aborted) {
        const state = decisions.state();
        const nowMs = clock.nowMs();
        const revision = state.view?.epoch?.revision ?? 0;
        if (revision !== epochRevision) {
          epochRevision = revision;
          changedAtMs = nowMs;
        }
        if (!isWithoutPrimary(state, nowMs - changedAtMs, nowMs)) {
          latest = null;
          withoutPrimarySinceMs = null;
          lastMessage = "";
        } else if (latest === null || nowMs - latest.atMs >= RETRY_MS) {
          withoutPrimarySinceMs ??= nowMs;
          const assessment = await assess();
          latest = assessment === null ? null : { assessment, atMs: clock.nowMs() };
          if (assessment !== null) logAssessment(assessment);
          // The state machine handles a synchronous primary's silence (next-swap.ts).
          const isAsynchronous = state.view?.opened?.value.acknowledgements === 0;
          const isDecidedHere = state.view?.epoch?.value.phase === "sealing" || isAsynchronous;
          if (
            assessment !== null &&
            isDecidedHere &&
            shouldFailOverAutomatically(plan, decisions.state(), assessment, nowMs - withoutPrimarySinceMs)
          )
            await failOver(assessment);
        }
        // Poll less often while the state machine is watching a synchronous primary.
        const hasSynchronousPrimary =
          state.view?.epoch?.value.phase === "opened" && plan.acknowledgements > 0;
        await coalescedSleep(
          clock,
          hasSynchronousPrimary && withoutPrimarySinceMs === null ? IDLE_POLL_MS : POLL_MS,
          signal,
        );
      }
    },
  };
}
