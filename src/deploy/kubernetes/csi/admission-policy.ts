// Builds the admission policy that limits the CSI driver's changes further than RBAC can. Pure.
import type { ObjectMetadata } from "../kubernetes-object.ts";
import { ADMISSION_API } from "../manifests/confirmation-policy.ts";
import { CSI_DRIVER, SNAPSHOT_GROUP } from "./names.ts";
import {
  CHECK_COMMAND,
  CHECK_POD_PREFIX,
  COPIED_CONTAINER_FIELDS,
  COPIED_VOLUME_KINDS,
} from "./start-check/check-pod.ts";

const onlyOwnKeysDiffer = (map: "labels" | "annotations"): string[] =>
  ["object", "oldObject"].map(
    (each) =>
      `${each}.metadata.?${map}.orValue({}).all(k, k.startsWith('${CSI_DRIVER}/') || object.metadata.?${map}[?k] == oldObject.metadata.?${map}[?k])`,
  );

const unchanged = (...paths: readonly string[]): string[] =>
  paths.map((path) => `dyn(object).${path} == dyn(oldObject).${path}`);

const celList = (items: readonly string[]): string => `['${items.join("', '")}']`;
const isCheckPod = (object: string): string => `${object}.metadata.name.startsWith('${CHECK_POD_PREFIX}')`;
/** The API server adds the last two. */
const CHECK_CONTAINER_FIELDS = [
  ...COPIED_CONTAINER_FIELDS,
  "command",
  "terminationMessagePath",
  "terminationMessagePolicy",
];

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
  "Pod CREATE": [
    isCheckPod("object"),
    "!has(dyn(object).spec.initContainers)",
    `dyn(object).spec.containers.all(c, c.?command.orValue([]) == ['${CHECK_COMMAND}'] && c.all(k, k in ${celList(CHECK_CONTAINER_FIELDS)}))`,
    `dyn(object).spec.?volumes.orValue([]).all(v, v.all(k, k in ${celList(["name", ...COPIED_VOLUME_KINDS])}))`,
  ],
  "Pod DELETE": [
    `(${isCheckPod("oldObject")} || dyn(oldObject).spec.?volumes.orValue([]).exists(v, has(v.persistentVolumeClaim)))`,
  ],
  "VolumeSnapshot UPDATE": [
    "dyn(object).status.readyToUse == false",
    ...unchanged("status.?boundVolumeSnapshotContentName"),
  ],
  "VolumeSnapshotContent UPDATE": [
    `dyn(object).spec.driver == '${CSI_DRIVER}'`,
    ...unchanged("spec", "metadata.?annotations", "metadata.?ownerReferences"),
  ],
};

/** Every node has a token of the driver. Without these limits, its rights would lead from one node to the others. */
export function driverAdmissionPolicy(metadata: ObjectMetadata, namespace: string): readonly object[] {
  const resources = [
    "nodes",
    "persistentvolumes",
    "pods",
    "pods/status",
    "volumesnapshots/status",
    "volumesnapshotcontents",
    "volumesnapshotcontents/status",
  ];
  const spec = {
    failurePolicy: "Fail",
    matchConstraints: {
      resourceRules: [
        {
          apiGroups: ["", SNAPSHOT_GROUP],
          apiVersions: ["v1"],
          resources,
          operations: ["CREATE", "UPDATE", "DELETE"],
        },
      ],
    },
    matchConditions: [
      {
        name: "driver",
        expression: `request.userInfo.username == 'system:serviceaccount:${namespace}:${metadata.name}'`,
      },
    ],
    validations: Object.entries(PERMITTED_CHANGES).map(([change, conditions]) => ({
      expression: `request.kind.kind + ' ' + request.operation != '${change}' || ${conditions.join(" && ")}`,
      message:
        "the CSI driver may only set its own labels and annotations, manage its own volumes and snapshots, create pods that run no program, and delete those and pods that have claims",
      reason: "Forbidden",
    })),
  };
  return [
    { apiVersion: ADMISSION_API, kind: "ValidatingAdmissionPolicy", metadata, spec },
    {
      apiVersion: ADMISSION_API,
      kind: "ValidatingAdmissionPolicyBinding",
      metadata,
      spec: { policyName: metadata.name, validationActions: ["Deny"] },
    },
  ];
}
