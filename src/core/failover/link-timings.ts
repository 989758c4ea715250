// Derives every timeout that spans a link from the plan's links (docs/adr/0092), and the lease from the tolerance too
// (docs/adr/0093). Pure.
//
//   excess  = max(0, longest round trip with jitter − NEAR_ROUND_TRIP_MS)
//   timeout = its value for near sites + (round trips of the exchange) × excess
import { type HealthTiming, longestRoundTripMs, type Plan } from "../plan/plan.ts";
import type { LeaseTimings } from "./epoch-records.ts";
import {
  BASE_LEASE_TIMINGS,
  leaseDurationMs,
  leaseTimingsOf,
  lengthenedLease,
  planToleranceMs,
  TOLERANCE_MIN_MS,
} from "./lease-timings.ts";

/** The fixed timeouts allow for round trips up to this. A site behind a longer link is distant. */
export const NEAR_ROUND_TRIP_MS = 50;
/** The longest supported link. Antipodal data centres are about 350 ms apart. */
export const ROUND_TRIP_MAX_MS = 500;

/** Anything that is reached over a link, such as a peer or the store. */
export interface LinkDelay {
  /** By how much the round trip exceeds NEAR_ROUND_TRIP_MS. Absent if it does not. */
  readonly excessRoundTripMs?: number | undefined;
}

/** The delay of the plan's longest link. */
export function planDelay(plan: Pick<Plan, "links">): LinkDelay {
  const excessRoundTripMs = Math.ceil(longestRoundTripMs(plan) - NEAR_ROUND_TRIP_MS);
  return excessRoundTripMs > 0 ? { excessRoundTripMs } : {};
}

export const delayBetween = (plan: Plan, a: string, b: string): LinkDelay =>
  planDelay({
    links: plan.links.filter(({ between }) => a !== b && between.includes(a) && between.includes(b)),
  });

/** The most round trips that each exchange takes. */
const ROUND_TRIPS = {
  /** One message and its response, on an open connection. */
  message: 1,
  /** To the store's leader, and from there to a quorum. */
  renewal: 2,
  /** The same through another site's member. */
  storeWrite: 3,
  /** A linearizable read takes two, and etcd first finishes the read that is in flight. */
  storeRead: 4,
  /** A read, or a write and the one that settles its outcome. */
  storeRequest: 6,
  /** The TCP and TLS handshakes, and one request. */
  request: 3,
  /** A new connection to a database or etcd member, with TLS, the login and a few queries. */
  session: 12,
  /** A session that reads another site's MariaDB status: ten, four if the queries are repeated, and some to spare. */
  observation: 20,
  /** A standby checks its new source and connects to it, in up to three sessions. */
  follow: 36,
  /** A MariaDB replica finds that its account is locked, and follows its source again with the other one. */
  readmission: 72,
  /** An operator's request, for which an agent queries its peers, has them check each other, and writes to the store. */
  command: 30,
  /** mariadb-dump queries each table and routine separately, and a clone reads the schema twice before any data. */
  schemaDump: 2_000,
} as const;

/** Lengthens a timeout that suits near sites. */
export const linkTimeoutMs = (
  nearMs: number,
  exchange: keyof typeof ROUND_TRIPS,
  { excessRoundTripMs = 0 }: LinkDelay,
): number => nearMs + ROUND_TRIPS[exchange] * excessRoundTripMs;

/** The longest usual interval between two renewals, because the holder sends one only after the last has succeeded. */
export const renewalPeriodMs = (timings: LeaseTimings): number =>
  linkTimeoutMs(timings.renewalMs, "renewal", timings);

/** The round trips by which each of the lease's timings grows. The silence covers three renewals and a retry. */
export const LEASE_ROUND_TRIPS = { ticketMs: 2, fenceMs: 3, silenceMs: 7 } as const;
/** With these, the fence usually stays open during an election in the store. A failover takes about as long anyway. */
const ELECTION_ROUND_TRIPS = 9;
/** A renewal is repeated about eight times while it is in flight, however long that is. */
const RETRY_ROUND_TRIPS = 1 / 4;

type LeasePlan = Pick<Plan, "links" | "strategy" | "objectives">;

const failoverRpoMs = ({ objectives }: LeasePlan): number =>
  Math.min(
    ...objectives
      .filter(({ survive }) => survive === "site" || survive === "region")
      .map(({ recoveryPointMs }) => recoveryPointMs),
  );

/** An isolated asynchronous primary acknowledges writes until its lease ends, so the lease may take only half of the RPO. */
const affordableGrowthMs = (plan: LeasePlan): number =>
  plan.strategy.acknowledgements === 0
    ? Math.max(0, failoverRpoMs(plan) / 2 - leaseDurationMs(BASE_LEASE_TIMINGS))
    : Infinity;

/** The lease that the links need. */
function linkLease(plan: LeasePlan, excessMs: number): LeaseTimings {
  const { ticketMs, fenceMs, silenceMs } = LEASE_ROUND_TRIPS;
  const affordableMs = affordableGrowthMs(plan);
  // With a longer lease, `whenBehind` would stop all writes. `linkProblems` reports the shorter one.
  const coveredMs =
    plan.strategy.whenBehind === undefined
      ? excessMs
      : Math.min(excessMs, Math.floor(affordableMs / (ticketMs + fenceMs)));
  const spareMs = Math.max(0, Math.floor(affordableMs - (ticketMs + fenceMs) * coveredMs));
  const lease = BASE_LEASE_TIMINGS;
  return {
    ...lease,
    ticketMs: lease.ticketMs + ticketMs * coveredMs,
    fenceMs: lease.fenceMs + fenceMs * coveredMs + Math.min(spareMs, ELECTION_ROUND_TRIPS * excessMs),
    silenceMs: lease.silenceMs + silenceMs * excessMs,
  };
}

