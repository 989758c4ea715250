// For each rule, a plan that triggers it and a near miss that does not.
import { failing, type Problem, warning } from "../../../src/core/problem.ts";
import type { PlanSurroundings } from "../../../src/plan/analysis/analyse.ts";
import { daysAgo, type Edits, editedExample, evidenceOf, synchronousPlan } from "./plans.ts";

export type CheckInput = string | ({ readonly text: string } & PlanSurroundings);

export interface RuleCase {
  readonly triggers: CheckInput;
  readonly nearMiss: CheckInput;
}

/** The two plans differ only in `key`. */
const differing = (
  example: string,
  key: string,
  triggers: unknown,
  nearMiss: unknown,
  both: Edits = {},
): RuleCase => ({
  triggers: editedExample(example, { ...both, [key]: triggers }),
  nearMiss: editedExample(example, { ...both, [key]: nearMiss }),
});
const drilled = (...drills: Parameters<typeof evidenceOf>) => ({
  text: synchronousPlan(),
  evidence: evidenceOf(...drills),
});

function regionDrilled(rtoMs: number): CheckInput {
  const text = synchronousPlan({ "objectives.0.survive": "region" });
  return { text, evidence: evidenceOf({ planText: text, rtoMs }) };
}

function proofProblem(code: Problem["code"], otherCode: Problem["code"]): RuleCase {
  const withProblem = (each: Problem["code"]) => ({
    text: synchronousPlan(),
    proofProblems: [failing(each, "a cause", "a remedy")],
  });
  return { triggers: withProblem(code), nearMiss: withProblem(otherCode) };
}

const SYNCHRONOUS = "postgresql-synchronous";
const BALANCER_ALONE = "balancer/web-application";
const ASYNCHRONOUS = "postgresql-asynchronous";

/** Adds a fourth site to a plan of paris, frankfurt and london. */
const withMadrid = (site: object): Edits => ({
  "sites.3": { name: "madrid", region: "eu-south", ...site },
  ...Object.fromEntries(
    ["paris", "frankfurt", "london"].map((name, index) => [
      `links.${3 + index}`,
      { between: [name, "madrid"], roundTrip: "20ms" },
    ]),
  ),
});
const ADDRESSES = {
  "sites.0.address": "10.0.0.1",
  "sites.1.address": "10.0.0.2",
  "sites.2.address": "10.0.0.3",
};
const resolved = (address: string | null): CheckInput => ({
  text: synchronousPlan({ "sites.1.address": "db.example.test" }),
  hosts: [
    {
      site: "frankfurt",
      host: "db.example.test",
      address,
      problem: warning("HOST_NAME_UNRESOLVED", "no address", "add one"),
    },
  ],
});

