// Combines the members' own reports into the status of a plan's tunnel. Pure.
//
// A site is always expected to run. Any other member is expected once it has an endpoint or has joined, because a plan
// lists gateways and gateway pods that may never be deployed. A host may be switched off, so only a host that answers
// counts.
import type { TunnelLinkStatus, TunnelStatus } from "../../../core/api/tunnel.ts";
import type { Outcome } from "../../../core/outcome.ts";
import { areLinked, canonicalEndpoint } from "../member.ts";
import { type EastWestPlan, type PlanMember, planMembers } from "./plan-members.ts";
import { isHealthy, worstFirst } from "../../../core/problem.ts";
import { type EastWestProblem, eastWestProblem, reportedTunnelProblems } from "../problems.ts";

/** By member name. A member that was not queried is absent. */
export type MemberReports = ReadonlyMap<string, Outcome<TunnelStatus>>;

export interface EastWestMemberStatus extends PlanMember {
  /** "unknown": the member did not answer, or this machine has no link to it. */
  readonly state: TunnelStatus["state"] | "unknown";
  readonly implementation: TunnelStatus["implementation"] | null;
  readonly keyCreatedAt: string | null;
}

export interface EastWestLinkStatus extends Pick<TunnelLinkStatus, "roundTripMs" | "lastHandshakeAt"> {
  readonly between: readonly [string, string];
  /** The worse of the two ends' reports, or "unknown" if neither has reported. */
  readonly state: TunnelLinkStatus["state"] | "unknown";
}

export interface EastWestStatus {
  readonly name: string;
  /** Null if nothing is known to be wrong, but something is unknown. */
  readonly healthy: boolean | null;
  readonly members: readonly EastWestMemberStatus[];
  readonly links: readonly EastWestLinkStatus[];
  readonly problems: readonly EastWestProblem[];
}

const WORST_FIRST = ["down", "degraded", "up"] as const;

function statusOf(reports: MemberReports, member: string): TunnelStatus | undefined {
  const report = reports.get(member);
  return report?.kind === "done" ? report.value : undefined;
}

export function expectedMembers(plan: EastWestPlan, reports: MemberReports): PlanMember[] {
  const links = [...reports.keys()].flatMap((name) => statusOf(reports, name)?.links ?? []);
  return planMembers(plan).filter(({ name, kind, endpoint }) => {
    if (kind === "site" || endpoint !== null || statusOf(reports, name) !== undefined) return true;
    return kind !== "host" && links.some(({ peer, publicKey }) => peer === name && publicKey !== null);
  });
}

/** Each pair of these members that has a link, once. */
export const linkedPairs = (members: readonly PlanMember[]): (readonly [PlanMember, PlanMember])[] =>
  members.flatMap((one, index) =>
    members.slice(index + 1).flatMap((other) => (areLinked(one, other) ? [[one, other] as const] : [])),
  );

function assessLink(reports: MemberReports, one: string, other: string): EastWestLinkStatus {
  const linkReports = [
    statusOf(reports, one)?.links.find(({ peer }) => peer === other),
    statusOf(reports, other)?.links.find(({ peer }) => peer === one),
  ].filter((end) => end !== undefined);
  const [worst] = linkReports.toSorted((a, b) => WORST_FIRST.indexOf(a.state) - WORST_FIRST.indexOf(b.state));
  return {
    between: [one, other],
    state: worst?.state ?? "unknown",
    roundTripMs: worst?.roundTripMs ?? null,
    lastHandshakeAt: worst?.lastHandshakeAt ?? null,
  };
}

/** Skips a peer that the member does not know, which is reported as missing. */
function endpointDifferences(plan: EastWestPlan, self: PlanMember, status: TunnelStatus): string[] {
  return planMembers(plan).flatMap((member) => {
    // A gateway pod reaches its own site at a cluster IP, which the operator writes into the pod's plan.
    if (self.kind === "gateway-pod" && self.name.startsWith(`gateway/${member.name}/`)) return [];
    const reported =
      member.name === self.name ? status : status.links.find(({ peer }) => peer === member.name);
    const [running, planned] = [reported?.configuredEndpoint, canonicalEndpoint(member)];
    return running === undefined || running === planned
      ? []
      : [`the endpoint of ${member.name} is ${running ?? "unset"} instead of ${planned ?? "unset"}`];
  });
}

