// Determines from the DNS servers' statuses whether a plan's DNS providers serve the current route. Pure.
import { balancerProblem } from "../status/balancer-problem.ts";
import type { LocatedProblem } from "../../../core/problem.ts";
import type { BalancerStatus } from "../../../core/api/balancer.ts";
import { externalCode } from "../../../core/outcome.ts";
import { dnsProviderName } from "../../../core/plan/dns-provider.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import type { BalancerReply } from "../balancer-client.ts";

/** Every site must be able to update every provider, because any site may be the one that survives. */
export function providerProblems(plan: RoutingPlan, reply: BalancerReply<BalancerStatus>): LocatedProblem[] {
  const { kind, name: site } = reply.balancer;
  const names = kind === "dns" ? (plan.balancer.dnsProviders ?? []).map(dnsProviderName) : [];
  return names.flatMap((name): LocatedProblem[] => {
    const unverified = (because: string, next: string): LocatedProblem[] => [
      balancerProblem(false)(
        "DNS_PROVIDER_UNVERIFIED",
        site,
        `the DNS provider ${name} is not verified: ${because}`,
        next,
      ),
    ];
    if (reply.kind === "failed")
      return unverified(
        `the site's DNS server does not respond (${reply.reason})`,
        `check outlast-balancer.service, and that this machine may connect to its port ${reply.balancer.port}`,
      );
    const plane = reply.value.planes.find((each) => each.plane === name);
    if (plane === undefined)
      return unverified(
        "the site's DNS server does not update it",
        "restart outlast-balancer.service with this plan and this release of Outlast",
      );
    if (plane.problem != null) {
      const { code, what, next } = plane.problem;
      // Throttling is routine, and normally ends with the next attempt.
      const problem = balancerProblem(code !== "DNS_PROVIDER_THROTTLED");
      return [problem(externalCode(code), site, `the DNS provider ${name} is failing: ${what}`, next)];
    }
    return plane.serial === reply.value.route?.serial
      ? []
      : unverified(plane.state, "if this lasts, compare the routes that 'outlast route --from SITE' shows");
  });
}
