// The result of a drill, as written to result.json and printed by `-o json` (docs/how-to/drills.md explains every
// figure). Null means unknown and never counts as success. Times named `atMs` are milliseconds since the origin of the
// drill's history; the other `…Ms` fields are durations.
import type { ApplicationRecovery, DrilledUserData } from "./application.ts";
import type { ClientImpact, ErrorGroup, WriteGap } from "./client-impact.ts";
import type { Divergence } from "./divergence.ts";
import type { OutlastEvent } from "../event.ts";
import type { PartitionTable } from "./partition-table.ts";
import type { ShardResults } from "./shards.ts";
import type { Verdict } from "./verdict.ts";

export const API_VERSION = "outlast.dev/v1alpha1";

/** "running" means that the result is still being written, and "aborted" that the drill stopped early. */
export type DrillPhase = "running" | "complete" | "aborted";

export interface DrillLoad {
  /** Scheduled operations per second, per region and profile. */
  readonly ratePerSecond: number;
  /** An operation without a response after this long counts as failed, even if one arrives later. */
  readonly deadlineMs: number;
  /** Client profiles: kernel, dns, pinned, direct … */
  readonly profiles: readonly string[];
}

/** Region → profile → milliseconds. Null if the clients did not recover during the run, or could not be measured. */
export type DowntimeByRegion = Readonly<Record<string, Readonly<Record<string, number | null>>>>;

/** The recovery time after the first fault only. `DrillStatus.rtoMs` covers the whole run. */
export interface RecoveryTime {
  /** The maximum over the regions and profiles that count for the objective. Null if any of them is null. */
  readonly worst: number | null;
  readonly worstAt: { readonly region: string; readonly profile: string } | null;
  readonly byRegion: DowntimeByRegion;
  /**
   * The worst-affected clients succeeded only after the fault was healed, so the workload did not recover by itself.
   */
  readonly onlyOnceHealed?: boolean;
}

/**
 * A period in which the scheduled operations of one region and profile failed. A second outage at heal time counts too.
 */
export interface Outage {
  readonly region: string;
  readonly profile: string;
  readonly fromAtMs: number;
  /** Null if operations were still failing when the drill ended. */
  readonly toAtMs: number | null;
}

/**
 * The phases of a recovery, each the time between two recorded events. A phase is null if an event is missing or the
 * strategy has no such phase. The phases need not add up to the RTO.
 */
export interface RecoveryBreakdown {
  readonly detect: number | null;
  readonly decide: number | null;
  readonly fence: number | null;
  readonly promote: number | null;
  readonly route: number | null;
  readonly reconnect: number | null;
}

export const RECOVERY_PHASES = ["detect", "decide", "fence", "promote", "route", "reconnect"] as const;
export type RecoveryPhase = (typeof RECOVERY_PHASES)[number];

/** Written, with its digest, before the first fault. */
export interface DrillPrediction {
  readonly recoveryTimeMs: number | null;
  /** `ms` is null if the term is unbounded, as with a port check that never detects the failure. */
  readonly terms: readonly { readonly name: string; readonly ms: number | null; readonly because: string }[];
  /** The maximum data loss of a restore from backup. Absent if nothing is restored. */
  readonly recoveryPointMs?: number;
  /** "sha256:…" over the prediction without this field. */
  readonly digest: string;
  /** RFC 3339. */
  readonly writtenAt: string;
}

