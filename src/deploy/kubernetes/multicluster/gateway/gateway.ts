// Runs a cluster's gateway. Four loops share what they observe, so that none waits for another:
//
//    data path   ClusterSet, nodes, pods ─► tunnel and routes; works from the cache if the API server is down
//    services    exports, the peers' exports ─► imports, and the status of exports and of the ClusterSet
//    DNS check   does cluster DNS resolve clusterset.local?
//    pod check   do a pod of each node and the other clusters' DNS pods reach each other?
//
// Only the newest gateway pod acts. An older one that still runs takes its tunnel down and writes nothing.
import type { Clock } from "../../../../platform/runtime/clock.ts";
import type { Log } from "../../../../platform/runtime/log.ts";
import type { KubernetesClient } from "../../api-client.ts";
import { type ConditionState, unknownCondition } from "../../kubernetes-object.ts";
import { type PassScheduler, passScheduler } from "../../../../platform/runtime/alarm.ts";
import { statusIfChanged } from "../api-changes.ts";
import {
  CLUSTER_SET_API_VERSION,
  CLUSTER_SET_NAME,
  CLUSTER_SET_NAMESPACE,
  type ClusterSetObject,
  type ClusterSetSpec,
  GATEWAY_HEARTBEAT_MS,
  type GatewayLocation,
  localPodRanges,
} from "../cluster-set.ts";
import { oldestFirst } from "../network/summaries.ts";
import { podsCondition } from "../pod-path/pods-condition.ts";
import { probePods } from "../pod-path/probe-pods.ts";
import { describeError, problemLog } from "../problem-log.ts";
import { conflictingServices, decideImports, suspendedExports } from "../services/decide-imports.ts";
import { startExchange } from "../services/exchange.ts";
import { localExports } from "../services/exported-services.ts";
import { type AcceptedSpec, acceptSpec } from "./accept-spec.ts";
import type { LocalAddress } from "./check-local-addresses.ts";
import { type ClusterCache, startClusterCache } from "./cluster-cache.ts";
import { withReadyCondition } from "./conditions.ts";
import type { GatewayDataPath } from "./data-path.ts";
import { type GatewayView, nothingObserved, observedConditions, probeSources } from "./observations.ts";
import { writeChanges, writeServiceChanges } from "./write-changes.ts";

export interface GatewayOptions {
  readonly api: KubernetesClient;
  readonly clock: Clock;
  readonly log: Log;
  readonly self: GatewayLocation;
  readonly dataPath: Pick<GatewayDataPath, "apply" | "remove">;
  /** Queries cluster DNS for the zone. Returns null, or why the query failed. */
  readonly checkDns: () => Promise<string | null>;
}

const PASS_INTERVAL_MS = 2_000;
/** Changes that arrive together are handled in one pass. */
const SETTLE_MS = 100;
const DNS_CHECK_MS = { working: 30_000, failing: 3_000 } as const;
const POD_CHECK_MS = { working: 10_000, failing: 1_000 } as const;

type Gateway = GatewayOptions & GatewayView;

