// Defines the lease's default timings and limits, and how timings change at run time. Late renewals are caused by
// contention on the store's disk, not by CPU load (docs/explanation/benchmarks.md), so shorter leases need a dedicated
// disk for the store.
import type { LeaseRecord, LeaseTimings } from "./epoch-records.ts";
import type { Strategy } from "../plan/plan.ts";

export const DEFAULT_LEASE_TIMINGS: LeaseTimings = {
  ticketMs: 400,
  fenceMs: 600,
  marginMs: 50,
  renewalMs: 200,
  retryMs: 60,
  silenceMs: 700,
  stuckMs: 2_000,
  proofOfLifeMs: 3_000,
};

/** The shortest timings, allowed only if the store has a dedicated disk. */
export const SHORTEST_LEASE_TIMINGS: LeaseTimings = {
  ...DEFAULT_LEASE_TIMINGS,
  ticketMs: 200,
  fenceMs: 250,
  marginMs: 25,
  renewalMs: 100,
  silenceMs: 360,
};

export const TOLERANCE_MAX_MS = 60_000;

/** The shortest silence that indicates a site failure rather than one slow write to the store. */
const threeRenewalsMs = ({ renewalMs, retryMs }: LeaseTimings): number => renewalMs * 3 + retryMs;

/**
 * The timings for near sites; `planLeaseTimings` also allows for the links. A stall can begin just before a renewal is due, so silence = tolerance + renewal; the default
 * silence is a tolerance of 0.5 s. A tolerance never changes ticket, fence or margin, which bound the time in which bytes pass.
 */
export function leaseTimingsOf({
  lease = DEFAULT_LEASE_TIMINGS,
  toleranceMs,
}: Pick<Strategy, "lease" | "toleranceMs">): LeaseTimings {
  const minimumMs = threeRenewalsMs(lease);
  return {
    ...lease,
    silenceMs:
      toleranceMs === undefined ? lease.silenceMs : Math.max(toleranceMs + lease.renewalMs, minimumMs),
    stuckMs: Math.max(lease.stuckMs, minimumMs),
  };
}

/** A standby that makes no progress for this long leaves the synchronous set (docs/explanation/failover.md). */
export const STANDBY_STALLED_MS = 2_000;

const STALL_GRACE_MS = 200;

/**
 * How much longer the silence may last if the primary's agent is known to be stalled rather than down. The grace period
 * ends before the lease does, which a new primary has to wait for anyway.
 */
export const stallGraceMs = (timings: LeaseTimings): number =>
  Math.max(0, Math.min(STALL_GRACE_MS, leaseDurationMs(timings) - timings.silenceMs));

/** Covers the grace, a renewal that arrives at its very end, and the confirm that follows. */
const LAST_RENEWAL_MS = 350;

/** How long after the last confirmation the fence drops its epoch's packets, before it resets their connections. */
export const fenceHoldMs = ({ fenceMs, silenceMs }: Pick<LeaseTimings, "fenceMs" | "silenceMs">): number =>
  Math.max(fenceMs, silenceMs + LAST_RENEWAL_MS);

/** Returns a lease that has not been renewed yet. */
export const newLease = (
  epoch: number,
  holder: string,
  { ticketMs, fenceMs, marginMs }: Pick<LeaseTimings, "ticketMs" | "fenceMs" | "marginMs">,
): LeaseRecord => ({
  epoch,
  holder,
  nonce: 0,
  ticketMs,
  fenceMs,
  marginMs,
  syncAgeMs: null,
  releasedTo: null,
});

const STUCK_BACKOFF_MAX = 32;

/**
 * How long the leader of a failover may be silent before another site restarts the failover. The timeout doubles with
 * each attempt. On slow machines, each restart would otherwise interrupt work that the next attempt needs, such as a
 * clone, and no failover would finish.
 */
export const failoverTimeoutMs = (
  { stuckMs }: Pick<LeaseTimings, "stuckMs">,
  abandonedFailovers = 0,
): number => stuckMs * Math.min(STUCK_BACKOFF_MAX, 2 ** abandonedFailovers);

const SILENCE_BACKOFF_MAX = 16;
/** Only this much of a silence is doubled, so false alarms add at most 30 s to any tolerance. */
const DOUBLED_MAX_MS = 2_000;

/** How long a primary may be silent. Each failover from a primary that was only slow lengthens the next wait. */
export const silenceTimeoutMs = ({ silenceMs }: Pick<LeaseTimings, "silenceMs">, falseAlarms = 0): number =>
  silenceMs + Math.min(silenceMs, DOUBLED_MAX_MS) * (Math.min(SILENCE_BACKOFF_MAX, 2 ** falseAlarms) - 1);

/**
 * The longest time that the fence stays open after a renewal was sent. The kernel enforces it
 * (docs/explanation/failover.md).
 */
export const leaseDurationMs = ({ ticketMs, fenceMs }: Pick<LeaseTimings, "ticketMs" | "fenceMs">): number =>
  ticketMs + fenceMs;

export const leaseWaitMs = (lease: Pick<LeaseTimings, "ticketMs" | "fenceMs" | "marginMs">): number =>
  leaseDurationMs(lease) + lease.marginMs;

/** Allows for 0.1% clock drift between two machines, and two ticks of a 100 Hz kernel timer. */
const requiredMarginMs = (timings: Pick<LeaseTimings, "ticketMs" | "fenceMs">): number =>
  Math.ceil(leaseDurationMs(timings) / 1_000 + 20);

/** Returns one message per problem. An empty list means that the timings are valid. */
export function leaseTimingProblems(timings: LeaseTimings, storeOnOwnDisk: boolean): string[] {
  const { ticketMs, fenceMs, marginMs, renewalMs, retryMs, silenceMs } = timings;
  const minimums = storeOnOwnDisk ? SHORTEST_LEASE_TIMINGS : { ticketMs: 300, fenceMs: 400, renewalMs: 100 };
  const exemption = storeOnOwnDisk ? "" : " unless the consensus store has a dedicated disk (storeDisk: own)";
  const rules: readonly (readonly [boolean, string])[] = [
    [
      ticketMs < minimums.ticketMs,
      `lease.ticket is ${ticketMs} ms, but must be at least ${minimums.ticketMs} ms${exemption}`,
    ],
    [
      fenceMs < minimums.fenceMs,
      `lease.fence is ${fenceMs} ms, but must be at least ${minimums.fenceMs} ms${exemption}`,
    ],
    [
      renewalMs < minimums.renewalMs,
      `lease.renewal is ${renewalMs} ms, but must be at least ${minimums.renewalMs} ms`,
    ],
    [
      marginMs < requiredMarginMs(timings),
      `lease.margin is ${marginMs} ms, but must be at least ${requiredMarginMs(timings)} ms to cover clock drift during a lease of ${leaseDurationMs(timings)} ms`,
    ],
    [
      retryMs > renewalMs,
      `the retry interval of ${retryMs} ms is longer than lease.renewal (${renewalMs} ms)`,
    ],
    [
      renewalMs + 2 * retryMs > fenceMs,
      "a single lost renewal would fence the primary: raise lease.fence or lower lease.renewal",
    ],
    [renewalMs * 2 > ticketMs + fenceMs, "the lease (ticket + fence) is shorter than two renewal intervals"],
    [
      silenceMs < threeRenewalsMs(timings),
      `lease.silence is ${silenceMs} ms, too short for three renewals: a slow consensus store would be mistaken for a site failure`,
    ],
  ];
  return rules.filter(([isViolated]) => isViolated).map(([, message]) => message);
}