export interface Percentiles {
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

export interface SchedulingLateness extends Percentiles {
  readonly p999: number;
}

/** The latency of successful operations, measured from `scheduled`. A phase is null if none succeeded in it. */
export interface LatencyByPhase {
  readonly before: Percentiles | null;
  readonly during: Percentiles | null;
  readonly after: Percentiles | null;
}

export interface ObjectiveResult {
  /** For example, "recovery time when a site is lost". */
  readonly name: string;
  readonly unit: "ms" | "writes" | "verdict";
  readonly asked: number | string;
  readonly measured: number | string | null;
  /** Null if inconclusive. */
  readonly met: boolean | null;
}

/** The name of the fault mark that is added where clients failed without a fault being marked just before. */
export const FIRST_FAILURE_MARK = "first failure";

export interface DrillMark {
  /** Present on a fault in a lab that hit the leader or primary. */
  readonly hitsLeader?: true;
  readonly mark: "fault" | "heal" | "event";
  readonly name: string;
  readonly site: string | null;
  readonly atMs: number;
}

/** A component's event, placed on the drill's time axis. */
export type TimelineEvent = { readonly atMs: number } & OutlastEvent;

export interface DrillEnvironment {
  /** outlast, node, engine, nft … → version */
  readonly versions: Readonly<Record<string, string>>;
  /** Where the engine's binary came from: "go module build", "debian package" … */
  readonly engineSource: string | null;
  readonly cores: number;
  readonly kernel: string;
  /** "vxlan-relay", "netem" … */
  readonly linkDriver: string | null;
  /** Scheduling delays of the relay and the load generator, in ms. */
  readonly relayLatenessMs: SchedulingLateness | null;
  readonly generatorLatenessMs: SchedulingLateness | null;
  /** In a lab: the share of the machine's CPU time that was in use from the fault until the clients stopped, from 0 to 1. */
  readonly cpuBusyRatio?: number;
  /** The disks that held the members' data. */
  readonly disks: readonly string[];
  readonly links: readonly {
    readonly between: readonly [string, string];
    readonly plannedRoundTripMs: number;
    readonly medianRoundTripMs: number | null;
  }[];
}

export interface DrillSpec {
  /** Named after its fault: lose-site, isolate-site … */
  readonly scenario: string;
  /** The site that the fault targets, or null if the scenario has none. */
  readonly site: string | null;
  /** The other site of a fault between two sites. */
  readonly peer?: string;
  /** Recipes only: the process that a fault of one process hits. */
  readonly process?: string;
  readonly load: DrillLoad;
  readonly seed: number;
  /** What an acknowledged write meant before the fault, in the product's terms. Absent if the target does not report it. */
  readonly durability?: string;
  /** The active positive controls: deliberate defects that show that the drill can fail. */
  readonly controls?: readonly string[];
  /** Absent unless the plan names a recipe. */
  readonly recipe?: DrilledRecipe;
  /** Absent unless the lab started from the user's backup. */
  readonly userData?: DrilledUserData;
}

export interface DrilledRecipe {
  readonly name: string;
  /** "sha256:…" of recipe.yaml in the evidence directory. */
  readonly digest: string;
  /** Null if the recipe has no application file. */
  readonly applicationDigest?: string | null;
  readonly preset: string;
  /** The value of every setting, after the plan's overrides. */
  readonly settings: Readonly<Record<string, string | number | boolean>>;
  /** Part of the name of everything that the drill created in the product. */
  readonly run: string;
}

/** What the workload cost before the fault. Only the drills of `outlast compare` measure it. */
export interface SteadyState {
  /** The round trip that the plan specifies between the benchmark's clients and the site that they wrote to. */
  readonly clientRoundTripMs: number;
  /** One client, which sends a write as soon as the previous one is acknowledged. */
  readonly latency: WriteBenchmarkPhase;
  /** How late that client's timers fired (p99), which shows whether the machine was busy. */
  readonly schedulingDelayMs: number;
  /** Several such clients at once. */
  readonly throughput: WriteBenchmarkPhase;
  /** All packets between sites, in both directions, under the drill's load. Null if the link driver counts none. */
  readonly wideArea: { readonly bytes: number; readonly durationMs: number } | null;
}

export interface WriteBenchmarkPhase {
  readonly clients: number;
  readonly durationMs: number;
  readonly acknowledged: number;
  readonly failed: number;
  /** Of the acknowledged writes; null if there were none. */
  readonly latencyMs: Percentiles | null;
}

/** The command given with --fault or --heal. */
export interface FailedCommand {
  readonly command: "fault" | "heal";
  /** Null if a signal terminated the command. */
  readonly exitCode: number | null;
}

export interface DrillStatus {
  readonly phase: DrillPhase;
  /** Null if inconclusive. */
  readonly objectiveMet: boolean | null;
  readonly objectives: readonly ObjectiveResult[];
  /** If false, the run shows neither success nor failure, and `reasons` explains why. */
  readonly conclusive: boolean;
  /** Why the drill was inconclusive, was aborted or missed its objectives. Empty on success. */
  readonly reasons: readonly string[];
  /**
   * The longest outage of the counted clients, or null if one of them is not known to have recovered. This field and
   * the next five are absent from older results.
   */
  readonly rtoMs?: number | null;
  /** The longest span of lost acknowledged writes, or null if the read-back was incomplete. */
  readonly rpoMs?: number | null;
  readonly writeGapMs?: WriteGap;
  readonly clients?: readonly ClientImpact[];
  /** The most frequent first. */
  readonly errors?: readonly ErrorGroup[];
  /** RFC 3339: the wall clock when `atMs` was 0. */
  readonly origin?: string;
  /**
   * The true RTO and write gap are within this much of the measured ones, given how late the load generator and the relay
   * ran. Absent from older results.
   */
  readonly marginOfErrorMs?: number;
  /** Why the times are too imprecise for a benchmark or a comparison, even if the run is conclusive. Absent if they are not. */
  readonly imprecision?: readonly string[];
  /** Absent if no command failed. */
  readonly failedCommands?: readonly FailedCommand[];
  readonly recoveryTimeMs: RecoveryTime;
  /** The total downtime of the worst counted region and profile. */
  readonly failedMs: number | null;
  readonly outages: readonly Outage[];
  readonly breakdownMs: RecoveryBreakdown;
  readonly acknowledgedWrites: number | null;
  /** null unless the read-back was complete. */
  readonly lostAcknowledgedWrites: number | null;
  /** Lost updates, which the two fields above do not count, but the RPO does. A lower bound; absent if none was found. */
  readonly lostAcknowledgedUpdates?: number;
  /** max(fault, last lost acknowledgement) − oldest lost acknowledgement; 0 only when nothing was lost. */
  readonly recoveryPointMs: number | null;
  /** Age, at the fault, of the state that was restored. */
  readonly restoredStateAgeMs: number | null;
  /** The time from the fault until the operator requested a restore or failover. Absent if none was requested. */
  readonly askedAfterMs?: number;
  /** The size of the base backup that was restored. Absent if none was, and in older results. */
  readonly restoredBytes?: number;
  readonly steadyState?: SteadyState;
  /** The time from an accidental deletion until the data was back in the live database. */
  readonly backAfterMs?: number;
  /** The time from the fault until the original number of replicas had caught up. */
  readonly timeToFullRedundancyMs: number | null;
  readonly verdicts: readonly Verdict[];
  /**
   * `outlast measure`: how long before the fault the newest lost write was acknowledged. Absent if no loss is known.
   */
  readonly newestLossBeforeFaultMs?: number;
  /** `outlast measure`: which acknowledged writes each named replica had. */
  readonly replicas?: readonly ReplicaReadBack[];
  /** Active/active only: how far the sites diverged. */
  readonly divergence?: Divergence;
  /** Sharded recipes only: what each shard served, and how long transactions across them were blocked. */
  readonly shards?: ShardResults;
  /** With `userData` only: how the user's application and checks fared. */
  readonly application?: ApplicationRecovery;
  /** `outlast drill partition-table` only: what each side of each partition could do. */
  readonly partitions?: PartitionTable;
  readonly predicted: DrillPrediction | null;
  readonly latencyMs: LatencyByPhase;
  readonly marks: readonly DrillMark[];
  /** State changes in time order. The full timeline, with every log line, is events.jsonl in the evidence directory. */
  readonly events: readonly TimelineEvent[];
  readonly environment: DrillEnvironment | null;
}

export interface ReplicaReadBack {
  readonly name: string;
  /** Whether the replica had the last write before it was read. */
  readonly caughtUp: boolean;
  /** Acknowledged writes that the target has and this replica lacks. Null if the replica could not be read. */
  readonly missing: number | null;
}

export interface DrillResult {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: "DrillResult";
  readonly metadata: {
    readonly id: string;
    readonly planName: string;
    /** "sha256:…" of plan.yaml in the evidence directory. */
    readonly planDigest: string;
    /** RFC 3339. */
    readonly start: string;
    /** This run's position in a `--runs N` series. Each run has its own directory. */
    readonly series: { readonly id: string; readonly run: number; readonly of: number } | null;
  };
  readonly spec: DrillSpec;
  readonly status: DrillStatus;
}

/** Lists every run that was started, including inconclusive and aborted ones. */
export interface DrillResultList {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: "DrillResultList";
  readonly items: readonly DrillResult[];
  readonly summary: {
    readonly runs: number;
    /**
     * A run without a recovery time ranks as the slowest. If such a run is the median or the worst, that figure is
     * null.
     */
    readonly recoveryTimeMs: { readonly median: number | null; readonly worst: number | null };
    readonly rtoMs: { readonly median: number | null; readonly worst: number | null };
    readonly writeGapMs: { readonly median: number | null; readonly worst: number | null };
    /** The total over all runs, or null if it is unknown for any run. */
    readonly lostAcknowledgedWrites: number | null;
    /** The total over all runs. Absent if none is known to be lost. */
    readonly lostAcknowledgedUpdates?: number;
    /** True if met in every run, false if missed in at least one, and otherwise null. */
    readonly objectiveMet: boolean | null;
  };
}
