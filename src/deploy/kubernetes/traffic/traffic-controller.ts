// Advertises this cluster's applications to the DNS servers of their plans.
//
//    Services, Ingresses, routes, Gateways, EndpointSlices ─► offering() ─► DNS servers of all sites
//                                        plans, which site ──┘     └─► the plan's condition, events on the objects
//
// Nothing is advertised until all kinds have been listed. A restarted operator would otherwise withdraw the
// applications that it has not seen yet.
import { hasWorkload } from "../../../core/plan/plan.ts";
import { whenAborted } from "../../../platform/runtime/aborted.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { KubernetesClient, ResourceKind } from "../api-client.ts";
import { findDeclaredSite, findLocalSite } from "../site/admission.ts";
import { startInformer, type Informer, type WatchScope } from "../informer.ts";
import type { KubernetesObject, ConditionState } from "../kubernetes-object.ts";
import type { NodesByAddress } from "../nodes.ts";
import type { PermissionCheck } from "../teams/permission-check.ts";
import { parseRoutingResource } from "../plan-cache.ts";
import { applicationsReadyCondition } from "./applications-ready-condition.ts";
import { type ClusterOffers, computeOffers, type LocalPlan, type ObjectCondition } from "./offers.ts";
import { startKubernetesEventRecorder } from "./event-recorder.ts";
import {
  summarizeAnnotatedObject,
  summarizeGateway,
  summarizeEndpointSlice,
  summarizeService,
} from "./object-summaries.ts";
import { passScheduler } from "../../../platform/runtime/alarm.ts";
import { type QueryRoutedNames, type DnsPublication, startDnsEndpointPublisher } from "./dns-publisher.ts";
import { startOfferSender, type SendOffer } from "./offer-sender.ts";
import { offeredCondition } from "./offered-condition.ts";
import { type QueryApplicationProbes, startReachabilityMonitor } from "./reachability-monitor.ts";

export interface TrafficControllerOptions {
  readonly api: KubernetesClient;
  readonly namespace: WatchScope;
  readonly clock: Clock;
  readonly log: Log;
  readonly siteNamespace: string;
  readonly sendOffer: SendOffer;
  readonly queryNames: QueryRoutedNames;
  readonly queryProbes: QueryApplicationProbes;
  readonly plans: Informer;
  readonly withDefaults: (plan: KubernetesObject) => KubernetesObject;
  readonly nodes: NodesByAddress;
  readonly permitted: PermissionCheck;
  /** This cluster's site. If null, it is the site whose address a node has. */
  readonly site: string | null;
  /** Called when a plan's conditions have changed. */
  readonly onChange: (plan: string) => void;
}

export interface TrafficController extends AsyncDisposable {
  /** Queries the DNS servers, and returns a plan's conditions by type. There are none if nothing in this cluster depends on the plan. */
  conditions(plan: string, signal: AbortSignal): Promise<Readonly<Record<string, ConditionState>>>;
  plansChanged(): void;
}

/** The delay after a change, to batch related changes. */
const DEBOUNCE_MS = 50;
const RETRY_MS = 5_000;
const QUERY_TIMEOUT_MS = 2_000;
/** How long to parse plans before yielding to the event loop. */
const READING_MS = 20;
/** Periodic passes are needed because nodes are not watched and events expire. */
const RESYNC_MS = 30_000;

const textOf = (conditions: readonly ObjectCondition[] = []): string =>
  conditions
    .map(({ object, condition }) => `${object.uid} ${condition.reason} ${condition.message}`)
    .join("\n");

