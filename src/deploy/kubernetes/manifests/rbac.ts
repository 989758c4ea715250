// Lists the operator's RBAC permissions by feature and by scope, with their reasons, for the roles in deploy/ and the
// tables in docs/reference/kubernetes-privileges.md.
import { CSI_DRIVER } from "../csi/names.ts";
import { TEAM_ROLE } from "../teams/permissions.ts";
import { CONFIRMATION_POLICY } from "../teams/requests/confirmation.ts";
import { REQUEST_KIND_NAMES, requestPlural } from "../teams/requests/request-kinds.ts";
import { CRD_GROUP, CRD_PLURAL } from "./crd.ts";

export interface RbacRule {
  readonly group: string;
  readonly resource: string;
  readonly verbs: readonly string[];
  readonly purpose: string;
  /** The only object that the rule covers. */
  readonly name?: string;
}

export const rule = (
  group: string,
  resource: string,
  verbs: readonly string[],
  purpose: string,
): RbacRule => ({
  group,
  resource,
  verbs,
  purpose,
});

/**
 * Where a rule holds: on objects without a namespace, in the namespaces that the operator watches, or in those whose
 * plans it may run. Only the last has rules that write anything but a status, or read a Secret.
 */
export const RBAC_SCOPES = ["cluster", "watch", "plans"] as const;
export type RbacScope = (typeof RBAC_SCOPES)[number];
export type ScopedRules = { readonly [Scope in RbacScope]?: readonly RbacRule[] };

const READ = ["list", "watch"];
const APPLY = ["get", "create", "patch"];
const MANAGE = ["get", ...READ, "create", "patch", "delete"];

export const COMMON_RBAC_RULES: ScopedRules = {
  cluster: [
    {
      ...rule(
        "rbac.authorization.k8s.io",
        "clusterroles",
        ["get"],
        `checks whether \`${TEAM_ROLE}\` exists; it can read no other`,
      ),
      name: TEAM_ROLE,
    },
  ],
  watch: [
    rule(
      CRD_GROUP,
      CRD_PLURAL,
      ["get", ...READ],
      "watches recovery plans, and confirms that one was deleted",
    ),
    rule(CRD_GROUP, `${CRD_PLURAL}/status`, ["patch"], "reports each plan's status"),
    rule("", "namespaces", ["get"], "reads what an administrator permits in a plan's namespace"),
    rule("", "services", READ, "finds applications"),
    rule("networking.k8s.io", "ingresses", READ, "finds applications"),
    rule("gateway.networking.k8s.io", "httproutes", READ, "finds applications"),
    rule("gateway.networking.k8s.io", "gateways", READ, "finds the addresses of routes"),
    rule("discovery.k8s.io", "endpointslices", READ, "checks whether an application is ready"),
  ],
  plans: [
    rule(
      "",
      "events",
      ["list", "create", "patch"],
      "reports why a pod does not start, and records an application's problems",
    ),
  ],
};

const REQUESTS = REQUEST_KIND_NAMES.map(requestPlural).flatMap((plural) => [
  rule(CRD_GROUP, plural, READ, "watches requests"),
  rule(CRD_GROUP, `${plural}/status`, ["patch"], "reports their progress"),
]);

const CONFIRMATIONS = ["validatingadmissionpolicies", "validatingadmissionpolicybindings"].map(
  (resource) => ({
    ...rule(
      "admissionregistration.k8s.io",
      resource,
      ["get"],
      `checks whether \`${CONFIRMATION_POLICY}\` verifies who confirms a failover; it can read no other`,
    ),
    name: CONFIRMATION_POLICY,
  }),
);

/** The admission policy takes the right to list nodes for the host network, so no other feature may have it. */
const DRAINS = rule("", "nodes", ["get"], "sees that the node of a site's pod is being drained");

const DRAIN_PERMITS = [
  rule("batch", "jobs", ["create"], "creates the permit that opens a disruption budget for one turn"),
  rule("", "pods/status", ["patch"], "marks the permit's pod as ready"),
];

