// Defines one agent's response, or its absence. A workload's status is computed from these alone.
import type { AgentStatus } from "../../core/api/agent.ts";
import type { SiteHealthReport } from "../../core/routing/health.ts";
import type { Reading } from "../../core/outcome.ts";

export interface SiteResponse {
  readonly site: string;
  readonly status: Reading<AgentStatus>;
  /** The site's own report on whether it can commit. */
  readonly report: Reading<SiteHealthReport>;
}

export const agentStatusOf = (
  responses: readonly SiteResponse[],
  site: string | null,
): AgentStatus | null => {
  const reading = responses.find((response) => response.site === site)?.status;
  return reading?.kind === "known" ? reading.value : null;
};

export const siteReportOf = (
  responses: readonly SiteResponse[],
  site: string | null,
): SiteHealthReport | null => {
  const reading = responses.find((response) => response.site === site)?.report;
  return reading?.kind === "known" ? reading.value : null;
};

/** The highest epoch that a site reports. For an engine with its own consensus, this is its term. */
export const newestTerm = (responses: readonly SiteResponse[]): number | null => {
  const epochs = responses.flatMap(({ report }) =>
    report.kind === "known" && report.value.epoch !== null ? [report.value.epoch] : [],
  );
  return epochs.length === 0 ? null : Math.max(...epochs);
};

type AgentLossEstimate = NonNullable<NonNullable<AgentStatus["recovery"]>["loss"]>;

/**
 * Returns the estimate for a failover from the agent that has seen the most logs, which is the smallest. An unknown loss
 * that needs no approval comes first: its agent has seen a restarted primary, so an estimate of no loss is unreliable.
 */
export function bestLossEstimate(responses: readonly SiteResponse[]): AgentLossEstimate | undefined {
  const rank = ({ ms, within }: AgentLossEstimate): number => ms ?? (within ? -1 : Number.MAX_VALUE);
  return responses
    .flatMap(({ site }) => agentStatusOf(responses, site)?.recovery?.loss ?? [])
    .toSorted((a, b) => rank(a) - rank(b))[0];
}