/**
 * The estimated loss of a failover is the standby's lag plus the lease, so a longer lease leaves less of the RPO objective
 * for lag. The tolerance may take a tenth of what remains after two leases, and nothing if snapshots need the objective.
 */
function toleratedGrowthMs(plan: LeasePlan, toleranceMs: number, lease: LeaseTimings): number {
  const { strategy } = plan;
  const [growthMs, rpoMs] = [toleranceMs - TOLERANCE_MIN_MS, failoverRpoMs(plan)];
  if (strategy.acknowledgements !== 0 && rpoMs === 0) return growthMs;
  if ("volume" in strategy && strategy.volume.everyMs !== undefined) return 0;
  return Math.min(growthMs, Math.max(0, rpoMs - 2 * leaseDurationMs(lease)) / 10);
}

/** Lasts about as long as the silence, so that it adds nothing to the RTO, or longer if the links need it. */
function defaultLease(plan: LeasePlan, excessMs: number): LeaseTimings {
  const needed = linkLease(plan, excessMs);
  const tolerated = lengthenedLease(
    toleratedGrowthMs(plan, planToleranceMs(plan) ?? TOLERANCE_MIN_MS, needed),
  );
  return {
    ...tolerated,
    ticketMs: tolerated.ticketMs + needed.ticketMs - BASE_LEASE_TIMINGS.ticketMs,
    fenceMs: Math.max(tolerated.fenceMs, needed.fenceMs),
    silenceMs: needed.silenceMs,
  };
}

/**
 * The timings with which a plan's agents run. A plan that has `lease` keeps those values. Agents need not agree on any of
 * them, because a site that takes over waits for the lengths in the holder's lease record.
 */
export function planLeaseTimings(plan: LeasePlan): LeaseTimings {
  const { excessRoundTripMs } = planDelay(plan);
  const toleranceMs = planToleranceMs(plan);
  const { lease = defaultLease(plan, excessRoundTripMs ?? 0) } = plan.strategy;
  const nearTimings = leaseTimingsOf({ lease, ...(toleranceMs === undefined ? {} : { toleranceMs }) });
  if (excessRoundTripMs === undefined) return nearTimings;
  const { silenceMs: nearSilenceMs, stuckMs } = nearTimings;
  const growthMs = LEASE_ROUND_TRIPS.silenceMs * excessRoundTripMs;
  const timings = {
    ...lease,
    excessRoundTripMs,
    retryMs: lease.retryMs + Math.floor(RETRY_ROUND_TRIPS * excessRoundTripMs),
    stuckMs: stuckMs + growthMs,
  };
  if (toleranceMs === undefined) return timings;
  const toleratedMs = linkTimeoutMs(nearSilenceMs, "renewal", timings);
  return { ...timings, silenceMs: Math.max(toleratedMs, BASE_LEASE_TIMINGS.silenceMs + growthMs) };
}

/** A health check connects and sends its request. To a distant site, the TLS handshake no longer fits into the slack. */
export function healthTimingFor(
  plan: Pick<Plan, "links" | "clientRoundTripMs">,
  minimum: HealthTiming,
): HealthTiming {
  const roundTrips = planDelay(plan).excessRoundTripMs === undefined ? 2 : ROUND_TRIPS.request;
  const neededMs =
    Math.ceil((roundTrips * (plan.clientRoundTripMs + longestRoundTripMs(plan))) / 50 + 1) * 50;
  if (minimum.timeoutMs >= neededMs) return minimum;
  return { ...minimum, timeoutMs: neededMs, intervalMs: Math.max(minimum.intervalMs, neededMs) };
}

// Chooses the store's election timings. With the shortest tolerance, the primary's fence closes after 0.6 s without a renewal, and the
// two surviving members sometimes split the vote and need a second election: 7 times in 60 measured partitions.

const ELECTION_MIN_MS = 150;
/** A longer lease allows a longer election timeout, in the proportion of the default lease: 150 ms of 600 ms - 200 ms. */
const LEASE_SHARE = 3 / 8;
/** The limit for that: the election timeout of the longest default lease. */
const ELECTION_RELAXED_MS = 1_350;
/** A relaxed heartbeat is still within the shortest election timeout, which a member with an older plan may have. */
const HEARTBEAT_RELAXED_MS = 100;
/** A pre-vote and a vote take one round trip each. The rest allows for the members' disk writes. */
const ELECTION_TIMEOUT_ROUND_TRIPS = 5;
/**
 * The fewest heartbeats per election timeout. A member without a leader waits a random time between one and two election timeouts,
 * which etcd counts in whole heartbeats. More heartbeats therefore make split votes rarer.
 */
const HEARTBEATS = 6;

/**
 * Returns the store's timings. A plan's `heartbeat` and `electionTimeout` apply only to an etcd workload, and are
 * ignored here.
 */
export function storeTimings(plan: LeasePlan): {
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
} {
  const { fenceMs, silenceMs, renewalMs } = planLeaseTimings({ ...plan, links: [] });
  const affordableMs = Math.min(
    ELECTION_RELAXED_MS,
    (Math.min(fenceMs, silenceMs) - renewalMs) * LEASE_SHARE,
  );
  const neededMs = Math.max(ELECTION_MIN_MS, ELECTION_TIMEOUT_ROUND_TRIPS * longestRoundTripMs(plan));
  const heartbeatMs = Math.ceil(
    Math.max(neededMs / HEARTBEATS, Math.min(HEARTBEAT_RELAXED_MS, affordableMs / HEARTBEATS)),
  );
  const heartbeatCount = Math.max(HEARTBEATS, Math.floor(affordableMs / heartbeatMs));
  return { heartbeatMs, electionTimeoutMs: heartbeatCount * heartbeatMs };
}
