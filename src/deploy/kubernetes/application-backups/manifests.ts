// Builds the contents of deploy/application-backups.yaml: the CRDs, the roles, the controller and the admission gate. Pure.
import * as z from "zod";
import { RESTRICTED_POD } from "../container/restricted-pod.ts";
import { OPERATOR_LABELS } from "../kubernetes-object.ts";
import { ADMISSION_API } from "../manifests/confirmation-policy.ts";
import { CRD_GROUP, CRD_PLURAL, CRD_VERSION } from "../manifests/crd.ts";
import { OPERATOR_DEFAULTS, OPERATOR_NAMESPACE } from "../manifests/operator-manifests.ts";
import { IMMUTABLE, namespacedCrd, REQUEST_COLUMNS, teamRoles } from "../manifests/request-crds.ts";
import {
  applicationSpecSchema,
  applicationStateSchema,
  BACKUP_KEYS,
  CONTROLLER_NAME,
  restoreSpecSchema,
  restoreStatusSchema,
} from "./resources.ts";

const PLURALS = ["applicationbackups", "applicationrestorerequests"];
const RBAC_GROUP = "rbac.authorization.k8s.io";
const labels = { [OPERATOR_LABELS.name]: CONTROLLER_NAME };
const account = { name: CONTROLLER_NAME, namespace: OPERATOR_NAMESPACE };
const READY = '.status.conditions[?(@.type=="Ready")]';

const crds = (): object[] => [
  namespacedCrd({
    kind: "ApplicationBackup",
    description:
      "Backs up an application's claims on a schedule. In another cluster, the same object waits for an ApplicationRestoreRequest.",
    // The name becomes a label value, and the start of each Job's name.
    name: { type: "string", maxLength: 40, pattern: "^[a-z0-9-]+$" },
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

function roles(): object[] {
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
        rule(CRD_GROUP, ["applicationbackups", ...PLURALS.map((plural) => `${plural}/status`)], "patch"),
      ],
    }),
    rbac("ClusterRoleBinding", watchRole, {
      roleRef: { apiGroup: RBAC_GROUP, kind: "ClusterRole", name: watchRole },
      subjects: [{ kind: "ServiceAccount", ...account }],
    }),
    // Apart from reading plans, a subset of the role `edit`. An administrator binds it in each namespace.
    rbac("ClusterRole", CONTROLLER_NAME, {
      rules: [
        rule("batch", ["jobs"], "list", "create", "delete"),
        rule("apps", ["deployments", "statefulsets"], "list", "patch"),
        rule("", ["persistentvolumeclaims"], "list", "create", "patch"),
        rule("", ["pods", "events"], "list"),
        rule("", ["pods/exec"], "get", "create"),
        rule(CRD_GROUP, [CRD_PLURAL], "get"),
      ],
    }),
    ...teamRoles({ view: `${CONTROLLER_NAME}-view`, edit: `${CONTROLLER_NAME}-edit` }, PLURALS),
  ];
}

function deployment(image: string): object {
  const container = {
    name: "controller",
    image,
    command: ["outlast", "application-backups", "controller", `--image=${image}`],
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
  };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { ...account, labels },
    spec: {
      replicas: 1,
      strategy: { type: "Recreate" },
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: pod },
    },
  };
}

/** The API server evaluates the rules once for each ApplicationBackup (`params`) in the namespace of a new object. */
function gate(
  resource: string,
  condition: string,
  rules: readonly (readonly [isRefused: string, message: string])[],
): object[] {
  const metadata = { name: `${CONTROLLER_NAME}-${resource}`, labels };
  const policy = {
    // Otherwise, deleting the CRD would block the pods and claims of every namespace.
    failurePolicy: "Ignore",
    paramKind: { apiVersion: `${CRD_GROUP}/${CRD_VERSION}`, kind: "ApplicationBackup" },
    matchConstraints: {
      resourceRules: [
        { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: [resource] },
      ],
    },
    matchConditions: [{ name: "not-outlast", expression: condition }],
    validations: rules.map(([isRefused, message]) => ({
      expression: `!(${isRefused})`,
      messageExpression: `'ApplicationBackup ' + params.metadata.name + ' ${message}'`,
      reason: "Forbidden",
    })),
  };
  const binding = {
    policyName: metadata.name,
    validationActions: ["Deny"],
    paramRef: { selector: {}, parameterNotFoundAction: "Allow" },
  };
  return [
    { apiVersion: ADMISSION_API, kind: "ValidatingAdmissionPolicy", metadata, spec: policy },
    { apiVersion: ADMISSION_API, kind: "ValidatingAdmissionPolicyBinding", metadata, spec: binding },
  ];
}

const NOT_IGNORED = "!(object.metadata.name in params.spec.?ignoredClaims.orValue([]))";
const MATCHES_SELECTOR =
  "params.spec.selector.?matchLabels.orValue({}).all(k, k in object.metadata.?labels.orValue({}) && object.metadata.labels[k] == params.spec.selector.matchLabels[k])";

const gates = (): object[] => [
  ...gate(
    "persistentvolumeclaims",
    `request.userInfo.username != 'system:serviceaccount:${OPERATOR_NAMESPACE}:${CONTROLLER_NAME}'`,
    [
      [
        `${NOT_IGNORED} && params.?status.?latestBackup.?claims.orValue([]).exists(c, c.name == object.metadata.name)`,
        "has a backup of this claim, so it must not be created empty: create an ApplicationRestoreRequest, or list the claim in spec.ignoredClaims",
      ],
      [
        `${NOT_IGNORED} && ${MATCHES_SELECTOR} && params.?status.?repository.orValue('') != params.spec.repository`,
        "has not read its repository yet, which may have a backup of this claim: check its status, and try again",
      ],
    ],
  ),
  ...gate("pods", `!('${BACKUP_KEYS.job}' in object.metadata.?labels.orValue({}))`, [
    [
      "object.spec.?volumes.orValue([]).exists(v, has(v.persistentVolumeClaim) && v.persistentVolumeClaim.claimName in params.?status.?heldClaims.orValue([]))",
      "has not finished restoring a claim of this pod",
    ],
  ]),
];

/** The namespace is not included, so that deleting these objects does not delete the operator. */
export const applicationBackupManifests = (image: string): readonly object[] => [
  ...crds(),
  { apiVersion: "v1", kind: "ServiceAccount", metadata: { ...account, labels } },
  ...roles(),
  deployment(image),
  ...gates(),
];
