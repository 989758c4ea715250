// The plan's settings for the pods and Services that the Kubernetes operator creates (`spec.kubernetes`). The keys
// have the names and meanings that Kubernetes gives them.

/** The containers whose resources a plan can set. */
export const CONTAINER_ROLES = ["agent", "dns", "backup", "tunnel", "gateway"] as const;
export type ContainerRole = (typeof CONTAINER_ROLES)[number];

/** Resource name → quantity, such as "500m" or 2. */
export type ResourceQuantities = Readonly<Record<string, unknown>>;

export interface ContainerResources {
  readonly requests?: ResourceQuantities | undefined;
  readonly limits?: ResourceQuantities | undefined;
}

export interface PodToleration {
  readonly key?: string | undefined;
  readonly operator?: "Exists" | "Equal" | undefined;
  readonly value?: string | undefined;
  readonly effect?: "NoSchedule" | "PreferNoSchedule" | "NoExecute" | undefined;
  readonly tolerationSeconds?: number | undefined;
}

export const SERVICE_TYPES = ["ClusterIP", "NodePort", "LoadBalancer"] as const;

export const TRAFFIC_POLICIES = ["Local", "Cluster"] as const;

export interface ServiceSettings {
  readonly type?: (typeof SERVICE_TYPES)[number] | undefined;
  readonly annotations?: Readonly<Record<string, string>> | undefined;
  readonly loadBalancerClass?: string | undefined;
  readonly loadBalancerIP?: string | undefined;
  readonly loadBalancerSourceRanges?: readonly string[] | undefined;
}

export interface DnsServiceSettings extends ServiceSettings {
  /** The address at which resolvers reach the site's DNS server. */
  readonly address?: string | undefined;
  readonly externalTrafficPolicy?: (typeof TRAFFIC_POLICIES)[number] | undefined;
}

export interface SiteKubernetesSettings {
  readonly resources?: { readonly [Role in ContainerRole]?: ContainerResources | undefined } | undefined;
  readonly podLabels?: Readonly<Record<string, string>> | undefined;
  readonly podAnnotations?: Readonly<Record<string, string>> | undefined;
  readonly nodeSelector?: Readonly<Record<string, string>> | undefined;
  /** A pod's `affinity`, which the API server validates. */
  readonly affinity?: Readonly<Record<string, unknown>> | undefined;
  readonly tolerations?: readonly PodToleration[] | undefined;
  readonly priorityClassName?: string | undefined;
  readonly imagePullSecrets?: readonly { readonly name: string }[] | undefined;
  readonly serviceAccountName?: string | undefined;
  readonly clientNamespaces?: readonly string[] | undefined;
  readonly disruptionBudget?: boolean | undefined;
  readonly endpointService?: ServiceSettings | undefined;
  readonly dnsService?: DnsServiceSettings | undefined;
  readonly geographyClaim?: string | undefined;
}

export interface KubernetesSpec extends SiteKubernetesSettings {
  /** Site → the keys that differ in its cluster. */
  readonly sites?: Readonly<Record<string, SiteKubernetesSettings>> | undefined;
}

/** Returns the settings of one site. A site's key replaces the common key as a whole. */
export function siteKubernetes(
  { kubernetes = {} }: { readonly kubernetes?: KubernetesSpec },
  site: string,
): SiteKubernetesSettings {
  const { sites = {}, ...common } = kubernetes;
  return { ...common, ...(Object.hasOwn(sites, site) ? sites[site] : {}) };
}
