// Polls the local member: slowly in steady state, quickly while an epoch is starting, and immediately after an action.
import type { Reading } from "../../../core/outcome.ts";
import type { MemberObservation } from "../../../engines/contracts/engine.ts";
import type { FailoverEvent, FailoverState } from "../../state-machine/site-state.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import type { LogIntegrity } from "../standby/log-integrity.ts";
import type { DataMember } from "./data-member.ts";
import { IDLE_POLL_MS, isSettledStandby } from "./poll-interval.ts";
import { memberReport } from "./report.ts";
import type { AgentMetadataFile } from "./metadata.ts";

export interface MemberPollerOptions {
  readonly member: DataMember;
  readonly metadataFile: AgentMetadataFile;
  readonly problems: Pick<ProblemBoard, "promotionLimit">;
  readonly clock: Clock;
  readonly state: () => FailoverState;
  readonly dispatch: (event: FailoverEvent) => void;
  /** Whether a seal is in progress. Until it finishes, the log may grow. */
  readonly isSealing: () => boolean;
  /** The number of changes to the engine's synchronous set, or null during a change. */
  readonly syncSetChanges: () => number | null;
  readonly cloneSource: () => string | null;
  readonly logIntegrity: Pick<LogIntegrity, "doubts">;
  /** The steady-state interval. Default: 300. */
  readonly intervalMs?: number;
  /** How many of those polls a settled standby leaves out after each one. */
  readonly standbySkippedPolls: number;
  /** Called with each observation and the time it was requested. */
  readonly onObservation: (reading: Reading<MemberObservation>, requestedAtMs: number) => void;
}

export interface MemberPoller {
  pollNow(): Promise<void>;
  run(signal: AbortSignal): Promise<void>;
  observed(): Reading<MemberObservation>;
  /** When the latest observation was requested. */
  requestedAtMs(): number;
  /** Resolves after the next observation is reported, or immediately if polling has stopped. */
  nextObservation(): Promise<void>;
}

const OBSERVE_MAX_MS = 1_000;
const EPOCH_START_POLL_MS = 40;
const WAITING_POLL_MS = 10;
/**
 * While an epoch is starting, the member is polled quickly, because clients are waiting. An epoch that is unchanged for
 * this long is waiting for something slow, such as a clone or a failed site, so polling slows down again.
 */
const EPOCH_START_WINDOW_MS = 5_000;
/**
 * A standby whose stream has just ended reconnects by itself, and still counts as following for this long. This applies
 * only while a primary serves. During a failover or handover, the standby is redirected at once.
 */
const INTERRUPTED_MS = 1_000;
/** How long a switchover waits for a target whose engine is running but slow to respond or still replaying. */
const BUSY_MS = 5_000;

export function startMemberPoller(options: MemberPollerOptions): MemberPoller {
  const { member, metadataFile, clock, state, dispatch, onObservation } = options;
  let observed: Reading<MemberObservation> = {
    kind: "unknown",
    reason: "not checked yet",
    sinceMs: clock.nowMs(),
  };
  let lastRequestedAtMs = Number.NEGATIVE_INFINITY;
  let streamedAtMs = Number.NEGATIVE_INFINITY;
  let upAtMs = Number.NEGATIVE_INFINITY;
  let nextObservation = Promise.withResolvers<void>();
  let isStopped = false;
  // The stream may have ended as late as the last skipped poll.
  const interruptedMs = INTERRUPTED_MS + options.standbySkippedPolls * IDLE_POLL_MS;
  const enqueue = serialQueue();
  const pollNow = () =>
    enqueue(async () => {
      const [process, metadata, isSealing] = [member.process(), metadataFile.current(), options.isSealing()];
      const syncSetChanges = options.syncSetChanges();
      const requestedAtMs = clock.nowMs();
      observed = await withTimeout(OBSERVE_MAX_MS, null, (timeoutSignal) => member.observe(timeoutSignal));
      lastRequestedAtMs = requestedAtMs;
      onObservation(observed, requestedAtMs);
      const isChangingSyncSet = syncSetChanges === null || syncSetChanges !== options.syncSetChanges();
      if (observed.kind === "known" && observed.value.replication?.source != null)
        streamedAtMs = requestedAtMs;
      const isEpochOpen = state().view?.epoch?.value.phase === "opened";
      const isReconnecting = isEpochOpen && requestedAtMs - streamedAtMs < interruptedMs;
      const activity = { isSealing, isChangingSyncSet, isReconnecting, cloneSource: options.cloneSource() };
      const report = memberReport(observed, metadata, process, activity);
      if (report.role !== "down") upAtMs = requestedAtMs;
      const isAliveButSlow =
        report.role === "down" && member.process() !== null && requestedAtMs - upAtMs < BUSY_MS;
      const promotionLimit = options.problems.promotionLimit();
      const flags = {
        ...(isAliveButSlow ? { isAliveButSlow } : {}),
        ...(promotionLimit === null ? {} : { promotionLimit }),
        ...options.logIntegrity.doubts(observed, process),
      };
      dispatch({ kind: "member", member: { ...report, ...flags } });
      nextObservation.resolve();
      if (!isStopped) nextObservation = Promise.withResolvers();
    });
  member.onExit(() => void pollNow());
  return {
    pollNow,
    observed: () => observed,
    requestedAtMs: () => lastRequestedAtMs,
    nextObservation: () => nextObservation.promise,
    async run(signal) {
      let revision = 0;
      let changedAtMs = clock.nowMs();
      while (!signal.aborted) {
        await pollNow();
        const storedEpoch = state().view?.epoch;
        if (storedEpoch != null && storedEpoch.revision !== revision) {
          revision = storedEpoch.revision;
          changedAtMs = clock.nowMs();
        }
        const isEpochStarting = storedEpoch != null && storedEpoch.value.phase !== "opened";
        const pollsQuickly = isEpochStarting && clock.nowMs() - changedAtMs < EPOCH_START_WINDOW_MS;
        // A promoted member polls fastest, to see its standbys catch up. Other progress is reported when an action
        // completes.
        const isPromoted = isEpochStarting && state().member.promotedEpoch === storedEpoch.value.epoch;
        const pauseMs = isPromoted ? WAITING_POLL_MS : EPOCH_START_POLL_MS;
        if (pollsQuickly) await clock.sleep(pauseMs, signal);
        else await coalescedSleep(clock, options.intervalMs ?? IDLE_POLL_MS, signal);
        for (
          let skipped = 0;
          skipped < options.standbySkippedPolls && isSettledStandby(state(), observed);
          skipped += 1
        )
          await coalescedSleep(clock, IDLE_POLL_MS, signal);
      }
      isStopped = true;
      nextObservation.resolve();
    },
  };
}
