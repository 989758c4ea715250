// Reports a site whose plan differs from the cluster's, which is the primary's unless another site has a later revision. Pure.
import { type Problem, warning } from "../../core/problem.ts";
import { agentStatusOf, type SiteResponse } from "./site-response.ts";

export function planProblemsOf(
  responses: readonly SiteResponse[],
  site: string,
  primary: string | null,
): Problem[] {
  const planAt = (name: string) => agentStatusOf(responses, name)?.plan;
  const [reference] = responses
    .map((response) => response.site)
    .filter((name) => planAt(name) !== undefined)
    .toSorted(
      (a, b) =>
        (planAt(b)?.revision ?? 0) - (planAt(a)?.revision ?? 0) ||
        Number(b === primary) - Number(a === primary),
    );
  const own = planAt(site);
  if (own === undefined || reference === undefined || own.digest === planAt(reference)?.digest) return [];
  return [
    warning(
      "PLAN_DIFFERS",
      `this site's plan differs from that of ${reference}`,
      "run 'outlast apply' with the current plan, which first shows the difference",
    ),
  ];
}
