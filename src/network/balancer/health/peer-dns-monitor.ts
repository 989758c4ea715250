// Lets a DNS server probe the DNS port of the others, over UDP and TCP. A server cannot test its own firewall, because
// its queries take the loopback interface. The results only appear in the status, and never affect a route.
//
//    a probe fails ─► the peer's control API responds ─► the probe fails again ─► blocked
//
// A peer that is stopped, starting or partitioned therefore does not count as blocked.
import * as z from "zod";
import { BALANCER_ROUTES, type PeerDnsStatus } from "../../../core/api/balancer.ts";
import { hasWorkload, type RoutingPlan } from "../../../core/plan/plan.ts";
import { dnsZoneOf, dnsServerName } from "../../../core/routing/application-offer.ts";
import { probeDnsServer } from "../../../platform/protocols/dns/probe.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { type BalancerLocation, callBalancer, planBalancers } from "../balancer-client.ts";

const INTERVAL_MS = 10_000;
/** Applies while a result keeps a plan from being healthy, so that the status follows a start or a repair promptly. */
const RETRY_MS = 1_000;
const TIMEOUT_MIN_MS = 2_000;
const TRANSPORTS = ["udp", "tcp"] as const;

export interface PeerDnsMonitorOptions {
  readonly plan: RoutingPlan;
  readonly site: string;
  /** The ports of the other DNS servers. */
  readonly dnsPort: number;
  readonly controlPort: number;
  /** No probe is sent while this returns false. */
  readonly isInUse: () => boolean;
  readonly clock: Clock;
}

export interface PeerDnsMonitor extends AsyncDisposable {
  current(): PeerDnsStatus[];
}

export function startPeerDnsMonitor(options: PeerDnsMonitorOptions): PeerDnsMonitor {
  const { plan, site, dnsPort, controlPort, isInUse, clock } = options;
  const timeoutMs = Math.max(TIMEOUT_MIN_MS, 2 * plan.balancer.timing.timeoutMs);
  const zone = dnsZoneOf(plan.balancer);
  const stopped = new AbortController();
  const { signal } = stopped;
  const results = new Map<string, PeerDnsStatus>();

  async function check(peer: BalancerLocation): Promise<PeerDnsStatus> {
    const target = { address: peer.address, port: dnsPort, zone, serverName: dnsServerName(peer.name, zone) };
    const probe = async () => {
      const outcomes = await Promise.all(
        TRANSPORTS.map(async (transport) => {
          const outcome = await probeDnsServer(target, transport, timeoutMs, signal);
          return outcome.kind === "reached" ? [] : [{ transport, because: outcome.because }];
        }),
      );
      return outcomes.flat();
    };
    let failures = await probe();
    if (failures.length > 0) {
      const reply = await callBalancer(peer, BALANCER_ROUTES.live.path, z.unknown(), { timeoutMs, signal });
      if (reply.kind === "failed") return { site: peer.name, failures: null };
      const first = failures;
      failures = (await probe()).filter((each) =>
        first.some(({ transport }) => transport === each.transport),
      );
    }
    return { site: peer.name, failures };
  }

  async function monitor(peer: BalancerLocation): Promise<void> {
    let result: PeerDnsStatus = { site: peer.name, failures: null };
    results.set(peer.name, result);
    while (!signal.aborted) {
      if (isInUse()) result = await check(peer);
      if (signal.aborted) return;
      results.set(peer.name, result);
      const isSettled = hasWorkload(plan) || result.failures?.length === 0;
      await coalescedSleep(clock, isSettled ? INTERVAL_MS : RETRY_MS, signal);
    }
  }

  const peers = planBalancers(plan, controlPort).filter(({ kind, name }) => kind === "dns" && name !== site);
  const monitoring = Promise.all(peers.map(monitor));
  return {
    current: () => [...results.values()],
    [Symbol.asyncDispose]: async () => {
      stopped.abort();
      await monitoring;
    },
  };
}
