// Asks a workload's balancers what its agents cannot know: routes, DNS providers, drains, outdated plans, and gateways that
// cannot reach an agent.
import { BALANCER_ROUTES, type BalancerStatus, balancerStatusSchema } from "../../../core/api/balancer.ts";
import { PORTS, type RoutingPlan } from "../../../core/plan/plan.ts";
import type { SiteHealth } from "../../../core/routing/health.ts";
import {
  type BalancerLocation,
  type BalancerReply,
  callBalancer,
  planBalancers,
} from "../balancer-client.ts";
import { sitesReportedDrained, drainWarning } from "../drains/format-drains.ts";
import { type ProviderProblem, providerProblems } from "../providers/provider-status.ts";
import { senderOf } from "../health/observers.ts";
import { newestRows } from "./newest-rows.ts";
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
    planBalancers(plan).map((balancer) =>
      callBalancer(balancer, BALANCER_ROUTES.status.path, balancerStatusSchema, options),
    ),
  );
  return balancerFindings(plan, replies);
}

/** Gateway → its view of the sites. If a gateway does not respond from here, its report to the DNS servers serves instead. */
type GatewayViews = ReadonlyMap<string, readonly SiteHealth[]>;

const statusesOf = (
  replies: readonly BalancerReply<BalancerStatus>[],
  kind: BalancerLocation["kind"],
): BalancerStatus[] =>
  replies.flatMap((reply) =>
    reply.kind === "answered" && reply.balancer.kind === kind ? [reply.value] : [],
  );

const gatewayViews = (replies: readonly BalancerReply<BalancerStatus>[]): GatewayViews =>
  new Map([
    ...newestRows(statusesOf(replies, "dns")).map((row) => [senderOf(row), row.sites] as const),
    ...statusesOf(replies, "gateway").map(({ place, health }) => [place, health] as const),
  ]);

const agentPortProblems = (views: GatewayViews): ProviderProblem[] =>
  [...views].flatMap(([gateway, sites]) =>
    sites.flatMap(({ site, agentError }) =>
      agentError === undefined
        ? []
        : {
            place: site,
            code: "AGENT_PORT_BLOCKED" as const,
            definite: true,
            cause: `${gateway} cannot reach the agent's port ${PORTS.agent} (${agentError})`,
            remedy: `admit ${gateway} to port ${PORTS.agent} in this site's firewall, and in any firewall or security group in front of it`,
          },
    ),
  );

/** A workload's problems belong to sites, so a gateway's is listed at a site of its region, or else at the first. */
const siteNear = ({ sites }: RoutingPlan, gateway: string): string =>
  (sites.find(({ region }) => gateway === `gateway/${region}`) ?? sites[0])?.name ?? gateway;

/** DNS servers are optional without gateways, and resolvers pass over one that is silent. Pure. */
function silenceWarnings(
  plan: RoutingPlan,
  replies: readonly BalancerReply<BalancerStatus>[],
  views: GatewayViews,
): BalancerFindings["warnings"] {
  if (!planBalancers(plan).some(({ kind }) => kind === "gateway")) return [];
  return replies.flatMap((reply) => {
    const { kind, place, port } = reply.balancer;
    if (reply.kind !== "failed" || views.has(place)) return [];
    return {
      place: kind === "dns" ? place : siteNear(plan, place),
      code: "BALANCER_SILENT" as const,
      cause:
        kind === "dns"
          ? `the site's DNS server does not respond (${reply.because})`
          : `${place} does not respond (${reply.because}), and no DNS server has a recent report from it`,
      remedy: `check outlast-balancer.service${kind === "dns" ? "" : ` on ${place}`}, and that this machine may connect to its port ${port}`,
    };
  });
}

/** The workload fails if no DNS server that responds has a route, because its name would not follow a failover. Pure. */
export function balancerFindings(
  plan: RoutingPlan,
  replies: readonly BalancerReply<BalancerStatus>[],
): BalancerFindings {
  const servers = statusesOf(replies, "dns");
  const views = gatewayViews(replies);
  const own = servers.flatMap((server) => ownBalancerProblems(plan, server));
  const withoutRoute = own.filter(({ code }) => code === "NO_ROUTE");
  const failing = withoutRoute.length === servers.length ? withoutRoute : [];
  return {
    problems: [
      ...failing,
      ...agentPortProblems(views),
      ...replies.flatMap((reply) => providerProblems(plan, reply)),
    ],
    warnings: [
      ...own.filter((problem) => !failing.includes(problem)),
      ...silenceWarnings(plan, replies, views),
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
