// Decides which permissions a plan needs for what it creates in this cluster alone: an identity and load balancers. Pure.
//
// The other sites' settings do not count, because the same name can be another team's account in this cluster.
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { type KubernetesObject, OPERATOR_ANNOTATIONS } from "../kubernetes-object.ts";
import { parsePlanResource } from "../plan-cache.ts";
import { ENDPOINT_SERVICE_SUFFIX, endpointServiceType } from "../site/endpoint-service.ts";
import { DNS_SERVICE_SUFFIX } from "../site/objects.ts";
import type { RequiredPermission } from "./permissions.ts";
import { siteNamespaceName, usesPodNetwork } from "./placement.ts";

/** On the host network, only the plan's status records which site's address a node has. A team cannot write it. */
function localSiteName(resource: KubernetesObject, configuredSite: string | null): string {
  const { site } = (resource["status"] ?? {}) as { readonly site?: string };
  const named = usesPodNetwork(resource) ? resource.metadata.annotations?.[OPERATOR_ANNOTATIONS.site] : site;
  return named ?? configuredSite ?? "";
}

/** `configuredSite` is the operator's --site. An invalid plan names no account. */
export function localServiceAccount(
  resource: KubernetesObject,
  configuredSite: string | null,
): string | undefined {
  const parsed = parsePlanResource(resource);
  if (!("plan" in parsed)) return undefined;
  return siteKubernetes(parsed.plan, localSiteName(resource, configuredSite)).serviceAccountName;
}

function loadBalancerPermissions(resource: KubernetesObject, site: string): readonly RequiredPermission[] {
  const parsed = parsePlanResource(resource);
  if (!("plan" in parsed) || !parsed.plan.sites.some(({ name }) => name === site)) return [];
  const { name, namespace = "default" } = resource.metadata;
  const services = [
    ["endpointService", ENDPOINT_SERVICE_SUFFIX, endpointServiceType(parsed.plan, site)],
    ["dnsService", DNS_SERVICE_SUFFIX, siteKubernetes(parsed.plan, site).dnsService?.type],
  ] as const;
  return services
    .filter(([, , type]) => type === "LoadBalancer")
    .map(([key, suffix]) => ({
      permission: "load-balancer",
      setting: `the load balancer of spec.kubernetes.${key}`,
      service: siteNamespaceName(namespace, name) + suffix,
    }));
}

/** A plan on the host network needs none of these, because its pod is privileged. */
export function localSitePermissions(
  resource: KubernetesObject,
  configuredSite: string | null,
): readonly RequiredPermission[] {
  if (!usesPodNetwork(resource)) return [];
  const account = localServiceAccount(resource, configuredSite);
  const identity = {
    permission: `service-account:${account}`,
    setting: `the service account ${account}`,
  } as const;
  return [
    ...(account === undefined ? [] : [identity]),
    ...loadBalancerPermissions(resource, localSiteName(resource, configuredSite)),
  ];
}
