// Decides at which addresses the zone publishes the sites' DNS servers.
import { siteKubernetes } from "./kubernetes.ts";
import { hasWorkload, type RoutingPlan, siteOf } from "./plan.ts";

/** Returns the addresses that the plan gives a site's DNS server, apart from the site's own address. */
export function configuredNameServerAddresses(plan: RoutingPlan, site: string): readonly string[] {
  const { dnsNameServers = {} } = plan.balancer;
  const address = siteKubernetes(plan, site).dnsService?.address;
  return (
    (Object.hasOwn(dnsNameServers, site) ? dnsNameServers[site] : undefined) ??
    (address === undefined ? [] : [address])
  );
}

/** Returns the addresses at which resolvers must reach a site's DNS server. Empty if it has none. */
export function nameServerAddresses(plan: RoutingPlan, site: string): readonly string[] {
  const configured = configuredNameServerAddresses(plan, site);
  const { address } = siteOf(plan, site);
  return configured.length > 0 || address === null ? configured : [address];
}

export interface NameServer {
  readonly site: string;
  /** Never empty. */
  readonly addresses: readonly string[];
}

/**
 * Returns the DNS servers that the zone's NS records name. If a plan with a tunnel gives any server another address, its
 * resolvers are outside the tunnel, so the servers that have only an overlay address are left out.
 */
export function publishedNameServers(plan: RoutingPlan): readonly NameServer[] {
  const servers = (addressesOf: typeof nameServerAddresses) =>
    plan.sites
      .map(({ name }) => ({ site: name, addresses: addressesOf(plan, name) }))
      .filter(({ addresses }) => addresses.length > 0);
  const outsideTunnel = plan.eastWest === undefined ? [] : servers(configuredNameServerAddresses);
  return outsideTunnel.length > 0 ? outsideTunnel : servers(nameServerAddresses);
}

/** Without a workload, the other clusters reach a site only at its DNS server's load balancer. */
export const defaultDnsServiceType = (plan: RoutingPlan): "ClusterIP" | "LoadBalancer" =>
  hasWorkload(plan) ? "ClusterIP" : "LoadBalancer";