export async function runGateway(options: GatewayOptions, signal: AbortSignal): Promise<void> {
  const { clock, log } = options;
  const [network, services] = [passScheduler(clock), passScheduler(clock)];
  const servicesChanged = () => services.scheduleWithin(SETTLE_MS);
  const topologyChanged = () => {
    network.scheduleWithin(SETTLE_MS);
    servicesChanged();
  };
  await using cache = startClusterCache({ ...options, topologyChanged, servicesChanged });
  await using exchange = startExchange(clock, options.self.address, servicesChanged);
  const observed = nothingObserved();
  const gateway: Gateway = { ...options, cache, exchange, observed };

  /** A pass returns its problem, if it has one. */
  async function repeat(
    scheduler: PassScheduler,
    recovery: string,
    pass: typeof servicesPass,
  ): Promise<void> {
    const report = problemLog(log, recovery);
    while (!signal.aborted) {
      scheduler.begin(PASS_INTERVAL_MS);
      const problem = await pass(gateway, signal).catch(async (cause: unknown) => {
        await clock.sleep(PASS_INTERVAL_MS, signal);
        return describeError(cause);
      });
      if (!signal.aborted) report(problem);
      await scheduler.wait(signal);
    }
  }
  async function watchDns(): Promise<void> {
    while (!signal.aborted) {
      observed.dnsProblem = await options.checkDns();
      await clock.sleep(observed.dnsProblem === null ? DNS_CHECK_MS.working : DNS_CHECK_MS.failing, signal);
    }
  }
  async function watchPods(): Promise<void> {
    while (!signal.aborted) {
      const peers = observed.dataPath.kind === "running" ? exchange.peers(observed.dataPath.spec) : null;
      const sources = probeSources(cache);
      observed.podProbes = await probePods(
        sources.pods.map(({ address }) => address),
        peers ?? [],
        signal,
      );
      // A node that has no pod to probe from is no reason to probe from all the others more often.
      const isWorking =
        peers !== null &&
        podsCondition(peers, { ...sources, nodes: [] }, observed.podProbes).status === "True";
      await clock.sleep(isWorking ? POD_CHECK_MS.working : POD_CHECK_MS.failing, signal);
    }
  }
  await Promise.all([
    repeat(network, "the tunnel and the routes are set up", dataPathPass),
    repeat(services, "the ClusterSet is ready", servicesPass),
    watchDns(),
    watchPods(),
  ]);
}

function isNewestGateway({ cache, self }: Gateway): boolean {
  const newest = oldestFirst([...cache.pods.objects.values()].filter(({ isGateway }) => isGateway)).at(-1);
  return newest?.key === `${CLUSTER_SET_NAMESPACE}/${self.pod}`;
}

function acceptedSpecOf({ cache, self }: Gateway, resource: ClusterSetObject): AcceptedSpec {
  const addresses = [
    ...[...cache.pods.objects.values()].map(
      ({ key, address }): LocalAddress => ({ kind: "pod", name: key, address }),
    ),
    ...[...cache.nodes.objects.values()].map(
      ({ name, address }): LocalAddress => ({ kind: "node", name, address }),
    ),
    ...[...cache.services.objects].map(
      ([name, { spec }]): LocalAddress => ({ kind: "Service", name, address: spec.clusterIP ?? "" }),
    ),
  ];
  return acceptSpec(resource, self.address, addresses);
}

const clusterSetIn = ({ sets }: ClusterCache): ClusterSetObject | undefined =>
  sets.objects.get(`/${CLUSTER_SET_NAME}`);

async function dataPathPass(gateway: Gateway, signal: AbortSignal): Promise<string | null> {
  const { cache, dataPath, exchange, observed, self } = gateway;
  if (cache.topologyUnsyncedReason() !== null) return null; // The other loop reports it.
  const resource = clusterSetIn(cache);
  const spec =
    resource === undefined || !isNewestGateway(gateway) ? null : acceptedSpecOf(gateway, resource).spec;
  if (spec === null) {
    observed.dataPath = { kind: "starting" };
    await dataPath.remove(signal);
    return null;
  }
  try {
    const topology = {
      gateway: self,
      nodes: [...cache.nodes.objects.values()],
      pods: [...cache.pods.objects.values()],
    };
    const tunnel = await dataPath.apply(spec, topology, signal);
    await exchange.configure(spec);
    observed.dataPath = { kind: "running", spec, tunnel };
    return null;
  } catch (cause) {
    observed.dataPath = { kind: "failed", problem: describeError(cause) };
    throw cause;
  }
}

