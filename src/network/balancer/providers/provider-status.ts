// Determines from the DNS servers' statuses whether a plan's DNS providers serve the current route. Pure.
import type { BalancerStatus } from "../../../core/api/balancer.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { externalCode } from "../../../core/outcome.ts";
import { dnsProviderName } from "../../../core/plan/dns-provider.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import type { BalancerReply } from "../balancer-client.ts";

export interface ProviderProblem {
  /** The site whose DNS server has the problem. */
  readonly location: string;
  readonly code: ErrorCode;
  /** False if the provider's records could not be verified. */
  readonly definite: boolean;
  readonly cause: string;
  readonly remedy: string;
}

/** Every site must be able to update every provider, because any site may be the one that survives. */
export function providerProblems(plan: RoutingPlan, reply: BalancerReply<BalancerStatus>): ProviderProblem[] {
  const { kind, name: site } = reply.balancer;
  const names = kind === "dns" ? (plan.balancer.dnsProviders ?? []).map(dnsProviderName) : [];
  return names.flatMap((name): ProviderProblem[] => {
    const unverified = (because: string, remedy: string): ProviderProblem[] => [
      {
        location: site,
        code: "DNS_PROVIDER_UNVERIFIED",
        definite: false,
        cause: `the DNS provider ${name} is not verified: ${because}`,
        remedy,
      },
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
      const cause = `the DNS provider ${name} is failing: ${what}`;
      // Throttling is routine, and normally ends with the next attempt.
      return [
        {
          location: site,
          code: externalCode(code),
          definite: code !== "DNS_PROVIDER_THROTTLED",
          cause,
          remedy: next,
        },
      ];
    }
    return plane.serial === reply.value.route?.serial
      ? []
      : unverified(plane.state, "if this lasts, compare the routes that 'outlast route --from SITE' shows");
  });
}
