// Estimates the loss of the primary's site for the strategies that replicate to a standby.
import type { FailoverStrategy, Plan } from "../../core/plan/plan.ts";
import { allowedLossMs } from "../../failover/state-machine/data-loss/loss-budget.ts";
import { enforcedRegionsOf, sharesRegion } from "../../failover/state-machine/regions.ts";
import type { EngineFacts } from "../contract.ts";
import type {
  CommitLatencyEstimate,
  EstimateOptions,
  PredictionCase,
  RecoveryEstimate,
  RpoEstimate,
} from "../estimate.ts";
import { estimateRto, noLoss, primaryOf, siteLossOf, streamingRpo } from "./estimate.ts";
import { predictFailover, type StartupTerms } from "./failover-prediction.ts";

export function estimateFailover(
  plan: Plan<FailoverStrategy>,
  engine: EngineFacts,
  options?: EstimateOptions,
  startup?: StartupTerms,
): RecoveryEstimate {
  const outage = (predictionCase: PredictionCase) => predictFailover(plan, engine, predictionCase, startup);
  const blockingTerm = outage("expected").terms.find(({ ms }) => !Number.isFinite(ms));
  return {
    site: primaryOf(plan).site,
    rto: estimateRto(siteLossOf(plan, outage), options),
    decision: plan.strategy.trigger,
    rpo: replicationRpo(plan),
    commitLatency: commitLatency(plan),
    restore: null,
    assumptions: [blockingTerm?.because ?? "the new primary has little left to replay"],
  };
}

function replicationRpo(plan: Plan<FailoverStrategy>): RpoEstimate {
  const { strategy, objectives } = plan;
  if (strategy.acknowledgements > 0)
    return noLoss("a commit is acknowledged only after a standby has flushed it");
  const streaming = streamingRpo(plan, primaryOf(plan).links);
  const worstMs = allowedLossMs(objectives);
  if (strategy.whenBehind !== "block" || worstMs === 0) return streaming;
  return {
    expectedMs: Math.min(worstMs, streaming.expectedMs ?? worstMs),
    worstMs,
    because: "unreplicated writes are lost; writers are blocked before the lag exceeds the RPO objective",
  };
}

function commitLatency(plan: Plan<FailoverStrategy>): CommitLatencyEstimate {
  const { acknowledgements } = plan.strategy;
  const { site, links } = primaryOf(plan);
  const regions = enforcedRegionsOf(plan);
  const slowestLink = links
    .filter(({ between }) => !sharesRegion(regions, ...between))
    .slice(0, acknowledgements)
    .at(-1);
  if (slowestLink === undefined) return { addedMs: 0, because: "commits do not wait for another site" };
  const standby = slowestLink.between.find((name) => name !== site);
  const standbyText =
    acknowledgements === 1 ? "the nearest standby" : `the farthest of ${acknowledgements} standbys`;
  const regionText = regions === undefined ? "" : " outside its region";
  return {
    addedMs: slowestLink.roundTripMs,
    because: `one round trip from ${site} to ${standby}, ${standbyText}${regionText}`,
  };
}
