// Translates an API server error into a cause and a remedy. Pure.
import * as z from "zod";
import { type ConditionState, FIELD_MANAGER, falseCondition } from "./kubernetes-object.ts";

/** The Kubernetes `Status` object. All fields are optional, because some responses have only a status code. */
const statusSchema = z.object({
  reason: z.string().default(""),
  message: z.string().default(""),
  details: z
    .object({
      causes: z
        .array(
          z.object({
            reason: z.string().default(""),
            message: z.string().default(""),
            field: z.string().default(""),
          }),
        )
        .default([]),
    })
    .prefault({}),
});

export interface KubernetesStatusResponse {
  readonly status: number;
  readonly body: unknown;
}

/** Returns null unless the message is OpenShift's refusal of an EndpointSlice that has pod addresses. */
export const restrictedEndpointsRemedy = (serverMessage: string): string | null =>
  /endpoint address \S+ is not allowed/.test(serverMessage)
    ? "OpenShift requires a further permission: an administrator must let this service account create endpointslices/restricted in the API group discovery.k8s.io"
    : null;

/** The ClusterRole that an administrator binds to the operator in each namespace whose plans it may run. */
export const PLAN_NAMESPACE_ROLE = `${FIELD_MANAGER}-plans`;

const RBAC_REFUSAL =
  /"system:serviceaccount:(?<account>[^"]+)" cannot \w+ resource "(?<resource>[^"]+)"(?:.* in the namespace "(?<namespace>[^"]+)")?/;

/** Returns "NAMESPACE:NAME" of the service account that RBAC has refused, or null for any other error. */
export const refusedAccount = ({ body }: KubernetesStatusResponse): string | null =>
  RBAC_REFUSAL.exec(statusSchema.safeParse(body).data?.message ?? "")?.groups?.["account"] ?? null;

function forbiddenRemedy(serverMessage: string): string {
  if (/ValidatingAdmissionPolicy 'outlast-/.test(serverMessage))
    return "An administrator must give the policy the operator's image: apply deploy/admission-policy.yaml with it, or upgrade the chart";
  const { account, resource, namespace } = RBAC_REFUSAL.exec(serverMessage)?.groups ?? {};
  if (resource === "nodes")
    return "A site without spec.eastWest needs the host network, which an administrator enables with the Helm value hostNetwork, or with deploy/host-network.yaml";
  const restore =
    "the operator's RBAC permissions: enable the feature in the chart, or run kubectl apply -f deploy/operator.yaml, and -f deploy/site-namespace.yaml for a plan with spec.eastWest";
  return namespace === undefined
    ? `Restore ${restore}`
    : `If ${namespace} is the plan's namespace, an administrator must add it to the Helm value namespaces, or run: kubectl create rolebinding ${FIELD_MANAGER} --clusterrole=${PLAN_NAMESPACE_ROLE} --serviceaccount=${account} --namespace=${namespace}. Otherwise, or if that is done, restore ${restore}`;
}

/** `objectName` names the object, such as "StatefulSet outlast-ledger". */
export function apiErrorCondition(
  objectName: string,
  { status, body }: KubernetesStatusResponse,
): ConditionState {
  const { data } = statusSchema.safeParse(body);
  const serverMessage = data?.message || `the API server returned HTTP ${status}`;
  const causes = data?.details.causes ?? [];
  if (causes.some(({ reason }) => reason === "NamespaceTerminating"))
    return falseCondition(
      "NamespaceEnds",
      `${objectName}: its namespace is being deleted, so nothing can be created in it. Apply the plan in another namespace; to keep the data, set the volume's reclaim policy to Retain`,
    );
  // The usual remedy would delete a site's data. A storage class that cannot expand volumes refuses with 403.
  if (
    objectName.startsWith("PersistentVolumeClaim ") &&
    (status === 422 || (status === 403 && /\bresize/.test(serverMessage)))
  )
    return falseCondition(
      "Refused",
      `${objectName}: ${serverMessage}. Correct the plan's storage annotations or the operator's --storage. Do not delete an existing claim, because it holds the site's data`,
    );
  const openShiftRemedy = status === 403 ? restrictedEndpointsRemedy(serverMessage) : null;
  if (openShiftRemedy !== null)
    return falseCondition("Forbidden", `${objectName}: ${serverMessage}. ${openShiftRemedy}`);
  if (status === 403)
    return falseCondition("Forbidden", `${objectName}: ${serverMessage}. ${forbiddenRemedy(serverMessage)}`);
  const conflicts = causes.filter(({ reason }) => reason === "FieldManagerConflict");
  if (conflicts.length > 0)
    return falseCondition(
      "SetByAnother",
      `${objectName}: ${conflicts.map(({ message, field }) => `${field}: ${message}`).join("; ")}. Remove these fields from the other field manager's configuration`,
    );
  if (status === 404)
    return falseCondition(
      "KindMissing",
      `${objectName}: the cluster does not have this resource type, or the namespace no longer exists: ${serverMessage}`,
    );
  if (status === 422 || status === 400)
    return falseCondition(
      "Refused",
      `${objectName}: ${serverMessage}. If an immutable field has changed, delete the object manually so that it is recreated`,
    );
  return {
    status: "Unknown",
    reason: "NotApplied",
    message: `${objectName}: ${serverMessage}. The operator will retry`,
  };
}
