// Compares the analysis with the code that runs in production: the failover state machine, the status, and the
// expectations of `outlast drill partition-table`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { AMPLE_RPO_MS, subsetsOf } from "../../../../test/plan/analysis/availability-oracle.ts";
import { SMALL_PLANS } from "../../../../test/plan/analysis/availability-plans.ts";
import { isAvailabilityClaimed, type PartitionsInput } from "../../../checkers/availability/partitions.ts";
import type { EpochRecord } from "../../../core/failover/epoch-records.ts";
import { STANDBY_STALLED_MS } from "../../../core/failover/lease-timings.ts";
import { dataSites, type Plan } from "../../../core/plan/plan.ts";
import { engineFacts } from "../../../engines/table.ts";
import { shouldFailOverAutomatically } from "../../../failover/agent/lease/loss-decision.ts";
import { desiredVoters } from "../../../failover/agent/lease/synchronous-set-decision.ts";
import { choosePrimary } from "../../../failover/state-machine/choose-primary.ts";
import { assessFailoverLoss } from "../../../failover/state-machine/data-loss/failover-loss.ts";
import { allowedLossMs } from "../../../failover/state-machine/data-loss/loss-budget.ts";
import { SAFETY_RULES } from "../../../failover/state-machine/safety-rules.ts";
import { testReplication } from "../../../failover/state-machine/test-records.ts";
import { faultToleranceOf, primaryRule } from "../../../failover/status/fault-tolerance.ts";
import type { GroupCapability } from "../../../strategies/availability.ts";
import { writesWithoutOperator } from "./analyse.ts";
import { capabilityAfter, failureUnits, siteLayoutOf } from "./layout.ts";
import { failuresTolerated } from "./tolerance.ts";

/** Every group of a plan's sites, with s0 as the primary if the strategy has one. */
function groupsOf(plan: Plan): (readonly [readonly string[], GroupCapability])[] {
  const layout = siteLayoutOf(plan);
  const units = failureUnits(layout, "site");
  return subsetsOf(units).map((failed) => [
    units.filter((unit) => !failed.includes(unit)).map(({ name }) => name),
    capabilityAfter(layout, failed, layout.strategy.primaryCandidates[0] ?? null),
  ]);
}

const REPLICATED = SMALL_PLANS.flatMap((plan) => {
  const { strategy } = plan;
  if (strategy.kind !== "transaction-replication") return [];
  const { candidates, acknowledgements } = strategy;
  const standbys = acknowledgements === 0 ? [] : candidates.slice(1);
  return [{ ...plan, strategy, opened: { epoch: 1, primary: "s0", standbys, acknowledgements } }];
});
const SEALING: EpochRecord = {
  epoch: 2,
  phase: "sealing",
  coordinator: "s1",
  primary: null,
  after: null,
  acceptedLoss: null,
};
const describe = (plan: Plan, group: readonly string[]) =>
  JSON.stringify([group, plan.sites.length, plan.strategy]);

test("the state machine promotes a site, and does so automatically, exactly where the analysis says", () => {
  for (const plan of REPLICATED.filter(({ sites }) => sites.length > 2))
    for (const [group, { writes, dataLoss, command }] of groupsOf(plan)) {
      if (writes !== "failover" && writes !== "operator") continue;
      const { opened: synchronousSet, strategy } = plan;
      const logs = dataSites(plan)
        .filter(({ name }) => group.includes(name))
        .map(({ name }) => ({
          site: name,
          ...(strategy.candidates.includes(name) ? {} : { unpromotable: true as const }),
        }));
      const seals = logs.map((log) => ({ ...log, epoch: 2, history: [{ branch: 1, upTo: 100 }] }));
      const isChosen = choosePrimary(SAFETY_RULES, SEALING, synchronousSet, seals, []).kind === "chosen";
      // The primary could acknowledge writes for 1.5 s after the position that the standbys have.
      const samples = [{ atMs: 0, position: 100 }];
      const judged = assessFailoverLoss(
        {
          synchronousSet,
          leaseRevision: 1,
          publishedPositions: { epoch: 1, site: "s0", sentAtMs: 450, closesAtMs: 1_500, samples },
          leaseSeenAtMs: 450,
          logs: logs.map((log) => ({ ...log, role: "standby", lastEpoch: 1, position: 100 })),
        },
        allowedLossMs(plan.objectives),
        9_000,
      );
      const isAutomatic = shouldFailOverAutomatically(strategy, { view: null }, judged, 9_000);
      const needsConsent = command?.includes("--allow-data-loss") === true;
      if (
        isChosen !== (dataLoss === "none") ||
        isAutomatic !== (writes === "failover") ||
        needsConsent === judged.within
      )
        assert.fail(describe(plan, group));
    }
});

