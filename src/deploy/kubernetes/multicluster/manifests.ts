// Defines the objects in deploy/cluster-set.yaml, which are the same in every cluster. They need no operator.
import { containerSettings, preparePodContainer, TUN_MOUNT, TUN_VOLUME } from "../container/pod-parts.ts";
import { type KubernetesObject, OPERATOR_LABELS } from "../kubernetes-object.ts";
import { type RbacRule, rule } from "../manifests/rbac.ts";
import { CLUSTER_SET_COMPONENTS, CLUSTER_SET_NAMESPACE, CLUSTER_SET_PORTS } from "./cluster-set.ts";

type Component = keyof typeof CLUSTER_SET_COMPONENTS;

/** The Secret that the administrator creates, and its key. */
export const CLUSTER_SET_SECRET = { name: "outlast-clusterset", key: "east-west.secret" } as const;

const RBAC = "rbac.authorization.k8s.io";
const MCS = "multicluster.x-k8s.io";
const READ = ["list", "watch"];
const MANAGE = [...READ, "create", "patch", "delete"];

export const CLUSTER_SET_RBAC_RULES: Readonly<Record<Component, readonly RbacRule[]>> = {
  gateway: [
    rule("outlast.dev", "clustersets", READ, "reads the configuration"),
    rule("outlast.dev", "clustersets/status", ["patch"], "reports conditions, and its address for the nodes"),
    rule("", "nodes", READ, "routes packets to the nodes"),
    rule("", "pods", READ, "finds each pod's node"),
    rule("", "namespaces", READ, "imports only into namespaces that exist"),
    rule("", "services", MANAGE, "reads exported Services, and allocates ClusterSetIPs"),
    rule("discovery.k8s.io", "endpointslices", MANAGE, "exports and imports endpoints"),
    rule(MCS, "serviceexports", READ, "finds the Services to export"),
    rule(MCS, "serviceexports/status", ["patch"], "reports conflicts and errors"),
    rule(MCS, "serviceimports", MANAGE, "imports Services"),
    rule(MCS, "serviceimports/status", ["patch"], "lists the exporting clusters"),
  ],
  node: [rule("outlast.dev", "clustersets", READ, "finds the gateway and the other clusters' ranges")],
  probe: [rule("outlast.dev", "clustersets", READ, "finds the ranges that it may probe")],
  dns: [
    rule(MCS, "serviceimports", READ, "serves the names of Services"),
    rule("discovery.k8s.io", "endpointslices", READ, "serves the names of pods"),
    rule(
      "outlast.dev",
      "clustersets",
      READ,
      "watches the gateway's heartbeat, and finds the ranges that it may probe",
    ),
    rule("outlast.dev", "clustersets/status", ["patch"], "reports that the gateway is down"),
    rule(MCS, "serviceexports", READ, "finds the exports that depend on that gateway"),
    rule(MCS, "serviceexports/status", ["patch"], "reports that they are not known to be ready"),
    rule(MCS, "serviceimports/status", ["patch"], "reports the same of the imports"),
  ],
};

/** What the DNS pods may also do in the cluster set's own namespace. */
export const GATEWAY_WATCHDOG_RBAC_RULES: readonly RbacRule[] = [
  rule("", "pods", READ, "checks that a gateway pod is ready"),
];

const labelsOf = (component: Component) => ({ [OPERATOR_LABELS.name]: CLUSTER_SET_COMPONENTS[component] });
const metadataOf = (component: Component) => ({
  name: CLUSTER_SET_COMPONENTS[component],
  namespace: CLUSTER_SET_NAMESPACE,
  labels: labelsOf(component),
});

const clusterRole = (
  name: string,
  labels: Record<string, string>,
  rules: readonly RbacRule[],
): KubernetesObject => ({
  apiVersion: `${RBAC}/v1`,
  kind: "ClusterRole",
  metadata: { name, labels },
  rules: rules.map(({ group, resource, verbs }) => ({ apiGroups: [group], resources: [resource], verbs })),
});

function account(component: Component): readonly KubernetesObject[] {
  const { name, namespace, labels } = metadataOf(component);
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata: { name, namespace, labels } },
    clusterRole(name, labels, CLUSTER_SET_RBAC_RULES[component]),
    {
      apiVersion: `${RBAC}/v1`,
      kind: "ClusterRoleBinding",
      metadata: { name, labels },
      roleRef: { apiGroup: RBAC, kind: "ClusterRole", name },
      subjects: [{ kind: "ServiceAccount", name, namespace }],
    },
  ];
}