/** What site/object-cache.ts watches. */
const OWN_OBJECTS = [
  rule("apps", "statefulsets", READ, "finds those that it has created"),
  rule("", "pods", READ, "reports why their pods are not running"),
  rule("", "persistentvolumeclaims", READ, "reports a volume that is missing or lost"),
];

/** Calico serves this group either from CRDs, or from an API server of its own that stores in crd.projectcalico.org. */
export const CALICO_API = { group: "projectcalico.org", apiService: "v3.projectcalico.org" } as const;

const CALICO_MODE = {
  ...rule(
    "apiregistration.k8s.io",
    "apiservices",
    ["get"],
    `checks whether CRDs serve \`${CALICO_API.apiService}\`; it can read no other`,
  ),
  name: CALICO_API.apiService,
};

/** The other kinds of policy that can admit a connection which no NetworkPolicy admits, and the objects to which they refer. */
export const PLUGIN_POLICY_RESOURCES = [
  { group: "cilium.io", resource: "ciliumnetworkpolicies", isNamespaced: true },
  { group: "cilium.io", resource: "ciliumclusterwidenetworkpolicies", isNamespaced: false },
  { group: "crd.projectcalico.org", resource: "networkpolicies", isNamespaced: true },
  { group: "crd.projectcalico.org", resource: "globalnetworkpolicies", isNamespaced: false },
  { group: CALICO_API.group, resource: "networkpolicies", isNamespaced: true },
  { group: CALICO_API.group, resource: "globalnetworkpolicies", isNamespaced: false },
  { group: "crd.antrea.io", resource: "networkpolicies", isNamespaced: true },
  { group: "crd.antrea.io", resource: "clusternetworkpolicies", isNamespaced: false },
  { group: "networking.k8s.aws", resource: "applicationnetworkpolicies", isNamespaced: true },
  { group: "networking.k8s.aws", resource: "clusternetworkpolicies", isNamespaced: false },
  { group: "policy.networking.k8s.io", resource: "adminnetworkpolicies", isNamespaced: false },
  { group: "policy.networking.k8s.io", resource: "clusternetworkpolicies", isNamespaced: false },
  { group: "cilium.io", resource: "ciliumcidrgroups", isNamespaced: false },
  ...["crd.projectcalico.org", CALICO_API.group].flatMap((group) => [
    { group, resource: "tiers", isNamespaced: false },
    { group, resource: "networksets", isNamespaced: true },
    { group, resource: "globalnetworksets", isNamespaced: false },
  ]),
  { group: "crd.antrea.io", resource: "tiers", isNamespaced: false },
  { group: "crd.antrea.io", resource: "groups", isNamespaced: true },
  { group: "crd.antrea.io", resource: "clustergroups", isNamespaced: false },
] as const;

const pluginPolicyRules = ({ isNamespaced }: { readonly isNamespaced: boolean }): RbacRule[] =>
  PLUGIN_POLICY_RESOURCES.filter((each) => each.isNamespaced === isNamespaced).map(({ group, resource }) =>
    rule(group, resource, ["list"], `finds rules of \`${group}\` that could override \`clientNamespaces\``),
  );