test("a primary with the store commits exactly if the agent's synchronous set lets it", () => {
  for (const plan of REPLICATED.filter(
    ({ opened, sites }) => opened.acknowledgements > 0 && sites.length < 7,
  ))
    for (const [group, { writes, limit }] of groupsOf(plan)) {
      if (!group.includes("s0") || limit === "no-majority") continue;
      const { acknowledgements, candidates, whenReplicaLost = "block" } = plan.strategy;
      const sinceMs = (site: string) => (group.includes(site) ? STANDBY_STALLED_MS : 0);
      const target = desiredVoters({
        synchronousSet: plan.opened,
        replication: testReplication(100, {}),
        progress: Object.fromEntries(
          candidates.map((site) => [site, { flushed: 0, sinceMs: sinceMs(site) }]),
        ),
        acknowledgements,
        whenReplicaLost,
        promotableSites: candidates,
        slowToReplay: [],
        maxHealthyLag: 0,
        reloadPosition: null,
        isStoreUpdatePending: false,
        nowMs: STANDBY_STALLED_MS,
      });
      const commits = target.voters.filter((site) => group.includes(site)).length >= target.acknowledgements;
      if (commits !== (writes === "continue")) assert.fail(describe(plan, group));
    }
});

test("HA-n is the fault tolerance that `outlast status` reports for a healthy synchronous workload", () => {
  for (const plan of REPLICATED) {
    const { sites, strategy, opened, objectives } = plan;
    const isLossless = opened.acknowledgements > 0 && allowedLossMs(objectives) < AMPLE_RPO_MS;
    if (!isLossless || strategy.trigger === "human" || sites.length === 2) continue;
    const standings = sites.map(({ name, region }) => {
      const data = strategy.candidates.includes(name) ? "yes" : "no";
      return { site: name, region, data, vote: "yes" } as const;
    });
    const standbysNeeded = strategy.whenReplicaLost === "continue" ? 0 : opened.acknowledgements;
    const status = faultToleranceOf(
      "site",
      1,
      standings,
      primaryRule({ ...opened, voters: opened.standbys, standbysNeeded }),
    );
    const layout = siteLayoutOf(plan);
    const { automatically, withoutDataLoss } = failuresTolerated(layout, failureUnits(layout, "site"));
    assert.deepEqual([automatically, withoutDataLoss], [status.now, status.data], describe(plan, []));
  }
});

test("each side writes and reads as `outlast drill partition-table` expects", async () => {
  let compared = 0;
  for (const plan of SMALL_PLANS) {
    const { strategy, sites } = plan;
    const members = dataSites(plan).map(({ name }) => name);
    if (strategy.kind !== "distributed" && strategy.kind !== "transaction-replication") continue;
    const levels = (await engineFacts(plan.workload.engine).consistencyLevels?.())?.(plan) ?? [];
    const { claims } =
      levels.find(({ name }) => name === strategy.level) ?? levels[0] ?? assert.fail("no level");
    const known: Partial<PartitionsInput> = {
      siteCount: sites.length,
      members,
      hasWritablePrimary: (side, leader) => writesWithoutOperator(plan, side, leader),
    };
    const input = known as PartitionsInput;
    const cut = { sides: [], leader: strategy.kind === "distributed" ? null : "s0" };
    for (const [group, { writes, reads }] of groupsOf(plan)) {
      compared += 1;
      const isWritable = isAvailabilityClaimed(claims.write, group, input, cut);
      const isReadable = isAvailabilityClaimed(claims["read-here"], group, input, cut);
      if (
        isWritable !== (writes === "continue" || writes === "failover") ||
        isReadable !== (reads !== "none")
      )
        assert.fail(describe(plan, group));
    }
  }
  assert.ok(compared > 10_000);
});

test("with five sites and one acknowledgement, the drill expects no failover that could lose a commit", () => {
  const plan = SMALL_PLANS.find(
    ({ sites, strategy, objectives }) =>
      strategy.kind === "transaction-replication" &&
      [sites.length, strategy.candidates.length, strategy.acknowledgements].join() === "5,5,1" &&
      strategy.trigger === "automatic" &&
      allowedLossMs(objectives) < AMPLE_RPO_MS,
  );
  const writes = (...side: string[]) => writesWithoutOperator(plan ?? assert.fail("no plan"), side, "s0");
  assert.deepEqual(
    [writes("s0", "s1", "s2"), writes("s1", "s2", "s3"), writes("s1", "s2", "s3", "s4")],
    [true, false, true],
  );
});
