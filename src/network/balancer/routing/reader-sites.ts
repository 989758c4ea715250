// Chooses the site for each region's read-only DNS clients: the nearest standby that accepts readers, or the primary if
// there is none. It uses the same rows as the route but holds nothing, so a region without a result follows the
// writers. A drained site is the last resort. Pure.
import type { SiteHealth } from "../../../core/routing/health.ts";
import { clientRoundTripMs, type RoutingPlan } from "../../../core/plan/plan.ts";
import { NO_DRAINED_SITES } from "./drained-sites.ts";
import { type ReceivedHealthReport, healthReportMaxAgeMs } from "./region-view.ts";

/** Region → site, or null if the plan refuses the readers. A region about which nothing is known is absent. */
export type ReaderSites = ReadonlyMap<string, string | null>;

export function chooseReaderSites(
  plan: RoutingPlan,
  reports: ReadonlyMap<string, ReceivedHealthReport>,
  drained: ReadonlySet<string> = NO_DRAINED_SITES,
  storeGeneration = 1,
): ReaderSites {
  const fresh = [...reports.values()].filter(({ ageMs }) => ageMs <= healthReportMaxAgeMs(plan));
  const siteByRegion = new Map<string, string | null>();
  for (const { name: region } of plan.regions) {
    const regionReports = fresh.filter(({ row }) => row.region === region);
    // Another region's order by latency says nothing about this one.
    const reportedHealth =
      regionReports[0]?.row.sites ??
      fresh.flatMap(({ row }) => row.sites.map((each) => ({ ...each, latencyRank: 0 })));
    const siteHealth = withoutOutdatedReaders(plan, reportedHealth, storeGeneration);
    const refusesReaders = plan.balancer.readers?.otherwise === "nobody" && siteHealth.length > 0;
    const choose = (candidates: readonly SiteHealth[]): string | null => {
      const readable = candidates.filter(({ reachable, ableToRead }) => reachable && ableToRead === true);
      return (
        nearestStandby(plan, region, candidates) ?? (refusesReaders ? null : nearest(plan, region, readable))
      );
    };
    const site = choose(siteHealth.filter((health) => !drained.has(health.site))) ?? choose(siteHealth);
    if (site !== null || refusesReaders) siteByRegion.set(region, site);
  }
  return siteByRegion;
}

/**
 * Marks the sites that accept readers but must get none: those that have not joined a forced recovery, and those without a
 * primary, as long as another site has current data. The ledger's front-end reports neither.
 */
export function withoutOutdatedReaders(
  plan: RoutingPlan,
  siteHealth: readonly SiteHealth[],
  storeGeneration: number,
): readonly SiteHealth[] {
  if (plan.workload?.databases !== "yours") return siteHealth;
  const isAbandoned = ({ generation = 1 }: SiteHealth) => generation < storeGeneration;
  const primaryTakesReaders = plan.balancer.readers?.otherwise !== "nobody";
  const hasCurrentSite = siteHealth.some(
    (health) =>
      health.reachable &&
      health.ableToRead === true &&
      health.isStale !== true &&
      !isAbandoned(health) &&
      (primaryTakesReaders || !health.ableToCommit),
  );
  return siteHealth.map((health) =>
    health.ableToRead === true && (isAbandoned(health) || (health.isStale === true && hasCurrentSite))
      ? { ...health, ableToRead: false }
      : health,
  );
}

/**
 * Prefers standbys that accept readers, then those still considered reachable whose last probe failed. Returns null if
 * there is neither.
 */
export function nearestStandby(
  plan: RoutingPlan,
  region: string,
  siteHealth: readonly SiteHealth[],
): string | null {
  const standbys = siteHealth.filter(({ reachable, ableToCommit }) => reachable && !ableToCommit);
  const readableStandbys = standbys.filter(({ ableToRead }) => ableToRead === true);
  return (
    nearest(plan, region, readableStandbys) ?? nearest(plan, region, standbys.filter(missedLastReadProbe))
  );
}

export const missedLastReadProbe = ({ ableToRead, unsure }: SiteHealth): boolean =>
  ableToRead === undefined && unsure === true;

const nearest = (plan: RoutingPlan, region: string, sites: readonly SiteHealth[]): string | null =>
  sites
    .map(({ site, latencyRank = 0 }) => ({ site, latencyRank, ms: clientRoundTripMs(plan, region, site) }))
    .toSorted((a, b) => a.latencyRank - b.latencyRank || a.ms - b.ms)[0]?.site ?? null;

export const sameReaderSites = (a: ReaderSites, b: ReaderSites): boolean =>
  a.size === b.size && [...a].every(([region, site]) => b.get(region) === site);
