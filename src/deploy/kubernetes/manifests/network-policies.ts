// Builds the NetworkPolicies of the operator's pod and of the site pods. Pure.
//
// They limit only what arrives: where a site connects depends on its plan. A plan's gateways have a policy of their own
// (site/client-policy.ts).
import { PORTS } from "../../../core/plan/plan.ts";
import { TUNNEL_STATUS_PORT } from "../../../network/east-west/member.ts";
import { FIELD_MANAGER, OPERATOR_LABELS, POD_ROLES } from "../kubernetes-object.ts";
import { RELAY_PORT } from "../relay/protocol.ts";

export const NAMESPACE_NAME_LABEL = "kubernetes.io/metadata.name";

const tcpPorts = (...ports: readonly number[]) => ports.map((port) => ({ protocol: "TCP", port }));
const podsNamed = (name: string) => ({ matchLabels: { [OPERATOR_LABELS.name]: name } });

/** Each plan chooses its tunnel's port, and the tunnel authenticates its packets. */
export const TUNNEL_INGRESS = { ports: [{ protocol: "UDP" }] } as const;

export const operatorIngress = (namespaceSelector: object): object => ({
  from: [{ namespaceSelector, podSelector: podsNamed(FIELD_MANAGER) }],
  ports: tcpPorts(TUNNEL_STATUS_PORT, RELAY_PORT),
});

/** The ports with the agent's API and metrics, and the tunnel's metrics. */
export const MONITORING_PORTS = tcpPorts(PORTS.agent, TUNNEL_STATUS_PORT);

const ingressPolicy = (name: string, namespace: string, ingress: readonly unknown[]): object => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name, namespace, labels: { [OPERATOR_LABELS.name]: FIELD_MANAGER } },
  spec: {
    podSelector: podsNamed(name),
    policyTypes: ["Ingress"],
    ...(ingress.length === 0 ? {} : { ingress }),
  },
});

/** The operator listens on no port. */
export const operatorNetworkPolicy = (namespace: string): object =>
  ingressPolicy(FIELD_MANAGER, namespace, []);

export const siteNetworkPolicy = (
  namespace: string,
  operatorNamespace: string,
  furtherRules: readonly unknown[] = [],
): object =>
  ingressPolicy(POD_ROLES.site, namespace, [
    TUNNEL_INGRESS,
    { ports: tcpPorts(PORTS.dns) },
    operatorIngress({ matchLabels: { [NAMESPACE_NAME_LABEL]: operatorNamespace } }),
    ...furtherRules,
  ]);
