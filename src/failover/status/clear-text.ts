// Reports the sites that communicate in clear text although their plan does not ask for it. Pure.
import type { Plan } from "../../core/plan/plan.ts";
import type { ExternalProblem } from "./external-problems.ts";
import type { SiteResponse } from "./site-response.ts";

/** An agent of release 0.1.0 reports no stage. With the key or the tunnel, only an unfinished `secure` is a problem. */
export function clearTextProblems(plan: Plan, responses: readonly SiteResponse[]): ExternalProblem[] {
  if (plan.certificates === "none") return [];
  const isEncrypted = plan.certificates === "required" || plan.eastWest !== undefined;
  return responses.flatMap(({ site, status }) => {
    const stage = status.kind === "known" ? (status.value.tlsStage ?? "clear") : null;
    if (stage === null || stage === "secured" || (stage === "clear" && isEncrypted)) return [];
    return {
      code: "TLS_NOT_ENABLED",
      location: site,
      definite: true,
      ...(stage === "clear"
        ? {
            cause: "data and credentials cross the network in clear text",
            remedy:
              "create a join token with 'outlast certificates token --create', store it on every site and gateway with 'outlast install --join FILE', and run 'outlast secure'",
          }
        : { cause: "the change to TLS has not finished", remedy: "run 'outlast secure' again" }),
    };
  });
}
