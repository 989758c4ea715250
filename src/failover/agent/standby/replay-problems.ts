// Reports a standby whose WAL replay is delayed, paused, far behind or failing, with what that means for a failover (docs/how-to/operate.md).
import type { Reading } from "../../../core/outcome.ts";
import { type Plan, siteOf } from "../../../core/plan/plan.ts";
import { failing, type Problem, unpromotableProblem, warning } from "../../../core/problem.ts";
import type { MemberObservation } from "../../../engines/contracts/engine.ts";
import { formatDurationMs as show } from "../../../core/text/units.ts";
import { promotableSites } from "../../state-machine/promotable.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import type { MemberPoller } from "../member/poller.ts";
import { type ProgressRate, trackRate } from "./progress-rate.ts";
import {
  trackReplay,
  REPLAY_BACKLOG_MAX_MS,
  type ReplayBacklog,
  replayBacklogMs,
  estimateReplay,
  type ReplayEstimate,
} from "./replay-backlog.ts";
import { reinitialiseCommand } from "./rejoin-decision.ts";
import { isReplayPaused } from "../member/report.ts";

export interface ReplayState {
  /** recovery_min_apply_delay in the running server and in the plan. 0 means no delay. */
  readonly delayMs: number;
  readonly plannedDelayMs: number;
  readonly isPaused: boolean;
  readonly backlogMs: number;
  readonly backlogBytes: number;
  readonly isStreaming: boolean;
  /** The plan lets this site be promoted. */
  readonly isCandidate: boolean;
  readonly isVoter: boolean;
  /** Without this site, enough promotable sites remain to fail over and to commit afterwards. */
  readonly isSpare: boolean;
  readonly recoveryTimeMs: number;
}

export function replayProblems(replayState: ReplayState): Problem[] {
  const { delayMs, plannedDelayMs, backlogMs, backlogBytes, isCandidate, isVoter, isSpare } = replayState;
  const isNeeded = isVoter || (isCandidate && !isSpare);
  const problem = isNeeded ? failing : warning;
  const effect = isVoter
    ? "; it is still a synchronous standby, so a failover may have to wait for it"
    : isNeeded
      ? "; without it too few sites are left for a failover"
      : "";
  if (replayState.isPaused)
    return [
      problem(
        "REPLAY_PAUSED",
        `WAL replay is paused, so this standby cannot be promoted${effect}`,
        "run SELECT pg_wal_replay_resume() on this standby",
      ),
    ];
  if (plannedDelayMs > 0 && delayMs !== plannedDelayMs)
    return [
      failing(
        "APPLY_DELAY_DIFFERS",
        `the plan's applyDelay is ${show(plannedDelayMs)}, but the server runs with ${show(delayMs)}`,
        "stop this site's agent, which stops the server, and start it again",
      ),
    ];
  if (delayMs > 0 && isCandidate)
    return [
      problem(
        "APPLY_DELAY_NOT_IN_PLAN",
        `recovery_min_apply_delay is ${show(delayMs)} but the plan has no applyDelay here, so this standby is not promoted${effect}`,
        "on this standby run ALTER SYSTEM SET recovery_min_apply_delay = 0 and SELECT pg_reload_conf(), or give the site an applyDelay in the plan",
      ),
    ];
  if (delayMs > 0)
    return replayState.isStreaming
      ? []
      : [
          warning(
            "DELAYED_STANDBY_NOT_STREAMING",
            `this delayed standby reconnects only after it has replayed the WAL that it has, which takes up to ${show(delayMs)}`,
            `keep ${show(delayMs)} of WAL on the primary (wal_keep_size) or in the WAL archive`,
          ),
        ];
  if (backlogMs <= REPLAY_BACKLOG_MAX_MS) return [];
  return [
    (backlogMs > replayState.recoveryTimeMs ? problem : warning)(
      "REPLAY_BEHIND",
      `replay is ${Math.round(backlogMs / 1_000)} s behind what this standby has received (${backlogBytes} bytes of WAL, or transactions for MariaDB), and a promotion has to replay it first${effect}`,
      "end queries on this standby that block replay (max_standby_streaming_delay), or reduce the primary's write load",
    ),
  ];
}

