// Runs a site's balancer: a DNS server that routes by health reports (rows). They come from the gateways and, if the
// plan has no workload, from the probes of every DNS server (health/dns-observer.ts).
//
//    POST /v1/rows ─► rows ─► view per region ─► decide (hold) ─► zone ─► DNS answers
//    POST /v1/offers ─► offers ─► applications, at sites that can commit ──┘
import { siteAddress } from "../../core/plan/site-address.ts";
import type { OfferedApplication } from "../../core/routing/application-offer.ts";
import { hasWorkload, PORTS, type RoutingPlan } from "../../core/plan/plan.ts";
import { type Clock, systemClock } from "../../platform/runtime/clock.ts";
import type { Log } from "../../platform/runtime/log.ts";
import {
  type RoutedApplications,
  routeApplications,
  NO_APPLICATIONS,
  type RegionSites,
  regionSites,
  unreadyApplications,
} from "./routing/applications.ts";
import { clientsRoutedTo, drainObjection } from "./drains/affected-clients.ts";
import { openDrainReplica } from "./drains/drain-replica.ts";
import { submitDrainRequest } from "./drains/submit-drain.ts";
import { startClientMapSource } from "./clients/client-map-source.ts";
import { explainAnswer } from "./explain/explain-answer.ts";
import { startDnsServer } from "./dns/server.ts";
import { buildZone } from "./dns/zone.ts";
import {
  NO_UNCACHEABLE_REGIONS,
  uncacheableRegions,
  sameUncacheableRegions,
} from "./dns/uncacheable-regions.ts";
import { routeStore } from "./routing/route-store.ts";
import { listRoutedNames } from "./dns/list-names.ts";
import { applicationProber } from "./health/application-prober.ts";
import { trackDuplicateSenders } from "./duplicate-senders.ts";
import { openOfferStore } from "./offer-store.ts";
import { eligibleSites } from "./routing/policy.ts";
import { startRouteTracker } from "./routing/route-tracker.ts";
import { type ReaderSites, chooseReaderSites, sameReaderSites } from "./routing/reader-sites.ts";
import { startDnsProviders } from "./providers/start-providers.ts";
import { startBalancerApi } from "./control-api.ts";
import { healthReportMaxAgeMs, regionView, type ReceivedHealthReport } from "./routing/region-view.ts";
import type { ReachabilityRow } from "../../core/routing/health.ts";
import { openSiteCheck } from "./health/commit/commit-check.ts";
import { sitesWithoutCommit } from "./health/commit/excluded-sites.ts";
import { withdrawalReason, withoutHeldGroups } from "./health/commit/withdraw-route.ts";
import { startDnsObserver, verdictMetrics } from "./health/dns-observer.ts";
import { failedAddressesKey, withoutFailedAddresses } from "./health/failed-addresses.ts";
import { startPeerDnsMonitor } from "./health/peer-dns-monitor.ts";
import { newHealthReportStore } from "./health/report-store.ts";
import { settingDigests } from "./status/settings.ts";

export interface DnsBalancerOptions {
  readonly plan: RoutingPlan;
  readonly site: string;
  /** If null, no state is kept across restarts. */
  readonly stateDirectory: string | null;
  readonly log: Log;
  readonly clock?: Clock;
  /** The address on which DNS is served. The default is the site's. */
  readonly dnsHost?: string;
  /** The address of DNS and the control API behind a load balancer that has the site's address. */
  readonly listenHost?: string;
  /** The port on which the other servers are probed. The default is this server's own. */
  readonly peerDnsPort?: number;
  /** Set on Kubernetes, where the operators advertise applications. */
  readonly expectsOffers?: boolean;
  readonly dnsPort?: number;
  readonly controlPort?: number;
}

export interface DnsBalancer extends AsyncDisposable {
  readonly dnsPort: number;
  readonly controlPort: number;
}

