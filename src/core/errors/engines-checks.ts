// Error catalogue: health checks, engine alarms and the check of an active/active pair.
import type { ErrorEntries } from "./entry.ts";

export const ENGINES_CHECKS_ERRORS = {
  ACCESS_RULES_DIFFER: {
    exitCodes: [],
    meaning:
      "The pg_hba.conf rules of a standby differ from those of the primary, so a failover would change which clients can connect.",
    remedy: "Use the same pg_hba.conf rules at all sites. The message quotes the rule that differs.",
  },
  ACCESS_RULES_INVALID: {
    exitCodes: [4],
    meaning:
      "PostgreSQL rejects pg_hba.conf. A running server keeps its old rules, but would not start again.",
    remedy: "Correct the line named in the message.",
  },
  ACKNOWLEDGEMENT_FOREIGN: {
    exitCodes: [],
    meaning:
      "MariaDB's semi-synchronous replication settings differ from any that Outlast sets, so Outlast cannot tell which standbys commits wait for, or a replica that is not one of Outlast's synchronous standbys acknowledges commits. On PostgreSQL, another replication client uses the name of a site and acknowledges commits in its place.",
    remedy:
      "Undo manual changes to the rpl_semi_sync_master variables and to the replication accounts, and turn off rpl_semi_sync_slave_enabled on the replica that the message names. On PostgreSQL, give the client another application_name.",
  },
  AGENT_PORT_BLOCKED: {
    exitCodes: [],
    meaning:
      "A site's agent is running, but a gateway cannot reach its port 7400. The gateway cannot report its probes of the client ports, and with user databases it routes no client to the site.",
    remedy:
      "Admit the gateway to port 7400 in the site's firewall, and in any firewall or security group in front of it. If the message mentions a certificate, renew the gateway's.",
  },
  AGENT_ROLE_UNUSABLE: {
    exitCodes: [],
    meaning:
      "The PostgreSQL role outlast cannot log in or lacks privileges, so the agent cannot manage the server.",
    remedy:
      "As a superuser on the primary, run `ALTER ROLE outlast SUPERUSER REPLICATION LOGIN`, or CREATE ROLE if the role was dropped.",
  },
  CLIENT_PATH_BROKEN: {
    exitCodes: [],
    meaning:
      "The database answers behind the fence, but the agent cannot connect to it as a client does, through the site's address and the fence. The fence does not open, or a firewall rule blocks the port even for local connections.",
    remedy:
      "Look in 'nft list ruleset' for a rule that blocks the port, and run 'outlast check --preflight' on the site. To restore service meanwhile, run 'outlast switchover'.",
  },
  CLIENT_PORT_BLOCKED: {
    exitCodes: [],
    meaning:
      "A client port answers on the site itself, but not to a gateway, or not to another site although probes between the sites got through before. It causes no failover. At a standby, it means that clients could not connect after a promotion: a switchover to the site is refused, and a failover prefers another.",
    remedy:
      "Open the port in the site's firewall, and in any firewall or security group in front of it. If it is closed to the other sites on purpose, set spec.probeFromSites to never and restart the agents.",
  },
  CLOCKS_APART: {
    exitCodes: [1],
    meaning:
      "The clocks of two active/active PostgreSQL servers differ by more than 500 ms. With last-write-wins conflict resolution, older changes could overwrite newer ones.",
    remedy: "Synchronise both clocks with NTP, for example with chrony or systemd-timesyncd.",
  },
  COMMITTED_UNACKNOWLEDGED: {
    exitCodes: [5],
    meaning:
      "A MariaDB primary has reported commits as successful without a standby's acknowledgement (Rpl_semi_sync_master_no_tx has risen, or a replica that Outlast does not manage has acknowledged them). A failover could lose them.",
    remedy:
      "Find out what interrupted the wait, such as KILL QUERY or max_statement_time, and check that the standbys have caught up.",
  },
  CONFIGURATION_INVALID: {
    exitCodes: [4],
    meaning:
      "PostgreSQL's configuration has an error that would prevent the next start, or prevent replication under Outlast.",
    remedy: "Correct the setting named in the message before the server restarts.",
  },
  CONFIGURATION_REJECTED: {
    exitCodes: [],
    meaning:
      "A PostgreSQL configuration failed validation: a parameter is unknown, a value is invalid, or the server would not start with it.",
    remedy: "Correct the setting named in the message, then repeat the change or reload.",
  },
  CONNECTIONS_EXHAUSTED: {
    exitCodes: [],
    meaning:
      "All PostgreSQL connection slots are in use, and new clients are refused. A standby in this state is promoted only as a last resort.",
    remedy: "Close idle sessions (see pg_stat_activity), or raise max_connections.",
  },
  DATABASE_NOT_READ: {
    exitCodes: [3],
    meaning: "The check of an active/active pair connected to a database but could not query its catalogs.",
    remedy: "Check that the role can read pg_subscription, or connect as a superuser.",
  },
  LOG_NOT_LOGICAL: {
    exitCodes: [1],
    meaning:
      "A server of an active/active pair does not have wal_level = logical, which logical replication requires.",
    remedy: "Run `ALTER SYSTEM SET wal_level = logical`, then restart the server.",
  },
  NEW_CONNECTION_FAILS: {
    exitCodes: [],
    meaning:
      "The agent's health check cannot open a new connection to PostgreSQL, although existing sessions may still work.",
    remedy: "Look for the cause in the server log (member.log in the agent's directory).",
  },
  NOT_DURABLE: {
    exitCodes: [],
    meaning: "MariaDB does not flush every commit to disk, so a crash could lose acknowledged writes.",
    remedy: "Set sync_binlog, innodb_flush_log_at_trx_commit and sync_relay_log back to 1.",
  },
  NO_PRIMARY_KEY: {
    exitCodes: [1],
    meaning:
      "Tables in an active/active pair have no primary key, so their updates and deletes cannot be replicated.",
    remedy: "Add a primary key to each table listed in the message.",
  },
  PEER_LOGIN_FAILS: {
    exitCodes: [],
    meaning:
      "The role outlast cannot log in to PostgreSQL at another site, so replication from that site would fail after a failover.",
    remedy:
      "The primary's agent restores the role's password within seconds. If the problem persists, run `ALTER ROLE outlast SUPERUSER REPLICATION LOGIN` on the primary.",
  },
  PRIMARY_NOT_ROUTED: {
    exitCodes: [],
    meaning:
      "The primary is a site that the routing policy omits. Clients of the DNS name and of the virtual IP cannot write.",
    remedy:
      "Switch over to a listed site, or add the primary to `balancer.policy.primarySecondary` and restart the balancers.",
  },
  STANDBY_NOT_ROUTED: {
    exitCodes: [],
    meaning:
      "A failover may promote a standby that the routing policy omits. Clients of the DNS name and of the virtual IP could then not write.",
    remedy:
      "Add the site to `balancer.policy.primarySecondary` and restart the balancers, or give the site `promote: never`.",
  },
  READ_ONLY_BY_SETTING: {
    exitCodes: [],
    meaning:
      "The setting default_transaction_read_only is on for the server or for a database, so clients cannot write there even on a primary.",
    remedy:
      "Unless this is intended, reset the setting with ALTER SYSTEM or ALTER DATABASE, then run `outlast reload`.",
  },
  SEQUENCES_COLLIDE: {
    exitCodes: [1],
    meaning:
      "Sequences in an active/active pair would generate the same values at both sites, which causes key conflicts.",
    remedy: "Use INCREMENT BY 2 with odd values at one site and even values at the other, or use uuid keys.",
  },
  SERVER_CERTIFICATE_INVALID: {
    exitCodes: [],
    meaning: "PostgreSQL's TLS certificate file has expired or does not contain a certificate.",
    remedy: "Replace the file, then run `outlast reload`.",
  },
  SERVER_FILE_MISSING: {
    exitCodes: [],
    meaning: "PostgreSQL cannot read one of its TLS files, and would not start again.",
    remedy: "Restore the file, and make it readable by the server's user.",
  },
  SLOT_BLOCKS_VACUUM: {
    exitCodes: [],
    meaning:
      "A standby has an inactive replication slot that is more than 10,000 transactions old. With hot_standby_feedback, it keeps vacuum on the primary from removing dead rows.",
    remedy: "Start the slot's consumer, or drop the slot on the standby with pg_drop_replication_slot.",
  },
  SLOT_NOT_SYNCHRONISED: {
    exitCodes: [],
    meaning:
      "The primary has a logical replication slot with failover = true, but this standby has no usable copy of it. The slot would be lost if this standby were promoted.",
    remedy:
      "Follow the remedy in the message. A new slot is synchronised once its consumer advances; wait for that before a switchover.",
  },
  STANDBY_WRITABLE: {
    exitCodes: [],
    meaning: "A MariaDB standby has read_only turned off. Writes to it would diverge from the primary.",
    remedy:
      "Run `SET GLOBAL read_only = ON` on the standby. If it has accepted writes, reseed it with `outlast reinitialise`.",
  },
  SUBSCRIPTION_STOPPED: {
    exitCodes: [1],
    meaning:
      "A logical replication subscription of an active/active pair is disabled, or has failed to apply changes.",
    remedy:
      "Find the conflicting row in the server log, resolve the conflict, and reset the counters with pg_stat_reset_subscription_stats. Enable a disabled subscription with ALTER SUBSCRIPTION … ENABLE.",
  },
  SYNCHRONOUS_COMMIT_WEAKENED: {
    exitCodes: [],
    meaning:
      "A role or database of the sample ledger overrides synchronous_commit, so its commits do not wait for a standby and could be lost in a failover.",
    remedy: "Remove the override with ALTER ROLE or ALTER DATABASE … RESET synchronous_commit.",
  },
  UNLOGGED_TABLE_HAS_ROWS: {
    exitCodes: [4],
    meaning:
      "A switchover or an adoption would empty an unlogged table that has rows and that the plan does not list as expendable.",
    remedy: "Run ALTER TABLE … SET LOGGED, or list the table in spec.workload.expendable.",
  },
  PAGE_CORRUPT: {
    exitCodes: [5],
    meaning: "A page of a database has failed its checksum at this site. Queries that read it fail.",
    remedy: "If the site is the primary, switch over. Then reinitialise the site.",
  },
  RPO_UNKNOWN: {
    exitCodes: [5],
    meaning:
      "A failover may lose acknowledged writes: a role, database or subscription overrides synchronous_commit, or a table is unlogged or non-transactional.",
    remedy:
      "Remove the override and reconnect its sessions, or convert the table. To accept the loss, add the line that the message prints to spec.workload.",
  },
  SYNCHRONOUS_NAMES_FOREIGN: {
    exitCodes: [],
    meaning:
      "The setting synchronous_standby_names has a value that Outlast did not set, so Outlast cannot tell which standbys commits wait for, or a replica that Outlast does not manage acknowledges commits.",
    remedy:
      "Remove the manual setting and reload the configuration. Configure synchronous replication in the plan instead.",
  },
  SYNCHRONOUS_WAIT_BOUNDED: {
    exitCodes: [],
    meaning:
      "MariaDB's global max_statement_time is set. It can end a commit's wait for a standby, and the commit is then reported as successful.",
    remedy: "Set the global max_statement_time to 0.",
  },
  TABLES_DIFFER: {
    exitCodes: [1],
    meaning:
      "Some tables exist on only one server of an active/active pair. Logical replication does not replicate DDL.",
    remedy: "Create the same tables on both servers.",
  },
  VERSION_TOO_OLD: {
    exitCodes: [1],
    meaning: "A server of an active/active pair is older than PostgreSQL 17.",
    remedy: "Upgrade it to PostgreSQL 17 or 18.",
  },
  WAL_RETAINED: {
    exitCodes: [],
    meaning:
      "A replication slot, a failing archive_command or wal_keep_size is retaining a large amount of WAL, which can fill the disk.",
    remedy:
      "Start the slot's consumer or drop the slot, repair archive_command, or lower wal_keep_size. The message names the cause.",
  },
  WRITE_PROBE_FAILS: {
    exitCodes: [],
    meaning: "The agent's test write on the primary fails, so clients probably cannot write either.",
    remedy:
      "Fix the error in the message. If it concerns the table write_probe in the database outlast, drop that table; Outlast creates it again.",
  },
} as const satisfies ErrorEntries;
