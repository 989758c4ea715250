// Asks a workload's DNS servers what its agents cannot know: their routes, DNS providers, drains and outdated plans.
import { BALANCER_ROUTES, type BalancerStatus, balancerStatusSchema } from "../../../core/api/balancer.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { type BalancerReply, callBalancer, planBalancers } from "../balancer-client.ts";
import { sitesReportedDrained, drainWarning } from "../drains/format-drains.ts";
import { type ProviderProblem, providerProblems } from "../providers/provider-status.ts";
import { planDifference } from "./settings.ts";
import { ownBalancerProblems } from "./own-problems.ts";

export interface BalancerFindings {
  readonly problems: readonly ProviderProblem[];
  /** These do not affect the workload's health. */
  readonly warnings: readonly Omit<ProviderProblem, "definite">[];
}

/** Never rejects. */
export async function queryBalancerFindings(
  plan: RoutingPlan,
  options: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<BalancerFindings> {
  const replies = await Promise.all(
    planBalancers(plan)
      .filter(({ kind }) => kind === "dns")
      .map((server) => callBalancer(server, BALANCER_ROUTES.status.path, balancerStatusSchema, options)),
  );
  return balancerFindings(plan, replies);
}

/** DNS servers are optional without gateways, and resolvers pass over one that is silent. Pure. */
function silenceWarnings(
  plan: RoutingPlan,
  replies: readonly BalancerReply<BalancerStatus>[],
): BalancerFindings["warnings"] {
  if (!planBalancers(plan).some(({ kind }) => kind === "gateway")) return [];
  return replies.flatMap((reply) =>
    reply.kind === "failed"
      ? {
          place: reply.balancer.place,
          code: "BALANCER_SILENT" as const,
          cause: `the site's DNS server does not respond (${reply.because})`,
          remedy: `check outlast-balancer.service, and that this machine may connect to its port ${reply.balancer.port}`,
        }
      : [],
  );
}

/** The workload fails if no DNS server that responds has a route, because its name would not follow a failover. Pure. */
export function balancerFindings(
  plan: RoutingPlan,
  replies: readonly BalancerReply<BalancerStatus>[],
): BalancerFindings {
  const servers = replies.flatMap((reply) => (reply.kind === "answered" ? [reply.value] : []));
  const own = servers.flatMap((server) => ownBalancerProblems(plan, server));
  const withoutRoute = own.filter(({ code }) => code === "NO_ROUTE");
  const failing = withoutRoute.length === servers.length ? withoutRoute : [];
  return {
    problems: [...failing, ...replies.flatMap((reply) => providerProblems(plan, reply))],
    warnings: [
      ...own.filter((problem) => !failing.includes(problem)),
      ...silenceWarnings(plan, replies),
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