/** The rules of each optional feature. Its name is that of the Helm value that enables it. */
export const FEATURE_RBAC_RULES = {
  siteNamespace: {
    cluster: [DRAINS, ...CONFIRMATIONS, ...pluginPolicyRules({ isNamespaced: false }), CALICO_MODE],
    watch: REQUESTS,
    plans: [
      rule(
        "",
        "secrets",
        ["get"],
        "copies a plan's Secrets, `outlast-PLAN-*`, to the site namespace, and reads its join token",
      ),
      rule("", "services", APPLY, "creates `PLAN-rw` and `PLAN-ro`"),
      rule("discovery.k8s.io", "endpointslices", APPLY, "leads them to the gateways"),
      rule("", "persistentvolumeclaims", ["get"], "checks that the plan has no data from the host network"),
    ],
  },
  csiDriver: {
    cluster: [
      {
        ...rule(
          "storage.k8s.io",
          "csidrivers",
          ["use"],
          "exempts its pods in the site namespace from the admission policy",
        ),
        name: CSI_DRIVER,
      },
    ],
  },
  balancers: {
    watch: OWN_OBJECTS,
    plans: [
      rule("apps", "statefulsets", ["create", "patch"], "runs the DNS server"),
      rule("", "services", APPLY, "creates its load balancer"),
    ],
  },
  hostNetwork: {
    cluster: [
      rule("", "nodes", ["list"], "finds the node that has the site's address"),
      DRAINS,
      ...CONFIRMATIONS,
    ],
    watch: [...OWN_OBJECTS, ...REQUESTS],
    plans: [
      rule("apps", "statefulsets", ["create", "patch"], "runs the site's privileged pod"),
      rule(
        "",
        "persistentvolumeclaims",
        APPLY,
        "claims the site's volume, after checking whose data an existing claim holds",
      ),
      rule("", "services", APPLY, "exposes the site's agent and DNS server"),
      rule(
        "policy",
        "poddisruptionbudgets",
        ["create", "patch", "delete"],
        "holds back a drain while the site is needed",
      ),
      ...DRAIN_PERMITS,
      rule("", "serviceaccounts", ["get"], "checks that the plan's service account exists"),
    ],
  },
  restores: {
    plans: [
      rule("batch", "jobs", ["get", "create"], "runs a restore"),
      rule("", "persistentvolumeclaims", ["create"], "claims the restored volume"),
      rule("", "pods", ["list"], "reports the restore's progress"),
    ],
  },
  externalDns: {
    plans: [
      rule(
        "externaldns.k8s.io",
        "dnsendpoints",
        ["create", "patch"],
        "publishes a plan's DNS names, if requested",
      ),
    ],
  },
} as const satisfies Record<string, ScopedRules>;
export type OperatorFeature = keyof typeof FEATURE_RBAC_RULES;

export const OPERATOR_FEATURES = Object.keys(FEATURE_RBAC_RULES) as readonly OperatorFeature[];
export const DEFAULT_FEATURES: readonly OperatorFeature[] = OPERATOR_FEATURES.filter(
  (name) => name !== "hostNetwork" && name !== "csiDriver",
);

export const featureRules = (feature: OperatorFeature, scope: RbacScope): readonly RbacRule[] =>
  (FEATURE_RBAC_RULES[feature] as ScopedRules)[scope] ?? [];

/** Permissions that hold only in the site namespace (src/deploy/kubernetes/teams/placement.ts). */
export const SITE_NAMESPACE_RBAC_RULES: readonly RbacRule[] = [
  rule("apps", "statefulsets", MANAGE, "runs the site's pod and the gateways"),
  rule("", "persistentvolumeclaims", [...APPLY, ...READ], "claims the site's volume, which it cannot delete"),
  rule("", "services", MANAGE, "exposes the tunnel's endpoint, the agent and the DNS server"),
  rule("", "secrets", MANAGE, "stores copies of the plans' Secrets"),
  rule("", "configmaps", MANAGE, "stores the pods' configuration"),
  rule("policy", "poddisruptionbudgets", MANAGE, "protects the primary from eviction"),
  ...DRAIN_PERMITS,
  rule(
    "networking.k8s.io",
    "networkpolicies",
    ["list", "create", "patch", "delete"],
    "enforces a plan's `clientNamespaces`",
  ),
  ...pluginPolicyRules({ isNamespaced: true }),
  rule("", "serviceaccounts", ["get"], "checks that a plan's service account exists"),
  rule("", "events", ["list"], "reports why a pod was rejected or cannot mount its volumes"),
  // With `patch`, the operator could replace the image of a pod's privileged init container.
  rule(
    "",
    "pods",
    ["get", ...READ, "delete"],
    "restarts the site's pod on request, and replaces a gateway that blocks an update",
  ),
  rule(
    "",
    "pods/exec",
    ["get", "create"],
    "runs requested operations in the site's pod, creates roles and checks backups",
  ),
];
