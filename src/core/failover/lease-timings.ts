// Defines the lease's default timings and limits, and how timings change at run time. Late renewals are caused by
// contention on the store's disk, not by CPU load (docs/explanation/benchmarks.md), so shorter leases need a dedicated
// disk for the store.
import type { LeaseRecord, LeaseTimings } from "./epoch-records.ts";
import type { Plan, Strategy } from "../plan/plan.ts";

/** The timings of the shortest tolerance, and the defaults of the keys in `spec.strategy.lease`. */
export const BASE_LEASE_TIMINGS: LeaseTimings = {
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
  ...BASE_LEASE_TIMINGS,
  ticketMs: 200,
  fenceMs: 250,
  marginMs: 25,
  renewalMs: 100,
  silenceMs: 360,
};

export const TOLERANCE_MIN_MS = 500;
export const TOLERANCE_MAX_MS = 60_000;
const DEFAULT_TOLERANCE_MAX_MS = 5_000;

/** A fifth of the strictest RTO objective, between 500 ms and 5 s (docs/adr/0093). */
export function defaultToleranceMs({ objectives }: Pick<Plan, "objectives">): number {
  const shareMs = Math.floor(Math.min(...objectives.map(({ recoveryTimeMs }) => recoveryTimeMs)) / 5);
  return Math.min(DEFAULT_TOLERANCE_MAX_MS, Math.max(TOLERANCE_MIN_MS, shareMs));
}

/** The tolerance with which a plan runs. Undefined if only its `lease` decides, or if it has no standby to fail over to. */
export function planToleranceMs(plan: Pick<Plan, "strategy" | "objectives">): number | undefined {
  const { lease, toleranceMs } = plan.strategy;
  const hasDefault = lease === undefined && !["backup-restore", "distributed"].includes(plan.strategy.kind);
  return toleranceMs ?? (hasDefault ? defaultToleranceMs(plan) : undefined);
}

/**
 * The lease of a tolerance of 5 s. The renewal interval stays well below the silence of 700 ms, which a standby with
 * release 0.1.0 or an older plan may have.
 */
const LONGEST_LEASE = { ticketMs: 1_500, fenceMs: 4_000, renewalMs: 400, retryMs: 200 } as const;

/** Returns the default lease lengthened by `growthMs`, but at most the longest one. */
export function lengthenedLease(growthMs: number): LeaseTimings {
  const share = Math.min(
    1,
    growthMs / (leaseDurationMs(LONGEST_LEASE) - leaseDurationMs(BASE_LEASE_TIMINGS)),
  );
  const grown = (key: keyof typeof LONGEST_LEASE): number =>
    BASE_LEASE_TIMINGS[key] + Math.floor(share * (LONGEST_LEASE[key] - BASE_LEASE_TIMINGS[key]));
  return {
    ...BASE_LEASE_TIMINGS,
    ticketMs: grown("ticketMs"),
    fenceMs: grown("fenceMs"),
    renewalMs: grown("renewalMs"),
    retryMs: grown("retryMs"),
  };
}

/** The shortest silence that indicates a site failure rather than one slow write to the store. */
const threeRenewalsMs = ({ renewalMs, retryMs }: LeaseTimings): number => renewalMs * 3 + retryMs;

/**
 * The timings as written, which are the shortest that a plan can have: `planLeaseTimings` also allows for the objectives
 * and the links. A stall can begin just before a renewal is due, so silence = tolerance + renewal.
 */
export function leaseTimingsOf({
  lease = BASE_LEASE_TIMINGS,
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
