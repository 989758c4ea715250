// Reduces the Kubernetes objects that the cluster set watches to the fields that it uses. Pure.
//
// The API server has validated the objects, so their fields are read without another check.
import type { KubernetesObject, ObjectMetadata } from "../../kubernetes-object.ts";

/** The labels of KEP-1645 and of EndpointSlices. */
export const SLICE_LABELS = {
  service: "kubernetes.io/service-name",
  import: "multicluster.kubernetes.io/service-name",
  cluster: "multicluster.kubernetes.io/source-cluster",
  manager: "endpointslice.kubernetes.io/managed-by",
  /** Service proxies ignore slices with this label. */
  headless: "service.kubernetes.io/headless",
} as const;

/** Marks the objects that the gateway has created, which are the only ones that it changes or deletes. */
export const MANAGER_LABEL = "app.kubernetes.io/managed-by";
export const MANAGER = "outlast-clusterset";

export const isManaged = ({ metadata }: { readonly metadata: ObjectMetadata }): boolean =>
  metadata.labels?.[MANAGER_LABEL] === MANAGER;

export interface ServicePort {
  readonly name?: string;
  readonly protocol: string;
  readonly port: number;
  readonly appProtocol?: string;
}

export interface ServiceObject extends KubernetesObject {
  readonly spec: {
    readonly type?: string;
    readonly clusterIP?: string;
    readonly ipFamilies?: readonly string[];
    readonly ports?: readonly ServicePort[];
    readonly sessionAffinity?: string;
    readonly sessionAffinityConfig?: { readonly clientIP?: { readonly timeoutSeconds?: number } };
    readonly internalTrafficPolicy?: string;
    readonly trafficDistribution?: string;
  };
  /** The Service has the type LoadBalancer, and no address. */
  readonly isPending?: boolean;
}

export interface SliceEndpoint {
  readonly addresses: readonly string[];
  readonly hostname?: string;
  readonly nodeName?: string;
  readonly zone?: string;
  readonly conditions?: {
    readonly ready?: boolean;
    readonly serving?: boolean;
    readonly terminating?: boolean;
  };
}

export interface SliceObject extends KubernetesObject {
  readonly addressType: string;
  readonly ports?: readonly Partial<ServicePort>[] | null;
  readonly endpoints?: readonly SliceEndpoint[] | null;
}

export interface StoredCondition {
  readonly type: string;
  readonly status: string;
  readonly reason: string;
  readonly message: string;
  readonly observedGeneration?: number;
  readonly lastTransitionTime: string;
}

export interface ExportObject extends KubernetesObject {
  readonly spec?: {
    readonly exportedLabels?: Readonly<Record<string, string>>;
    readonly exportedAnnotations?: Readonly<Record<string, string>>;
  };
  readonly status?: { readonly conditions?: readonly StoredCondition[] };
}

export interface ImportObject extends KubernetesObject {
  readonly spec?: {
    readonly type?: string;
    readonly ips?: readonly string[];
    readonly ports?: readonly ServicePort[];
  };
  readonly status?: {
    readonly clusters?: readonly { readonly cluster: string }[];
    readonly conditions?: readonly StoredCondition[];
  };
}

/** Of other people's objects, only the name and the labels are kept: annotations can be large. */
const identity = ({ apiVersion, kind, metadata }: KubernetesObject): KubernetesObject => ({
  apiVersion,
  kind,
  metadata: isManaged({ metadata })
    ? metadata
    : { name: metadata.name, namespace: metadata.namespace ?? "", labels: metadata.labels ?? {} },
});

export function summariseService(object: KubernetesObject): ServiceObject {
  const { spec, status } = object as ServiceObject & {
    readonly status?: { readonly loadBalancer?: { readonly ingress?: readonly object[] } };
  };
  const isPending = spec.type === "LoadBalancer" && (status?.loadBalancer?.ingress ?? []).length === 0;
  return { ...identity(object), spec, isPending };
}

export function summariseSlice(object: KubernetesObject): SliceObject | null {
  const { addressType, ports, endpoints } = object as SliceObject;
  if (addressType !== "IPv4") return null;
  return {
    ...identity(object),
    addressType,
    ports: ports ?? [],
    endpoints: (endpoints ?? []).map(({ addresses, hostname, nodeName, zone, conditions = {} }) => ({
      addresses,
      conditions,
      ...(hostname === undefined ? {} : { hostname }),
      ...(nodeName === undefined ? {} : { nodeName }),
      ...(zone === undefined ? {} : { zone }),
    })),
  };
}

/** A namespace that is being deleted accepts no new objects, and counts as absent. */
export const summariseNamespace = ({ metadata }: KubernetesObject): string | null =>
  metadata.deletionTimestamp === undefined ? metadata.name : null;
