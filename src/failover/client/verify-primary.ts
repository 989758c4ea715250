// Checks, after a workflow has moved the primary, that the right site serves and that a client gets through to it.
import { type AgentStatus, agentStatusSchema, reportedEpochOf } from "../../core/api/agent.ts";
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";
import { scopedClock as clock } from "../../platform/runtime/clock.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { APPLICATION_START_MS, isApplicationServing } from "../status/client-path.ts";
import { agentClientError, type AgentSession, callAgent } from "./call-agent.ts";

const POLL_MS = 100;
/** An agent needs up to two probes that time out, and their controls, to report a blocked port. */
const PROBE_WAIT_MS = 20_000;

async function readStatus(baseUrl: string, signal: AbortSignal): Promise<AgentStatus | undefined> {
  const response = await callAgent(baseUrl, AGENT_ROUTES.status.path, signal);
  if (signal.aborted)
    throw agentClientError(
      "INTERRUPTED",
      "interrupted after the operation had finished, before the new primary was checked",
      baseUrl,
      "see 'outlast status'",
      130,
    );
  return agentStatusSchema.safeParse(response?.body).data;
}

/**
 * Returns the primary, after checking that it is the requested site, because one with more WAL may have won. `baseUrl` is the
 * agent that reported the workflow as done; others may learn of the new epoch later. Throws OutlastError (exit 1, or 5
 * if that agent no longer responds).
 */
export async function verifyNewPrimary(
  baseUrl: string,
  { to, from }: { readonly to: string | undefined; readonly from: string | undefined },
  signal: AbortSignal,
): Promise<string> {
  const primary = reportedEpochOf(await readStatus(baseUrl, signal))?.primary;
  if (primary != null && (to === undefined ? primary !== from : primary === to)) return primary;
  throw primary == null
    ? agentClientError(
        "PRIMARY_NOT_KNOWN",
        "the operation finished, but the agent does not report which site is the primary",
        baseUrl,
        "see 'outlast status'",
        5,
      )
    : agentClientError(
        "ANOTHER_SERVES",
        `the primary is ${primary}, not ${to ?? "another site"}`,
        `site ${to ?? primary}`,
        `the most advanced site that reports its log in time is promoted; to move the primary, wait until 'outlast status' shows that the target has caught up, then run 'outlast switchover --to ${to ?? "SITE"}'`,
        1,
      );
}

const hasAdmittedProbe = ({ clientPath }: AgentStatus): boolean =>
  (clientPath?.ports ?? []).some(
    ({ service, localAgeMs, reachedFrom }) =>
      service === "read-write" && (localAgeMs !== null || reachedFrom.length > 0),
  );

/**
 * Waits for the primary's first probe of its client port. Throws OutlastError (exit 1, or 5 without a result). If `--via`
 * names another site and the primary's agent is unreachable from here, it only warns.
 */
export async function verifyClientPath(
  {
    agents,
    allAgents,
    hasClaims,
    signal,
  }: Pick<AgentSession, "hasClaims" | "agents" | "allAgents" | "signal">,
  primary: string,
): Promise<void> {
  const baseUrl = allAgents.find(([site]) => site === primary)?.[1];
  let isExpectedToAnswer = agents.some(([site]) => site === primary);
  const deadlineMs = clock.nowMs() + (hasClaims === true ? APPLICATION_START_MS : PROBE_WAIT_MS);
  while (clock.nowMs() < deadlineMs) {
    const status = baseUrl === undefined ? undefined : await readStatus(baseUrl, signal);
    if (status === undefined && !isExpectedToAnswer)
      return printProgress(
        `warning: the agent of ${primary} does not respond from here, so its client port was not checked; run 'outlast status' on one of the sites`,
      );
    isExpectedToAnswer = true;
    const reported = reportedEpochOf(status)?.primary ?? primary;
    if (hasClaims === true && reported !== primary)
      throw agentClientError(
        "ANOTHER_SERVES",
        `${reported} became the primary before the application served at ${primary}`,
        `site ${primary}`,
        "check the events of the application's pod there",
        1,
      );
    if (
      status !== undefined &&
      hasAdmittedProbe(status) &&
      (hasClaims !== true || isApplicationServing(status))
    )
      return;
    const brokenPath = status?.recovery?.readiness?.problems.find(
      ({ code }) => code === "CLIENT_PATH_BROKEN",
    );
    if (brokenPath !== undefined)
      throw agentClientError(
        "SWITCHOVER_INCOMPLETE",
        `${primary} is the primary, but ${brokenPath.cause}`,
        `site ${primary}`,
        brokenPath.remedy,
        1,
      );
    await clock.sleep(POLL_MS, signal);
  }
  throw agentClientError(
    "PRIMARY_NOT_KNOWN",
    `the operation finished, but ${primary} has not shown that a client gets through`,
    `site ${primary}`,
    "see 'outlast status'",
    5,
  );
}
