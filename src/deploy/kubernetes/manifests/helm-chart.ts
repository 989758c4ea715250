// Generates the Helm chart from the objects of the plain manifests. Pure. With its default values, the chart renders
// those of operator.yaml, site-namespace.yaml, network-policies.yaml, admission-policy.yaml and confirmation-policy.yaml in deploy/.
import { stringify } from "yaml";
import { csiManifests, csiPlansBinding } from "../csi/manifests.ts";
import { SITE_NAMESPACE } from "../teams/placement.ts";
import { confirmationPolicy } from "./confirmation-policy.ts";
import { admissionPolicies } from "./admission-policy.ts";
import {
  bindingsTemplate,
  RIGHTS,
  rightsHelper,
  rolesTemplate,
  upgradeCheckTemplate,
} from "./chart-rights.ts";
import { chartValues, OBJECT, valueOrDefault } from "./chart-values.ts";
import { MONITORING_PORTS, operatorNetworkPolicy, siteNetworkPolicy } from "./network-policies.ts";
import { OPERATOR_DEFAULTS, operatorManifests, siteNamespaceManifests } from "./operator-manifests.ts";
import { aggregatedRoles } from "./request-crds.ts";
import { GENERATED_HEAD, toYaml } from "./yaml-files.ts";
import { applicationBackupCrds, backupControllerManifests } from "../application-backups/manifests.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";

const RELEASE_NAMESPACE = "{{ .Release.Namespace }}";
const SITES = "{{ .Values.siteNamespace }}";
const IMAGE = "{{ .Values.image }}";
/** By version, because `helm template` knows no cluster's resource types, and would leave the policies out. */
const HAS_ADMISSION_POLICIES = 'semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version';
/** After `helm upgrade --reuse-values` from the first chart, no newer value has its default. The pod needs this one to start. */
const RUN_AS_USER = `ternary .Values.runAsUser ${OPERATOR_DEFAULTS.runAsUser} (hasKey .Values "createSiteNamespace")`;

/** Renders objects in which a field or list item may stand for a template. Such a line is left out if its value is empty. */
function templateOf(
  build: (templated: (action: string, text: string) => string) => readonly object[],
): string {
  const templates: (readonly [string, string])[] = [];
  const objects = build((action, text) => `TEMPLATE-${templates.push([action, text]) - 1}`);
  return toYaml(objects).replaceAll(
    /^( *)(.*)TEMPLATE-(\d+)$/gm,
    (_, indent: string, key: string, index: string) => {
      const [action, text] = templates[Number(index)] ?? [];
      return [`{{- ${action} }}`, `${key}${text}`, "{{- end }}"].map((line) => indent + line).join("\n");
    },
  );
}

const operatorTemplate = (): string =>
  templateOf((templated) => {
    const field = (name: string) => templated(`with .Values.${name}`, "{{ toJson . }}");
    const option = (name: string, flag: string) =>
      templated(`with .Values.${name}`, `{{ print "--${flag}=" . | quote }}`);
    const ifCertificates = (text: string) => templated("with .Values.certificatesSecret", text);
    const fields = ["imagePullSecrets", "nodeSelector", "affinity", "priorityClassName"];
    return operatorManifests({
      image: IMAGE,
      namespace: RELEASE_NAMESPACE,
      extraArgs: [
        option("site", "site"),
        templated(
          `if and .Values.siteNamespace (ne .Values.siteNamespace "${SITE_NAMESPACE}")`,
          '"--site-namespace={{ .Values.siteNamespace }}"',
        ),
        templated(`range without ${RIGHTS}.watch "*"`, '"--namespace={{ . }}"'),
        templated("with .Values.allow", '{{ print "--allow=" (join "," .) | quote }}'),
        option("storage", "storage"),
        option("storageClass", "storage-class"),
        templated("range .Values.arguments", "{{ . | quote }}"),
      ],
      runAsUser: templated(`with ${RUN_AS_USER}`, "{{ int . }}"),
      resources: field("resources"),
      tolerations: field("tolerations"),
      pod: {
        ...Object.fromEntries(fields.map((name) => [name, field(name)])),
        volumes: ifCertificates("[{ name: certificates, secret: { secretName: {{ quote . }} } }]"),
      },
      container: {
        volumeMounts: ifCertificates(
          "[{ name: certificates, mountPath: /etc/outlast/certificates, readOnly: true }]",
        ),
      },
    });
  });

const templateIf = (condition: string, template: string): string =>
  `{{- if ${condition} }}\n${template}{{- end }}\n`;
const onlyIf = (condition: string, objects: readonly object[]): string =>
  templateIf(condition, toYaml(objects));

/** A rule without peers would admit everybody, so the monitoring rule exists only if there are some. */
const siteNetworkPolicyTemplate = (): string =>
  templateOf((templated) => [
    siteNetworkPolicy(SITES, RELEASE_NAMESPACE, [
      templated(
        "with .Values.monitoringPeers",
        `{ from: {{ toJson . }}, ports: ${JSON.stringify(MONITORING_PORTS)} }`,
      ),
    ]),
  ]);

