// Lays out synchronous and asynchronous volume replication on two of another plan's sites, with a third as the witness.
import type { EngineKind, Plan, VolumeSpec } from "../../core/plan/plan.ts";
import { engineFacts } from "../../engines/table.ts";
import {
  failoverSettings,
  hasPrimary,
  NEEDS_TWO_SITES,
  pairWithWitness,
  REFERENCE_PRIMARY_ENGINE,
  type StrategyVariant,
  strictestRpoMs,
  type VariantLayout,
} from "../shared/variant.ts";

const KIND = "volume-replication";
const MIB = 2 ** 20;
/** Several snapshots fit into the RPO, so that one slow transfer does not exceed it. */
const SNAPSHOTS_PER_RPO = 5;
const SNAPSHOT_INTERVAL_MAX_S = 300;

const engineFor = (engine: EngineKind): EngineKind =>
  hasPrimary(engine) || "onReplicatedVolume" in engineFacts(engine) ? engine : REFERENCE_PRIMARY_ENGINE;

function layOut(base: Plan, volume: VolumeSpec): VariantLayout | string {
  if (base.sites.length < 2) return NEEDS_TWO_SITES;
  const sites = pairWithWitness(base);
  const mode =
    volume.everyMs === undefined
      ? ({ acknowledgements: 1, whenReplicaLost: "continue" } as const)
      : { acknowledgements: 0 };
  return { sites, strategy: { kind: KIND, volume, ...mode, ...failoverSettings(base, sites) } };
}

/** `factor` leaves space for growth and the engine's log, and for snapshots if there are any. */
function volumeBytes({ workload }: Plan, factor: number, minimumBytes: number): number {
  const neededBytes = factor * (workload.dataBytes ?? 0);
  const unit = neededBytes > 2 ** 40 ? 2 ** 40 : 2 ** 30;
  return neededBytes <= minimumBytes ? minimumBytes : Math.ceil(neededBytes / unit) * unit;
}

function snapshotIntervalMs(base: Plan): number {
  const seconds = Math.floor(strictestRpoMs(base) / SNAPSHOTS_PER_RPO / 1_000);
  return 1_000 * Math.min(SNAPSHOT_INTERVAL_MAX_S, Math.max(1, seconds));
}

export const VOLUME_VARIANTS = [
  {
    id: "volume-synchronous",
    title: "Volume replication, synchronous",
    usualObjective: { recoveryTimeMs: 15_000, recoveryPointMs: 0 },
    matches: ({ strategy }) => strategy.kind === KIND && strategy.volume.everyMs === undefined,
    engineFor,
    layOut: (base) => layOut(base, { bytes: volumeBytes(base, 2, 512 * MIB) }),
  },
  {
    id: "volume-asynchronous",
    title: "Volume replication, asynchronous",
    usualObjective: { recoveryTimeMs: 15_000, recoveryPointMs: 10_000 },
    matches: ({ strategy }) => strategy.kind === KIND && strategy.volume.everyMs !== undefined,
    engineFor,
    layOut: (base) =>
      layOut(base, { bytes: volumeBytes(base, 3, 1024 * MIB), everyMs: snapshotIntervalMs(base) }),
  },
] as const satisfies readonly StrategyVariant[];
