// The table of verbs. A verb's module is imported only when the verb is asked for.
import type { Command } from "commander";

export interface Verb {
  readonly summary: string;
  /** Long-lived processes that others start: not in the first help. */
  readonly hidden?: boolean;
  /** What needs Linux: all of it, or these sub-commands and flags. The rest runs wherever Node.js does (refuse-elsewhere.ts). */
  readonly linux?: true | readonly string[];
  readonly load: () => Promise<{ build(): Command }>;
}

export const VERBS: Readonly<Record<string, Verb>> = {
  demo: {
    summary: "lose a site under live clients, in one minute, on this machine",
    linux: true,
    load: () => import("./commands/demo.ts"),
  },
  measure: {
    summary: "how long is your database away, and what is lost? anybody's, by its URL",
    load: () => import("./commands/measure.ts"),
  },
  check: {
    summary: "is the plan right? with --preflight: can this machine run a lab?",
    linux: ["--preflight"],
    load: () => import("./commands/check.ts"),
  },
  drill: {
    summary: "lose something for real, under live clients, and measure what they saw",
    linux: ["run", "partition-table"],
    load: () => import("./commands/drill.ts"),
  },
  backup: {
    summary: "copies of a database, away from where it runs: init, now, run, list, status, verify",
    linux: true,
    load: () => import("./commands/backup.ts"),
  },
  restore: {
    summary: "a database out of a backup, as it was at a moment, beside whatever runs",
    linux: true,
    load: () => import("./commands/restore.ts"),
  },
  "put-back": {
    summary: "rows that a mistake took, out of a restored database into the running one",
    linux: true,
    load: () => import("./commands/put-back.ts"),
  },
  volume: {
    summary: "a disk that two sites have, for whatever writes to a disk",
    linux: true,
    load: () => import("./commands/volume.ts"),
  },
  agent: {
    summary: "look after one site",
    hidden: true,
    linux: true,
    load: () => import("./commands/agent.ts"),
  },
  ledger: {
    summary: "front-end of one site",
    hidden: true,
    linux: true,
    load: () => import("./commands/ledger.ts"),
  },
  balancer: {
    summary: "steer clients: name server of a site, or gateway of a client region",
    hidden: true,
    linux: true,
    load: () => import("./commands/balancer.ts"),
  },
  load: {
    summary: "open-loop clients of one region",
    hidden: true,
    load: () => import("./commands/load.ts"),
  },
  disks: {
    summary: "disks of a lab that can lose power",
    hidden: true,
    linux: true,
    load: () => import("./commands/disks.ts"),
  },
  keeper: {
    summary: "first process of a lab",
    hidden: true,
    linux: true,
    load: () => import("./commands/keeper.ts"),
  },
  cluster: {
    summary: "first steps of a lab's Kubernetes cluster",
    hidden: true,
    linux: true,
    load: () => import("./commands/cluster.ts"),
  },
  lab: {
    summary: "sites emulated on this machine, with a real network between them",
    linux: true,
    load: () => import("./commands/lab.ts"),
  },
  route: {
    summary: "which sites a balancer sends each client region to, and why",
    load: () => import("./commands/route.ts"),
  },
  status: {
    summary: "is the workload as its plan promises? roles, lag, failures survived",
    load: () => import("./commands/status.ts"),
  },
  sabotage: {
    summary: "positive control of a drill",
    hidden: true,
    linux: true,
    load: () => import("./commands/sabotage.ts"),
  },
  relay: {
    summary: "emulated links of a lab",
    hidden: true,
    linux: true,
    load: () => import("./commands/relay.ts"),
  },
  switchover: {
    summary: "move the primary to another site without loss, now or at a given time",
    load: () => import("./commands/switchover.ts"),
  },
  restart: {
    summary: "restart the database servers one at a time, the primary last",
    load: () => import("./commands/restart.ts"),
  },
  reload: {
    summary: "check and reload PostgreSQL's configuration files",
    load: () => import("./commands/reload.ts"),
  },
  config: {
    summary: "change or show PostgreSQL settings on all sites: set, unset, show",
    load: () => import("./commands/config.ts"),
  },
  credentials: {
    summary: "rotate the password with which the sites log in to each other",
    load: () => import("./commands/credentials.ts"),
  },
  failback: {
    summary: "move the primary back to where the plan wants it",
    load: () => import("./commands/failback.ts"),
  },
  reinitialise: {
    summary: "copy a standby's data anew, all of it",
    load: () => import("./commands/reinitialise.ts"),
  },
  repair: {
    summary: "give each site what it lacks, where all of them take writes",
    load: () => import("./commands/repair.ts"),
  },
  failover: {
    summary: "take over from a primary that is lost",
    load: () => import("./commands/failover.ts"),
  },
  history: {
    summary: "what has happened to a workload: who, when, why, what was lost",
    load: () => import("./commands/history.ts"),
  },
  fence: { summary: "keep clients away from a site", load: () => import("./commands/fence.ts") },
  unfence: { summary: "let a fenced site take part again", load: () => import("./commands/unfence.ts") },
  pause: { summary: "no takeover begins by itself any more", load: () => import("./commands/pause.ts") },
  resume: { summary: "takeovers begin by themselves again", load: () => import("./commands/resume.ts") },
  certificates: {
    summary: "who may take part: make, renew and list the certificates of agents, store and balancers",
    load: () => import("./commands/certificates.ts"),
  },
  adopt: {
    summary: "take in a PostgreSQL that is there already, where it lies",
    linux: true,
    load: () => import("./commands/adopt.ts"),
  },
  release: {
    summary: "make an adopted PostgreSQL an ordinary server again",
    linux: true,
    load: () => import("./commands/release.ts"),
  },
  operator: {
    summary: "in a cluster of Kubernetes: run what its site of each plan needs",
    load: () => import("./commands/operator.ts"),
  },
  store: {
    summary: "make room in the etcd of a workload or of its decisions when it is full",
    load: () => import("./commands/store.ts"),
  },
  install: {
    summary: "make this machine a site of a plan, or the gateway of a client region: services, user, folders",
    linux: true,
    load: () => import("./commands/install.ts"),
  },
  uninstall: {
    summary: "take away what install has made; the data stays unless it is named",
    linux: true,
    load: () => import("./commands/uninstall.ts"),
  },
  judge: { summary: "Judge a recorded history", load: () => import("./commands/judge.ts") },
  convert: {
    summary: "a history from one format to another: ours, Jepsen's history.edn",
    load: () => import("./commands/convert.ts"),
  },
};
