// Identifies the plan of a health report or an offer, so that a copied plan with the same site addresses cannot overwrite
// the original's. It guards against mistakes; certificates guard against attackers. Pure.
import * as z from "zod";
import { hasWorkload, type RoutingPlan } from "../plan/plan.ts";

/**
 * A copy in another namespace often keeps its name. A workload's host name is left out nevertheless, because its DNS servers run
 * no checks, and need the gateways' reports while a new host name is rolled out.
 */
const identityOf = (plan: RoutingPlan): string =>
  hasWorkload(plan) ? plan.name : `${plan.name} for ${plan.balancer.hostname}`;

export const withPlanIdentity = (plan: RoutingPlan, body: object): object => ({
  ...body,
  plan: identityOf(plan),
});

const identified = z.object({ plan: z.string() });

/** Returns why a request body is not meant for this plan, or null. The identity is optional in the API. */
export function planMismatch(plan: RoutingPlan, body: unknown): string | null {
  const own = identityOf(plan);
  const sent = identified.safeParse(body).data?.plan ?? own;
  return sent === own ? null : `the balancer at this address runs the plan ${own}, not ${sent}`;
}
