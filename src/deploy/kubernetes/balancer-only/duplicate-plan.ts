// Refuses a plan without a workload that was also applied in another namespace. The DNS servers cannot tell such a copy
// from the original (core/api/plan-identity.ts), so it would withdraw the original's applications.
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { falseCondition, type KubernetesObject } from "../kubernetes-object.ts";
import { parseBalancerPlanResource } from "../plan-cache.ts";
import type { PermissionCheck } from "../teams/permission-check.ts";
import { isBalancerOnlyResource } from "./detect.ts";

/** With certificates, a copy reaches no DNS server without a grant, and another team must not be able to block the plan. */
function unprotectedPlan(resource: KubernetesObject): RoutingPlan | null {
  if (!isBalancerOnlyResource(resource)) return null;
  const parsed = parseBalancerPlanResource(resource);
  return "plan" in parsed && parsed.plan.certificates !== "required" ? parsed.plan : null;
}

const creationOrder = ({ metadata }: KubernetesObject): string =>
  `${metadata.creationTimestamp} ${metadata.namespace}`;

function originalsOf(resource: KubernetesObject, plans: Iterable<KubernetesObject>): KubernetesObject[] {
  const copy = unprotectedPlan(resource);
  if (copy === null) return [];
  return [...plans].filter((other) => {
    if (other.metadata.name !== resource.metadata.name || creationOrder(other) >= creationOrder(resource))
      return false;
    const original = unprotectedPlan(other);
    return (
      copy.balancer.hostname === original?.balancer.hostname &&
      copy.sites.some(({ address }) => original.sites.some((site) => site.address === address))
    );
  });
}

/** The oldest permitted plan keeps running. */
export const refusingDuplicates =
  (check: PermissionCheck, plans: () => Iterable<KubernetesObject>): PermissionCheck =>
  async (resource, signal, further) => {
    for (const other of originalsOf(resource, plans()))
      if ((await check(other, signal)).status !== "False")
        return falseCondition(
          "DuplicatePlan",
          `an older plan in the namespace ${other.metadata.namespace} has the same name and host name, and shares a site address: delete one of them, or give each its own addresses`,
        );
    return await check(resource, signal, further);
  };
