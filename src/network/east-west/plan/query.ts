// Collects the reports of a plan's tunnel members, through this machine's own membership.
import { type LocatedProblem, problemFromFailure } from "../../../core/problem.ts";
import type { TunnelStatus } from "../../../core/api/tunnel.ts";
import { type Outcome, OutlastError } from "../../../core/outcome.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { areLinked } from "../member.ts";
import { fetchTunnelStatus } from "../tunnel-client.ts";
import { assessEastWest, type MemberReports } from "./assess.ts";
import { defaultTunnelDirectory, findLocalMember, tunnelNotRunning } from "./local-member.ts";
import { type EastWestPlan, hasEastWest, type PlanMember, planMembers } from "./plan-members.ts";

export interface TunnelQueryOptions {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** The local member's state directory, if it is not the default one. */
  readonly state?: string | undefined;
}

const bounded = ({ timeoutMs, signal }: TunnelQueryOptions): AbortSignal =>
  AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);

const fetchAll = (
  members: readonly PlanMember[],
  options: TunnelQueryOptions,
): Promise<[string, Outcome<TunnelStatus>][]> =>
  Promise.all(
    members.map(async ({ name, address }) => [name, await fetchTunnelStatus({ address }, bounded(options))]),
  );

/** A retired member has no overlay address, but still explains itself on its local socket. */
async function queryWithoutAddress(
  plan: EastWestPlan,
  options: TunnelQueryOptions,
): Promise<MemberReports | null> {
  const directory = options.state ?? defaultTunnelDirectory(plan.name);
  const report = await fetchTunnelStatus({ directory }, bounded(options));
  return report.kind === "done" && report.value.network === plan.name
    ? new Map([[report.value.member, report]])
    : null;
}

/**
 * Queries the local member, the sites that it has links to, and the other members whose links to it are not down. Returns
 * null if this machine is not a member.
 */
async function queryReachableMembers(
  plan: EastWestPlan,
  self: PlanMember | null,
  options: TunnelQueryOptions,
): Promise<MemberReports | null> {
  if (self === null) return await queryWithoutAddress(plan, options);
  const peers = planMembers(plan).filter((member) => areLinked(self, member));
  const querySelfAndOthers = async () => {
    const own = await fetchTunnelStatus({ address: self.address }, bounded(options));
    const links = own.kind === "done" ? own.value.links : [];
    const others = peers.filter(
      ({ name, kind }) =>
        kind !== "site" && links.some(({ peer, state }) => peer === name && state !== "down"),
    );
    return [[self.name, own] as const, ...(await fetchAll(others, options))];
  };
  const sites = peers.filter(({ kind }) => kind === "site");
  return new Map((await Promise.all([querySelfAndOthers(), fetchAll(sites, options)])).flat());
}

/** Throws EAST_WEST_NOT_RUNNING (exit 3). */
export async function queryTunnelMembers(
  plan: EastWestPlan,
  options: TunnelQueryOptions,
): Promise<MemberReports> {
  const reports = await queryReachableMembers(plan, findLocalMember(plan), options);
  if (reports === null) throw new OutlastError(tunnelNotRunning(plan));
  return reports;
}

/** Never rejects. Sends no request if the plan has no tunnel. */
export async function queryTunnelProblems(
  plan: RoutingPlan,
  options: TunnelQueryOptions,
): Promise<LocatedProblem[]> {
  if (!hasEastWest(plan)) return [];
  const self = findLocalMember(plan);
  const reports = await queryReachableMembers(plan, self, options);
  const sites = plan.sites.map(({ name }) => name);
  if (reports === null)
    return sites.map((where) => ({ ...problemFromFailure("unknown", tunnelNotRunning(plan)), where }));
  const isSiteOrSelf = (member: string): boolean => member === self?.name || sites.includes(member);
  const siteReports = new Map([...reports].filter(([member]) => isSiteOrSelf(member)));
  const isHost = (member: string): boolean =>
    planMembers(plan).some(({ name, kind }) => name === member && kind === "host");
  // The sites report their own links. Another workstation may be asleep or have an old plan, which harms no site.
  const ofOthers = assessEastWest(plan, reports).problems.filter(
    ({ where: member, otherEnd, severity, code }) =>
      !isSiteOrSelf(member) &&
      otherEnd === null &&
      (!isHost(member) || (severity !== "unknown" && code !== "EAST_WEST_PLAN_DIFFERS")),
  );
  const problems = [...assessEastWest(plan, siteReports).problems, ...ofOthers];
  return problems.flatMap(({ where: member, otherEnd, severity, code, what, next }) => {
    const isOfSite = sites.includes(member);
    // A problem of a workstation or gateway is no proof that a site has failed.
    const unverifiedSites = sites.filter((site) => otherEnd === null || site === otherEnd);
    // A workload's problems belong to sites, so that of another gateway or host is listed once, at the first.
    const affectedSites = isOfSite ? [member] : member === self?.name ? unverifiedSites : sites.slice(0, 1);
    return affectedSites.map((where) => ({
      code,
      what: `tunnel${isOfSite ? "" : ` of ${member}`}: ${what}`,
      where,
      next,
      severity: isOfSite ? severity : "unknown",
    }));
  });
}
