// Test fixtures: the agents' responses for three sites, with paris as the primary and two synchronous standbys.
import type { AgentStatus } from "../../../src/core/api/agent.ts";
import type { EngineKind, Plan, TransactionReplication } from "../../../src/core/plan/plan.ts";
import type { SiteResponse } from "../../../src/failover/status/site-response.ts";

export const EXAMPLE_SITES = ["paris", "frankfurt", "london"] as const;
type SiteName = (typeof EXAMPLE_SITES)[number];
type Recovery = NonNullable<AgentStatus["recovery"]>;

export function examplePostgresPlan(
  change: Partial<Plan> = {},
  strategy: Partial<TransactionReplication> = {},
): Plan {
  const regions = { paris: "eu-west", frankfurt: "eu-central", london: "eu-north" };
  return {
    name: "ledger",
    sites: EXAMPLE_SITES.map((name) => ({ name, region: regions[name], zones: [], address: null })),
    regions: [],
    links: EXAMPLE_SITES.flatMap((a, index) =>
      EXAMPLE_SITES.slice(index + 1).map((b) => ({
        between: [a, b],
        roundTripMs: 10,
        jitterMs: 0,
        lossRatio: 0,
        bandwidthBitsPerSecond: null,
      })),
    ),
    clientRoundTripMs: 2,
    workload: workload("postgresql"),
    strategy: {
      kind: "transaction-replication",
      acknowledgements: 1,
      candidates: [...EXAMPLE_SITES],
      trigger: "automatic",
      ...strategy,
    },
    objectives: [{ survive: "site", recoveryTimeMs: 5_000, recoveryPointMs: 0 }],
    balancer: {
      hostname: "ledger.example.test",
      policy: { kind: "latency" },
      dnsTtlSeconds: 1,
      check: { kind: "http", path: "/health/ready" },
      timing: { intervalMs: 250, timeoutMs: 200, fall: 2, rise: 3 },
      virtualAddress: "10.79.0.1",
      port: 8080,
    },
    ...change,
  };
}

const workload = (engine: EngineKind): Plan["workload"] => ({
  engine,
  version: null,
  replicas: 3,
  heartbeatMs: null,
  electionTimeoutMs: null,
});

export const exampleEtcdPlan = (): Plan =>
  examplePostgresPlan({
    workload: workload("etcd"),
    strategy: { kind: "distributed", consistency: "strong" },
  });

const observed = (
  role: "leader" | "follower" | "learner",
  quorum: boolean,
): AgentStatus["member"]["observed"] => ({
  kind: "known",
  value: { role, term: 4, position: 900, leader: "paris", quorum, alarms: [] },
  atMs: 0,
});

const memberOf = (seen: AgentStatus["member"]["observed"]): AgentStatus["member"] => ({
  state: "running",
  because: "responding",
  pid: 7,
  attached: false,
  data: "present",
  observed: seen,
});

const known = (status: AgentStatus, ableToCommit: boolean, because: string, epoch: number): SiteResponse => ({
  site: status.site,
  status: { kind: "known", value: status, atMs: 0 },
  report: { kind: "known", value: { site: status.site, ableToCommit, because, epoch }, atMs: 0 },
});

export const silentResponse = (site: string): SiteResponse => ({
  site,
  status: { kind: "unknown", reason: "no answer in time", sinceMs: 0 },
  report: { kind: "unknown", reason: "no answer in time", sinceMs: 0 },
});

export function siteResponse(name: SiteName, change: Partial<Recovery> = {}, held = {}): SiteResponse {
  const serves = name === "paris";
  const standbys = serves ? ["frankfurt", "london"] : [];
  const recovery: Recovery = {
    primaryship: {
      epoch: 7,
      phase: "opened",
      coordinator: "paris",
      primary: "paris",
      holder: "paris",
      standbys: ["frankfurt", "london"],
      acknowledgements: 1,
      paused: false,
    },
    leaseAgeMs: 80,
    leaseLifeMs: 1_000,
    fenceOpenFor: serves ? 7 : null,
    fenceLeavesOpen: [],
    readiness: { ageMs: 0, problems: [] },
    role: serves ? "primary" : "standby",
    sealedEpoch: 7,
    logEpoch: 7,
    position: 900,
    standbys: standbys.map((each) => ({ site: each, state: "streaming", lagBytes: 0 })),
    lags: standbys.map((each) => ({ site: each, lagBytes: 0, lagMs: 0, caughtUpAgeMs: 0 })),
    workflows: { running: null, last: null },
    doing: null,
    complaint: null,
    distrust: null,
    store: { data: "present", because: "responding", inContact: true, readAgeMs: 30, complaint: null },
    ...change,
  };
  const status: AgentStatus = {
    site: name,
    heldForMs: { "able-to-commit": 60_000, "streams:frankfurt": 50_000, "streams:london": 40_000, ...held },
    engine: { kind: "postgresql", version: "15", source: "here" },
    member: memberOf(observed(serves ? "leader" : "follower", true)),
    recovery,
    frontend: { pid: null, report: null },
  };
  const able = recovery.fenceOpenFor !== null;
  return known(status, able, able ? "primary of epoch 7" : "the primary is paris", 7);
}

/** The primary's status when only these standbys stream from it. */
export const streamedBy = (...names: SiteName[]): Partial<Recovery> => ({
  standbys: names.map((each) => ({ site: each, state: "streaming", lagBytes: 0 })),
});

export const withEpochRecord = (
  change: Partial<NonNullable<Recovery["primaryship"]>>,
): Partial<Recovery> => ({
  primaryship: {
    epoch: 7,
    phase: "opened",
    coordinator: "paris",
    primary: "paris",
    holder: "paris",
    standbys: ["frankfurt", "london"],
    acknowledgements: 1,
    paused: false,
    ...change,
  },
});

export function etcdSiteResponse(
  name: SiteName,
  quorum = true,
  role: "follower" | "learner" = "follower",
): SiteResponse {
  const status: AgentStatus = {
    site: name,
    heldForMs: { "able-to-commit": 9_000 },
    engine: { kind: "etcd", version: "3.6.16", source: "here" },
    member: memberOf(observed(role, quorum)),
    frontend: { pid: 8, report: null },
  };
  const able = quorum && role !== "learner";
  return known(status, able, able ? "front-end: accepting writes" : "database: no leader, so no quorum", 4);
}

/** Returns what an agent sends for the response, with the probes of its client port. Without those it is too old. */
export function sentStatusOf({ status }: SiteResponse): AgentStatus {
  if (status.kind === "unknown") throw new RangeError("a silent agent sends no status");
  const port = {
    service: "read-write" as const,
    port: 5432,
    localAgeMs: 0,
    isHandshakeOnly: false,
    reachedFrom: [],
    blockedFrom: [],
    notAdmitted: [],
  };
  return { ...status.value, clientPath: { ports: [port], problems: [] } };
}
