// Defines the interface between a drill and its sites: emulated on this machine (lab/), live servers (servers/), or any
// system reachable by a connection, with faults injected by the user (external/). Every drill follows the same
// sequence (src/verify/drills/run-drill.ts):
//
//    waitUntilReady ─► startClients ─► predict ─► runFault ─► readBack ─► environment, saveLogs
import type { PartitionsInput } from "../../checkers/availability/partitions.ts";
import type {
  DrillEnvironment,
  DrillLoad,
  DrillSpec,
  FailedCommand,
  DrillPrediction,
  ObjectiveResult,
  SteadyState,
  TimelineEvent,
} from "../../core/results/drill-result.ts";
import type { OutlastEvent } from "../../core/event.ts";
import type { ApplicationObservations } from "../drills/application.ts";

/** The evidence files that a drill writes while it runs. */
export interface DrillFiles {
  readonly id: string;
  /** Holds the complete history at the end, including marks. */
  readonly historyPath: string;
  readonly logsDirectory: string;
}

export interface DrillSites<Criteria = DrillCriteria> extends AsyncDisposable {
  /** The plan's name, or the target's URL without its password. */
  readonly name: string;
  /** Saved in the evidence as plan.yaml. */
  readonly planText: string;
  /** Saved in the evidence as recipe.yaml, if the plan names a recipe. */
  readonly recipeText?: string | undefined;
  /** Replaces the progress messages for `startClients` and `readBack`. */
  readonly progressMessages?: { readonly startClients: string; readonly readBack: string | null };
  /** Resolves once clients can be served, with the drill's scenario and target. */
  waitUntilReady(): Promise<DrillSpec>;
  /** Set if the sites' logs disappear with them. If `waitUntilReady` fails, they are saved as an aborted drill with this spec. */
  readonly requestedSpec?: DrillSpec;
  /** Starts the clients in all regions, waits until they are served, and runs the baseline period before the fault. */
  startClients(files: DrillFiles): Promise<void>;
  /** Returns the prediction, which is recorded before the fault, or null if none is possible. */
  predict(): Omit<DrillPrediction, "digest" | "writtenAt"> | null;
  /** Injects and heals the fault, or records the user's reports of both. Resolves when the observation is over. */
  runFault(files: DrillFiles): Promise<FaultOutcome>;
  /** Stops the clients and reads all data back, which completes the history file. */
  readBack(files: DrillFiles): Promise<ReadBackFindings>;
  /** Describes the accuracy of the test setup. The load generator's lateness is computed from the history. */
  environment(): Omit<DrillEnvironment, "generatorLatenessMs">;
  /** Returns what was measured before the fault, if the drill was asked to. */
  steadyState?(): SteadyState | null;
  /** Saves the components' events as *.jsonl and their other output as *.log. Returns notes for the report. */
  saveLogs(logsDirectory: string): Promise<readonly string[]>;
  criteria(): Criteria;
}

export interface FaultOutcome {
  /** The time from time 0 until the original number of replicas had caught up, or null if that was not observed. */
  readonly redundancyRestoredAtMs: number | null;
}

export interface ReadBackFindings {
  /** Describes what could not be read back, where, and why. */
  readonly failures: readonly string[];
}

/** `originNs` is time 0 of the drill's history, on this machine's monotonic clock. */
export type OpenDrillSites<Criteria = DrillCriteria> = (originNs: bigint) => DrillSites<Criteria>;

/** The objectives. A null field has no objective. */
export interface DrillObjectives {
  readonly recoveryTimeMs: number | null;
  /** The longest outage allowed for connection pools. If absent, their outage is only reported. */
  readonly poolRecoveryTimeMs?: number | undefined;
  readonly loss: { readonly unit: "ms" | "writes"; readonly most: number } | null;
  /** The guarantee's name, such as "strong consistency", and the models whose verdicts count towards it. */
  readonly consistency: { readonly name: string; readonly models: readonly string[] | "all" } | null;
}

export const NO_OBJECTIVES: DrillObjectives = { recoveryTimeMs: null, loss: null, consistency: null };

export interface BankCriteria {
  readonly shards: readonly string[];
  /** The names of all accounts. */
  readonly accounts: readonly string[];
  /** The shard whose majority the fault stops, if it is aimed at one. */
  readonly failedShard: string | null;
}

