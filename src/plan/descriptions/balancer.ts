// Descriptions of the plan keys for the balancer.
import { keyDescription, type KeyDescriptions } from "./key.ts";

export const BALANCER_KEYS: KeyDescriptions = {
  "spec.balancer": keyDescription(
    "How clients find a site that can serve them: through DNS, or through a virtual IP at their region's gateway.",
  ),
  "spec.balancer.hostname": keyDescription(
    "The host name that clients connect to, such as `shop.example.test`. It and every other host name of the balancer must be in `dns.zone`.",
  ),
  "spec.balancer.readHostname": keyDescription(
    "A second host name, for read-only clients that accept slightly stale data. Cannot be combined with `readers.hostname`.",
    "none",
  ),
  "spec.balancer.policy": keyDescription(
    "How to choose among the sites that can commit: `latency` picks the one nearest to the client's region, or use a map with `primarySecondary` or `weighted`.",
  ),
  "spec.balancer.policy.primarySecondary": keyDescription(
    "Sites in order of preference. Clients are sent to the first one that can commit.",
  ),
  "spec.balancer.policy.weighted": keyDescription(
    "A weight from 0 to 1000000 for each site, such as `{ paris: 3, london: 1 }`. At least one must be above 0. Sites of weight 0 are used only if no other can serve.",
  ),
  "spec.balancer.dns": keyDescription("Settings of the DNS servers."),
  "spec.balancer.dns.ttl": keyDescription(
    "The TTL of DNS answers, in whole seconds. DNS clients may need this much longer to follow a failover, so a TTL that does not fit into the RTO causes a warning.",
  ),
  "spec.balancer.dns.zone": keyDescription(
    "The zone for which the sites' DNS servers are authoritative: `hostname` itself or one of its parents. Use a subzone for this plan alone, because the servers deny every other name in it. In the parent zone, delegate it with an NS record `ns-SITE.ZONE` and a glue address for each site. In a named zone, these records have a TTL of 1 hour.",
    "the parent of `hostname`",
  ),
  "spec.balancer.dns.nameServers": keyDescription(
    "By site, the IP addresses at which resolvers reach its DNS server, such as a cloud VM's public address or a load balancer's. The zone publishes them as `ns-SITE`, and resolvers prefer them to the parent's glue. You forward UDP and TCP port 53 from there to the server. With `eastWest`, once any site has such an address, the zone omits the sites that have none.",
    "the site's address",
  ),
  "spec.balancer.dns.records": keyDescription(
    "Static records, which do not depend on the client or on health. Each entry holds all values of one name and type. The DNS servers read them when they start. For ACME DNS-01 challenges, add a CNAME from `_acme-challenge.NAME` to a zone that the ACME client can update.",
    "none",
  ),
  "spec.balancer.dns.records[].name": keyDescription(
    "The full name, in the zone. Wildcards are not supported. The plan's host names can have TXT, CAA, MX and SRV records. A Kubernetes application cannot use a name that has static records.",
  ),
  "spec.balancer.dns.records[].type": keyDescription(
    "The record type. A CNAME must be the only record of its name, and cannot be at the zone's apex.",
  ),
  "spec.balancer.dns.records[].ttl": keyDescription("The TTL of these records, in whole seconds."),
  "spec.balancer.dns.records[].values": keyDescription(
    'One value for each record, as in a zone file: `0 issue "letsencrypt.org"` (CAA), `10 mail.example.net` (MX) or `0 1 5432 db.example.net` (SRV). Names are always full names. A TXT value is the text itself, without quotation marks; a long text is split into strings of 255 bytes.',
  ),
  "spec.balancer.targets": keyDescription(
    "What DNS clients are given for each site, such as `{ paris: [192.0.2.1, '2001:db8::1'], london: [lb.example.net] }`. Addresses are answered as A and AAAA records. A host name, such as that of a cloud load balancer, is answered as a CNAME: it must be the site's only target, and the balancer's host names must then have no static records and differ from the zone's apex. In a plan with a workload, a target must forward to its own site's `address` and to no other site, and health checks still go to that address. Labs ignore targets.",
    "each site's `address`",
  ),
  "spec.balancer.health": keyDescription(
    "The health check that gateways run against each site. A failed site is detected after (`fall` − 1) × `interval` + `timeout` at the earliest. In a plan without a workload, every DNS server also checks each address of `targets` on a new connection, and one of `http`, `https` and `tcp` is required. A site is up if each address family has an address that passes, and its failing addresses are left out of the answers.",
  ),
  "spec.balancer.health.http": keyDescription(
    "An HTTP health check, which tests whether the site can commit. Used unless `tcp` is set. In a plan without a workload, it tests the status and the body of the response.",
  ),
  "spec.balancer.health.http.path": keyDescription(
    "The path to request.",
    "`/health/ready`; without a workload, `/`",
  ),
  "spec.balancer.health.tcp": keyDescription(
    "Set to `{}` to test only whether the port is open. Cannot be combined with `http`, `databases: yours` or `engine: program`.",
  ),
  "spec.balancer.health.interval": keyDescription(
    "The interval between health checks.",
    "`250ms`, or like `timeout` between distant sites; without a workload, `3s`",
  ),
  "spec.balancer.health.timeout": keyDescription(
    "The time limit for one health check. Must be longer than the round trip to the farthest site, and at most `fall` × `interval`. A check also ends when the next one starts, so raise `interval` too for a slow site.",
    "`200ms`, or three round trips if a link exceeds 50 ms and `interval` is not set; without a workload, `2s`",
  ),
  "spec.balancer.health.fall": keyDescription(
    "The number of consecutive failed checks that mark a site as down.",
    "`2`; without a workload, `3`",
  ),
  "spec.balancer.health.rise": keyDescription(
    "The number of consecutive successful checks that mark a site as up again.",
  ),
  "spec.balancer.virtualAddress": keyDescription(
    "The virtual IP (VIP) that every gateway forwards to a site that can commit. It must have the address family of the sites. If the plan has only host names, an IPv6 address here selects IPv6.",
    "`10.79.0.1`, or `fd6f:7574:6c61:79::1` if the sites have IPv6 addresses",
  ),
  "spec.balancer.port": keyDescription(
    "The TCP port for read-write clients, at the sites and at the virtual IP. With `databases: yours` or `engine: program`, it must be the engine's own port. Without a workload, it is the port that health checks connect to.",
    "`8080` for the ledger, otherwise the engine's port; without a workload, `80` for `http` and `443` for `https`",
  ),
  "spec.balancer.readers": keyDescription(
    "Routes read-only clients to the nearest standby. Needs `databases: yours` and an engine with standbys.",
    "no read-only routing",
  ),
  "spec.balancer.readers.port": keyDescription(
    "The TCP port for read-only clients, at the standbys and at the virtual IP.",
    "`5434` for PostgreSQL, `3308` for MariaDB",
  ),
  "spec.balancer.readers.hostname": keyDescription(
    "The host name for read-only clients. Equivalent to `readHostname`.",
    "none",
  ),
  "spec.balancer.readers.maximumLag": keyDescription(
    "The replication lag above which a standby stops accepting read-only clients. At least `5s`.",
  ),
  "spec.balancer.readers.otherwise": keyDescription(
    "What happens if no standby is available: `primary` sends read-only clients to the primary, and `nobody` rejects them.",
  ),
  "spec.balancer.services": keyDescription(
    "Other services that run at every site and follow the primary, such as an application next to its database.",
    "none",
  ),
  "spec.balancer.services[].port": keyDescription(
    "The TCP port of the service, at the sites and at the virtual IP. It must differ from every other port of the plan and from Outlast's own ports.",
  ),
  "spec.balancer.services[].hostname": keyDescription(
    "A separate host name for the service.",
    "`spec.balancer.hostname`",
  ),
};
