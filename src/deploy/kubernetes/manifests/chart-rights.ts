// Generates the chart's templates for the operator's roles, and the check that an upgrade takes no right from a plan
// that uses it. Pure.
import { stringify } from "yaml";
import { FIELD_MANAGER, OPERATOR_ANNOTATIONS } from "../kubernetes-object.ts";
import { CRD_GROUP } from "./crd.ts";
import { valueOrDefault } from "./chart-values.ts";
import {
  FEATURES_ANNOTATION,
  operatorBinding,
  operatorRoleName,
  policyRules,
  scopeRole,
} from "./operator-roles.ts";
import {
  featureRules,
  OPERATOR_FEATURES,
  type OperatorFeature,
  RBAC_SCOPES,
  type RbacScope,
} from "./rbac.ts";
import { GENERATED_HEAD } from "./yaml-files.ts";

/** An expression for a map with the lists `features`, `plans` and `watch`. The last two have namespaces, or "*". */
export const RIGHTS = '(include "outlast.rights" . | fromJson)';

const ENABLED_IF: Readonly<Record<OperatorFeature, string>> = {
  siteNamespace: ".Values.siteNamespace",
  csiDriver: ".Values.csiDriver",
  balancers: valueOrDefault("balancers"),
  hostNetwork: ".Values.hostNetwork",
  restores: `and ${valueOrDefault("restores")} (or .Values.siteNamespace .Values.hostNetwork)`,
  externalDns: valueOrDefault("externalDns"),
};

export const rightsHelper = (): string => `${GENERATED_HEAD}{{- define "outlast.rights" }}
{{- $features := list }}
${OPERATOR_FEATURES.map((name) => `{{- if ${ENABLED_IF[name]} }}{{ $features = append $features "${name}" }}{{ end }}`).join("\n")}
{{- $plans := uniq ${valueOrDefault("namespaces")} }}
{{- $watch := uniq (concat $plans ${valueOrDefault("watchNamespaces")}) }}
{{- if not $watch }}{{ fail "namespaces and watchNamespaces are both empty: name at least one namespace" }}{{ end }}
{{- if has "*" $plans }}{{ $plans = list "*" }}{{ end }}
{{- if has "*" $watch }}{{ $watch = list "*" }}{{ end }}
{{- toJson (dict "features" $features "cluster" (list "*") "plans" $plans "watch" $watch) }}
{{- end }}
`;

const yamlOf = (value: unknown): string => stringify(value, { lineWidth: 0, aliasDuplicateObjects: false });

/** Renders a binding for each entry of the list `namespaces`. For "*", `binding` gets null. */
export const bindingsTemplate = (
  namespaces: string,
  binding: (namespace: string | null) => object,
): string => `{{- range ${namespaces} }}
---
{{- if eq . "*" }}
${yamlOf(binding(null))}{{- else }}
${yamlOf(binding("{{ . }}"))}{{- end }}
{{- end }}
`;

function scopeTemplate(scope: RbacScope): string {
  const optionalRules = OPERATOR_FEATURES.filter((name) => featureRules(name, scope).length > 0).map(
    (name) => {
      const rules = yamlOf(policyRules(featureRules(name, scope))).replaceAll(/^(?=.)/gm, "  ");
      return `{{- if has "${name}" $rights.features }}\n${rules}{{- end }}\n`;
    },
  );
  const bindings = bindingsTemplate(`$rights.${scope}`, (namespace) =>
    operatorBinding(operatorRoleName(scope), namespace, "{{ $.Release.Namespace }}"),
  );
  return `---
${yamlOf(scopeRole(scope, "{{ join `,` $rights.features }}", []))}${optionalRules.join("")}${bindings}`;
}

export const rolesTemplate = (): string =>
  `${GENERATED_HEAD}{{- $rights := ${RIGHTS} }}\n${RBAC_SCOPES.map(scopeTemplate).join("")}`;

const RBAC = '"rbac.authorization.k8s.io/v1"';
const PLAN_API = `"${CRD_GROUP}/v1alpha1"`;
const PLANS_ROLE = `"${operatorRoleName("plans")}"`;
const SITES_ROLE = `"${operatorRoleName("sites")}"`;

/** When `$plan` uses each feature. A plan on the host network that never got a pod does not count. */
const USED_IF: Readonly<Record<OperatorFeature, string>> = {
  siteNamespace: 'hasKey $plan.spec "eastWest"',
  csiDriver: 'dig "workload" "program" "claims" "" $plan.spec',
  balancers: 'not (hasKey $plan.spec "workload")',
  hostNetwork: 'lookup "apps/v1" "StatefulSet" $namespace (print "outlast-" $plan.metadata.name)',
  restores: 'dig "backup" "repository" "" $plan.spec',
  externalDns: `hasKey ($plan.metadata.annotations | default dict) "${OPERATOR_ANNOTATIONS.externalDns}"`,
};

