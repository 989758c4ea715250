// Descriptions of the plan keys that configure the operator's pods and Services.
import { CONTAINER_ROLES, type ContainerRole } from "../../core/plan/kubernetes.ts";
import { keyDescription, type KeyDescription, type KeyDescriptions } from "./key.ts";

const BASE = "spec.kubernetes";

const CONTAINERS = {
  agent: keyDescription(
    "The container of the agent and the database. A CPU limit can stall the lease and cause a failover.",
    "requests of 500m and 512Mi; 300m beside a tunnel with default resources",
  ),
  dns: keyDescription("The DNS server's container.", "requests of 50m and 96Mi"),
  backup: keyDescription(
    "The backup scheduler's container, which also runs the restore tests, and on the host network also the container `backup-status`.",
    "requests of 50m and 96Mi",
  ),
  tunnel: keyDescription(
    "The tunnel's container, in the site's pod and in each gateway pod. If the node's kernel has no WireGuard, it encrypts all traffic. Then request at least half the agent's CPU, or a busy node can stall the lease.",
    "requests of 250m and 96Mi; 50m in a gateway pod",
  ),
  gateway: keyDescription("The gateway's container.", "requests of 50m and 96Mi"),
} as const satisfies Record<ContainerRole, KeyDescription>;

const resourceKeys = CONTAINER_ROLES.flatMap((role): [string, KeyDescription][] => [
  [`${BASE}.resources.${role}`, CONTAINERS[role]],
  [`${BASE}.resources.${role}.requests`, keyDescription("Quantities by resource name, such as `cpu: 500m`.")],
  [`${BASE}.resources.${role}.limits`, keyDescription("Quantities by resource name, such as `memory: 8Gi`.")],
]);

const serviceKeys = (path: string, type: KeyDescription): KeyDescriptions => ({
  [`${path}.type`]: type,
  [`${path}.annotations`]: keyDescription(
    "The Service's annotations, with which most clouds select the kind of load balancer and a static address.",
  ),
  [`${path}.loadBalancerClass`]: keyDescription("The load balancer implementation."),
  [`${path}.loadBalancerIP`]: keyDescription("The address to request, if the load balancer supports that."),
  [`${path}.loadBalancerSourceRanges`]: keyDescription("The source prefixes that the load balancer admits."),
});

