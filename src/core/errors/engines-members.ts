// Error catalogue: installing, starting and replicating an engine.
import type { ErrorEntries } from "./entry.ts";

export const ENGINES_MEMBERS_ERRORS = {
  ACKNOWLEDGEMENT_NOT_POSSIBLE: {
    exitCodes: [],
    meaning:
      "MariaDB was asked to wait for more than one synchronous standby, or for a site that is not a member. Semi-synchronous replication waits for one standby only.",
    remedy: "Set spec.strategy.acknowledgements to at most 1, and use the same plan at all sites.",
  },
  BINLOG_FORMAT_UNSAFE: {
    exitCodes: [],
    meaning:
      "The global binlog_format of a MariaDB server is not ROW. A replica that repeats a statement can get another result.",
    remedy:
      "Run `SET GLOBAL binlog_format = ROW`, and reconnect the sessions that were opened since the change.",
  },
  BINLOG_RESET: {
    exitCodes: [],
    meaning:
      "The GTID position of a MariaDB primary is lower than it once was, usually because of RESET MASTER. It cannot be compared with the replicas' positions.",
    remedy:
      "Wait until every running replica has been reseeded, then run the statements that `outlast status` prints. Use `PURGE BINARY LOGS` to free disk space.",
  },
  CACHE_NOT_WRITABLE: {
    exitCodes: [3],
    meaning: "Outlast cannot write to the cache directory in which it installs engines and tools.",
    remedy: "Correct the directory's permissions, or set OUTLAST_CACHE to a writable directory.",
  },
  COLLATION_VERSION_DIFFERS: {
    exitCodes: [5],
    meaning:
      "A database's indexes were built with another version of the C library or ICU than this site has. Queries that use them can miss rows, and unique indexes can admit duplicates.",
    remedy:
      "Once the primary has the version that all sites will keep, rebuild the indexes that the message names, and refresh the collation version.",
  },
  DATABASE_UNUSABLE: {
    exitCodes: [],
    meaning:
      "A database cannot be opened or queried at this site, because the host lacks a locale or a library, or because a power loss has emptied one of MariaDB's definition files. A failover promotes the site only as a last resort.",
    remedy:
      "Install what the message names. PostgreSQL may need `outlast restart` to see a new locale. For MariaDB, reseed the site with `outlast reinitialise`.",
  },
  COMMITS_WAIT: {
    exitCodes: [],
    meaning:
      "The agent could not record an epoch on a MariaDB primary, because commits are waiting for a synchronous standby.",
    remedy: "The agent retries. If the error persists, check the standbys with `outlast status`.",
  },
  DATA_NOT_READABLE: {
    exitCodes: [3],
    meaning:
      "The pg_controldata program could not read the member's data directory, or printed unexpected output.",
    remedy: "Reseed the member from another site with `outlast reinitialise`.",
  },
  DATA_OF_OTHER_VERSION: {
    exitCodes: [3, 4],
    meaning: "The data was written by a different major version of the engine than the plan specifies.",
    remedy: "Set spec.workload.version to the version that wrote the data, or upgrade the data first.",
  },
  DATA_PRESENT: {
    exitCodes: [],
    meaning:
      "A member was to be initialised or restored, but its data directory already contains data. Nothing was overwritten.",
    remedy:
      "Start the member on its existing data. To replace the data of a standby, use `outlast reinitialise`.",
  },
  DISK_FULL: {
    exitCodes: [3],
    meaning:
      "A file system is full or nearly full. This can affect a database's data directory, the target of a restore, or the cache of installed binaries.",
    remedy: "Free space on the file system named in the message, then try again.",
  },
  EFFECT_NOT_SEEN: {
    exitCodes: [],
    meaning:
      "The agent sent a command to the engine, such as a promotion or a change of replication source, and timed out waiting for it to take effect. It may still do so.",
    remedy:
      "Check `outlast status` and the member's log. It is safe to try again, because completed steps are not repeated.",
  },
  ENGINE_DOES_NOT_START: {
    exitCodes: [3],
    meaning: "An engine binary is present but does not run, is incomplete, or reports an unexpected version.",
    remedy: "Run the binary with --version to see the error, then reinstall it or use another source.",
  },
  ENGINE_NOT_AVAILABLE: {
    exitCodes: [3],
    meaning:
      "The required version of an engine, or of one of its tools, is not installed and could not be downloaded or built.",
    remedy: "Install that version and put it on PATH. The message says why each source failed.",
  },
  ENGINE_OLDER_THAN_CLUSTER: {
    exitCodes: [],
    meaning:
      "The site's etcd is older than the cluster version that the other members have agreed on, so it cannot join them.",
    remedy: "Install the etcd version that the other sites run, then restart the site's agent.",
  },
  ENGINE_OLDER_THAN_DATA: {
    exitCodes: [],
    meaning: "The site's etcd is older than the version that last wrote its data.",
    remedy: "Reinstall the newer etcd version, then restart the site's agent.",
  },
  ENGINE_SKIPS_VERSION: {
    exitCodes: [],
    meaning:
      "The site's etcd is two or more minor versions newer than the version that last wrote its data. Upgrades of etcd cannot skip a minor version.",
    remedy: "Start the site with each intermediate minor version first.",
  },
  ENGINE_VERSIONS_APART: {
    exitCodes: [],
    meaning: "The etcd versions of the sites are more than one minor version apart.",
    remedy: "Use the same version at all sites. Upgrade running members one minor version at a time.",
  },
  ENGINE_VERSION_UNKNOWN: {
    exitCodes: [3],
    meaning: "The requested engine version is malformed, does not exist, or is not supported.",
    remedy: "Correct spec.workload.version in the plan.",
  },
  EPOCH_IS_OVER: {
    exitCodes: [],
    meaning:
      "The member was asked to serve an epoch, but its WAL or binlog already contains a newer one. Another site has been promoted since.",
    remedy: "Run `outlast status` to find the current primary.",
  },
  FILE_MISSING: {
    exitCodes: [],
    meaning:
      "A site cannot be cloned, because the source's PostgreSQL configuration refers to a file that does not exist at this site.",
    remedy: "Create the file named in the message. The clone then starts automatically.",
  },
  HAS_MORE: {
    exitCodes: [],
    meaning:
      "A PostgreSQL standby has replayed WAL that is not in the history of its new source, so it cannot replicate from that source. With MariaDB, a former primary has lost transactions of its own that the source has.",
    remedy: "No action is normally needed: the agent rewinds or reseeds the standby.",
  },
  HISTORIES_ALIKE: {
    exitCodes: [],
    meaning:
      "A member's WAL has diverged from the primary's on the same timeline ID, which pg_rewind cannot detect. After a forced recovery, it can also mean that the member has divergent writes that cannot be listed or undone.",
    remedy:
      "The member must be reseeded. If the agent does not do so, `outlast status` shows why; use `outlast reinitialise`.",
  },
  IS_PRIMARY: {
    exitCodes: [4],
    meaning:
      "An action for standbys was requested on a primary: either a running primary was told to replicate, or `outlast release` was given --follow for the last primary.",
    remedy: "For a release, omit --follow. Otherwise stop the member first; it restarts as a standby.",
  },
  JAVA_MISSING: {
    exitCodes: [3],
    meaning: "Cassandra or a recipe requires a version of Java that was not found on this machine.",
    remedy: "Install the version that the message names.",
  },
  MAVEN_MISSING: {
    exitCodes: [3],
    meaning:
      "The product's JAR files are not in the cache, and Maven, which downloads them, is not installed.",
    remedy:
      "Install Maven, for example with `apt-get install maven`. It is needed only for the first download.",
  },
  MEMBER_NOT_ANSWERING: {
    exitCodes: [3],
    meaning:
      "The engine at a site did not respond to a status query. It may be stopped, starting or unreachable.",
    remedy: "Check `outlast status` and the member's log (member.log), then try again.",
  },
  MEMBER_NOT_REPLACED: {
    exitCodes: [3],
    meaning: "An etcd member that lost its data could not be removed from the cluster and added again.",
    remedy:
      "Check that a majority of the other members is running, then try again. The replacement resumes where it stopped.",
  },
  MEMBER_RUNNING: {
    exitCodes: [],
    meaning:
      "An action that needs a stopped server, such as a clone, rewind or restore, found a process using the data directory.",
    remedy: "Stop the process named in the message.",
  },
  NOT_ENDED_IN_ORDER: {
    exitCodes: [],
    meaning: "The database did not shut down cleanly, so its final WAL or binlog position is not known.",
    remedy: "Start the member to run crash recovery, or let the agent rewind it.",
  },
  NOT_ITS_OWN: {
    exitCodes: [],
    meaning:
      "An engine was asked for an action that it does not implement itself, such as replication for a workload on a replicated volume.",
    remedy: "This indicates an internal error. Report it with the agent's log.",
  },
  NOT_STARTED_ALONE: {
    exitCodes: [],
    meaning:
      "The agent could not start the database without networking, which it does to initialise, load or rewind the data and to read divergent writes.",
    remedy: "Look for the cause in alone.log, next to the data directory.",
  },
  NO_DATA: {
    exitCodes: [],
    meaning: "The site was asked to replicate or rewind, but has no data yet.",
    remedy: "Wait until the agent has cloned the primary. `outlast status` shows the progress.",
  },
  NO_GO: {
    exitCodes: [3],
    meaning:
      "Kubernetes is not on PATH and cannot be installed from conda-forge, and Go is not installed to build it.",
    remedy: "Install micromamba, put the Kubernetes binaries on PATH, or install Go 1.26 or newer.",
  },
  NO_STANDBYS: {
    exitCodes: [],
    meaning:
      "A replication action was requested for an etcd that runs at a single site and is protected by backups only.",
    remedy: "To recover at another site, restore the latest backup.",
  },
  OTHER_CLUSTER: {
    exitCodes: [4],
    meaning:
      "The site's data belongs to a different database cluster than the other sites' data: the system identifiers differ. Nothing was changed.",
    remedy:
      "Check where the data directory came from. Adopt only a primary and its own standbys, or leave the site empty so that its agent clones the primary.",
  },
  OTHER_HISTORY: {
    exitCodes: [],
    meaning:
      "The member and its source have no common timeline, or the source changed its timeline during the rewind.",
    remedy: "Reseed the member with `outlast reinitialise`.",
  },
  PASSWORD_NOT_KNOWN: {
    exitCodes: [],
    meaning: "The agent has not read the replication password from the consensus store yet.",
    remedy:
      "Wait until the consensus store is reachable. If the error persists, check it with `outlast status`.",
  },
  LEDGER_WITHOUT_PASSWORD: {
    exitCodes: [],
    meaning:
      "The sample ledger's database was created without passwords, which cannot be added later. `outlast status` warns of this.",
    remedy:
      "Run `outlast uninstall --with-data` at every site and install it again, or accept this with `spec.workload.ledgerPassword: none`.",
  },
  PROGRAM_NOT_FOUND: {
    exitCodes: [3],
    meaning: "The command in spec.workload.program.command was not found on this machine.",
    remedy: "Install it at every site that holds data, or specify its absolute path in the plan.",
  },
  PROGRAM_USER_MISSING: {
    exitCodes: [2, 3],
    meaning:
      "The plan names no user for the application, or one that this machine lacks. An existing workload without one runs as root, and `outlast status` warns of this.",
    remedy: "Set spec.workload.program.user to an account that exists at every data site, or to root.",
  },
  REPLICATION_CONNECTION_FAILS: {
    exitCodes: [],
    meaning:
      "A MariaDB replica cannot connect to its source, and keeps trying. The message quotes the replica's Last_IO_Error.",
    remedy: "Check that the primary is running, and that its replication port is open to the replica's site.",
  },
  REPLICA_DIVERGED: {
    exitCodes: [],
    meaning:
      "A MariaDB replica has transactions of its own, a GTID position that the primary does not know, or has used a replication filter, another source, or a setting that skips or alters changes, such as slave_exec_mode=IDEMPOTENT. It is not promoted. One that has transactions which the primary's binlog has lost is promoted only as a last resort. A replica whose rows differ from the primary's for another reason is promoted only as a last resort.",
    remedy:
      "If the primary's disk was rolled back, let the failover finish, because the replica may have the only copy of the lost commits. Otherwise reseed the replica with `outlast reinitialise`.",
  },
  REPLICATION_SETTING_UNSAFE: {
    exitCodes: [],
    meaning:
      "The slave_type_conversions of a MariaDB replica includes ALL_LOSSY. If a column's type differs from the primary's, the replica truncates values instead of stopping. Or the replica's sync_relay_log, sync_binlog or innodb_flush_log_at_trx_commit is not 1, so it can lose commits in a power loss.",
    remedy: "Run the `SET GLOBAL` statement that `outlast status` prints on the replica.",
  },
  REPLICATION_SOURCE_FOREIGN: {
    exitCodes: [],
    meaning:
      "A MariaDB server has a named replication connection. Outlast does not move it to the next primary.",
    remedy: "Remove the connection, or recreate it after each failover and switchover.",
  },
  REPLICATION_STOPPED: {
    exitCodes: [],
    meaning:
      "Replication to a standby has stopped with an error and cannot resume, for example because a transaction cannot be applied or the source has purged the binlog. On MariaDB, someone may also have run `STOP SLAVE`.",
    remedy:
      "If the message has an error, check it and reseed the standby with `outlast reinitialise`. If there is no error, or no primary to clone, remove any cause and start replication as `outlast status` says.",
  },
  WRITES_LOCKED: {
    exitCodes: [],
    meaning:
      "A session has held a global lock, such as FLUSH TABLES WITH READ LOCK, on a MariaDB primary for more than ten seconds. No write commits meanwhile, and Outlast does not fail over.",
    remedy:
      "Wait for the session or end it. Use `mariadb-dump --single-transaction`, which needs no such lock.",
  },
  ROUTINE_GRANTS_UNVERIFIED: {
    exitCodes: [],
    meaning:
      "A MariaDB replica was promoted seconds after a routine or its grants changed, and the binlog does not show which account the former primary had granted it to. The routine's creator may lack `EXECUTE` and `ALTER ROUTINE`, or its definer may have them instead.",
    remedy:
      "Check the named accounts with `SHOW GRANTS`, correct them on the primary, and clear the warning with the statement that `outlast status` prints.",
  },
  EVENTS_UNVERIFIED: {
    exitCodes: [],
    meaning:
      "A MariaDB promotion left scheduled events disabled: a one-time event may already have run on the former primary, or an event's status there is unknown.",
    remedy:
      "Check whether each named event should run. If so, enable it on the primary with `ALTER DEFINER = account EVENT name ENABLE`, which keeps its definer. Then clear the warning with the statement that `outlast status` prints.",
  },
  TABLE_NOT_REPLICABLE: {
    exitCodes: [],
    meaning:
      "A MariaDB primary has a MEMORY table, which stops replication on any replica that restarts, or a table that a clone cannot reproduce exactly: one that is system-versioned by transaction ID, has a `DATA DIRECTORY`, or has a stored generated column that depends on the time zone.",
    remedy:
      "Change the table on the primary as the message says, then reinitialise any replica that has stopped or lacks data. After changing a generated column, reinitialise every replica.",
  },
  ROOM_NOT_GIVEN: {
    exitCodes: [],
    meaning:
      "PostgreSQL failed to start with the higher limits, such as max_connections, that a site's configuration requires. A standby needs at least the primary's values.",
    remedy: "Look for the cause in member.log. Add memory to the machine, or lower the setting.",
  },
  SOURCE_NOT_ANSWERING: {
    exitCodes: [],
    meaning: "The source of a MariaDB rewind did not respond.",
    remedy: "Check that the primary is running and reachable from this site.",
  },
  SOURCE_NOT_PRIMARY: {
    exitCodes: [],
    meaning: "The source of a rewind is a standby. This can happen briefly during a failover.",
    remedy: "Check with `outlast status` that there is a primary. The agent then rewinds to it.",
  },
  STILL_REPLAYING: {
    exitCodes: [],
    meaning:
      "A PostgreSQL standby is still replaying its local WAL, so it is not yet known whether the source has the WAL that it needs.",
    remedy: "No action is needed: the agent retries.",
  },
  STILL_RUNNING: {
    exitCodes: [],
    meaning: "PostgreSQL did not shut down in time.",
    remedy: "Check the member's log for what delays the shutdown. Try again, or kill the process.",
  },
  STORE_FULL_OF_DATA: {
    exitCodes: [1],
    meaning: "After compaction and defragmentation, etcd's database still fills its quota with live data.",
    remedy: "Delete keys that are not needed, which a full etcd still allows, then run the command again.",
  },
  TOOL_FAILED: {
    exitCodes: [3],
    meaning:
      "An engine tool, such as initdb, pg_basebackup, pg_rewind or mariadb-dump, exited with an error.",
    remedy: "Fix the error that the tool reported, which the message quotes, then try again.",
  },
  TURNED_AWAY: {
    exitCodes: [],
    meaning:
      "A PostgreSQL standby cannot replicate from its new source while it runs: it has switched to a timeline that the source does not have, or its WAL ends in an incomplete record.",
    remedy: "No action is normally needed: the agent restarts the standby, and rewinds it if necessary.",
  },
  UNKNOWN_MEMBER: {
    exitCodes: [],
    meaning: "Leadership was to be transferred to a site that is not a member of the etcd cluster.",
    remedy: "Run `outlast status` to list the members.",
  },
} as const satisfies ErrorEntries;
