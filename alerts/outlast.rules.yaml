# Alerts for each way in which a workload can lose redundancy or miss its objectives. Metrics and scrape jobs:
# docs/how-to/monitoring.md. Every rule has `summary` (what happened) and `next` (what to do). test/failover/alerts checks that each one fires and clears.
groups:
  - name: outlast-sites
    rules:
      - alert: OutlastAgentDown
        expr: up{job="outlast-agent"} == 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The agent at {{ $labels.instance }} does not answer
          next: Check that the site is reachable and that 'outlast agent' is running. Until then, its database is not supervised and cannot be promoted.
      - alert: OutlastStatusDown
        expr: up{job="outlast-status"} == 0
        for: 2s
        labels: { severity: warning }
        annotations:
          summary: The status exporter is down, so the workload's objectives are not monitored
          next: Restart 'outlast status -f PLAN --listen ADDRESS:PORT' on a host that Prometheus can reach.
      - alert: OutlastMemberDown
        expr: outlast_member_up == 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The database on {{ $labels.site }} does not answer
          next: Check member.log in the agent's data directory, and run 'outlast status'. The agent restarts the database automatically if it can.
      - alert: OutlastMemberCutOff
        expr: outlast_member_up == 1 and outlast_member_in_contact == 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The database on {{ $labels.site }} is running, but has no quorum or replication connection
          next: Check for a network partition between the sites, then run 'outlast status'.
      - alert: OutlastNoSpareMember
        expr: >-
          (sum by (workload) (outlast_member_in_contact) unless on (workload) outlast_store_member_in_contact)
          <= floor(count by (workload) (up{job="outlast-agent"}) / 2) + 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "One more member failure loses the quorum: {{ $value }} members are in contact"
          next: Restore the missing member or its site before taking anything else down. 'outlast status' shows which one is missing.
  - name: outlast-replication
    rules:
      - alert: OutlastStandbyNotStreaming
        expr: outlast_standby_streaming == 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: Standby {{ $labels.standby }} is not streaming from the primary
          next: Check that its site, agent and database are running. It rejoins automatically, with a rewind or a reseed if its timeline has diverged.
      - alert: OutlastNoSpareStandby
        expr: outlast_synchronous_standbys_spare < 1 and outlast_synchronous_standbys_needed > 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "Primary {{ $labels.site }} has no spare synchronous standby: one more failure blocks commits"
          next: Restore the missing standby. Do not switch over or restart anything until it is streaming.
      - alert: OutlastLagOverBound
        expr: outlast_standby_lag_seconds > on (workload) group_left () max by (workload) (outlast_lag_bound_seconds)
        for: 2s
        labels: { severity: warning }
        annotations:
          summary: The replication lag of {{ $labels.standby }} is {{ $value | humanizeDuration }}, above the plan's limit
          next: Check the standby's network link and disk. A failover to it now would lose that much data (RPO), or wait for it to catch up.
  - name: outlast-store
    rules:
      - alert: OutlastStoreMemberDown
        expr: outlast_store_member_in_contact == 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The consensus store (etcd) member on {{ $labels.site }} is not in contact with a quorum
          next: Check store/member.log in that agent's data directory, and the site's disk and network.
      - alert: OutlastStoreNoSpareMember
        expr: >-
          sum by (workload) (outlast_store_member_in_contact)
          <= floor(count by (workload) (up{job="outlast-agent"}) / 2) + 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "One more consensus store member failure stops lease renewals: {{ $value }} members are in contact"
          next: Restore the missing member or its site first. Without a quorum, no failover is possible, and writes stop if a data site is down.
      - alert: OutlastStoreNotRead
        expr: outlast_store_read_age_seconds > 3
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The agent on {{ $labels.site }} has not read the consensus store for {{ $value | humanizeDuration }}
          next: If this fires for all agents, the store has lost its quorum. Otherwise, check for a network partition that isolates this site.
      - alert: OutlastStoreDistrusted
        expr: outlast_distrusts_store == 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "The agent on {{ $labels.site }} has suspended all cluster actions: its site is fenced, or the consensus store was replaced or rolled back"
          next: Run 'outlast status' for the cause. If an operator fenced the site, run 'outlast unfence'. If the store was restored, check the sites' epochs before you unfence.
  - name: outlast-space
    rules:
      - alert: OutlastDatabaseFull
        expr: max by (workload, database) (outlast_database_full) == 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The {{ $labels.database }} etcd has reached its space quota and rejects all writes
          next: Run 'outlast store free-space' to compact old revisions, defragment the members and clear the NOSPACE alarm.
      - alert: OutlastDatabaseFillsUp
        expr: >-
          outlast_database_in_use_bytes > 0.8 * outlast_database_quota_bytes
          or outlast_database_bytes > 0.95 * outlast_database_quota_bytes
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.database }} etcd on {{ $labels.site }} holds {{ $value | humanize1024 }}B and is close to its space quota
          next: Run 'outlast status' to see whether keys must be deleted or 'outlast store free-space' is enough.
  - name: outlast-certificates
    rules:
      - alert: OutlastCertificateEndsSoon
        expr: outlast_certificate_end_timestamp_seconds - time() < 30 * 86400
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.site }} expires in {{ $value | humanizeDuration }}, after which the other sites reject its connections
          next: Run 'outlast certificates renew' and copy the new files to that site. They take effect without a restart.
  - name: outlast-primaryship
    rules:
      - alert: OutlastNobodyCanCommit
        expr: >-
          (sum by (workload) (outlast_able_to_commit) or sum by (workload) (up{job="outlast-agent"}) * 0) == 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: No site can commit writes
          next: "Run 'outlast status' for the cause on each site. If the plan has 'trigger: human', run 'outlast failover'."
      - alert: OutlastLeaseNotRenewed
        expr: outlast_lease_age_seconds > outlast_lease_lifetime_seconds and outlast_store_read_age_seconds < 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.site }} can read the consensus store, but has seen no renewal of the primary's lease for {{ $value | humanizeDuration }}"
          next: The primary's agent is down or has stopped renewing, and no standby was promoted. 'outlast status' shows whether automatic failover is paused or a manual failover is required.
      - alert: OutlastPrimaryFenceClosed
        expr: >-
          (outlast_is_primary == 1 and outlast_epoch_opened == 1 and outlast_fence_open == 0)
          and on (workload, site) (outlast_epoch == on (workload) group_left () max by (workload) (outlast_epoch))
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.site }} is the primary, but its fence is blocking clients"
          next: "Run 'outlast status': the agent cannot renew its lease, or the database cannot commit. If this persists, run 'outlast failover'."
      - alert: OutlastTwoFencesOpen
        expr: sum by (workload) (outlast_fence_open) > 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "Split brain: more than one site accepts writes"
          next: Fence one of the sites immediately ('outlast fence --site SITE', or disconnect its network), and keep both sites' data and logs for analysis.
      - alert: OutlastEpochsDisagree
        expr: outlast_epoch < on (workload) group_left () max by (workload) (outlast_epoch)
        for: 2s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.site }} is at epoch {{ $value }}, which is out of date"
          next: The site is partitioned or its agent is hung, so the roles that it reports are stale. Check its network and its agent.
      - alert: OutlastTakeoverStuck
        expr: min by (workload) (outlast_epoch_opened) == 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: A failover has been in progress for 10 s
          next: Run 'outlast status' to see which site coordinates it, and whether it is waiting for sites to report their log position or for standbys to connect.
      - alert: OutlastPausedTooLong
        expr: max by (workload) (outlast_paused) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Automatic failover has been paused for 15 minutes, so a site failure requires a manual failover
          next: Run 'outlast resume' when the maintenance is finished.
      - alert: OutlastWorkflowTooLong
        expr: max by (workload) (outlast_workflow_running) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A workflow has been running for 10 minutes
          next: Run 'outlast status' to see its current step. The agents' logs show what that step is waiting for.
  - name: outlast-promises
    rules:
      - alert: OutlastPromiseNotKept
        expr: outlast_survivable_failures_at_most < outlast_survivable_failures_promised
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The workload would not tolerate the loss of one more {{ $labels.domain }}, which its objectives require
          next: Run 'outlast status' to see which standbys, consensus store members or sites are missing, and restore them first.
      - alert: OutlastPromiseUnknown
        expr: >-
          outlast_survivable_failures < outlast_survivable_failures_promised
          and outlast_survivable_failures_at_most >= outlast_survivable_failures_promised
        for: 2s
        labels: { severity: warning }
        annotations:
          summary: It is unknown whether the workload would tolerate the loss of one more {{ $labels.domain }}
          next: An agent does not answer. Find out why; its database may still be healthy.
      - alert: OutlastNotProtected
        expr: outlast_condition{type="Protected",status="False"} == 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: One more failure of a kind that the plan must tolerate would lose acknowledged writes or the quorum
          next: Run 'outlast status' to see the current RPO and the missing standbys or members.
      - alert: OutlastPeerNotReady
        expr: outlast_condition{type="PeerReady",status="False"} == 1
        for: 2s
        labels: { severity: warning }
        annotations:
          summary: No other site is ready for a failover
          next: "Run 'outlast status' for the cause: failover is paused, a readiness check fails, no standby is caught up, or the consensus store has no quorum without the primary's site."
      - alert: OutlastReadinessNotVerified
        expr: outlast_condition{type="PeerReady",status="Unknown"} == 1
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: Failover readiness has not been verified recently
          next: Run 'outlast status'; it names the site whose agent does not answer or whose checks do not finish.
  - name: outlast-balancers
    rules:
      - alert: OutlastBalancerDown
        expr: up{job="outlast-balancer"} == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: The balancer at {{ $labels.instance }} does not answer
          next: Check outlast-balancer.service on that host. Until it runs, the site answers no DNS queries and updates no DNS provider.
      - alert: OutlastDnsProviderFailing
        # Longer than Route 53 may take to complete a change.
        expr: outlast_balancer_provider_published == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The DNS provider {{ $labels.provider }} does not serve the route of {{ $labels.instance }}, or that site cannot update it
          next: Run 'outlast status' for the cause and the remedy. Until then, clients may not follow a failover.
      - alert: OutlastSiteDrained
        expr: max by (workload, place) (outlast_balancer_site_drained) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Site {{ $labels.place }} has been drained for 15 minutes, and gets only the clients that no other site can serve
          next: Run 'outlast route enable SITE' when the maintenance is finished. 'outlast route' shows who drained it, and why.
  - name: outlast-tunnel
    rules:
      - alert: OutlastTunnelDown
        expr: up{job="outlast-tunnel"} == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: The tunnel process at {{ $labels.instance }} does not answer
          next: Run 'outlast eastwest status', and check outlast-eastwest.service on that host. Until it runs, that member learns no new keys or addresses of its peers.
      - alert: OutlastTunnelLinkDown
        # Only the names of gateways and hosts contain a slash.
        expr: outlast_tunnel_link_up{peer!~".*/.*"} == 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: The tunnel from {{ $labels.member }} to site {{ $labels.peer }} is down or degraded
          next: Run 'outlast eastwest status' for the cause and the remedy.
      - alert: OutlastTunnelGatewayLinkDown
        # A plan lists gateways that may never be deployed. Nothing has been received from those.
        expr: outlast_tunnel_link_up{peer=~"gateway/.*"} == 0 and outlast_tunnel_link_received_bytes_total > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The tunnel from {{ $labels.member }} to {{ $labels.peer }} is down or degraded
          next: Run 'outlast eastwest status' for the cause and the remedy. Until then, that gateway's clients cannot reach this site.
      - alert: OutlastTunnelProblem
        expr: outlast_tunnel_healthy == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Tunnel member {{ $labels.member }} has been replaced, has an overdue key, or cannot use its interface, secret or volume
          next: Run 'outlast eastwest status' for the cause and the remedy.
  - name: outlast-backups
    rules:
      - alert: OutlastBackupLate
        expr: outlast_backup_age_seconds > outlast_backup_recovery_point_seconds
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The backups do not meet their RPO objective
          next: Run 'outlast backup status' to see the current RPO. Check that 'outlast backup run' is running, and read its log.
      - alert: OutlastNoBackup
        expr: outlast_backups == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: There is no restorable backup
          next: "Check that 'outlast backup run' is running, and read its log: it takes the first backup."
      - alert: OutlastBackupNotProven
        expr: >-
          outlast_backup_proof_age_seconds > 1.5 * outlast_backup_proof_interval_seconds
          or (outlast_backup_proof_interval_seconds unless outlast_backup_proof_age_seconds)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The restore test is overdue, so the backups are not known to be restorable
          next: Run 'outlast restore' to test one now. The log of 'outlast backup run' shows why its restore tests fail.
      - alert: OutlastBackupStatusDown
        expr: up{job="outlast-backups"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The backup exporter is down or too slow, so the backups are not monitored
          next: Restart 'outlast backup status -f PLAN --listen ADDRESS:PORT', and run 'outlast backup status' to see whether the repository responds.
  # From 'outlast status --listen', for a plan or a rehearsal file with spec.proof (docs/how-to/schedule.md).
  - name: outlast-proofs
    rules:
      - alert: OutlastProofFailed
        expr: outlast_problem{code="PROOF_FAILED",severity="failing"} == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: The {{ $labels.place }} failed, and has not passed since
          next: Read its report or log, remove the cause, and run it again.
      - alert: OutlastProofOverdue
        expr: outlast_problem{code="PROOF_OVERDUE"} == 1
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.place }} is overdue
          next: Run it now. Check its timer with 'systemctl list-timers', or the log of 'outlast backup run'.
      - alert: OutlastProofOutdated
        expr: outlast_problem{code="PROOF_OUTDATED"} == 1
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.place }} last passed before a change of plan or engine version
          next: Run it again. 'outlast status' prints what has changed.
  # Every problem that a status lists fires one of these, whether or not a rule above describes it too.
  - name: outlast-problems
    rules:
      - alert: OutlastProblem
        expr: outlast_problem{severity="failing"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The status of the {{ $labels.subject }} is failing: {{ $labels.code }}"
          next: Run 'outlast status' or 'outlast backup status'; it prints the cause and the remedy.
      - alert: OutlastCheckNotRun
        expr: outlast_problem{severity="unknown"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The status of the {{ $labels.subject }} is unknown, because a check cannot run: {{ $labels.code }}"
          next: Run 'outlast status' or 'outlast backup status'; it prints the cause and the remedy.
      - alert: OutlastWarning
        expr: outlast_problem{severity="warning"} == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The status of the {{ $labels.subject }} has had a warning for 30 minutes: {{ $labels.code }}"
          next: Run 'outlast status' or 'outlast backup status'; it prints the cause and the remedy.
