// Asks a workload's balancers what its agents cannot know: routes, DNS providers, drains, outdated plans, blocked DNS
// ports, and gateways that are silent or cannot reach an agent.
import {
  BALANCER_ROUTES,
  type BalancerStatus,
  balancerStatusSchema,
  balancerNameOf,
} from "../../../core/api/balancer.ts";
import { PORTS, type RoutingPlan } from "../../../core/plan/plan.ts";
import { type LocatedProblem, type ProblemSeverity, severityField } from "../../../core/problem.ts";
import type { SiteHealth } from "../../../core/routing/health.ts";
import {
  type BalancerLocation,
  type BalancerReply,
  callBalancer,
  planBalancers,
} from "../balancer-client.ts";
import { sitesReportedDrained, drainProblem } from "../drains/format-drains.ts";
import { providerProblems } from "../providers/provider-status.ts";
import { senderOf } from "../health/observers.ts";
import { blockedPeerProblems } from "./dns-port-problems.ts";
import { newestRows } from "./newest-reports.ts";
import { planDifference } from "./settings.ts";
import { isUnusedDnsServer, ownBalancerProblems } from "./own-problems.ts";

/** Never rejects. */
export async function queryBalancerFindings(
  plan: RoutingPlan,
  options: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<LocatedProblem[]> {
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
    ...statusesOf(replies, "gateway").map((gateway) => [balancerNameOf(gateway), gateway.health] as const),
  ]);

const agentPortProblems = (views: GatewayViews): LocatedProblem[] =>
  [...views].flatMap(([gateway, sites]) =>
    sites.flatMap(({ site, agentError }) =>
      agentError === undefined
        ? []
        : {
            where: site,
            code: "AGENT_PORT_BLOCKED" as const,
            what: `${gateway} cannot reach the agent's port ${PORTS.agent} (${agentError})`,
            next: `admit ${gateway} to port ${PORTS.agent} in this site's firewall, and in any firewall or security group in front of it`,
          },
    ),
  );

/**
 * Resolvers pass over a single silent DNS server, and sites are healthy before their first gateway is installed. A tunnel gives every
 * region a gateway address, so in such a plan only a gateway's own reports show that it is meant to run. Pure.
 */
function silenceSeverity(
  plan: RoutingPlan,
  { kind, name: balancerName }: BalancerLocation,
  servers: readonly BalancerStatus[],
  views: GatewayViews,
): ProblemSeverity {
  const namesGateways = plan.eastWest === undefined;
  if (kind === "dns")
    return servers.length === 0 && (namesGateways || views.size > 0) ? "unknown" : "warning";
  if (servers.some(({ rows }) => rows.some(({ row }) => senderOf(row) === balancerName))) return "failing";
  if (!namesGateways) return "warning";
  if (servers.length === 0) return "unknown";
  return views.size > 0 || !servers.every((server) => isUnusedDnsServer(plan, server))
    ? "failing"
    : "warning";
}

/** DNS servers are optional without gateways. Pure. */
function silenceFindings(
  plan: RoutingPlan,
  replies: readonly BalancerReply<BalancerStatus>[],
  views: GatewayViews,
): LocatedProblem[] {
  const hasGateways = planBalancers(plan).some(({ kind }) => kind === "gateway");
  const servers = statusesOf(replies, "dns");
  return replies.flatMap((reply) => {
    const { kind, name: balancerName, port } = reply.balancer;
    if (!hasGateways || reply.kind !== "failed" || views.has(balancerName)) return [];
    const site = plan.sites.find(
      ({ name, region }) => balancerName === name || balancerName === `gateway/${region}`,
    );
    return {
      // A workload's problems belong to sites, so a gateway's is listed at a site of its region, or else at the first.
      where: (site ?? plan.sites[0])?.name ?? balancerName,
      code: "BALANCER_SILENT",
      ...severityField(silenceSeverity(plan, reply.balancer, servers, views)),
      followsFromSiteLoss: site !== undefined,
      what:
        kind === "dns"
          ? `the site's DNS server does not respond (${reply.reason})`
          : `${balancerName} does not respond (${reply.reason}), and no DNS server has a recent report from it`,
      next: `check outlast-balancer.service${kind === "dns" ? "" : ` on ${balancerName}`}, and that this machine may connect to its port ${port}`,
    };
  });
}

/** The workload fails if no DNS server that responds has a route, because its name would not follow a failover. Pure. */
export function balancerFindings(
  plan: RoutingPlan,
  replies: readonly BalancerReply<BalancerStatus>[],
): LocatedProblem[] {
  const servers = statusesOf(replies, "dns");
  const views = gatewayViews(replies);
  const ownProblems = servers.flatMap((server) => ownBalancerProblems(plan, server));
  const withoutRoute = ownProblems.filter(({ code }) => code === "NO_ROUTE");
  const failing = withoutRoute.length === servers.length ? withoutRoute : [];
  const warnings = [
    ...ownProblems.filter((problem) => !failing.includes(problem)),
    ...blockedPeerProblems(plan, servers),
    ...sitesReportedDrained(servers).map(drainProblem),
    ...servers.flatMap((server) => {
      const difference = planDifference(plan, server);
      return difference === null ? [] : { ...difference, where: balancerNameOf(server) };
    }),
  ];
  return [
    ...failing,
    ...agentPortProblems(views),
    ...replies.flatMap((reply) => providerProblems(plan, reply)),
    ...warnings.map((problem) => ({ ...problem, severity: "warning" as const })),
    ...silenceFindings(plan, replies, views),
  ];
}
