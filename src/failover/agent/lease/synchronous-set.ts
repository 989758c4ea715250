// Performs the steps of synchronous-set-decision.ts on the primary, observing the engine again after each.
import type { EpochRecord, SynchronousSet } from "../../../core/failover/epoch-records.ts";
import { warning } from "../../../core/problem.ts";
import type { MemberObservation, ReplicationView } from "../../../engines/contracts/engine.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import { type FailoverState, whenReplicaLostNow } from "../../state-machine/site-state.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import { type BypassedCommits, bypassProblems, trackBypassedCommits } from "./bypassed-commits.ts";
import { type ReconnectDeadlines, recordAdmissions, withoutReconnected } from "./reconnecting-voters.ts";
import { trackUnprotectedWrites, unprotectedProblems, type UnprotectedWrites } from "./unprotected-writes.ts";
import { isImpaired, promotableSites } from "../../state-machine/promotable.ts";
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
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
  type ProgressByStandby,
  trackStandbyProgress,
  isBecomingSynchronous,
  hasPlannedStandbys,
  type SynchronousSetState,
} from "./synchronous-set-decision.ts";
import { type LoadedStandbys, trackLoadedStandbys } from "./loaded-standbys.ts";
import { type PrimaryRecordsOptions, primaryRecords } from "./primary-records.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface SynchronousSetOptions extends PrimaryRecordsOptions {
  readonly plan: FailoverPlan;
  readonly member: Pick<DataMember, "perform">;
  readonly poller: Pick<MemberPoller, "observed" | "requestedAtMs" | "nextObservation">;
  readonly decisions: DecisionLoop;
  /** A standby that lags by more than this is not added to the synchronous set (src/engines/contracts/engine.ts). */
  readonly maxHealthyLag: number;
  readonly reloadsAtOnce?: boolean;
  readonly discardsUnappliedLog?: boolean;
  /** While the primary is stalled or cut off, standbys make no progress through no fault of their own. */
  readonly isRenewalOverdue: () => boolean;
  readonly problems: Pick<ProblemBoard, "report">;
  readonly clock: Clock;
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

/** The store's records while this site serves. */
interface Serving {
  readonly view: ClusterView;
  readonly epochRecord: EpochRecord;
  readonly storedSet: SynchronousSet;
}

function servingOf({ view, member, site }: FailoverState): Serving | null {
  const epochRecord = view?.epoch?.value;
  if (view?.opened == null || epochRecord?.phase !== "opened") return null;
  const isServing = epochRecord.primary === site && member.promotedEpoch === epochRecord.epoch;
  return isServing ? { view, epochRecord, storedSet: view.opened.value } : null;
}

function reportProblems(
  { problems, plan }: SynchronousSetOptions,
  servedSet: SynchronousSet | undefined,
): void {
  problems.report("bypassed commits", bypassProblems(servedSet));
  problems.report(
    "unprotected writes",
    unprotectedProblems(servedSet?.unprotected, plan.expendable, plan.engine),
  );
  problems.report("forced recovery", servedSet?.degraded === true ? [DEGRADED] : []);
}

/** What the primary has learnt from its observations. It is forgotten whenever the site does not serve. */
interface Tracked {
  progress: ProgressByStandby;
  backlogs: ReadonlyMap<string, ReplayBacklog>;
  reconnectDeadlines: ReconnectDeadlines;
  loaded: LoadedStandbys;
  bypassedCommits: BypassedCommits | null;
  unprotectedWrites: UnprotectedWrites | null;
}

const nothingTracked = (): Tracked => ({
  progress: {},
  backlogs: new Map(),
  reconnectDeadlines: new Map(),
  loaded: trackLoadedStandbys(),
  bypassedCommits: null,
  unprotectedWrites: null,
});

export interface SynchronousSetService {
  /** Whether the standbys may lack writes of which a failover might not know. */
  hasUnrecordedWrites(): boolean;
  run(): Promise<void>;
}