/** A connection error is only a warning, because the primary may be down, and the standby must then stay promotable. */
export function replicationErrorProblems(
  site: string,
  error: MemberObservation["replicationError"],
): Problem[] {
  if (error === undefined) return [];
  return [
    error.isPermanent
      ? (error.stopsReplay === true ? unpromotableProblem : failing)(
          "REPLICATION_STOPPED",
          `replication has stopped with ${error.message}`,
          `remove the cause${error.resumeAdvice === undefined ? "" : ` and ${error.resumeAdvice}`}; or, if there is a primary and it has lost no data, reseed this standby with ${reinitialiseCommand(site)}`,
        )
      : warning(
          "REPLICATION_CONNECTION_FAILS",
          `this standby cannot connect to its source: ${error.message}`,
          "check that the primary is running, and that its replication port is open to this site",
        ),
  ];
}

export interface ReplayMonitorOptions
  extends Pick<AgentContext, "site" | "plan" | "decisions" | "problems" | "clock" | "signal"> {
  readonly fullPlan: Plan;
  readonly poller: Pick<MemberPoller, "observed" | "nextObservation">;
}

export interface ReplayMonitor {
  /** Null unless the member is a standby that responds. */
  estimate(): ReplayEstimate | null;
  run(): Promise<void>;
}

export function startReplayMonitor(options: ReplayMonitorOptions): ReplayMonitor {
  const { site, plan, fullPlan, poller, decisions, problems, clock, signal } = options;
  const plannedDelayMs = siteOf(fullPlan, site).applyDelayMs ?? 0;
  const recoveryTimeMs = Math.min(...fullPlan.objectives.map((objective) => objective.recoveryTimeMs));
  // The primary, its successor, and the standbys that the successor's commits wait for.
  const sitesNeeded = 2 + (plan.whenReplicaLost === "block" ? plan.acknowledgements : 0);
  let backlog: ReplayBacklog | undefined;
  let rate: ProgressRate | undefined;
  let estimate: ReplayEstimate | null = null;
  let previouslyFlushed = 0;

  function problemsOf(observed: Reading<MemberObservation>): Problem[] {
    const replication = observed.kind === "known" ? observed.value.replication : undefined;
    const nowMs = clock.nowMs();
    backlog = replication?.inRecovery === true ? trackReplay(backlog, replication, nowMs) : undefined;
    estimate = null;
    if (replication?.inRecovery !== true) return [];
    const { flushed, replayed } = replication;
    const isHeldBack = isReplayPaused(observed) || replication.delay !== undefined;
    const isBusy = !isHeldBack && replayed < previouslyFlushed && replayed >= (rate?.position ?? 0);
    rate = trackRate(rate, { position: replayed, isBusy }, nowMs);
    previouslyFlushed = flushed;
    const roundMs = replayBacklogMs(backlog, nowMs);
    estimate = estimateReplay(Math.max(0, flushed - replayed), roundMs, rate);
    // A standby that has not connected since its start replays what it has on disk, and does not know how much that is.
    const isReplayingLocalLog = replication.replaying && replication.source === null && flushed <= replayed;
    if (isReplayingLocalLog) estimate = { backlog: null, remainingMs: null };
    if (isHeldBack) estimate = { ...estimate, remainingMs: null };
    const { view } = decisions.state();
    return replayProblems({
      delayMs: replication.delay?.ms ?? 0,
      plannedDelayMs,
      isPaused: isReplayPaused(observed),
      backlogMs: Math.max(roundMs, estimate.remainingMs ?? 0),
      backlogBytes: replication.flushed - replication.replayed,
      isStreaming: replication.source !== null,
      isCandidate: plan.candidates.includes(site),
      isVoter: view?.opened?.value.standbys.includes(site) === true,
      isSpare: promotableSites(plan.candidates, view).filter((name) => name !== site).length >= sitesNeeded,
      recoveryTimeMs,
    });
  }

  async function run(): Promise<void> {
    while (!signal.aborted) {
      const observed = poller.observed();
      const { replicationError: error, problems: diagnosed = [] } =
        observed.kind === "known" ? observed.value : {};
      problems.report("replay", [
        // A replay that has stopped is behind too, but not for the reasons that REPLAY_BEHIND names.
        ...problemsOf(observed).filter(({ code }) => code !== "REPLAY_BEHIND" || error?.stopsReplay !== true),
        ...replicationErrorProblems(site, error),
        ...diagnosed,
      ]);
      await poller.nextObservation();
    }
  }

  return { estimate: () => estimate, run };
}