export async function startDnsBalancer(options: DnsBalancerOptions): Promise<DnsBalancer> {
  const { plan, site, log, clock = systemClock } = options;
  const host = options.listenHost ?? siteAddress(plan, site);
  const sites = eligibleSites(plan);
  const reportStore = newHealthReportStore(plan);
  const store = options.stateDirectory === null ? null : routeStore(options.stateDirectory, site, plan);
  const routeTracker = await startRouteTracker({ plan, store, log, clock });
  const offers = await openOfferStore({ plan, site, directory: options.stateDirectory, log, clock });
  const controlPort = options.controlPort ?? PORTS.balancer;
  const drains = await openDrainReplica({
    plan,
    balancerName: site,
    peerPort: controlPort,
    stateDirectory: options.stateDirectory,
    log,
    clock,
  });
  await using stack = new AsyncDisposableStack();
  const check = hasWorkload(plan)
    ? null
    : stack.use(await openSiteCheck(plan, { checker: site, clock, log }));
  const clients = stack.use(
    await startClientMapSource({ plan, site, stateDirectory: options.stateDirectory, log, clock }),
  );
  const providers = stack.use(await startDnsProviders({ plan, site, log, clock }));
  const routeOffers = applicationRouter(plan);
  let applications = NO_APPLICATIONS;
  let servedRoute = routeTracker.current();
  /** Why the held groups are not served. The tracker keeps them, because the reason may pass. */
  let withdrawal: string | null = null;
  const routeInEffect = () => withoutHeldGroups(routeTracker.current(), withdrawal);
  let readers: ReaderSites = new Map();
  let uncacheable = NO_UNCACHEABLE_REGIONS;
  let failedAddresses = "";
  let zone = buildZone(plan, site, servedRoute, readers, uncacheable, applications, clients.current());
  const awaitsApplications = () => options.expectsOffers === true && offers.isIncomplete();
  zone = { ...zone, awaitsApplications: awaitsApplications() };
  /** The serial of the route that every worker serves. */
  let servedSerial = servedRoute?.serial ?? null;
  const { usesSubnets } = zone;
  const dns = await startDnsServer({
    ...plan.balancer.dnsServer,
    clientSubnet: usesSubnets,
    host: options.dnsHost ?? host,
    port: options.dnsPort ?? PORTS.dns,
    zone,
    clock,
    onError: (message) => log.warning(`dns: ${message}`),
    onBadClient: (message) => log.info(`dns: ${message}`),
  });

  const applicationSites = (reports: ReadonlyMap<string, ReceivedHealthReport>) => {
    const route = routeTracker.current();
    const rows = reportStore.fresh(clock.nowMs());
    const hasRoute = route !== null && withdrawalReason(plan, site, route, rows) === null;
    const excludedSites = sitesWithoutCommit(plan, rows, hasRoute);
    return regionSites(plan, reports, route, (region) => {
      const usable = routeTracker.usableSites(region);
      const lastWeights = route?.groups.find((group) => group.region === region)?.weights ?? {};
      return { sites: usable ?? Object.keys(lastWeights), isHeld: usable === null, excludedSites };
    });
  };
  const objection = (target: string, drained: ReadonlySet<string>) => {
    const reports = reportStore.byRegion(clock.nowMs());
    return drainObjection(
      plan,
      target,
      routeTracker.usableSites,
      { readers, applications },
      {
        drained,
        readers: chooseReaderSites(plan, reports, drained),
        applications: routeApplications(plan, applicationSites(reports), offers.applications(), drained),
      },
    );
  };

  const decide = () => {
    const reports = reportStore.byRegion(clock.nowMs());
    const views = plan.regions.map((region) => regionView(plan, region.name, reports, sites));
    const hasChanged = routeTracker.decide(views, drains.drained());
    const route = routeTracker.current();
    const nextReaders = chooseReaderSites(plan, reports, drains.drained(), routeTracker.storeGeneration());
    providers.apply({ route, primaryEpoch: routeTracker.primaryEpoch, readers: nextReaders, reports });
    const nextUncacheable = uncacheableRegions(plan, route, nextReaders, reports);
    const nextApplications = routeOffers(applicationSites(reports), offers.applications(), drains.drained());
    const verdicts = reportStore.verdicts(clock.nowMs());
    const nextWithdrawal = withdrawalReason(plan, site, route, reportStore.fresh(clock.nowMs()));
    if (
      route === servedRoute &&
      nextWithdrawal === withdrawal &&
      failedAddressesKey(verdicts) === failedAddresses &&
      sameReaderSites(nextReaders, readers) &&
      sameUncacheableRegions(nextUncacheable, uncacheable) &&
      nextApplications === applications &&
      awaitsApplications() === zone.awaitsApplications &&
      clients.current() === zone.clients
    )
      return;
    if (nextWithdrawal !== null && nextWithdrawal !== withdrawal)
      log.warning(`route withdrawn, answering SERVFAIL: ${nextWithdrawal}`);
    servedRoute = route;
    withdrawal = nextWithdrawal;
    readers = nextReaders;
    uncacheable = nextUncacheable;
    applications = nextApplications;
    failedAddresses = failedAddressesKey(verdicts);
    const startedAtMs = clock.nowMs();
    zone = buildZone(plan, site, routeInEffect(), readers, uncacheable, applications, clients.current());
    zone = {
      ...zone,
      siteTargets: withoutFailedAddresses(zone.siteTargets, verdicts),
      awaitsApplications: awaitsApplications(),
    };
    const isNewRoute = hasChanged && route !== null;
    void dns.apply(zone).then(() => {
      servedSerial = route?.serial ?? null;
      if (isNewRoute)
        log.emit({
          event: "route-applied",
          plane: "dns",
          serial: route.serial,
          tookMs: clock.nowMs() - startedAtMs,
        });
    });
    if (isNewRoute) void routeTracker.save(0);
  };

  const siteNames = plan.sites.map(({ name }) => name);
  const [observers, operators] = [trackDuplicateSenders(siteNames), trackDuplicateSenders(siteNames)];
  const onHealthReport = (row: ReachabilityRow): boolean => {
    if (row.observer !== undefined) observers.record(row.observer, row.startedAt, clock.nowMs());
    const isRepeated = reportStore.isRepeated(row, clock.nowMs());
    if (!reportStore.put(row, clock.nowMs())) return false;
    if (!isRepeated) decide();
    return true;
  };
  const observer =
    check === null
      ? null
      : stack.use(
          startDnsObserver({
            plan,
            site,
            check,
            peerPort: controlPort,
            savedRoute: routeTracker.current(),
            drained: drains.drained,
            onHealthReport,
            log,
            clock,
          }),
        );

  // Resolvers reach a pod through a Service, which a peer's probe would bypass. With port 0, the peers' ports are unknown.
  const peerDns =
    options.dnsHost !== undefined || options.dnsPort === 0
      ? null
      : stack.use(
          startPeerDnsMonitor({
            plan,
            site,
            dnsPort: options.peerDnsPort ?? dns.port,
            controlPort,
            isInUse: () => !hasWorkload(plan) || reportStore.received(clock.nowMs()).length > 0,
            clock,
          }),
        );

  const settings = settingDigests(plan);
  const control = await startBalancerApi({
    host,
    port: controlPort,
    route: routeInEffect,
    metrics: () => [
      ...dns.metrics(),
      ...clients.metrics(),
      ...providers.metrics(),
      ...(check?.metrics?.() ?? []),
      ...verdictMetrics(reportStore.verdicts(clock.nowMs())),
    ],
    onHealthReport,
    names: {
      onOffer: (offer) => {
        operators.record(offer.site, offer.startedAt, clock.nowMs());
        const putResult = offers.put(offer);
        if (putResult !== "new") return putResult === "same";
        log.info(`${offer.site} advertises ${offer.applications.length} applications`);
        decide();
        void offers.save();
        return true;
      },
      probe: applicationProber(() => offers.applications()),
      list: () => listRoutedNames(zone),
      explain: (query) => {
        decide(); // A report may have gone stale since the last decision.
        const reports = reportStore.byRegion(clock.nowMs());
        return explainAnswer({ plan, site, zone, reports, drains: drains.records(), usesSubnets }, query);
      },
    },
    onProbeRequest: null,
    drains: {
      plan,
      replica: drains,
      submit: (request, requester) =>
        submitDrainRequest({ site, replica: drains, objection, clock }, request, requester),
    },
    status: () => ({
      place: site,
      route: routeInEffect(),
      routeFrom: routeTracker.source(),
      settings,
      health: observer?.current() ?? [],
      rows: reportStore.received(clock.nowMs()).map(({ row, ageMs }) => ({
        region: row.region,
        ageMs: Math.round(ageMs),
        fresh: ageMs <= healthReportMaxAgeMs(plan),
        row,
      })),
      offers: [...offers.received()].map(([offeringSite, { offer, ageMs }]) => ({
        site: offeringSite,
        ageMs: Math.round(ageMs),
        applications: offer.applications.length,
      })),
      unreadyApplications: unreadyApplications(applications),
      duplicateSenders: [...new Set([observers, operators].flatMap((each) => each.sites(clock.nowMs())))],
      drains: drains.status((drained) =>
        clientsRoutedTo(drained, routeTracker.current(), { readers, applications }),
      ),
      ...(peerDns === null ? {} : { peerDns: peerDns.current() }),
      planes: [
        { plane: "dns", state: "answering", serial: servedSerial },
        ...clients.planes(),
        ...providers.planes(),
      ],
    }),
  }).catch(async (cause: unknown) => {
    await dns[Symbol.asyncDispose]();
    throw cause;
  });
  decide(); // Serve the offers saved by a previous run.
  drains.start(decide);
  // Rows also go stale when nothing arrives, so decide periodically.
  const timer = setInterval(decide, Math.max(100, plan.balancer.timing.intervalMs));
  const owned = stack.move();
  return {
    dnsPort: dns.port,
    controlPort: control.port,
    [Symbol.asyncDispose]: async () => {
      clearInterval(timer);
      await observer?.[Symbol.asyncDispose](); // First, because its reports change the zone.
      await drains[Symbol.asyncDispose]();
      await Promise.all([control[Symbol.asyncDispose](), dns[Symbol.asyncDispose](), owned.disposeAsync()]);
      await Promise.all([routeTracker.save(0), offers.save()]);
    },
  };
}

/** Memoises `routeApplications`, because rows arrive several times a second and there may be many applications. */
function applicationRouter(plan: RoutingPlan) {
  let key = "";
  let previousOffers: ReadonlyMap<string, readonly OfferedApplication[]> = new Map();
  let routed: RoutedApplications = NO_APPLICATIONS;
  return (
    regions: readonly RegionSites[],
    offered: ReadonlyMap<string, readonly OfferedApplication[]>,
    drained: ReadonlySet<string>,
  ): RoutedApplications => {
    const isSame =
      previousOffers.size === offered.size &&
      [...offered].every(([site, each]) => previousOffers.get(site) === each);
    // Measured round trips change with every report, but only their order matters.
    const nextKey = JSON.stringify([regions, ...drained], (name, value: unknown) =>
      name === "roundTripMs" ? value !== undefined : value,
    );
    if (isSame && nextKey === key) return routed;
    key = nextKey;
    previousOffers = offered;
    const next = routeApplications(plan, regions, offered, drained);
    routed = next.size === 0 ? NO_APPLICATIONS : next;
    return routed;
  };
}
