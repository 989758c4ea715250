// Routes each application, per region, to the best of the sites that offer it. Pure. Sites are ranked by:
//
//    1. the site can commit
//    2. the site is reachable
//    3. the site's cluster reports the application as ready
//    4. the site is not drained
//
// An unready application therefore loses its clients only to a site that is otherwise as healthy. This matters because
// a cluster briefly reports everything as unready after an API server outage. The plan's policy breaks ties. While it
// is unknown which sites can commit, the last route applies. A site that fails a commit check is not ranked at all,
// and neither is one whose data a restore elsewhere has superseded.
import {
  type OfferedApplication,
  applicationHostnameValidator,
} from "../../../core/routing/application-offer.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import type { Route, RouteGroup } from "../../../core/routing/route.ts";
import { NO_DRAINED_SITES, preferUndrained } from "./drained-sites.ts";
import { applyRoutingPolicy, eligibleSites, type MeasuredOrder, measuredOrderOf } from "./policy.ts";
import { type ReceivedHealthReport, healthReportMaxAgeMs } from "./region-view.ts";

/** The health of the sites as seen from one region. */
export interface RegionSites {
  readonly region: string;
  /** The sites that can commit, or that could when this was last known. */
  readonly committingSites: readonly string[];
  /** Whether `committingSites` is only the last known state. */
  readonly isHeld: boolean;
  readonly reachableSites: readonly string[];
  /** The sites whose databases fail the commit check (../health/commit/excluded-sites.ts). */
  readonly excludedSites?: readonly string[];
  readonly latency?: MeasuredOrder | undefined;
  /** The region's route, if capacity or a gradual return can shape it. Applications at all of its sites follow it. */
  readonly regionRoute?: Pick<RouteGroup, "weights" | "split"> | undefined;
}

export interface ApplicationRoute {
  readonly weights: Readonly<Record<string, number>>;
  /** Each client is given only the site that it is given for the plan's own host name. */
  readonly split?: boolean | undefined;
  readonly because: string;
  /** The route may be about to change, so resolvers should not cache it. */
  readonly isUncacheable: boolean;
}

export interface RoutedApplication {
  readonly hostname: string;
  /** Site → the application's addresses at that site. */
  readonly offered: ReadonlyMap<string, OfferedApplication>;
  readonly regions: ReadonlyMap<string, ApplicationRoute>;
}

/** Host name → application. */
export type RoutedApplications = ReadonlyMap<string, RoutedApplication>;
export const NO_APPLICATIONS: RoutedApplications = new Map();

export function regionSites(
  plan: RoutingPlan,
  reports: ReadonlyMap<string, ReceivedHealthReport>,
  route: Route | null,
  committingSitesOf: (
    region: string,
  ) => { readonly sites: readonly string[] } & Pick<RegionSites, "isHeld" | "excludedSites">,
): readonly RegionSites[] {
  const { capacity, gradualReturn } = plan.balancer;
  const groups = capacity === undefined && gradualReturn === undefined ? [] : (route?.groups ?? []);
  const fresh = [...reports.values()].filter(({ ageMs }) => ageMs <= healthReportMaxAgeMs(plan));
  return plan.regions.map(({ name: region }) => {
    const regionReports = fresh.filter(({ row }) => row.region === region);
    const siteHealth = (regionReports.length > 0 ? regionReports : fresh).flatMap(({ row }) => row.sites);
    const reachable = new Set(siteHealth.filter((health) => health.reachable).map(({ site }) => site));
    const { sites, ...state } = committingSitesOf(region);
    const group = groups.find((each) => each.region === region);
    return {
      region,
      committingSites: sites,
      ...state,
      reachableSites: [...reachable].toSorted(),
      latency: measuredOrderOf(regionReports[0]?.row.sites ?? []),
      regionRoute: group && { weights: group.weights, split: group.split },
    };
  });
}