export interface DrillCriteria {
  readonly load: DrillLoad;
  readonly objectives: DrillObjectives;
  /** The site that the fault targets, or null if it affects all sites or the target is unknown. */
  readonly targetSite: string | null;
  readonly requiredReplicas: readonly string[];
  /** Replicas that are reported separately. Writes missing from them do not count as lost. */
  readonly separateReplicas: readonly { readonly name: string; readonly caughtUp: boolean }[];
  /** Clients that are reported, but excluded from the headline figure and the objective. */
  readonly excludedFromRto: { readonly regions: readonly string[]; readonly profiles: readonly string[] };
  /**
   * How many responses in a term prove that a majority knows it (src/checkers/epochs.ts). Null if responses carry no term.
   */
  readonly responsesToProveTerm: number | null;
  /** Whether sites commit independently and replicate afterwards. If so, their divergence is measured. */
  readonly sitesCommitIndependently?: boolean;
  /** Whether the writes that those sites overwrite count towards the RPO. */
  readonly overwritesCountAsLoss?: boolean;
  /** Sites that commit independently, and whose final state could not be read. */
  readonly unreadSites?: readonly string[];
  /** Set if the clients also ran the bank workload on a sharded product. */
  readonly bank?: BankCriteria;
  /** Set if the user's application ran beside the clients. */
  readonly application?: ApplicationObservations;
  /** Whether the fault lasts until it is healed. If so, a recovery that needed the heal does not count as automatic. */
  readonly faultLastsUntilHeal: boolean;
  /** Whether the fault may be unmarked. The longest outage is then assumed to have begun with a fault. */
  readonly faultMayBeUnmarked: boolean;
  /** Locations whose clients also wrote, but whose history was not received. Data loss then cannot be ruled out. */
  readonly locationsWithoutHistory: readonly string[];
  readonly reportNotes: readonly string[];
  /** Reasons, known only to the sites, why the drill is inconclusive. */
  readonly inconclusiveReasons?: readonly string[];
  /** Requirements that the sites found unmet, each of which fails the drill. */
  readonly unmetRequirements?: readonly ObjectiveResult[];
  /** Whether the drill is inconclusive if its clients were already failing before the fault. */
  readonly requiresHealthyBaseline?: boolean;
  /** Whether, whatever the objectives, the clients must be served and the workload be redundant again after the heal. */
  readonly requiresFullRecovery?: boolean;
  readonly failedCommands?: readonly FailedCommand[];
  /** Set if a backup was restored. Writes acknowledged after its recovery point are lost, and no earlier one may be. */
  readonly restoredBackup?: RestoredBackup;
  /** When the drill's operator requested a failover that restores no backup, in ns since time 0. */
  readonly failoverRequestedAtNs?: number;
  /** Whether the prediction bounds the data loss of a failover, and is checked against the result. */
  readonly checksPredictedRpo?: boolean;
  /** Returns the upper bound on data loss that this drill's failovers estimated before they proceeded. */
  readonly failoverLossEstimateMs: (timeline: readonly TimelineEvent[], faultAtMs: number) => number | null;
}

/** The criteria of a partition table, which compares what each side of a partition could do with the documentation. */
export interface PartitionCriteria extends Omit<PartitionsInput, "operations"> {
  /** Describes the partitions that were not tested, or null if all were. */
  readonly untestedNote: string | null;
}

export type AnyCriteria = DrillCriteria | PartitionCriteria;

export interface RestoredBackup {
  readonly backupId: string;
  readonly baseBackupBytes?: number;
  /** The recovery point, in ns since time 0. Every write acknowledged before it is in the backup. */
  readonly recoveryPointNs: number;
  /** When the operator requested the restore, in ns since time 0. */
  readonly requestedAtNs: number;
  /** When the data was back in the live database, in ns since time 0. Absent if the restored database itself serves. */
  readonly dataAvailableAtNs?: number;
  readonly rpoObjectiveMs: number;
  /** Makes it an objective that no write before the backup or after the restore is lost, for a drill without a consistency objective that implies it. */
  readonly checksOtherWrites?: boolean;
}

/** A progress update to display during the drill. */
export type DrillProgress =
  /** `isRoutine`: every drill in a lab has this phase, so the demo need not repeat it in each act. */
  | { readonly kind: "phase"; readonly phase: string; readonly isRoutine?: true }
  | { readonly kind: "fault"; readonly description: string; readonly atNs: bigint }
  | { readonly kind: "heal"; readonly description: string; readonly atNs: bigint }
  | { readonly kind: "target"; readonly targetSite: string; readonly leader: string | null }
  | { readonly kind: "event"; readonly event: OutlastEvent };
