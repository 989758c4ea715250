// Descriptions of the plan keys for metadata, sites, the network and day-to-day operation.
import { keyDescription, type KeyDescriptions } from "./key.ts";

export const GENERAL_KEYS: KeyDescriptions = {
  apiVersion: keyDescription("The version of the plan format."),
  kind: keyDescription("The type of the document."),
  metadata: keyDescription(
    "The name of the plan, and its Kubernetes metadata. Fields that a cluster adds, such as `uid` and `resourceVersion`, are ignored.",
  ),
  "metadata.name": keyDescription(
    "The name of the plan and of its workload: at most 32 lower-case letters, digits and hyphens, starting with a letter. Sites, regions, zones and nodes are named by the same rule.",
  ),
  "metadata.namespace": keyDescription("The Kubernetes namespace. Ignored outside Kubernetes."),
  "metadata.labels": keyDescription("Kubernetes labels. Ignored outside Kubernetes."),
  "metadata.annotations": keyDescription("Kubernetes annotations. Ignored outside Kubernetes."),
  status: keyDescription("Written by the Kubernetes operator, and ignored when a plan is read."),
  spec: keyDescription("The workload, its sites and its recovery objectives."),
  "spec.sites": keyDescription(
    "The sites of the workload. Each site runs one agent, and each data site runs one replica.",
  ),
  "spec.sites[].name": keyDescription("The name of the site, unique within the plan."),
  "spec.sites[].region": keyDescription(
    "The region that the site is in. Sites in one region count as one failure domain for `survive: region`.",
  ),
  "spec.sites[].zones": keyDescription("Failure domains inside the site.", "none"),
  "spec.sites[].zones[].name": keyDescription("The name of the zone, unique within its site."),
  "spec.sites[].zones[].nodes": keyDescription(
    "The names of the nodes in the zone, unique within the site.",
    "none",
  ),
  "spec.sites[].address": keyDescription(
    "The IP address or host name of the site's agent, database and DNS server. The sites, gateways and virtual IP of a workload must be all IPv4 or all IPv6; the engines `cassandra` and `postgresql-pair` need IPv4. The server must use this address as the source of its connections to other sites. A host name must resolve to exactly one address of the plan's family that is not a loopback address. Required on servers and in Kubernetes, where it must be the IPv4 address of a node. With `spec.eastWest` it is instead an optional address in the overlay network.",
    "assigned by the lab; with `spec.eastWest`, derived from the names of the plan and the site",
  ),
  "spec.sites[].witness": keyDescription(
    "Makes the site a witness: it runs a member of the consensus store and holds no data, which gives two data sites a quorum. A witness cannot be a candidate or appear in the balancer's policy. Needs at least two data sites, and is not available with the `distributed` strategy.",
  ),
  "spec.sites[].promote": keyDescription(
    "With `never`, the site replicates but never becomes the primary or a synchronous standby. PostgreSQL with `transaction-replication` only. At least two data sites must remain promotable, and only those count towards objectives and `acknowledgements`.",
    "the site can be promoted",
  ),
  "spec.sites[].applyDelay": keyDescription(
    "Makes the site a delayed standby (`recovery_min_apply_delay`), up to 24 days. Implies `promote: never`. With `databases: ledger` it cannot be combined with `readHostname`.",
    "no delay",
  ),
  "spec.regions": keyDescription(
    "The regions that clients connect from. Each has one gateway, which checks the health of the sites and serves the virtual IP.",
    "the regions of the data sites",
  ),
  "spec.regions[].name": keyDescription(
    "The name of the region. A region without a data site causes a warning.",
  ),
  "spec.regions[].gateway": keyDescription(
    "The IP address of the region's gateway, in the address family of the sites. With `spec.eastWest`, its address in the overlay network.",
    "assigned by the lab; with `spec.eastWest`, derived from the names of the plan and the region",
  ),
  "spec.regions[].prefixes": keyDescription(
    "The IPv4 and IPv6 prefixes (CIDR) of the region's clients and resolvers. The DNS servers use them to find the region of a query.",
    "none",
  ),
  "spec.links": keyDescription(
    "The network between the sites: exactly one link for each pair. The lab emulates these values, and the lease, the health checks and every timeout between sites are derived from the round-trip times.",
    "none, for a single site",
  ),
  "spec.links[].between": keyDescription("The two sites that the link connects, such as `[paris, london]`."),
  "spec.links[].roundTrip": keyDescription(
    "The round-trip time of the link, such as `10ms`. At most `500ms`.",
  ),
  "spec.links[].jitter": keyDescription(
    "The variation of the one-way delay in each direction, uniform around half the round-trip time.",
  ),
  "spec.links[].loss": keyDescription("The packet loss in each direction, such as `0.1%`."),
  "spec.links[].bandwidth": keyDescription("The bandwidth of the link, such as `100Mbit/s`.", "unlimited"),
  "spec.clientRoundTrip": keyDescription(
    "The round-trip time from a region's clients to a site in their own region. For any other site, the link's round-trip time is added.",
  ),
  "spec.mtbf": keyDescription(
    "The mean time between failures of each kind of failure domain, in hours, days or years. `outlast check` calculates the yearly downtime from it.",
    "unknown",
  ),
  "spec.mtbf.node": keyDescription("The MTBF of one host, such as `2y`."),
  "spec.mtbf.zone": keyDescription("The MTBF of one zone."),
  "spec.mtbf.site": keyDescription("The MTBF of one site."),
  "spec.mtbf.region": keyDescription("The MTBF of one region."),
  "spec.certificates": keyDescription(
    "With `required`, agents, the consensus store, replication and balancers use TLS and reject peers without credentials. With `none`, they communicate in clear text, and anyone on the network can control the workload.",
    "`required` for a new workload",
  ),
  "spec.drills": keyDescription(
    "Permits drills against the plan's real servers. Lab drills need no permission.",
    "no drills on servers",
  ),
  "spec.drills.allowed": keyDescription("The faults that a drill may inject on the servers."),
  "spec.drills.failedClientTime": keyDescription(
    "The downtime budget of a drill: once clients have failed for this long in total, the fault is healed. It should be longer than the `rto`.",
  ),
  "spec.health": keyDescription(
    "Patroni-compatible health endpoints for external load balancers such as HAProxy. Not available with the `distributed` strategy.",
    "not served",
  ),
  "spec.health.port": keyDescription(
    "The port on which each data site serves `/primary`, `/replica`, `/read-only` and `/health`. Nothing else on the site may use it.",
  ),
  "spec.probeFromSites": keyDescription(
    "Whether the sites probe each other's client ports. With `auto`, a blocked probe is a problem only if a probe between the sites has got through before. With `always`, it is a problem in any case. Use `never` if you close these ports to the other sites on purpose. Gateways always probe.",
    "`auto`",
  ),
  "spec.notify": keyDescription(
    "Whom the sites tell when a problem of `outlast status` begins or ends, and after a failover. Set at least one of `webhookFile`, `command` and `heartbeatFile`.",
    "none",
  ),
  "spec.notify.webhookFile": keyDescription(
    "A file at every site with the URL that receives each message as a POST.",
  ),
  "spec.notify.format": keyDescription("The body of the POST. Mattermost accepts `slack` too."),
  "spec.notify.command": keyDescription(
    "A program and its arguments. It reads the message from standard input.",
  ),
  "spec.notify.heartbeatFile": keyDescription(
    "A file at every site with a URL that gets a GET every minute while all is well.",
  ),
  "spec.hooks": keyDescription(
    "Commands or webhooks that the agents run. Not available with the `distributed` strategy.",
    "none",
  ),
  "spec.hooks.onRoleChange": keyDescription(
    "Runs after a site's role has changed. A hook cannot delay or veto a failover, and is not a fencing mechanism. Set exactly one of `command` and `url`.",
  ),
  "spec.hooks.onRoleChange.command": keyDescription(
    "The command to run, as a list of arguments; no shell is involved.",
  ),
  "spec.hooks.onRoleChange.url": keyDescription("The `http` or `https` URL of a webhook."),
  "spec.hooks.onRoleChange.timeout": keyDescription("The time limit for the hook, from `100ms` to `5m`."),
};
