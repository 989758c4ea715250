// Parses a RecoveryPlan resource that consists of a balancer alone, as its pods will read it, and checks what only
// matters in a cluster. Pure.
import { siteKubernetes } from "../../../core/plan/kubernetes.ts";
import { PORTS, type RoutingPlan, type Site } from "../../../core/plan/plan.ts";
import { isHostName } from "../../../core/plan/site-address.ts";
import { canonicalJson } from "../../../core/text/canonical-json.ts";
import { parseBalancerOnlyPlan } from "../../../plan/balancer-only/parse.ts";
import { isPrivateAddress } from "../../../platform/protocols/ip-address.ts";
import { type ConditionState, falseCondition, type KubernetesObject } from "../kubernetes-object.ts";
import { invalidPlanCondition } from "../site/admission.ts";
import { appliedPlan } from "../site/objects.ts";
import { withPodPaths } from "../site/pod-files.ts";

export interface BalancerPlan {
  /** Its files are in the pod's volumes. */
  readonly plan: RoutingPlan;
  /** The pod's plan file. */
  readonly planText: string;
}

const lacksIpAddress = ({ address }: Site): boolean => address === null || isHostName(address);

/** Whoever reaches the control port without TLS can redirect the clients of every name. */
function isOpenToInternet(plan: RoutingPlan, { name, address }: Site): boolean {
  const ranges = siteKubernetes(plan, name).dnsService?.loadBalancerSourceRanges ?? [];
  const isRestricted = ranges.length > 0 && !ranges.some((range) => range.endsWith("/0"));
  return plan.certificates !== "required" && !isRestricted && !isPrivateAddress(address ?? "");
}

function clusterRefusal(plan: RoutingPlan): ConditionState | null {
  const namesOf = (sites: readonly Site[]) => sites.map(({ name }) => name).join(", ");
  const unaddressed = plan.sites.filter(lacksIpAddress);
  if (unaddressed.length > 0)
    return falseCondition(
      "AddressMissing",
      `the plan has no IP address for ${namesOf(unaddressed)}: set spec.sites[].address to the static address of the load balancer in front of that cluster's DNS server`,
    );
  const open = plan.sites.filter((site) => isOpenToInternet(plan, site));
  return open.length === 0
    ? null
    : falseCondition(
        "ControlPortOpen",
        `anybody could redirect clients through port ${PORTS.balancer} at the public address of ${namesOf(open)}: use TLS, or list the clusters and the resolvers in spec.kubernetes.dnsService.loadBalancerSourceRanges`,
      );
}

/** Returns the condition Applied if the plan is refused. */
export function parseBalancerResource(resource: KubernetesObject): BalancerPlan | ConditionState {
  const planText = canonicalJson(withPodPaths(appliedPlan(resource), { hasGeographyClaim: false }));
  const { plan, errors } = parseBalancerOnlyPlan(planText, "plan.yaml");
  return plan === null ? invalidPlanCondition(errors) : (clusterRefusal(plan) ?? { plan, planText });
}
