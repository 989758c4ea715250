// Where the sites of a drill run: emulated on this machine (lab/), or wherever they are (yours/: anything that is reached by
// a connection, and whose fault is somebody else's doing). A drill has one path whatever the place (src/drills/run-drill.ts);
// all that it asks of a place stands here.
//
//   ready ─► startClients ─► predict ─► disturb ─► readBack ─► instruments, keepLogs
import type {
  DrillEnvironment,
  DrillLoad,
  DrillSpec,
  FailedCommand,
  Prediction,
  TimelineEvent,
} from "../domain/drill.ts";
import type { OutlastEvent } from "../domain/event.ts";

/** Where a drill's evidence grows while it runs. */
export interface DrillFiles {
  readonly id: string;
  /** The whole history in the end, marks included. */
  readonly historyPath: string;
  readonly logsFolder: string;
}

export interface Sites extends AsyncDisposable {
  /** The plan's name, or the target's without its password. */
  readonly name: string;
  /** Kept as plan.yaml. */
  readonly planText: string;
  /** Resolves when clients can be served; comes to what will happen to whom. */
  ready(): Promise<DrillSpec>;
  /** Clients everywhere, served, and for as long as the time before a fault lasts. */
  startClients(files: DrillFiles): Promise<void>;
  /** Written down before the fault; null: nobody can tell. */
  predict(): Omit<Prediction, "digest" | "writtenAt"> | null;
  /**
   * The fault and its heal: carried out here, or told by whoever causes them. Resolves when nothing more is to be watched.
   */
  disturb(files: DrillFiles): Promise<Disturbance>;
  /** Ends the clients and reads everything back: afterwards the history file is whole. */
  readBack(files: DrillFiles): Promise<ReadBackFindings>;
  /** How true what measured was; the load's own lateness is taken from the history. */
  instruments(): Omit<DrillEnvironment, "generatorLatenessMs">;
  /** What its components said: events as *.jsonl, other words as *.log. Comes to what there is to say of them. */
  keepLogs(logsFolder: string): Promise<readonly string[]>;
  /** What its history is judged by. */
  question(): Question;
}

export interface Disturbance {
  /** From time 0 until as many replicas as before had caught up; null: not seen. */
  readonly redundantAtMs: number | null;
}

export interface ReadBackFindings {
  /** What could not be read back, where, and why. */
  readonly missing: readonly string[];
}

/** `originNs`: time 0 of the drill's history, on this machine's monotonic clock. */
export type OpenSites = (originNs: bigint) => Sites;

/** What was promised; null: nothing of the kind. */
export interface Asked {
  readonly recoveryTimeMs: number | null;
  /** The longest outage that connection pools may have. Absent: they are only reported. */
  readonly poolRecoveryTimeMs?: number | undefined;
  readonly loss: { readonly unit: "ms" | "writes"; readonly most: number } | null;
  /** Its name: "strong consistency". Of these verdicts. */
  readonly consistency: { readonly name: string; readonly models: readonly string[] | "all" } | null;
}

export interface Question {
  readonly load: DrillLoad;
  readonly asked: Asked;
  /** The site that is hit; null: all, or nobody knows. */
  readonly site: string | null;
  /** Replicas that must have been read back by name. */
  readonly replicas: readonly string[];
  /** Replicas that are reported by themselves: what they lack is not lost. */
  readonly replicasApart: readonly { readonly name: string; readonly caughtUp: boolean }[];
  /** The headline and the objective leave these clients out; they are reported. */
  readonly notCounted: { readonly regions: readonly string[]; readonly profiles: readonly string[] };
  /** Answers of a term that tell that a majority knows it (judges/epochs.ts); null: answers carry none. */
  readonly confirmations: number | null;
  /** Sites commit by themselves and tell each other afterwards: how far they drift apart is measured. Absent: they don't. */
  readonly byThemselves?: boolean;
  /** The fault lasts until it is healed: who recovers only then has not recovered by itself. */
  readonly lasting: boolean;
  /** Nobody need have told of a fault: then what failed longest began with one. */
  readonly untold: boolean;
  /** Places whose clients wrote too, and whose history did not come: then nobody knows that nothing was lost. */
  readonly unheard: readonly string[];
  /** What else a reader must know. */
  readonly notes: readonly string[];
  readonly failedCommands?: readonly FailedCommand[];
  /** A backup was restored: what was acknowledged after it is lost, and nothing that was before. Absent: none was. */
  readonly restored?: RestoredBackup;
  /** The prediction says how much a failover can lose, and is judged. */
  readonly lossPredicted?: boolean;
  /** Of the failovers of this drill, what was judged to be lost at most before they were decided. */
  readonly judgedLossMs: (timeline: readonly TimelineEvent[], faultAtMs: number) => number | null;
}

export interface RestoredBackup {
  readonly backup: string;
  /** Since time 0, ns: whatever was acknowledged before this is in it. */
  readonly at: number;
  /** When a person asked for it; since time 0, ns. */
  readonly askedAt: number;
  /** When it was in the running database again; since time 0, ns. Absent: what was restored is what serves. */
  readonly backAt?: number;
  /** How old what has left the site may be, as the plan promises. */
  readonly promisedMs: number;
}

/** What is worth showing while it happens. */
export type Moment =
  | { readonly kind: "phase"; readonly phase: string }
  | { readonly kind: "fault"; readonly words: string; readonly atNs: bigint }
  | { readonly kind: "target"; readonly site: string; readonly leader: string | null }
  | { readonly kind: "event"; readonly event: OutlastEvent };
