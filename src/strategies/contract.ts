// What a disaster recovery strategy supplies to the rest of Outlast: plan rules, ports, the agent, status, predictions
// and drills. Each strategy's directory implements it, and table.ts lists them. Code that needs a strategy to behave
// differently adds a member here instead of testing `plan.strategy.kind`.
import type { Plan, EngineKind, StrategyKind } from "../core/plan/plan.ts";
import type { Failure, OutlastError } from "../core/outcome.ts";
import type { PlanRemark, RuleViolation } from "../core/plan/violation.ts";
import { engineFacts, type EngineDriverOptions } from "../engines/table.ts";
import type { Engine, EngineInstallation, RestoreInto } from "../engines/contracts/engine.ts";
import type { EtcdPorts } from "../engines/etcd/ports.ts";
import type { SystemToolName } from "../platform/provisioning/system-tools.ts";
import type { Clock } from "../platform/runtime/clock.ts";
import type { Log } from "../platform/runtime/log.ts";
import type { StatusAssessment } from "../failover/status/conditions.ts";
import type { SiteResponse } from "../failover/status/site-response.ts";
import type { AgentDrillOptions } from "../failover/agent/api/drills.ts";
import type {
  EstimateOptions,
  PredictedClients,
  RecoveryEstimate,
  RecoveryPrediction,
  StrategySummary,
} from "./estimate.ts";
import type { StrategyAvailability } from "./availability.ts";
import type { PlanFile } from "../failover/agent/plan/contract.ts";
import type { Predecessor } from "../failover/agent/plan/succession.ts";

export type EngineFacts = ReturnType<typeof engineFacts>;

/** A strategy applied to one plan. Creating it is cheap, loads no driver, and also works for an invalid plan. */
export interface RecoveryStrategy {
  /** The engine as this strategy runs it. For example, etcd is a single member on a replicated volume. */
  readonly engineFacts: EngineFacts;
  readonly ports: StrategyPorts;
  readonly hostRequirements: HostRequirements;
  readonly drillRules: DrillRules;
  /** What a group of mutually reachable sites can still do. */
  readonly availability: StrategyAvailability;

  violations(inputs: RuleInputs): RuleViolation[];
  earliestRecovery(): EarliestRecovery;
  /** For `outlast check`: the risks that a valid plan accepts, and what it requests but will not get. */
  planRemarks(): PlanRemark[];

  /** Puts the engine on the storage that the strategy needs. Throws OutlastError if this machine cannot provide it. */
  withStorage(engine: Engine, options: EngineDriverOptions): Promise<Engine>;
  /** Starts the agent of a data site. */
  startAgent(options: SiteAgentOptions, signal: AbortSignal): Promise<AsyncDisposable>;

  assessStatus(responses: readonly SiteResponse[]): StatusAssessment;
  /** The acceptable replication lag, or null if there is no bound. */
  readonly maxLagMs: number | null;

  readonly summary: StrategySummary;
  /** Predicts the RTO, the RPO and the added commit latency. The plan must be valid. */
  loadEstimate(options?: EstimateOptions): Promise<RecoveryEstimate>;
  loadPredictor(): Promise<RecoveryPredictor>;
  /** The worst data loss if the primary's site fails, where the plan's replication interval determines it. Otherwise 0. */
  readonly worstCaseLossMs: number;
}

export interface RuleInputs {
  readonly engineFacts: EngineFacts;
  /** The keys of `spec` whose presence the parsed plan does not show. */
  readonly rawSpec: {
    readonly strategy: {
      readonly kind: StrategyKind;
      readonly acknowledgements?: number | undefined;
      readonly conflicts?: string | undefined;
      readonly interval?: string | undefined;
      readonly lease?: { readonly silence?: string | undefined } | undefined;
      readonly level?: string | undefined;
      readonly reseed?: string | undefined;
    };
    readonly health?: unknown;
    readonly hooks?: unknown;
  };
  /** The violations in `spec.workload.program`. An error among them suppresses the rules for the engine. */
  readonly programViolations: readonly RuleViolation[];
}

/** The minimum time from a failure until another site can serve. */
export interface EarliestRecovery {
  readonly minimumMs: number;
  readonly reason: string;
}

/** Ports at each site's address. */
export interface StrategyPorts {
  /** The engine's port for users' clients, or null if they can only use the front-end. */
  readonly directClientPort: number | null;
  readonly memberPorts: readonly number[];
  readonly readerPorts: readonly number[];
  /** The ports over which data travels between sites. */
  readonly replication: { readonly ports: readonly number[]; readonly purpose: string };
  /** Ports that a plan may not assign, each with a description of its use. */
  readonly reservedPorts: readonly (readonly [number, string])[];
  /** The ports of the consensus store. Empty if there is none. */
  readonly storePorts: readonly number[];
  /** The plan's etcd cluster, which is either the workload itself or the consensus store. */
  readonly etcd: EtcdPorts;
  /** Describes what anyone can do through these ports if the plan requires no certificates. */
  readonly unauthenticatedRisk: string;
}

