// Names the step that a failover has reached, and the sites that it is waiting for. The steps are those of
// `outlast history` (../state-machine/workflows/steps.ts). Pure.
import { type AgentStatus, reportedProblemOf } from "../../core/api/agent.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { ReportedEpoch } from "./current-epoch.ts";
import { describeReplay, describeTransfer } from "./progress.ts";
import { agentStatusOf, type SiteResponse } from "./site-response.ts";

/** Describes what keeps a site from its part in a failover. `defaultText` applies if the site reports no obstacle. */
function obstacleOf(status: AgentStatus | null, defaultText: string): string {
  if (status === null) return "its agent does not answer";
  const { member, recovery } = status;
  if (recovery?.copy != null) return `it is ${describeTransfer(recovery.copy)}`;
  if (recovery?.readiness?.problems.some(({ code }) => code === "REPLICATION_STOPPED") === true)
    return "its replication has stopped";
  const replay = describeReplay(status);
  if (replay !== null && recovery?.replay?.remainingMs != null) return `it has ${replay}`;
  const reportedProblem = reportedProblemOf(recovery);
  if (reportedProblem !== null) return reportedProblem;
  if (member.observed.kind === "unknown") return member.because;
  if (recovery?.role !== "down") return defaultText;
  return member.observed.value.alarms.includes("REPLAY_PAUSED")
    ? "its replay is paused"
    : "it is still applying the changes that it has received";
}

const waitingFor = (step: string, what: string, sites: readonly (readonly [string, string])[]): string =>
  `step '${step}' is waiting for ${what}: ${sites.map(([site, obstacle]) => `${site} (${obstacle})`).join(", ")}`;

/** `record` must not be opened yet. */
export function describeFailoverWait(
  plan: Plan,
  responses: readonly SiteResponse[],
  { epoch, coordinator, primary }: ReportedEpoch,
): string {
  const sites = plan.sites.filter(({ witness }) => witness !== true).map(({ name }) => name);
  const recoveryOf = (site: string) => agentStatusOf(responses, site)?.recovery;
  const withObstacle = (site: string, defaultText: string) =>
    [site, obstacleOf(agentStatusOf(responses, site), defaultText)] as const;

  if (primary === null) {
    const unsealed = sites.flatMap((site) => {
      const {
        sealedEpoch = 0,
        role = "down",
        logIncomplete,
        logReverted,
        logShortened,
      } = recoveryOf(site) ?? {};
      if (sealedEpoch < epoch || role === "down") return [withObstacle(site, "it is stopping replication")];
      if (logReverted === true || logShortened === true)
        return [[site, "it has lost flushed writes"] as const];
      return logIncomplete === true ? [[site, "it may lack commits that it acknowledged"] as const] : [];
    });
    return unsealed.length > 0
      ? waitingFor("seal", "more sites to report a complete log", unsealed)
      : waitingFor("seal", "the choice of a new primary", [withObstacle(coordinator, "it is choosing")]);
  }
  if (recoveryOf(primary)?.role !== "primary")
    return waitingFor("promote", "the new primary", [withObstacle(primary, "it is being promoted")]);
  const isStreaming = (site: string) =>
    recoveryOf(primary)?.standbys.some((each) => each.site === site && each.state === "streaming") === true;
  return waitingFor(
    "protect",
    `standbys to catch up with ${primary}`,
    sites
      .filter((site) => site !== primary)
      .map((site) =>
        isStreaming(site) ? [site, "it is streaming"] : withObstacle(site, "it is not streaming yet"),
      ),
  );
}
