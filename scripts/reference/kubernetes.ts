// The reference page of the Kubernetes operator: its objects, annotations, condition reasons and permissions.
import { OPERATOR_ANNOTATIONS } from "../../src/deploy/kubernetes/kubernetes-object.ts";
import { teamSecretNames } from "../../src/deploy/kubernetes/teams/placement.ts";
import { z } from "zod";
import { chartValues } from "../../src/deploy/kubernetes/manifests/chart-values.ts";
import type { JsonSchema } from "../../src/deploy/kubernetes/manifests/structural-schema.ts";
import { OPENSHIFT_ANNOTATION } from "../../src/deploy/kubernetes/site/openshift.ts";
import {
  ALLOW_ANNOTATION,
  CERTIFICATES_ANNOTATION,
  PLAN_PERMISSIONS,
} from "../../src/deploy/kubernetes/teams/permissions.ts";
import { REQUEST_KINDS } from "../../src/deploy/kubernetes/teams/requests/request-kinds.ts";
import { START_DEADLINE_MS } from "../../src/deploy/kubernetes/teams/requests/request-status.ts";
import { CONDITION_REASONS } from "./kubernetes-reasons.ts";
import { table } from "./markdown.ts";

const code = (text: string): string => `\`${text}\``;

const objects = (): string[] => [
  "## Objects",
  "For a plan on the host network, the operator creates these in the plan's namespace:",
  table(
    ["Object", "Purpose"],
    [
      ["`PersistentVolumeClaim/outlast-PLAN`", "The site's data"],
      [
        "`StatefulSet/outlast-PLAN`",
        "One pod: agent and database, DNS server and, with backups, their scheduler and exporter",
      ],
      ["`Service/outlast-PLAN`", "Headless service for the agent"],
      ["`Service/outlast-PLAN-names`", "The DNS server, to which cluster DNS can forward the plan's zone"],
      ["`PodDisruptionBudget/outlast-PLAN`", "Holds back a node drain while the workload needs the site"],
      ["`Job/outlast-PLAN-turn-TIME`", "During a drain: opens that budget for one turn. Its pod never runs"],
    ],
  ),
  "With `eastWest`, these objects are named `PLAN-HASH` and are in the site namespace. The operator adds the following; the last two are in the plan's namespace:",
  table(
    ["Object", "Purpose"],
    [
      ["`Service/PLAN-HASH-endpoint`", "The tunnel's UDP endpoint"],
      [
        "`StatefulSet/PLAN-HASH-gateway`",
        "The gateway pods, with a PodDisruptionBudget of the same name. A witness has none",
      ],
      [
        "`Service/PLAN-rw`",
        "Leads to the primary in any cluster, on `balancer.port` and the ports of `balancer.services`",
      ],
      ["`Service/PLAN-ro`", "With `balancer.readers`: leads to the nearest standby, on `balancer.port`"],
    ],
  ),
  "The operator must reach TCP ports 7421 and 7501 of these pods. The DNS servers answer with overlay addresses unless the plan has `balancer.targets`.",
  "A [plan without a workload](../how-to/balancer.md#on-kubernetes) has only these, in its own namespace:",
  table(
    ["Object", "Purpose"],
    [
      [
        "`StatefulSet/outlast-PLAN-balancer`",
        "One restricted pod with the DNS server, and a volume that is deleted with it",
      ],
      ["`Service/outlast-PLAN-names`", "The load balancer with the site's address, for ports 53 and 7500"],
    ],
  ),
];

function secrets(): string[] {
  const names = teamSecretNames("PLAN");
  return [
    "## Secrets",
    "Create these in the plan's namespace.",
    table(
      ["Secret", "Required by", "Keys"],
      [
        [
          code(names.certificates),
          "Every plan without `certificates: none`",
          "`join-token`, the same in every cluster. Or, with `certificates: required`, the site's [certificate files](../how-to/security.md#certificate-files), and `gateway.crt` and `gateway.key` for its gateways. With a user CA, switchover, failover and review requests also need `user.crt` and `user.key` of a user with the role `operate`, and `accept-loss` to declare sites lost or accept data loss",
        ],
        [
          code(names.backup),
          "`backup`",
          "The base names of the files that the plan references, and `pgpass`",
        ],
        [
          code(names.eastWest),
          "`eastWest`",
          "The base name of `eastWest.secretFile`; the same in every cluster",
        ],
        [code(names.dns), "`dns.providers`, `dns.cookieSecretFile`", "The base names of the files"],
        [
          "`outlast-PLAN-health`",
          "`health.commit.passwordFile`, `health.https.caFile`",
          "The base names of the files",
        ],
        [
          code(names.roles),
          "Optional, with `eastWest`, PostgreSQL and `databases: yours`",
          "One for each database role, with its password; the same in every cluster. The user of `backup.source` may replicate, and every other role owns a database of its name. Removing a key drops nothing",
        ],
      ],
    ),
  ];
}

