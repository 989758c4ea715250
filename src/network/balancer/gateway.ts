// Runs the balancer on a client region's gateway. It probes every site, decides its own region's route, owns the
// virtual IP, and reports the sites' health to every DNS server.
//
//    probes ─► health ─► own row ─► view ─► decide (hold) ─► virtual IP
//                           └─► POST /v1/rows to every DNS server
import { requireAddress } from "../../core/plan/site-address.ts";
import { hasWorkload, PORTS, type RoutingPlan } from "../../core/plan/plan.ts";
import type { SiteHealth } from "../../core/routing/health.ts";
import { type Clock, systemClock } from "../../platform/runtime/clock.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import type { Log } from "../../platform/runtime/log.ts";
import type { DataPlane } from "./data-plane.ts";
import { clientsRoutedTo } from "./drains/affected-clients.ts";
import { openDrainReplica } from "./drains/drain-replica.ts";
import { NO_APPLICATIONS } from "./routing/applications.ts";
import { openSiteCheck } from "./health/commit/commit-check.ts";
import { startSiteMonitor } from "./health/site-monitor.ts";
import { withoutOutdatedReaders } from "./routing/reader-sites.ts";
import { routeStore } from "./routing/route-store.ts";
import { eligibleSites } from "./routing/policy.ts";
import { openWorkloadCheck } from "./health/workload-check.ts";
import { dnsServerAddresses, startHealthReportPublisher } from "./health/report-publisher.ts";
import { decideReaderPaths, type ReaderDecision, sameReaderPaths } from "./routing/reader-paths.ts";
import { startRouteTracker } from "./routing/route-tracker.ts";
import { startBalancerApi } from "./control-api.ts";
import { type RegionView, regionView } from "./routing/region-view.ts";
import { settingDigests } from "./status/settings.ts";

export interface GatewayOptions {
  readonly plan: RoutingPlan;
  readonly region: string;
  readonly stateDirectory: string | null;
  readonly log: Log;
  readonly clock?: Clock;
  /** Starts the virtual IP, given the last generation used. If null, this gateway only probes and publishes. */
  readonly startPlane: ((generation: number) => Promise<DataPlane & { generation(): number }>) | null;
  /** Site → why this gateway currently cannot reach its agent. It is published with the site's health, and decides no route. */
  readonly agentErrors?: ReadonlyMap<string, string>;
  readonly controlPort?: number;
  readonly dnsServerControlPort?: number;
}

export interface Gateway extends AsyncDisposable {
  readonly controlPort: number;
  /** What is known to be wrong with the virtual IP. */
  problem(): ReturnType<DataPlane["state"]>["problem"];
}

export async function startGateway(options: GatewayOptions): Promise<Gateway> {
  const { plan, region, log, clock = systemClock } = options;
  const host = requireAddress(
    plan.regions.find(({ name }) => name === region)?.gateway ?? null,
    `region ${region}`,
  );
  const sites = eligibleSites(plan);
  const store =
    options.stateDirectory === null ? null : routeStore(options.stateDirectory, `gateway-${region}`, plan);
  const routeTracker = await startRouteTracker({ plan, store, log, clock });
  const startedAt = clock.wall();
  let sequence = 0;

  const health = (): SiteHealth[] =>
    monitor.current().map((each) => {
      const agentError = options.agentErrors?.get(each.site);
      return agentError === undefined ? each : { ...each, agentError };
    });
  const healthReport = () => ({ region, sequence, startedAt, sites: health() });
  const view = (): RegionView =>
    regionView(plan, region, new Map([[region, { row: healthReport(), ageMs: 0 }]]), sites);

  const balancerName = `gateway/${region}`;
  await using stack = new AsyncDisposableStack();
  const check = stack.use(
    hasWorkload(plan)
      ? openWorkloadCheck(plan)
      : await openSiteCheck(plan, { checker: balancerName, clock, log }),
  );
  const plane = (await options.startPlane?.(routeTracker.generation)) ?? null;
  if (plane !== null) stack.use(plane);
  const publisher = stack.use(
    startHealthReportPublisher(
      plan,
      dnsServerAddresses(plan),
      plan.balancer.timing.timeoutMs,
      options.dnsServerControlPort,
    ),
  );

  const peerPort = options.dnsServerControlPort ?? PORTS.balancer;
  const drains = await openDrainReplica({
    plan,
    balancerName,
    peerPort,
    stateDirectory: options.stateDirectory,
    log,
    clock,
  });

  let readers: ReaderDecision | null = null;
  let hasView = false;
  const applyToPlane = () => {
    const route = routeTracker.current();
    if (plane === null || route === null) return;
    const weights = route.groups.find((group) => group.region === region)?.weights ?? {};
    plane
      .apply({
        serial: route.serial,
        weights,
        usable: routeTracker.usableSites(region),
        ...(readers === null ? {} : { readers }),
      })
      .then(() => routeTracker.save(plane.generation()))
      .catch((cause: unknown) => log.error(`virtual IP: ${errorMessage(cause)}`));
  };
  const publish = () => {
    sequence += 1;
    publisher.publish(healthReport());
  };
  const decide = () => {
    routeTracker.decide([view()], drains.drained());
    applyToPlane();
  };
  /** A standby can start or stop accepting readers without any change in its site's health. */
  const updateReaderPaths = (): boolean => {
    const previous = readers;
    const health = withoutOutdatedReaders(plan, monitor.current(), routeTracker.storeGeneration());
    readers = decideReaderPaths(plan, region, health, previous, drains.drained());
    if (sameReaderPaths(previous, readers)) return false;
    if (readers !== null) log.info(`read-only routing: ${readers.because}`);
    return true;
  };
  const onProbe = (hasChanged: boolean) => {
    hasView = true;
    const haveReadersMoved = updateReaderPaths();
    if (hasChanged || routeTracker.hasEpochExpired()) decide();
    else if (haveReadersMoved) applyToPlane();
  };

  applyToPlane(); // Use the saved route until there is a view.
  const monitor = stack.use(
    startSiteMonitor({
      plan,
      region,
      savedRoute: routeTracker.current(),
      drained: drains.drained,
      check,
      log,
      clock,
      onProbe,
      onReport: publish,
    }),
  );
  stack.use(drains).start(() => {
    if (hasView) onProbe(true);
  });
  const stillServes = (site: string) =>
    clientsRoutedTo(site, routeTracker.current(), {
      readers: new Map(readers?.to?.map((standby) => [region, standby])),
      applications: NO_APPLICATIONS,
    });
  const settings = settingDigests(plan);
  const control = stack.use(
    await startBalancerApi({
      host,
      port: options.controlPort ?? PORTS.balancer,
      route: routeTracker.current,
      metrics: () => check.metrics?.() ?? [],
      onHealthReport: null,
      names: null,
      onProbeRequest: monitor.probeNow,
      drains: { plan, replica: drains, submit: null },
      status: () => ({
        place: balancerName,
        route: routeTracker.current(),
        routeFrom: routeTracker.source(),
        settings,
        health: health(),
        ...(readers === null ? {} : { readers: { sites: readers.to, because: readers.because } }),
        drains: drains.status(stillServes),
        rows: [],
        planes: plane === null ? [] : [plane.state()],
      }),
    }),
  );
  const owned = stack.move();
  return {
    controlPort: control.port,
    problem: () => plane?.state().problem,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