export const RULE_CASES: Readonly<Record<string, RuleCase>> = {
  "invalid-plan": differing(SYNCHRONOUS, "strategy.acknowledgements", 3, 1),
  "unusable-host-name": { triggers: resolved(null), nearMiss: resolved("10.0.0.2") },

  // At 100 Mbit/s, a gigabyte takes 80 s, and the objective is 900 s.
  "rto-exceeded": differing("backup-restore", "workload.dataSize", "12GB", "10GB", {
    "backup.bandwidth": "100Mbit/s",
  }),
  "rto-without-margin": differing(SYNCHRONOUS, "objectives.0.rto", "1.5s", "2s"),
  "rpo-exceeded": differing("active-active", "objectives.0.rpo", "4ms", "5ms"),
  "data-size-unknown": differing("backup-restore", "workload.dataSize", undefined, "1GB"),

  "replication-bandwidth": differing(ASYNCHRONOUS, "links.2.bandwidth", "80Mbit/s", "81Mbit/s", {
    "workload.changeRate": "10MB/s",
  }),
  "archive-bandwidth": differing("backup", "backup.bandwidth", "80Mbit/s", "81Mbit/s", {
    "workload.changeRate": "10MB/s",
  }),
  "link-too-long": differing("intercontinental", "links.1.roundTrip", "501ms", "500ms"),
  // The log leaves 10 MB/s, which is 864 GB a day.
  "backup-overruns-schedule": differing("backup", "workload.dataSize", "865GB", "864GB", {
    "workload.changeRate": "10MB/s",
    "backup.bandwidth": "160Mbit/s",
  }),
  // The RPO of 30 s leaves 15 s for the transfer.
  "backup-rpo-exceeded": differing("backup-restore-etcd", "workload.dataSize", "151MB", "150MB", {
    "backup.bandwidth": "80Mbit/s",
  }),

  "downtime-unknown": differing(SYNCHRONOUS, "sites.1.region", "eu-west", "eu-central", {
    mtbf: { region: "10y" },
  }),

  "proof-failed": proofProblem("PROOF_FAILED", "PROOF_OVERDUE"),
  "proof-overdue": proofProblem("PROOF_OVERDUE", "PROOF_OUTDATED"),
  "proof-outdated": proofProblem("PROOF_OUTDATED", "PROOF_FAILED"),
  "proof-unknown": proofProblem("RECORDS_UNREADABLE", "PROOF_FAILED"),
  "no-drill": { triggers: drilled({ planName: "shop" }), nearMiss: drilled({}) },
  "drill-too-old": { triggers: drilled({ start: daysAgo(91) }), nearMiss: drilled({ start: daysAgo(90.9) }) },
  "plan-changed-since-drill": {
    triggers: drilled({ planText: synchronousPlan({ "links.0.roundTrip": "11ms" }) }),
    nearMiss: drilled({ planText: synchronousPlan({ "links.0.roundTrip": "0.01s" }) }),
  },
  "drill-failed": { triggers: drilled({ passed: false }, {}), nearMiss: drilled({}, { passed: false }) },
  "measured-rto-exceeded": { triggers: regionDrilled(5_001), nearMiss: regionDrilled(5_000) },
  "evidence-damaged": {
    triggers: drilled({ start: daysAgo(-1) }),
    nearMiss: drilled({ start: daysAgo(-0.01) }),
  },

  "region-without-site": differing(SYNCHRONOUS, "regions", [{ name: "eu-wset" }], [{ name: "eu-west" }]),
  "target-in-other-family": differing(
    SYNCHRONOUS,
    "balancer.targets",
    { paris: ["2001:db8::1"] },
    { paris: ["192.0.2.1"] },
  ),
  "target-shared": differing(
    SYNCHRONOUS,
    "balancer.targets",
    { paris: ["192.0.2.1"], london: ["192.0.2.1"] },
    { paris: ["192.0.2.1"], london: ["192.0.2.2"] },
  ),
  "health-checks-overlap": differing(SYNCHRONOUS, "balancer.health.timeout", "251ms", "250ms"),
  "dns-provider-at-site": {
    triggers: editedExample("dns-provider", { "sites.0.address": "192.0.2.53" }),
    nearMiss: editedExample("dns-provider", { "sites.0.address": "192.0.2.54" }),
  },
  "dns-zone-not-named": {
    triggers: editedExample(SYNCHRONOUS, { "balancer.hostname": "db.example.com" }),
    nearMiss: editedExample(SYNCHRONOUS, {
      "balancer.hostname": "db.example.com",
      "balancer.dns.zone": "db.example.com",
    }),
  },
  "name-server-not-public": differing(
    BALANCER_ALONE,
    "balancer.dns.nameServers",
    { paris: ["172.31.0.53"] },
    { paris: ["172.32.0.53"] },
  ),
  "dns-ttl-exceeds-rto": differing(SYNCHRONOUS, "balancer.dns.ttl", "5s", "4s"),
  "health-check-unverified": differing(BALANCER_ALONE, "balancer.health.https.verify", false, true),
  "single-dns-server": differing(BALANCER_ALONE, "sites.1.address", undefined, "198.51.100.53"),
  "routing-option-unused": differing(SYNCHRONOUS, "balancer.policy", { weighted: { paris: 1 } }, "latency", {
    "balancer.measuredLatency": {},
  }),
  "promotable-site-not-routed": differing(
    SYNCHRONOUS,
    "balancer.policy.primarySecondary",
    ["paris", "frankfurt"],
    ["london", "paris", "frankfurt"],
  ),
  "weights-lost-in-dns": differing("etcd", "balancer.policy.weighted.paris", 3, 1, {
    "balancer.policy": { weighted: { frankfurt: 1, london: 0 } },
  }),
  "capacity-below-demand": differing("etcd", "balancer.capacity.sites.london", 9, 10, {
    "balancer.capacity": {
      sites: { paris: 30, frankfurt: 20 },
      demand: { "eu-west": 10, "eu-central": 10, "eu-north": 10 },
    },
  }),
  "drill-budget-below-rto": differing(SYNCHRONOUS, "drills.failedClientTime", "5s", "6s", {
    drills: { allowed: ["isolate-site"] },
  }),
  "program-ignores-volume": differing(
    "any-program",
    "workload.program.command.8",
    "/var/lib/redis",
    "{data}/redis",
  ),
  "program-without-clients": {
    triggers: editedExample("any-program", { "workload.program.clients": undefined }),
    nearMiss: editedExample("any-program"),
  },
  "unknown-placeholder": differing("any-program", "workload.program.command.4", "{prot}", "{port}"),
  "writes-block-after-failure": differing(
    "postgresql-witness",
    "strategy.whenReplicaLost",
    "block",
    "continue",
  ),
  "rto-excludes-operator": differing("postgresql-two-sites", "objectives.0.rto", "59s", "1m"),
  "witness-adds-nothing": {
    triggers: synchronousPlan(withMadrid({ witness: true })),
    nearMiss: editedExample("postgresql-witness"),
  },
  "even-member-count": {
    triggers: editedExample("etcd", { ...withMadrid({}), "workload.replicas": 4 }),
    nearMiss: editedExample("etcd"),
  },
  "election-timeout-too-short": differing("etcd", "workload.electionTimeout", "139ms", "140ms", {
    "workload.heartbeat": "20ms",
  }),
  "no-conflict-resolution": differing("active-active", "strategy.conflicts", undefined, "newest-wins"),
  "snapshot-loss-exceeds-rpo": differing("volume-asynchronous", "objectives.0.rpo", "3s", "5s"),
  "failover-never-starts": differing(ASYNCHRONOUS, "objectives.0.rpo", "1s", "2s"),
  "witness-is-candidate": differing(
    "backup-restore",
    "strategy.candidates",
    ["paris", "london", "frankfurt"],
    ["paris", "london"],
  ),
  "volume-too-small": differing("volume", "workload.dataSize", "512MiB", "400MiB"),
  "lag-unbounded": differing(ASYNCHRONOUS, "strategy.whenBehind", undefined, "throttle"),
  "unprotected-writes": differing(SYNCHRONOUS, "strategy.whenReplicaLost", "continue", "block"),
  "snapshot-loss": { triggers: editedExample("volume-asynchronous"), nearMiss: editedExample("volume") },
  "consistency-level": { triggers: editedExample("cassandra"), nearMiss: editedExample("active-active") },
  "no-backup": differing(
    SYNCHRONOUS,
    "backup",
    undefined,
    { external: true },
    { ...ADDRESSES, "workload.databases": "yours" },
  ),
  "backup-interval-ignored": differing("backup", "backup.every", "1h", undefined),
  "clients-need-gateway": differing(SYNCHRONOUS, "eastWest", { tunnel: "wireguard" }, undefined),
  "endpoint-port-reserved": differing(
    "east-west",
    "sites.2.endpoint",
    "203.0.113.10:7421",
    "203.0.113.10:7422",
  ),
  "site-unreachable-from-gateway": differing("east-west", "sites.2.endpoint", undefined, "203.0.113.10:7420"),
  "no-certificates": differing(SYNCHRONOUS, "certificates", "none", undefined, ADDRESSES),
  "engine-without-tls": differing("cassandra", "certificates", undefined, "none", ADDRESSES),
};