async function servicesPass(gateway: Gateway, signal: AbortSignal): Promise<string | null> {
  const { api, cache, clock } = gateway;
  const resource = clusterSetIn(cache);
  const unsyncedReason = cache.topologyUnsyncedReason();
  if (unsyncedReason !== null) {
    if (resource !== undefined) await writeStatus(gateway, resource, {}, { Synced: unsyncedReason }, signal);
    return unsyncedReason.message;
  }
  if (!isNewestGateway(gateway))
    return "standing by, because the API server does not list this pod as the newest gateway";
  const accepted = resource === undefined ? null : acceptedSpecOf(gateway, resource);
  if (resource === undefined || accepted === null || accepted.spec === null) {
    const reason =
      accepted === null
        ? `this cluster has no ClusterSet named "${CLUSTER_SET_NAME}"; an administrator must create it`
        : `the ClusterSet is not accepted: ${accepted.accepted.message}`;
    if (resource !== undefined && accepted !== null)
      await writeStatus(gateway, resource, {}, { Accepted: accepted.accepted }, signal);
    await writeChanges(api, suspendedExports(cache.exports.objects, reason, clock.wall()), signal);
    return reason;
  }
  const { spec } = accepted;
  const report = (failure: ConditionState | null) =>
    writeStatus(
      gateway,
      resource,
      { active: spec, gateway: gateway.self },
      { Accepted: accepted.accepted, ...observedConditions(gateway, spec, failure) },
      signal,
    );
  try {
    if (cache.unsyncedReason() === null) await synchroniseServices(gateway, resource, spec, signal);
  } catch (cause) {
    // The API server may still accept the status, for example if only an admission webhook times out.
    await report(unknownCondition("NotApplied", `cannot update the imports: ${describeError(cause)}`));
    throw cause;
  }
  return await report(null);
}

async function synchroniseServices(
  { api, cache, clock, exchange, observed }: Gateway,
  { metadata: { name, uid = "" } }: ClusterSetObject,
  spec: ClusterSetSpec,
  signal: AbortSignal,
): Promise<void> {
  const sources = {
    exports: cache.exports.objects,
    services: cache.services.objects,
    slices: cache.slices.objects,
  };
  const local = localExports(sources, localPodRanges(spec));
  exchange.publish(
    spec,
    [...local.values()].flatMap((each) => (each.kind === "exported" ? [each.service] : [])),
    cache.readyPods("dns").map(({ address }) => address),
  );
  const known = { localCluster: spec.localCluster, local, peers: exchange.peers(spec) };
  observed.conflicts = conflictingServices(known);
  const changes = decideImports({
    ...sources,
    clusterSet: { apiVersion: CLUSTER_SET_API_VERSION, kind: "ClusterSet", name, uid },
    ...known,
    imports: cache.imports.objects,
    namespaces: new Set(cache.namespaces.objects.values()),
    refusals: observed.refusals,
    now: clock.wall(),
  });
  observed.refusals = await writeServiceChanges(api, changes, signal);
}

/** Returns why the ClusterSet is not ready, or null if it is. Without `fields`, the nodes keep their routes. */
async function writeStatus(
  { api, clock }: Gateway,
  resource: ClusterSetObject,
  fields: object,
  conditions: Readonly<Record<string, ConditionState>>,
  signal: AbortSignal,
): Promise<string | null> {
  const { active, gateway, lastHeartbeatTime: last = "" } = resource.status ?? {};
  const now = clock.wall();
  const lastHeartbeatTime =
    Math.abs(Date.parse(now) - Date.parse(last)) < GATEWAY_HEARTBEAT_MS ? last : `${now.slice(0, 19)}Z`;
  const allConditions = withReadyCondition(conditions);
  const update = {
    apiVersion: CLUSTER_SET_API_VERSION,
    fields: { active, gateway, ...fields, lastHeartbeatTime },
    conditions: allConditions,
    now,
  };
  const refusal = await writeChanges(api, statusIfChanged(resource, update), signal);
  const ready = refusal ?? allConditions["Ready"];
  return ready?.status === "True" ? null : `the ClusterSet is not ready: ${ready?.message}`;
}
