// Holds what the gateway's loops have observed, and collects the ClusterSet's conditions from it.
import type { Clock } from "../../../../platform/runtime/clock.ts";
import type { ConditionState } from "../../kubernetes-object.ts";
import { CLUSTER_SET_COMPONENTS, CLUSTER_SET_NAMESPACE, type ClusterSetSpec } from "../cluster-set.ts";
import { NODE_PROBE_INTERVAL_MS } from "../network/node-agent.ts";
import { type PodProbe, podsCondition, type ProbeSources } from "../pod-path/pods-condition.ts";
import type { Exchange } from "../services/exchange.ts";
import type { ClusterCache } from "./cluster-cache.ts";
import {
  connectedCondition,
  type DataPathState,
  dnsCondition,
  exportsCondition,
  nodesCondition,
  syncedCondition,
  withPendingLoadBalancer,
} from "./conditions.ts";

const NODE_SILENCE_MS = 3 * NODE_PROBE_INTERVAL_MS;

export interface Observed {
  dataPath: DataPathState;
  /** Undefined before the first check. */
  dnsProblem: string | null | undefined;
  podProbes: readonly PodProbe[];
  /** The Services whose exports differ, or null before the first comparison. */
  conflicts: readonly string[] | null;
  refusals: ReadonlyMap<string, ConditionState>;
}

export const nothingObserved = (): Observed => ({
  dataPath: { kind: "starting" },
  dnsProblem: undefined,
  podProbes: [],
  conflicts: null,
  refusals: new Map(),
});

export interface GatewayView {
  readonly clock: Clock;
  readonly cache: ClusterCache;
  readonly exchange: Exchange;
  readonly observed: Observed;
}

export const probeSources = (cache: ClusterCache): ProbeSources => ({
  pods: [...cache.readyPods("dns"), ...cache.readyPods("probe")],
  nodes: [...cache.nodes.objects.values()].flatMap(({ name, isReady }) => (isReady ? name : [])),
});

/** The order decides which problem `Ready` repeats, so causes come before their effects. */
export function observedConditions(
  { cache, clock, exchange, observed }: GatewayView,
  spec: ClusterSetSpec,
  writeFailure: ConditionState | null,
): Record<string, ConditionState> {
  const hasProbed = (address: string) =>
    clock.nowMs() - (exchange.probedAtMs(address) ?? Number.NEGATIVE_INFINITY) < NODE_SILENCE_MS;
  const service = (component: keyof typeof CLUSTER_SET_COMPONENTS) =>
    cache.services.objects.get(`${CLUSTER_SET_NAMESPACE}/${CLUSTER_SET_COMPONENTS[component]}`);
  const [peers, dnsPods] = [exchange.peers(spec), cache.readyPods("dns")];
  return {
    Synced: syncedCondition(cache.staleReason() ?? writeFailure, observed.refusals),
    Connected: withPendingLoadBalancer(
      connectedCondition(spec, observed.dataPath, peers),
      spec,
      service("gateway")?.isPending === true,
    ),
    NodesConnected: nodesCondition([...cache.nodes.objects.values()], cache.readyPods("node"), hasProbed),
    DNSForwarded: dnsCondition(observed.dnsProblem, service("dns")?.spec.clusterIP ?? null, dnsPods.length),
    PodsConnected: podsCondition(peers, probeSources(cache), observed.podProbes),
    ExportsAgree: exportsCondition(observed.conflicts),
  };
}
