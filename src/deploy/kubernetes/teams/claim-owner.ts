// Checks that a claim in the site namespace belongs to the plan's namespace, and not to an earlier one of the same name.
//
// A claim outlives its plan's namespace, and another team may be given that name. Only the UID tells the two apart.
import { type KubernetesClient, resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import {
  type ConditionState,
  falseCondition,
  type KubernetesObject,
  type ObjectMetadata,
} from "../kubernetes-object.ts";
import { PLAN_NAMESPACE_LABEL, type SitePlacement } from "./placement.ts";

/** On a claim, or the copy of a Secret, in the site namespace: the UID of its plan's namespace. */
export const NAMESPACE_UID_ANNOTATION = "outlast.dev/namespace-uid";

/**
 * Without its claim, an earlier namespace's site can still have its Secrets, and gateways that lead to its data in the other
 * clusters. The copy of the tunnel's Secret is deleted last (orphans.ts), so it stands for them all.
 */
async function checkLeftovers(
  api: Pick<KubernetesClient, "get">,
  { namespace, secrets }: SitePlacement,
  owner: ObjectMetadata,
  signal: AbortSignal,
): Promise<ConditionState | null> {
  const copy = await api.get(resourcePath("Secret", namespace, secrets.eastWest), signal);
  if (copy.status === 404) return null;
  if (copy.status !== 200) return apiErrorCondition(`Secret ${secrets.eastWest}`, copy);
  const { annotations = {}, creationTimestamp = "" } = (copy.body as KubernetesObject).metadata;
  const uid = annotations[NAMESPACE_UID_ANNOTATION];
  // An earlier release's copy has no annotation.
  if (uid === undefined ? creationTimestamp >= (owner.creationTimestamp ?? "") : uid === owner.uid)
    return null;
  return falseCondition(
    "NamespaceRecreated",
    `the Secrets and pods of this plan's name in namespace ${namespace} belong to an earlier namespace named ${owner.name}, so this plan may not use them. Delete the plan, wait a minute for the operator to remove them, and apply it again`,
  );
}

/**
 * Returns the annotations that the claim and the Secrets' copies must have, or why the plan may use neither these nor
 * the pods. A claim without the annotation is adopted, because only an administrator can have created it.
 */
export async function checkClaimOwner(
  api: Pick<KubernetesClient, "get">,
  placement: SitePlacement,
  signal: AbortSignal,
): Promise<{ readonly annotations?: Readonly<Record<string, string>> } | ConditionState> {
  const { namespace, name, labels } = placement;
  const planNamespace = labels[PLAN_NAMESPACE_LABEL];
  if (planNamespace === undefined) return {}; // The claim is deleted with the plan's namespace.
  const [owner, claim] = await Promise.all([
    api.get(resourcePath("Namespace", null, planNamespace), signal),
    api.get(resourcePath("PersistentVolumeClaim", namespace, name), signal),
  ]);
  if (owner.status !== 200) return apiErrorCondition(`Namespace ${planNamespace}`, owner);
  if (claim.status !== 200 && claim.status !== 404)
    return apiErrorCondition(`PersistentVolumeClaim ${name}`, claim);
  const { metadata } = owner.body as KubernetesObject;
  const { uid = "" } = metadata;
  const owned = { annotations: { [NAMESPACE_UID_ANNOTATION]: uid } };
  if (claim.status === 404) return (await checkLeftovers(api, placement, metadata, signal)) ?? owned;
  const { annotations = {} } = (claim.body as KubernetesObject).metadata;
  if ((annotations[NAMESPACE_UID_ANNOTATION] ?? uid) === uid) return owned;
  return falseCondition(
    "NamespaceRecreated",
    [
      `PersistentVolumeClaim ${name} holds the data of an earlier namespace named ${planNamespace}, so this plan may not use it`,
      `If it is this team's data, as after a restore of the cluster, ask an administrator to run: kubectl annotate --overwrite pvc ${name} --namespace ${namespace} ${NAMESPACE_UID_ANNOTATION}=${uid}`,
      "Otherwise, give the plan another name, or delete the plan and ask an administrator to delete the claim",
    ].join(". "),
  );
}
