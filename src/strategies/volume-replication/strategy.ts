// Volume replication: the engine runs at one site, on a disk that is replicated with every flush or as snapshots.
import { VOLUME_PORT, type Plan, type VolumeReplication, usesEnginePassword } from "../../core/plan/plan.ts";
import { engineFacts } from "../../engines/table.ts";
import { systemClock } from "../../platform/runtime/clock.ts";
import type { StrategyAvailability } from "../availability.ts";
import type { RecoveryStrategy } from "../contract.ts";
import { failoverAvailability } from "../shared/failover-availability.ts";
import { failoverStrategy } from "../shared/failover-strategy.ts";
import { failoverPredictor } from "../shared/failover-prediction.ts";
import { estimateVolumeFailover, mountTerms, VOLUME_REPLICATION_SUMMARY } from "./estimate.ts";
import { volumeRemarks, volumeReplicationRules } from "./rules.ts";
import { withSnapshotLag, worstSnapshotLossMs } from "./snapshot-loss.ts";
import { loadVolumeMode } from "../../storage/volumes/member/modes.ts";

/** What a group of sites can do with volume replication. Only the primary runs the engine, so no other site serves reads. */
const volumeAvailability = (plan: Plan<VolumeReplication>): StrategyAvailability =>
  failoverAvailability(
    plan,
    plan.strategy.volume.everyMs === undefined ? {} : { estimatedLossMs: worstSnapshotLossMs(plan) },
  );

const HOUR_MS = 3_600_000;

export function volumeReplication(plan: Plan<VolumeReplication>): RecoveryStrategy {
  const { strategy, objectives } = plan;
  const { volume } = strategy;
  const facts = engineFacts(plan.workload.engine);
  const common = failoverStrategy(
    plan,
    ("onReplicatedVolume" in facts ? facts.onReplicatedVolume : undefined) ?? facts,
  );
  const lossMs = worstSnapshotLossMs(plan);
  const loadMode = () => loadVolumeMode(volume.everyMs !== undefined);
  const claims = plan.workload.program?.claims;
  const loadClaims = () => import("../../storage/volumes/claims/engine.ts");
  const storageObstacle = async () =>
    (claims && (await (await loadClaims()).claimsObstacle())) ?? (await loadMode()).hostObstacle();
  const purpose = "volume replication";
  return {
    ...common,
    ports: {
      ...common.ports,
      replication: { ports: [VOLUME_PORT], purpose },
      reservedPorts: [[VOLUME_PORT, `for ${purpose}`], ...common.ports.reservedPorts],
    },
    hostRequirements: {
      ...common.hostRequirements,
      mountsBlockDevices: true,
      requiredTools: async () => (await loadMode()).tools,
      storageObstacle,
    },
    availability: volumeAvailability(plan),
    violations: (inputs) => volumeReplicationRules(plan, inputs),
    planRemarks: () => [...volumeRemarks(plan), ...common.planRemarks()],
    async withStorage(engine, options) {
      const [{ volumeEngine }, mode] = await Promise.all([
        import("../../storage/volumes/member/engine.ts"),
        loadMode(),
      ]);
      // With claims, the agent checks the node, so that the claims can get an event.
      const obstacle = claims === undefined ? await storageObstacle() : null;
      if (obstacle !== null) throw obstacle;
      const hosted =
        claims === undefined
          ? engine
          : (await loadClaims()).claimsEngine(engine, claims, volume.everyMs !== undefined, systemClock);
      return volumeEngine(hosted, {
        ...options,
        clock: systemClock,
        mode,
        volume,
        usesPassword: usesEnginePassword(plan),
      });
    },
    startAgent: async (options, signal) =>
      (await import("./agent.ts")).startVolumeAgent(plan, options, storageObstacle, signal),
    assessStatus: (responses) => ({
      ...common.assessStatus(responses),
      amend: (status) => withSnapshotLag(plan, { ...status, lagUnit: "volume-positions" }),
    }),
    summary: VOLUME_REPLICATION_SUMMARY,
    loadEstimate: async (options) => estimateVolumeFailover(plan, common.engineFacts, options),
    loadPredictor: async () => failoverPredictor(plan, common.engineFacts, mountTerms(plan)),
    worstCaseLossMs: lossMs,
    drillRules: {
      ...common.drillRules,
      partitionTableObstacle: "the sites share one replicated volume, which only the primary site can read",
      criteria: { ...common.drillRules.criteria, ...(lossMs === 0 ? {} : { checksPredictedRpo: true }) },
      readBackSites: (leader) => [leader ?? ""], // A secondary runs no engine.
      // The RPO is raised too, because the agents would otherwise refuse the data loss.
      withReplicationPaused: () => ({
        ...plan,
        strategy: { ...strategy, volume: { ...volume, everyMs: HOUR_MS } },
        objectives: objectives.map((each) => ({ ...each, recoveryPointMs: 2 * HOUR_MS })),
      }),
    },
  };
}
