// Performs the steps of synchronous-set-decision.ts on the primary, observing the engine again after each.
import type { SynchronousSet } from "../../../core/failover/epoch-records.ts";
import { warning } from "../../../core/problem.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import { whenReplicaLostNow } from "../../state-machine/site-state.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import { type BypassedCommits, bypassProblems, trackBypassedCommits } from "./bypassed-commits.ts";
import { type ReconnectDeadlines, recordAdmissions, withoutReconnected } from "./reconnecting-voters.ts";
import { trackUnprotectedWrites, unprotectedProblems, type UnprotectedWrites } from "./unprotected-writes.ts";
import { isImpaired, promotableSites } from "../../state-machine/promotable.ts";
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { DataMember } from "../member/data-member.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import type { MemberPoller } from "../member/poller.ts";
import {
  trackReplay,
  REPLAY_BACKLOG_MAX_MS,
  type ReplayBacklog,
  replayBacklogMs,
} from "../standby/replay-backlog.ts";
import type { FailoverPlan } from "../loop/options.ts";
import {
  planSynchronousSet,
  sendersUseConfiguredNames,
  type ProgressByStandby,
  trackStandbyProgress,
  isBecomingSynchronous,
  hasPlannedStandbys,
  type SynchronousSetState,
} from "./synchronous-set-decision.ts";
import { type StoreClient, SWAP_OUTCOMES } from "../store/client.ts";
import { STATE_PREFIX, serialiseStateWrites } from "../store/state-records.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { currentHost } from "../../host.ts";

