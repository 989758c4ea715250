// The table of verbs. A verb's module is imported only when the verb is asked for.
import type { Command } from "commander";

export interface Verb {
  readonly summary: string;
  /** The heading in `outlast --help`. Headings appear in the order of this table. */
  readonly group?: string;
  /** Set for long-running processes that other components start, which `outlast --help` omits. */
  readonly hidden?: boolean;
  /** What needs Linux: all of it, or these sub-commands and flags. The rest runs wherever Node.js does (require-linux.ts). */
  readonly linux?: true | readonly string[];
  /** `documented` builds the tree of all commands that are not hidden, for a command that describes the others. */
  readonly load: () => Promise<{ build(documented: () => Promise<Command>): Command }>;
}

export const VERBS: Readonly<Record<string, Verb>> = {
  demo: {
    summary: "Run a one-minute site failure demo on this machine",
    group: "Try and measure",
    linux: true,
    load: () => import("./commands/verify/demo.ts"),
  },
  measure: {
    summary: "Measure the RTO and RPO of any database during a failure",
    group: "Try and measure",
    load: () => import("./commands/verify/measure.ts"),
  },
  rehearse: {
    summary: "Restore a backup in isolation, and test your application on it",
    group: "Try and measure",
    linux: true,
    load: () => import("./commands/verify/rehearse.ts"),
  },
  drill: {
    summary: "Inject a failure under client load, and measure RTO and RPO",
    group: "Try and measure",
    linux: ["run", "partition-table"],
    load: () => import("./commands/verify/drill.ts"),
  },
  report: {
    summary: "List a period's recovery tests and incidents for an auditor",
    group: "Try and measure",
    load: () => import("./commands/verify/report.ts"),
  },
  compare: {
    summary: "Measure every strategy for a plan, and recommend one",
    group: "Try and measure",
    linux: true,
    load: () => import("./commands/verify/compare.ts"),
  },
  lab: {
    summary: "Emulate several sites on this machine",
    group: "Try and measure",
    linux: true,
    load: () => import("./commands/verify/lab.ts"),
  },
  init: {
    summary: "Choose a strategy for your objectives, and write a plan",
    group: "Set up",
    load: () => import("./commands/setup/init.ts"),
  },
  check: {
    summary: "Check a plan, this machine or an active/active pair",
    group: "Set up",
    linux: ["--preflight"],
    load: () => import("./commands/setup/check.ts"),
  },
  install: {
    summary: "Install the services of a site or gateway on this machine",
    group: "Set up",
    linux: true,
    load: () => import("./commands/setup/install.ts"),
  },
  uninstall: {
    summary: "Remove the installed services, keeping the data",
    group: "Set up",
    linux: true,
    load: () => import("./commands/setup/uninstall.ts"),
  },
  adopt: {
    summary: "Adopt an existing PostgreSQL server in place",
    group: "Set up",
    linux: true,
    load: () => import("./commands/setup/adopt.ts"),
  },
  release: {
    summary: "Turn a site's PostgreSQL into a standalone server",
    group: "Set up",
    linux: true,
    load: () => import("./commands/setup/release.ts"),
  },
  certificates: {
    summary: "Issue, renew, revoke and list TLS certificates",
    group: "Set up",
    load: () => import("./commands/setup/certificates.ts"),
  },
  secure: {
    summary: "Move a running workload from clear text to TLS",
    group: "Set up",
    load: () => import("./commands/setup/secure.ts"),
  },
  eastwest: {
    summary: "Run and check the encrypted tunnel between sites",
    group: "Set up",
    linux: ["run", "status", "verify", "rotate"],
    load: () => import("./commands/setup/eastwest.ts"),
  },
  volume: {
    summary: "Replicate a volume between two sites",
    group: "Set up",
    linux: true,
    load: () => import("./commands/setup/volume.ts"),
  },
  operator: {
    summary: "Run the Kubernetes operator",
    group: "Set up",
    load: () => import("./commands/setup/operator.ts"),
  },
  kubectl: {
    summary: "Show or operate a plan in a Kubernetes cluster",
    group: "Set up",
    load: () => import("./commands/setup/kubectl.ts"),
  },
  status: {
    summary: "Show roles, replication lag and failover readiness",
    group: "Monitor",
    load: () => import("./commands/monitor/status.ts"),
  },
  watch: {
    summary: "Record the real outages of any database, for months",
    group: "Monitor",
    linux: true,
    load: () => import("./commands/monitor/watch.ts"),
  },
  notify: {
    summary: "Send a test notification",
    group: "Monitor",
    load: () => import("./commands/monitor/notify.ts"),
  },
  history: {
    summary: "Show past failovers and switchovers, with their data loss",
    group: "Monitor",
    load: () => import("./commands/monitor/history.ts"),
  },
  route: {
    summary: "Show how clients are routed, or drain a site",
    group: "Monitor",
    load: () => import("./commands/monitor/route.ts"),
  },
  backup: {
    summary: "Take, schedule and verify off-site backups",
    group: "Back up and restore",
    linux: true,
    load: () => import("./commands/backup/backup.ts"),
  },
  restore: {
    summary: "Restore a backup, optionally to a point in time (PITR)",
    group: "Back up and restore",
    linux: true,
    load: () => import("./commands/backup/restore.ts"),
  },
  "restore-rows": {
    summary: "Copy lost rows from a restored database into the live one",
    group: "Back up and restore",
    linux: true,
    load: () => import("./commands/backup/restore-rows.ts"),
  },
  switchover: {
    summary: "Move the primary to another site without data loss",
    group: "Fail over",
    load: () => import("./commands/failover/switchover.ts"),
  },
  failover: {
    summary: "Promote a standby after the primary has failed",
    group: "Fail over",
    load: () => import("./commands/failover/failover.ts"),
  },
  failback: {
    summary: "Move the primary back to the plan's preferred site",
    group: "Fail over",
    load: () => import("./commands/failover/failback.ts"),
  },
  fence: {
    summary: "Fence a site, blocking its clients",
    group: "Fail over",
    load: () => import("./commands/failover/fence.ts"),
  },
  unfence: {
    summary: "Lift the fence of a site",
    group: "Fail over",
    load: () => import("./commands/failover/unfence.ts"),
  },
  pause: {
    summary: "Pause automatic failover",
    group: "Fail over",
    load: () => import("./commands/failover/pause.ts"),
  },
  resume: {
    summary: "Resume automatic failover",
    group: "Fail over",
    load: () => import("./commands/failover/resume.ts"),
  },
  review: {
    summary: "Record the review of a data loss",
    group: "Fail over",
    load: () => import("./commands/failover/review.ts"),
  },
  config: {
    summary: "Change or show PostgreSQL settings on all sites",
    group: "Maintain",
    load: () => import("./commands/maintain/config.ts"),
  },
  reload: {
    summary: "Check and reload PostgreSQL's configuration files",
    group: "Maintain",
    load: () => import("./commands/maintain/reload.ts"),
  },
  apply: {
    summary: "Change the plan of a running cluster",
    group: "Maintain",
    load: () => import("./commands/maintain/apply.ts"),
  },
  restart: {
    summary: "Restart the database servers one at a time",
    group: "Maintain",
    load: () => import("./commands/maintain/restart.ts"),
  },
  credentials: {
    summary: "Rotate the password that the sites use for replication",
    group: "Maintain",
    load: () => import("./commands/maintain/credentials.ts"),
  },
  reinitialise: {
    summary: "Reseed a standby from the primary",
    group: "Maintain",
    load: () => import("./commands/maintain/reinitialise.ts"),
  },
  repair: {
    summary: "Synchronise the replicas of a Cassandra workload",
    group: "Maintain",
    load: () => import("./commands/maintain/repair.ts"),
  },
  store: {
    summary: "Free space in a workload's etcd cluster",
    group: "Maintain",
    load: () => import("./commands/maintain/store.ts"),
  },
  judge: {
    summary: "Check a recorded history against a consistency model",
    group: "Check histories",
    load: () => import("./commands/histories/judge.ts"),
  },
  convert: {
    summary: "Convert a history between JSON Lines and Jepsen's EDN",
    group: "Check histories",
    load: () => import("./commands/histories/convert.ts"),
  },
  explain: {
    summary: "Explain an error code or a product",
    group: "Get help",
    load: () => import("./commands/help/explain.ts"),
  },
  completion: {
    summary: "Print a completion script for bash, zsh or fish",
    group: "Get help",
    load: () => import("./commands/help/completion.ts"),
  },
  agent: {
    summary: "Run a site's agent",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/agent.ts"),
  },
  "site-notifier": {
    summary: "Send a plan's notifications, for a site's agent",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/site-notifier.ts"),
  },
  "check-spool": {
    summary: "Fail if a backup scheduler has left WAL or binlog unarchived",
    hidden: true,
    load: () => import("./commands/internal/check-spool.ts"),
  },
  "prepare-pod": {
    summary: "Prepare a pod's network namespace, as its init container",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/prepare-pod.ts"),
  },
  ledger: {
    summary: "Run a site's front-end for the sample ledger application",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/ledger.ts"),
  },
  balancer: {
    summary: "Run a site's DNS server or a client region's gateway",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/balancer.ts"),
  },
  load: {
    summary: "Generate open-loop client load for one region",
    hidden: true,
    load: () => import("./commands/internal/load.ts"),
  },
  disks: {
    summary: "Provide lab disks that can lose power",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/disks.ts"),
  },
  keeper: {
    summary: "Run the lab supervisor",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/keeper.ts"),
  },
  cluster: {
    summary: "Manage a lab's Kubernetes cluster from one of its nodes",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/cluster.ts"),
  },
  clusterset: {
    summary: "Run a process of a Kubernetes cluster set",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/clusterset.ts"),
  },
  "application-backups": {
    summary: "Back up and restore the claims of applications in a cluster",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/application-backups.ts"),
  },
  csi: {
    summary: "Run the CSI driver for replicated claims on a node",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/csi.ts"),
  },
  member: {
    summary: "Run the processes of a recipe at one site of a lab",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/member.ts"),
  },
  "recipe-load": {
    summary: "Run a client of a recipe's drill",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/recipe-load.ts"),
  },
  "rehearsal-environment": {
    summary: "Run the databases, services and checks of a rehearsal",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/rehearsal-environment.ts"),
  },
  sabotage: {
    summary: "Delete an acknowledged write, as a drill's positive control",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/sabotage.ts"),
  },
  relay: {
    summary: "Emulate the network links of a lab",
    hidden: true,
    linux: true,
    load: () => import("./commands/internal/relay.ts"),
  },
};
