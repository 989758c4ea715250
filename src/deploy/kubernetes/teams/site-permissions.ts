// Decides which permissions a plan needs for what it creates in this cluster alone: identities and exposed Services. Pure.
//
// The other sites' settings do not count, because the same name can be another team's account in this cluster.
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { isBalancerOnlyResource } from "../balancer-only/detect.ts";
import { type KubernetesObject, OPERATOR_ANNOTATIONS } from "../kubernetes-object.ts";
import { parsePlanResource, parseRoutingResource } from "../plan-cache.ts";
import { ENDPOINT_SERVICE_SUFFIX, endpointServiceType } from "../site/endpoint-service.ts";
import { DNS_SERVICE_SUFFIX } from "../site/objects.ts";
import { nodeIdentityPermissions } from "./node-identity.ts";
import type { RequiredPermission } from "./permissions.ts";
import { siteNamespaceName, usesPodNetwork } from "./placement.ts";

const usesHostNetwork = (resource: KubernetesObject): boolean =>
  !usesPodNetwork(resource) && !isBalancerOnlyResource(resource);

/** On the host network, only the plan's status records which site's address a node has. A team cannot write it. */
function localSiteName(resource: KubernetesObject, configuredSite: string | null): string {
  const { site } = (resource["status"] ?? {}) as { readonly site?: string };
  const named = usesHostNetwork(resource) ? site : resource.metadata.annotations?.[OPERATOR_ANNOTATIONS.site];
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

const SERVICE_PERMISSIONS = { LoadBalancer: "load-balancer", NodePort: "node-port" } as const;

function servicePermissions(resource: KubernetesObject, site: string): readonly RequiredPermission[] {
  const parsed = parsePlanResource(resource);
  if (!("plan" in parsed) || !parsed.plan.sites.some(({ name }) => name === site)) return [];
  const { name, namespace = "default" } = resource.metadata;
  const services = [
    ["endpointService", ENDPOINT_SERVICE_SUFFIX, endpointServiceType(parsed.plan, site)],
    ["dnsService", DNS_SERVICE_SUFFIX, siteKubernetes(parsed.plan, site).dnsService?.type],
  ] as const;
  return services.flatMap(([key, suffix, type]) => {
    if (type === undefined || type === "ClusterIP") return [];
    const permission = SERVICE_PERMISSIONS[type];
    return {
      permission,
      setting: `the ${permission.replace("-", " ")} of spec.kubernetes.${key}`,
      priorUse: { kind: "service", name: siteNamespaceName(namespace, name) + suffix, type },
    };
  });
}

/** A plan on the host network needs none of these, because its pod is privileged. */
export function localSitePermissions(
  resource: KubernetesObject,
  configuredSite: string | null,
): readonly RequiredPermission[] {
  if (usesHostNetwork(resource)) return [];
  const site = localSiteName(resource, configuredSite);
  const parsed = parseRoutingResource(resource);
  const nodeIdentity = "plan" in parsed ? nodeIdentityPermissions(parsed.plan, site) : [];
  if (isBalancerOnlyResource(resource)) return nodeIdentity;
  const account = localServiceAccount(resource, configuredSite);
  const identity = {
    permission: `service-account:${account}`,
    setting: `the service account ${account}`,
  } as const;
  return [
    ...(account === undefined ? [] : [identity]),
    ...nodeIdentity,
    ...servicePermissions(resource, site),
  ];
}
