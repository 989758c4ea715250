// The problems and the failover readiness of each site, from the checks that its agent reports. Pure.
import { asFailing, isFailing, type Problem } from "../../core/problem.ts";
import { problemFromSiteJson } from "../../core/api/site-problem.ts";
import { type AgentStatus, isReadinessVerified } from "../../core/api/agent.ts";
import { stateProblems } from "./remedies.ts";
import { type SiteResponse, agentStatusOf } from "./site-response.ts";
import type { Certainty, SiteStatus, WorkloadStatus } from "./workload-status.ts";

/**
 * An unreachable peer indicates a network problem only if that peer is running. Otherwise, the peer's own status
 * explains it.
 */
function withPeerState(problem: Problem, responses: readonly SiteResponse[]): Problem[] {
  if (problem.peer === undefined) return [problem];
  const peer = agentStatusOf(responses, problem.peer.site);
  const isPeerRunning =
    problem.peer.part === "store"
      ? peer?.recovery?.store.inContact === true
      : peer?.member.observed.kind === "known";
  return isPeerRunning ? [asFailing(problem)] : [];
}

/** Failing problems first. */
export function siteProblemsOf(responses: readonly SiteResponse[], site: string): readonly Problem[] {
  const status = agentStatusOf(responses, site);
  const ownProblems = [...(status?.recovery?.readiness?.problems ?? []), ...(status?.problems ?? [])];
  // The role is the same on all sites, so its failed logins to peers add no information.
  const redundantCode = ownProblems.some(({ code }) => code === "AGENT_ROLE_UNUSABLE")
    ? "PEER_LOGIN_FAILS"
    : null;
  const reported = ownProblems
    .filter(({ code }) => code !== redundantCode)
    .flatMap((problem) => withPeerState(problemFromSiteJson(problem), responses));
  const all = [...reported, ...stateProblems(responses, site, reported.some(isFailing))];
  return [...all.filter(isFailing), ...all.filter((problem) => !isFailing(problem))];
}

/** The agent checks readiness, but has no recent result. A witness checks nothing. */
export function isUnverified(status: AgentStatus | null): boolean {
  const readiness = status?.recovery?.readiness;
  return readiness !== undefined && !isReadinessVerified(readiness);
}

/** `data` is whether the site has the writes that the plan requires of a standby. */
export function canTakeOver(responses: readonly SiteResponse[], site: string, data: Certainty): Certainty {
  const status = agentStatusOf(responses, site);
  if (status === null) return "unknown";
  const { recovery } = status;
  if (recovery === undefined || recovery.role === "primary" || data === "no") return "no";
  if (siteProblemsOf(responses, site).some(isFailing)) return "no";
  return isReadinessVerified(recovery.readiness) ? data : "unknown";
}

export const NOT_VERIFIED = "NotVerified";

const awaitsRecheck = ({ problems }: SiteStatus): boolean =>
  problems.some(
    ({ peer, code }) => peer !== undefined || code === "PEER_LOGIN_FAILS" || code === "AGENT_PORT_BLOCKED",
  );

/** A site has just started or returned, and checks that take a second or two will decide the status. */
export const isBeingVerified = ({ conditions, sites }: WorkloadStatus): boolean =>
  conditions.some(({ reason }) => reason === NOT_VERIFIED) || sites.some(awaitsRecheck);
