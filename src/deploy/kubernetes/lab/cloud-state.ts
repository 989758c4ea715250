// Decides what a lab's cloud provider does for a managed cluster: which Services get the load balancer's address, to
// which node each port leads, and which objects it creates. Pure.
import * as z from "zod";
import { hasReadyCondition } from "../reported-status.ts";
import { STORAGE_CLASS } from "../../../verify/sites/kubernetes/cloud/cloud-setup.ts";
import { type ForwardedPort, NAT_PORTS } from "../../../verify/sites/kubernetes/cloud/network.ts";
import {
  KUBE_API_PORT,
  type LabCluster,
  type LabNode,
  volumeDirectoryOf,
} from "../../../verify/sites/kubernetes/cluster.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";

export interface CloudObjects {
  readonly services: readonly KubernetesObject[];
  readonly slices: readonly KubernetesObject[];
  readonly nodes: readonly KubernetesObject[];
  readonly claims: readonly KubernetesObject[];
}

const serviceSchema = z.object({
  spec: z.object({
    type: z.string().optional(),
    externalTrafficPolicy: z.string().optional(),
    ports: z
      .array(z.object({ protocol: z.string(), port: z.number(), nodePort: z.number().optional() }))
      .default([]),
  }),
  status: z.object({ loadBalancer: z.object({ ingress: z.array(z.unknown()).default([]) }) }).optional(),
});
const sliceSchema = z.object({
  endpoints: z
    .array(
      z.object({ nodeName: z.string().optional(), conditions: z.object({ ready: z.boolean().optional() }) }),
    )
    .nullish(),
});
const nodeSchema = z.object({
  spec: z.object({ unschedulable: z.boolean().optional(), podCIDR: z.string().optional() }),
  status: z.object({ conditions: z.array(z.object({ type: z.string(), status: z.string() })).default([]) }),
});
const claimSchema = z.object({
  spec: z.object({
    storageClassName: z.string().optional(),
    volumeName: z.string().optional(),
    accessModes: z.array(z.string()),
    resources: z.object({ requests: z.object({ storage: z.string() }) }),
  }),
});

/** Returns the machines that can take traffic, those that are not being drained first. */
export function servingNodes(machines: readonly LabNode[], { nodes }: CloudObjects): readonly LabNode[] {
  const ready = machines.flatMap((machine) => {
    const node = nodes.find(({ metadata }) => metadata.name === machine.name);
    if (node === undefined) return [];
    const { spec, status } = nodeSchema.parse(node);
    const isReady = hasReadyCondition(status.conditions);
    return isReady ? [{ machine, isCordoned: spec.unschedulable === true }] : [];
  });
  return ready.sort((a, b) => Number(a.isCordoned) - Number(b.isCordoned)).map(({ machine }) => machine);
}

function nodesWithEndpoints({ metadata }: KubernetesObject, slices: readonly KubernetesObject[]): string[] {
  return slices
    .filter(
      ({ metadata: { namespace, labels } }) =>
        namespace === metadata.namespace && labels?.["kubernetes.io/service-name"] === metadata.name,
    )
    .flatMap((slice) => sliceSchema.parse(slice).endpoints ?? [])
    .flatMap(({ nodeName, conditions }) => (conditions.ready === false ? [] : (nodeName ?? [])));
}

export interface LoadBalancers {
  readonly ports: readonly ForwardedPort[];
  /** The status to apply to each Service that has just got its address. */
  readonly statuses: readonly KubernetesObject[];
}

const isReserved = (port: number): boolean =>
  port === KUBE_API_PORT || (port >= NAT_PORTS.first && port <= NAT_PORTS.last);

/**
 * All load balancers of a cluster share the site's address. A Service stays pending if one of its ports is reserved,
 * or belongs to a Service that already has the address.
 */
export function decideLoadBalancers(
  { address }: LabCluster,
  serving: readonly LabNode[],
  { services, slices }: CloudObjects,
): LoadBalancers {
  const loadBalancerServices = services
    .map((object) => {
      const { spec, status } = serviceSchema.parse(object);
      return { object, spec, hasAddress: (status?.loadBalancer.ingress.length ?? 0) > 0 };
    })
    .filter(({ spec }) => spec.type === "LoadBalancer")
    .sort((a, b) => Number(b.hasAddress) - Number(a.hasAddress));
  const usedPorts = new Set<string>();
  const ports: ForwardedPort[] = [];
  const statuses: KubernetesObject[] = [];
  for (const { object, spec, hasAddress } of loadBalancerServices) {
    if (spec.ports.some(({ protocol, port }) => isReserved(port) || usedPorts.has(`${protocol}/${port}`)))
      continue;
    const endpointNodes = spec.externalTrafficPolicy === "Local" ? nodesWithEndpoints(object, slices) : null;
    const node = serving.find(({ name }) => endpointNodes === null || endpointNodes.includes(name));
    for (const { protocol, port, nodePort } of spec.ports) {
      usedPorts.add(`${protocol}/${port}`);
      if (node !== undefined && nodePort !== undefined && protocol !== "SCTP")
        ports.push({ protocol: protocol === "UDP" ? "udp" : "tcp", port, node: node.address, nodePort });
    }
    const { name, namespace = "" } = object.metadata;
    const status = { loadBalancer: { ingress: [{ ip: address }] } };
    if (!hasAddress)
      statuses.push({ apiVersion: "v1", kind: "Service", metadata: { name, namespace }, status });
  }
  return { ports, statuses };
}

/** Returns what to apply to the nodes that do not have their pod range yet. */
export const missingPodRanges = (machines: readonly LabNode[], { nodes }: CloudObjects): KubernetesObject[] =>
  machines
    .filter(({ name }) =>
      nodes.some((node) => node.metadata.name === name && nodeSchema.parse(node).spec.podCIDR === undefined),
    )
    .map(({ name, podRange }) => ({
      apiVersion: "v1",
      kind: "Node",
      metadata: { name },
      spec: { podCIDR: podRange, podCIDRs: [podRange] },
    }));

/**
 * Returns a volume for each unbound claim of the default class. Nothing stops two nodes from mounting it at once, as
 * with NFS, so that a drill tests Outlast's own lock.
 */
export const missingVolumes = (
  cluster: LabCluster,
  { claims }: CloudObjects,
): { readonly directory: string; readonly volume: KubernetesObject }[] =>
  claims.flatMap((claim) => {
    const { storageClassName, volumeName, accessModes, resources } = claimSchema.parse(claim).spec;
    if (volumeName !== undefined || storageClassName !== STORAGE_CLASS.metadata.name) return [];
    const { name, namespace = "", uid = "" } = claim.metadata;
    const directory = volumeDirectoryOf(cluster, namespace, name);
    const anyNode = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "Exists" }] };
    const spec = {
      storageClassName,
      accessModes,
      capacity: resources.requests,
      claimRef: { namespace, name, uid },
      local: { path: directory },
      nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
    };
    const volume = { apiVersion: "v1", kind: "PersistentVolume", metadata: { name: `pvc-${uid}` }, spec };
    return [{ directory, volume }];
  });
