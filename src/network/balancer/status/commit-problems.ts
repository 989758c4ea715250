// Lists the problems that the observers' commit checks have found. Pure.
import { externalCode } from "../../../core/outcome.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { hasCommitFailureCode } from "../../../core/routing/commit-failure.ts";
import type { ReachabilityRow, SiteHealth } from "../../../core/routing/health.ts";
import { isSiteUp } from "../health/observers.ts";
import type { LocatedProblem } from "../../../core/problem.ts";
import { balancerProblem } from "./balancer-problem.ts";

export interface SiteView {
  /** The observer. */
  readonly from: string;
  readonly health: SiteHealth;
}

/** Whether the site is down only because of its database. */
export const failsOnlyCommitCheck = ({ health }: SiteView): boolean =>
  health.commitFailure?.frontEndPasses === true;

const isReadOnly = ({ health }: SiteView): boolean =>
  hasCommitFailureCode(health.commitFailure, "COMMIT_CHECK_READ_ONLY");

/** Whether every observer finds a working front-end and a read-only database, as at a standby site. */
export const isReadOnlySite = (views: readonly SiteView[]): boolean =>
  views.length > 0 && views.every((view) => isReadOnly(view) && failsOnlyCommitCheck(view));

/** Returns one problem for each code. A standby is normal while some site commits, even if its front-end is down. */
export function commitProblems(
  site: string,
  views: readonly SiteView[],
  rows: readonly Pick<ReachabilityRow, "sites">[],
): LocatedProblem[] {
  const hasPrimary = rows.some(({ sites }) =>
    sites.some((each) => each.site !== site && (isSiteUp(each) || each.commitFailure === undefined)),
  );
  const failures = views
    .filter((view) => !isSiteUp(view.health) && !(hasPrimary && isReadOnly(view)))
    .flatMap(({ from, health: { commitFailure } }) =>
      commitFailure === undefined ? [] : [{ from, ...commitFailure }],
    );
  return [...Map.groupBy(failures, ({ code }) => code).values()].flatMap((group) => {
    const observers = group.map(({ from }) => from).toSorted();
    return group
      .slice(0, 1)
      .map(({ code, cause, remedy }) =>
        balancerProblem(true)(
          externalCode(code),
          site,
          `${cause} (seen from ${observers.join(", ")})`,
          remedy,
        ),
      );
  });
}

/**
 * If one observer commits through several sites, their front-ends do not matter. A single site must also be up, which takes
 * `rise` probes, so that the other observers have time to notice a switchover.
 */
function primariesIn(report: readonly SiteHealth[]): SiteHealth[] {
  const committing = report.filter(({ commitFailure }) => commitFailure === undefined);
  return committing.length > 1 ? committing : committing.filter(isSiteUp);
}

/** One observer of each site is enough, because in a partition none may reach both. */
export function splitBrainProblems(
  { balancer: { commitCheck } }: RoutingPlan,
  rows: readonly Pick<ReachabilityRow, "sites">[],
): LocatedProblem[] {
  if (commitCheck === undefined || commitCheck.singlePrimary === false) return [];
  const committing = rows.flatMap((row) => primariesIn(row.sites));
  const sites = [...new Set(committing.map(({ site }) => site))].toSorted();
  if (sites.length < 2) return [];
  const isDeclared = commitCheck.singlePrimary === true;
  return sites.map((site) =>
    balancerProblem(isDeclared)(
      "COMMIT_CHECK_SPLIT_BRAIN",
      site,
      `the databases of ${sites.join(" and ")} accept writes, but the plan ${isDeclared ? "has singlePrimary" : "does not say whether they should"}`,
      `${isDeclared ? "" : "if they should, set spec.balancer.health.commit.singlePrimary to false; otherwise "}stop all but the true primary or make them read-only, and save the writes that only they have`,
    ),
  );
}
