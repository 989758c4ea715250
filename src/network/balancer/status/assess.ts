// Decides whether a plan that consists of a balancer alone is healthy. Pure.
//
// It is healthy only if every observer finds every target up (or, with a commit check, its database read-only while
// another site is up), every DNS server has a fresh report from every observer and answers a query with the plan's
// targets, its DNS port is open to this machine and to the other DNS servers, and all have this plan and the same route.
// A known problem takes precedence over an unknown state.
import { type BalancerStatus, balancerNameOf } from "../../../core/api/balancer.ts";
import { isHealthy, type LocatedProblem, worstFirst } from "../../../core/problem.ts";
import { PORTS, type RoutingPlan, hasWorkload } from "../../../core/plan/plan.ts";
import { siteTargets } from "../../../core/plan/site-address.ts";
import type { ReachabilityRow, SiteHealth } from "../../../core/routing/health.ts";
import type { RouteGroup } from "../../../core/routing/route.ts";
import type { DnsReachability } from "../../../platform/protocols/dns/probe.ts";
import { canonicalAddress } from "../../../platform/protocols/ip-address.ts";
import type { BalancerReply } from "../balancer-client.ts";
import { sitesReportedDrained, drainProblem } from "../drains/format-drains.ts";
import { isSiteUp, siteVerdicts, senderOf } from "../health/observers.ts";
import { applicableResults, probeSubjects } from "../health/probe-subject.ts";
import { providerProblems } from "../providers/provider-status.ts";
import { eligibleSites } from "../routing/policy.ts";
import { planDifference } from "./settings.ts";
import { balancerProblem } from "./balancer-problem.ts";
import {
  commitProblems,
  failsOnlyCommitCheck,
  isReadOnlySite,
  type SiteView,
  splitBrainProblems,
} from "./commit-problems.ts";
import {
  blockedPeerProblems,
  checkedOnlyLocallyProblem,
  hasProbingPeer,
  tcpProbeProblems,
  uncheckedPeerProblems,
} from "./dns-port-problems.ts";
import { newestRows } from "./newest-reports.ts";
import { lacksRoute, ownBalancerProblems } from "./own-problems.ts";

export type DnsProbeResult =
  | { readonly kind: "answered"; readonly targets: readonly string[] }
  | { readonly kind: "failed" | "unknown"; readonly because: string };

export interface BalancerObservation {
  readonly reply: BalancerReply<BalancerStatus>;
  /** Null for a gateway. */
  readonly dns: DnsProbeResult | null;
  /** Absent for a gateway. */
  readonly tcp?: DnsReachability;
  /** The DNS server runs on this machine, so the queries did not pass the firewall that other machines' queries do. */
  readonly isLocal?: boolean;
}

export interface BalancerOnlyStatus {
  readonly name: string;
  /** Null if unknown. */
  readonly healthy: boolean | null;
  readonly sites: readonly {
    readonly site: string;
    /** "read-only" means that only the commit check fails, and for that reason. */
    readonly state: "up" | "down" | "read-only" | "unknown";
    readonly targets: readonly string[];
    readonly because: string;
  }[];
  readonly balancers: readonly {
    readonly name: string;
    readonly responds: boolean;
    readonly dns: DnsProbeResult | null;
  }[];
  /** From the first DNS server that has a route. */
  readonly routes: readonly RouteGroup[];
  readonly problems: readonly LocatedProblem[];
}

const problem = balancerProblem(true);
const unknownProblem = balancerProblem(false);