const annotations = (): string[] => [
  "## Annotations",
  "On a RecoveryPlan:",
  table(
    ["Annotation", "Value", "Default"],
    [
      [
        code(OPERATOR_ANNOTATIONS.site),
        "With `eastWest`, or without a workload: this cluster's site",
        "The operator's `--site`",
      ],
      [
        code(OPERATOR_ANNOTATIONS.storage),
        "The size of the site's volume, which never shrinks",
        "The operator's `--storage`",
      ],
      [
        code(OPERATOR_ANNOTATIONS.storageClass),
        "Its storage class, which cannot change",
        "The operator's `--storage-class`",
      ],
      [
        code(OPERATOR_ANNOTATIONS.defaults),
        "`0.1.0`, so that a cluster without a site [joins a workload of that release](../how-to/upgrade.md#upgrade-from-010)",
        "The defaults of a new plan",
      ],
      [code(OPERATOR_ANNOTATIONS.externalDns), "`delegation` or `answers`", "No `DNSEndpoint`"],
      [code(OPENSHIFT_ANNOTATION), "`prepared`, to run on [OpenShift](#openshift)", "OpenShift is refused"],
    ],
  ),
  table(
    [code(OPERATOR_ANNOTATIONS.externalDns), "Records", "Flags that external-dns needs"],
    [
      ["`delegation`", "NS records for the zone", "`--managed-record-types` for NS, A and AAAA"],
      [
        "`answers`",
        "Current addresses, for all regions combined",
        "`--policy=upsert-only`, and one `--txt-owner-id` for all clusters",
      ],
    ],
  ),
  "On an application's Service, Ingress or HTTPRoute, which needs at least one of the first two:",
  table(
    ["Annotation", "Value", "Default"],
    [
      [
        code(OPERATOR_ANNOTATIONS.hostname),
        "Comma-separated names in the plan's zone",
        "The Ingress's or route's hosts",
      ],
      [code(OPERATOR_ANNOTATIONS.dependsOn), "A plan in the same namespace", "The only plan there"],
      [
        code(OPERATOR_ANNOTATIONS.addresses),
        "IP addresses, or one host name (CNAME)",
        "Those in the object's status, or its Gateways'",
      ],
      [
        code(OPERATOR_ANNOTATIONS.probePort),
        "The TCP port on which the other sites probe those addresses",
        "No probes",
      ],
    ],
  ),
];

const routing = (): string[] => [
  "## Application routing",
  "The DNS servers prefer clusters that can commit, then those that are reachable, then those where the application is ready, then those where some of its Services are. `spec.balancer.policy` breaks ties. The first two criteria come from [Outlast gateways](../how-to/route-clients.md); without a gateway, the policy alone decides and answers have TTL 0. In a plan without a workload, they come from the DNS servers' own checks, and a cluster that fails a [commit check](../how-to/balancer.md#add-the-commit-check) is left out.",
  "A name is ready if every Service that gets some of its requests has a ready endpoint. In an Ingress, those are the backends of the name's rules, or of all rules if none has the name, and the default backend unless one of these rules has the prefix `/`. In an HTTPRoute, they are all backends whose weight is not 0.",
  "The endpoint must serve the backend's port, or any port of an annotated Service. A pod does not count if it lacks a named `targetPort`, or is published only because of `publishNotReadyAddresses`. An `ExternalName` Service is always ready, and so is an annotated Service without EndpointSlices.",
  "With `outlast.dev/probe-port`, the operator has the other sites' DNS servers connect to the application's addresses, with 3 s between rounds. If none of them reaches any address in two rounds, the application is not ready until one does, or the operator restarts. If only some addresses stay unreached, the cluster ranks like one where only some Services are ready. The probe is a TCP handshake, and covers up to 256 addresses of a cluster. A DNS server that has no route to IPv6 or to IPv4 skips those addresses, so they go unchecked if none has one.",
  "A cluster's last published addresses stay in effect while its operator is down. `outlast route -f plan.yaml` shows their age, and `GET /v1/names` on port 7500 explains each answer. An application that loses its address keeps the previous one, marked not ready, until the operator restarts. To withdraw a name, remove the annotations.",
  "An HTTPRoute is advertised once a Gateway reports it as `Accepted`, and only at the Gateways that do. It is not ready while its `ResolvedRefs` or the Gateway's `Programmed` is false; with `outlast.dev/addresses`, the reason `AddressNotAssigned` is ignored. A route that is rejected later is treated like an application that loses its address. An edit that the controller has not confirmed yet moves no clients.",
  "Problems appear as events on the object and in the plan's `Offered` condition. If a name leads to a cluster where its application is not ready, the condition `ApplicationsReady` is false.",
  "### external-dns",
  "The plan annotation `outlast.dev/external-dns` creates a `DNSEndpoint` for external-dns with `--source=crd`, which is not among its default sources. The `Published` condition reports whether external-dns has read it.",
  "A cluster writes no delegation while the load balancer of its own DNS server has no address, or another than the plan's. It does not know the state of the other clusters' load balancers, so a delegation can name a server that does not answer yet beside one that does.",
  "Prefer `delegation`. With `answers`, failover waits for external-dns and the DNS provider, and all clusters need the same record types. An isolated site omits unconfirmed answers, but if its API server is also down, external-dns may republish stale ones. If you remove the annotation, delete the `DNSEndpoint` yourself.",
];

