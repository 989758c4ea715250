// Holds back a zone's delegation while the load balancer of this site's DNS server is known not to serve it. Resolvers
// would cache the NS records for an hour, and get no answer.
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { defaultDnsServiceType } from "../../../core/plan/name-servers.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { type KubernetesClient, resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import { type ConditionState, falseCondition, type KubernetesObject } from "../kubernetes-object.ts";
import { dnsExposedCondition } from "../site/dns-exposed-condition.ts";
import { DNS_SERVICE_SUFFIX } from "../site/objects.ts";
import { sitePlacement } from "../teams/placement.ts";

/** Returns null if the delegation may be written. */
export async function delegationHold(
  { api, siteNamespace }: { readonly api: Pick<KubernetesClient, "get">; readonly siteNamespace: string },
  {
    resource,
    plan,
    site,
  }: { readonly resource: KubernetesObject; readonly plan: RoutingPlan; readonly site: string },
  signal: AbortSignal,
): Promise<ConditionState | null> {
  if ((siteKubernetes(plan, site).dnsService?.type ?? defaultDnsServiceType(plan)) !== "LoadBalancer")
    return null;
  const { name: prefix, namespace } = sitePlacement(resource, siteNamespace);
  const name = prefix + DNS_SERVICE_SUFFIX;
  const response = await api.get(resourcePath("Service", namespace, name), signal);
  if (response.status !== 200 && response.status !== 404)
    return apiErrorCondition(`Service ${name}`, response);
  const exposed =
    response.status === 404
      ? falseCondition(
          "LoadBalancerPending",
          `Service ${name} in namespace ${namespace} does not exist yet; see the condition Applied`,
        )
      : dnsExposedCondition(plan, site, response.body as KubernetesObject);
  return exposed.status !== "False"
    ? null
    : falseCondition(
        exposed.reason,
        `the zone is not delegated, because resolvers would not reach the DNS server of ${site}: ${exposed.message}. An existing DNSEndpoint is left unchanged`,
      );
}