export const KUBERNETES_KEYS: KeyDescriptions = {
  [BASE]: keyDescription(
    "Settings for the pods and Services that the Kubernetes operator creates. Servers ignore them. A changed pod setting takes effect when the site's pod is restarted; the gateway pods are then replaced one at a time.",
  ),
  [`${BASE}.resources`]: keyDescription(
    "Resource requests and limits by container. An entry replaces that container's defaults.",
  ),
  ...Object.fromEntries(resourceKeys),
  [`${BASE}.podLabels`]: keyDescription(
    "Further labels of the site's pod and gateway pods. The keys that identify a pod are reserved: `app.kubernetes.io/name`, `instance` and `managed-by`, `controller-revision-hash`, and those under `outlast.dev/`, `apps.kubernetes.io/` and `statefulset.kubernetes.io/`.",
  ),
  [`${BASE}.podAnnotations`]: keyDescription(
    'Further annotations of the same pods, such as `karpenter.sh/do-not-disrupt: "true"`. The same keys are reserved.',
  ),
  [`${BASE}.nodeSelector`]: keyDescription(
    "Labels that the nodes of the site's pod and gateway pods must have.",
  ),
  [`${BASE}.affinity`]: keyDescription(
    "The `nodeAffinity`, `podAffinity` and `podAntiAffinity` of the site's pod and gateway pods, as in a pod. Each replaces the operator's own. By default, pods prefer nodes whose `topology.kubernetes.io/region` is the site's region. If the site lists `zones`, nodes in any other `topology.kubernetes.io/zone` are excluded. Gateway pods are spread over zones and nodes. A pod on the host network is pinned to its node and ignores this key.",
  ),
  [`${BASE}.tolerations`]: keyDescription(
    "Further tolerations of the site's pod and gateway pods. The site's pod also tolerates a node that is not ready or unreachable, because it may still be serving there.",
  ),
  [`${BASE}.tolerations[].key`]: keyDescription("The taint's key.", "every key"),
  [`${BASE}.tolerations[].operator`]: keyDescription(
    "Whether the taint's value must equal `value`.",
    "`Equal`",
  ),
  [`${BASE}.tolerations[].value`]: keyDescription("The taint's value."),
  [`${BASE}.tolerations[].effect`]: keyDescription("The taint's effect.", "every effect"),
  [`${BASE}.tolerations[].tolerationSeconds`]: keyDescription(
    "How long a pod stays on a node with a `NoExecute` taint.",
    "no limit",
  ),
  [`${BASE}.priorityClassName`]: keyDescription("The PriorityClass of the site's pod and gateway pods."),
  [`${BASE}.imagePullSecrets`]: keyDescription("The credentials for pulling the image."),
  [`${BASE}.imagePullSecrets[].name`]: keyDescription("A Secret in the namespace of the site's pod."),
  [`${BASE}.serviceAccountName`]: keyDescription(
    "The ServiceAccount of the site's pod, in that pod's namespace. Backups and DNS providers without a credentials file use its cloud identity. A restore uses the ServiceAccount of the same name in the plan's namespace. No pod gets a token for the Kubernetes API.",
    "`default`",
  ),
  [`${BASE}.clientNamespaces`]: keyDescription(
    "With `eastWest`: the namespaces whose pods may connect to `PLAN-rw` and `PLAN-ro`, besides the plan's own. The operator creates a NetworkPolicy at once, which has no effect unless the cluster's network plugin enforces policies.",
    "every source",
  ),
  [`${BASE}.disruptionBudget`]: keyDescription(
    "Whether PodDisruptionBudgets hold back a node drain until the workload can spare this site, and until another gateway pod is ready. The `Evictable` condition shows the reason for a wait. Set it to false in a cluster with one node, and if an outage is better than a blocked drain.",
    "true",
  ),
  [`${BASE}.endpointService`]: keyDescription(
    "The UDP Service at which the other sites reach the tunnel. Its port is that of the site's `endpoint`. The `Exposed` condition compares its address with the plan.",
  ),
  ...serviceKeys(
    `${BASE}.endpointService`,
    keyDescription(
      "With `NodePort`, the endpoint's port is the node port, and its host must lead to the cluster's nodes. With `ClusterIP`, you route the endpoint to the Service yourself.",
      "`LoadBalancer`, or `ClusterIP` for a site without an endpoint",
    ),
  ),
  [`${BASE}.dnsService`]: keyDescription(
    "The Service of the site's DNS server, on UDP and TCP port 53. In a plan without a workload it has the site's address, and also the control port 7500.",
  ),
  ...serviceKeys(
    `${BASE}.dnsService`,
    keyDescription(
      "Use `LoadBalancer` to delegate the zone to pods that are not on the host network. The `DnsExposed` condition then compares its address with the plan.",
      "`ClusterIP`; a plan without a workload always has a `LoadBalancer`",
    ),
  ),
  [`${BASE}.dnsService.address`]: keyDescription(
    "The address at which resolvers reach the Service, which is published as `ns-SITE` in the zone. Set it for each site under `spec.kubernetes.sites`, or use `spec.balancer.dns.nameServers`, which takes several addresses.",
    "the site's address",
  ),
  [`${BASE}.dnsService.externalTrafficPolicy`]: keyDescription(
    "With `Local`, the DNS server sees the resolvers' addresses, but only the node of the site's pod accepts queries. With `Cluster`, every node does and replaces the source address, which defeats `regions[].prefixes`, `geography` and `dns.rateLimit`.",
    "`Local` for a load balancer, `Cluster` for a node port",
  ),
  [`${BASE}.geographyClaim`]: keyDescription(
    "A PersistentVolumeClaim in the namespace of the site's pod. Its top directory holds the file of `spec.balancer.geography`, which is too large for a Secret. It is mounted read-only.",
    "the file must be in the image",
  ),
  [`${BASE}.sites`]: keyDescription(
    "Settings by site name, for clusters that differ. A site can set every key above, and its key replaces the common one as a whole.",
  ),
};
