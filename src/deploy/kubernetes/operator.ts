// Runs the operator of one cluster. It watches the plans and their resources, and reconciles each plan in a "turn"
// (reconcile.ts): at once after a change, otherwise every few seconds, and with backoff after an API error. Operators in
// different clusters are equal and never communicate, because all coordination between sites is done by the agents.
import { whenAborted } from "../../platform/runtime/aborted.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { startAlarm } from "../../platform/runtime/alarm.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { apiBackoffMs, startInformer, objectKey } from "./informer.ts";
import type { KubernetesObject } from "./kubernetes-object.ts";
import { nodesByAddress } from "./nodes.ts";
import { evictPlanResource, parsePlanResource } from "./plan-cache.ts";
import { resolveDefaults } from "./plan-defaults.ts";
import { CRD_GROUP } from "./manifests/crd.ts";
import { type TrafficController, startTrafficController } from "./traffic/traffic-controller.ts";
import type { QueryRoutedNames } from "./traffic/dns-publisher.ts";
import type { SendOffer } from "./traffic/offer-sender.ts";
import type { QueryApplicationProbes } from "./traffic/reachability-monitor.ts";
import type { PlanMemory, ReconcileContext } from "./plan-turn.ts";
import { newPlanMemory, queryWorkloadStatus, reachSites, reconcilePlan } from "./reconcile.ts";
import { startBudgetOpener } from "./site/drains/budget-opener.ts";
import { startSiteObjectCache } from "./site/object-cache.ts";
import { refusingDuplicates } from "./balancer-only/duplicate-plan.ts";
import { invalidPlanCondition } from "./site/admission.ts";
import { type OrphanCollector, startOrphanCollector } from "./teams/orphans.ts";
import { permissionCheck } from "./teams/permission-check.ts";
import type { PlanPermission } from "./teams/permissions.ts";
import { planKeyOf } from "./teams/placement.ts";
import { startRequestController } from "./teams/requests/request-controller.ts";

export interface OperatorOptions
  extends Omit<
    ReconcileContext,
    "objectsIn" | "nodes" | "budgets" | "trafficConditions" | "checkPermission"
  > {
  /** The permissions that the plans of all namespaces have. */
  readonly allow: readonly PlanPermission[];
  /** Null means all namespaces. */
  readonly namespace: readonly string[] | null;
  readonly log: Log;
  /** Sends this cluster's applications to one site's DNS server. */
  readonly sendOffer: SendOffer;
  /** Fetches the current answers of one site's DNS server. */
  readonly queryNames: QueryRoutedNames;
  /** Has one site's DNS server probe this cluster's applications. */
  readonly queryProbes: QueryApplicationProbes;
  readonly clock: Clock;
  /**
   * The interval between turns of an unchanged plan. The default is 10 s. It is lengthened for many plans (by default,
   * more than 200).
   */
  readonly resyncMs?: number;
}

interface ReconcileState {
  readonly uid: string | undefined;
  dueMs: number;
  isRunning: boolean;
  /** The plan changed during its turn, so another turn follows at once. */
  isChanged: boolean;
  failures: number;
  readonly memory: PlanMemory;
}

const newReconcileState = (uid: string | undefined): ReconcileState => ({
  uid,
  dueMs: 0,
  isRunning: false,
  isChanged: false,
  failures: 0,
  memory: newPlanMemory(),
});

const RESYNC_MS = 10_000;
/** A turn takes up to 40 ms of CPU if no agent responds, so the interval grows with the number of plans. */
const PER_PLAN_MS = 50;
/** Turns mostly wait for agents, and longest for unresponsive ones. */
const CONCURRENCY = 32;

