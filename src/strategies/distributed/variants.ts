// Lays out a distributed workload with strong or eventual consistency on another plan's sites.
import { replicaQuorumOf } from "../../core/plan/consistency-level.ts";
import type { EngineKind, Plan } from "../../core/plan/plan.ts";
import { engineFacts } from "../../engines/table.ts";
import {
  asDataSite,
  NEEDS_TWO_SITES,
  sitesByPreference,
  type StrategyVariant,
  type VariantLayout,
} from "../shared/variant.ts";

const KIND = "distributed";

const hasLevels = (engine: EngineKind): boolean => "hasConsistencyLevels" in engineFacts(engine);

function consistencyOf(engine: EngineKind): "strong" | "eventual" | null {
  const facts = engineFacts(engine);
  return facts.strategy === KIND ? facts.consistency : null;
}

const electsLeader = ({ strategy }: Plan): boolean =>
  strategy.kind === KIND && strategy.consistency === "strong";

/** A consistency level that waits for a majority makes an eventually consistent engine strong. */
const isStrong = (plan: Plan): boolean =>
  electsLeader(plan) || replicaQuorumOf(plan).consistency === "strong";

function layOutStrong(base: Plan): VariantLayout | string {
  const { length } = base.sites;
  if (length < 3)
    return `a quorum that survives the loss of a site needs 3 sites, and the plan has ${length}`;
  // An even member adds no fault tolerance.
  const sites = sitesByPreference(base)
    .slice(0, length % 2 === 0 ? -1 : length)
    .map(asDataSite);
  return hasLevels(base.workload.engine)
    ? { sites, strategy: { kind: KIND, consistency: "eventual", level: "QUORUM" } }
    : { sites, strategy: { kind: KIND, consistency: "strong" } };
}

function layOutEventual(base: Plan): VariantLayout | string {
  if (base.sites.length < 2) return NEEDS_TWO_SITES;
  const facts = engineFacts(base.workload.engine);
  const sites = sitesByPreference(base)
    .slice(0, "siteCountRange" in facts ? facts.siteCountRange[1] : base.sites.length)
    .map(asDataSite);
  const resolution = hasLevels(base.workload.engine)
    ? ({ level: "LOCAL_ONE" } as const)
    : ({ conflicts: "newest-wins" } as const);
  return { sites, strategy: { kind: KIND, consistency: "eventual", ...resolution } };
}

/** etcd's documentation recommends ten heartbeats per election timeout. */
const HEARTBEATS_PER_ELECTION = 10;

/** Beyond this, more checks must fail instead, so that a site that returns is still noticed soon. */
const CHECK_INTERVAL_MAX_MS = 1_000;

/** The balancer's health checks span the tolerance, and so does the election timeout of an engine that has a leader. */
function withTolerance(plan: Plan, toleranceMs: number): Plan {
  const { timing } = plan.balancer;
  const spreadMs = Math.min(CHECK_INTERVAL_MAX_MS, Math.floor(toleranceMs / timing.fall));
  const intervalMs = Math.max(timing.intervalMs, spreadMs);
  const timeoutMs = Math.max(timing.timeoutMs, intervalMs);
  const fall = Math.max(timing.fall, Math.ceil(toleranceMs / intervalMs));
  const election = {
    electionTimeoutMs: toleranceMs,
    heartbeatMs: Math.floor(toleranceMs / HEARTBEATS_PER_ELECTION),
  };
  return {
    ...plan,
    workload: { ...plan.workload, ...(electsLeader(plan) ? election : {}) },
    balancer: { ...plan.balancer, timing: { ...timing, intervalMs, timeoutMs, fall } },
  };
}

export const DISTRIBUTED_VARIANTS = [
  {
    id: "distributed-strong",
    title: "Distributed, strong consistency",
    usualObjective: { recoveryTimeMs: 10_000, recoveryPointMs: 0 },
    matches: (plan) => plan.strategy.kind === KIND && isStrong(plan),
    engineFor: (engine) => (consistencyOf(engine) === "strong" || hasLevels(engine) ? engine : "etcd"),
    layOut: layOutStrong,
    withTolerance,
  },
  {
    id: "distributed-eventual",
    title: "Distributed, eventual consistency",
    usualObjective: { recoveryTimeMs: 10_000, recoveryPointMs: 5_000 },
    matches: (plan) => plan.strategy.kind === KIND && !isStrong(plan),
    engineFor: (engine) => (consistencyOf(engine) === "eventual" ? engine : "postgresql-pair"),
    layOut: layOutEventual,
    withTolerance,
  },
] as const satisfies readonly StrategyVariant[];
