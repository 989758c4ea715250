// Asks a workload's DNS servers what its agents cannot know: their routes, DNS providers, drains and outdated plans.
import { BALANCER_ROUTES, balancerStatusSchema } from "../../../core/api/balancer.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { callBalancer, planBalancers } from "../balancer-client.ts";
import { sitesReportedDrained, drainWarning } from "../drains/format-drains.ts";
import { type ProviderProblem, providerProblems } from "../providers/provider-status.ts";
import { planDifference } from "./settings.ts";
import { ownBalancerProblems } from "./own-problems.ts";

export interface BalancerFindings {
  readonly problems: readonly ProviderProblem[];
  /** These do not affect the workload's health. */
  readonly warnings: readonly Omit<ProviderProblem, "definite">[];
}

/** Never rejects. DNS servers are optional unless the plan has providers, so one that does not respond is ignored. */
export async function queryBalancerFindings(
  plan: RoutingPlan,
  options: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<BalancerFindings> {
  const replies = await Promise.all(
    planBalancers(plan)
      .filter(({ kind }) => kind === "dns")
      .map((server) => callBalancer(server, BALANCER_ROUTES.status.path, balancerStatusSchema, options)),
  );
  const servers = replies.flatMap((reply) => (reply.kind === "answered" ? [reply.value] : []));
  return {
    problems: replies.flatMap((reply) => providerProblems(plan, reply)),
    warnings: [
      ...servers.flatMap((server) => ownBalancerProblems(plan, server)),
      ...sitesReportedDrained(servers).map(
        (place) => ({ place, code: "SITE_DRAINED", ...drainWarning(place) }) as const,
      ),
      ...servers.flatMap((server) => {
        const difference = planDifference(plan, server);
        return difference === null
          ? []
          : [{ place: server.place, code: "BALANCER_PLAN_DIFFERS", ...difference } as const];
      }),
    ],
  };
}
