// Builds the admission policies that keep an application from starting on an empty or partial claim. Pure.
import { OPERATOR_LABELS } from "../kubernetes-object.ts";
import { ADMISSION_API } from "../manifests/confirmation-policy.ts";
import { CRD_GROUP, CRD_VERSION } from "../manifests/crd.ts";
import { BACKUP_KEYS, CONTROLLER_NAME } from "./resources.ts";

type Rule = readonly [isRefused: string, message: string];

/**
 * The API server evaluates the rules once for each ApplicationBackup (`params`) in the namespace of a new object.
 * With `label`, the policy applies only to objects that have it, and refuses them if it cannot be evaluated.
 */
function gate(resource: string, condition: string, rules: readonly Rule[], label?: string): object[] {
  const metadata = {
    name: `${CONTROLLER_NAME}-${label === undefined ? "" : "labelled-"}${resource}`,
    labels: { [OPERATOR_LABELS.name]: CONTROLLER_NAME },
  };
  const policy = {
    // Deleting the CRD must not block the pods and claims of every namespace.
    failurePolicy: label === undefined ? "Ignore" : "Fail",
    paramKind: { apiVersion: `${CRD_GROUP}/${CRD_VERSION}`, kind: "ApplicationBackup" },
    matchConstraints: {
      ...(label !== undefined && {
        objectSelector: { matchExpressions: [{ key: label, operator: "Exists" }] },
      }),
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
    paramRef: { selector: {}, parameterNotFoundAction: label === undefined ? "Allow" : "Deny" },
  };
  return [
    { apiVersion: ADMISSION_API, kind: "ValidatingAdmissionPolicy", metadata, spec: policy },
    { apiVersion: ADMISSION_API, kind: "ValidatingAdmissionPolicyBinding", metadata, spec: binding },
  ];
}

const NOT_IGNORED = "!(object.metadata.name in params.spec.?ignoredClaims.orValue([]))";
const MATCHES_SELECTOR =
  "params.spec.selector.?matchLabels.orValue({}).all(k, k in object.metadata.?labels.orValue({}) && object.metadata.labels[k] == params.spec.selector.matchLabels[k])";

const CLAIM_RULES: readonly Rule[] = [
  [
    `${NOT_IGNORED} && params.?status.?latestBackup.?claims.orValue([]).exists(c, c.name == object.metadata.name)`,
    "has a backup of this claim, so it must not be created empty: create an ApplicationRestoreRequest, or list the claim in spec.ignoredClaims",
  ],
  [
    `${NOT_IGNORED} && ${MATCHES_SELECTOR} && params.?status.?repository.orValue('') != params.spec.repository`,
    "has not read its repository yet, which may have a backup of this claim: check its status, and try again",
  ],
];
const POD_RULES: readonly Rule[] = [
  [
    "object.spec.?volumes.orValue([]).exists(v, has(v.persistentVolumeClaim) && v.persistentVolumeClaim.claimName in params.?status.?heldClaims.orValue([]))",
    "has not finished restoring a claim of this pod",
  ],
];
const NAMES_NO_APPLICATION: Rule = [
  `!(object.metadata.labels['${BACKUP_KEYS.protectedBy}'] in params.?status.?neighbours.orValue([]) + [params.metadata.name])`,
  `does not know the one that the label ${BACKUP_KEYS.protectedBy} names: apply that first`,
];

export function admissionGates(namespace: string): object[] {
  const notController = `request.userInfo.username != 'system:serviceaccount:${namespace}:${CONTROLLER_NAME}'`;
  return [
    ...gate("persistentvolumeclaims", notController, CLAIM_RULES),
    ...gate(
      "persistentvolumeclaims",
      notController,
      [...CLAIM_RULES, NAMES_NO_APPLICATION],
      BACKUP_KEYS.protectedBy,
    ),
    ...gate("pods", `!('${BACKUP_KEYS.job}' in object.metadata.?labels.orValue({}))`, POD_RULES),
  ];
}
