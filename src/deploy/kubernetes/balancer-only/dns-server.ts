// Runs the DNS server of a plan without a workload in a pod. The site's address is that of the pod's load balancer.
import { planFamily } from "../../../core/plan/site-address.ts";
import { PORTS } from "../../../core/plan/plan.ts";
import {
  type DnsBalancer,
  type DnsBalancerOptions,
  startDnsBalancer,
} from "../../../network/balancer/dns-balancer.ts";

/** The pod has no capabilities, so it cannot listen on port 53. */
export const POD_DNS_PORT = 8053;

export const startDnsServerInPod = (options: DnsBalancerOptions): Promise<DnsBalancer> =>
  startDnsBalancer({
    ...options,
    listenHost: planFamily(options.plan) === 4 ? "0.0.0.0" : "::",
    dnsPort: POD_DNS_PORT,
    peerDnsPort: PORTS.dns,
    expectsOffers: true,
  });
