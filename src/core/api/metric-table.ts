// Defines the name, help text and labels of every metric that Outlast exports. Tests verify that
// docs/how-to/monitoring.md lists the same metrics and that the alert rules use no others (test/failover/alerts). Names include
// their unit. Those ending in _total are counters that reset when the process starts, and all others are gauges.
export interface MetricDefinition {
  readonly help: string;
  /** Agent metrics also have the label `site`. */
  readonly labels: readonly string[];
  /**
   * The exporter: "agent" is GET /metrics on each site's agent, "workload" is `outlast status --listen`, "backup"
   * is `outlast backup status --listen`, "balancer" is GET /metrics on each DNS server and gateway, and "tunnel" is
   * GET /metrics on each member of the tunnel.
   * "status" is both of the `--listen` exporters. "proof" is `outlast status --listen` for a file with `spec.proof`, and
   * "watch" is `outlast watch --listen`.
   */
  readonly exporter: "status" | "agent" | "workload" | "backup" | "balancer" | "tunnel" | "proof" | "watch";
}

const agent = (help: string, ...labels: string[]): MetricDefinition => ({ help, labels, exporter: "agent" });
const workload = (help: string, ...labels: string[]): MetricDefinition => ({
  help,
  labels,
  exporter: "workload",
});
const backup = (help: string): MetricDefinition => ({ help, labels: [], exporter: "backup" });
const balancer = (help: string, ...labels: string[]): MetricDefinition => ({
  help,
  labels,
  exporter: "balancer",
});
const tunnel = (help: string, ...labels: string[]): MetricDefinition => ({
  help,
  labels: ["member", ...labels],
  exporter: "tunnel",
});

const proof = (help: string): MetricDefinition => ({
  help,
  labels: ["type", "test", "environment", "data"],
  exporter: "proof",
});

const watch = (help: string): MetricDefinition => ({ help, labels: ["name"], exporter: "watch" });

