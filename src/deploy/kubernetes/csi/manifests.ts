// Builds the CSI driver's objects for the Helm chart. Pure.
import { NODE_SITES_DIRECTORY } from "../../../storage/volumes/claims/site-directory.ts";
import { OPERATOR_LABELS } from "../kubernetes-object.ts";
import { ADMISSION_API } from "../manifests/confirmation-policy.ts";
import { fieldVariable } from "../site/containers.ts";
import { CSI_DRIVER, REPLICATED_CLASS } from "./names.ts";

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

const clusterRole = (name: string, verbsByResource: Readonly<Record<string, readonly string[]>>): object => ({
  apiVersion: `${RBAC_GROUP}/v1`,
  kind: "ClusterRole",
  metadata: { name, labels },
  rules: Object.entries(verbsByResource).map(([resource, verbs]) => ({
    apiGroups: [""],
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

const onlyOwnKeysDiffer = (map: "labels" | "annotations"): string[] =>
  ["object", "oldObject"].map(
    (each) =>
      `${each}.metadata.?${map}.orValue({}).all(k, k.startsWith('${CSI_DRIVER}/') || object.metadata.?${map}[?k] == oldObject.metadata.?${map}[?k])`,
  );

const unchanged = (...paths: readonly string[]): string[] =>
  paths.map((path) => `dyn(object).${path} == dyn(oldObject).${path}`);

/** What the driver may do to each kind, in CEL. */
const PERMITTED_CHANGES = {
  "Node UPDATE": [
    "request.name in request.userInfo.extra['authentication.kubernetes.io/node-name']",
    ...unchanged("spec", "metadata.?annotations", "metadata.?ownerReferences", "metadata.?finalizers"),
    ...onlyOwnKeysDiffer("labels"),
  ],
  "PersistentVolume CREATE": [
    `dyn(object).spec.?csi.?driver.orValue('') == '${CSI_DRIVER}'`,
    "dyn(object).spec.csi.all(k, k in ['driver', 'volumeHandle'])",
  ],
  "Pod UPDATE": [
    ...unchanged("status", "metadata.?labels", "metadata.?finalizers"),
    ...onlyOwnKeysDiffer("annotations"),
  ],
  "Pod DELETE": ["dyn(oldObject).spec.?volumes.orValue([]).exists(v, has(v.persistentVolumeClaim))"],
};

/** Every node has a token of the driver. Without these limits, its rights would lead from one node to the others. */
function admissionPolicy(namespace: string): readonly object[] {
  const metadata = { name: NAME, labels };
  const resources = ["nodes", "persistentvolumes", "pods", "pods/status"];
  const spec = {
    failurePolicy: "Fail",
    matchConstraints: {
      resourceRules: [
        { apiGroups: [""], apiVersions: ["v1"], resources, operations: ["CREATE", "UPDATE", "DELETE"] },
      ],
    },
    matchConditions: [
      {
        name: "driver",
        expression: `request.userInfo.username == 'system:serviceaccount:${namespace}:${NAME}'`,
      },
    ],
    validations: Object.entries(PERMITTED_CHANGES).map(([change, conditions]) => ({
      expression: `request.kind.kind + ' ' + request.operation != '${change}' || ${conditions.join(" && ")}`,
      message:
        "the CSI driver may only set its own labels and annotations, create its own volumes, and delete pods that have claims",
      reason: "Forbidden",
    })),
  };
  return [
    { apiVersion: ADMISSION_API, kind: "ValidatingAdmissionPolicy", metadata, spec },
    {
      apiVersion: ADMISSION_API,
      kind: "ValidatingAdmissionPolicyBinding",
      metadata,
      spec: { policyName: NAME, validationActions: ["Deny"] },
    },
  ];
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
  clusterRole(NAME, { nodes: ["patch"], persistentvolumes: ["create"] }),
  binding(NAME, null, options.namespace),
  clusterRole(PLANS_ROLE, {
    persistentvolumeclaims: ["list", "watch"],
    pods: ["list", "watch", "delete"],
    "pods/status": ["patch"],
    events: ["create", "patch"],
  }),
  ...admissionPolicy(options.namespace),
  daemonSet(options),
];
