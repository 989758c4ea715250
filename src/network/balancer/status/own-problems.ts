// Lists the problems that one balancer can tell from its own status, without asking its peers. Pure.
import { externalCode } from "../../../core/outcome.ts";
import { type BalancerStatus, balancerNameOf } from "../../../core/api/balancer.ts";
import { dnsProviderName } from "../../../core/plan/dns-provider.ts";
import { hasWorkload, type RoutingPlan } from "../../../core/plan/plan.ts";
import { isRouteHeld } from "../routing/decide-route.ts";
import type { LocatedProblem } from "../../../core/problem.ts";
import { balancerProblem } from "./balancer-problem.ts";

export const lacksRoute = ({ route }: BalancerStatus): boolean =>
  route === null ||
  route.held ||
  route.groups.some((group) => isRouteHeld(group) || Object.keys(group.weights).length === 0);

/** A workload's DNS servers are unused until a gateway reports, and clients with a multi-host URL need none. */
export const isUnusedDnsServer = (plan: RoutingPlan, { route, rows, health }: BalancerStatus): boolean =>
  hasWorkload(plan) &&
  rows.length + health.length === 0 &&
  (route?.groups ?? []).every(({ weights }) => Object.keys(weights).length === 0);

function applicationProblems(status: BalancerStatus): LocatedProblem[] {
  const [hostname, ...others] = status.unreadyApplications ?? [];
  if (hostname === undefined) return [];
  const more = others.length === 0 ? "" : `, as do ${others.length} more names`;
  return [
    balancerProblem(true)(
      "APPLICATION_NOT_READY",
      balancerNameOf(status),
      `${hostname} leads to a site where its application has no ready pod or an unreachable address${more}`,
      "start or repair the application's pods or load balancer, or switch over to a site where it is ready; 'kubectl outlast status' names the site",
    ),
  ];
}

/** DNS providers are left to ../providers/provider-status.ts. */
export function ownBalancerProblems(plan: RoutingPlan, status: BalancerStatus): LocatedProblem[] {
  const { route, planes } = status;
  const balancerName = balancerNameOf(status);
  const providers = (plan.balancer.dnsProviders ?? []).map(dnsProviderName);
  const reportedProblems = [
    ...planes.flatMap(({ plane, problem }) =>
      problem == null || providers.includes(plane)
        ? []
        : balancerProblem(problem.definite ?? true)(
            externalCode(problem.code),
            balancerName,
            problem.what,
            problem.next,
          ),
    ),
    ...(status.duplicateSenders ?? []).map((site) =>
      balancerProblem(true)(
        "BALANCER_DUPLICATE_SENDER",
        balancerName,
        `two processes send health reports or applications as the site ${site}, and only one of them counts`,
        "stop the copy of this plan, or give it its own site addresses; check that no two clusters or servers have the same site name",
      ),
    ),
    ...applicationProblems(status),
  ];
  if (!lacksRoute(status) || isUnusedDnsServer(plan, status)) return reportedProblems;
  const cause = `the balancer ${route === null ? "has no route" : "knows no site that is up for some clients"}`;
  return [
    ...reportedProblems,
    balancerProblem(true)(
      "NO_ROUTE",
      balancerName,
      cause,
      `see 'outlast route -f plan.yaml --from ${balancerName}'`,
    ),
  ];
}
