// Defines a variant: one mode of a strategy, with the engine, sites and settings that it uses in place of another plan's.
import type { BackupSpec } from "../../core/backup.ts";
import {
  type EngineKind,
  type FailoverSettings,
  hasSingleVoter,
  isPromotable,
  type Objective,
  type Plan,
  type Site,
  type Strategy,
} from "../../core/plan/plan.ts";
import { engineFacts } from "../../engines/table.ts";

/** What a variant replaces in a plan. The first data site is the primary, if there is one. */
export interface VariantLayout {
  readonly sites: readonly Site[];
  readonly strategy: Strategy;
  readonly backup?: BackupSpec;
}

export interface StrategyVariant<Id extends string = string> {
  readonly id: Id;
  readonly title: string;
  /** Objectives that the variant meets with little data. A drill needs them to reach its end without an operator. */
  readonly usualObjective: Omit<Objective, "survive">;
  /** Whether the plan already uses this variant. */
  matches(plan: Plan): boolean;
  /** Returns `engine` if it has this mode, and otherwise a reference engine that has. */
  engineFor(engine: EngineKind): EngineKind;
  /** `base` already has the engine from `engineFor`. A string says why the sites do not allow the variant. */
  layOut(base: Plan): VariantLayout | string;
  /** Returns the plan that waits `toleranceMs` for a silent site. Absent if the lease does, which follows the objectives by itself. */
  readonly withTolerance?: (plan: Plan, toleranceMs: number) => Plan;
}

/** The engine that stands in for one without a primary and standbys. */
export const REFERENCE_PRIMARY_ENGINE: EngineKind = "postgresql";

export const hasPrimary = (engine: EngineKind): boolean =>
  engineFacts(engine).strategy === "transaction-replication";

export const strictestRpoMs = ({ objectives }: Plan): number =>
  Math.min(...objectives.map(({ recoveryPointMs }) => recoveryPointMs));

export function asDataSite({ witness: _w, promote: _p, applyDelayMs: _a, ...site }: Site): Site {
  return site;
}

/**
 * Orders the sites for a variant that uses only some of them: the plan's first candidate, then one site from each other
 * region, then the rest. Within that order, sites that the plan may promote come first.
 */
export function sitesByPreference({ sites, strategy }: Plan): Site[] {
  const candidates = strategy.candidates ?? [];
  const rank = (site: Site): number => {
    if (candidates.includes(site.name)) return candidates.indexOf(site.name);
    return sites.length + (site.witness === true ? 2 : isPromotable(site) ? 0 : 1);
  };
  const ranked = sites.toSorted((a, b) => rank(a) - rank(b));
  const isFirstInRegion = (site: Site): boolean =>
    ranked.find(({ region }) => region === site.region) === site;
  return [...ranked.filter(isFirstInRegion), ...ranked.filter((site) => !isFirstInRegion(site))];
}

/** Two data sites and, if the plan has a third site, a witness. */
export function pairWithWitness(base: Plan): Site[] {
  const ordered = sitesByPreference(base);
  const pair = ordered
    .toSorted((a, b) => Number(a.witness ?? false) - Number(b.witness ?? false))
    .slice(0, 2);
  const third = ordered.find((site) => !pair.includes(site));
  const witness: Site[] = third === undefined ? [] : [{ ...asDataSite(third), witness: true }];
  return [...pair.map(asDataSite), ...witness];
}

export const NEEDS_TWO_SITES = "it needs at least 2 sites, and the plan has 1";

/** Failover is automatic if the sites have a quorum for it. The base plan's lease and tolerance are kept. */
export function failoverSettings(
  { strategy }: Plan,
  sites: readonly Site[],
): Omit<FailoverSettings, "acknowledgements"> {
  const { lease, storeDisk, toleranceMs } = strategy;
  return {
    candidates: sites.filter(({ witness }) => witness !== true).map(({ name }) => name),
    trigger: hasSingleVoter({ sites }) ? "human" : "automatic",
    ...(lease === undefined ? {} : { lease }),
    ...(storeDisk === undefined ? {} : { storeDisk }),
    ...(toleranceMs === undefined ? {} : { toleranceMs }),
  };
}
