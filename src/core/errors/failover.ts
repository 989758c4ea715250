// Error catalogue entries for the agent, readiness checks, fencing and the consensus store.
import type { ErrorEntries } from "./entry.ts";

export const FAILOVER_ERRORS = {
  AGENT_CANNOT_WRITE: {
    exitCodes: [],
    meaning:
      "The agent cannot write one of its own state files, usually because the disk is full or read-only. A running primary keeps serving, but the site cannot take part in a failover.",
    remedy:
      "Free disk space or repair the file system of the agent's data directory. The problem clears at the next successful write.",
  },
  APPLY_DELAY_DIFFERS: {
    exitCodes: [],
    meaning:
      "A delayed standby runs with a recovery_min_apply_delay that differs from the applyDelay in the plan.",
    remedy: "Stop the site's agent, which also stops PostgreSQL, and start it again.",
  },
  APPLY_DELAY_NOT_IN_PLAN: {
    exitCodes: [],
    meaning:
      "A standby has recovery_min_apply_delay set, but the plan gives the site no applyDelay. The standby is not promoted while it delays replay.",
    remedy:
      "On that standby, run ALTER SYSTEM SET recovery_min_apply_delay = 0 and SELECT pg_reload_conf(). If the delay is intended, give the site an applyDelay in the plan.",
  },
  ARCHIVE_LACKS_WAL: {
    exitCodes: [],
    meaning:
      "A standby tried to catch up from the WAL archive, but the archive does not have the WAL that it needs.",
    remedy:
      "Check the archive with 'outlast backup list'. The agent retries and then reseeds the standby, unless the plan has 'reseed: manual'.",
  },
  CANNOT_STORE: {
    exitCodes: [],
    meaning:
      "The database answers, but a test write fails with a disk error. With automatic failover, the primary switches over to a ready standby if the error persists.",
    remedy:
      "Free disk space or repair the disk. The database's log, member.log in the agent's data directory, has the error.",
  },
  CATCHING_UP_FROM_ARCHIVE: {
    exitCodes: [],
    meaning:
      "The primary has removed WAL that this standby needs, so the standby is fetching it from the WAL archive. It cannot be promoted until it streams again.",
    remedy: "Wait for the standby to catch up. If this happens often, raise wal_keep_size.",
  },
  CERTIFICATE_INVALID: {
    exitCodes: [],
    meaning:
      "The site's certificate, key or CA certificate is missing or unreadable, the certificate has expired, or the key does not match it.",
    remedy: "Run 'outlast certificates renew', and copy the site's files to it again.",
  },
  CHECK_FAILED: {
    exitCodes: [],
    meaning:
      "A readiness check, a check of the client path or the backups, or the check of a server's pg_hba.conf before adoption, could not be completed. The message names the check and the underlying error.",
    remedy: "Fix the error in the message. If the check timed out, reduce the load on the site.",
  },
  DATABASE_DOWN: {
    exitCodes: [],
    meaning:
      "The site's agent answers, but its database does not. The agent keeps trying to restart a database that has exited.",
    remedy:
      "Fix the error in member.log in the agent's data directory. If it cannot be repaired, run 'outlast failover --depose-primary --reason TEXT' for the primary, or 'outlast reinitialise SITE --reason TEXT' for a standby.",
  },
  DATA_LOSS_UNREVIEWED: {
    exitCodes: [1],
    meaning:
      "A failover is known to have lost more than the RPO objective allows, and nobody has reviewed that loss. The primary may be serving normally.",
    remedy:
      "Read 'outlast history', recover the writes that you need from the former primary, then run 'outlast review --reason TEXT'.",
  },
  DATA_FOLDER_LOCKED: {
    exitCodes: [3],
    meaning: "Another agent, or a process that one started, holds the lock on this data directory.",
    remedy:
      "Run 'fuser' on the file named lock in that directory and stop the other agent, or give this agent its own data directory.",
  },
  DATA_FOLDER_NEWER: {
    exitCodes: [4],
    meaning:
      "The agent's data directory was written by a newer release of Outlast, in a format that this release does not support. Nothing was changed.",
    remedy: "Install the release that last ran on this site, or a later one.",
  },
  DELAYED_STANDBY_NOT_STREAMING: {
    exitCodes: [],
    meaning:
      "A delayed standby is not connected to the primary. It reconnects only after replaying the WAL that it already has, which can take as long as its delay.",
    remedy: "Keep enough WAL to cover the delay, on the primary (wal_keep_size) or in the WAL archive.",
  },
  DIRECTORY_NOT_WRITABLE: {
    exitCodes: [3],
    meaning:
      "The agent's or the database's directory cannot be written to, often because the file system was remounted read-only after a disk error.",
    remedy: "Look for disk errors in the kernel log, then mount the file system read-write.",
  },
  STALLS_NEAR_TOLERANCE: {
    exitCodes: [],
    meaning:
      "In the last 24 hours, the primary's lease was renewed so late that a needless failover nearly began, or so slowly that its fence nearly closed.",
    remedy:
      "Raise the setting that the warning names, or find what delays the network or the consensus store's disk.",
  },
  LINK_TOO_LONG: {
    exitCodes: [],
    meaning:
      "The agent's plan has a link beyond the supported limit, or a lease or health check that is too short for its links. The agent runs with it regardless.",
    remedy:
      "Run 'outlast check' for the values that would work, and install the corrected plan on each site.",
  },
  LINK_DIFFERS_FROM_PLAN: {
    exitCodes: [],
    meaning:
      "The measured round trip between two sites contradicts the plan, from which the timeouts and the predicted RTO are derived.",
    remedy:
      "Check the network. If the measurement is normal, correct spec.links and install the plan on each site.",
  },
  DISK_LOW: {
    exitCodes: [],
    meaning:
      "A file system that the site uses has less than 10 % free. The threshold is at least 128 MB and at most 50 GB.",
    remedy:
      "Free or add disk space. If the message names something that retains WAL, such as a replication slot, follow the remedy that it gives.",
  },
  FENCE_CHANGED: {
    exitCodes: [3],
    meaning:
      "Another process changed the fence's nftables rules, or a sysctl that the fence needs. The agent installs the fence again, and reports a warning for ten minutes. If it cannot, it stops the database and exits, because it can no longer prevent split brain.",
    remedy:
      "Keep firewall tools from changing Outlast's tables, and remove them from any saved ruleset. If the agent has exited, start it again. If a pod's sysctl has changed, delete the pod.",
  },
  FENCE_CONFIRM_REFUSED: {
    exitCodes: [],
    meaning:
      "The fence rejected the confirmation of a lease renewal, because it arrived too late or belongs to an epoch that is no longer current.",
    remedy:
      "No action is needed for a single occurrence, because the agent renews again. If it recurs, check the load on the primary's host and the latency of the consensus store.",
  },
  FENCE_DATAGRAM_NOT_SENT: {
    exitCodes: [],
    meaning:
      "The agent could not send the local UDP datagram that renews or checks the fence. Without renewals, the fence closes and blocks clients.",
    remedy: "Check that the loopback interface of the agent's network namespace is up.",
  },
  FENCE_MISSING: {
    exitCodes: [3],
    meaning:
      "The fence's nftables rules or policy routing were removed, for example by 'nft flush ruleset' during a firewall reload. Clients were cut off until the agent installed the fence again. If it cannot do that, it stops the database and exits.",
    remedy:
      "Find out what removed the rules or routes ('nft monitor', 'ip monitor rule') and keep it from doing so. If the agent has exited, start it again.",
  },
  FENCE_ROUTING_TAKEN: {
    exitCodes: [3],
    meaning:
      "Another process changed the policy routing while the agent was installing the fence, so the agent cannot start.",
    remedy:
      "Find the process with 'ip monitor rule', and keep it from changing the fence's rules. Then start the agent again.",
  },
  FENCE_TEST_FAILED: {
    exitCodes: [1, 3],
    meaning:
      "A test with real packets on loopback did not show that an open fence passes a connection and a lapsed one stops it. Outlast does not install or adopt on such a host, and a running site cannot be promoted. The agent repeats the test every 5 s.",
    remedy:
      "Check that the firewall accepts loopback traffic, that nftables has a supported version, and that the kernel has the modules nf_tables, nft_ct, nft_nat, nft_chain_nat and nft_reject_inet. 'outlast check --preflight' repeats the test.",
  },
  FENCE_TICKET_REFUSED: {
    exitCodes: [],
    meaning:
      "The fence rejected the start of a lease renewal, because no epoch has begun on this site or the sender is not the agent's user.",
    remedy:
      "No action is needed during a role change, because the agent retries. If it persists, restart the agent to reinstall the fence.",
  },
  FENCE_UNUSABLE: {
    exitCodes: [],
    meaning:
      "The agent cannot check or change its fence, for example because nft or ip no longer runs. The site cannot be promoted.",
    remedy: "Fix the error in the message. If nft or ip fails, reinstall nftables and iproute2.",
  },
  STORE_NOT_FILTERED: {
    exitCodes: [1],
    meaning:
      "The agent cannot install the nftables rules that admit only the plan's sites to the consensus store. The store runs, and any machine can connect to its ports.",
    remedy: "Install nftables, and run the agent with CAP_NET_ADMIN, also at a witness.",
  },
  FILES_LOST: {
    exitCodes: [],
    meaning:
      "Database files were missing or corrupt at this site. WAL replay and a rewind can recreate such files without all of their rows, so the problem stays even if every database opens again. It clears by itself once the affected databases are dropped, and on a primary whose files are put back before its server or agent restarts. The site is no switchover target, and is promoted only if no other site has every acknowledged commit.",
    remedy:
      "On the primary, run 'outlast switchover' first. Then run 'outlast reinitialise SITE --reason TEXT'. If every site has lost the files, drop the affected databases or restore a backup.",
  },
  FIREWALL_BYPASSED: {
    exitCodes: [1, 3],
    meaning:
      "The host's firewall accepts every connection that NAT has translated, as firewalld does, and Outlast could not copy its input rules to apply them before its own NAT. Rules of iptables-legacy can never be copied. The database's ports may be open to machines that the firewall refuses.",
    remedy:
      "Fix the error in the message, or remove the firewall's input rule that accepts 'ct status dnat' or '--ctstate DNAT'. For firewalld, set FirewallBackend=nftables.",
  },
  HEALTH_PORT_UNAVAILABLE: {
    exitCodes: [],
    meaning:
      "The agent cannot listen on the health check port, so load balancers cannot check this site. The database keeps running, and the agent retries every second.",
    remedy:
      "Stop the process that uses the port ('ss -ltnp' shows it), or set spec.health.port to a free port above 1023 and restart the agent.",
  },
  HOOK_FAILED: {
    exitCodes: [],
    meaning: "The role change hook failed or timed out. The role change itself was not affected.",
    remedy:
      "Fix the hook, then perform its action manually. The warning clears when the hook next succeeds, at a role change or an agent restart.",
  },
  INODES_EXHAUSTED: {
    exitCodes: [],
    meaning:
      "A file system that the site uses has fewer than 64 free inodes, so the database may be unable to create files.",
    remedy: "Delete files that are not needed; 'du --inodes -x' finds them.",
  },
  INODES_LOW: {
    exitCodes: [],
    meaning: "A file system that the site uses has less than 5 % of its inodes free.",
    remedy: "Delete files that are not needed; 'du --inodes -x' finds them.",
  },
  LISTEN_REFUSED: {
    exitCodes: [3],
    meaning:
      "Outlast cannot listen on an address and port, usually because the address does not belong to this host or the port requires privileges.",
    remedy: "Use an address of this host ('ip address' lists them) and a port that this user may open.",
  },
  NOT_YET: {
    exitCodes: [],
    meaning:
      "A step of a promotion, rewind or reseed cannot be completed yet, for example because the new primary is still being promoted. The agent retries automatically.",
    remedy:
      "No action is needed during a failover. If the message persists, run 'outlast status' and fix the cause that it reports.",
  },
  NO_SPACE_FOR_CLONE: {
    exitCodes: [],
    meaning:
      "A standby must be reseeded, but there is not enough disk space for the clone next to its old data.",
    remedy:
      "Free the amount of space in the message, and the reseed starts automatically. Alternatively, run 'outlast reinitialise SITE --reason TEXT', which discards the old data first if the clone does not fit beside it, unless that data may have values that no other site has.",
  },
  PEER_UNREACHABLE: {
    exitCodes: [],
    meaning:
      "This site cannot reach the database or the consensus store member of another site that is running. A failover needs these connections, including those between standbys.",
    remedy: "Open the port in the message between all sites, and check the routes and the certificates.",
  },
  PROCESS_STOPPED: {
    exitCodes: [],
    meaning: "A process of the database server was stopped by a signal such as SIGSTOP.",
    remedy: "Resume it with 'kill -CONT PID', using the process ID in the message.",
  },
  PROGRAM_UNUSABLE: {
    exitCodes: [],
    meaning:
      "A binary that a promotion, rewind or restart needs is missing, is not executable or fails to run.",
    remedy: "Reinstall the package that provides the binary in the message.",
  },
  REPLAY_BEHIND: {
    exitCodes: [],
    meaning:
      "A standby has received WAL that it is slow to replay. A promotion must replay that WAL first, which increases the recovery time (RTO).",
    remedy:
      "End queries on the standby that block replay (see max_standby_streaming_delay), or reduce the primary's write load.",
  },
  RELAY_LOG_DISCARDED: {
    exitCodes: [],
    meaning:
      "A MariaDB replica has restarted, which discards its relay log, and has not caught up with the primary since. It may lack commits that it acknowledged, so a failover cannot rely on it.",
    remedy:
      "Let it replicate from the primary. If the primary is down, start it, or accept the possible loss with 'outlast failover --allow-data-loss --reason TEXT'.",
  },
  REPLAY_PAUSED: {
    exitCodes: [],
    meaning:
      "WAL replay is paused on a standby, so it cannot be promoted. It still receives WAL, and acknowledges commits if they would otherwise block. A failover that needs its WAL waits until replay is resumed.",
    remedy: "Run SELECT pg_wal_replay_resume() on that standby.",
  },
  RESEEDING: {
    exitCodes: [],
    meaning:
      "A standby that can no longer stream is being cloned from the primary. It keeps its old data until the clone is complete.",
    remedy: "Wait for the clone to finish; 'outlast status' shows its progress.",
  },
  RESEED_FAILED: {
    exitCodes: [],
    meaning:
      "An automatic reseed of a standby failed. The agent retries at increasing intervals of up to 10 minutes.",
    remedy: "Fix the cause in the message. 'outlast status' shows how soon the next attempt starts.",
  },
  RESEED_REFUSED: {
    exitCodes: [],
    meaning:
      "A standby needs a reseed, but its data cannot be replaced safely now: a failover is in progress, or the standby is still needed in the synchronous set.",
    remedy: "Bring the other sites back. The reseed then starts automatically.",
  },
  RESEED_REQUIRED: {
    exitCodes: [],
    meaning: "A standby can no longer stream and needs a reseed, but the plan has 'reseed: manual'.",
    remedy: "Run 'outlast reinitialise SITE --reason TEXT'.",
  },
  SERVER_HUNG: {
    exitCodes: [],
    meaning:
      "The database server is running, but does not accept new connections. If this persists, the agent restarts it, unless failover is paused or it is the primary of a plan with 'trigger: human'.",
    remedy: "Kill the process in the message with 'kill -KILL PID'. The agent then restarts the server.",
  },
  SERVER_IN_USE: {
    exitCodes: [3],
    meaning:
      "This server already runs an agent, or has the fence of another plan or data directory. A network namespace can hold only one fence.",
    remedy:
      "Run this agent on another server or in its own network namespace. If the other site has been removed permanently, delete its nftables table with the command in the message.",
  },
  SERVER_TOO_SLOW: {
    exitCodes: [],
    meaning:
      "The database takes more than 3 seconds to answer a new connection. It is overloaded, or a session holds a lock on a system catalog.",
    remedy: "Reduce the load, or end the session that holds the lock (see pg_locks).",
  },
  SETTING_DIFFERS: {
    exitCodes: [],
    meaning:
      "A setting made with 'outlast config set' was later changed on one site, for example by ALTER SYSTEM. Outlast does not undo that change. It is also reported if a forced recovery lost the record of a change that this site has applied.",
    remedy: "Run 'outlast config set' or 'outlast config unset' for that setting again.",
  },
  SETTING_NOT_APPLIED: {
    exitCodes: [],
    meaning:
      "A site has not yet applied a change made with 'outlast config', for example because its database is down or its disk is full.",
    remedy: "Fix the cause in the message. The agent retries every second.",
  },
  SETTING_OVERRIDDEN: {
    exitCodes: [],
    meaning: "ALTER SYSTEM has set a parameter that Outlast must change during a failover.",
    remedy:
      "On that site, run ALTER SYSTEM RESET for the parameter in the message, then SELECT pg_reload_conf().",
  },
  STORAGE_DAMAGED: {
    exitCodes: [],
    meaning:
      "The server, a database or a tablespace with permanent tables cannot be opened, because a file or directory is missing, unreadable, read-only or corrupt. Open sessions may still work. With automatic failover, a primary hands over without data loss to a standby that has just opened the same databases and has caught up. It stays if there is none, if that standby's own storage failed when it was last the primary and this primary has not worked for ten minutes since, or if only some databases are damaged and the new primary would lack the synchronous standbys to commit. A damaged standby is no switchover target, and is promoted only if no other site has every acknowledged commit.",
    remedy:
      "On the primary, run 'outlast switchover' first. Then repair the disk or restore access to the files. If files are lost, run 'outlast reinitialise SITE --reason TEXT'. If every site has lost them, restore a backup.",
  },
  LEASE_NOT_RENEWED: {
    exitCodes: [],
    meaning:
      "The consensus store (etcd) has not accepted a renewal of the primary's lease in time for several seconds. The primary keeps serving while the agent of every other data site confirms it directly. It stops if one of them is down, has restarted during the outage or runs Outlast 0.1.0, if an asynchronous standby lags too much for the RPO objective, or if synchronous standbys may lack commits. No failover, switchover or other operation is possible without the store. If only the primary cannot use the store, the other sites fail over after 15 s and the tolerance.",
    remedy:
      "Repair the store's members or their disks; store/member.log in each agent's data directory shows what they are waiting for. Restart no agent until then, because writes would stop. If a majority of the members has lost its data, see docs/how-to/outage.md#the-majority-is-lost.",
  },
  STORE_MEMBER_DOWN: {
    exitCodes: [],
    meaning:
      "The site's member of the consensus store (etcd) does not answer, has no quorum, or does not receive the log. If the store loses its quorum, no failover is possible, and the primary serves only while every other data site confirms it (LEASE_NOT_RENEWED).",
    remedy:
      "Check store/member.log in the agent's data directory, and that the store's ports, listed in the message, are open between the sites. After a network partition, its connections can take two minutes to resume; on Linux 6.15 or later, net.ipv4.tcp_rto_max_ms=1000 prevents that.",
  },
  STORE_NOT_ANSWERING: {
    exitCodes: [3],
    meaning: "No member of the consensus store (etcd) answered in time, or no leader could be reached.",
    remedy:
      "Check with 'outlast status' that a quorum of the sites' agents is running. Run the command from a host that can reach the sites' addresses.",
  },
  STORE_NOT_FOUNDED: {
    exitCodes: [3, 4],
    meaning:
      "After 'outlast failover --lost', no new consensus store was bootstrapped. Either the agent refused, for example because a lost site still answers or another survivor has more data (exit code 4), or it could not write to the new store (exit code 3).",
    remedy:
      "If the request was refused, follow the message. Otherwise, check store/member.log in the agent's data directory and restart the agent, which retries.",
  },
  DIVERGENT_WRITES_UNREVIEWED: {
    exitCodes: [5],
    meaning:
      "A site may have acknowledged writes that the primary lacks, because it had diverged from a forced recovery or from a primary that was rolled back, because it was promoted outside Outlast, as with pg_promote(), or because it was a MariaDB replica with writes or rows of its own and was cloned automatically. It is also reported if a MariaDB primary may lack rows or generated values that a former primary had; only then does status exit with 5.",
    remedy:
      "Look for writes that you need under divergent/ and member-before-* in the agent's data directory, then remove the file that the message names: unreviewed-writes.txt or member-unreviewed-tables.txt.",
  },
  RESTORE_UNREVIEWED: {
    exitCodes: [5],
    meaning:
      "A failover restored a backup at this site, and the restore reported problems, such as statements in the binlog whose replay may have given other rows. The failover went on, because the backup was the last resort.",
    remedy:
      "Review each problem in unreviewed-restore.txt in the agent's data directory, then remove that file.",
  },
  UNPROTECTED_AFTER_RECOVERY: {
    exitCodes: [],
    meaning:
      "A recovery was forced, and the plan's standbys are not back yet. The primary acknowledges commits without them, even if the plan says 'whenReplicaLost: block' or sets 'whenBehind'.",
    remedy:
      "Start the agents of the lost sites, on their old servers or on new ones. They join automatically, and the plan's rules then apply again.",
  },
  WAL_REMOVED: {
    exitCodes: [],
    meaning: "The primary has removed WAL that a standby needs in order to stream or to be rewound.",
    remedy:
      "The agent fetches the WAL from the archive or reseeds the standby; with 'reseed: manual', run 'outlast reinitialise SITE --reason TEXT'. To prevent this, raise wal_keep_size or archive WAL.",
  },
  WAL_SENDERS_EXHAUSTED: {
    exitCodes: [],
    meaning:
      "Other replication clients use so many of max_wal_senders that the other sites could not all stream from this server.",
    remedy: "Stop a replication client (see pg_stat_replication), or raise max_wal_senders.",
  },
} as const satisfies ErrorEntries;
