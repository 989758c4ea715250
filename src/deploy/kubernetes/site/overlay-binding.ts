// Records on a site's claim the overlay network and address to which its data is bound, and refuses a plan that changes
// them. The record is on the claim because the claim outlives the plan. Pure.
import type { Plan } from "../../../core/plan/plan.ts";
import {
  type ConditionState,
  falseCondition,
  type KubernetesObject,
  OPERATOR_ANNOTATIONS,
} from "../kubernetes-object.ts";
import type { DeployedSite } from "./objects.ts";

const { overlayNetwork, overlayAddress } = OPERATOR_ANNOTATIONS;

/** The annotations of the site's claim. There are none on the host network, where a site may move to another node. */
export function overlayAnnotations(plan: Plan, site: string): Readonly<Record<string, string>> {
  const address = plan.sites.find(({ name }) => name === site)?.address;
  return plan.eastWest === undefined || address == null
    ? {}
    : { [overlayNetwork]: plan.eastWest.network, [overlayAddress]: address };
}

export const hasOverlayAnnotations = ({ metadata: { annotations = {} } }: KubernetesObject): boolean =>
  overlayNetwork in annotations && overlayAddress in annotations;

/**
 * Returns null if the plan keeps the site's place in the tunnel. `runningPlan` is that of the site's pod or StatefulSet.
 * It decides if the claim has no record, because an earlier release created it, or if the claim was deleted.
 */
export function overlayChangedCondition(
  { plan, site, placement }: Pick<DeployedSite, "plan" | "site" | "placement">,
  claim: KubernetesObject | null,
  runningPlan: Plan | null,
): ConditionState | null {
  const planned = overlayAnnotations(plan, site);
  const bound: Readonly<Record<string, string>> = {
    ...(runningPlan === null ? {} : overlayAnnotations(runningPlan, site)),
    ...claim?.metadata.annotations,
  };
  const settings = [
    [overlayNetwork, "spec.eastWest.network"],
    [overlayAddress, `the address of site ${site}`],
  ] as const;
  const changes = settings.flatMap(([key, setting]) =>
    key in planned && key in bound && planned[key] !== bound[key]
      ? [`${setting} was changed from ${bound[key]} to ${planned[key]}`]
      : [],
  );
  if (changes.length === 0) return null;
  return falseCondition(
    "NetworkChanged",
    `${changes.join(" and ")}, but the site's data in PersistentVolumeClaim ${placement.name} of namespace ${placement.namespace} is bound to its address in the tunnel. Undo the change, or restore a backup into a plan with another name. To discard the data instead, delete the plan, and have an administrator delete the claim`,
  );
}