const clusterSets = (): string[] => [
  "## Cluster sets",
  "A [cluster set](../how-to/cluster-set.md) sends traffic through a WireGuard tunnel, except between clusters with the same `routingDomain`. `kubectl explain clusterset.spec` describes every field. If exports conflict, the oldest wins. A silent cluster's endpoints expire after `expireAfter` (30 s).",
  table(
    ["Name under `svc.clusterset.local`", "Resolves to"],
    [
      ["`SERVICE.NAMESPACE`", "A virtual IP for all clusters' pods or, if headless, their addresses"],
      ["`POD.CLUSTER.SERVICE.NAMESPACE`", "One pod of a headless Service"],
      ["`_PORT._PROTOCOL.SERVICE.NAMESPACE`", "SRV records of a named port"],
    ],
  ),
  [
    "- Pod ranges must be IPv4 and must not overlap.",
    "- Each cluster has one gateway pod. Its tunnel is down while that pod is replaced.",
    "- All pods can reach each other, exported or not, unless a NetworkPolicy prevents it.",
    "- Network plugins that bypass the node's routing table are unsupported, and make `PodsConnected` false.",
    "- Within a `routingDomain`, Outlast neither encrypts traffic nor keeps the network plugin from masquerading it.",
    "- `trafficDistribution` is imported but has no effect, because imported endpoints have no hints.",
    "- CoreDNS adds a PTR record for each imported endpoint, local pods included. Its target may not resolve.",
  ].join("\n"),
];

const conditions = (): string[] => [
  "## Conditions",
  "A plan's `Available`, `Protected` and `PeerReady` match [`outlast status`](../how-to/monitoring.md). Each condition's message gives the cause and the remedy.",
  ...CONDITION_REASONS.flatMap(({ title, introduction, rows }) => [
    `### ${title}`,
    introduction,
    table(
      ["Reason", "Meaning"],
      rows.map(([reasons, meaning]) => [reasons.split(" ").map(code).join(", "), meaning]),
    ),
  ]),
];

const permissions = (): string[] => [
  "## RBAC",
  "`deploy/self-service.yaml` has the ClusterRoles `outlast-view` and `outlast-edit`. They cover plans and requests, and are aggregated into `view`, `edit` and `admin`. Never let a team write a status, or give it rights in the site namespace. Site pods have no API credentials.",
  "[Privileges on Kubernetes](kubernetes-privileges.md) lists the rights of the operator and of the cluster set.",
];

const openShift = (): string[] => [
  "## OpenShift",
  "Outlast has not been run on OpenShift, and does not support it. The operator refuses to create a site there, with the reason `OpenShiftUnsupported`; a site that has its volume is unaffected. To run one anyway, make these changes, annotate the plan with `outlast.dev/openshift: prepared`, and test a restore. The operator does not check the changes.",
  table(
    ["For", "Change"],
    [
      ["The operator's pod", "Set the Helm value `runAsUser` to null"],
      [
        "Site and gateway pods",
        "`oc adm policy add-scc-to-user privileged -z default -n outlast-sites`, and the same for each `serviceAccountName`; for the host network, in the plan's namespace",
      ],
      [
        "`PLAN-rw` and `PLAN-ro`",
        "Bind a ClusterRole to the operator's service account that allows `create` on `endpointslices/restricted` in the API group `discovery.k8s.io`",
      ],
      [
        "Restores",
        "`oc adm policy add-scc-to-user nonroot-v2 -z default -n NAMESPACE`, in each plan's namespace, or for its `serviceAccountName`",
      ],
    ],
  ),
  "Cluster sets are unsupported on OpenShift, because by default OVN-Kubernetes bypasses the node's routing table. Such a cluster set does not become ready.",
];

