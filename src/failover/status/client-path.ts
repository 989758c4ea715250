// Summarises how far the path of clients to the sites that can commit has been checked. Pure.
import { problemFromSiteJson } from "../../core/api/site-problem.ts";
import { type AgentStatus, isReadinessVerified } from "../../core/api/agent.ts";
import type { ServedPort } from "../../core/api/client-path.ts";
import { failing, type Problem } from "../../core/problem.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { eligibleSites, unroutedPromotableSites } from "../../network/balancer/routing/policy.ts";
import { type ConditionVerdict, conditionVerdict, listSites } from "./conditions.ts";
import { NOT_VERIFIED } from "./readiness.ts";
import { agentStatusOf, siteReportOf, type SiteResponse } from "./site-response.ts";
import type { ClientPathStatus } from "./workload-status.ts";

/** These concern clients alone, so they do not affect the site's readiness for a failover. */
export const blockedPortProblemsOf = (responses: readonly SiteResponse[], site: string): readonly Problem[] =>
  agentStatusOf(responses, site)?.clientPath?.problems.map(problemFromSiteJson) ?? [];

/**
 * The balancers do not probe a site that their policy omits. A failover ignores the policy, so once such a site is the
 * primary, they keep sending clients to the former one.
 */
export function unroutedSiteProblemsOf(plan: Plan, site: string, primary: string | null): readonly Problem[] {
  if (eligibleSites(plan).includes(site)) return [];
  const addToPolicy = `add ${site} to balancer.policy.primarySecondary and restart the balancers`;
  if (site === primary)
    return [
      failing(
        "PRIMARY_NOT_ROUTED",
        `the balancers send no clients to the primary, because primarySecondary does not list ${site}`,
        `run 'outlast switchover --to SITE' with a listed site, or ${addToPolicy}`,
      ),
    ];
  if (!unroutedPromotableSites(plan).includes(site)) return [];
  return [
    failing(
      "STANDBY_NOT_ROUTED",
      `a failover may promote ${site}, but clients would not follow, because primarySecondary does not list it`,
      `${addToPolicy}, or give the site promote: never`,
    ),
  ];
}

interface SitePath
  extends Pick<ServedPort, "reachedFrom" | "blockedFrom" | "notAdmitted" | "isHandshakeOnly"> {
  readonly site: string;
  /** False if the agent has not sent its status. */
  readonly isProbed: boolean;
  readonly isLocallyReached: boolean;
}

const distinct = (names: readonly string[]): string[] => [...new Set(names)];

function writablePaths(responses: readonly SiteResponse[]): SitePath[] {
  return responses
    .filter(({ site }) => siteReportOf(responses, site)?.ableToCommit === true)
    .map(({ site }) => {
      const allPorts = agentStatusOf(responses, site)?.clientPath?.ports;
      const ports = allPorts?.filter(({ service }) => service !== "read-only") ?? [];
      return {
        site,
        isProbed: allPorts !== undefined,
        isLocallyReached:
          ports.length > 0 && ports.every(({ localAgeMs }) => isReadinessVerified({ ageMs: localAgeMs })),
        isHandshakeOnly: ports.some(({ isHandshakeOnly }) => isHandshakeOnly),
        reachedFrom: ports.flatMap(({ reachedFrom }) => reachedFrom),
        blockedFrom: ports.flatMap(({ blockedFrom }) => blockedFrom),
        notAdmitted: ports.flatMap(({ notAdmitted }) => notAdmitted),
      };
    });
}

/** Returns the condition Available if the probes do not bear out that a site serves, and otherwise null. */
export function clientPathDoubt(responses: readonly SiteResponse[]): ConditionVerdict | null {
  const paths = writablePaths(responses);
  const isOpen = ({ isProbed, isLocallyReached, reachedFrom, blockedFrom }: SitePath) =>
    !isProbed || reachedFrom.length > 0 || (isLocallyReached && blockedFrom.length === 0);
  if (paths.length === 0 || paths.some(isOpen)) return null;
  const sites = listSites(paths.map(({ site }) => site));
  const blocked = distinct(paths.flatMap(({ blockedFrom }) => blockedFrom));
  return blocked.length > 0
    ? conditionVerdict(
        "unknown",
        "ClientPortBlocked",
        `${sites} can commit, but the client port cannot be reached from ${listSites(blocked)}`,
      )
    : conditionVerdict(
        "unknown",
        NOT_VERIFIED,
        `${sites} can commit, but no probe of the client port has had a reply recently`,
      );
}

