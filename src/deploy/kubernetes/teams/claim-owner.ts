// Checks that a claim in the site namespace belongs to the plan's namespace, and not to an earlier one of the same name.
//
// A claim outlives its plan's namespace, and another team may be given that name. Only the UID tells the two apart.
import { type KubernetesClient, resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import { type ConditionState, falseCondition, type KubernetesObject } from "../kubernetes-object.ts";
import { PLAN_NAMESPACE_LABEL, type SitePlacement } from "./placement.ts";

/** On a claim in the site namespace: the UID of its plan's namespace. */
export const NAMESPACE_UID_ANNOTATION = "outlast.dev/namespace-uid";

/**
 * Returns the annotations that the claim must have, or why the plan may use neither the claim nor its pods. A claim
 * without the annotation is adopted, because only an administrator can have created it.
 */
export async function checkClaimOwner(
  api: Pick<KubernetesClient, "get">,
  { namespace, name, labels }: SitePlacement,
  signal: AbortSignal,
): Promise<{ readonly annotations?: Readonly<Record<string, string>> } | ConditionState> {
  const planNamespace = labels[PLAN_NAMESPACE_LABEL];
  if (planNamespace === undefined) return {}; // The claim is deleted with the plan's namespace.
  const [owner, claim] = await Promise.all([
    api.get(resourcePath("Namespace", null, planNamespace), signal),
    api.get(resourcePath("PersistentVolumeClaim", namespace, name), signal),
  ]);
  if (owner.status !== 200) return apiErrorCondition(`Namespace ${planNamespace}`, owner);
  if (claim.status !== 200 && claim.status !== 404)
    return apiErrorCondition(`PersistentVolumeClaim ${name}`, claim);
  const { uid = "" } = (owner.body as KubernetesObject).metadata;
  const { annotations = {} } = claim.status === 200 ? (claim.body as KubernetesObject).metadata : {};
  if ((annotations[NAMESPACE_UID_ANNOTATION] ?? uid) === uid)
    return { annotations: { [NAMESPACE_UID_ANNOTATION]: uid } };
  return falseCondition(
    "NamespaceRecreated",
    [
      `PersistentVolumeClaim ${name} holds the data of an earlier namespace named ${planNamespace}, so this plan may not use it`,
      `If it is this team's data, as after a restore of the cluster, ask an administrator to run: kubectl annotate --overwrite pvc ${name} --namespace ${namespace} ${NAMESPACE_UID_ANNOTATION}=${uid}`,
      "Otherwise, give the plan another name, or ask an administrator to delete the claim",
    ].join(". "),
  );
}
