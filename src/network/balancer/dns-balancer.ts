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
import { openOfferStore } from "./offer-store.ts";
import { eligibleSites } from "./routing/policy.ts";
import { startRouteTracker } from "./routing/route-tracker.ts";
import { type ReaderSites, chooseReaderSites, sameReaderSites } from "./routing/reader-sites.ts";
import { startDnsProviders } from "./providers/start-providers.ts";
import { startBalancerApi } from "./control-api.ts";
import { healthReportMaxAgeMs, regionView, type ReceivedHealthReport } from "./routing/region-view.ts";
import type { ReachabilityRow } from "../../core/routing/health.ts";
import { startDnsObserver, verdictMetrics } from "./health/dns-observer.ts";
import { failedAddressesKey, withoutFailedAddresses } from "./health/failed-addresses.ts";
import { newHealthReportStore } from "./health/report-store.ts";
import { openTargetCheck } from "./health/target-check.ts";
import { settingDigests } from "./status/settings.ts";

export interface DnsBalancerOptions {
  readonly plan: RoutingPlan;
  readonly site: string;
  /** If null, no state is kept across restarts. */
  readonly stateFolder: string | null;
  readonly log: Log;
  readonly clock?: Clock;
  /** The address on which DNS is served. The default is the site's. */
  readonly dnsHost?: string;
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
  const host = siteAddress(plan, site);
  const sites = eligibleSites(plan);
  const rows = newHealthReportStore(plan);
  const store = options.stateFolder === null ? null : routeStore(options.stateFolder, site, plan);
  const keeper = await startRouteTracker({ plan, store, log, clock });
  const offers = await openOfferStore({ plan, site, folder: options.stateFolder, log, clock });
  const controlPort = options.controlPort ?? PORTS.balancer;
  const drains = await openDrainReplica({
    plan,
    place: site,
    peerPort: controlPort,
    stateFolder: options.stateFolder,
    log,
    clock,
  });
  await using stack = new AsyncDisposableStack();
  const check = hasWorkload(plan) ? null : stack.use(await openTargetCheck(plan, { clock, log }));
  const clients = stack.use(
    await startClientMapSource({ plan, site, stateFolder: options.stateFolder, log, clock }),
  );
  const providers = stack.use(await startDnsProviders({ plan, site, log, clock }));
  const leader = applicationRouter(plan);
  let applications = NO_APPLICATIONS;
  let answering = keeper.current();
  let readers: ReaderSites = new Map();
  let passing = NO_UNCACHEABLE_REGIONS;
  let withheld = "";
  let zone = buildZone(plan, site, answering, readers, passing, applications, clients.current());
  const awaitsApplications = () => options.expectsOffers === true && offers.isIncomplete();
  zone = { ...zone, awaitsApplications: awaitsApplications() };
  /** The serial of the route that every worker serves. */
  let servedSerial = answering?.serial ?? null;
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

  const applicationSites = (known: ReadonlyMap<string, ReceivedHealthReport>) =>
    regionSites(plan, known, keeper.current(), (region) => {
      const usable = keeper.usable(region);
      const last = keeper.current()?.groups.find((group) => group.region === region)?.weights ?? {};
      return { sites: usable ?? Object.keys(last), held: usable === null };
    });
  const objection = (target: string, drained: ReadonlySet<string>) => {
    const known = rows.known(clock.nowMs());
    return drainObjection(
      plan,
      target,
      keeper.usable,
      { readers, applications },
      {
        drained,
        readers: chooseReaderSites(plan, known, drained),
        applications: routeApplications(plan, applicationSites(known), offers.applications(), drained),
      },
    );
  };

