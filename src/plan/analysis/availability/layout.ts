// Describes where a plan's sites and its backup repository are, and counts the sites of a group by kind. Pure.
//
// Each site runs one member, on the machine that has the site's address. `zones` and `nodes` do not place anything, so
// the failure of a node or zone either takes the whole site out of service or has no effect.
import { isExternalLocation } from "../../../core/backup.ts";
import {
  dataSites,
  isPromotable,
  type FailureDomain,
  type Plan,
  type Site,
} from "../../../core/plan/plan.ts";
import type { GroupCapability, SiteGroup, StrategyAvailability } from "../../../strategies/availability.ts";
import { strategyOf } from "../../../strategies/table.ts";

export interface RepositoryPlacement {
  /** Null if the repository is in a region, but at none of the plan's sites. */
  readonly site: string | null;
  readonly region: string;
  /** "location" is the plan's own statement. The others are inferred from `spec.backup.repository`. */
  readonly basis: "location" | "address" | "local-directory";
}

export type SiteCounts = Pick<SiteGroup, "siteCount" | "dataSiteCount" | "promotableCount">;

/** One node, zone, site or region, with everything that fails with it. */
export interface FailureUnit extends SiteCounts {
  readonly name: string;
  readonly members: readonly string[];
  readonly holdsRepository: boolean;
}

export interface SiteLayout {
  readonly plan: Plan;
  readonly strategy: StrategyAvailability;
  readonly total: SiteCounts;
  /** Null if the plan has no backups, or if they are outside every failure domain that it names. */
  readonly repository: RepositoryPlacement | null;
}

export const countSitesByKind = (sites: readonly Site[]): SiteCounts => ({
  siteCount: sites.length,
  dataSiteCount: dataSites({ sites }).length,
  promotableCount: dataSites({ sites }).filter(isPromotable).length,
});

export function siteLayoutOf(plan: Plan): SiteLayout {
  const strategy = strategyOf(plan).availability;
  const repository = repositoryPlacement(plan, strategy.primaryCandidates[0]);
  return { plan, strategy, total: countSitesByKind(plan.sites), repository };
}

function repositoryPlacement(
  { backup, sites }: Plan,
  primary: string | undefined,
): RepositoryPlacement | null {
  if (backup === undefined) return null;
  const { location, storage: repository } = backup;
  const placementAt = (site: Site | undefined, basis: RepositoryPlacement["basis"]) =>
    site === undefined ? null : { site: site.name, region: site.region, basis };
  const siteNamed = (name: string | undefined) => sites.find((site) => site.name === name);
  if (location !== undefined)
    return "site" in location
      ? placementAt(siteNamed(location.site), "location")
      : { site: null, region: location.region, basis: "location" };
  if (repository.kind === "folder") return placementAt(siteNamed(primary) ?? sites[0], "local-directory");
  if (isExternalLocation(repository)) return null;
  const host = /^(?:https?:\/\/)?(?:[^@/]*@)?([^:/]+)/.exec(repository.address)?.[1]?.toLowerCase();
  return placementAt(
    sites.find(({ address }) => address?.toLowerCase() === host),
    "address",
  );
}

export function failureUnits({ plan, repository }: SiteLayout, level: FailureDomain): FailureUnit[] {
  const isRegion = level === "region";
  const groups = Map.groupBy(plan.sites, ({ name, region }) => (isRegion ? region : name));
  // A region that has only the repository can fail too.
  if (isRegion && repository !== null && !groups.has(repository.region)) groups.set(repository.region, []);
  return [...groups].map(([name, sites]) => ({
    name,
    members: sites.map((site) => site.name),
    holdsRepository: name === (isRegion ? repository?.region : repository?.site),
    ...countSitesByKind(sites),
  }));
}

/** What the remaining sites can do after `failed` have failed at the same time. */
export function capabilityAfter(
  { plan, strategy, total }: SiteLayout,
  failed: readonly FailureUnit[],
  primary: string | null,
): GroupCapability {
  const remaining = (kind: keyof SiteCounts) =>
    failed.reduce((count, unit) => count - unit[kind], total[kind]);
  const hasFailed = (site: string) => failed.some(({ members }) => members.includes(site));
  return strategy.capabilityOf({
    ...(strategy.distinguishesRegions === true && primary !== null
      ? { named: { sites: plan.sites.map(({ name }) => name).filter((site) => !hasFailed(site)), primary } }
      : {}),
    siteCount: remaining("siteCount"),
    dataSiteCount: remaining("dataSiteCount"),
    promotableCount: remaining("promotableCount"),
    hasPrimary: primary !== null && !hasFailed(primary),
    reachesBackups: plan.backup !== undefined && !failed.some(({ holdsRepository }) => holdsRepository),
  });
}

/** The sites to consider as the primary, or only null if the strategy has none. */
export const possiblePrimaries = ({ strategy }: SiteLayout): readonly (string | null)[] =>
  strategy.primaryCandidates.length === 0 ? [null] : strategy.primaryCandidates;
