// The warnings and notes that validation and the strategies report for a valid plan. The keys are the rule IDs of
// `outlast check`, so they never change.

interface RemarkRule {
  readonly severity: "warning" | "note";
  readonly summary: string;
  readonly remedy: string;
}

const warning = (summary: string, remedy: string): RemarkRule => ({ severity: "warning", summary, remedy });
const note = (summary: string, remedy: string): RemarkRule => ({ severity: "note", summary, remedy });

export const REMARK_RULES = {
  "region-without-site": warning(
    "A client region has no data site.",
    "correct the region's name, or add a site in that region",
  ),
  "target-in-other-family": warning(
    "A DNS target has another address family than its site, which does not listen on it.",
    "forward that address to the site's address with a proxy, or remove the target",
  ),
  "site-unreachable-from-gateway": warning(
    "Neither a data site nor a gateway has a tunnel endpoint, so they cannot reach each other.",
    "give the site an endpoint, or set spec.regions[].endpoint for those gateways",
  ),
  "endpoint-port-reserved": warning(
    "A tunnel endpoint has the port of the tunnel's own probes, so that member does not start.",
    "use another port, or forward this one to the port of 'outlast eastwest run --listen-port'",
  ),
  "target-shared": warning(
    "Two sites have the same DNS target, so a failover or drain cannot move clients away from it.",
    "give each site its own address or host name",
  ),
  "engine-without-tls": warning(
    "The engine cannot use TLS between its members, and the plan neither has a tunnel nor accepts clear text.",
    "add the tunnel (spec.eastWest), or accept clear text with spec.certificates: none",
  ),
  "health-checks-overlap": warning(
    "The health check timeout is longer than the interval.",
    "lower the timeout, or raise the interval",
  ),
  "health-check-unverified": warning(
    "An HTTPS health check accepts any certificate.",
    "remove verify: false; for a private CA set caFile, and for another name set host",
  ),
  "single-dns-server": warning(
    "A plan without a workload has only one DNS server.",
    "give a second site an address, or add a witness, and install a DNS server there",
  ),
  "dns-ttl-exceeds-rto": warning(
    "Failure detection plus the DNS TTL takes longer than the RTO objective.",
    "lower spec.balancer.dns.ttl, connect clients through the virtual IP, or raise rto",
  ),
  "dns-provider-at-site": warning(
    "The DNS server that receives the updates is at one of the plan's sites.",
    "move the zone's primary server out of the sites, or delegate a zone to the sites' DNS servers",
  ),
  "routing-option-unused": warning(
    "A routing option has no effect with the plan's policy or strategy.",
    "remove the option",
  ),
  "promotable-site-not-routed": warning(
    "The routing policy omits a site that can become the primary.",
    "list every site that can become the primary in primarySecondary, or use policy: latency",
  ),
  "weights-lost-in-dns": warning(
    "Unequal weights have no effect on clients whose resolver rotates its records.",
    "also set spec.balancer.capacity, with which each answer has one site, or connect clients through the virtual IP",
  ),
  "capacity-below-demand": warning(
    "After the loss of one site, the demand exceeds the capacity of the others.",
    "add capacity at the other sites, or accept that they are overloaded during an outage",
  ),
  "drill-budget-below-rto": warning(
    "The downtime budget of server drills is no longer than the RTO objective.",
    "raise failedClientTime above the RTO",
  ),
  "program-ignores-volume": warning(
    "The application's command does not name its data directory on the volume.",
    "pass {data} to the application as its data directory",
  ),
  "program-without-clients": warning(
    "Drills have no commands with which to write and read the application's data.",
    "add clients: { write, read } to spec.workload.program",
  ),
  "unknown-placeholder": warning(
    "A command has a placeholder that is not substituted.",
    "correct or remove the placeholder",
  ),
  "writes-block-after-failure": warning(
    "After the failure in an objective, too few synchronous standbys remain and writes block.",
    "add a data site, or set whenReplicaLost: continue",
  ),
  "rto-excludes-operator": warning(
    "The RTO objective is under a minute, but an operator must decide on the failover.",
    "raise rto to include the operator's response, or use automatic failover",
  ),
  "witness-adds-nothing": warning(
    "A witness makes the number of voters even.",
    "remove the witness, or add another site",
  ),
  "even-member-count": warning(
    "A consensus cluster has an even number of members.",
    "add or remove one site",
  ),
  "election-timeout-too-short": warning(
    "The election timeout is less than ten round trips.",
    "raise electionTimeout, or remove the key",
  ),
  "no-conflict-resolution": warning(
    "Both sites accept writes, and conflicts are not resolved.",
    "set spec.strategy.conflicts: newest-wins",
  ),
  "snapshot-loss-exceeds-rpo": warning(
    "In the worst case, an asynchronous volume loses more than the RPO objective allows.",
    "shorten spec.strategy.interval, or raise rpo",
  ),
  "failover-never-starts": warning(
    "The RPO objective is shorter than the primary's lease, so an automatic failover is always refused.",
    "raise rpo, or use mode: synchronous",
  ),
  "witness-is-candidate": warning(
    "A backup-restore plan lists a witness in `candidates`.",
    "remove the witness from candidates",
  ),
  "volume-too-small": warning(
    "`dataSize` does not fit on the replicated volume.",
    "raise spec.strategy.size, and leave space for logs and growth",
  ),
  "lag-unbounded": note(
    "Nothing limits the lag of asynchronous replication.",
    "set whenBehind to throttle or block if the RPO matters more than the availability of writes",
  ),
  "unprotected-writes": note(
    "Writes continue when too few synchronous standbys remain.",
    "alert on the Protected condition, or set whenReplicaLost: block",
  ),
  "snapshot-loss": note(
    "An asynchronous volume loses the writes since its last snapshot.",
    "watch the age of the latest snapshot with 'outlast status'",
  ),
  "consistency-level": note(
    "States what the engine's consistency level guarantees.",
    "change spec.strategy.level to trade consistency against availability",
  ),
} as const satisfies Record<string, RemarkRule>;

export type RemarkRuleId = keyof typeof REMARK_RULES;
