// Generates the Helm chart from the objects of the plain manifests. Pure. With its default values, the chart renders
// those of deploy/operator.yaml and deploy/site-namespace.yaml.
import { stringify } from "yaml";
import { PLAN_PERMISSIONS } from "../teams/permissions.ts";
import { SITE_NAMESPACE } from "../teams/placement.ts";
import { ADMISSION_API, confirmationPolicy } from "./confirmation-policy.ts";
import { OPERATOR_DEFAULTS, operatorManifests, siteNamespaceManifests } from "./operator-manifests.ts";
import { aggregatedRoles } from "./request-crds.ts";
import { GENERATED_HEAD, toYaml } from "./yaml-files.ts";

interface ChartValue {
  readonly description: string;
  readonly default: unknown;
  readonly schema: object;
}

const value = (description: string, initial: unknown, schema: object): ChartValue => ({
  description,
  default: initial,
  schema,
});
const optionalName = (maxLength: number) => ({
  type: "string",
  maxLength,
  pattern: "^([a-z0-9]([a-z0-9.-]*[a-z0-9])?)?$",
});
const listOf = (items: object) => ({ type: "array", items });
const OBJECT = { type: "object" };

export const chartValues = (version: string): Readonly<Record<string, ChartValue>> => ({
  image: value("The image of the operator and of the site pods.", `outlast:${version}`, {
    type: "string",
    pattern: "^\\S+$",
  }),
  imagePullSecrets: value(
    "Pull secrets for the operator's pod.",
    [],
    listOf({ ...OBJECT, required: ["name"], properties: { name: { type: "string" } } }),
  ),
  site: value(
    "This cluster's site. Plans with spec.eastWest need this or the annotation outlast.dev/site.",
    "",
    optionalName(32),
  ),
  siteNamespace: value(
    "The namespace for sites in pod networking. Never change it while sites run. If empty, the operator cannot run such sites or read Secrets.",
    SITE_NAMESPACE,
    optionalName(63),
  ),
  createSiteNamespace: value(
    "Create that namespace. Uninstalling the chart keeps it, because it holds the sites' data.",
    true,
    { type: "boolean" },
  ),
  allow: value(
    "With selfService: permissions that the plans of all namespaces have.",
    [],
    listOf({ enum: Object.keys(PLAN_PERMISSIONS) }),
  ),
  selfService: value(
    "Add plans and requests to the roles view, edit and admin, and require permissions for settings that reach beyond a team.",
    false,
    {
      type: "boolean",
    },
  ),
  storage: value("The size of a site's volume, unless its plan sets one. If empty, 10Gi.", "", {
    type: "string",
    pattern: "^([0-9]+(\\.[0-9]+)?([KMGTPE]i|[kMGTPE])?)?$",
  }),
  storageClass: value(
    "The storage class of that volume. If empty, the cluster's default.",
    "",
    optionalName(253),
  ),
  certificatesSecret: value(
    "A Secret in the operator's namespace with its user certificate.",
    "",
    optionalName(253),
  ),
  arguments: value("Extra arguments for 'outlast operator'.", [], listOf({ type: "string" })),
  runAsUser: value(
    "The operator's user ID. Set it to null on OpenShift, which assigns one.",
    OPERATOR_DEFAULTS.runAsUser,
    {
      type: ["integer", "null"],
      minimum: 1,
    },
  ),
  resources: value("Resources of the operator's container.", OPERATOR_DEFAULTS.resources, OBJECT),
  tolerations: value("Tolerations of the operator's pod.", OPERATOR_DEFAULTS.tolerations, listOf(OBJECT)),
  nodeSelector: value(
    "Node selector of the operator's pod.",
    {},
    { ...OBJECT, additionalProperties: { type: "string" } },
  ),
  affinity: value("Affinity of the operator's pod.", {}, OBJECT),
  priorityClassName: value("Priority class of the operator's pod.", "", optionalName(253)),
});

const RELEASE_NAMESPACE = "{{ .Release.Namespace }}";
const IMAGE = "{{ .Values.image }}";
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

const onlyIf = (condition: string, objects: readonly object[]): string =>
  `{{- if ${condition} }}\n${toYaml(objects)}{{- end }}\n`;

const NOTES = `The Outlast operator runs in namespace ${RELEASE_NAMESPACE}.
{{- if .Release.IsUpgrade }}
Helm does not upgrade CRDs. Apply them with: kubectl apply --server-side --force-conflicts -f deploy/crd.yaml
Site pods keep their image until they are restarted.
{{- end }}
{{- with .Values.siteNamespace }}
Namespace {{ . }} holds the sites' data. Give teams no rights there, and do not delete it.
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
  const [namespace = {}, ...grants] = siteNamespaceManifests(
    "{{ .Values.siteNamespace }}",
    RELEASE_NAMESPACE,
  );
  return {
    "Chart.yaml": toYaml([chart]),
    "values.yaml":
      GENERATED_HEAD +
      values
        .map(([name, each]) => `\n# ${each.description}\n${stringify({ [name]: each.default })}`)
        .join(""),
    "values.schema.json": `${JSON.stringify(schema, null, 2)}\n`,
    "templates/NOTES.txt": NOTES,
    "templates/operator.yaml": operatorTemplate(),
    "templates/site-namespace.yaml": onlyIf("and .Values.siteNamespace .Values.createSiteNamespace", [
      namespace,
    ]),
    "templates/site-permissions.yaml": onlyIf(".Values.siteNamespace", grants),
    "templates/confirmation-policy.yaml": onlyIf(
      `.Capabilities.APIVersions.Has "${ADMISSION_API}/ValidatingAdmissionPolicy"`,
      confirmationPolicy(),
    ),
    "templates/team-roles.yaml": onlyIf(".Values.selfService", aggregatedRoles()),
  };
}
