// Collects the status of a plan that consists of a balancer alone: it queries every balancer's control API, and sends
// every DNS server a real query, as a resolver would, over UDP and over TCP.
import { Resolver } from "node:dns/promises";
import { BALANCER_ROUTES, balancerStatusSchema } from "../../../core/api/balancer.ts";
import { PORTS, type RoutingPlan } from "../../../core/plan/plan.ts";
import { dnsZoneOf, dnsServerName } from "../../../core/routing/application-offer.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import { probeDnsServer } from "../../../platform/protocols/dns/probe.ts";
import { canonicalAddress, isLoopbackAddress } from "../../../platform/protocols/ip-address.ts";
import { localAddresses } from "../../../platform/runtime/local-addresses.ts";
import { callBalancer, planBalancers } from "../balancer-client.ts";
import { assessBalancers, type BalancerOnlyStatus, type DnsProbeResult } from "./assess.ts";
import { queryTunnelProblems } from "../../east-west/plan/query.ts";

export interface BalancerQueryOptions {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly controlPort?: number;
  readonly dnsPort?: number;
}

/** Never rejects. */
export async function queryBalancerOnlyStatus(
  plan: RoutingPlan,
  { timeoutMs, signal, controlPort = PORTS.balancer, dnsPort = PORTS.dns }: BalancerQueryOptions,
): Promise<BalancerOnlyStatus> {
  const observations = planBalancers(plan, controlPort).map(async (balancer) => {
    const { kind, name, address } = balancer;
    const request = callBalancer(balancer, BALANCER_ROUTES.status.path, balancerStatusSchema, {
      timeoutMs,
      signal,
    });
    if (kind !== "dns") return { reply: await request, dns: null };
    const zone = dnsZoneOf(plan.balancer);
    const target = { address, port: dnsPort, zone, serverName: dnsServerName(name, zone) };
    const [reply, dns, tcp] = await Promise.all([
      request,
      queryName(hostPort(address, dnsPort), plan.balancer.hostname, timeoutMs, signal),
      probeDnsServer(target, "tcp", timeoutMs, signal),
    ]);
    // No other machine can query a loopback address.
    const isLocal = localAddresses().includes(canonicalAddress(address)) && !isLoopbackAddress(address);
    return { reply, dns, tcp, isLocal };
  });
  const tunnelProblems = await queryTunnelProblems(plan, { timeoutMs, signal });
  return assessBalancers(plan, await Promise.all(observations), tunnelProblems);
}

async function queryName(
  server: string,
  hostname: string,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<DnsProbeResult> {
  const resolver = new Resolver({ timeout: Math.ceil(timeoutMs / 2), tries: 2 });
  resolver.setServers([server]);
  const deadline = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
  const cancel = (): void => resolver.cancel();
  deadline.addEventListener("abort", cancel, { once: true });
  const results = await Promise.allSettled([
    resolver.resolve4(hostname),
    resolver.resolve6(hostname),
    resolver.resolveCname(hostname),
  ]);
  deadline.removeEventListener("abort", cancel);
  const targets = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  if (targets.length > 0) return { kind: "answered", targets };
  const codes = results.map((result) =>
    result.status === "rejected" ? String((result.reason as NodeJS.ErrnoException).code) : "ENODATA",
  );
  if (codes.some((code) => code === "ETIMEOUT" || code === "ECANCELLED"))
    return { kind: "unknown", because: `no response within ${timeoutMs} ms` };
  return { kind: "failed", because: codes.find((code) => code !== "ENODATA") ?? "the answer is empty" };
}
