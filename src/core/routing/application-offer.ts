// Describes user applications that depend on a plan's workload: a host name and its addresses at each site. Each site's
// cluster announces its applications to all DNS servers in an offer, and they resolve each name to sites that can
// commit (src/network/balancer/routing/applications.ts).
import type { BalancerSpec, RoutingPlan } from "../plan/plan.ts";

export interface OfferedApplication {
  /** In lower case, without a trailing dot. */
  readonly hostname: string;
  /** Where clients reach the application at this site: IPv4 and IPv6 addresses, or one host name. */
  readonly addresses: readonly string[];
  /** As reported by the application's cluster. */
  readonly ready: boolean;
  /** Set if it is not ready, but some of its backends are. */
  readonly partlyReady?: boolean | undefined;
  /** The TCP port on which the other sites' DNS servers probe the addresses. */
  readonly probePort?: number | undefined;
  /** Set if the data is at one site only. It begins at 1, each restore increases it, and 0 means that the data is elsewhere. */
  readonly dataEpoch?: number | undefined;
}

/** All applications of one site. Each offer replaces the previous one entirely. */
export interface ApplicationOffer {
  readonly site: string;
  /** Increases by one with each offer from a process. `startedAt` distinguishes restarts. */
  readonly sequence: number;
  /** RFC 3339. */
  readonly startedAt: string;
  readonly applications: readonly OfferedApplication[];
}

/** Per site and plan. */
export const OFFER_APPLICATIONS_MAX = 5_000;
export const OFFER_ADDRESSES_MAX = 16;

const LABEL = "[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?";
const HOSTNAME = new RegExp(`^(?=.{3,253}$)${LABEL}(?:\\.${LABEL})+$`);
export const isValidDnsName = (name: string): boolean => HOSTNAME.test(name);

export const normaliseDnsName = (name: string): string => name.toLowerCase().replace(/\.$/, "");

/** Returns the zone for which the DNS servers are authoritative: the named one, or the parent of the host name. */
export function dnsZoneOf({ hostname, dnsZone }: Pick<BalancerSpec, "hostname" | "dnsZone">): string {
  if (dnsZone !== undefined) return dnsZone;
  const name = normaliseDnsName(hostname);
  const dot = name.indexOf(".");
  return dot === -1 ? name : name.slice(dot + 1);
}

export const isInDnsZone = (name: string, zone: string): boolean =>
  name === zone || name.endsWith(`.${zone}`);

export const dnsServerName = (site: string, zone: string): string => `ns-${site.toLowerCase()}.${zone}`;

export interface HostnameRejection {
  readonly reason: "NameRefused" | "OutsideZone" | "NameOfPlan";
  readonly message: string;
}

/** Returns a reusable validator, which reports why an application cannot use a host name, or null if it can. */
export function applicationHostnameValidator({
  balancer,
  sites,
}: RoutingPlan): (hostname: string) => HostnameRejection | null {
  const zone = dnsZoneOf(balancer);
  const reservedNames = new Set(
    [
      balancer.hostname,
      balancer.readHostname ?? "",
      ...(balancer.services ?? []).map((service) => service.hostname ?? ""),
      ...(balancer.dnsRecords ?? []).map(({ name }) => name),
      ...sites.map(({ name }) => dnsServerName(name, zone)),
    ].map(normaliseDnsName),
  );
  return (hostname) => {
    if (!isValidDnsName(hostname))
      return {
        reason: "NameRefused",
        message: `${JSON.stringify(hostname.slice(0, 253))} is not a valid host name`,
      };
    if (!hostname.endsWith(`.${zone}`))
      return {
        reason: "OutsideZone",
        message: `the plan's DNS servers are authoritative only for ${zone}, and ${hostname} is not in that zone`,
      };
    return reservedNames.has(hostname)
      ? { reason: "NameOfPlan", message: `${hostname} is already used by the plan itself` }
      : null;
  };
}
