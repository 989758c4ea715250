// The reference page that says which pod has which privilege in a cluster, and why.
import { operatorRoleName } from "../../src/deploy/kubernetes/manifests/operator-roles.ts";
import {
  COMMON_RBAC_RULES,
  featureRules,
  OPERATOR_FEATURES,
  type RbacRule,
  type RbacScope,
  SITE_NAMESPACE_RBAC_RULES,
} from "../../src/deploy/kubernetes/manifests/rbac.ts";
import {
  CLUSTER_SET_RBAC_RULES,
  GATEWAY_WATCHDOG_RBAC_RULES,
} from "../../src/deploy/kubernetes/multicluster/manifests.ts";
import { podSections } from "./kubernetes-pods.ts";
import { table } from "./markdown.ts";

const HEAD = ["Resource", "Verbs", "Purpose"];
const cells = ({ resource, verbs, purpose }: RbacRule): string[] => [
  `\`${resource}\``,
  verbs.join(", "),
  purpose,
];
const ruleTable = (rules: readonly RbacRule[]): string => table(HEAD, rules.map(cells));

const scopeSection = (scope: RbacScope, title: string, where: string): string[] => [
  `### ${title}`,
  `The ClusterRole \`${operatorRoleName(scope)}\` ${where}.`,
  table(
    ["Feature", ...HEAD],
    [
      ...(COMMON_RBAC_RULES[scope] ?? []).map((rule) => ["Always", ...cells(rule)]),
      ...OPERATOR_FEATURES.flatMap((name) =>
        featureRules(name, scope).map((rule) => [`\`${name}\``, ...cells(rule)]),
      ),
    ],
  ),
];

const operatorRights = (): string[] => [
  "## Rights of the operator",
  "Each feature has the name of the [Helm value](kubernetes.md#helm-values) that enables it. By default, and in `deploy/operator.yaml`, all but `csiDriver` and `hostNetwork` are enabled. `deploy/host-network.yaml` grants the latter's rights in all namespaces.",
  "The operator cannot create namespaces, roles, bindings, service accounts or tokens, and cannot bind, escalate or impersonate.",
  ...scopeSection(
    "plans",
    "In the plans' namespaces",
    "is bound in each of `namespaces`, by default only in `default`",
  ),
  ...scopeSection(
    "watch",
    "In the watched namespaces",
    "is bound in those and in `watchNamespaces`, by default in all",
  ),
  ...scopeSection("cluster", "Outside namespaces", "is always bound"),
  "### In the site namespace",
  `The Role \`${operatorRoleName("sites")}\` belongs to the feature \`siteNamespace\`.`,
  ruleTable(SITE_NAMESPACE_RBAC_RULES),
];

const admissionPolicy = (): string[] => [
  "## Admission policy",
  "The site namespace admits privileged pods, so RBAC alone would let the operator take over a node. On Kubernetes 1.30 or later, the chart and `deploy/admission-policy.yaml` add two ValidatingAdmissionPolicies for the operator's own requests:",
  [
    "- Its pods share no namespace and no directory with the node, and have no host ports.",
    "- Their containers have a seccomp profile, and no capabilities but those above.",
    "- The only privileged container is `prepare`, with the operator's image and its own arguments, in the site namespace. The operator cannot run commands in it.",
  ].join("\n"),
  "If the operator may list nodes, as it may with the host network, the policies apply only in the site namespace. If a webhook rewrites the images of StatefulSets, set `image` to the rewritten name.",
];

const remainingTrust = (): string[] => [
  "## What a compromised operator could do",
  [
    "- Read and change the data and the Secrets of every site with a tunnel, and use its cloud identity.",
    "- In each of `namespaces`: read every Secret, run pods under every service account, and redirect Services. Do not name a namespace whose accounts have cluster-wide rights.",
    "- Intercept traffic with a Service's `externalIPs`, unless the admission plugin `DenyServiceExternalIPs` is enabled, and claim any unbound PersistentVolume.",
    "- Read the specs of the pods in the watched namespaces, including variables with literal values.",
    "- With `externalDns`: publish any name that external-dns manages.",
    "- **Take over a node**, if the host network is enabled or the admission policy is not in effect.",
  ].join("\n"),
];

const networkPolicies = (): string[] => [
  "## Network policies",
  "The chart and `deploy/network-policies.yaml` create the first two policies, and the operator creates the third. They limit only incoming connections, have no effect on the host network, and need a network plugin that enforces them.",
  table(
    ["Pods", "Admitted"],
    [
      ["Operator", "Nothing"],
      [
        "Sites with a tunnel",
        "UDP, for the tunnel and DNS, and TCP port 53, from anywhere. TCP ports 7421 and 7501 from the operator. TCP ports 7400 and 7421 from `monitoringPeers`",
      ],
      [
        "Gateways of a plan with `clientNamespaces`",
        "Everything from those namespaces and the plan's. UDP from anywhere. TCP ports 7421 and 7501 from pods with the operator's label",
      ],
    ],
  ),
  "Without `spec.kubernetes.clientNamespaces`, every pod of the cluster can connect to a plan's database through its gateways.",
];

const clusterSetRights = (): string[] => [
  "## Rights of the cluster set",
  ...Object.entries(CLUSTER_SET_RBAC_RULES).flatMap(([component, rules]) => [
    `\`deploy/cluster-set.yaml\` grants the \`${component}\` pods these in all namespaces:`,
    ruleTable(rules),
  ]),
  "It also grants the `dns` pods this in the cluster set's namespace only:",
  ruleTable(GATEWAY_WATCHDOG_RBAC_RULES),
];

export const kubernetesPrivilegesReference = (): string =>
  [
    "# Privileges on Kubernetes",
    "This page lists what each of Outlast's pods may do, and why. [Limit the operator's rights](../how-to/kubernetes-production.md#name-the-plans-namespaces) explains the settings.",
    "## Pods",
    "Unless a table says otherwise, a container does not run as root, has no capabilities, cannot gain privileges, and has the seccomp profile `RuntimeDefault`; and its pod has no API token and shares nothing with the node. A privileged container has no seccomp profile.",
    "The profile forbids creating namespaces, so the temporary database server of a restore or a restore test gets a further seccomp filter instead, which denies it IP sockets.",
    ...podSections(),
    ...operatorRights(),
    ...admissionPolicy(),
    ...remainingTrust(),
    ...networkPolicies(),
    ...clusterSetRights(),
  ].join("\n\n");