export function assessBalancers(
  plan: RoutingPlan,
  observations: readonly BalancerObservation[],
  tunnelProblems: readonly LocatedProblem[] = [],
): BalancerOnlyStatus {
  const servers = observations.flatMap(({ reply }) =>
    reply.kind === "answered" && reply.balancer.kind === "dns" ? [reply.value] : [],
  );
  const rows = applicableResults(probeSubjects(plan), newestRows(servers));
  const isProbed = ({ site }: SiteHealth): boolean =>
    rows.some(({ sites }) => sites.some((health) => health.site === site));
  const verdicts = siteVerdicts(eligibleSites(plan), rows);
  const problems = worstFirst([
    ...splitBrainProblems(plan, rows),
    ...verdicts.filter(isProbed).flatMap((verdict) => siteProblems(verdict, rows)),
    ...sitesReportedDrained(servers).map(drainProblem),
    ...observations.flatMap((each) => balancerProblems(plan, each, servers)),
    ...observations.flatMap((each) => unlistedTargetProblems(plan, each)),
    ...observations.flatMap(({ reply }) => (reply.kind === "answered" ? providerProblems(plan, reply) : [])),
    ...tunnelProblems,
    ...blockedPeerProblems(plan, servers),
    ...uncheckedPeerProblems(servers),
    ...observations
      .filter(
        ({ reply, isLocal = false }) =>
          isLocal && reply.kind === "answered" && !hasProbingPeer(reply.balancer.name, servers),
      )
      .map(({ reply }) => checkedOnlyLocallyProblem(reply.balancer.name)),
    ...routeProblems(servers),
  ]);
  return {
    name: plan.name,
    healthy: isHealthy(problems),
    sites: verdicts.map((verdict) => ({
      site: verdict.site,
      state: !isProbed(verdict)
        ? "unknown"
        : isSiteUp(verdict)
          ? "up"
          : isReadOnlySite(viewsOf(verdict.site, rows))
            ? "read-only"
            : "down",
      targets: siteTargets(plan, verdict.site),
      because: verdict.because,
    })),
    balancers: observations.map(({ reply, dns }) => ({
      name: reply.balancer.name,
      responds: reply.kind === "answered",
      dns,
    })),
    routes: servers.find(({ route }) => route !== null)?.route?.groups ?? [],
    problems,
  };
}

/** The part of the list that one balancer can serve as metrics. A workload's sites are judged by their agents. */
export function localBalancerProblems(plan: RoutingPlan, status: BalancerStatus): LocatedProblem[] {
  const rows = hasWorkload(plan) ? [] : applicableResults(probeSubjects(plan), newestRows([status]));
  const verdicts = rows.length === 0 ? [] : siteVerdicts(eligibleSites(plan), rows);
  return [
    ...splitBrainProblems(plan, rows),
    ...verdicts.flatMap((verdict) => siteProblems(verdict, rows)),
    ...ownBalancerProblems(plan, status),
    ...blockedPeerProblems(plan, [status]),
  ];
}

const viewsOf = (site: string, rows: readonly ReachabilityRow[]): SiteView[] =>
  rows.flatMap((row) =>
    row.sites.filter((health) => health.site === site).map((health) => ({ from: senderOf(row), health })),
  );

function siteProblems(verdict: SiteHealth, rows: readonly ReachabilityRow[]): LocatedProblem[] {
  const views = viewsOf(verdict.site, rows);
  return [...commitProblems(verdict.site, views, rows), ...targetProblems(verdict, views)];
}

function targetProblems(verdict: SiteHealth, views: readonly SiteView[]): LocatedProblem[] {
  const { site } = verdict;
  const down = views.filter(({ health }) => !isSiteUp(health));
  if (!isSiteUp(verdict))
    return down.length > 0 && down.every(failsOnlyCommitCheck)
      ? []
      : [
          problem(
            "TARGET_DOWN",
            site,
            `the site is down: ${verdict.because}`,
            "check the application at this site",
          ),
        ];
  const unchecked = (views[0]?.health.uncheckedAddresses ?? []).filter((address) =>
    views.every(({ health }) => health.uncheckedAddresses?.includes(address)),
  );
  const failing = views.find(({ health }) => isSiteUp(health) && health.failedAddresses !== undefined);
  const unsure = views.find(({ health }) => health.unsure === true);
  const stopped = views.find(({ health }) => health.returnStopped === true);
  const describeView = ({ from, health }: SiteView): string => `from ${from}: ${health.because}`;
  return [
    ...down
      .filter((view) => !failsOnlyCommitCheck(view))
      .map((view) =>
        problem(
          "TARGET_DOWN",
          site,
          `the site is down ${describeView(view)}`,
          `check the path from ${view.from} to this site's targets`,
        ),
      ),
    ...(unsure === undefined
      ? []
      : [
          unknownProblem(
            "TARGET_UNCHECKED",
            site,
            `the last check failed ${describeView(unsure)}`,
            "repeat the command",
          ),
        ]),
    ...(failing === undefined || unsure !== undefined
      ? []
      : [
          problem(
            "TARGET_DOWN",
            site,
            `an address fails ${describeView(failing)}`,
            "check the application at that address",
          ),
        ]),
    ...(stopped === undefined
      ? []
      : [
          problem(
            "TARGET_DOWN",
            site,
            `its gradual return has stopped because its errors exceed gradualReturn.errorTolerance, as seen from ${stopped.from}`,
            "check the application's logs at this site; the return resumes when the errors end",
          ),
        ]),
    ...(unchecked.length === 0
      ? []
      : [
          unknownProblem(
            "TARGET_UNCHECKED",
            site,
            `no observer has a route to ${unchecked.join(", ")}`,
            "give a DNS server connectivity in that address family, or remove the address from the targets",
          ),
        ]),
  ];
}

