// Maintains the NetworkPolicy that limits which namespaces can connect to a plan's gateway pods.
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import type { ConditionState, KubernetesObject } from "../kubernetes-object.ts";
import { NAMESPACE_NAME_LABEL, operatorIngress, TUNNEL_INGRESS } from "../manifests/network-policies.ts";
import type { ObjectWriter } from "../object-writer.ts";
import { GATEWAY_SUFFIX } from "./gateways.ts";
import { type DeployedSite, podSelector, siteMetadata } from "./objects.ts";

/** Pure. It names no client port, because the gateways keep their earlier ports until the site is restarted. */
function buildClientPolicy(deployed: DeployedSite, namespaces: readonly string[]): KubernetesObject {
  const values = [...new Set([deployed.resource.metadata.namespace ?? "default", ...namespaces])];
  const namespaceSelector = { matchExpressions: [{ key: NAMESPACE_NAME_LABEL, operator: "In", values }] };
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: siteMetadata(deployed, "gateway", GATEWAY_SUFFIX),
    spec: {
      podSelector: { matchLabels: podSelector(deployed.placement, "gateway") },
      policyTypes: ["Ingress"],
      // The operator does not know its own namespace. Its ports do not lead to the database.
      ingress: [{ from: [{ namespaceSelector }] }, TUNNEL_INGRESS, operatorIngress({})],
    },
  };
}

/** Returns null once the policy matches the plan. A plan without `clientNamespaces` has none. */
export async function applyClientPolicy(
  writer: ObjectWriter,
  deployed: DeployedSite,
): Promise<ConditionState | null> {
  const { clientNamespaces } = siteKubernetes(deployed.plan, deployed.site);
  const policy = buildClientPolicy(deployed, clientNamespaces ?? []);
  return await (clientNamespaces === undefined ? writer.remove(policy) : writer.apply(policy));
}
