// Reduces Nodes and Pods to what the gateway needs for its routes. Pure.
import { isIPv4 } from "node:net";
import { hasReadyCondition } from "../../reported-status.ts";
import { objectKey } from "../../informer.ts";
import { type KubernetesObject, OPERATOR_LABELS } from "../../kubernetes-object.ts";
import { CLUSTER_SET_COMPONENTS } from "../cluster-set.ts";

export interface NodeSummary {
  readonly name: string;
  readonly address: string;
  /** Some network plugins assign pod addresses from other ranges than these. */
  readonly podRanges: readonly string[];
  readonly isReady: boolean;
}

interface NodeObject extends KubernetesObject {
  readonly spec?: { readonly podCIDRs?: readonly string[] };
  readonly status?: {
    readonly addresses?: readonly { readonly type: string; readonly address: string }[];
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

/** Returns null for a node that cannot run the node agent. */
export function summariseNode(object: KubernetesObject): NodeSummary | null {
  const { metadata, spec, status } = object as NodeObject;
  const addressOf = (type: string) =>
    status?.addresses?.find((each) => each.type === type && isIPv4(each.address))?.address;
  // The kubelet chooses the node agent's hostIP in the same way.
  const address = addressOf("InternalIP") ?? addressOf("ExternalIP");
  if (address === undefined || metadata.labels?.["kubernetes.io/os"] === "windows") return null;
  return {
    name: metadata.name,
    address,
    podRanges: spec?.podCIDRs ?? [],
    isReady: hasReadyCondition(status?.conditions),
  };
}

export interface PodSummary {
  /** "namespace/name" */
  readonly key: string;
  readonly address: string;
  readonly node: string;
  readonly createdAt: string;
  /** The pod is a gateway, and is not being deleted. */
  readonly isGateway: boolean;
}

export interface PodObject extends KubernetesObject {
  readonly spec?: { readonly hostNetwork?: boolean; readonly nodeName?: string };
  readonly status?: { readonly phase?: string; readonly podIPs?: readonly { readonly ip: string }[] };
}

/** Returns null for a pod without an address of its own. A finished pod's address may already belong to another. */
export function summarisePod(object: KubernetesObject, gatewayNamespace: string): PodSummary | null {
  const { metadata, spec, status } = object as PodObject;
  const address = status?.podIPs?.find(({ ip }) => isIPv4(ip))?.ip;
  const isFinished = status?.phase === "Succeeded" || status?.phase === "Failed";
  if (address === undefined || spec?.nodeName === undefined || spec.hostNetwork === true || isFinished)
    return null;
  return {
    key: objectKey(object),
    address,
    node: spec.nodeName,
    createdAt: metadata.creationTimestamp ?? "",
    isGateway:
      metadata.namespace === gatewayNamespace &&
      metadata.labels?.[OPERATOR_LABELS.name] === CLUSTER_SET_COMPONENTS.gateway &&
      metadata.deletionTimestamp === undefined,
  };
}

export const oldestFirst = (pods: Iterable<PodSummary>): readonly PodSummary[] =>
  [...pods].toSorted((a, b) => (`${a.createdAt} ${a.key}` < `${b.createdAt} ${b.key}` ? -1 : 1));
