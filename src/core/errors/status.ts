// Error catalogue entries for the problems that `outlast status` and `outlast backup status` derive themselves.
import type { ErrorEntries } from "./entry.ts";

export const STATUS_ERRORS = {
  ACTION_NEEDED: {
    exitCodes: [],
    meaning: "The workload needs an operator's decision, such as a failback or the rebuild of an index.",
    remedy: "Follow the `next:` lines of `outlast status`.",
  },
  AGENTS_DISAGREE: {
    exitCodes: [],
    meaning:
      "The agents report different epochs, primaries or consensus stores. The newest epoch is authoritative.",
    remedy:
      "If this lasts, check the network between the sites, and the log of the agent that is behind. An agent that does not trust the store needs `outlast unfence`.",
  },
  BACKUP_CHECK_UNFINISHED: {
    exitCodes: [],
    meaning:
      "The search for missing files or unlocked objects in the repository found nothing before its time limit. Large repositories need longer.",
    remedy:
      "Allow more time, as with `--search-timeout 10m`. With `--watch` or `--listen`, a longer search follows automatically.",
  },
  BACKUP_CLOCK_WRONG: {
    exitCodes: [],
    meaning: "The latest restorable point lies in the future, so the age of the backups is unknown.",
    remedy: "Synchronise the clocks of this host, the backup host and the database with NTP.",
  },
  BACKUP_COMPLETENESS_UNKNOWN: {
    exitCodes: [5],
    meaning:
      "Barman Cloud splits a large backup into parts and records no list of them, so only a restore shows that the last one is there. The newest backup has not been restored on this host, its parts have changed since, or the restore could not tell whether a tablespace is complete.",
    remedy:
      "After each backup, run `outlast rehearse` or a restore test, with the same `OUTLAST_STATE` as `outlast backup status`. If a restore reports this code, run `pg_amcheck` on a restored copy, or take a new backup.",
  },
  BACKUP_NAME_SHARED: {
    exitCodes: [],
    meaning:
      "Two database clusters are backed up under one workload name, so the backups of one would hide that those of the other have stopped.",
    remedy:
      "Give each its own --workload, and remove the wrong one's backups with `outlast backup expire --cluster ID`.",
  },
  BACKUP_SLOT_RELEASED: {
    exitCodes: [],
    meaning:
      "The WAL archiver's replication slot no longer retains WAL, because it held more than the disk had free or exceeded `max_slot_wal_keep_size`. Points in time between the end of the archive and the next base backup may not be restorable.",
    remedy:
      "Start the backup scheduler, or read its log. It creates the slot again, and takes a base backup if WAL is missing. If you no longer take backups, drop the slot `outlast_backup`.",
  },
  BACKUP_UNTRUSTED: {
    exitCodes: [1, 5],
    meaning:
      "A restore depends on a backup that may give wrong data: an incremental backup from PostgreSQL before 17.12 or 18.7, or a pgBackRest backup with page checksum errors. Either no earlier backup reaches the target through the WAL archive, or `--backup` selected this one by its ID.",
    remedy:
      "Take a new full backup. If you must restore from the untrusted one, run `pg_amcheck` and check the data before you rely on it.",
  },
  APPLICATION_NOT_PROTECTED: {
    exitCodes: [],
    meaning: "A condition of an ApplicationBackup is not true, or its status is out of date.",
    remedy: "Run `kubectl describe applicationbackup`, whose conditions have the cause and the remedy.",
  },
  BACKUP_RPO_EXCEEDED: {
    exitCodes: [],
    meaning: "The latest restorable point is older than the RPO objective allows.",
    remedy: "Check that `outlast backup run` is running, and read its log.",
  },
  BACKUP_TEST_OVERDUE: {
    exitCodes: [],
    meaning: "Restore tests are scheduled, but none has passed within one and a half intervals.",
    remedy: "Read the log of `outlast backup run`, or test a backup now with `outlast restore`.",
  },
  BASE_BACKUP_OVERDUE: {
    exitCodes: [],
    meaning:
      "The archive is current, but two scheduled base backups have not completed. A restore has more and more log to replay.",
    remedy: "Read the log of `outlast backup run`, or run `outlast backup now`, which reports the cause.",
  },
  DNS_ANSWER_WRONG: {
    exitCodes: [],
    meaning:
      "A DNS server does not answer a query for the plan's host name, or answers with an address that the plan does not list.",
    remedy:
      "Check that UDP port 53 is open, that no other DNS server uses the address, and that the balancer runs the current plan.",
  },
  APPLICATION_NOT_READY: {
    exitCodes: [],
    meaning:
      "A DNS server answers an application's host name with a Kubernetes cluster in which the application has no ready pod or an unreachable address, because no healthier cluster runs it.",
    remedy:
      "Start or repair the application's pods or load balancer in that cluster, or switch over to a site where it is ready.",
  },
  DNS_PORT_BLOCKED: {
    exitCodes: [],
    meaning:
      "A DNS server is running, but queries to its port 53 fail over UDP or TCP, from another site or from this machine. Resolvers need TCP after a truncated response.",
    remedy:
      "Open UDP and TCP port 53 to the clients' resolvers, the other sites and the machines that run `outlast status`, also in any security group. If it is open, check the outbound rules of the querying site, and that no NAT rule redirects the port to another DNS server.",
  },
  DNS_PORT_UNCHECKED: {
    exitCodes: [],
    meaning:
      "No other DNS server has been able to test a DNS server's port 53, so a firewall may be blocking it. This is normal for a few seconds after a start, and on a DNS server whose plan has no other one.",
    remedy:
      "Repeat the command, on another machine if the plan has one DNS server. If this lasts, check that the balancers may connect to port 7500 of each other.",
  },
  FAILOVER_NOT_READY: {
    exitCodes: [],
    meaning:
      "The condition PeerReady is false or unknown: the workload might not continue without the primary's site.",
    remedy:
      "Run `outlast status`, and correct the problems that it lists for the standbys and the consensus store.",
  },
  FAILOVER_PAUSED: {
    exitCodes: [],
    meaning: "Automatic failover is paused, so a site failure requires a manual failover.",
    remedy: "Run `outlast resume` when the maintenance is finished.",
  },
  FAULT_TOLERANCE_LOW: {
    exitCodes: [],
    meaning:
      "The workload would not, or might not, survive one more failure of a kind that its objectives name.",
    remedy:
      "Bring the missing standbys, consensus store members or sites back before you take anything else down.",
  },
  HEALTH_REPORT_MISSING: {
    exitCodes: [],
    meaning:
      "A balancer's health reports do not reach every DNS server, so the servers may route differently.",
    remedy:
      "Check that the balancers may connect to port 7500 of each other, and that all use the same plan.",
  },
  LAST_DRILL_FAILED: {
    exitCodes: [],
    meaning:
      "A drill of the plan missed its objectives and has not passed since, or the plan's newest drill was aborted.",
    remedy: "Read its report with `outlast report`, correct the cause, and run the drill again.",
  },
  OBJECT_LOCK_ENDING: {
    exitCodes: [1],
    meaning:
      "The bucket uses S3 Object Lock, but objects that the backups need are unlocked or will be soon, or their locks could not be renewed.",
    remedy:
      "Give the credentials the policy in the backup guide and the bucket a default retention, then run `outlast backup now`.",
  },
  REPAIR_PENDING: {
    exitCodes: [],
    meaning:
      "A site's Cassandra node has started, and its agent has not repaired the replicas since. The node may have writes that no other site has, and that no hint will deliver.",
    remedy:
      "Bring all sites online. The agent runs the repair by itself once the node has received its hints.",
  },
  ROUTES_DIFFER: {
    exitCodes: [],
    meaning:
      "Two DNS servers send the same clients to different sites. This is normal for a moment after a change.",
    remedy: "If this lasts, compare the reasons that `outlast route --from SITE` shows.",
  },
  S3_CREDENTIALS_MISSING: {
    exitCodes: [3],
    meaning:
      "No credentials for the S3 bucket were found in the environment, a credentials file, a profile, a web identity token, or a container or instance role.",
    remedy: "Give the credentials with --credentials-file, or attach a role to this host or pod.",
  },
  TARGET_DOWN: {
    exitCodes: [],
    meaning:
      "A site's targets, or one of its addresses, fail the balancer's health check from at least one observer, or errors have stopped its gradual return.",
    remedy:
      "Check the application at that site, and the path to it from the observer that the message names.",
  },
  TARGET_UNCHECKED: {
    exitCodes: [],
    meaning: "No observer probes one of a site's addresses, or its last check failed too recently to count.",
    remedy:
      "Repeat the command. If this lasts, give a DNS server a route to that address, or remove it from the targets.",
  },
  WORKLOAD_UNAVAILABLE: {
    exitCodes: [],
    meaning: "The condition Available is false or unknown: no site is known to accept writes from clients.",
    remedy: "Run `outlast status` for the cause at each site, and follow its `next:` lines.",
  },
  WORKLOAD_UNHEALTHY: {
    exitCodes: [],
    meaning:
      "The workload is not known to be healthy, for example because a former primary's fence is still open.",
    remedy: "Run `outlast status`, and read its disagreements and `next:` lines.",
  },
  WRITES_UNPROTECTED: {
    exitCodes: [],
    meaning:
      "The condition Protected is false or unknown: a failure that the objectives name could lose acknowledged writes.",
    remedy: "Bring the missing standbys or members back. `outlast status` names them.",
  },
} as const satisfies ErrorEntries;