/** How long a switchover waits for an application on claims. */
export const APPLICATION_START_MS = 300_000;

/** Takes the status of the primary of a plan with claims. */
export const isApplicationServing = ({ recovery }: AgentStatus): boolean =>
  isReadinessVerified(recovery?.readiness) &&
  recovery?.readiness?.problems.some(
    ({ code }) => code === "CLAIMS_NOT_SERVED" || code === "CHECK_FAILED",
  ) === false;

/** With claims, the site's port accepts connections even if no pod is behind it. Returns the condition Available unless one is. */
export function applicationDoubt(
  { workload }: Plan,
  responses: readonly SiteResponse[],
  primary: string | null,
): ConditionVerdict | null {
  if (workload.program?.claims === undefined) return null;
  const status = agentStatusOf(responses, primary);
  const problem = status?.recovery?.readiness?.problems.find(({ code }) => code === "CLAIMS_NOT_SERVED");
  if (problem !== undefined)
    return conditionVerdict("no", "ApplicationNotServing", `${primary} has the volume, but ${problem.cause}`);
  return status != null && isApplicationServing(status)
    ? null
    : conditionVerdict(
        "unknown",
        NOT_VERIFIED,
        `${primary} has the volume, but its application has not been checked recently`,
      );
}

function describePath(path: SitePath): string {
  const { site, isProbed, isLocallyReached, reachedFrom, blockedFrom, notAdmitted } = path;
  if (!isProbed) return `${site} not checked, because its agent reports no probes`;
  const depth = path.isHandshakeOnly ? " (TCP handshake only)" : "";
  const blocked = blockedFrom.length === 0 ? "" : `, BLOCKED from ${listSites(blockedFrom)}`;
  if (reachedFrom.length > 0) return `${site} reached from ${listSites(reachedFrom)}${depth}${blocked}`;
  if (!isLocallyReached) return `${site} not checked recently${blocked}`;
  if (blocked !== "") return `${site} reached only locally${depth}${blocked}`;
  const firewallNote =
    notAdmitted.length === 0 ? "" : ` (its firewall does not admit ${listSites(notAdmitted)})`;
  return `${site} checked only locally${depth}, not from another host${firewallNote}`;
}

/** The ways in which clients connect that no probe takes. */
function uncheckedPaths(
  { balancer, regions }: Pick<Plan, "balancer" | "regions">,
  observers: readonly string[],
): string[] {
  const hasGateway =
    regions.some(({ gateway }) => gateway != null) || observers.some((name) => name.startsWith("gateway/"));
  return [
    // A gateway probes from its own address, whereas it forwards with the client's, which a cloud network may discard.
    ...(hasGateway ? ["the virtual IP"] : []),
    ...(balancer.targets === undefined ? [] : ["balancer.targets"]),
    ...(balancer.services ?? []).map(({ port }) => `service port ${port}`),
  ];
}

/** Returns null if no site can commit. `checked` is that of the site that was checked least. */
export function clientPathStatus(plan: Plan, responses: readonly SiteResponse[]): ClientPathStatus | null {
  const paths = writablePaths(responses);
  if (paths.length === 0) return null;
  const reachedFrom = distinct(paths.flatMap((path) => path.reachedFrom));
  const standbys = responses.filter(
    ({ site }) => agentStatusOf(responses, site)?.clientPath?.standbyReachedFrom?.length === 0,
  );
  const notChecked = [...standbys.map(({ site }) => `standby ${site}`), ...uncheckedPaths(plan, reachedFrom)];
  const onlyLocal = paths.filter((path) => path.reachedFrom.length === 0);
  return {
    checked:
      onlyLocal.length === 0
        ? "outside"
        : onlyLocal.every(({ isLocallyReached }) => isLocallyReached)
          ? "local"
          : "none",
    reachedFrom,
    blockedFrom: distinct(paths.flatMap(({ blockedFrom }) => blockedFrom)),
    notAdmitted: distinct(paths.flatMap(({ notAdmitted }) => notAdmitted)),
    notChecked,
    message: [
      ...paths.map(describePath),
      ...(notChecked.length === 0 ? [] : [`not checked: ${notChecked.join(", ")}`]),
    ].join("; "),
  };
}