export interface SynchronousSetOptions {
  readonly plan: FailoverPlan;
  readonly member: Pick<DataMember, "perform">;
  readonly poller: Pick<MemberPoller, "observed" | "requestedAtMs" | "nextObservation">;
  readonly storeClient: StoreClient;
  readonly decisions: DecisionLoop;
  readonly author: string;
  /** A standby that lags by more than this is not added to the synchronous set (src/engines/contracts/engine.ts). */
  readonly maxHealthyLag: number;
  readonly reloadsAtOnce?: boolean;
  readonly discardsUnappliedLog?: boolean;
  /** During a lapse of the lease, standbys make no progress through no fault of their own. */
  readonly isLapsed: () => boolean;
  readonly problems: Pick<ProblemBoard, "report">;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

/**
 * After a primary has served for this long, the false alarm count resets and the failover timeout returns to normal.
 */
const STABLE_PERIOD_MS = 10 * 60_000;
const ACTION_TIMEOUT_MS = 3_000;
const CHECKPOINT_MAX_MS = 60_000;

const DEGRADED = warning(
  "UNPROTECTED_AFTER_RECOVERY",
  "since the forced recovery, commits are acknowledged without the standbys that the plan requires",
  "start the agents of the lost sites, on their old servers or on new ones, and take a backup",
);

export async function maintainSynchronousSet(options: SynchronousSetOptions): Promise<void> {
  const { plan, member, poller, storeClient, decisions, author, clock, log, signal } = options;
  let progress: ProgressByStandby = {};
  let backlogs = new Map<string, ReplayBacklog>();
  let reconnectDeadlines: ReconnectDeadlines = new Map();
  /** The engine's synchronous set as text, and the primary's position when all WAL senders were first seen using it. */
  let loadedConfig: { readonly config: string; readonly position: number } | null = null;
  /** The set that all WAL senders used at the previous observation, or null if they disagreed. */
  let senderConfig: string | null = null;
  /** The set that all backends certainly use, because a checkpoint completed after the senders had loaded it. */
  let backendConfig: string | null = null;
  // A previous agent process may have a store update in flight. An empty swap by the same author settles it:
  // afterwards, that update has been applied or never will be (store/settle.ts). Steps are planned only from a view at
  // least as new as that swap.
  let isStoreUpdatePending = true;
  let settledRevision = 0;
  /** When the last step was decided. Only an observation requested later shows its effect. */
  let decidedAtMs = Number.NEGATIVE_INFINITY;
  let servedEpoch: { readonly epoch: number; readonly sinceMs: number } | null = null;
  let bypassedCommits: BypassedCommits | null = null;
  let unprotectedWrites: UnprotectedWrites | null = null;
  const actionTimeout = () =>
    AbortSignal.any([signal, abortAfter(linkTimeoutMs(ACTION_TIMEOUT_MS, "session", storeClient))]);

  async function reconcile(): Promise<void> {
    const { view: storeView, member: memberReport, site } = decisions.state();
    const epochRecord = storeView?.epoch?.value;
    const storedSet = storeView?.opened;
    const isServing =
      epochRecord?.phase === "opened" &&
      epochRecord.primary === site &&
      memberReport.promotedEpoch === epochRecord.epoch;
    options.problems.report("bypassed commits", isServing ? bypassProblems(storedSet?.value) : []);
    options.problems.report(
      "unprotected writes",
      isServing ? unprotectedProblems(storedSet?.value.unprotected, plan.expendable, plan.engine) : [],
    );
    options.problems.report(
      "forced recovery",
      isServing && storedSet?.value.degraded === true ? [DEGRADED] : [],
    );
    if (!isServing || storedSet == null || storedSet.value.epoch !== epochRecord.epoch) {
      progress = {};
      backlogs.clear();
      reconnectDeadlines = new Map();
      loadedConfig = null;
      senderConfig = null;
      backendConfig = null;
      bypassedCommits = null;
      unprotectedWrites = null;
      return;
    }
    if (servedEpoch?.epoch !== epochRecord.epoch)
      servedEpoch = { epoch: epochRecord.epoch, sinceMs: clock.nowMs() };
    if (isStoreUpdatePending) {
      const settled = await storeClient.swap(
        author,
        currentHost().newId(),
        { compare: [], write: [] },
        actionTimeout(),
      );
      if (settled.kind !== "swapped") return;
      isStoreUpdatePending = false;
      settledRevision = settled.revision;
    }
    if (poller.requestedAtMs() <= decidedAtMs) return;
    decidedAtMs = poller.requestedAtMs();
    const observed = poller.observed();
    const { replication, unprotected } = observed.kind === "known" ? observed.value : {};
    if (replication === undefined) return;
    bypassedCommits = trackBypassedCommits(bypassedCommits, replication, storedSet.value);
    const isBypassed = bypassedCommits.requiredPosition !== null && storedSet.value.acknowledgements > 0;
    if (isBypassed !== (storedSet.value.bypassed === true) && (storeView?.revision ?? 0) >= settledRevision)
      return await storeSynchronousSet(
        { ...storedSet.value, bypassed: isBypassed || undefined },
        storeView,
        isBypassed
          ? "recording that acknowledged commits may be on no synchronous standby"
          : "recording that the synchronous standbys have every acknowledged commit again",
      );
    unprotectedWrites = trackUnprotectedWrites(unprotectedWrites, unprotected, replication, storedSet.value);
    const { names } = unprotectedWrites;
    if (
      String(names) !== String(storedSet.value.unprotected ?? []) &&
      (storeView?.revision ?? 0) >= settledRevision
    )
      return await storeSynchronousSet(
        { ...storedSet.value, unprotected: names.length === 0 ? undefined : names },
        storeView,
        `recording the writes that replication does not protect (${names.join(", ") || "none"})`,
      );
    const nowMs = clock.nowMs();
    progress = trackStandbyProgress(options.isLapsed() ? {} : progress, replication, plan.candidates, nowMs);
    backlogs = new Map(
      replication.standbys.map((each) => [each.name, trackReplay(backlogs.get(each.name), each, nowMs)]),
    );
    reconnectDeadlines = withoutReconnected(reconnectDeadlines, replication);
    const engineConfig = JSON.stringify(replication.acknowledgement);
    const previousSenderConfig = senderConfig;
    senderConfig = sendersUseConfiguredNames(replication) ? engineConfig : null;
    if (senderConfig === null) loadedConfig = null;
    else if (loadedConfig?.config !== engineConfig) {
      if (
        plan.acknowledgements > 0 &&
        options.reloadsAtOnce !== true &&
        isBecomingSynchronous(storedSet.value, replication) &&
        backendConfig !== engineConfig
      ) {
        if (previousSenderConfig === engineConfig && (await checkpointSucceeds()))
          backendConfig = engineConfig;
        return; // only a position from a later observation is usable
      }
      loadedConfig = { config: engineConfig, position: replication.flushed };
    }
    const setState: SynchronousSetState = {
      synchronousSet: storedSet.value,
      replication,
      progress,
      acknowledgements: plan.acknowledgements,
      whenReplicaLost: whenReplicaLostNow(decisions.state()),
      regions: plan.regions,
      promotableSites: promotableSites(plan.candidates, storeView),
      slowToReplay: plan.candidates.filter(
        (name) => replayBacklogMs(backlogs.get(name), nowMs) > REPLAY_BACKLOG_MAX_MS,
      ),
      discardsUnappliedLog: options.discardsUnappliedLog === true,
      reconnectDeadlines,
      impaired: plan.candidates.filter((name) => isImpaired(name, storeView)),
      maxHealthyLag: options.maxHealthyLag,
      reloadPosition: loadedConfig?.position ?? null,
      isStoreUpdatePending: (storeView?.revision ?? 0) < settledRevision,
      nowMs,
    };
    const step = planSynchronousSet(setState);
    if (step.do === "refuse") return log.warning(step.reason);
    const mayEndDegradation = step.do === "nothing" && !setState.isStoreUpdatePending;
    if (storedSet.value.degraded === true && mayEndDegradation && hasPlannedStandbys(setState))
      return await storeSynchronousSet(
        { ...storedSet.value, degraded: undefined },
        storeView,
        "recording that the standbys are back after the forced recovery",
      );
    if (step.do === "set-standbys") {
      const { standbys: members, acknowledgements: count } = step.engine;
      loadedConfig = null;
      senderConfig = null;
      backendConfig = null;
      const outcome = await member.perform(
        { kind: "acknowledge", acknowledgement: { count, members } },
        actionTimeout(),
      );
      decidedAtMs = clock.nowMs();
      // A newly added standby may have to reconnect, so restart its progress timer.
      const previousMembers = replication.acknowledgement?.members ?? [];
      const added = members.filter((name) => !previousMembers.includes(name));
      if (options.discardsUnappliedLog === true)
        reconnectDeadlines = recordAdmissions(reconnectDeadlines, added, decidedAtMs, storeClient);
      const resetProgress = { flushed: -1, sinceMs: clock.nowMs() };
      progress = { ...progress, ...Object.fromEntries(added.map((name) => [name, resetProgress])) };
      log.info(
        `setting synchronous standbys in the database to ${count} of ${members.join(", ") || "none"}: ${outcome.kind}`,
      );
    }
    if (
      step.do === "nothing" &&
      nowMs - servedEpoch.sinceMs >= STABLE_PERIOD_MS &&
      epochRecord.falseAlarms !== undefined
    ) {
      const { falseAlarms: _falseAlarms, ...epoch } = epochRecord;
      const compare = [{ key: `${STATE_PREFIX}epoch`, revision: storeView?.epoch?.revision ?? 0 }];
      const swapOutcome = await storeClient.swap(
        author,
        currentHost().newId(),
        { compare, write: serialiseStateWrites({ epoch }) },
        actionTimeout(),
      );
      isStoreUpdatePending = swapOutcome.kind === "unknown";
      if (swapOutcome.kind === "swapped") settledRevision = swapOutcome.revision;
    }
    if (step.do === "store") {
      const { voters: standbys, acknowledgements } = step.store;
      await storeSynchronousSet(
        { ...storedSet.value, standbys, acknowledgements },
        storeView,
        `recording synchronous standbys in the consensus store as ${acknowledgements} of ${standbys.join(", ") || "none"}`,
      );
    }
  }

  /** Replaces the synchronous set that `store` shows. */
  async function storeSynchronousSet(
    next: SynchronousSet,
    storeView: ClusterView | null,
    description: string,
  ): Promise<void> {
    const compare = [
      { key: `${STATE_PREFIX}epoch`, revision: storeView?.epoch?.revision ?? 0 },
      { key: `${STATE_PREFIX}opened`, revision: storeView?.opened?.revision ?? 0 },
    ];
    const write = serialiseStateWrites({ opened: next });
    const swapOutcome = await storeClient.swap(
      author,
      currentHost().newId(),
      { compare, write },
      actionTimeout(),
    );
    isStoreUpdatePending = swapOutcome.kind === "unknown";
    if (swapOutcome.kind === "swapped") settledRevision = swapOutcome.revision;
    log.info(`${description}: ${SWAP_OUTCOMES[swapOutcome.kind]}`);
  }

  /**
   * Ensures that all backends know the synchronous set. PostgreSQL's checkpointer informs them, and it reloads its
   * settings before starting a requested checkpoint, so they know once that checkpoint completes.
   */
  async function checkpointSucceeds(): Promise<boolean> {
    const timeoutSignal = AbortSignal.any([signal, abortAfter(CHECKPOINT_MAX_MS)]);
    return (await member.perform({ kind: "checkpoint" }, timeoutSignal)).kind === "done";
  }

  while (!signal.aborted) {
    await reconcile();
    await poller.nextObservation();
  }
}
