// Decides at which sites no application's name may be routed, because their databases cannot commit. Pure.
//
// Without a commit check, an application falls back to any site that offers it. With one, it follows the rules of the
// plan's own name (withdraw-route.ts): while the last route is kept because no result says which database can commit,
// as after a wrong password, no site is excluded.
import type { RoutingPlan } from "../../../../core/plan/plan.ts";
import type { ReachabilityRow } from "../../../../core/routing/health.ts";
import { eligibleSites } from "../../routing/policy.ts";

/** `rows` are the fresh reports. `hasRoute` is false if the server has never had a route, or has withdrawn it. */
export function sitesWithoutCommit(
  plan: RoutingPlan,
  rows: readonly ReachabilityRow[],
  hasRoute: boolean,
): readonly string[] {
  if (plan.balancer.commitCheck === undefined) return [];
  const committing = new Set(
    rows
      .flatMap(({ sites }) => sites)
      // `commitFailure` is only the last result, and a site stays able to commit until `fall` probes have failed.
      .flatMap(({ site, ableToCommit, commitFailure }) =>
        ableToCommit || commitFailure === undefined ? site : [],
      ),
  );
  return committing.size === 0 && hasRoute ? [] : eligibleSites(plan).filter((site) => !committing.has(site));
}