const csiDriverTemplate = (): string =>
  templateIf("not .Values.siteNamespace", '{{- fail "csiDriver needs a siteNamespace" }}\n') +
  templateOf((templated) =>
    csiManifests({
      image: IMAGE,
      namespace: SITES,
      kubeletDirectory: "{{ .Values.kubeletDirectory | default `/var/lib/kubelet` }}",
      pod: Object.fromEntries(
        ["imagePullSecrets", "priorityClassName"].map((name) => [
          name,
          templated(`with .Values.${name}`, "{{ toJson . }}"),
        ]),
      ),
    }),
  ) +
  bindingsTemplate(`${RIGHTS}.plans`, (namespace) =>
    csiPlansBinding(namespace, "{{ $.Values.siteNamespace }}"),
  );

/** The CRDs are not in crds/, which Helm would install even without their controller. Removing them would delete the teams' objects. */
const backupControllerTemplate = (): string =>
  toYaml(
    (applicationBackupCrds() as KubernetesObject[]).map((crd) => ({
      ...crd,
      metadata: { ...crd.metadata, annotations: { "helm.sh/resource-policy": "keep" } },
    })),
  ) +
  "---\n" +
  templateOf((templated) =>
    backupControllerManifests(
      IMAGE,
      RELEASE_NAMESPACE,
      Object.fromEntries(
        ["imagePullSecrets", "nodeSelector", "tolerations", "priorityClassName"].map((name) => [
          name,
          templated(`with .Values.${name}`, "{{ toJson . }}"),
        ]),
      ),
    ),
  );

const NOTES = `The Outlast operator runs in namespace ${RELEASE_NAMESPACE}.
It may run the plans of these namespaces: {{ join ", " ${RIGHTS}.plans | default "none" }}. The value "namespaces" lists them.
{{- if .Release.IsUpgrade }}
Helm does not upgrade CRDs. Apply them with: kubectl apply --server-side --force-conflicts -f deploy/crd.yaml
Site pods keep their image until they are restarted.
{{- end }}
{{- with .Values.siteNamespace }}
Namespace {{ . }} holds the sites' data. Give teams no rights there, and do not delete it.
{{- end }}
{{- if and .Values.siteNamespace ${valueOrDefault("networkPolicies")} (not .Values.monitoringPeers) }}
A NetworkPolicy keeps other pods from the sites' metrics. To admit Prometheus, set monitoringPeers.
{{- end }}
`;

/** Returns the chart's files by their path in it, except for its CRDs. */
export function helmChartFiles(version: string): Readonly<Record<string, string>> {
  const values = Object.entries(chartValues(version));
  const chart = {
    apiVersion: "v2",
    name: "outlast-operator",
    description: "The Outlast operator, which runs one site of each recovery plan in this cluster",
    type: "application",
    version,
    appVersion: version,
  };
  const schema = {
    $schema: "http://json-schema.org/draft-07/schema#",
    type: "object",
    required: ["image"],
    additionalProperties: false,
    properties: {
      ...Object.fromEntries(
        values.map(([name, { description, schema }]) => [name, { description, ...schema }]),
      ),
      // Helm passes these to a chart that is another chart's dependency.
      global: OBJECT,
      enabled: { type: "boolean" },
    },
  };
  const [namespace = {}, ...grants] = siteNamespaceManifests(SITES, RELEASE_NAMESPACE);
  return {
    "Chart.yaml": toYaml([chart]),
    "values.yaml":
      GENERATED_HEAD +
      values
        .map(([name, each]) => `\n# ${each.description}\n${stringify({ [name]: each.default })}`)
        .join(""),
    "values.schema.json": `${JSON.stringify(schema, null, 2)}\n`,
    "templates/NOTES.txt": NOTES,
    "templates/_rights.tpl": rightsHelper(),
    "templates/roles.yaml": rolesTemplate(),
    "templates/upgrade-check.yaml": upgradeCheckTemplate(),
    "templates/admission-policy.yaml": onlyIf(
      `and ${valueOrDefault("admissionPolicy")} (${HAS_ADMISSION_POLICIES})`,
      admissionPolicies({ image: IMAGE, siteNamespace: SITES, operatorNamespace: RELEASE_NAMESPACE }),
    ),
    "templates/operator-network-policy.yaml": onlyIf(valueOrDefault("networkPolicies"), [
      operatorNetworkPolicy(RELEASE_NAMESPACE),
    ]),
    "templates/site-network-policy.yaml": templateIf(
      `and .Values.siteNamespace ${valueOrDefault("networkPolicies")}`,
      siteNetworkPolicyTemplate(),
    ),
    "templates/csi-driver.yaml": templateIf(".Values.csiDriver", csiDriverTemplate()),
    "templates/application-backups.yaml": templateIf(
      ".Values.applicationBackups",
      backupControllerTemplate(),
    ),
    "templates/operator.yaml": operatorTemplate(),
    "templates/site-namespace.yaml": onlyIf("and .Values.siteNamespace .Values.createSiteNamespace", [
      namespace,
    ]),
    "templates/site-permissions.yaml": onlyIf(".Values.siteNamespace", grants),
    "templates/confirmation-policy.yaml": onlyIf(HAS_ADMISSION_POLICIES, confirmationPolicy()),
    "templates/team-roles.yaml": onlyIf(".Values.selfService", aggregatedRoles()),
  };
}
