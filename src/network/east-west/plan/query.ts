// Collects the reports of a plan's tunnel members, through this machine's own membership.
import type { TunnelStatus } from "../../../core/api/tunnel.ts";
import { type Outcome, OutlastError } from "../../../core/outcome.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import type { SiteProblem } from "../../../core/failover/site-problem.ts";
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

/** Queries the local member and the sites that it has links to. Returns null if this machine is not a member. */
async function querySiteTunnels(
  plan: EastWestPlan,
  self: PlanMember | null,
  options: TunnelQueryOptions,
): Promise<MemberReports | null> {
  if (self === null) return await queryWithoutAddress(plan, options);
  const sites = planMembers(plan).filter((member) => member.kind === "site" && areLinked(self, member));
  return new Map(await fetchAll([self, ...sites], options));
}

/** Queries the members that this machine reaches, and that `reports` lacks. */
async function queryOtherMembers(
  plan: EastWestPlan,
  self: PlanMember | null,
  reports: MemberReports,
  options: TunnelQueryOptions,
): Promise<[string, Outcome<TunnelStatus>][]> {
  const ownReport = self === null ? undefined : reports.get(self.name);
  const links = ownReport?.kind === "done" ? ownReport.value.links : [];
  const others = planMembers(plan).filter(
    ({ name }) => !reports.has(name) && links.some(({ peer, state }) => peer === name && state !== "down"),
  );
  return await fetchAll(others, options);
}

/** Queries every member that this machine reaches. Throws EAST_WEST_NOT_RUNNING (exit 3). */
export async function queryTunnelMembers(
  plan: EastWestPlan,
  options: TunnelQueryOptions,
): Promise<MemberReports> {
  const self = findLocalMember(plan);
  const reports = await querySiteTunnels(plan, self, options);
  if (reports === null) throw new OutlastError(tunnelNotRunning(plan));
  return new Map([...reports, ...(await queryOtherMembers(plan, self, reports, options))]);
}

/** A problem of the tunnel, as `outlast status` shows it for the site in `location`. */
export interface SiteTunnelProblem extends Pick<SiteProblem, "code" | "cause" | "remedy"> {
  readonly location: string;
  readonly definite: boolean;
}

/** Never rejects. Sends no request if the plan has no tunnel. */
export async function queryTunnelProblems(
  plan: RoutingPlan,
  options: TunnelQueryOptions,
): Promise<SiteTunnelProblem[]> {
  if (!hasEastWest(plan)) return [];
  const self = findLocalMember(plan);
  const reports = await querySiteTunnels(plan, self, options);
  const sites = plan.sites.map(({ name }) => name);
  if (reports === null) {
    const { code, what, next } = tunnelNotRunning(plan);
    return sites.map((site) => ({ location: site, definite: false, code, cause: what, remedy: next }));
  }
  // A host may be switched off, and the sites report their links to a gateway. What remains is a member's report on itself.
  const others = new Map(await queryOtherMembers(plan, self, reports, options));
  const othersProblems = assessEastWest(plan, others).problems.filter(
    ({ member, peer }) => peer === null && others.get(member)?.kind === "done",
  );
  const problems = [...assessEastWest(plan, reports).problems, ...othersProblems];
  return problems.flatMap(({ member, peer, definite, code, what, next }) => {
    const isOfSite = sites.includes(member);
    // A problem of a workstation or gateway is no proof that a site has failed.
    const affectedSites = isOfSite ? [member] : sites.filter((site) => peer === null || site === peer);
    const cause = `tunnel${isOfSite ? "" : ` of ${member}`}: ${what}`;
    return affectedSites.map((site) => ({
      location: site,
      definite: definite && isOfSite,
      code,
      cause,
      remedy: next,
    }));
  });
}
