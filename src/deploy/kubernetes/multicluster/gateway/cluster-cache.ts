// Watches everything that the gateway needs to know about its cluster.
import type { Clock } from "../../../../platform/runtime/clock.ts";
import type { Log } from "../../../../platform/runtime/log.ts";
import type { KubernetesClient, ResourceKind } from "../../api-client.ts";
import { type Informer, startInformer } from "../../informer.ts";
import type { ConditionState, KubernetesObject } from "../../kubernetes-object.ts";
import { clusterSetApiError as explain } from "../api-error-condition.ts";
import { CLUSTER_SET_NAMESPACE, type ClusterSetObject } from "../cluster-set.ts";
import { summariseNode, summarisePod } from "../network/summaries.ts";
import {
  type ExportObject,
  type ImportObject,
  summariseNamespace,
  summariseService,
  summariseSlice,
} from "../services/summaries.ts";

export interface ClusterCacheOptions {
  readonly api: KubernetesClient;
  readonly clock: Clock;
  readonly log: Log;
  /** Called after a change to the ClusterSet, a node, a pod or a Service. */
  readonly topologyChanged: () => void;
  /** Called after any other change. */
  readonly servicesChanged: () => void;
}

export function startClusterCache({
  api,
  clock,
  log,
  topologyChanged,
  servicesChanged,
}: ClusterCacheOptions) {
  const stack = new AsyncDisposableStack();
  const watch = <T>(
    kind: ResourceKind,
    changed: () => void,
    reduce: (object: KubernetesObject) => T | null,
  ) =>
    stack.use(
      startInformer({ api, kind, namespace: null, selector: "", clock, log, changed, reduce, explain }),
    );
  const topology = {
    sets: watch("ClusterSet", topologyChanged, (object): ClusterSetObject => object),
    nodes: watch("Node", topologyChanged, summariseNode),
    pods: watch("Pod", topologyChanged, (object) => summarisePod(object, CLUSTER_SET_NAMESPACE)),
    services: watch("Service", topologyChanged, summariseService),
  };
  const discovery = {
    slices: watch("EndpointSlice", servicesChanged, summariseSlice),
    namespaces: watch("Namespace", servicesChanged, summariseNamespace),
    exports: watch("ServiceExport", servicesChanged, (object): ExportObject => object),
    imports: watch("ServiceImport", servicesChanged, (object): ImportObject => object),
  };
  const all = { ...topology, ...discovery };
  const first = (
    informers: Record<string, Informer<unknown>>,
    problem: "unknown" | "outdated",
  ): ConditionState | null =>
    Object.values(informers)
      .map((each) => each[problem]())
      .find((each) => each !== null) ?? null;
  return {
    ...all,
    /** Why the ClusterSet, or a kind whose addresses it must not capture, has never been listed, or null. */
    topologyUnknown: () => first(topology, "unknown"),
    /** Why any kind has never been listed, or null. */
    unknown: () => first(all, "unknown"),
    /** Why any kind cannot be listed now, or null. */
    outdated: () => first(all, "outdated"),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

export type ClusterCache = ReturnType<typeof startClusterCache>;