/** Returns how the running member differs from the plan, which it reads only when it starts. */
function differencesFromPlan(
  plan: EastWestPlan,
  self: PlanMember,
  status: TunnelStatus,
  peers: readonly PlanMember[],
): string[] {
  const { mtu, rotateKeysEveryMs } = plan.eastWest;
  const missing = peers.filter(({ name }) => !status.links.some(({ peer }) => peer === name));
  const planned = new Set(planMembers(plan).map(({ name }) => name));
  const removed = status.links.map(({ peer }) => peer).filter((peer) => !planned.has(peer));
  return [
    ...(status.mtu === mtu ? [] : [`its MTU is ${status.mtu} instead of ${mtu}`]),
    ...(status.address === self.address
      ? []
      : [`its address is ${status.address} instead of ${self.address}`]),
    ...endpointDifferences(plan, self, status),
    ...(status.rotateKeysEveryMs === rotateKeysEveryMs ? [] : ["it has another value of rotateKeysEvery"]),
    ...(missing.length === 0 || status.state !== "active"
      ? []
      : [`it does not list ${missing.map(({ name }) => name).join(", ")}`]),
    ...(removed.length === 0 || status.state !== "active" ? [] : [`it still admits ${removed.join(", ")}`]),
  ];
}

const notQueried = (member: string, peer: string | null): EastWestProblem =>
  eastWestProblem("unknown", [member, peer], {
    code: "TUNNEL_UNAVAILABLE",
    what: `the state of ${peer === null ? "the member" : `its link to ${peer}`} cannot be queried from this machine`,
    next: "run 'outlast eastwest status' on that member",
  });

function memberProblems(
  plan: EastWestPlan,
  self: PlanMember,
  reports: MemberReports,
  expected: readonly PlanMember[],
): EastWestProblem[] {
  const report = reports.get(self.name);
  if (report === undefined) return self.kind === "site" ? [notQueried(self.name, null)] : [];
  if (report.kind !== "done") return [eastWestProblem("unknown", [self.name, null], report.failure)];
  const status = report.value;
  const peers = expected.filter((peer) => areLinked(self, peer));
  const differences = differencesFromPlan(plan, self, status, peers);
  const outdated = {
    code: "EAST_WEST_PLAN_DIFFERS",
    what: `the tunnel runs with another plan: ${differences.join("; ")}`,
    next: "give every member the current plan, and restart the tunnel, which keeps its links up; on a server, repeat 'outlast install' with that plan, then run 'systemctl restart outlast-eastwest'",
  };
  return [
    ...reportedTunnelProblems(status, ({ peer }) => peers.some(({ name }) => name === peer)),
    ...(differences.length === 0 ? [] : [eastWestProblem("failing", [self.name, null], outdated)]),
  ];
}

export function assessEastWest(plan: EastWestPlan, reports: MemberReports): EastWestStatus {
  const expected = expectedMembers(plan, reports);
  const members = expected.map((member): EastWestMemberStatus => {
    const {
      state = "unknown",
      implementation = null,
      keyCreatedAt = null,
    } = statusOf(reports, member.name) ?? {};
    return { ...member, state, implementation, keyCreatedAt };
  });
  const links = linkedPairs(expected).map(([one, other]) => assessLink(reports, one.name, other.name));
  const memberIssues = expected.flatMap((member) => memberProblems(plan, member, reports, expected));
  const unexplained = links.filter(
    ({ between, state }) => state === "unknown" && !memberIssues.some(({ where }) => between.includes(where)),
  );
  const problems = worstFirst([...memberIssues, ...unexplained.map(({ between }) => notQueried(...between))]);
  return { name: plan.name, healthy: isHealthy(problems), members, links, problems };
}
