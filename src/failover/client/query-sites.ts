// Queries all agents in parallel, each with a timeout. An agent that does not respond is reported as unknown, with the
// reason.
import type { z } from "zod";
import { siteProblemJson } from "../../core/api/site-problem.ts";
import { type AgentStatus, agentStatusSchema, agentSiteReportSchema } from "../../core/api/agent.ts";
import { isAgentTooOld, TOO_OLD, TOO_OLD_REMEDY } from "../../core/api/oldest-release.ts";
import { failing } from "../../core/problem.ts";
import type { Reading } from "../../core/outcome.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { requestErrorMessage } from "../../platform/protocols/http/client.ts";
import { abortAfter, type Clock } from "../../platform/runtime/clock.ts";
import type { SiteResponse } from "../status/site-response.ts";
import { agentUrl } from "./call-agent.ts";
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";
import { currentHost } from "../host.ts";

export interface SiteQueryOptions {
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

const TOO_OLD_PROBLEM = siteProblemJson(failing("AGENT_TOO_OLD", `the agent ${TOO_OLD}`, TOO_OLD_REMEDY));

const checkedStatusSchema = agentStatusSchema.transform(
  (status): AgentStatus =>
    isAgentTooOld(status) ? { ...status, problems: [TOO_OLD_PROBLEM, ...(status.problems ?? [])] } : status,
);

/** Throws OutlastError (ADDRESS_MISSING) before sending any request. */
export function querySites(plan: Plan, options: SiteQueryOptions): Promise<SiteResponse[]> {
  const agents = plan.sites.map((site) => ({ site: site.name, baseUrl: agentUrl(site) }));
  return Promise.all(
    agents.map(async ({ site, baseUrl }) => {
      const [status, report] = await Promise.all([
        queryAgent(site, `${baseUrl}${AGENT_ROUTES.status.path}`, checkedStatusSchema, options),
        queryAgent(site, `${baseUrl}${AGENT_ROUTES.ready.path}`, agentSiteReportSchema, options),
      ]);
      return { site, status, report };
    }),
  );
}

async function queryAgent<T extends { readonly site: string }>(
  site: string,
  url: string,
  schema: z.ZodType<T>,
  { timeoutMs, clock, signal }: SiteQueryOptions,
): Promise<Reading<T>> {
  const sinceMs = clock.nowMs();
  const unknown = (reason: string): Reading<T> => ({ kind: "unknown", reason, sinceMs });
  try {
    const timeoutSignal = AbortSignal.any([signal, abortAfter(timeoutMs)]);
    const response = await currentHost().requestJson(url, timeoutSignal);
    const parsed = schema.safeParse(response.body);
    if (!parsed.success) return unknown(`unexpected response (HTTP ${response.status})`);
    if (parsed.data.site !== site)
      return unknown(`the agent at this address belongs to site ${parsed.data.site}`);
    return { kind: "known", value: parsed.data, atMs: clock.nowMs() };
  } catch (cause) {
    return unknown(requestErrorMessage(cause));
  }
}