function watchdogRole(): readonly KubernetesObject[] {
  const metadata = metadataOf("dns");
  const { name, namespace, labels } = metadata;
  return [
    { ...clusterRole(name, labels, GATEWAY_WATCHDOG_RBAC_RULES), kind: "Role", metadata },
    {
      apiVersion: `${RBAC}/v1`,
      kind: "RoleBinding",
      metadata,
      roleRef: { apiGroup: RBAC, kind: "Role", name },
      subjects: [{ kind: "ServiceAccount", name, namespace }],
    },
  ];
}

/** Teams can export their own Services. Nobody but the gateway writes imports. */
const teamRoles = (): readonly KubernetesObject[] => [
  clusterRole("outlast-clusterset-edit", { [`${RBAC}/aggregate-to-edit`]: "true" }, [
    rule(MCS, "serviceexports", ["create", "update", "patch", "delete"], "exports Services"),
  ]),
  clusterRole("outlast-clusterset-view", { [`${RBAC}/aggregate-to-view`]: "true" }, [
    rule(MCS, "serviceexports", ["get", ...READ], "reads exports"),
    rule(MCS, "serviceimports", ["get", ...READ], "reads imports"),
  ]),
];

const POD_FIELDS = {
  pod: "metadata.name",
  address: "status.podIP",
  "node-address": "status.hostIP",
} as const;

/** `fields` are passed as options of the same names. */
function container(
  component: Component,
  image: string,
  fields: readonly (keyof typeof POD_FIELDS)[],
  extraArgs: readonly string[] = [],
) {
  const variable = (field: string) => field.toUpperCase().replace("-", "_");
  return {
    name: component,
    image,
    args: [
      "clusterset",
      component,
      ...fields.map((field) => `--${field}=$(${variable(field)})`),
      ...extraArgs,
    ],
    env: fields.map((field) => ({
      name: variable(field),
      valueFrom: { fieldRef: { fieldPath: POD_FIELDS[field] } },
    })),
    resources: { requests: { cpu: component === "gateway" ? "200m" : "20m", memory: "128Mi" } },
    terminationMessagePolicy: "FallbackToLogsOnError",
  };
}

const workload = (
  kind: "Deployment" | "DaemonSet",
  component: Component,
  spec: object,
  pod: object,
): KubernetesObject => ({
  apiVersion: "apps/v1",
  kind,
  metadata: metadataOf(component),
  spec: {
    ...spec,
    selector: { matchLabels: labelsOf(component) },
    template: {
      metadata: { labels: labelsOf(component) },
      spec: {
        serviceAccountName: CLUSTER_SET_COMPONENTS[component],
        nodeSelector: { "kubernetes.io/os": "linux" },
        ...pod,
      },
    },
  },
});

const service = (component: Component, spec: object): KubernetesObject => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: metadataOf(component),
  spec: { selector: labelsOf(component), ipFamilies: ["IPv4"], ...spec },
});

/** By default, Kubernetes waits five minutes before it replaces the pod of a failed node. */
const LEAVE_FAILED_NODE = ["not-ready", "unreachable"].map((state) => ({
  key: `node.kubernetes.io/${state}`,
  operator: "Exists",
  effect: "NoExecute",
  tolerationSeconds: 10,
}));

const PRIORITY_CLASSES = { cluster: "system-cluster-critical", node: "system-node-critical" } as const;

/** GKE admits these classes only in a namespace that has a quota for them. The limit is above any cluster's node count. */
const priorityQuota = (): KubernetesObject => ({
  apiVersion: "v1",
  kind: "ResourceQuota",
  metadata: { name: "outlast-critical-pods", namespace: CLUSTER_SET_NAMESPACE },
  spec: {
    hard: { pods: "1M" },
    scopeSelector: {
      matchExpressions: [
        { scopeName: "PriorityClass", operator: "In", values: Object.values(PRIORITY_CLASSES) },
      ],
    },
  },
});

const SECRET_DIRECTORY = "/etc/outlast";
const STATE_DIRECTORY = "/var/lib/outlast";

