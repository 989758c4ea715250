// Descriptions of the plan keys for the workload, its strategy and its objectives.
import { keyDescription, type KeyDescriptions } from "./key.ts";

export const WORKLOAD_KEYS: KeyDescriptions = {
  "spec.workload": keyDescription("The database or application to protect."),
  "spec.workload.engine": keyDescription(
    "The database engine. `postgresql-pair` is two PostgreSQL servers that both accept writes. `program` is any other application, which runs on a replicated volume.",
    "`yours` for a new workload on servers or in Kubernetes; `ledger` in a lab",
  ),
  "spec.workload.version": keyDescription(
    'The engine version, in quotes: for example `"3.6.16"` for etcd, `"15"` or `"15.18"` for postgresql, `"10.11"` or `"10.11.19"` for mariadb, and `"17"` or `"18"` for postgresql-pair. Not allowed for `program`.',
    "the newest supported version",
  ),
  "spec.workload.replicas": keyDescription(
    "The number of replicas, including the primary. Must equal the number of data sites.",
    "the number of data sites",
  ),
  "spec.workload.databases": keyDescription(
    "With `yours`, you manage the databases, roles and settings, and applications connect directly to the engine. With `ledger`, the engine holds the data of Outlast's sample application. `yours` is not available with eventual consistency or for etcd.",
  ),
  "spec.workload.ledgerPassword": keyDescription(
    "With `required`, the sample ledger's PostgreSQL or MariaDB admits no client without the sites' password, and replicates over TLS if the sites have certificates. A site keeps the value with which its data was created. Ignored with `databases: yours` and with other engines.",
    "`required` for a new installation and in a lab without clusters, otherwise `none`",
  ),
  "spec.workload.expendable": keyDescription(
    "The writes that a failover or switchover may lose, whatever the RPO objective: `role NAME`, `database NAME` or `subscription NAME` if it overrides `synchronous_commit`, and `table DATABASE.SCHEMA.NAME` for an unlogged table (MariaDB: `table DATABASE.NAME` for a non-transactional one). A final `*` matches any suffix. Any that is not listed makes the RPO unknown. `column DATABASE.TABLE.NAME` accepts that a MariaDB replica or restore may compute other values for a stored generated column.",
    "none",
  ),
  "spec.workload.heartbeat": keyDescription(
    "The Raft heartbeat interval in whole milliseconds. Only for etcd with the `distributed` strategy.",
    "derived from the links",
  ),
  "spec.workload.electionTimeout": keyDescription(
    "The Raft election timeout in whole milliseconds, from five heartbeats to `50s`. Less than ten times the longest round trip causes a warning. Only for etcd with the `distributed` strategy.",
    "derived from the links",
  ),
  "spec.workload.dataSize": keyDescription(
    "The size of the production data, such as `500GiB`. Used only to estimate backup and restore times.",
    "unknown",
  ),
  "spec.workload.changeRate": keyDescription(
    "How much WAL, binlog or changed data production writes, such as `2MiB/s` or `50GiB/d`. Used only for estimates and to check that the bandwidth suffices.",
    "unknown",
  ),
  "spec.workload.program": keyDescription(
    "How to start, probe and stop the application. Required for `engine: program`, which needs `volume-replication`, and not allowed otherwise.",
  ),
  "spec.workload.program.command": keyDescription(
    "The command that starts the application, as a list of arguments; no shell is involved. `{data}` is replaced by its data directory on the volume, `{address}` by the address to listen on, and `{port}` by `port`. An IPv6 address is put in brackets in a URL and before a colon. Required without `claims`.",
  ),
  "spec.workload.program.user": keyDescription(
    "The account that runs `command` and a probe command, and owns `{data}`. It must exist at every data site. A new workload with `command` needs this key, which may be `root`. An existing one without it runs as root, and `outlast status` warns.",
  ),
  "spec.workload.program.claims": keyDescription(
    "On Kubernetes, in place of `command` and `probe`: the names of the application's PersistentVolumeClaims in the plan's namespace. They share the plan's volume, and are replicated as of the same instant.",
  ),
  "spec.workload.program.port": keyDescription(
    "The TCP port that clients connect to, the same at every site.",
  ),
  "spec.workload.program.probe": keyDescription(
    "The readiness probe. Set exactly one of `command`, `http` and `tcp`. Required without `claims`.",
  ),
  "spec.workload.program.probe.command": keyDescription(
    "A command that exits with 0 if the application is ready. `{address}` and `{port}` are replaced.",
  ),
  "spec.workload.program.probe.http": keyDescription(
    "An HTTP probe, which succeeds on a status from 200 to 299.",
  ),
  "spec.workload.program.probe.http.path": keyDescription("The path to request, such as `/health`."),
  "spec.workload.program.probe.tcp": keyDescription(
    "Set to `{}` for a probe that succeeds if the port accepts a connection.",
  ),
  "spec.workload.program.probe.timeout": keyDescription("The time limit for one probe."),
  "spec.workload.program.stop": keyDescription("The signal that shuts the application down cleanly."),
  "spec.workload.program.clients": keyDescription(
    "The commands with which a drill writes and reads test data. Without them, a drill cannot detect lost writes.",
  ),
  "spec.workload.program.clients.write": keyDescription(
    "A command that stores `{value}` under `{key}` and exits with 0 once the write is acknowledged. `{address}` and `{port}` are also replaced.",
  ),
  "spec.workload.program.clients.read": keyDescription(
    "A command that prints the value of `{key}`, if there is one, and exits with 0. `{address}` and `{port}` are also replaced.",
  ),
  "spec.strategy": keyDescription(
    "How data reaches the other sites, and how a failover is decided. `kind` determines which other keys are allowed.",
  ),
  "spec.strategy.kind": keyDescription(
    "`distributed`: the engine replicates by itself and every site accepts writes (etcd, cassandra, postgresql-pair). `transaction-replication`: a primary streams its WAL or binlog to standbys (postgresql, mariadb). `volume-replication`: the disk under the engine is replicated (postgresql, mariadb, etcd, program). `backup-restore`: a cold site is restored from `spec.backup` when an operator requests it (postgresql, mariadb, etcd).",
  ),
  "spec.strategy.consistency": keyDescription(
    "`strong` for etcd. `eventual` for postgresql-pair (two sites) and cassandra (two to nine sites).",
  ),
  "spec.strategy.conflicts": keyDescription(
    "How postgresql-pair resolves concurrent changes to a row. With `newest-wins`, both sites keep the later change. Without it, such rows diverge permanently, and a key that both sites insert stops replication.",
    "no conflict resolution",
  ),
  "spec.strategy.level": keyDescription(
    "Cassandra's consistency level for reads and writes. Each site holds one replica, so only `QUORUM` waits for other sites. Enough replicas for the level must survive the failure in every objective.",
    "`LOCAL_ONE`",
  ),
  "spec.strategy.mode": keyDescription(
    "`synchronous`: a commit is acknowledged only after another site has it on disk. A synchronous volume has exactly two data sites. `asynchronous`: a commit is acknowledged at once, and WAL, binlog or volume snapshots are shipped afterwards, so `rpo` must be above `0s`.",
  ),
  "spec.strategy.acknowledgements": keyDescription(
    "The number of synchronous standbys that must have a commit on disk before it is acknowledged. Synchronous mode only. MariaDB supports only 1.",
    "`1`",
  ),
  "spec.strategy.acknowledgeFrom": keyDescription(
    "Which standbys can be synchronous. `any-site`: all promotable standbys. `other-regions`: only those outside the primary's region, so that the loss of a region loses no acknowledged write. If none of them is left, `whenReplicaLost` decides. Synchronous `transaction-replication` only, with at most 12 sites.",
    "`any-site`",
  ),
  "spec.strategy.candidates": keyDescription(
    "The sites that can become the primary, in order of preference. The list must contain every data site that has neither `promote: never` nor `applyDelay`, because an agent may promote any of them.",
    "those sites, in the order of `spec.sites`",
  ),
  "spec.strategy.trigger": keyDescription(
    "Who starts a failover. `automatic` needs a quorum of sites to survive the failure, so two data sites need a witness. With `human`, an operator runs `outlast failover`, and the RTO counts from that decision.",
  ),
  "spec.strategy.whenReplicaLost": keyDescription(
    "What happens in synchronous mode if fewer standbys remain than a commit requires. `block`: writes wait. `continue`: commits wait only for the remaining standbys, if any, until one returns. With `acknowledgeFrom: other-regions`, these are standbys in the primary's own region if no other is left. Must be set if the failure in an objective would leave too few standbys.",
    "`block`",
  ),
  "spec.strategy.whenBehind": keyDescription(
    "What happens in asynchronous mode if replication lag approaches the RPO. `throttle`: commits wait for a standby from the time the lag reaches half the RPO until it falls to a tenth (PostgreSQL with `transaction-replication` only). `block`: writes are stopped before the data loss could exceed the RPO. Needs an objective with `survive: site` and an `rpo` of at least twice `lease.ticket` + `lease.fence`, which is `2s` by default.",
    "writes continue",
  ),
  "spec.strategy.tolerance": keyDescription(
    "How long the primary may be unresponsive before a failover begins, from `500ms` to `60s`. The lease and the store's election timeout follow it up to `5s`. A plan with `lease` has no default tolerance, and `lease.silence` applies. `tolerance` cannot be combined with `lease.silence`. With `trigger: automatic`, the tolerance, one lease renewal and the engine's promotion time must fit into every `rto`.",
    "a fifth of the strictest `rto`, from `500ms` to `5s`",
  ),
  "spec.strategy.readOnlyWithoutQuorum": keyDescription(
    "Keeps the standbys' read-only port open while there is no quorum or no primary, until their data may be this old. At most `24h`. PostgreSQL only.",
    "standbys refuse readers without a primary",
  ),
  "spec.strategy.reseed": keyDescription(
    "Whether a standby that can no longer catch up is reseeded from the primary automatically (PostgreSQL only) or waits for `outlast reinitialise`. A former MariaDB primary that cannot be rewound is always reseeded.",
    "`automatic` for PostgreSQL, otherwise `manual`",
  ),
  "spec.strategy.lease": keyDescription(
    "The timings of the primary's lease. A new primary waits `ticket` + `fence` + `margin` after the last renewal, by which time the old one is fenced. Most plans should set `tolerance` instead. Without `lease`, the timings follow the tolerance and the longest link; with it, the defaults below apply at any distance, and `check` refuses values that are too short for the links.",
  ),
  "spec.strategy.lease.ticket": keyDescription(
    "The time within which a lease renewal must be confirmed. At least `300ms`, or `200ms` with `storeDisk: own`.",
    "`400ms`",
  ),
  "spec.strategy.lease.fence": keyDescription(
    "How long the primary's fence stays open for clients after a confirmed renewal. At least `400ms`, or `250ms` with `storeDisk: own`, and at least `renewal` + 120 ms.",
    "`600ms`",
  ),
  "spec.strategy.lease.margin": keyDescription(
    "The extra wait for clock drift and kernel timers: at least 20 ms plus 0.1% of `ticket` + `fence`.",
    "`50ms`",
  ),
  "spec.strategy.lease.renewal": keyDescription(
    "The interval between lease renewals, from `100ms` to half of `ticket` + `fence`.",
    "`200ms`",
  ),
  "spec.strategy.lease.silence": keyDescription(
    "How long the lease may go unrenewed before another site starts a failover: at least three renewals plus 60 ms. Cannot be combined with `tolerance`.",
    "`700ms`",
  ),
  "spec.strategy.storeDisk": keyDescription(
    "Set to `own` if the consensus store has a dedicated disk. This permits shorter lease timings.",
  ),
  "spec.strategy.size": keyDescription(
    "The size of the replicated volume at each data site, such as `20GiB`. In asynchronous mode it must be at least `256MiB` and leave space for snapshots.",
  ),
  "spec.strategy.interval": keyDescription(
    "The interval between snapshots of an asynchronous volume. Must be shorter than every `rpo`.",
    "`10s`",
  ),
  "spec.objectives": keyDescription(
    "The failures that the workload must survive, each with its RTO and RPO. A plan is rejected if its sites and timings cannot meet them, and drills compare their measurements with them.",
  ),
  "spec.objectives[].survive": keyDescription(
    "The failure domain whose loss the workload must survive. A quorum and at least one promotable data site must remain, except that two sites with `trigger: human` need no quorum.",
  ),
  "spec.objectives[].rto": keyDescription(
    "The recovery time objective (RTO): the longest acceptable downtime, such as `5s`. It cannot be shorter than lease expiry or leader election, nor, for a site or region, than the balancer's failure detection.",
  ),
  "spec.objectives[].rpo": keyDescription(
    "The recovery point objective (RPO): the largest acceptable data loss, as a duration. `0s` means that no acknowledged write may be lost, and needs synchronous replication or a quorum. With `backup-restore` it must be at least `spec.backup.rpo`.",
  ),
};
