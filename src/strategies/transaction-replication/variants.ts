// Lays out synchronous and asynchronous transaction replication on another plan's sites.
import { dataSites, type EngineKind, type Plan, type Site } from "../../core/plan/plan.ts";
import {
  asDataSite,
  failoverSettings,
  hasPrimary,
  NEEDS_TWO_SITES,
  REFERENCE_PRIMARY_ENGINE,
  type StrategyVariant,
  type VariantLayout,
} from "../shared/variant.ts";
import { ENFORCED_SITES_MAX } from "./region-rules.ts";

const KIND = "transaction-replication";

/** A program has a primary, but no replication of its own. */
const engineFor = (engine: EngineKind): EngineKind =>
  hasPrimary(engine) && engine !== "program" ? engine : REFERENCE_PRIMARY_ENGINE;

/** A witness that makes the number of voters even adds no fault tolerance. */
function withoutIdleWitness(sites: readonly Site[]): readonly Site[] {
  const idleWitness =
    sites.length > 2 && sites.length % 2 === 0 ? sites.findLast(({ witness }) => witness) : undefined;
  return sites.filter((site) => site !== idleWitness);
}

function layOut(base: Plan, isSynchronous: boolean): VariantLayout | string {
  if (base.sites.length < 2) return NEEDS_TWO_SITES;
  const sites = withoutIdleWitness(base.sites.map((site): Site => (site.witness ? site : asDataSite(site))));
  const settings = failoverSettings(base, sites);
  if (!isSynchronous) return { sites, strategy: { kind: KIND, acknowledgements: 0, ...settings } };
  // A commit must reach a site that does not fail together with the primary.
  const mustSurviveRegion = base.objectives.some(({ survive }) => survive === "region");
  const regions = Map.groupBy(dataSites({ sites }), ({ region }) => region);
  const mustLeaveRegion = mustSurviveRegion && regions.size > 1 && regions.size < settings.candidates.length;
  const enforcesRegions = mustLeaveRegion && sites.length <= ENFORCED_SITES_MAX;
  const largestRegion = Math.max(...[...regions.values()].map(({ length }) => length));
  const hasTooFewLeft = (enforcesRegions ? regions.size : settings.candidates.length) < 3;
  return {
    sites,
    strategy: {
      kind: KIND,
      acknowledgements: mustLeaveRegion && !enforcesRegions ? largestRegion : 1,
      ...(enforcesRegions ? ({ acknowledgeFrom: "other-regions" } as const) : {}),
      ...settings,
      ...(hasTooFewLeft ? ({ whenReplicaLost: "continue" } as const) : {}),
    },
  };
}

export const TRANSACTION_VARIANTS = [
  {
    id: "transaction-synchronous",
    title: "Transaction replication, synchronous",
    usualObjective: { recoveryTimeMs: 10_000, recoveryPointMs: 0 },
    matches: ({ strategy }) => strategy.kind === KIND && strategy.acknowledgements > 0,
    engineFor,
    layOut: (base) => layOut(base, true),
  },
  {
    id: "transaction-asynchronous",
    title: "Transaction replication, asynchronous",
    usualObjective: { recoveryTimeMs: 10_000, recoveryPointMs: 5_000 },
    matches: ({ strategy }) => strategy.kind === KIND && strategy.acknowledgements === 0,
    engineFor,
    layOut: (base) => layOut(base, false),
  },
] as const satisfies readonly StrategyVariant[];
