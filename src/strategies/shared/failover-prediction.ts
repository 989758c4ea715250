// Predicts the recovery time of a workload with a primary from the plan's timings.
//
//    fault ─► detect ─► check the data loss ─► promote ─┐
//    fault ─► the old primary's lease expires ──────────┴─► first commit ─► route
import { longestLinkMs, type Plan, siteOf, type FailoverStrategy } from "../../core/plan/plan.ts";
import { leaseWaitMs, planToleranceMs, TOLERANCE_MIN_MS } from "../../core/failover/lease-timings.ts";
import { availableVoterCount, enforcedRegionsOf } from "../../failover/state-machine/regions.ts";
import type { EngineFacts, PredictedFault, RecoveryPredictor } from "../contract.ts";
import type { PredictedTerm, PredictionCase } from "../estimate.ts";
import { predictForClients } from "./client-prediction.ts";
import { primaryOf } from "./estimate.ts";
import {
  withoutRerouting,
  type Outage,
  routeTerm,
  term,
  totalMs,
  unpredictable,
  withRerouting,
} from "./prediction.ts";
import {
  planLeaseTimings,
  delayBetween,
  linkTimeoutMs,
  storeTimings,
} from "../../core/failover/link-timings.ts";

/**
 * From the opening of the fence to the first commit. No results file has this phase alone, but with it the model gives
 * 0.99 s until the first write, where bench/results/recovery.json has medians of 0.99 s and 1.06 s.
 */
const FIRST_COMMIT_MS = 35;
/**
 * With asynchronous replication, the time to estimate the data loss and reach the workflow's compare-and-swap. No results
 * file has this phase alone; it is part of the asynchronous volume's downtime in bench/results/volume-drills.json.
 */
const LOSS_ESTIMATE_MS = 800;

/**
 * With whenReplicaLost: continue, 2 s without progress, plus updating the store and then the synchronous standby names.
 */
const DEGRADE_MS = 3_000;
/** The part of that which already allows for an election in the store. */
const INCLUDED_ELECTION_MS = 500;
/** The lost standby may have led the store. Its 2 s then count from the end of the election, which takes up to two timeouts. */
const degradeMs = (plan: Plan<FailoverStrategy>): number =>
  DEGRADE_MS + Math.max(0, 2 * storeTimings(plan).electionTimeoutMs - INCLUDED_ELECTION_MS);

/** The longest link of the example plans, at which the engines' promotion times were measured. */
const MEASURED_LINK_MS = 14;
/** A promotion writes three epoch records and renews the lease once. This is a count; it has not been measured. */
const STORE_ROUND_TRIPS = 4;
/**
 * Between distant sites, the store's reads and the clients' first commit no longer hide behind local work. This count and the next
 * are rough: both were fitted to one PostgreSQL run of bench/distance.ts on a busy machine.
 */
const DISTANT_ROUND_TRIPS = 6;
/** A synchronous primary serves only once a standby has checked it, connected to it and flushed the promotion. */
const FOLLOW_ROUND_TRIPS = 26;

/** What a strategy does before the engine can be promoted, such as mounting a volume. */
export type StartupTerms = (predictionCase: PredictionCase) => readonly PredictedTerm[];

export const failoverPredictor =
  (plan: Plan<FailoverStrategy>, engine: EngineFacts, startup?: StartupTerms): RecoveryPredictor =>
  (fault, hitsPrimary, site, clients) => {
    const outage =
      withoutFailover(plan, fault, hitsPrimary, site) ??
      (plan.strategy.trigger === "automatic"
        ? predictFailover(plan, engine, "expected", startup, failedSitesOf(plan, fault, site))
        : unpredictable("promote", "automatic failover is not enabled"));
    return predictForClients(plan, outage, fault.effect, clients, "expected");
  };

const failedSitesOf = (plan: Plan, { domain }: PredictedFault, site: string): string[] =>
  plan.sites
    .filter(
      ({ name, region }) => name === site || (domain === "region" && region === siteOf(plan, site).region),
    )
    .map(({ name }) => name);

/** The standbys that could still acknowledge commits. */
const remainingVoterCount = (plan: Plan<FailoverStrategy>, failedSites: readonly string[]): number =>
  availableVoterCount(
    enforcedRegionsOf(plan),
    null,
    plan.strategy.candidates.filter((name) => !failedSites.includes(name)),
  );