/** Runs until the signal aborts, then waits for the turns in progress. */
export async function runOperator(given: OperatorOptions, signal: AbortSignal): Promise<void> {
  const hasPlans = (name: string) => [...states.keys()].some((key) => key.startsWith(`${name}/`));
  const options = { ...given, namespace: given.namespace && { names: given.namespace, hasPlans } };
  const { api, clock, log, namespace, siteNamespace, resyncMs = RESYNC_MS } = options;
  const states = new Map<string, ReconcileState>();
  const running = new Set<Promise<void>>();
  const alarm = startAlarm(clock);

  const nextMs = (): number =>
    running.size >= CONCURRENCY
      ? Number.POSITIVE_INFINITY
      : Math.min(...[...states.values()].filter(({ isRunning }) => !isRunning).map(({ dueMs }) => dueMs));

  function markChanged(key: string): void {
    const state = states.get(key);
    if (state === undefined) return;
    if (state.isRunning) state.isChanged = true;
    else if (state.failures === 0) state.dueMs = 0;
    alarm.set(0);
  }

  const watchOptions = {
    api,
    clock,
    log,
    onChange: (object: KubernetesObject) => markChanged(planKeyOf(object)),
  };
  await using ownObjects = startSiteObjectCache({ ...watchOptions, namespace });
  await using siteObjects = startSiteObjectCache({ ...watchOptions, namespace: siteNamespace });
  /** The last seen UID, generation and Outlast annotations of each plan. */
  const seen = new Map<string, string>();
  let traffic: TrafficController | null = null;
  let orphans: OrphanCollector | null = null;
  function planChanged(plan: KubernetesObject): void {
    const key = objectKey(plan);
    const { uid, generation, annotations = {} } = plan.metadata;
    if (!plans.objects.has(key)) {
      states.delete(key);
      seen.delete(key);
      evictPlanResource(plan);
      orphans?.planDeleted();
      traffic?.plansChanged();
      return;
    }
    // Our own status updates must not count as changes.
    const ownAnnotations = Object.entries(annotations).filter(([name]) => name.startsWith(`${CRD_GROUP}/`));
    const fingerprint = JSON.stringify([uid, generation, ownAnnotations]);
    if (seen.get(key) === fingerprint) return;
    seen.set(key, fingerprint);
    // After a missed deletion, this may be another team's plan, which must not get the old one's connector.
    const previous = states.get(key);
    const state = previous !== undefined && previous.uid === uid ? previous : newReconcileState(uid);
    state.failures = 0;
    states.set(key, state);
    markChanged(key);
    traffic?.plansChanged();
  }
  await using plans = startInformer({
    api,
    kind: "RecoveryPlan",
    namespace,
    selector: "",
    clock,
    log,
    onChange: planChanged,
  });
  const nodes = nodesByAddress(api, clock);
  const checkPermission = refusingDuplicates(permissionCheck(api, clock, options), () =>
    [...plans.objects.values()].map(withDefaults),
  );
  const objectsIn = (name: string) => (name === siteNamespace ? siteObjects : ownObjects);
  /** While the defaults are unknown, nothing is applied (begin-turn.ts), and the plan is read as it was written. */
  function withDefaults(resource: KubernetesObject): KubernetesObject {
    const resolved = resolveDefaults({ objectsIn, siteNamespace }, resource);
    return "reason" in resolved ? resource : resolved.resource;
  }
  await using trafficController = startTrafficController({
    ...options,
    withDefaults,
    permitted: checkPermission,
    plans,
    nodes,
    onChange: markChanged,
    sendOffer: (plan, site, offer, requestSignal, key) =>
      reachSites(plan, states.get(key)?.memory, () =>
        options.sendOffer(plan, site, offer, requestSignal, key),
      ),
    queryProbes: (plan, sites, requestSignal, key) =>
      reachSites(plan, states.get(key)?.memory, () => options.queryProbes(plan, sites, requestSignal, key)),
    queryNames: (plan, site, requestSignal, key) =>
      reachSites(plan, states.get(key)?.memory, () => options.queryNames(plan, site, requestSignal, key)),
  });
  traffic = trafficController;
  await using budgets = startBudgetOpener(options);
  const cluster: ReconcileContext = {
    ...options,
    objectsIn,
    nodes,
    checkPermission,
    trafficConditions: trafficController.conditions,
    budgets,
  };
  await using collector = startOrphanCollector({ ...options, plans });
  orphans = collector;
  await using _requests = startRequestController({
    ...options,
    plans,
    withDefaults,
    checkPermission,
    async queryWorkload(resource, requestSignal) {
      const parsed = parsePlanResource(resource);
      const memory = states.get(objectKey(resource))?.memory ?? newPlanMemory();
      if (!("plan" in parsed)) return invalidPlanCondition(parsed.errors);
      // The query presents the operator's certificate.
      const permitted = await checkPermission(resource, requestSignal);
      if (permitted.status !== "True") return permitted;
      return await queryWorkloadStatus({ cluster, memory, signal: requestSignal }, parsed.plan);
    },
  });

  async function reconcile(key: string, state: ReconcileState): Promise<void> {
    const plan = plans.objects.get(key);
    if (plan === undefined || plan.metadata.deletionTimestamp !== undefined) {
      state.dueMs = Number.POSITIVE_INFINITY; // Until the plan is recreated.
      return;
    }
    let retryAfterMs: number | null = null;
    try {
      const errorResponse = await reconcilePlan(cluster, plan, state.memory, signal);
      state.failures = errorResponse === null ? 0 : state.failures + 1;
      retryAfterMs = errorResponse?.retryAfterMs ?? null;
    } catch (cause) {
      if (signal.aborted) return;
      state.failures += 1;
      if (state.failures === 1) log.warning(`${key}: ${errorMessage(cause)}`);
    }
    state.dueMs =
      clock.nowMs() +
      (state.failures === 0
        ? Math.max(resyncMs, states.size * PER_PLAN_MS)
        : apiBackoffMs(state.failures, retryAfterMs));
  }

  function begin(key: string, state: ReconcileState): void {
    state.isRunning = true;
    state.isChanged = false;
    const reconciling = reconcile(key, state).finally(() => {
      running.delete(reconciling);
      state.isRunning = false;
      if (state.isChanged && state.failures === 0) state.dueMs = 0;
      alarm.set(nextMs());
    });
    running.add(reconciling);
  }

  await Promise.race([
    Promise.all([ownObjects.firstListSettled, siteObjects.firstListSettled]),
    whenAborted(signal),
  ]);
  traffic.plansChanged(); // Their defaults are known now.
  while (!signal.aborted) {
    for (const [key, state] of states)
      if (running.size < CONCURRENCY && !state.isRunning && state.dueMs <= clock.nowMs()) begin(key, state);
    alarm.set(nextMs());
    await alarm.wait(signal);
  }
  await Promise.all(running);
}
