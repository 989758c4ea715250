// Checks the prediction that a drill records, for each kind of fault. The expected figures are worked out from the plans.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Plan } from "../../src/core/plan/plan.ts";
import { loadPlan } from "../../src/plan/load.ts";
import type { PredictedFault } from "../../src/strategies/contract.ts";
import type { PredictedClients } from "../../src/strategies/estimate.ts";
import { strategyOf } from "../../src/strategies/table.ts";
import { isolateSite } from "../../src/verify/sites/lab/faults/partitions.ts";
import { slowLink } from "../../src/verify/sites/lab/faults/degrade.ts";
import { loseSite } from "../../src/verify/sites/lab/faults/lose-site.ts";
import { powerLossAll } from "../../src/verify/sites/lab/faults/power-loss.ts";
import { killMember } from "../../src/verify/sites/lab/faults/processes.ts";
import { BASE_LEASE_TIMINGS } from "../../src/core/failover/lease-timings.ts";
import { withShortestTolerance } from "../support/shortest-tolerance.ts";

const NEVER = Number.POSITIVE_INFINITY;
const VIRTUAL_IP: PredictedClients = { path: "virtual-ip", timeoutMs: 0, regions: "surviving" };

/** Paris leads. */
async function predictedMs(
  plan: Plan,
  fault: PredictedFault,
  site: string,
  clients: Partial<PredictedClients> = {},
): Promise<number> {
  const predict = await strategyOf(plan).loadPredictor();
  return predict(fault, site === "paris", site, { ...VIRTUAL_IP, ...clients }).recoveryTimeMs;
}

const withStrategy = (plan: Plan, settings: object): Plan => ({
  ...plan,
  strategy: { ...plan.strategy, ...settings },
});

const etcd = await loadPlan("examples/etcd.yaml");
const replicated = withShortestTolerance(await loadPlan("examples/postgresql-synchronous.yaml"));
const request = 2 * 16;
const reconnect = 200 + request;
const detection = 125 + 250 + 200;
const election = 646 + 2 * 14;
/** The lease, less half a renewal interval; the first commit; and the next health check. */
const routed = 950 + 35 + 125 + 16;

test("losing a follower's site costs only the clients that are routed to it", async () => {
  assert.equal(await predictedMs(etcd, loseSite, "london"), request);
  assert.equal(await predictedMs(etcd, loseSite, "london", { regions: "all" }), detection + reconnect);
  const policy = { kind: "primary-secondary", order: ["london", "paris"] } as const;
  const preferred = { ...etcd, balancer: { ...etcd.balancer, policy } };
  assert.equal(await predictedMs(preferred, loseSite, "london"), detection + reconnect);
});

test("losing the leader's site costs the longer of election and detection, which overlap", async () => {
  assert.equal(await predictedMs(etcd, loseSite, "paris"), election + request);
  assert.equal(await predictedMs(etcd, loseSite, "paris", { regions: "all" }), election + reconnect);
});

test("the client timeout does not hide an election, in which requests fail", async () => {
  for (const regions of ["all", "surviving"] as const)
    assert.equal(
      await predictedMs(etcd, loseSite, "paris", { timeoutMs: 5_000, regions }),
      election + request,
    );
});

test("isolating the leader's site costs election plus detection, because another site must be ready first", async () => {
  assert.equal(await predictedMs(etcd, isolateSite, "paris"), election + detection + reconnect);
});

test("a port check never detects that a site cannot commit", async () => {
  const blind: Plan = { ...etcd, balancer: { ...etcd.balancer, check: { kind: "tcp" } } };
  assert.equal(await predictedMs(blind, isolateSite, "london"), NEVER);
});

test("a killed leader costs an election, and a slow link only its own delay, also for DNS clients", async () => {
  assert.equal(await predictedMs(etcd, killMember, "paris"), election + request);
  assert.equal(await predictedMs(etcd, slowLink, "paris"), request);
  assert.equal(await predictedMs(replicated, slowLink, "paris", { path: "dns" }), request);
});

test("no RTO is predicted if all sites fail, because the plan does not determine boot time", async () => {
  assert.equal(await predictedMs(etcd, powerLossAll, "paris"), NEVER);
});

test("losing a standby causes no downtime while enough remain to acknowledge", async () => {
  assert.equal(await predictedMs(replicated, loseSite, "london"), request);
  assert.equal(
    await predictedMs(withStrategy(replicated, { acknowledgements: 2 }), loseSite, "london"),
    NEVER,
  );
});

test("two data sites: losing the witness costs nothing, and losing the standby costs the switch to running alone", async () => {
  const plan = await loadPlan("examples/postgresql-witness.yaml");
  assert.equal(await predictedMs(plan, loseSite, "london"), 2 * 12);
  // With a tolerance of 1 s, the store's election timeout is 288 ms.
  assert.equal(await predictedMs(plan, loseSite, "frankfurt"), 2_500 + 2 * 288 + 2 * 12);
  const impatient = withStrategy(plan, { toleranceMs: 500 });
  assert.equal(await predictedMs(impatient, loseSite, "frankfurt"), 3_000 + 2 * 12);
  assert.equal(
    await predictedMs(withStrategy(plan, { whenReplicaLost: "block" }), loseSite, "frankfurt"),
    NEVER,
  );
});

test("without automatic failover, a drill predicts no RTO for losing the primary's site", async () => {
  assert.equal(await predictedMs(withStrategy(replicated, { trigger: "human" }), loseSite, "paris"), NEVER);
});

test("a failover costs the longer of fencing, and detection plus promotion", async () => {
  assert.equal(await predictedMs(replicated, loseSite, "paris"), routed + reconnect);
  const tolerant = withStrategy(replicated, { toleranceMs: 2_000, lease: BASE_LEASE_TIMINGS });
  assert.equal(await predictedMs(tolerant, loseSite, "paris"), routed - 950 + 2_100 + 170 + reconnect);
});

test("the client timeout covers the end of an outage only if the site is silent and clients use the virtual IP", async () => {
  const patient = { timeoutMs: 1_000 };
  assert.equal(await predictedMs(replicated, loseSite, "paris", patient), routed + reconnect - 1_000);
  assert.equal(await predictedMs(replicated, loseSite, "paris", { timeoutMs: 60_000 }), 0);
  assert.equal(await predictedMs(replicated, isolateSite, "paris", patient), routed + reconnect);
  assert.equal(
    await predictedMs(replicated, loseSite, "paris", { ...patient, path: "dns" }),
    routed + reconnect,
  );
});

test("a long TTL counts from the first failed probe, because later answers are not cached", async () => {
  const long = { ...replicated, balancer: { ...replicated.balancer, dnsTtlSeconds: 10 } };
  assert.equal(await predictedMs(long, loseSite, "paris", { path: "dns" }), 125 + 200 + 5_000 + 50 + request);
});

test("a partition causes no downtime with local commit; with majority commit, clients move after a write times out", async () => {
  const orders = await loadPlan("examples/cassandra.yaml");
  const isolated = (level: string) => predictedMs(withStrategy(orders, { level }), isolateSite, "paris");
  assert.equal(await isolated("LOCAL_ONE"), request);
  assert.equal(await isolated("QUORUM"), 1_000 + (500 + 1_000 + 1_000) + reconnect);
});