function featureCheck(name: OperatorFeature): string {
  // A new site namespace would not have the sites' data.
  const isKept =
    name === "siteNamespace"
      ? `(and $.Values.siteNamespace (lookup ${RBAC} "Role" $.Values.siteNamespace ${SITES_ROLE}))`
      : `(has "${name}" $rights.features)`;
  const remedy = name === "siteNamespace" ? "keep the previous siteNamespace" : `--set ${name}=true`;
  return `{{- if and (has "${name}" $before) (not ${isKept}) (${USED_IF[name]}) }}
{{- $losses = append $losses (printf "%s needs ${name}" $key) }}{{ $remedies = append $remedies "${remedy}" }}
{{- end }}`;
}

const ROUTE_API = "gateway.networking.k8s.io/v1";

/** An application's address is in its Gateway, which is often in another namespace. */
const GATEWAYS_CHECK = `{{- if and (not (has "*" $rights.watch)) (.Capabilities.APIVersions.Has "${ROUTE_API}/HTTPRoute") }}
{{- range $namespace := $rights.plans }}
{{- range $route := (lookup "${ROUTE_API}" "HTTPRoute" $namespace "").items }}
{{- if regexMatch "(^| )${CRD_GROUP}/" (join " " (keys ($route.metadata.annotations | default dict))) }}
{{- range $route.spec.parentRefs }}
{{- if not (has (.namespace | default $namespace) $rights.watch) }}
{{- $losses = append $losses (printf "HTTPRoute %s/%s needs its Gateway" $namespace $route.metadata.name) }}
{{- $remedies = append $remedies (printf "add %s to watchNamespaces" .namespace) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}`;

/**
 * Helm renders every template before it changes anything, so a failure here leaves the release as it was. A plan counts
 * if an operator has reported on it and has rights in its namespace, so that a team cannot block an upgrade with a new
 * plan. Only charts older than 0.1.0 have the ClusterRoleBinding outlast-operator.
 */
export const upgradeCheckTemplate =
  (): string => `${GENERATED_HEAD}{{- if and ${valueOrDefault("checkExistingPlans")} (.Capabilities.APIVersions.Has ${PLAN_API}) }}
{{- if not (lookup "v1" "Namespace" "" "kube-system") }}
{{- fail "This cluster may have plans, but the chart cannot read them, as under Argo CD or a client-side dry run. Set namespaces and hostNetwork to cover the existing plans, and then set checkExistingPlans=false" }}
{{- end }}
{{- if not (.Capabilities.APIVersions.Has "${CRD_GROUP}/v1alpha1/FailoverRequest") }}
{{- fail "Nothing was changed, because the cluster has CRDs older than 0.1.0, and Helm does not upgrade them. First run: kubectl apply --server-side --force-conflicts -f deploy/crd.yaml" }}
{{- end }}
{{- $rights := ${RIGHTS} }}
{{- $before := splitList "," (dig "metadata" "annotations" "${FEATURES_ANNOTATION}" "" (lookup ${RBAC} "ClusterRole" "" ${PLANS_ROLE})) }}
{{- $wasEverywhere := lookup ${RBAC} "ClusterRoleBinding" "" ${PLANS_ROLE} }}
{{- if lookup ${RBAC} "ClusterRoleBinding" "" "${FIELD_MANAGER}" }}
{{- fail "Nothing was changed, because the installed chart is older than 0.1.0: upgrade to 0.1.0 first. If the ClusterRoleBinding ${FIELD_MANAGER} is only a leftover, delete it" }}
{{- end }}
{{- $losses := list }}{{ $remedies := list }}{{ $missing := list }}
{{- range $plan := (lookup ${PLAN_API} "RecoveryPlan" "" "").items }}
{{- $namespace := $plan.metadata.namespace }}
{{- $key := printf "%s/%s" $namespace $plan.metadata.name }}
{{- $wasGranted := $wasEverywhere }}
{{- $isGranted := or (has "*" $rights.plans) (has $namespace $rights.plans) }}
{{- range (lookup ${RBAC} "RoleBinding" $namespace "").items }}
{{- if eq .roleRef.name ${PLANS_ROLE} }}
{{- $wasGranted = true }}
{{- if and (ne .metadata.name ${PLANS_ROLE}) (or (has "*" $rights.watch) (has $namespace $rights.watch)) }}{{ $isGranted = true }}{{ end }}
{{- end }}
{{- end }}
{{- if and $wasGranted $plan.status }}
{{- if not $isGranted }}
{{- $losses = append $losses (printf "%s needs its namespace" $key) }}{{ $missing = append $missing $namespace }}
{{- end }}
${OPERATOR_FEATURES.map(featureCheck).join("\n")}
{{- end }}
{{- end }}
${GATEWAYS_CHECK}
{{- if $missing }}
{{- $remedies = append $remedies (printf "--set 'namespaces={%s}'" (join "," (uniq (concat $rights.plans $missing)))) }}
{{- end }}
{{- if $losses }}
{{- fail (printf "Nothing was changed, because the operator would lose rights that plans use: %s. To keep them: %s. To revoke them anyway: --set checkExistingPlans=false" (join "; " $losses) (join " " (uniq $remedies))) }}
{{- end }}
{{- end }}
`;
