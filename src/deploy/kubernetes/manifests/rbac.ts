// Lists the operator's RBAC permissions with their reasons, for the roles in deploy/ and the tables in
// docs/reference/kubernetes.md.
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

const rule = (group: string, resource: string, verbs: readonly string[], purpose: string): RbacRule => ({
  group,
  resource,
  verbs,
  purpose,
});

export const OPERATOR_RBAC_RULES: readonly RbacRule[] = [
  rule(
    CRD_GROUP,
    CRD_PLURAL,
    ["get", "list", "watch"],
    "watches recovery plans, and confirms that one was deleted",
  ),
  rule(CRD_GROUP, `${CRD_PLURAL}/status`, ["patch"], "reports each plan's status"),
  rule("apps", "statefulsets", ["list", "watch", "create", "patch"], "runs the site's pod"),
  rule(
    "",
    "persistentvolumeclaims",
    ["get", "list", "watch", "create", "patch"],
    "claims the site's volume, after checking whose data an existing claim holds",
  ),
  rule("", "services", ["get", "create", "patch"], "exposes the site's agent, DNS server and gateways"),
  rule(
    "discovery.k8s.io",
    "endpointslices",
    ["get", "create", "patch"],
    "leads `PLAN-rw` and `PLAN-ro` to the gateways",
  ),
  rule(
    "policy",
    "poddisruptionbudgets",
    ["create", "patch", "delete"],
    "holds back a drain while the site is needed",
  ),
  rule("", "nodes", ["get"], "sees that the node of a site's pod is being drained"),
  rule("", "pods", ["list", "watch"], "reports why the site's pod is not running"),
  rule("", "events", ["list"], "reports why a pod was rejected or cannot mount its volumes"),
  rule("", "namespaces", ["get"], "reads what an administrator permits in a plan's namespace"),
  {
    ...rule(
      "rbac.authorization.k8s.io",
      "clusterroles",
      ["get"],
      `checks whether \`${TEAM_ROLE}\` exists; it can read no other`,
    ),
    name: TEAM_ROLE,
  },
  rule("", "nodes", ["list", "watch"], "finds the node that has the site's address"),
];

/** Permissions for routing to the applications that depend on a plan's workload (docs/how-to/kubernetes.md). */
export const TRAFFIC_RBAC_RULES: readonly RbacRule[] = [
  rule("", "services", ["list", "watch"], "finds applications"),
  rule("networking.k8s.io", "ingresses", ["list", "watch"], "finds applications"),
  rule("gateway.networking.k8s.io", "httproutes", ["list", "watch"], "finds applications"),
  rule("gateway.networking.k8s.io", "gateways", ["list", "watch"], "finds the addresses of routes"),
  rule("discovery.k8s.io", "endpointslices", ["list", "watch"], "checks whether an application is ready"),
  rule("", "events", ["create", "patch"], "records an application's problems as events"),
  rule(
    "externaldns.k8s.io",
    "dnsendpoints",
    ["create", "patch"],
    "publishes a plan's DNS names through external-dns, if requested",
  ),
];

/** Permissions for the teams' requests. */
const REQUEST_RBAC_RULES: readonly RbacRule[] = [
  ...REQUEST_KIND_NAMES.map(requestPlural).flatMap((plural) => [
    rule(CRD_GROUP, plural, ["list", "watch"], "watches requests"),
    rule(CRD_GROUP, `${plural}/status`, ["patch"], "reports their progress"),
  ]),
  ...["validatingadmissionpolicies", "validatingadmissionpolicybindings"].map((resource) => ({
    ...rule(
      "admissionregistration.k8s.io",
      resource,
      ["get"],
      `checks whether \`${CONFIRMATION_POLICY}\` verifies who confirms a failover; it can read no other`,
    ),
    name: CONFIRMATION_POLICY,
  })),
  rule("batch", "jobs", ["get", "create"], "runs restores in the team's namespace"),
];

const MANAGE = ["get", "list", "watch", "create", "patch", "delete"];

/** Permissions that hold only in the site namespace (src/deploy/kubernetes/teams/placement.ts). */
export const SITE_NAMESPACE_RBAC_RULES: readonly RbacRule[] = [
  rule("apps", "statefulsets", MANAGE, "runs the site's pod and the gateways"),
  rule("", "services", MANAGE, "exposes the tunnel's endpoint, the agent and the DNS server"),
  rule("", "secrets", MANAGE, "stores copies of the plans' Secrets"),
  rule("", "configmaps", MANAGE, "stores the pods' configuration"),
  rule("policy", "poddisruptionbudgets", MANAGE, "protects the primary from eviction"),
  rule(
    "",
    "pods",
    ["get", "list", "watch", "patch", "delete"],
    "restarts the site's pod on request, and replaces a gateway that blocks an update",
  ),
  rule(
    "",
    "pods/exec",
    ["get", "create"],
    "runs requested operations in the site's pod, creates roles and checks backups",
  ),
];

/** Cluster-wide permissions that only sites in the site namespace need. They are granted together with that namespace. */
export const TEAM_SECRET_RBAC_RULES: readonly RbacRule[] = [
  rule("", "secrets", ["get"], "copies a plan's Secrets, `outlast-PLAN-*`, to the site namespace"),
];

/** The rules of the ClusterRole outlast-operator. */
export const RBAC_GROUPS: readonly (readonly RbacRule[])[] = [
  OPERATOR_RBAC_RULES,
  TRAFFIC_RBAC_RULES,
  REQUEST_RBAC_RULES,
];
