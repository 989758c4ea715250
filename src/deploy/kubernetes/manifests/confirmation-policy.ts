// Defines the admission policy with which the API server checks the name of whoever confirms a FailoverRequest. It is apart
// from the operator's manifests, because it needs Kubernetes 1.30.
import { CONFIRMATION_ANNOTATIONS, CONFIRMATION_POLICY } from "../teams/requests/confirmation.ts";
import { requestPlural } from "../teams/requests/request-kinds.ts";
import { CRD_GROUP } from "./crd.ts";

export const ADMISSION_API = "admissionregistration.k8s.io/v1";

const annotation = (object: "object" | "oldObject", name: string): string =>
  `${object}.metadata.?annotations[?'${name}'].orValue('')`;

/**
 * Only updates are checked. A new object cannot be confirmed yet, and refusing a copy would make the restore of a whole
 * namespace fail.
 */
export function confirmationPolicy(): readonly object[] {
  const metadata = { name: CONFIRMATION_POLICY, labels: { "app.kubernetes.io/name": "outlast" } };
  const { user } = CONFIRMATION_ANNOTATIONS;
  const isUnchanged = Object.values(CONFIRMATION_ANNOTATIONS)
    .map((name) => `${annotation("object", name)} == ${annotation("oldObject", name)}`)
    .join(" && ");
  const rule = {
    apiGroups: [CRD_GROUP],
    apiVersions: ["*"],
    operations: ["UPDATE"],
    resources: [requestPlural("FailoverRequest")],
  };
  const validation = {
    expression: `(${isUnchanged}) || ${annotation("object", user)} == request.userInfo.username`,
    messageExpression: `'whoever confirms a failover must set the annotation ${user} to their own name, which is ' + request.userInfo.username`,
  };
  return [
    {
      apiVersion: ADMISSION_API,
      kind: "ValidatingAdmissionPolicy",
      metadata,
      spec: { failurePolicy: "Fail", matchConstraints: { resourceRules: [rule] }, validations: [validation] },
    },
    {
      apiVersion: ADMISSION_API,
      kind: "ValidatingAdmissionPolicyBinding",
      metadata,
      spec: { policyName: CONFIRMATION_POLICY, validationActions: ["Deny"] },
    },
  ];
}