export const METRICS = {
  outlast_problem: {
    help: "1 for each problem that the workload, its backups, the balancer, the tunnel, a volume, the proof records or a watcher have now. The severity is failing, unknown or warning",
    labels: ["subject", "code", "severity", "place"],
    exporter: "status",
  },
  outlast_proof_passed: proof(
    "1 if the latest attempt of this restore test, rehearsal or drill passed, and no earlier failure awaits its retest",
  ),
  outlast_proof_age_seconds: proof(
    "Seconds since this restore test, rehearsal or drill last passed; absent if it never has",
  ),
  outlast_watch_available: watch("1 if the watcher's latest write succeeded; absent during a gap"),
  outlast_watch_available_seconds_total: watch("Observed time in which writes succeeded"),
  outlast_watch_unavailable_seconds_total: watch("Observed time in which writes failed"),
  outlast_watch_incidents_total: watch("Incidents that the watcher has recorded"),
  outlast_watch_lost_writes_total: watch("Acknowledged writes of the watcher that were lost"),
  outlast_able_to_commit: agent("1 if this site can commit writes"),
  outlast_member_up: agent("1 if this site's database answers its agent"),
  outlast_member_in_contact: agent(
    "1 if this site's database has a quorum, streams from the primary, or has enough synchronous standbys",
  ),
  outlast_epoch: agent("Current epoch (primary term) as known to this site"),
  outlast_epoch_opened: agent(
    "1 if the primary of the current epoch may accept writes, 0 while a failover is in progress",
  ),
  outlast_is_primary: agent("1 if this site is the primary of the latest epoch that it knows"),
  outlast_fence_open: agent("1 if this site's fence is open, so that clients can write"),
  outlast_lease_age_seconds: agent("Seconds since this agent last saw a renewal of the primary's lease"),
  outlast_lease_lifetime_seconds: agent("Lease TTL in seconds, counted from when a renewal is sent"),
  outlast_lease_lapses_total: agent(
    "Number of times that this primary's lease expired and its fence blocked clients",
  ),
  outlast_store_member_in_contact: agent(
    "1 if this site's member of the consensus store is in contact with a quorum",
  ),
  outlast_store_read_age_seconds: agent("Seconds since this agent last read the consensus store"),
  outlast_synchronous_standbys: agent("Number of synchronous standbys recorded in the consensus store"),
  outlast_synchronous_standbys_needed: agent("Synchronous standbys required per commit"),
  outlast_synchronous_standbys_spare: agent(
    "Number of streaming synchronous standbys beyond those required per commit",
  ),
  outlast_standby_streaming: agent("1 if the standby streams from this primary", "standby"),
  outlast_standby_lag_bytes: agent(
    "Replication lag of the standby in bytes (MariaDB: transactions), by its flush position",
    "standby",
  ),
  outlast_standby_lag_seconds: agent(
    "Replication lag of the standby in seconds: upper bound on the age of the oldest write that it lacks",
    "standby",
  ),
  outlast_standby_sync_age_seconds: agent("Seconds since the standby was last fully caught up", "standby"),
  outlast_cancelled_commits_total: agent(
    "Commits cancelled while waiting for a synchronous standby; the client saw success, but they may exist only on this primary",
  ),
  outlast_paused: agent("1 if automatic failover is paused"),
  outlast_distrusts_store: agent(
    "1 if this agent has suspended all cluster actions, because its site is fenced or the consensus store was replaced or rolled back",
  ),
  outlast_workflow_running: agent("1 if a workflow, such as a failover or switchover, is running"),
  outlast_database_bytes: agent("Size of this site's etcd database file in bytes", "database"),
  outlast_database_in_use_bytes: agent("Bytes in use in this site's etcd database file", "database"),
  outlast_database_quota_bytes: agent(
    "Space quota of this site's etcd in bytes; at this size etcd rejects writes",
    "database",
  ),
  outlast_database_full: agent("1 if this site's etcd reports the NOSPACE alarm for any member", "database"),
  outlast_certificate_end_timestamp_seconds: agent(
    "Unix time at which this site's certificate or its CA certificate expires, whichever is earlier",
  ),
  outlast_phase: workload("1 for the current phase of the workload", "phase"),
  outlast_condition: workload("1 for the current status of each condition", "type", "status"),
  outlast_condition_age_seconds: workload("Seconds since the condition last changed (lower bound)", "type"),
  outlast_as_promised: workload(
    "1 for the current answer (yes, no or unknown) to whether the workload is healthy and meets its objectives",
    "answer",
  ),
  outlast_survivable_failures: workload(
    "Number of further failures that the workload is certain to tolerate",
    "domain",
  ),
  outlast_survivable_failures_at_most: workload(
    "Number of further failures tolerated if every site in an unknown state is healthy",
    "domain",
  ),
  outlast_survivable_failures_promised: workload(
    "Number of failures that the plan's objectives require the workload to tolerate",
    "domain",
  ),
  outlast_workload_epoch: workload("Latest epoch that any agent has read"),
  outlast_lag_bytes: workload(
    "Replication lag in bytes (MariaDB: transactions) of the most advanced standby (active/active: of the site furthest behind)",
  ),
  outlast_lag_seconds: workload(
    "Replication lag in seconds of the most advanced standby (active/active: of the site furthest behind)",
  ),
  outlast_lag_bound_seconds: workload(
    "Maximum acceptable replication lag in seconds: the RPO objective, or 10 with synchronous replication",
  ),
  outlast_last_sync_timestamp_seconds: workload(
    "Unix time at which the standby of outlast_lag_seconds was last fully caught up",
  ),
  outlast_site_answers: workload("1 if the site's agent answers", "place"),
  outlast_can_take_over: workload("1 for a standby that has recently passed every readiness check", "place"),
  outlast_disagreements: workload(
    "Number of disagreements between agents about the epoch, the primary or the consensus store",
  ),
  outlast_step_running: workload("1 for the running workflow and its current step", "workflow", "step"),
  outlast_backups: backup("Number of restorable backups"),
  outlast_backup_age_seconds: backup(
    "Current RPO of the backups: seconds since the latest recoverable point in time",
  ),
  outlast_backup_recovery_point_seconds: backup("RPO objective of the backups in seconds"),
  outlast_backup_proof_age_seconds: backup("Seconds since a backup was last verified by a restore"),
  outlast_backup_proof_interval_seconds: backup("Interval between restore tests in seconds"),
  outlast_balancer_route_share_ratio: balancer(
    "Share of the region's clients that is routed to the site",
    "region",
    "place",
  ),
  outlast_balancer_route_held: balancer(
    "1 if the region keeps its last route because no better one is known",
    "region",
  ),
  outlast_balancer_site_up: balancer(
    "1 if the observers agree that the site is up, in a plan without a workload",
    "place",
  ),
  outlast_balancer_failed_addresses: balancer(
    "Number of the site's target addresses that fail the health check, in a plan without a workload",
    "place",
  ),
  outlast_balancer_target_lookup_failures_total: balancer(
    "Number of lookups of the site's target host name that got no answer from the resolver",
    "place",
  ),
  outlast_balancer_dns_queries_total: balancer(
    "DNS messages received, including malformed ones",
    "transport",
  ),
  outlast_balancer_dns_responses_total: balancer("DNS responses, by response code", "rcode"),
  outlast_balancer_dns_problems_total: balancer(
    "Problems caused by DNS clients (malformed, refused, rate_limited, tcp_idle, tcp_evicted) or in the server (socket_error, internal_error, worker_failed, cookie_secret)",
    "kind",
  ),
  outlast_balancer_dns_workers: balancer("Threads that are answering UDP queries"),
  outlast_balancer_report_age_seconds: balancer(
    "Seconds since the DNS server received the region's latest health report. `observer` is set if a DNS server sent it",
    "region",
    "observer",
  ),
  outlast_balancer_round_trip_seconds: balancer(
    "Median duration of this balancer's last health checks of the site, if the plan measures latency",
    "place",
  ),
  outlast_balancer_return_share_ratio: balancer(
    "Part of its share that the site may have, while it is drained or in a gradual return",
    "place",
  ),
  outlast_balancer_geography_ok: balancer("1 if the current version of the geography file is in use"),
  outlast_balancer_geography_outdated: balancer(
    "1 if the geography data in use is older than the plan's maximumAge",
  ),
  outlast_balancer_site_drained: balancer("1 if an operator has drained the site", "place"),
  outlast_balancer_drain_log_pending: balancer(
    "1 if the other balancer has not confirmed that it has this balancer's drain log",
    "place",
  ),
  outlast_balancer_drain_log_saved: balancer("1 if the drain log would survive a restart of this balancer"),
  outlast_balancer_provider_published: balancer(
    "1 if the DNS server has verified that the DNS provider serves its current route",
    "provider",
  ),
  outlast_balancer_provider_updates_total: balancer(
    "Updates that the DNS server has made at the DNS provider",
    "provider",
  ),
  outlast_balancer_provider_failures_total: balancer(
    "Failed attempts to verify or update the DNS provider's records, by error code",
    "provider",
    "code",
  ),
  outlast_tunnel_active: tunnel("1 unless a newer instance of this member has replaced this one"),
  outlast_tunnel_healthy: tunnel(
    "1 if this member has no problem of its own, such as an unreadable secret or an overdue key",
  ),
  outlast_tunnel_key_age_seconds: tunnel("Seconds since this member's WireGuard key was generated"),
  outlast_tunnel_link_up: tunnel(
    "1 if probes of the full MTU return from the peer through the tunnel, and the peer accepts this member's secret",
    "peer",
  ),
  outlast_tunnel_link_round_trip_seconds: tunnel("Round-trip time of the latest probe in seconds", "peer"),
  outlast_tunnel_link_received_bytes_total: tunnel(
    "Bytes received from the peer; resets with the peer's key",
    "peer",
  ),
  outlast_tunnel_link_sent_bytes_total: tunnel("Bytes sent to the peer; resets with the peer's key", "peer"),
} as const satisfies Record<string, MetricDefinition>;

export type MetricName = keyof typeof METRICS;
