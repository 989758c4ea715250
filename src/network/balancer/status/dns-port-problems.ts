// Lists the DNS servers whose port 53 cannot be reached, from this machine or from the other DNS servers. Pure.
import { type BalancerStatus, balancerNameOf } from "../../../core/api/balancer.ts";
import { hasWorkload, PORTS, type RoutingPlan } from "../../../core/plan/plan.ts";
import type { DnsReachability } from "../../../platform/protocols/dns/probe.ts";
import type { LocatedProblem } from "../../../core/problem.ts";
import { balancerProblem } from "./balancer-problem.ts";

const openPortRemedy = (transport: string, source: string): string =>
  `admit the clients' resolvers and ${source} to ${transport} port ${PORTS.dns} in this site's firewall, and in any firewall or security group in front of it`;

/** `tcp` is the result of this machine's own probe. */
export const tcpProbeProblems = (site: string, tcp: DnsReachability | undefined): LocatedProblem[] =>
  tcp === undefined || tcp.kind === "reached"
    ? []
    : [
        balancerProblem(tcp.kind === "failed")(
          "DNS_PORT_BLOCKED",
          site,
          `a DNS query from this machine to TCP port ${PORTS.dns} failed: ${tcp.because}`,
          openPortRemedy("TCP", "this machine"),
        ),
      ];

/** A workload's DNS servers are optional, so their problems are warnings. */
export function blockedPeerProblems(plan: RoutingPlan, servers: readonly BalancerStatus[]): LocatedProblem[] {
  const failures = servers.flatMap((server) =>
    (server.peerDns ?? []).flatMap(({ site, failures }) =>
      (failures ?? []).map((failure) => ({ ...failure, site, observer: balancerNameOf(server) })),
    ),
  );
  return plan.sites.flatMap(({ name }) => {
    const ofSite = failures.filter(({ site }) => site === name);
    return [...Map.groupBy(ofSite, ({ transport }) => transport.toUpperCase())].map(([transport, views]) => {
      const observers = views.map(({ observer }) => observer).join(", ");
      const reasons = [...new Set(views.map(({ because }) => because))].join("; ");
      const problem = balancerProblem(true)(
        "DNS_PORT_BLOCKED",
        name,
        `the DNS server runs, but queries from ${observers} to ${transport} port ${PORTS.dns} fail: ${reasons}`,
        `${openPortRemedy(transport, "the other sites")}; if it is open, check the outbound rules of ${observers}, and that no NAT rule redirects the port`,
      );
      return hasWorkload(plan) ? { ...problem, severity: "warning" as const } : problem;
    });
  });
}

const peerResults = (site: string, servers: readonly BalancerStatus[]) =>
  servers.flatMap(({ peerDns = [] }) => peerDns.filter((peer) => peer.site === site));

const isProbedByPeer = (site: string, servers: readonly BalancerStatus[]): boolean =>
  peerResults(site, servers).some(({ failures }) => failures !== null);

export const hasProbingPeer = (site: string, servers: readonly BalancerStatus[]): boolean =>
  peerResults(site, servers).length > 0;

/** For a DNS server on this machine that has no probing peer. */
export const checkedOnlyLocallyProblem = (site: string): LocatedProblem =>
  balancerProblem(false)(
    "DNS_PORT_UNCHECKED",
    site,
    `port ${PORTS.dns} was checked only locally, which does not pass this server's firewall`,
    "run this command on another machine",
  );

/** A single DNS server has no peer. This machine's own query tests it. */
export const uncheckedPeerProblems = (servers: readonly BalancerStatus[]): LocatedProblem[] =>
  servers
    .map(balancerNameOf)
    .filter((site) => hasProbingPeer(site, servers) && !isProbedByPeer(site, servers))
    .map((site) =>
      balancerProblem(false)(
        "DNS_PORT_UNCHECKED",
        site,
        `no other DNS server has been able to test this server's port ${PORTS.dns} yet`,
        `repeat the command; if this lasts, admit the other sites to its port ${PORTS.balancer}`,
      ),
    );
