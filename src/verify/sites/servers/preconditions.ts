// Decides whether a drill may isolate a site of live servers now. The workload must be healthy and able to survive the
// loss, and no other operation may be running. Anything unknown is a refusal. Pure.
import { reportedEpochOf } from "../../../core/api/agent.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { isFailing } from "../../../core/problem.ts";
import type { SiteResponse } from "../../../failover/status/site-response.ts";
import { aggregateStatus } from "../../../strategies/status.ts";

export interface IsolationIntent {
  /** When the responses arrived, in RFC 3339. */
  readonly wall: string;
  /** The site that this drill has reserved, or null if it has none yet. */
  readonly reservedSite: string | null;
}

/** Returns the reason for refusing, or null if the drill may begin. */
export function isolationRefusalReason(
  plan: Plan,
  responses: readonly SiteResponse[],
  { wall, reservedSite }: IsolationIntent,
): string | null {
  for (const { site, status } of responses)
    if (status.kind === "unknown") return `the agent of ${site} is not responding: ${status.reason}`;
    else if (status.value.drill !== undefined && site !== reservedSite)
      return `${status.value.drill.by} has reserved ${site} for a drill: ${status.value.drill.scenario}`;
  const { asPromised, conditions, survives, running, paused, disagreements, next, ...status } =
    aggregateStatus(plan, responses, {
      wall,
    });
  if (running !== null) return `a ${running.workflow} is in progress`;
  const operation = status.operations.find(({ state }) => state === "running");
  if (operation !== undefined) return `an operation is running: ${operation.summary}`;
  if (paused === true) return "automatic failover is paused: re-enable it with 'outlast resume'";
  if (asPromised !== true) {
    const unmetCondition = conditions.find(({ status }) => status !== "True");
    const problem = status.sites.flatMap(({ problems }) => problems).find(isFailing);
    const reason =
      problem?.what ?? unmetCondition?.message ?? disagreements[0] ?? next[0] ?? "see 'outlast status'";
    return `the workload is not healthy: ${reason}`;
  }
  const siteTolerance = survives.find(({ domain }) => domain === "site");
  if (siteTolerance === undefined || siteTolerance.now < 1)
    return `the workload would not currently survive the loss of a site: ${siteTolerance?.limitedBy ?? "reason unknown"}`;
  return null;
}

/** Returns the site of the primary, or of the leader if the engine elects one. */
export function primaryOrLeaderSite(responses: readonly SiteResponse[]): string | null {
  for (const { site, status } of responses) {
    if (status.kind === "unknown") continue;
    const { recovery, member } = status.value;
    const primary = reportedEpochOf(status.value)?.primary;
    if (primary != null) return primary;
    if (recovery === undefined && member.observed.kind === "known" && member.observed.value.role === "leader")
      return site;
  }
  return null;
}