export function startTrafficController(options: TrafficControllerOptions): TrafficController {
  const { api, namespace, clock, log, plans, onChange } = options;
  const stop = new AbortController();
  const { signal } = stop;
  const scheduler = passScheduler(clock);
  const schedulePass = () => scheduler.scheduleWithin(DEBOUNCE_MS);
  const watch = <T>(kind: ResourceKind, reduce: (object: KubernetesObject) => T | null) =>
    startInformer<T>({
      api,
      kind,
      namespace,
      selector: "",
      clock,
      log,
      mayBeMissing: true,
      reduce,
      onChange: schedulePass,
    });
  // Services without annotations are cached too, because they can be backends.
  const services = watch("Service", (object) => ({
    ...summarizeService(object),
    annotated: summarizeAnnotatedObject(object),
  }));
  const routes = (["Ingress", "HTTPRoute"] as const).map((kind) => watch(kind, summarizeAnnotatedObject));
  const gateways = watch("Gateway", summarizeGateway);
  const slices = watch("EndpointSlice", summarizeEndpointSlice);
  const informers: readonly Informer<unknown>[] = [services, ...routes, gateways, slices, plans];
  const events = startKubernetesEventRecorder({ api, clock, log });
  const publisher = startDnsEndpointPublisher(options);
  const offerSender = startOfferSender({ sendOffer: options.sendOffer, clock, onChange });

  /** The last good state of each plan, used while the plan is invalid or its node is briefly missing. */
  const lastGoodPlans = new Map<string, LocalPlan>();
  /** The last permitted version of each plan. Its annotations decide what is published. */
  const permitted = new Map<string, KubernetesObject>();
  let conditions: ReadonlyMap<string | null, readonly ObjectCondition[]> = new Map();
  let offers: ClusterOffers["offers"] = new Map();
  let unsyncedReason: ConditionState | null = null;
  /** The last addresses of each application, keyed by UID. */
  let addresses: ClusterOffers["addresses"] = new Map();
  const monitor = startReachabilityMonitor({
    ...options,
    offers: () =>
      [...lastGoodPlans].flatMap(([key, { plan, site }]) =>
        site === null ? [] : { key, plan, site, applications: offers.get(key) ?? [] },
      ),
    onChange: schedulePass,
  });

  const firstProblem = (method: "unsyncedReason" | "staleReason"): ConditionState | null =>
    informers
      .map((informer) => informer[method]())
      .find((reason) => reason !== null && reason.reason !== "KindMissing") ?? null;

  function forgetPlan(key: string): void {
    lastGoodPlans.delete(key);
    permitted.delete(key);
    offerSender.forget(key);
  }

  async function readLocalPlans(): Promise<ReadonlyMap<string, LocalPlan | null>> {
    const nodes = await options.nodes(signal);
    const result = new Map<string, LocalPlan | null>();
    let fromMs = clock.nowMs();
    for (const [key, stored] of plans.objects) {
      const resource = options.withDefaults(stored);
      // Parsing a thousand new plans takes seconds.
      if (clock.nowMs() - fromMs > READING_MS) {
        await clock.sleep(0);
        fromMs = clock.nowMs();
      }
      // A plan that was deleted and created again between two passes may be another team's.
      if (permitted.get(key)?.metadata.uid !== resource.metadata.uid) forgetPlan(key);
      if (resource.metadata.deletionTimestamp !== undefined) continue;
      const parsed = parseRoutingResource(resource);
      const isPermitted = (await options.permitted(resource, signal)).status === "True";
      if (isPermitted) permitted.set(key, resource);
      if ("plan" in parsed && isPermitted) {
        const localSite =
          !hasWorkload(parsed.plan) || parsed.plan.eastWest !== undefined
            ? findDeclaredSite(parsed.plan, resource, options.site)
            : "reason" in nodes
              ? nodes
              : findLocalSite(parsed.plan, nodes, options.site);
        const site = "reason" in localSite ? (lastGoodPlans.get(key)?.site ?? null) : localSite.site;
        lastGoodPlans.set(key, { plan: parsed.plan, site });
      }
      result.set(key, lastGoodPlans.get(key) ?? null);
    }
    for (const key of permitted.keys()) if (!result.has(key)) forgetPlan(key);
    return result;
  }

  async function offerAll(): Promise<void> {
    const localPlans = await readLocalPlans();
    unsyncedReason = firstProblem("unsyncedReason");
    publisher.setPlans(
      new Map(
        [...localPlans].flatMap(([key, plan]): (readonly [string, DnsPublication])[] => {
          const resource = permitted.get(key);
          return plan?.site == null || resource === undefined
            ? []
            : [[key, { resource, plan: plan.plan, site: plan.site }]];
        }),
      ),
    );
    if (unsyncedReason !== null) return scheduler.scheduleWithin(RETRY_MS);
    const computed = computeOffers({
      objects: [
        ...[...services.objects.values()].flatMap(({ annotated }) => annotated ?? []),
        ...routes.flatMap((informer) => [...informer.objects.values()]),
      ],
      services: services.objects,
      gateways: gateways.objects,
      slices: [...slices.objects.values()],
      plans: localPlans,
      addresses,
      reachability: monitor.reachability,
    });
    ({ addresses, offers } = computed);
    events.record(computed.conditions);
    const previous = conditions;
    conditions = Map.groupBy(computed.conditions, ({ plan }) => plan);
    for (const [key, plan] of localPlans) {
      if (plan === null || plan.site === null) continue;
      offerSender.offer(key, plan.plan, plan.site, offers.get(key) ?? []);
      if (textOf(previous.get(key)) !== textOf(conditions.get(key))) onChange(key);
    }
  }

  /** Returns null if this cluster advertises no application of the plan. */
  async function checkApplications(key: string, turnSignal: AbortSignal): Promise<ConditionState | null> {
    const localPlan = lastGoodPlans.get(key);
    if (localPlan?.site == null || (offers.get(key) ?? []).length === 0) return null;
    const staleReason = firstProblem("staleReason");
    if (staleReason !== null) return { ...staleReason, status: "Unknown" };
    const { plan, site } = localPlan;
    const servers = await Promise.all(
      plan.sites.map(async ({ name }) => ({
        site: name,
        names: await withTimeout(QUERY_TIMEOUT_MS, turnSignal, (timeoutSignal) =>
          options.queryNames(plan, name, timeoutSignal, key),
        ),
      })),
    );
    const objects = (conditions.get(key) ?? []).map(({ object }) => object);
    return applicationsReadyCondition({ site, applications: offers.get(key) ?? [], objects }, servers);
  }

  async function run(): Promise<void> {
    await Promise.race([
      Promise.all(informers.map((informer) => informer.firstListSettled)),
      whenAborted(signal),
    ]);
    while (!signal.aborted) {
      scheduler.begin(RESYNC_MS);
      try {
        await offerAll();
      } catch (cause) {
        if (signal.aborted) break;
        log.warning(`cannot update the advertised applications: ${errorMessage(cause)}`);
        scheduler.scheduleWithin(RETRY_MS);
      }
      await scheduler.wait(signal);
    }
  }
  const running = run();

  return {
    async conditions(plan, turnSignal) {
      const applicationsReady = await checkApplications(plan, turnSignal);
      const offered = offeredCondition(
        conditions.get(plan) ?? [],
        offerSender.deliveries(plan),
        unsyncedReason ?? firstProblem("staleReason"),
      );
      const published = publisher.condition(plan);
      return {
        ...(offered === null ? {} : { Offered: offered }),
        ...(applicationsReady === null ? {} : { ApplicationsReady: applicationsReady }),
        ...(published === null ? {} : { Published: published }),
      };
    },
    plansChanged: schedulePass,
    async [Symbol.asyncDispose]() {
      stop.abort();
      await Promise.all(
        [services, ...routes, gateways, slices].map((informer) => informer[Symbol.asyncDispose]()),
      );
      await running;
      await Promise.all([monitor, offerSender, publisher, events].map((each) => each[Symbol.asyncDispose]()));
    },
  };
}
