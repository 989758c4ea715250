// Wires together the lease and what depends on it. Clients may write while the lease is renewed and the lag is
// acceptable, and may read from a standby that follows the primary. The synchronous set is maintained here too.
import { hasUserDatabases, type Plan, READERS_LAG_MAX_MS } from "../../../core/plan/plan.ts";
import type { OutlastError } from "../../../core/outcome.ts";
import { fenceHoldMs, leaseDurationMs, leaseWaitMs } from "../../../core/failover/lease-timings.ts";
import { renewalPeriodMs } from "../../../core/failover/link-timings.ts";
import { binlogResetProblem } from "../../../engines/shared/binlog-reset.ts";
import { THROTTLING_LOG_SAMPLES_MAX, LOG_SAMPLES_MAX } from "../../state-machine/data-loss/primary-log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import type { MemberPoller } from "../member/poller.ts";
import { mayRenewLease } from "../readiness/write-failures.ts";
import { startGrantRequests } from "./grant-requests.ts";
import { type HolderActions, startHolderActions } from "./holder-actions.ts";
import { trackLeaseLapses } from "./lapses.ts";
import { type LogPublisher, startLogPublisher } from "./log-publisher.ts";
import { allowedLossMs } from "../../state-machine/data-loss/loss-budget.ts";
import type { NonceSource } from "./nonces.ts";
import { NO_STALLS, recordRenewal, stallProblems, recordLeaseEnd } from "./stalls.ts";
import { startSynchronousSet } from "./synchronous-set.ts";
import { type ReadGate, startReadGate } from "./read-gate.ts";
import { startWriteGate } from "./write-gate.ts";
import { startFenceMonitor } from "./fence-monitor.ts";

export interface LeaseServicesOptions extends AgentContext {
  /** The full plan, for the database ownership and the RPO objective. */
  readonly fullPlan: Plan;
  readonly poller: MemberPoller;
  readonly nonces: NonceSource;
  /** The epoch in which this site keeps failing to be promoted, if any. */
  readonly abandonedEpoch: () => number | null;
  /** A standby that lags by more than this is not added to the synchronous set. */
  readonly maxHealthyLag: number;
  readonly reloadsAtOnce?: boolean;
  readonly discardsUnappliedLog?: boolean;
  /** Ends the renewals and the admission of readers, which outlast `signal` while the agent is being replaced. */
  readonly fenceSignal: AbortSignal;
  readonly onOpened: () => void;
  readonly onFenceGone: (error: OutlastError) => void;
}

export interface LeaseServices extends Pick<HolderActions, "perform" | "lastConfirmation"> {
  /** Closes the fence, whichever epoch is held. */
  close(): void;
  readonly endReads: ReadGate["end"];
  /** Whether this standby admits read-only clients, or null if it has no read-only port. */
  acceptsReaders(): boolean | null;
  readonly readsWithoutPrimary: ReadGate["readsWithoutPrimary"];
  /** Records an observation of the local member, whose log position the renewals publish. */
  readonly recordObservation: LogPublisher["recordObservation"];
  /** Explains why writers are throttled or blocked, or returns null if they are not. */
  throttleReason(): string | null;
  /** How often the lease has lapsed since the agent started. */
  lapseCount(): number;
  run(): Promise<unknown>;
  /** Runs until `fenceSignal` aborts. */
  admitReaders(): Promise<unknown>;
}

/** An allowance for the time between measuring the lag and sending the renewal that relies on it. */
const PUBLISH_DELAY_MS = 50;
const LAPSE_CHECK_MS = 300;

