// Builds the CSI driver's objects for the Helm chart. Pure.
import { NODE_SITES_DIRECTORY } from "../../../storage/volumes/claims/site-directory.ts";
import { OPERATOR_LABELS } from "../kubernetes-object.ts";
import { fieldVariable } from "../site/containers.ts";
import { driverAdmissionPolicy } from "./admission-policy.ts";
import { CSI_DRIVER, REPLICATED_CLASS, SNAPSHOT_GROUP } from "./names.ts";

export interface CsiManifestOptions {
  readonly image: string;
  /** It must admit privileged pods. */
  readonly namespace: string;
  readonly kubeletDirectory: string;
  /** Additional fields of the pod's spec. */
  readonly pod?: object;
}

const NAME = "outlast-csi";
const PLANS_ROLE = `${NAME}-plans`;
const labels = { [OPERATOR_LABELS.name]: NAME };
const RBAC_GROUP = "rbac.authorization.k8s.io";
const STORAGE_API = "storage.k8s.io/v1";

const groupOf = (resource: string): string =>
  resource.startsWith("volumesnapshot") ? SNAPSHOT_GROUP : resource === "statefulsets" ? "apps" : "";

const clusterRole = (name: string, verbsByResource: Readonly<Record<string, readonly string[]>>): object => ({
  apiVersion: `${RBAC_GROUP}/v1`,
  kind: "ClusterRole",
  metadata: { name, labels },
  rules: Object.entries(verbsByResource).map(([resource, verbs]) => ({
    apiGroups: [groupOf(resource)],
    resources: [resource],
    verbs,
  })),
});

const binding = (name: string, namespace: string | null, driverNamespace: string): object => ({
  apiVersion: `${RBAC_GROUP}/v1`,
  kind: namespace === null ? "ClusterRoleBinding" : "RoleBinding",
  metadata: { name, labels, ...(namespace === null ? {} : { namespace }) },
  roleRef: { apiGroup: RBAC_GROUP, kind: "ClusterRole", name },
  subjects: [{ kind: "ServiceAccount", name: NAME, namespace: driverNamespace }],
});

/** Lets the driver serve the plans of `namespace`, or of all namespaces if that is null. */
export const csiPlansBinding = (namespace: string | null, driverNamespace: string): object =>
  binding(PLANS_ROLE, namespace, driverNamespace);

function daemonSet({ image, namespace, kubeletDirectory, pod }: CsiManifestOptions): object {
  const container = {
    name: "driver",
    image,
    args: ["csi", "--node=$(NODE)", `--kubelet-directory=${kubeletDirectory}`],
    env: [fieldVariable("NODE", "spec.nodeName")],
    resources: { requests: { cpu: "50m", memory: "96Mi" } },
    terminationMessagePolicy: "FallbackToLogsOnError",
    securityContext: { privileged: true },
    volumeMounts: [
      // Without propagation, this container would keep other pods' volumes mounted.
      { name: "kubelet", mountPath: kubeletDirectory, mountPropagation: "HostToContainer" },
      { name: "sites", mountPath: NODE_SITES_DIRECTORY, mountPropagation: "Bidirectional" },
    ],
  };
  return {
    apiVersion: "apps/v1",
    kind: "DaemonSet",
    metadata: { name: NAME, namespace, labels },
    spec: {
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: {
          serviceAccountName: NAME,
          hostPID: true,
          nodeSelector: { "kubernetes.io/os": "linux" },
          tolerations: [{ operator: "Exists" }],
          ...pod,
          containers: [container],
          volumes: [
            { name: "kubelet", hostPath: { path: kubeletDirectory, type: "Directory" } },
            { name: "sites", hostPath: { path: NODE_SITES_DIRECTORY, type: "DirectoryOrCreate" } },
          ],
        },
      },
    },
  };
}

export const csiManifests = (options: CsiManifestOptions): readonly object[] => [
  {
    apiVersion: STORAGE_API,
    kind: "CSIDriver",
    metadata: { name: CSI_DRIVER, labels },
    spec: { attachRequired: false, podInfoOnMount: true, fsGroupPolicy: "File" },
  },
  {
    apiVersion: STORAGE_API,
    kind: "StorageClass",
    metadata: { name: REPLICATED_CLASS, labels },
    provisioner: CSI_DRIVER,
    reclaimPolicy: "Retain",
  },
  {
    apiVersion: "v1",
    kind: "ServiceAccount",
    metadata: { name: NAME, namespace: options.namespace, labels },
  },
  clusterRole(NAME, {
    nodes: ["patch"],
    persistentvolumeclaims: ["list", "watch"],
    events: ["create", "patch"],
    persistentvolumes: ["create"],
    volumesnapshotcontents: ["list", "watch", "patch"],
    "volumesnapshotcontents/status": ["patch"],
  }),
  binding(NAME, null, options.namespace),
  clusterRole(PLANS_ROLE, {
    statefulsets: ["list", "watch"],
    "volumesnapshots/status": ["patch"],
    volumesnapshots: ["list", "watch"],
    pods: ["get", "list", "watch", "create", "delete"],
    "pods/status": ["patch"],
  }),
  ...driverAdmissionPolicy({ name: NAME, labels }, options.namespace),
  daemonSet(options),
];
