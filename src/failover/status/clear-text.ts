// Reports the sites that communicate in clear text although their plan does not ask for it. Pure.
import type { Plan } from "../../core/plan/plan.ts";
import type { LocatedProblem } from "../../core/problem.ts";
import type { SiteResponse } from "./site-response.ts";

/** An agent of release 0.1.0 reports no stage. With the key or the tunnel, only an unfinished `secure` is a problem. */
export function clearTextProblems(plan: Plan, responses: readonly SiteResponse[]): LocatedProblem[] {
  if (plan.certificates === "none") return [];
  const isEncrypted = plan.certificates === "required" || plan.eastWest !== undefined;
  return responses.flatMap(({ site, status }) => {
    const stage = status.kind === "known" ? (status.value.tlsStage ?? "clear") : null;
    if (stage === null || stage === "secured" || (stage === "clear" && isEncrypted)) return [];
    return {
      code: "TLS_NOT_ENABLED",
      where: site,
      ...(stage === "clear"
        ? {
            what: "data and credentials cross the network in clear text",
            next: "create a join token with 'outlast certificates token --create', store it on every site and gateway with 'outlast install --join FILE', and run 'outlast secure'",
          }
        : { what: "the change to TLS has not finished", next: "run 'outlast secure' again" }),
    };
  });
}