export function startLeaseServices(options: LeaseServicesOptions): LeaseServices {
  const { site, plan, fullPlan, fence, storeClient, authors, member, poller, nonces, decisions } = options;
  const { problems, clock, log, signal } = options;
  const { timings, whenBehind } = plan;
  const rpoObjectiveMs = allowedLossMs(fullPlan.objectives);
  const defaultSamplesMax = whenBehind === null ? LOG_SAMPLES_MAX : THROTTLING_LOG_SAMPLES_MAX;
  const logPublisher = startLogPublisher(
    site,
    timings,
    plan.policy.logSamplesMax ?? defaultSamplesMax,
    rpoObjectiveMs,
  );
  const isStoredAsSynchronous = () => (decisions.state().view?.opened?.value.acknowledgements ?? 0) > 0;
  const writeGate = startWriteGate({
    site,
    plan,
    rpoObjectiveMs,
    excessRoundTripMs: timings.excessRoundTripMs,
    leaseMs: leaseWaitMs(timings) + PUBLISH_DELAY_MS,
    logPublisher,
    isDegraded: () => decisions.state().view?.opened?.value.degraded === true,
    isStoredAsSynchronous,
    member,
    observed: poller.observed,
    clock,
    log,
    signal,
  });
  const lapseCount = trackLeaseLapses({ fenceMs: timings.fenceMs, holdMs: fenceHoldMs(timings) }, log);
  const isRenewalOverdue = () => lapseCount.isOverdue(clock.nowMs(), 3 * renewalPeriodMs(timings));
  let stalls = NO_STALLS;
  async function watchLapses(): Promise<void> {
    while (!signal.aborted) {
      lapseCount.check(clock.nowMs());
      if (plan.trigger === "automatic")
        problems.report("stalls", stallProblems(stalls, timings, clock.nowMs()));
      problems.report("grants", grantRequests.problems());
      await coalescedSleep(clock, LAPSE_CHECK_MS, signal);
    }
  }
  const synchronousSet = startSynchronousSet({
    ...options,
    author: authors.quorum,
    isRenewalOverdue,
  });
  // The store cannot record what is acknowledged on grants, so the loss of a later failover needs a limit that is known beforehand.
  const grantedLossMs = plan.hasStandbys ? rpoObjectiveMs : null;
  const grantRequests = startGrantRequests({
    ...options,
    signal: options.fenceSignal,
    lastConfirmation: () => holderActions.lastConfirmation(),
    obstacle() {
      if (isStoredAsSynchronous())
        return synchronousSet.hasUnrecordedWrites()
          ? "its standbys may lack commits, and it cannot record that"
          : null;
      const lossMs = logPublisher.worstLagMs(clock.nowMs()) + leaseWaitMs(timings);
      return lossMs > (grantedLossMs ?? Infinity)
        ? "commits wait for no standby, and one lags too much for the RPO objective"
        : null;
    },
  });
  const holderActions = startHolderActions({
    fence,
    storeClient,
    author: authors.renewals,
    // A response that is too late for its ticket still gives the revision that the next renewal must compare.
    responseTimeoutMs: leaseDurationMs(timings),
    extraWrites: ({ epoch, nonce }, nowMs, opensFence) =>
      logPublisher.writes(epoch, nowMs, opensFence, { afterNonce: nonce, lossMs: grantedLossMs }),
    grantRequests,
    // A retired agent can no longer record that its standbys may lack commits.
    withholdsTicket: () =>
      writeGate.evaluate() === "stopped" ||
      (signal.aborted && isStoredAsSynchronous() && synchronousSet.hasUnrecordedWrites()),
    lapseCount: {
      ...lapseCount,
      recordConfirmation(epoch, atMs) {
        lapseCount.recordConfirmation(epoch, atMs);
        stalls = recordRenewal(stalls, timings, epoch, atMs);
      },
      recordEnd(nowMs) {
        lapseCount.recordEnd(nowMs);
        stalls = recordLeaseEnd(stalls, timings, nowMs);
      },
    },
    clock,
    log,
    signal: options.fenceSignal,
    dispatch: decisions.dispatch,
    onOpened: options.onOpened,
  });
  const readGate = startReadGate({
    fence,
    state: decisions.state,
    observed: poller.observed,
    maximumLagMs: fullPlan.balancer.readers?.maximumLagMs ?? READERS_LAG_MAX_MS,
    stalenessWithoutPrimaryMs: fullPlan.strategy.readOnlyWithoutQuorumMs,
    clock,
    log,
    signal: options.fenceSignal,
  });
  const fenceMonitor = startFenceMonitor({ ...options, onBeyondRepair: options.onFenceGone });
  return {
    perform(action, ...more) {
      const { phase, epoch } = decisions.state().view?.epoch?.value ?? {};
      // A serving primary keeps its lease, because a failover is not safe from a fence that may not close.
      const mayLead = () =>
        !signal.aborted && fenceMonitor.passesSelfTest() && options.abandonedEpoch() !== epoch;
      const mayRenew = () => mayRenewLease(phase, problems) && (phase === "opened" || mayLead());
      if (action.do !== "renew" || mayRenew()) holderActions.perform(action, ...more);
    },
    lastConfirmation: holderActions.lastConfirmation,
    close: () => holderActions.perform({ do: "close", epoch: 0 }, 0),
    endReads: readGate.end,
    acceptsReaders: () => (hasUserDatabases(fullPlan) ? readGate.acceptsReaders() : null),
    readsWithoutPrimary: readGate.readsWithoutPrimary,
    recordObservation(reading, requestedAtMs, state) {
      logPublisher.recordObservation(reading, requestedAtMs, state);
      const resetFrom = logPublisher.resetFrom();
      const isReported =
        reading.kind === "known" &&
        reading.value.problems?.some(({ code }) => code === "BINLOG_RESET") === true;
      problems.report(
        "log-position",
        resetFrom === null || isReported ? [] : [binlogResetProblem(resetFrom)],
      );
    },
    throttleReason: writeGate.throttleReason,
    lapseCount: lapseCount.count,
    // The ledger's readers use its front-end instead, except in a partition table that tests this port.
    admitReaders: async () =>
      hasUserDatabases(fullPlan) || fullPlan.strategy.readOnlyWithoutQuorumMs !== undefined
        ? await readGate.run()
        : null,
    run: () =>
      Promise.all([
        writeGate.run(),
        watchLapses(),
        synchronousSet.run(),
        fenceMonitor.run(),
        nonces.keepAhead(decisions.state, problems, clock, signal),
      ]),
  };
}