/** Returns the host names that lead some region's clients to a site where the application is not ready. */
export const unreadyApplications = (applications: RoutedApplications): string[] =>
  [...applications.values()]
    .filter(({ offered, regions }) =>
      [...regions.values()].some(({ weights }) =>
        Object.keys(weights).some((site) => offered.get(site)?.ready === false),
      ),
    )
    .map(({ hostname }) => hostname)
    .toSorted();

/** `offers`: site → its applications. */
export function routeApplications(
  plan: RoutingPlan,
  regions: readonly RegionSites[],
  offers: ReadonlyMap<string, readonly OfferedApplication[]>,
  drained: ReadonlySet<string> = NO_DRAINED_SITES,
): RoutedApplications {
  const eligible = eligibleSites(plan);
  const hostnameProblem = applicationHostnameValidator(plan);
  const offersByHostname = new Map<string, Map<string, OfferedApplication>>();
  for (const site of eligible)
    for (const application of offers.get(site) ?? []) {
      const { hostname } = application;
      const offersBySite = offersByHostname.get(hostname) ?? new Map<string, OfferedApplication>();
      if (offersBySite.size === 0 && hostnameProblem(hostname) !== null) continue;
      offersByHostname.set(hostname, offersBySite.set(site, application));
    }
  return new Map(
    [...offersByHostname].map(([hostname, offered]) => [
      hostname,
      {
        hostname,
        offered,
        regions: new Map(
          regions.map((sites) => [sites.region, routeApplication(plan, sites, offered, drained)]),
        ),
      },
    ]),
  );
}

const NO_COMMIT = "no site that runs the application can commit";

function routeApplication(
  plan: RoutingPlan,
  { region, committingSites, isHeld, reachableSites, excludedSites = [], latency, regionRoute }: RegionSites,
  offered: ReadonlyMap<string, OfferedApplication>,
  drained: ReadonlySet<string>,
): ApplicationRoute {
  const scoreOf = ([site, { ready, partlyReady }]: readonly [string, OfferedApplication]): number =>
    (committingSites.includes(site) ? 4 : 0) +
    (reachableSites.includes(site) ? 2 : 0) +
    (ready ? 1 : partlyReady === true ? 0.5 : 0);
  const epochOf = ({ dataEpoch = 1 }: OfferedApplication): number => dataEpoch;
  const latestEpoch = Math.max(1, ...Array.from(offered.values(), epochOf));
  const current = [...offered].filter(([, offer]) => epochOf(offer) === latestEpoch);
  if (current.length === 0)
    return {
      weights: {},
      because: "unavailable: no site that runs the application has its data",
      isUncacheable: true,
    };
  const allowed = current.filter(([site]) => !excludedSites.includes(site));
  if (allowed.length === 0) return { weights: {}, because: `unavailable: ${NO_COMMIT}`, isUncacheable: true };
  // A wrong password must not move an application to a site of the last route where it is not ready.
  const readySites = allowed.filter(([, { ready, partlyReady }]) => ready || partlyReady === true);
  const ranked =
    isHeld && plan.balancer.commitCheck !== undefined && readySites.length > 0 ? readySites : allowed;
  const bestScore = Math.max(...ranked.map(scoreOf));
  const sites = ranked.filter((each) => scoreOf(each) === bestScore).map(([site]) => site);
  const candidates = preferUndrained(sites, drained);
  const routed = Object.keys(regionRoute?.weights ?? {});
  const choice =
    regionRoute !== undefined && routed.length > 0 && routed.every((site) => candidates.includes(site))
      ? { ...regionRoute, because: `it follows the route of ${plan.balancer.hostname}` }
      : applyRoutingPolicy(plan, region, candidates, latency);
  const caveats = [
    ...(current.length < offered.size ? ["the other sites lack the application's latest data"] : []),
    ...(bestScore >= 4 ? [] : [NO_COMMIT]),
    ...(isHeld ? ["it is currently unknown which site can commit"] : []),
    ...(bestScore % 2 === 1 ? [] : ["the application is not ready, and no healthier site runs it"]),
  ];
  return {
    ...choice,
    because: [choice.because, ...caveats].join("; "),
    isUncacheable: bestScore < 4 || isHeld,
  };
}
