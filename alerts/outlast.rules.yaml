# One alert for every way in which a workload loses redundancy, or serves less than its plan promises. Metrics and scrape jobs:
# docs/status.md. Every rule has `summary` (what is so) and `next` (what to do). test/alerts holds what makes each fire, and clear.
groups:
  - name: outlast-sites
    rules:
      - alert: OutlastAgentDown
        expr: up{job="outlast-agent"} == 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The agent at {{ $labels.instance }} does not answer
          next: See whether its site is reached and 'outlast agent' runs there; until then nobody supervises, fences or takes over there.
      - alert: OutlastStatusDown
        expr: up{job="outlast-status"} == 0
        for: 2s
        labels: { severity: warning }
        annotations:
          summary: Nobody joins the agents' answers, so promises are not watched
          next: Start 'outlast status -f PLAN --listen ADDRESS:PORT' again where Prometheus reaches it.
      - alert: OutlastMemberDown
        expr: outlast_member_up == 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The engine's member at {{ $labels.site }} does not answer
          next: Read member.log in the agent's data folder, and 'outlast status'; the agent restarts it by itself when it can.
      - alert: OutlastMemberCutOff
        expr: outlast_member_up == 1 and outlast_member_in_contact == 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The member at {{ $labels.site }} runs and has nobody to commit or stream with
          next: Look at the links between the sites, then at 'outlast status'.
      - alert: OutlastNoSpareMember
        expr: >-
          (sum by (workload) (outlast_member_in_contact) unless on (workload) outlast_store_member_in_contact)
          <= floor(count by (workload) (up{job="outlast-agent"}) / 2) + 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "One more member lost and there is no majority: {{ $value }} are in contact"
          next: Bring the missing member or its site back before anything else is taken down; 'outlast status' names it.
  - name: outlast-replication
    rules:
      - alert: OutlastStandbyNotStreaming
        expr: outlast_standby_streaming == 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: Nothing arrives at the standby {{ $labels.standby }}
          next: See that its site, agent and member run; it is attached again by itself, by rewinding or a new copy where its history asks for it.
      - alert: OutlastNoSpareStandby
        expr: outlast_synchronous_standbys_spare < 1 and outlast_synchronous_standbys_needed > 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "No synchronous standby to spare at primary {{ $labels.site }}: one more lost and commits wait"
          next: Bring the missing standby back; switch nothing over and restart nothing until it streams.
      - alert: OutlastLagOverBound
        expr: outlast_standby_lag_seconds > on (workload) group_left () max by (workload) (outlast_lag_bound_seconds)
        for: 2s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.standby }} lacks writes of the last {{ $value | humanizeDuration }}, more than the plan counts on"
          next: Look at the link to it and at its disk; a failover to it now would lose that much, or wait for it.
  - name: outlast-store
    rules:
      - alert: OutlastStoreMemberDown
        expr: outlast_store_member_in_contact == 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The store's member at {{ $labels.site }} is not in contact with a majority
          next: Read store/member.log in the agent's data folder there, and look at its disk and links.
      - alert: OutlastStoreNoSpareMember
        expr: >-
          sum by (workload) (outlast_store_member_in_contact)
          <= floor(count by (workload) (up{job="outlast-agent"}) / 2) + 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "One more member of the store lost and no lease can be renewed: {{ $value }} are in contact"
          next: Bring the missing member or its site back first; without a majority the primary fences itself.
      - alert: OutlastStoreNotRead
        expr: outlast_store_read_age_seconds > 3
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The agent at {{ $labels.site }} has not read the store for {{ $value | humanizeDuration }}
          next: If all agents say so the store has no majority, else this site is cut off from it.
      - alert: OutlastStoreDistrusted
        expr: outlast_distrusts_store == 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: The agent at {{ $labels.site }} acts on nothing any more, its site is fenced or the store is not the one it knew
          next: "'outlast status' says why; if a person fenced it, 'outlast unfence' ends it, and a restored store needs one to look first."
  - name: outlast-space
    rules:
      - alert: OutlastDatabaseFull
        expr: max by (workload, database) (outlast_database_full) == 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "The etcd of the {{ $labels.database }} is full and refuses every write"
          next: "'outlast store free-space' gives up old revisions, writes the databases anew and lets writes in again."
      - alert: OutlastDatabaseFillsUp
        expr: >-
          outlast_database_in_use_bytes > 0.8 * outlast_database_quota_bytes
          or outlast_database_bytes > 0.95 * outlast_database_quota_bytes
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The etcd of the {{ $labels.database }} at {{ $labels.site }} holds {{ $value | humanize1024 }}B and will soon refuse every write"
          next: "'outlast status' says whether live data fills it, so that keys have to go, or 'outlast store free-space' is enough."
  - name: outlast-certificates
    rules:
      - alert: OutlastCertificateEndsSoon
        expr: outlast_certificate_end_timestamp_seconds - time() < 30 * 86400
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.site }} ends in {{ $value | humanizeDuration }}, and its site is let in nowhere then"
          next: "'outlast certificates renew' makes the next one; bring its files to that site, where they count without a restart."
  - name: outlast-primaryship
    rules:
      - alert: OutlastNobodyCanCommit
        expr: >-
          (sum by (workload) (outlast_able_to_commit) or sum by (workload) (up{job="outlast-agent"}) * 0) == 0
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: No site can commit
          next: "'outlast status' says why for each site; where the plan's trigger is human, 'outlast failover' decides."
      - alert: OutlastLeaseNotRenewed
        expr: outlast_lease_age_seconds > outlast_lease_lifetime_seconds and outlast_store_read_age_seconds < 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.site }} has seen no renewal of the lease for {{ $value | humanizeDuration }}, and reads the store"
          next: The primary's agent is gone or gave up, and nobody has taken over; 'outlast status' says whether it is paused or waits for a person.
      - alert: OutlastPrimaryFenceClosed
        expr: >-
          (outlast_is_primary == 1 and outlast_epoch_opened == 1 and outlast_fence_open == 0)
          and on (workload, site) (outlast_epoch == on (workload) group_left () max by (workload) (outlast_epoch))
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.site }} is recorded as primary, and its fence keeps its clients out"
          next: Look at its agent's complaint in 'outlast status' (it can't renew, or its engine gives no proof of life); 'outlast failover' if it stays.
      - alert: OutlastTwoFencesOpen
        expr: sum by (workload) (outlast_fence_open) > 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: Two sites let clients in
          next: Cut one of them off by hand at once ('outlast fence SITE', or its network), and keep both sites' data and logs for an inquiry.
      - alert: OutlastEpochsDisagree
        expr: outlast_epoch < on (workload) group_left () max by (workload) (outlast_epoch)
        for: 2s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.site }} goes by epoch {{ $value }}, which is not the newest"
          next: It is cut off, or its agent hangs; what it says of roles is old. Look at its links.
      - alert: OutlastTakeoverStuck
        expr: min by (workload) (outlast_epoch_opened) == 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: A takeover has been under way for 10 s
          next: "'outlast status' says which site leads it and what it lacks: seals, or standbys that follow."
      - alert: OutlastPausedTooLong
        expr: max by (workload) (outlast_paused) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Takeovers have been paused for 15 minutes, so a lost site waits for a person
          next: "'outlast resume' when the work that it was paused for is over."
      - alert: OutlastWorkflowTooLong
        expr: max by (workload) (outlast_workflow_running) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A workflow has been running for 10 minutes
          next: "'outlast status' names its step; the agents' logs say what that waits for."
  - name: outlast-promises
    rules:
      - alert: OutlastPromiseNotKept
        expr: outlast_survivable_failures_at_most < outlast_survivable_failures_promised
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: "The loss of one more {{ $labels.domain }} would not be survived, and the plan promises it"
          next: "'outlast status' says what is missing: standbys, store members or sites. Bring that back first."
      - alert: OutlastPromiseUnknown
        expr: >-
          outlast_survivable_failures < outlast_survivable_failures_promised
          and outlast_survivable_failures_at_most >= outlast_survivable_failures_promised
        for: 2s
        labels: { severity: warning }
        annotations:
          summary: "Nobody can tell whether the loss of one more {{ $labels.domain }} would be survived"
          next: "An agent does not answer: find out why; its site may be well."
      - alert: OutlastNotProtected
        expr: outlast_condition{type="Protected",status="False"} == 1
        for: 2s
        labels: { severity: critical }
        annotations:
          summary: One failure of those that the plan names would lose acknowledged writes or the right to go on
          next: "'outlast status' names the standbys or members that are missing."
      - alert: OutlastPeerNotReady
        expr: outlast_condition{type="PeerReady",status="False"} == 1
        for: 2s
        labels: { severity: warning }
        annotations:
          summary: No other site can take the primary's place
          next: "'outlast status' says why: paused, a readiness check that fails, no standby in step, or no store majority without the primary's site."
      - alert: OutlastReadinessNotVerified
        expr: outlast_condition{type="PeerReady",status="Unknown"} == 1
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: Failover readiness has not been verified recently
          next: Run 'outlast status'; it names the site whose agent does not answer or whose checks do not finish.
      - alert: OutlastSiteProblem
        expr: outlast_site_problem{severity="blocking"} == 1
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "Site {{ $labels.place }} cannot serve, take over or rejoin: {{ $labels.code }}"
          next: Run 'outlast status'; it prints the cause and the remedy.
      - alert: OutlastSiteWarning
        expr: outlast_site_problem{severity="warning"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Site {{ $labels.place }} needs attention: {{ $labels.code }}"
          next: Run 'outlast status'; it prints the cause and the remedy.
  - name: outlast-backups
    rules:
      - alert: OutlastBackupLate
        expr: outlast_backup_age_seconds > outlast_backup_recovery_point_seconds
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: More would be lost than is promised, if only the backups were left
          next: "'outlast backup status' says how much. See that 'outlast backup run' is at work, and what it says."
      - alert: OutlastNoBackup
        expr: outlast_backups == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: There is no backup
          next: "'outlast backup run' takes the first one: see what it says."
      - alert: OutlastBackupNotProven
        expr: >-
          outlast_backup_proof_age_seconds > 1.5 * outlast_backup_proof_interval_seconds
          or (outlast_backup_proof_interval_seconds unless outlast_backup_proof_age_seconds)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: No backup was restored for longer than is promised, so nobody knows whether one can be
          next: "'outlast restore' tries one now; 'outlast backup run' says why its own trials fail."
