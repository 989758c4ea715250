// Checks that the service account which a plan names exists. Kubernetes would accept the StatefulSet without it, and
// reject the pod only at the next restart, after the running one has stopped.
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { type ConditionState, falseCondition } from "../kubernetes-object.ts";
import type { ObjectWriter } from "../object-writer.ts";
import type { DeployedSite } from "./objects.ts";

/** Returns null if the account exists, or if the plan names none. */
export async function checkServiceAccount(
  writer: ObjectWriter,
  { plan, site, placement: { namespace } }: DeployedSite,
): Promise<ConditionState | null> {
  const name = siteKubernetes(plan, site).serviceAccountName;
  if (name === undefined) return null;
  const lookup = await writer.read({
    apiVersion: "v1",
    kind: "ServiceAccount",
    metadata: { name, namespace },
  });
  if ("reason" in lookup) return lookup;
  return lookup.stored !== null
    ? null
    : falseCondition(
        "ServiceAccountMissing",
        `ServiceAccount ${name} does not exist in namespace ${namespace}. Running pods are left unchanged. Correct spec.kubernetes.serviceAccountName, or ask an administrator to run: kubectl create serviceaccount ${name} --namespace ${namespace}`,
      );
}