function balancerProblems(
  plan: RoutingPlan,
  { reply, dns, tcp }: BalancerObservation,
  servers: readonly BalancerStatus[],
): LocatedProblem[] {
  const { name: balancerName, address } = reply.balancer;
  const missedBy = servers
    .filter(({ rows }) => !rows.some(({ row, fresh }) => fresh && senderOf(row) === balancerName))
    .map(balancerNameOf);
  const serviceHint = `check outlast-balancer.service on ${address}`;
  if (reply.kind === "failed") {
    const cause = `the balancer does not respond: ${reply.reason}`;
    // Its reports show whether it has stopped, or is only unreachable from here.
    return [
      balancerProblem(missedBy.length > 0)(
        "BALANCER_SILENT",
        balancerName,
        cause,
        `${serviceHint}, and that this machine may connect to its port ${PORTS.balancer}`,
      ),
    ];
  }
  const difference = planDifference(plan, reply.value);
  return [
    ...(difference === null ? [] : [{ ...difference, where: balancerName }]),
    ...(missedBy.length === 0
      ? []
      : [
          problem(
            "HEALTH_REPORT_MISSING",
            balancerName,
            `no recent health report from it has reached ${missedBy.join(", ")}`,
            `unless it has just started, check that it may connect to port ${PORTS.balancer} there, and that all use the same plan`,
          ),
        ]),
    ...(dns === null || dns.kind === "answered"
      ? []
      : [
          balancerProblem(dns.kind === "failed")(
            "DNS_ANSWER_WRONG",
            balancerName,
            `a DNS query for the host name failed: ${dns.because}`,
            `see 'outlast route -f plan.yaml --from ${balancerName}'; if there was no response, check that UDP port ${PORTS.dns} is open`,
          ),
        ]),
    ...tcpProbeProblems(balancerName, tcp),
    ...ownBalancerProblems(plan, reply.value),
  ];
}

/** Checks the real answer, which another DNS server on the same address could be giving. */
function unlistedTargetProblems(plan: RoutingPlan, { reply, dns }: BalancerObservation): LocatedProblem[] {
  const listed = eligibleSites(plan).flatMap((site) => siteTargets(plan, site));
  const unlisted = (dns?.kind === "answered" ? dns.targets : []).filter(
    (target) => !listed.includes(canonicalAddress(target.toLowerCase())),
  );
  if (unlisted.length === 0) return [];
  return [
    problem(
      "DNS_ANSWER_WRONG",
      reply.balancer.name,
      `the DNS server answers with ${unlisted.join(", ")}, which the plan does not list`,
      "install the current plan there, and restart outlast-balancer.service",
    ),
  ];
}

function routeProblems(servers: readonly BalancerStatus[]): LocatedProblem[] {
  const weightsOf = ({ route }: BalancerStatus): string =>
    JSON.stringify(
      route?.groups.map(({ region, weights }) => [
        region,
        Object.keys(weights)
          .sort()
          .map((site) => [site, weights[site]]),
      ]),
    );
  const reference = servers.find(({ route }) => route !== null);
  return servers.flatMap((server) => {
    const balancerName = balancerNameOf(server);
    const routeHint = `see 'outlast route -f plan.yaml --from ${balancerName}'`;
    return lacksRoute(server) || reference === undefined || weightsOf(server) === weightsOf(reference)
      ? []
      : [
          unknownProblem(
            "ROUTES_DIFFER",
            balancerName,
            `its route differs from that of ${balancerNameOf(reference)}`,
            `if this lasts, ${routeHint}`,
          ),
        ];
  });
}