export function startSynchronousSet(options: SynchronousSetOptions): SynchronousSetService {
  const { plan, member, poller, storeClient, decisions, clock, log, signal } = options;
  const actionTimeout = () =>
    AbortSignal.any([signal, abortAfter(linkTimeoutMs(ACTION_TIMEOUT_MS, "session", storeClient))]);
  const records = primaryRecords(options, actionTimeout);
  let tracked = nothingTracked();
  /** When the last step was decided. Only an observation requested later shows its effect. */
  let decidedAtMs = Number.NEGATIVE_INFINITY;
  let countedObservation: ReplicationView | undefined;
  let servedEpoch: { readonly epoch: number; readonly sinceMs: number } | null = null;

  async function reconcile(): Promise<void> {
    const serving = servingOf(decisions.state());
    reportProblems(options, serving?.storedSet);
    if (serving === null || serving.storedSet.epoch !== serving.epochRecord.epoch) {
      tracked = nothingTracked();
      return;
    }
    const { view, epochRecord, storedSet } = serving;
    if (servedEpoch?.epoch !== epochRecord.epoch)
      servedEpoch = { epoch: epochRecord.epoch, sinceMs: clock.nowMs() };
    if (records.isUnsettled()) await records.settle();
    if (records.isUnsettled() || poller.requestedAtMs() <= decidedAtMs) return;
    decidedAtMs = poller.requestedAtMs();
    const observed = poller.observed();
    const { replication, unprotected } = observed.kind === "known" ? observed.value : {};
    if (replication === undefined) return;
    const change = trackUnreplicatedWrites(serving, replication, unprotected);
    if (change !== null) return await records.storeSynchronousSet(view, change.next, change.description);
    const nowMs = clock.nowMs();
    trackStandbys(replication, nowMs);
    const needsBackends =
      plan.acknowledgements > 0 &&
      options.reloadsAtOnce !== true &&
      isBecomingSynchronous(storedSet, replication);
    const next = tracked.loaded.observe(replication, needsBackends);
    if (next === "checkpoint") await checkpoint();
    if (next === "plan")
      await performStep(serving, setStateOf(serving, replication, nowMs), servedEpoch.sinceMs);
  }

  /** Counts each observation once, because the required position must come from a later one than the counter. */
  function hasBypassedCommits(storedSet: SynchronousSet, replication: ReplicationView | undefined): boolean {
    if (replication !== undefined && replication !== countedObservation)
      tracked.bypassedCommits = trackBypassedCommits(tracked.bypassedCommits, replication, storedSet);
    countedObservation = replication;
    return tracked.bypassedCommits?.requiredPosition != null && storedSet.acknowledgements > 0;
  }

  /** Returns the record to store, if the stored one misstates which writes the standbys may lack. */
  function trackUnreplicatedWrites(
    { view, storedSet }: Serving,
    replication: ReplicationView,
    unprotected: MemberObservation["unprotected"],
  ): { readonly next: SynchronousSet; readonly description: string } | null {
    const isBypassed = hasBypassedCommits(storedSet, replication);
    if (isBypassed !== (storedSet.bypassed === true) && records.isCurrent(view))
      return {
        next: { ...storedSet, bypassed: isBypassed || undefined },
        description: isBypassed
          ? "recording that acknowledged commits may be on no synchronous standby"
          : "recording that the synchronous standbys have every acknowledged commit again",
      };
    tracked.unprotectedWrites = trackUnprotectedWrites(
      tracked.unprotectedWrites,
      unprotected,
      replication,
      storedSet,
    );
    const { names } = tracked.unprotectedWrites;
    if (String(names) === String(storedSet.unprotected ?? []) || !records.isCurrent(view)) return null;
    return {
      next: { ...storedSet, unprotected: names.length === 0 ? undefined : names },
      description: `recording the writes that replication does not protect (${names.join(", ") || "none"})`,
    };
  }

  function trackStandbys(replication: ReplicationView, nowMs: number): void {
    const { progress, backlogs, reconnectDeadlines } = tracked;
    tracked.progress = trackStandbyProgress(
      options.isRenewalOverdue() ? {} : progress,
      replication,
      plan.candidates,
      nowMs,
    );
    tracked.backlogs = new Map(
      replication.standbys.map((each) => [each.name, trackReplay(backlogs.get(each.name), each, nowMs)]),
    );
    tracked.reconnectDeadlines = withoutReconnected(reconnectDeadlines, replication);
  }

  const setStateOf = (
    { view, storedSet }: Serving,
    replication: ReplicationView,
    nowMs: number,
  ): SynchronousSetState => ({
    synchronousSet: storedSet,
    replication,
    progress: tracked.progress,
    acknowledgements: plan.acknowledgements,
    whenReplicaLost: whenReplicaLostNow(decisions.state()),
    regions: plan.regions,
    promotableSites: promotableSites(plan.candidates, view),
    slowToReplay: plan.candidates.filter(
      (name) => replayBacklogMs(tracked.backlogs.get(name), nowMs) > REPLAY_BACKLOG_MAX_MS,
    ),
    discardsUnappliedLog: options.discardsUnappliedLog === true,
    reconnectDeadlines: tracked.reconnectDeadlines,
    impaired: plan.candidates.filter((name) => isImpaired(name, view)),
    maxHealthyLag: options.maxHealthyLag,
    excessRoundTripMs: storeClient.excessRoundTripMs,
    reloadPosition: tracked.loaded.position(),
    isStoreUpdatePending: !records.isCurrent(view),
    nowMs,
  });

  async function performStep(
    { view, epochRecord, storedSet }: Serving,
    setState: SynchronousSetState,
    servedSinceMs: number,
  ): Promise<void> {
    const step = planSynchronousSet(setState);
    if (step.do === "refuse") return log.warning(step.reason);
    if (step.do === "set-standbys")
      return await setStandbys(step.engine.standbys, step.engine.acknowledgements, setState.replication);
    if (step.do === "store") {
      const { voters: standbys, acknowledgements } = step.store;
      return await records.storeSynchronousSet(
        view,
        { ...storedSet, standbys, acknowledgements },
        `recording synchronous standbys in the consensus store as ${acknowledgements} of ${standbys.join(", ") || "none"}`,
      );
    }
    if (step.do !== "nothing") return;
    if (storedSet.degraded === true && !setState.isStoreUpdatePending && hasPlannedStandbys(setState))
      return await records.storeSynchronousSet(
        view,
        { ...storedSet, degraded: undefined },
        "recording that the standbys are back after the forced recovery",
      );
    if (setState.nowMs - servedSinceMs >= STABLE_PERIOD_MS && epochRecord.falseAlarms !== undefined)
      await records.resetFalseAlarms(view, epochRecord);
  }

  async function setStandbys(
    members: readonly string[],
    count: number,
    before: ReplicationView,
  ): Promise<void> {
    tracked.loaded = trackLoadedStandbys();
    const outcome = await member.perform(
      { kind: "acknowledge", acknowledgement: { count, members } },
      actionTimeout(),
    );
    decidedAtMs = clock.nowMs();
    // A newly added standby may have to reconnect, so restart its progress timer.
    const previousMembers = before.acknowledgement?.members ?? [];
    const added = members.filter((name) => !previousMembers.includes(name));
    if (options.discardsUnappliedLog === true)
      tracked.reconnectDeadlines = recordAdmissions(
        tracked.reconnectDeadlines,
        added,
        decidedAtMs,
        storeClient,
      );
    const resetProgress = { flushed: -1, sinceMs: clock.nowMs() };
    tracked.progress = {
      ...tracked.progress,
      ...Object.fromEntries(added.map((name) => [name, resetProgress])),
    };
    log.info(
      `setting synchronous standbys in the database to ${count} of ${members.join(", ") || "none"}: ${outcome.kind}`,
    );
  }

  async function checkpoint(): Promise<void> {
    const timeoutSignal = AbortSignal.any([signal, abortAfter(CHECKPOINT_MAX_MS)]);
    const outcome = await member.perform({ kind: "checkpoint" }, timeoutSignal);
    if (outcome.kind === "done") tracked.loaded.recordCheckpoint();
  }

  return {
    hasUnrecordedWrites() {
      const storedSet = servingOf(decisions.state())?.storedSet;
      const observed = poller.observed();
      const { replication, unprotected = [] } = observed.kind === "known" ? observed.value : {};
      if (storedSet === undefined) return true;
      if (unprotected.length > 0 && storedSet.unprotected === undefined) return true;
      return hasBypassedCommits(storedSet, replication);
    },
    async run() {
      while (!signal.aborted) {
        await reconcile();
        await poller.nextObservation();
      }
    },
  };
}