const planPermissions = (): string[] => [
  "## Settings that need a permission",
  "The operator requires these permissions while the ClusterRole `outlast-edit` exists, which `deploy/self-service.yaml` and the Helm value `selfService` create. Without it, whoever may write a plan may use every setting, so grant that only to administrators. A refused plan stays refused if the role is removed. Remove the role before you roll back to an operator that checks no permissions.",
  `An administrator grants them to one namespace with its annotation ${code(ALLOW_ANNOTATION)}, or to all with the operator's \`--allow\`. Both take a comma-separated list. Without a permission, the operator leaves the plan's running pods unchanged.`,
  table(
    ["Permission", "Required by"],
    Object.entries(PLAN_PERMISSIONS).map(([name, settings]) => [code(name), settings]),
  ),
  `A plan with \`certificates\` also needs its name in the namespace's annotation ${code(CERTIFICATES_ANNOTATION)}, unless its site already runs with certificates. On the host network, that exception ends when the plan's \`spec\` changes, as does the one from \`node-identity\` for a plan without a workload. See [Use certificates](../how-to/kubernetes-production.md#use-certificates).`,
];

function fieldRows({ properties = {}, required = [] }: JsonSchema, prefix = ""): string[][] {
  return Object.entries(properties).flatMap(([key, field]) => [
    [code(prefix + key), required.includes(key) ? "Yes" : "", String(field["description"])],
    ...fieldRows(field, `${prefix}${key}.`),
  ]);
}

const requests = (): string[] => [
  "## Requests",
  "[`kubectl outlast`](commands.md#outlast-kubectl) creates these resources, and any other client can:",
  "```yaml\napiVersion: outlast.dev/v1alpha1\nkind: SwitchoverRequest\nmetadata: { generateName: shop-switchover- }\nspec: { plan: shop, to: frankfurt }\n```",
  [
    "- Each cluster in which a request is created carries it out, at most once. Create it in one cluster, and keep it out of Git.",
    "- A request that is restored from a backup of the cluster looks new. The operator refuses those that Velero restores; exclude requests from the backups of other tools.",
    `- Requests of one kind for one plan run in order, except failovers. One that has not started after ${START_DEADLINE_MS / 60_000} minutes fails.`,
    "- A failover starts only once it has been [confirmed with its own UID](../how-to/kubernetes-production.md#without-the-plugin), so a copy of it has no effect.",
    "- A finished request has the conditions `Finished` and `Succeeded`, for `kubectl wait`, and stays until it is deleted.",
    "- Deleting a request cancels a restore. Any other request that has started continues.",
    "- Only restores are available for a plan on the host network. Use `kubectl exec` in its pod for the others.",
    "- A restore runs as a Job in the plan's namespace, under the restricted Pod Security level. Whoever may request one can read the backups, and can use any Secret of the namespace as its password.",
    "- Without `backup.passwordFile`, the Job's init container derives the repository's password from the join token. The restore itself does not get the token.",
    "- The Job uses the plan's `spec.kubernetes.resources.backup`, and the pull secrets of its service account: the plan's `serviceAccountName`, or `default`. It gets no Istio or Linkerd sidecar.",
  ].join("\n"),
  ...Object.entries(REQUEST_KINDS).flatMap(([kind, { spec, description }]) => [
    `### ${kind}`,
    description,
    table(["Field of `spec`", "Required", "Meaning"], fieldRows(z.toJSONSchema(spec) as JsonSchema)),
  ]),
];

const helmValues = (): string[] => [
  "## Helm values",
  table(
    ["Value", "Default", "Meaning"],
    Object.entries(chartValues("VERSION")).map(([name, each]) => [
      code(name),
      JSON.stringify(each.default).length > 30 ? "See `values.yaml`" : code(JSON.stringify(each.default)),
      each.description,
    ]),
  ),
];

export const kubernetesReference = (): string =>
  [
    "# Kubernetes reference",
    "[Run on Kubernetes](../how-to/kubernetes.md) explains how to use the operator.",
    ...objects(),
    ...secrets(),
    ...annotations(),
    ...routing(),
    ...planPermissions(),
    ...requests(),
    ...clusterSets(),
    ...conditions(),
    ...helmValues(),
    ...permissions(),
    ...openShift(),
  ].join("\n\n");