/** What the machine of a data site needs besides the engine. */
export interface HostRequirements {
  /** Engines that the agent runs for its own use. */
  readonly storeEngines: readonly EngineKind[];
  /** Mounting a block device requires root, and is impossible in a user namespace. */
  readonly mountsBlockDevices: boolean;
  requiredTools(): Promise<readonly SystemToolName[]>;
  /** Returns null if this machine can provide the strategy's storage. */
  storageObstacle(): Promise<OutlastError | null>;
}

export interface SiteAgentOptions {
  readonly site: string;
  readonly dataDirectory: string;
  readonly engine: Engine;
  readonly installed: EngineInstallation;
  readonly frontendArgv: readonly string[];
  /** False if clients connect directly to the engine. A distributed site always runs the front-end. */
  readonly runsFrontend: boolean;
  /** If null, the agent uses its own token, in the data directory. */
  readonly tokenFileOverride: string | null;
  readonly drills?: AgentDrillOptions | undefined;
  /** What the site's notifier has told, or null if none is running. */
  readonly told?: (() => object | null) | undefined;
  /** Restores the workload's newest backup. Absent if the plan has no backups. */
  readonly restoreBackup?: RestoreInto | undefined;
  /** Absent if the plan cannot be changed while the agent runs. */
  readonly planFile?: PlanFile | undefined;
  /** The agent that has run the previous plan in this process. */
  readonly predecessor?: Predecessor | undefined;
  /** The site is being added to a running cluster, so its store member joins as a learner. */
  readonly isAddedSite?: boolean;
  /** Defects for positive controls. */
  readonly unsafeNoFsync: boolean;
  readonly unsafeClockSkewMs?: number;
  readonly unsafeNoHints?: boolean;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * With "site-unreachable", clients cannot reach the site; with "site-unable", they can, but it cannot commit. With
 * "workload-gone", no site is left. With "data-gone", all sites serve but their data is lost.
 */
export type FaultEffect =
  | "site-unreachable"
  | "site-unable"
  | "leader-gone"
  | "degraded"
  | "workload-gone"
  | "data-gone";

export interface PredictedFault {
  readonly effect: FaultEffect;
  /** Set if the fault hits all sites in the region of its target. */
  readonly domain?: "region";
}

/** Predicts the median recovery time from the plan's timings. `site` is the fault's target. */
export type RecoveryPredictor = (
  fault: PredictedFault,
  hitsLeader: boolean,
  site: string,
  clients: PredictedClients,
) => RecoveryPrediction;

/** Which lab drills apply, and what they expect. `leader` is null while no site is known to lead. */
export interface DrillRules {
  /** Whether the loss of a site is recovered by restoring a backup. */
  readonly restoresBackups: boolean;
  /** Returns why the strategy cannot recover from this fault, or null if it can. */
  faultRefusal(faultKind: string): Pick<Failure, "code" | "what" | "next"> | null;
  /** Why no partition table can be measured, or null if the strategy allows it. */
  readonly partitionTableObstacle: string | null;
  /** Why the loss of a region cannot be drilled, or null if it can. */
  readonly regionLossObstacle: string | null;
  /** Why a forced recovery cannot be drilled, or null if it can. */
  readonly majorityLossObstacle: string | null;
  /** The site whose side of a partition matters, or null if all sites are alike. */
  partitionPivotSite(leader: string | null): string | null;

  /** Settings of the load generators. */
  readonly loadSettings: { readonly accounts?: number };
  /** Whether all sites must return the same value for the key, so that it can be read back. */
  hasSingleValue(key: string): boolean;
  readonly guarantee: "strong" | "single-primary" | "eventual";
  /** The strategy's part of the drill's criteria (src/verify/sites/contract.ts). */
  readonly criteria: {
    readonly responsesToProveTerm: number | null;
    readonly sitesCommitIndependently?: true;
    readonly checksPredictedRpo?: true;
  };

  /** The sites that must accept writes. */
  writableSites(leader: string | null): readonly string[];
  /** The sites whose engines are read back. */
  readBackSites(leader: string | null): readonly string[];
  /** The sites that hold a replica of the primary's database. */
  replicaSites(primary: string): readonly string[];
  /** Describes what is missing for full redundancy. */
  redundancyGaps(view: RedundancyView): readonly string[];
  /** Whether the reports that show the redundancy of `sites` are newer than `sinceNs`. */
  isReportedSince(view: RedundancyView, sites: readonly string[], sinceNs: bigint): boolean;
  /** For a positive control: the plan with its periodic replication almost stopped, or unchanged if it has none. */
  withReplicationPaused(): Plan;
}

/** What the sites' events show about redundancy. */
export interface RedundancyView {
  /** Site → whether its front-end can commit, and since when. Absent until the first report. */
  readonly commitStatus: ReadonlyMap<
    string,
    { readonly able: boolean; readonly atNs: bigint; readonly because?: string }
  >;
  readonly leader: string | null;
  /** The epoch or term of `leader`. */
  readonly term: number;
  /** The lagging standbys, as last reported by the primary's agent. Null until the first report. */
  readonly standbyReport: {
    readonly primary: string;
    readonly epoch: number;
    readonly laggingSites: readonly string[];
    /** The synchronous standbys that the plan requires are not known to have every commit. */
    readonly isUnprotected?: boolean;
    readonly atNs: bigint;
  } | null;
}
