// Defines the Helm chart's values, with their defaults and schemas. Pure.
import { PLAN_PERMISSIONS, SERVICE_ACCOUNT_PERMISSION } from "../teams/permissions.ts";
import { SITE_NAMESPACE } from "../teams/placement.ts";
import { OPERATOR_DEFAULTS } from "./operator-manifests.ts";
import { DEFAULT_PLAN_NAMESPACE } from "./operator-roles.ts";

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
export const OBJECT = { type: "object" };
const BOOLEAN = { type: "boolean" };
const NAMESPACES = listOf({ type: "string", pattern: "^(\\*|[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?)$" });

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
  namespaces: value(
    'The namespaces whose plans the operator may run, which must exist. It can create workloads and read Secrets there. "*" means all, including kube-system.',
    [DEFAULT_PLAN_NAMESPACE],
    NAMESPACES,
  ),
  watchNamespaces: value(
    'Further namespaces in which the operator only reads, such as those of shared Gateways. "*" means all, so that a plan in any other namespace reports the missing rights.',
    ["*"],
    NAMESPACES,
  ),
  hostNetwork: value(
    "Run plans with a workload and without spec.eastWest. Their pods are privileged, so the operator can then take over a node.",
    false,
    BOOLEAN,
  ),
  applicationBackups: value(
    "Run the controller of ApplicationBackups. It needs Kubernetes 1.30.",
    false,
    BOOLEAN,
  ),
  csiDriver: value(
    "Run the CSI driver on every node, and plans with replicated claims. Their sites' pods are privileged, so the operator can then take over a node. It needs Kubernetes 1.30.",
    false,
    BOOLEAN,
  ),
  kubeletDirectory: value("The kubelet's root directory, for the CSI driver.", "/var/lib/kubelet", {
    type: "string",
    pattern: "^(/[A-Za-z0-9._-]+)+$",
  }),
  balancers: value("Run plans without a workload.", true, BOOLEAN),
  restores: value(
    "Run restores as Jobs. This has no effect without siteNamespace or hostNetwork.",
    true,
    BOOLEAN,
  ),
  externalDns: value(
    "Publish DNSEndpoints for plans with the annotation outlast.dev/external-dns.",
    true,
    BOOLEAN,
  ),
  checkExistingPlans: value(
    "Refuse an upgrade that takes a right from a plan that uses it. Argo CD and other tools that only render the chart need false.",
    true,
    BOOLEAN,
  ),
  admissionPolicy: value(
    "Limit the privileges of the pods that the operator can create. This has no effect before Kubernetes 1.30.",
    true,
    BOOLEAN,
  ),
  networkPolicies: value(
    "Admit only the necessary connections to the operator's pod and the site pods.",
    true,
    BOOLEAN,
  ),
  monitoringPeers: value(
    "NetworkPolicy peers, such as Prometheus, that may also connect to TCP ports 7400 and 7421 of the site pods.",
    [],
    listOf(OBJECT),
  ),
  siteNamespace: value(
    "The namespace for sites in pod networking. Never change it while sites run. If empty, the operator cannot run such sites or read Secrets.",
    SITE_NAMESPACE,
    optionalName(63),
  ),
  createSiteNamespace: value(
    "Create that namespace. Uninstalling the chart keeps it, because it holds the sites' data.",
    true,
    BOOLEAN,
  ),
  allow: value(
    "With selfService: permissions that the plans of all namespaces have.",
    [],
    listOf({
      anyOf: [
        { enum: Object.keys(PLAN_PERMISSIONS).filter((name) => !name.includes(":")) },
        { type: "string", pattern: SERVICE_ACCOUNT_PERMISSION.source },
      ],
    }),
  ),
  selfService: value(
    "Add plans and requests to the roles view, edit and admin, and require permissions for settings that reach beyond a team.",
    false,
    BOOLEAN,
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
    "A Secret in the operator's namespace with its user certificate, for plans that use certificate files.",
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

/** A template expression for a list of strings or a boolean. After `helm upgrade --reuse-values`, a newer value has no default. */
export function valueOrDefault(name: string): string {
  const initial = chartValues("")[name]?.default;
  const literal = Array.isArray(initial)
    ? `(list ${initial.map((each) => JSON.stringify(each)).join(" ")})`
    : JSON.stringify(initial);
  return `(ternary ${literal} .Values.${name} (kindIs "invalid" .Values.${name}))`;
}
