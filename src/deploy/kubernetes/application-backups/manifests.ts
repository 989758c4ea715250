// Builds the contents of deploy/application-backups.yaml: the CRDs, the roles, the controller and the admission gate. Pure.
import * as z from "zod";
import { RESTRICTED_POD } from "../container/restricted-pod.ts";
import { OPERATOR_LABELS } from "../kubernetes-object.ts";
import { CRD_GROUP, CRD_PLURAL } from "../manifests/crd.ts";
import { OPERATOR_DEFAULTS, OPERATOR_NAMESPACE } from "../manifests/operator-manifests.ts";
import { IMMUTABLE, namespacedCrd, REQUEST_COLUMNS, teamRoles } from "../manifests/request-crds.ts";
import {
  applicationSpecSchema,
  applicationStateSchema,
  CONTROLLER_NAME,
  NAME_RULE,
  restoreSpecSchema,
  restoreStatusSchema,
} from "./resources.ts";
import { admissionGates } from "./admission-gates.ts";
import { SNAPSHOT_GROUP } from "./snapshots.ts";
import { INSTALL_PATHS } from "../../systemd/layout.ts";
import { POD_DIRECTORIES, readOnlyMount } from "../site/pod-files.ts";

const PLURALS = ["applicationbackups", "applicationrestorerequests"];
const RBAC_GROUP = "rbac.authorization.k8s.io";
const labels = { [OPERATOR_LABELS.name]: CONTROLLER_NAME };
const METRICS_PORT = 7441;
const READY = '.status.conditions[?(@.type=="Ready")]';

export const applicationBackupCrds = (): object[] => [
  namespacedCrd({
    kind: "ApplicationBackup",
    description:
      "Backs up an application's claims on a schedule. In another cluster, the same object waits for an ApplicationRestoreRequest.",
    name: NAME_RULE,
    spec: applicationSpecSchema,
    status: applicationStateSchema.extend({ observedGeneration: z.int().optional() }),
    columns: [
      { name: "Ready", type: "string", jsonPath: `${READY}.status` },
      { name: "Reason", type: "string", jsonPath: `${READY}.reason` },
      { name: "Latest backup", type: "date", jsonPath: ".status.latestBackup.time" },
      { name: "Activity", type: "string", jsonPath: ".status.activity" },
      { name: "Message", type: "string", jsonPath: `${READY}.message`, priority: 1 },
    ],
  }),
  namespacedCrd({
    kind: "ApplicationRestoreRequest",
    description:
      "Restores the claims of an ApplicationBackup under their original names. It reports the age of the data, and then waits to be confirmed with its own UID.",
    spec: restoreSpecSchema,
    specRules: [IMMUTABLE],
    status: restoreStatusSchema,
    columns: [{ name: "Application", type: "string", jsonPath: ".spec.application" }, ...REQUEST_COLUMNS],
  }),
];

function roles(namespace: string): object[] {
  const rule = (group: string, resources: readonly string[], ...verbs: string[]): object => ({
    apiGroups: [group],
    resources,
    verbs,
  });
  const rbac = (kind: string, name: string, fields: object): object => ({
    apiVersion: `${RBAC_GROUP}/v1`,
    kind,
    metadata: { name, labels },
    ...fields,
  });
  const watchRole = `${CONTROLLER_NAME}-watch`;
  return [
    rbac("ClusterRole", watchRole, {
      rules: [
        rule(CRD_GROUP, PLURALS, "get", "list", "watch"),
        rule("storage.k8s.io", ["storageclasses"], "list"),
        rule(SNAPSHOT_GROUP, ["volumesnapshotclasses"], "list"),
        rule(CRD_GROUP, ["applicationbackups", ...PLURALS.map((plural) => `${plural}/status`)], "patch"),
      ],
    }),
    rbac("ClusterRoleBinding", watchRole, {
      roleRef: { apiGroup: RBAC_GROUP, kind: "ClusterRole", name: watchRole },
      subjects: [{ kind: "ServiceAccount", name: CONTROLLER_NAME, namespace }],
    }),
    // Apart from reading plans and taking snapshots, a subset of the role `edit`. An administrator binds it in each namespace.
    rbac("ClusterRole", CONTROLLER_NAME, {
      rules: [
        rule("batch", ["jobs"], "list", "create", "delete"),
        rule("apps", ["deployments", "statefulsets"], "list", "patch"),
        rule("", ["persistentvolumeclaims"], "list", "create", "patch", "delete"),
        rule("", ["services"], "get", "patch"),
        rule("networking.k8s.io", ["networkpolicies"], "get", "list", "create"),
        rule(SNAPSHOT_GROUP, ["volumesnapshots"], "get", "list", "create", "delete"),
        rule("", ["pods"], "list", "watch", "delete"),
        rule("", ["events"], "list"),
        rule("", ["pods/exec"], "get", "create"),
        rule(CRD_GROUP, [CRD_PLURAL], "get"),
      ],
    }),
    ...teamRoles({ view: `${CONTROLLER_NAME}-view`, edit: `${CONTROLLER_NAME}-edit` }, PLURALS),
  ];
}

function deployment(image: string, namespace: string, podFields: object): object {
  const container = {
    name: "controller",
    image,
    command: [
      "outlast",
      "application-backups",
      "controller",
      `--image=${image}`,
      `--listen=0.0.0.0:${METRICS_PORT}`,
      `--notify=${POD_DIRECTORIES.notify}/notify.yaml`,
    ],
    env: [{ name: "OUTLAST_STATE", value: INSTALL_PATHS.state }],
    volumeMounts: [readOnlyMount("notify"), { name: "state", mountPath: INSTALL_PATHS.state }],
    ports: [{ name: "metrics", containerPort: METRICS_PORT }],
    resources: OPERATOR_DEFAULTS.resources,
    securityContext: {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ["ALL"] },
    },
  };
  const { securityContext } = RESTRICTED_POD;
  const pod = {
    serviceAccountName: CONTROLLER_NAME,
    securityContext,
    tolerations: OPERATOR_DEFAULTS.tolerations,
    containers: [container],
    volumes: [
      { name: "notify", secret: { secretName: `${CONTROLLER_NAME}-notify`, optional: true } },
      { name: "state", emptyDir: { sizeLimit: "16Mi" } },
    ],
    ...podFields,
  };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: CONTROLLER_NAME, namespace, labels },
    spec: {
      replicas: 1,
      strategy: { type: "Recreate" },
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: pod },
    },
  };
}

export const backupControllerManifests = (
  image: string,
  namespace: string,
  podFields: object = {},
): readonly object[] => [
  { apiVersion: "v1", kind: "ServiceAccount", metadata: { name: CONTROLLER_NAME, namespace, labels } },
  ...roles(namespace),
  deployment(image, namespace, podFields),
  ...admissionGates(namespace),
];

/** The namespace is not included, so that deleting these objects does not delete the operator. */
export const applicationBackupManifests = (image: string): readonly object[] => [
  ...applicationBackupCrds(),
  ...backupControllerManifests(image, OPERATOR_NAMESPACE),
];