function gateway(image: string): readonly KubernetesObject[] {
  const { tunnel } = CLUSTER_SET_PORTS;
  const files = [`--secret-file=${SECRET_DIRECTORY}/${CLUSTER_SET_SECRET.key}`, `--state=${STATE_DIRECTORY}`];
  const pod = {
    priorityClassName: PRIORITY_CLASSES.cluster,
    tolerations: LEAVE_FAILED_NODE,
    initContainers: [preparePodContainer(image, { forwarding: 4, tun: true })],
    containers: [
      {
        ...container("gateway", image, ["pod", "address", "node-address"], files),
        securityContext: containerSettings("network").securityContext,
        ports: [{ name: "tunnel", protocol: "UDP", containerPort: tunnel }],
        volumeMounts: [
          TUN_MOUNT,
          { name: "secret", mountPath: SECRET_DIRECTORY, readOnly: true },
          { name: "state", mountPath: STATE_DIRECTORY },
        ],
      },
    ],
    volumes: [
      TUN_VOLUME,
      // If the Secret is missing, the gateway starts anyway and reports that in a condition.
      { name: "secret", secret: { secretName: CLUSTER_SET_SECRET.name, optional: true, defaultMode: 0o400 } },
      // Every pod joins the tunnel as a new incarnation, so it can start on any node at once.
      { name: "state", emptyDir: {} },
    ],
  };
  return [
    workload("Deployment", "gateway", { replicas: 1, strategy: { type: "Recreate" } }, pod),
    service("gateway", {
      type: "LoadBalancer",
      ports: [{ name: "tunnel", protocol: "UDP", port: tunnel, targetPort: tunnel }],
    }),
  ];
}

const node = (image: string): KubernetesObject =>
  workload(
    "DaemonSet",
    "node",
    {},
    {
      hostNetwork: true,
      priorityClassName: PRIORITY_CLASSES.node,
      tolerations: [{ operator: "Exists" }],
      containers: [
        {
          ...container("node", image, ["node-address"]),
          securityContext: { ...containerSettings("network").securityContext, readOnlyRootFilesystem: true },
        },
      ],
    },
  );

/** Such a pod has no privileges, and its packets take the same path as an application's. */
const ordinaryPod = (component: Component, image: string, port: number) => ({
  securityContext: { runAsNonRoot: true, runAsUser: 65_532, seccompProfile: { type: "RuntimeDefault" } },
  containers: [
    {
      ...container(component, image, ["address"]),
      securityContext: {
        allowPrivilegeEscalation: false,
        readOnlyRootFilesystem: true,
        capabilities: { drop: ["ALL"] },
      },
      readinessProbe: { tcpSocket: { port }, periodSeconds: 5 },
    },
  ],
});

/** It has no priority class, because a probe must not preempt an application. */
const probe = (image: string): KubernetesObject =>
  workload(
    "DaemonSet",
    "probe",
    {},
    { tolerations: [{ operator: "Exists" }], ...ordinaryPod("probe", image, CLUSTER_SET_PORTS.exchange) },
  );

function dns(image: string): readonly KubernetesObject[] {
  const port = CLUSTER_SET_PORTS.dns;
  const selector = { matchLabels: labelsOf("dns") };
  const pod = {
    priorityClassName: PRIORITY_CLASSES.cluster,
    tolerations: LEAVE_FAILED_NODE,
    topologySpreadConstraints: [
      {
        maxSkew: 1,
        topologyKey: "kubernetes.io/hostname",
        whenUnsatisfiable: "ScheduleAnyway",
        labelSelector: selector,
      },
    ],
    ...ordinaryPod("dns", image, port),
  };
  return [
    workload("Deployment", "dns", { replicas: 2 }, pod),
    service("dns", {
      ports: ["UDP", "TCP"].map((protocol) => ({
        name: protocol.toLowerCase(),
        protocol,
        port: 53,
        targetPort: port,
      })),
    }),
    {
      apiVersion: "policy/v1",
      kind: "PodDisruptionBudget",
      metadata: metadataOf("dns"),
      spec: { maxUnavailable: 1, selector },
    },
  ];
}

export const clusterSetManifests = (image: string): readonly KubernetesObject[] => [
  {
    apiVersion: "v1",
    kind: "Namespace",
    metadata: { name: CLUSTER_SET_NAMESPACE, labels: { "pod-security.kubernetes.io/enforce": "privileged" } },
  },
  priorityQuota(),
  ...(["gateway", "node", "dns", "probe"] as const).flatMap(account),
  ...watchdogRole(),
  ...teamRoles(),
  ...gateway(image),
  node(image),
  ...dns(image),
  probe(image),
];