  const decide = () => {
    const known = rows.known(clock.nowMs());
    const views = plan.regions.map((region) => regionView(plan, region.name, known, sites));
    const changed = keeper.decide(views, drains.drained());
    const route = keeper.current();
    const reading = chooseReaderSites(plan, known, drains.drained());
    providers.apply({ route, primaryEpoch: keeper.primaryEpoch, readers: reading, reports: known });
    const passingNow = uncacheableRegions(plan, route, reading, known);
    const led = leader(applicationSites(known), offers.applications(), drains.drained());
    const verdicts = rows.verdicts(clock.nowMs());
    if (
      route === answering &&
      failedAddressesKey(verdicts) === withheld &&
      sameReaderSites(reading, readers) &&
      sameUncacheableRegions(passingNow, passing) &&
      led === applications &&
      awaitsApplications() === zone.awaitsApplications &&
      clients.current() === zone.clients
    )
      return;
    answering = route;
    readers = reading;
    passing = passingNow;
    applications = led;
    withheld = failedAddressesKey(verdicts);
    const before = clock.nowMs();
    zone = buildZone(plan, site, route, readers, passing, applications, clients.current());
    zone = {
      ...zone,
      siteTargets: withoutFailedAddresses(zone.siteTargets, verdicts),
      awaitsApplications: awaitsApplications(),
    };
    const isNewRoute = changed && route !== null;
    void dns.apply(zone).then(() => {
      servedSerial = route?.serial ?? null;
      if (isNewRoute)
        log.emit({
          event: "route-applied",
          plane: "dns",
          serial: route.serial,
          tookMs: clock.nowMs() - before,
        });
    });
    if (isNewRoute) void keeper.save(0);
  };

  const onRow = (row: ReachabilityRow): boolean => {
    if (!rows.put(row, clock.nowMs())) return false;
    decide();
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
            savedRoute: keeper.current(),
            drained: drains.drained,
            onRow,
            log,
            clock,
          }),
        );

  const settings = settingDigests(plan);
  const control = await startBalancerApi({
    host,
    port: controlPort,
    route: keeper.current,
    metrics: () => [
      ...dns.metrics(),
      ...clients.metrics(),
      ...providers.metrics(),
      ...(check?.metrics?.() ?? []),
      ...verdictMetrics(rows.verdicts(clock.nowMs())),
    ],
    onRow,
    names: {
      onOffer: (offer) => {
        const put = offers.put(offer);
        if (put !== "new") return put === "same";
        log.info(`${offer.site} advertises ${offer.applications.length} applications`);
        decide();
        void offers.save();
        return true;
      },
      now: () => listRoutedNames(zone),
      explain: (query) => {
        decide(); // A report may have gone stale since the last decision.
        const known = rows.known(clock.nowMs());
        return explainAnswer(
          { plan, place: site, zone, rows: known, drains: drains.records(), usesSubnets },
          query,
        );
      },
    },
    onLook: null,
    drains: {
      plan,
      replica: drains,
      submit: (request, requester) =>
        submitDrainRequest({ place: site, replica: drains, objection, clock }, request, requester),
    },
    status: () => ({
      place: site,
      route: keeper.current(),
      routeFrom: keeper.from(),
      settings,
      health: observer?.current() ?? [],
      rows: rows.received(clock.nowMs()).map(({ row, ageMs }) => ({
        region: row.region,
        ageMs: Math.round(ageMs),
        fresh: ageMs <= healthReportMaxAgeMs(plan),
        row,
      })),
      offers: [...offers.known()].map(([from, { offer, ageMs }]) => ({
        site: from,
        ageMs: Math.round(ageMs),
        applications: offer.applications.length,
      })),
      drains: drains.status((drained) =>
        clientsRoutedTo(drained, keeper.current(), { readers, applications }),
      ),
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
      await Promise.all([keeper.save(0), offers.save()]);
    },
  };
}

/** Memoises `routeApplications`, because rows arrive several times a second and there may be many applications. */
function applicationRouter(plan: RoutingPlan) {
  let key = "";
  let from: ReadonlyMap<string, readonly OfferedApplication[]> = new Map();
  let led: RoutedApplications = NO_APPLICATIONS;
  return (
    regions: readonly RegionSites[],
    offered: ReadonlyMap<string, readonly OfferedApplication[]>,
    drained: ReadonlySet<string>,
  ): RoutedApplications => {
    const isSame =
      from.size === offered.size && [...offered].every(([site, each]) => from.get(site) === each);
    // Measured round trips change with every report, but only their order matters.
    const known = JSON.stringify([regions, ...drained], (name, value: unknown) =>
      name === "roundTripMs" ? value !== undefined : value,
    );
    if (isSame && known === key) return led;
    key = known;
    from = offered;
    const next = routeApplications(plan, regions, offered, drained);
    led = next.size === 0 ? NO_APPLICATIONS : next;
    return led;
  };
}
