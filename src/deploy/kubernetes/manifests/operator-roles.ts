// Builds the operator's roles and their bindings from the rules in rbac.ts. Pure.
import { FIELD_MANAGER, OPERATOR_LABELS } from "../kubernetes-object.ts";
import {
  COMMON_RBAC_RULES,
  DEFAULT_FEATURES,
  featureRules,
  RBAC_SCOPES,
  type RbacRule,
  type RbacScope,
  SITE_NAMESPACE_RBAC_RULES,
} from "./rbac.ts";

export const OPERATOR_OBJECT_LABELS = { [OPERATOR_LABELS.name]: FIELD_MANAGER };

/** On the role for plans' namespaces: the enabled features, which the chart reads before an upgrade. */
export const FEATURES_ANNOTATION = "outlast.dev/features";

/** The only namespace whose plans the operator may run until an administrator names others. */
export const DEFAULT_PLAN_NAMESPACE = "default";

const RBAC_GROUP = "rbac.authorization.k8s.io";
const apiVersion = `${RBAC_GROUP}/v1`;

export const operatorRoleName = (suffix: RbacScope | "sites" | "host-network"): string =>
  `${FIELD_MANAGER}-${suffix}`;

export const policyRules = (rules: readonly RbacRule[]): readonly object[] =>
  rules.map(({ group, resource, name, verbs }) => ({
    apiGroups: [group],
    resources: [resource],
    ...(name === undefined ? {} : { resourceNames: [name] }),
    verbs,
  }));

/** `rules` is the last field, so that a template can append to it. */
export const scopeRole = (scope: RbacScope, features: string, rules: readonly RbacRule[]): object => ({
  apiVersion,
  kind: "ClusterRole",
  metadata: {
    name: operatorRoleName(scope),
    labels: OPERATOR_OBJECT_LABELS,
    ...(scope === "plans" ? { annotations: { [FEATURES_ANNOTATION]: features } } : {}),
  },
  rules: policyRules([...(COMMON_RBAC_RULES[scope] ?? []), ...rules]),
});

/** Binds a role to the operator in `namespace`, or everywhere if that is null. */
export const operatorBinding = (
  name: string,
  namespace: string | null,
  operatorNamespace: string,
  kind: "ClusterRole" | "Role" = "ClusterRole",
): object => ({
  apiVersion,
  kind: namespace === null ? "ClusterRoleBinding" : "RoleBinding",
  metadata: { name, labels: OPERATOR_OBJECT_LABELS, ...(namespace === null ? {} : { namespace }) },
  roleRef: { apiGroup: RBAC_GROUP, kind, name },
  subjects: [{ kind: "ServiceAccount", name: FIELD_MANAGER, namespace: operatorNamespace }],
});

/** The roles of deploy/operator.yaml, which are those of the chart's default values. */
export const defaultRoles = (operatorNamespace: string): readonly object[] =>
  RBAC_SCOPES.flatMap((scope) => [
    scopeRole(
      scope,
      DEFAULT_FEATURES.join(),
      DEFAULT_FEATURES.flatMap((feature) => featureRules(feature, scope)),
    ),
    operatorBinding(
      operatorRoleName(scope),
      scope === "plans" ? DEFAULT_PLAN_NAMESPACE : null,
      operatorNamespace,
    ),
  ]);

export function siteNamespaceRole(namespace: string, operatorNamespace: string): readonly object[] {
  const name = operatorRoleName("sites");
  const metadata = { name, labels: OPERATOR_OBJECT_LABELS, namespace };
  return [
    { apiVersion, kind: "Role", metadata, rules: policyRules(SITE_NAMESPACE_RBAC_RULES) },
    operatorBinding(name, namespace, operatorNamespace, "Role"),
  ];
}

/** The contents of deploy/host-network.yaml. A plain file cannot name the namespaces, so it covers all. */
export function hostNetworkRole(operatorNamespace: string): readonly object[] {
  const name = operatorRoleName("host-network");
  const rules = [
    ...RBAC_SCOPES.flatMap((scope) => featureRules("hostNetwork", scope)),
    ...(COMMON_RBAC_RULES.plans ?? []),
  ];
  return [
    {
      apiVersion,
      kind: "ClusterRole",
      metadata: { name, labels: OPERATOR_OBJECT_LABELS },
      rules: policyRules(rules),
    },
    operatorBinding(name, null, operatorNamespace),
  ];
}
