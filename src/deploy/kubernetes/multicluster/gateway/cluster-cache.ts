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
import { type ComponentPod, summariseComponentPod } from "./component-pods.ts";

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
    onChange: () => void,
    reduce: (object: KubernetesObject) => T | null,
    namespace: string | null = null,
  ) =>
    stack.use(startInformer({ api, kind, namespace, selector: "", clock, log, onChange, reduce, explain }));
  const topology = {
    sets: watch("ClusterSet", topologyChanged, (object): ClusterSetObject => object),
    nodes: watch("Node", topologyChanged, summariseNode),
    pods: watch("Pod", topologyChanged, (object) => summarisePod(object, CLUSTER_SET_NAMESPACE)),
    services: watch("Service", topologyChanged, summariseService),
    components: watch("Pod", servicesChanged, summariseComponentPod, CLUSTER_SET_NAMESPACE),
  };
  const discovery = {
    slices: watch("EndpointSlice", servicesChanged, summariseSlice),
    namespaces: watch("Namespace", servicesChanged, summariseNamespace),
    exports: watch("ServiceExport", servicesChanged, (object): ExportObject => object),
    imports: watch("ServiceImport", servicesChanged, (object): ImportObject => object),
  };
  const allInformers = { ...topology, ...discovery };
  const firstProblem = (
    informers: Record<string, Informer<unknown>>,
    problem: "unsyncedReason" | "staleReason",
  ): ConditionState | null =>
    Object.values(informers)
      .map((each) => each[problem]())
      .find((each) => each !== null) ?? null;
  return {
    ...allInformers,
    readyPods: (component: ComponentPod["component"]): readonly ComponentPod[] =>
      [...topology.components.objects.values()].filter((pod) => pod.component === component),
    /** Why the ClusterSet, its pods, or a kind whose addresses it must not capture, has never been listed, or null. */
    topologyUnsyncedReason: () => firstProblem(topology, "unsyncedReason"),
    /** Why any kind has never been listed, or null. */
    unsyncedReason: () => firstProblem(allInformers, "unsyncedReason"),
    /** Why any kind cannot be listed now, or null. */
    staleReason: () => firstProblem(allInformers, "staleReason"),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

export type ClusterCache = ReturnType<typeof startClusterCache>;