/** Losing a standby causes no downtime while enough remain. Returns null if the fault requires a failover. */
function withoutFailover(
  plan: Plan<FailoverStrategy>,
  fault: PredictedFault,
  hitsPrimary: boolean,
  site: string,
): Outage | null {
  const { effect } = fault;
  const { acknowledgements: configuredStandbys, whenReplicaLost } = plan.strategy;
  if (effect === "workload-gone" || effect === "data-gone")
    return unpredictable("start", "all sites restart; the plan does not determine how long that takes");
  if (effect === "degraded") return withoutRerouting();
  if (hitsPrimary)
    return effect === "leader-gone"
      ? unpredictable(
          "start",
          "the primary restarts in place; the plan does not determine how long that takes",
        )
      : null;
  const requiredStandbys = whenReplicaLost === "continue" ? 0 : configuredStandbys;
  const remainingStandbys = remainingVoterCount(plan, failedSitesOf(plan, fault, site));
  if (remainingStandbys < requiredStandbys)
    return unpredictable(
      "wait",
      `commits wait for ${requiredStandbys} standbys, but only ${remainingStandbys} remain`,
    );
  const reason = "commits wait for a standby until it is removed from the synchronous set";
  return remainingStandbys < configuredStandbys
    ? withoutRerouting(term("wait", degradeMs(plan), reason))
    : withoutRerouting();
}

/** The primary's site leads the store if all other sites are distant (failover/agent/store/leader-placement.ts). */
function leadsStore(plan: Plan<FailoverStrategy>): boolean {
  const { site } = primaryOf(plan);
  return plan.sites.every(
    ({ name }) => name === site || delayBetween(plan, site, name).excessRoundTripMs !== undefined,
  );
}

/** If an operator starts the failover, the time counts from the operator's request. */
export function predictFailover(
  plan: Plan<FailoverStrategy>,
  engine: EngineFacts,
  predictionCase: PredictionCase,
  startup: StartupTerms = () => [],
  failedSites: readonly string[] = [primaryOf(plan).site],
): Outage {
  if (engine.strategy === "distributed") throw new RangeError(`${plan.workload.engine} has no primary`);
  const { strategy } = plan;
  // One standby becomes the primary, and the others must acknowledge its commits.
  if (
    strategy.whenReplicaLost !== "continue" &&
    remainingVoterCount(plan, failedSites) < strategy.acknowledgements
  )
    return unpredictable(
      "wait",
      "after the failover, too few synchronous standbys remain, so writes block until the failed site returns (spec.strategy.whenReplicaLost)",
    );
  const losesNeighbour = strategy.candidates.filter((name) => failedSites.includes(name)).length > 1;
  const lease = planLeaseTimings(plan);
  const isAutomatic = strategy.trigger === "automatic";
  // Silence and the lease count from the last renewal, which on average precedes the fault by half an interval.
  const elapsedMs = isAutomatic && predictionCase === "expected" ? lease.renewalMs / 2 : 0;
  const { excessRoundTripMs = 0 } = lease;
  const distanceMs =
    STORE_ROUND_TRIPS * Math.max(0, longestLinkMs(plan) - MEASURED_LINK_MS) +
    (DISTANT_ROUND_TRIPS + (strategy.acknowledgements > 0 ? FOLLOW_ROUND_TRIPS : 0)) * excessRoundTripMs;
  const detectReason = `the primary has not renewed its lease for ${lease.silenceMs} ms`;
  // The election runs during the part of the silence that the tolerance has added.
  const shortest = planLeaseTimings({ ...plan, strategy: { ...strategy, toleranceMs: TOLERANCE_MIN_MS } });
  const addedSilenceMs = planToleranceMs(plan) === undefined ? 0 : lease.silenceMs - shortest.silenceMs;
  const promotion = [
    ...(isAutomatic ? [term("detect", lease.silenceMs - elapsedMs, detectReason)] : []),
    ...(isAutomatic && leadsStore(plan)
      ? [
          term(
            "wait",
            Math.max(0, 2 * storeTimings(plan).electionTimeoutMs - addedSilenceMs),
            "the store's leader has failed with the primary, and another is elected",
          ),
        ]
      : []),
    ...(strategy.acknowledgements === 0
      ? [
          term(
            "check data loss",
            linkTimeoutMs(LOSS_ESTIMATE_MS, "storeRequest", lease),
            "the data loss is compared with the RPO objective",
          ),
        ]
      : []),
    ...(losesNeighbour && strategy.acknowledgeFrom !== undefined
      ? [term("wait", lease.renewalMs, "a standby in the old primary's region would be preferred")]
      : []),
    ...startup(predictionCase),
    term(
      "promote",
      engine.medianPromotionMs + distanceMs,
      "a standby is chosen, promoted and recorded in the store",
    ),
  ];
  return withRerouting(
    ...promotion,
    term(
      "fence",
      Math.max(0, leaseWaitMs(lease) - elapsedMs - totalMs(promotion)),
      `the rest of the old primary's lease (ticket ${lease.ticketMs} + fence ${lease.fenceMs} + margin ${lease.marginMs} ms)`,
    ),
    term("first commit", FIRST_COMMIT_MS, "the new primary opens its fence and commits"),
    routeTerm(plan, predictionCase),
  );
}
