// Converts what `outlast status` finds in a plan without a workload into the conditions Healthy and Committing. Pure.
import { PORTS, type RoutingPlan } from "../../../core/plan/plan.ts";
import { isFailing, type LocatedProblem, worstFirst } from "../../../core/problem.ts";
import { COMMIT_FAILURES } from "../../../core/routing/commit-failure.ts";
import type { BalancerOnlyStatus } from "../../../network/balancer/status/assess.ts";
import { type ConditionState, reasonFromCode, unknownCondition } from "../kubernetes-object.ts";
import { baseName } from "../site/pod-files.ts";
import { BALANCER_SUFFIX, type SitePlacement } from "../teams/placement.ts";
import { healthSecretName } from "./objects.ts";

const SHOWN_MAX = 6;

/** Replaces the remedies that name a server's files and systemd units. */
function clusterRemedies(
  { balancer }: RoutingPlan,
  placement: SitePlacement,
): Readonly<Record<string, string>> {
  const passwordFile = balancer.commitCheck?.passwordFile ?? null;
  const key = `the key ${baseName(passwordFile ?? "")} of Secret ${healthSecretName(placement)}`;
  const delay = "a pod sees a changed Secret within about a minute";
  const pod = `pod ${placement.name}${BALANCER_SUFFIX}-0`;
  return {
    COMMIT_CHECK_PASSWORD_FILE: `put the password in ${key}, in every cluster; ${delay}`,
    ...(passwordFile === null
      ? {}
      : {
          COMMIT_CHECK_LOGIN_REFUSED: `correct the password in ${key}, or let the user connect from every cluster; ${delay}`,
        }),
    BALANCER_SILENT: `read the plan's conditions in that cluster, and check that this cluster reaches port ${PORTS.balancer} at that site's address`,
    BALANCER_PLAN_DIFFERS: "apply the same plan in every cluster",
    DNS_ANSWER_WRONG: `read the log of ${pod} in that cluster; if there was no response, check that its load balancer admits UDP port ${PORTS.dns}`,
    NO_ROUTE: `read the log of ${pod} in that cluster`,
    ROUTES_DIFFER: `if this lasts, read the log of ${pod} in that cluster`,
    APPLICATION_NOT_READY: "see the condition ApplicationsReady",
  };
}

/** `problems` are sorted, the worst first. Returns null if there are none. */
function problemCondition(
  problems: readonly LocatedProblem[],
  remedies: Readonly<Record<string, string>>,
): ConditionState | null {
  const [worst] = problems;
  if (worst === undefined) return null;
  const texts = Map.groupBy(
    problems,
    ({ code, what, next }) => `${what} (${code}): ${remedies[code] ?? next}`,
  );
  const lines = [...texts].map(([text, group]) => `${group.map(({ where }) => where).join(", ")}: ${text}`);
  const more = lines.length > SHOWN_MAX ? [`And ${lines.length - SHOWN_MAX} more`] : [];
  return {
    status: isFailing(worst) ? "False" : "Unknown",
    reason: reasonFromCode(worst.code),
    message: [...lines.slice(0, SHOWN_MAX), ...more].join(". "),
  };
}

const isSplitBrain = ({ code }: LocatedProblem): boolean => code === "COMMIT_CHECK_SPLIT_BRAIN";
const isCommitProblem = (problem: LocatedProblem): boolean =>
  Object.hasOwn(COMMIT_FAILURES, problem.code) || isSplitBrain(problem);

export const sitesUp = ({ sites }: BalancerOnlyStatus): string[] =>
  sites.flatMap(({ site, state }) => (state === "up" ? site : []));

function committingWithoutProblems(status: BalancerOnlyStatus): ConditionState {
  const unverified = status.sites.filter(({ state }) => state !== "up" && state !== "read-only");
  return unverified.length === 0
    ? { status: "True", reason: "Commits", message: `the database commits at ${sitesUp(status).join(", ")}` }
    : unknownCondition(
        "NotChecked",
        `no commit through ${unverified.map(({ site }) => site).join(", ")} has been confirmed: see the condition Healthy`,
      );
}

/** `status` is a condition if the DNS servers could not be queried. Committing is present if the plan has a commit check. */
export function balancerConditions(
  plan: RoutingPlan,
  placement: SitePlacement,
  status: BalancerOnlyStatus | ConditionState,
): Readonly<Record<string, ConditionState>> {
  const hasCommitCheck = plan.balancer.commitCheck !== undefined;
  if ("reason" in status) return { Healthy: status, ...(hasCommitCheck ? { Committing: status } : {}) };
  const remedies = clusterRemedies(plan, placement);
  // An isolated observer finds every other site failing, which must not hide the site that is down.
  const isAtDownSite = ({ where }: LocatedProblem) =>
    status.sites.some(({ site, state }) => site === where && state === "down");
  const found = status.problems.filter(({ severity }) => severity !== "warning");
  const rank = (problem: LocatedProblem) => (isSplitBrain(problem) ? 0 : isAtDownSite(problem) ? 1 : 2);
  const problems = worstFirst(found.toSorted((a, b) => rank(a) - rank(b)));
  const Committing =
    problemCondition(problems.filter(isCommitProblem), remedies) ?? committingWithoutProblems(status);
  const Healthy = problemCondition(problems, remedies) ?? {
    status: "True",
    reason: "Healthy",
    message: "every site passes its checks, and every DNS server answers with the same route",
  };
  return { Healthy, ...(hasCommitCheck ? { Committing } : {}) };
}
